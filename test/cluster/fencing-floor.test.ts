/** Tests how the planner raises the fencing floor, and that no later record loses it. */
import { expect, test } from '@jest/globals'
import { planFencingFloor } from '../../src/cluster/plan/fencing-floor.ts'
import { decodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { bootstrapRing, applyChanges, createAllAcks, hostIdFor } from './fixture.ts'

const TIME = Date.UTC(2026, 2, 1)

const bootstrap = (): EncodedRecord => bootstrapRing('n1', 'n2', 'n3')
const raise = (ring: EncodedRecord): EncodedRecord =>
  applyChanges(ring, [{ kind: 'raiseFloor', time: TIME }])
const acknowledge = (ring: EncodedRecord): EncodedRecord =>
  applyChanges(ring, [], createAllAcks(ring))

test('the fencing floor rises in a handover to the same lock voters, without a reset', () => {
  const first = bootstrap()
  const raised = raise(first)
  const { locks } = first.record
  expect(raised.record.locks).toEqual({ ...locks, since: 2, before: locks?.voters, floor: TIME })
  expect(decodeRecord(raised.bytes.slice())?.record).toEqual(raised.record)
  expect(acknowledge(raised).record.locks).toEqual({ ...locks, since: 2, floor: TIME })
})

test('the fencing floor never falls, and a further rise waits for the handover', () => {
  const raised = raise(bootstrap())
  const decide = (ring: EncodedRecord) =>
    [TIME - 1, TIME, TIME + 1].map((time) => planFencingFloor(ring.record, time).kind)
  expect(decide(raised)).toEqual(['void', 'void', 'waits'])
  expect(decide(acknowledge(raised))).toEqual(['void', 'void', 'done'])
})

test.each([
  [['n3'], 0],
  [['n2', 'n3'], 1],
])('the fencing floor survives the removal of the lock voters %j', (names, resets) => {
  const hostIds = names.map(hostIdFor).sort()
  const ring = acknowledge(raise(bootstrap()))
  const { locks } = applyChanges(ring, [{ kind: 'remove', hostIds, loseData: true }]).record
  expect(locks).toMatchObject({ since: ring.record.epoch + 1, floor: TIME, resets })
})
