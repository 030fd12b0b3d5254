/** Tests the repair of a dead lock voter during an exchange, which leaves few candidates. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { planLockVoterReplacement } from '../../src/cluster/plan/lock-voters.ts'
import { listNodeNames, type RingRecord } from '../../src/cluster/record/record.ts'
import {
  applyChanges,
  createAllAcks,
  createJoiningNode,
  hostIdFor,
  withKeyspace,
} from './fixture.ts'

const WAIT = 'wait.no-voter-candidates'

/** Returns a record in which these members of n1 to n4 are exchanged, and their joiners serve reads. */
function createExchange(leavers: readonly string[]): RingRecord {
  const members = ['n1', 'n2', 'n3', 'n4'].map((name) => createJoiningNode(name, 2))
  const started = applyChanges(
    withKeyspace(createFirstRecord(members, 0)),
    leavers.flatMap((name) => [
      { kind: 'leave', hostId: hostIdFor(name), force: false },
      { kind: 'join', who: createJoiningNode(`${name}0`, 2) },
    ]),
  )
  return applyChanges(started, [], createAllAcks(started)).record
}

/** Repairs the lock voter n1. Returns the names of the new voters, or the reason for the wait. */
function repair(record: RingRecord, voters: readonly string[], down: readonly string[]) {
  const locks = assertDefined(record.locks ?? undefined, 'lock voters')
  const decision = planLockVoterReplacement(
    { ...record, locks: { ...locks, voters: voters.map(hostIdFor), before: [] } },
    [hostIdFor('n1')],
    { seed: '', isDown: (hostId) => down.map(hostIdFor).includes(hostId) },
  )
  if (decision.kind !== 'done') return decision.reason.code
  return listNodeNames(record, decision.record.locks?.voters ?? [])
}

test('the repair of a lock voter waits while its only candidate is down', () => {
  const record = createExchange(['n2', 'n3'])
  expect(repair(record, ['n1', 'n2', 'n3'], ['n1'])).toEqual(['n4'])
  expect(repair(record, ['n1', 'n2', 'n3'], ['n1', 'n4'])).toBe(WAIT)
})

test('the repair of a lock voter does not leave a joining node as the only voter', () => {
  const voters = ['n1', 'n2', 'n20']
  expect(repair(createExchange(['n2', 'n3']), voters, ['n1'])).toEqual(['n4'])
  expect(repair(createExchange(['n2', 'n3']), voters, ['n1', 'n4'])).toBe(WAIT)
  expect(repair(createExchange(['n2', 'n3', 'n4']), voters, ['n1'])).toBe(WAIT)
})
