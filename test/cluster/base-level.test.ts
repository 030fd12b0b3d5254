/** Tests the records that follow one below the base level, and those that both releases build. */
import { expect, test } from '@jest/globals'
import { listOmittedByRecovery } from '../../src/cluster/changes/recovery/online-recovery.ts'
import { buildRecovery } from '../../src/cluster/changes/recovery/recovery.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import {
  BASE_FEATURE_LEVEL,
  FEATURE_LEVELS,
  hasFeature,
  MAX_FEATURE_LEVEL,
  type RingFeature,
} from '../../src/cluster/record/features.ts'
import { decodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { readReasons } from '../../src/cluster/record/record-reasons.ts'
import { applyChanges, createJoiningNode, hostIdFor, planChanges, planOutcome } from './fixture.ts'
import { NEXT_LEVEL } from './feature-levels.ts'
import { STORED_LEVELS, storeAtLevel } from './stored-rings.ts'

const SPECS = ['n1@dc1/a', 'n2@dc1/b', 'n3@dc2/a', 'n4@dc2/b', 'n5@dc2/c']
const ring = createFirstRecord(
  SPECS.map((spec) => createJoiningNode(spec, 2, BASE_FEATURE_LEVEL)),
  0,
)

/** Continues without dc2, as each survivor of an online recovery does. */
function recover(parent: EncodedRecord): EncodedRecord {
  const datacenters = listOmittedByRecovery(parent.record, ['n3', 'n4', 'n5'].map(hostIdFor))
  const recovery = buildRecovery(parent, ['n1', 'n2'].map(hostIdFor), datacenters)
  if (recovery.kind !== 'recovered') throw new Error(recovery.why)
  return recovery.encoded
}

test.each(STORED_LEVELS)(
  'the record after one of level %i has the base level, and no more',
  (level) => {
    const { record } = storeAtLevel(ring, level)
    const members = record.members.map((member) => ({ ...member, features: NEXT_LEVEL }))
    const raised = applyChanges({ ...ring, record: { ...record, members } }, [])
    expect(raised.record.features).toBe(BASE_FEATURE_LEVEL)
    expect(raised.record.locks?.voters).toHaveLength(5)
    expect(readReasons(raised.record)[0]?.reason).toEqual({
      code: 'level.raised',
      from: level,
      to: BASE_FEATURE_LEVEL,
    })
    expect(decodeRecord(raised.bytes.slice())?.record).toEqual(raised.record)
    expect(planChanges(raised, []).kind).toBe('nothing')
  },
)

test('a member that has not reported since the rise keeps the ring from the next level', () => {
  const raised = applyChanges(storeAtLevel(ring, BASE_FEATURE_LEVEL - 1), [])
  expect(planOutcome(raised, { kind: 'upgrade', features: NEXT_LEVEL }).reason).toMatchObject({
    code: 'level.unsupported',
    supported: BASE_FEATURE_LEVEL - 1,
  })
})

test.each(STORED_LEVELS)('a recovery keeps level %i, and the next record raises it', (level) => {
  const recovered = recover(storeAtLevel(ring, level))
  expect(recovered.record.features).toBe(level)
  expect(decodeRecord(recovered.bytes.slice())?.record).toEqual(recovered.record)
  const { record } = applyChanges(recovered, [])
  expect(record.features).toBe(BASE_FEATURE_LEVEL)
  expect(record.locks?.voters).toHaveLength(1)
})

// No ballot compares these records, so two digests would be two rings.
test.each([
  [15, 'bf3888b1e537a07a0d975fd41aff83a1ec65045905ada50880b6e37f1fb48d26'],
  [16, '0421561c48fd4991ceeefd9feb1d1cf165a6547c1208a8edbcd3d652cada8629'],
])('a recovery at level %i builds the record that 0.14.0 builds', (level, digest) => {
  expect(recover(storeAtLevel(ring, level)).digest).toBe(digest)
})

test('nodes of both releases bootstrap the record that 0.14.0 builds', () => {
  const nodes = SPECS.map((spec, i) =>
    createJoiningNode(spec, 2, i < 2 ? BASE_FEATURE_LEVEL : NEXT_LEVEL),
  )
  expect(createFirstRecord(nodes, 0).digest).toBe(
    'f4b24ac1799e2cdaa3670bb190a4499e6b5d3399f4a48ff2882ffba572f32085',
  )
})

test('every listed feature is one that this build has, and the previous release lacks', () => {
  const misplaced = (Object.keys(FEATURE_LEVELS) as RingFeature[]).filter(
    (feature) => hasFeature(BASE_FEATURE_LEVEL, feature) || !hasFeature(MAX_FEATURE_LEVEL, feature),
  )
  expect(misplaced).toEqual([])
})
