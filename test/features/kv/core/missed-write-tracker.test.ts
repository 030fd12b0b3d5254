/**
 * Tests the tracking of replicas that may have missed writes: their downtime, how reports from
 * several coordinators merge, and when an entry is cleared.
 */
import { expect, test } from '@jest/globals'
import { MISSED_WRITES_METADATA_KEY } from '../../../../src/base/metadata-keys.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import type { Outage } from '../../../../src/reports/outage.ts'
import { checkDataRisks } from '../../../../src/features/doctor/core/data-risks.ts'
import { MissedWriteTracker } from '../../../../src/features/kv/core/requests/missed-write-tracker.ts'
import {
  encodeMissedWrites,
  collectMissedWrites,
  type MissedWrites,
} from '../../../../src/reports/metadata/missed-writes-metadata.ts'
import type { EncodedRecord } from '../../../../src/cluster/record/record-codec.ts'
import { getKeyspaceLabel } from '../../../../src/cluster/record/record.ts'
import type { GossipView, MemberView } from '../../../../src/gossip/view.ts'
import { networkTopologyStrategy } from '../../../../src/ring/replication.ts'
import {
  applyChanges,
  createAllAcks,
  finishMoves,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from '../../../cluster/fixture.ts'

const MINUTE_MS = 60_000
const NOW = 1_000 * MINUTE_MS
const fourNodeRing = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'))
const shop = getKeyspaceLabel(assertDefined(fourNodeRing.record.keyspaces[0], 'the keyspace'))
const n3 = hostIdFor('n3')
const NONE: ReadonlySet<string> = new Set()
const NO_OUTAGES: Outage = {
  down: NONE,
  nonVoting: NONE,
  rejectingWrites: NONE,
  absentReplicas: NONE,
  impairedReplicas: new Map(),
  staleDisks: NONE,
  blockedRemovals: [],
  availableVoters: 4,
  quorumLoss: 'nothing',
  keyMismatchStep: undefined,
  steps: [],
}

function createTracker(current: EncodedRecord = fourNodeRing): MissedWriteTracker {
  const tracker = new MissedWriteTracker([])
  tracker.updateRing(current.record)
  return tracker
}

/** Builds a gossip view in which each coordinator has published the given list of misses. */
function createGossipView(...reports: (readonly MissedWrites[])[]): GossipView {
  const members = reports.map((each) => {
    const value = encodeMissedWrites(each)
    const facts = value === null ? [] : [{ key: MISSED_WRITES_METADATA_KEY, version: 1, value }]
    return { gone: null, liveness: 'up', facts } as unknown as MemberView
  })
  return { members } as unknown as GossipView
}

test('an outage counts in full if any write was missed during it', () => {
  const tracker = createTracker()
  tracker.onReplicaDown(n3, NOW)
  expect(tracker.onReplicaUp(n3, NOW + MINUTE_MS)).toBe(false)
  expect(tracker.all).toEqual([])

  tracker.onReplicaDown(n3, NOW + 10 * MINUTE_MS)
  expect(tracker.recordMissWhileDown(n3, shop, NOW + 12 * MINUTE_MS)).toBe(true)
  // Only the first missed write needs to be published and persisted.
  expect(tracker.recordMissWhileDown(n3, shop, NOW + 13 * MINUTE_MS)).toBe(false)
  const getDowntimes = (now: number): number[] =>
    collectMissedWrites(createGossipView(tracker.all), now).map((each) => each.away)
  expect(getDowntimes(NOW + 14 * MINUTE_MS)).toEqual([4 * MINUTE_MS])
  expect(tracker.onReplicaUp(n3, NOW + 15 * MINUTE_MS)).toBe(true)
  expect(getDowntimes(NOW + 99 * MINUTE_MS)).toEqual([5 * MINUTE_MS])

  // The state survives a restart, and a second outage adds to the first.
  const restarted = new MissedWriteTracker(tracker.all)
  restarted.updateRing(fourNodeRing.record)
  restarted.recordMissWhileDown(n3, shop, NOW + 100 * MINUTE_MS)
  restarted.onReplicaUp(n3, NOW + 101 * MINUTE_MS)
  expect(collectMissedWrites(createGossipView(restarted.all), NOW)).toEqual([
    { hostId: n3, from: NOW + 10 * MINUTE_MS, away: 6 * MINUTE_MS, since: 0 },
  ])
})

test('a replica that missed a write while up is reported with zero downtime', () => {
  const tracker = createTracker()
  expect(tracker.recordMissWhileUp(n3, shop, NOW)).toBe(true)
  expect(tracker.recordMissWhileUp(n3, shop, NOW + MINUTE_MS)).toBe(false)
  const found = checkDataRisks(
    fourNodeRing.record,
    NO_OUTAGES,
    createGossipView(tracker.all),
    NOW + 9 * MINUTE_MS,
  )
  expect(found).toMatchObject([{ evidence: { node: 'n3', sinceMs: 9 * MINUTE_MS, downMs: 0 } }])
})

test('the doctor reports each replica once, however many coordinators list it', () => {
  const one = createTracker()
  const other = createTracker()
  one.recordMissWhileDown(n3, shop, NOW)
  one.onReplicaUp(n3, NOW + 20 * MINUTE_MS)
  other.recordMissWhileDown(n3, shop, NOW + 5 * MINUTE_MS)
  other.recordMissWhileDown(hostIdFor('n4'), shop, NOW + 5 * MINUTE_MS)
  const view = createGossipView(one.all, other.all, [])
  const found = checkDataRisks(fourNodeRing.record, NO_OUTAGES, view, NOW + 10 * MINUTE_MS)
  expect(found).toMatchObject([
    { code: 'replica.behind', evidence: { node: 'n3', downMs: 20 * MINUTE_MS } },
    { code: 'replica.behind', evidence: { node: 'n4', downMs: 5 * MINUTE_MS } },
  ])
  expect(checkDataRisks(fourNodeRing.record, NO_OUTAGES, createGossipView([]), NOW)).toEqual([])
})

test('a report from a gracefully stopped coordinator counts while it is a ring member', () => {
  const tracker = createTracker()
  tracker.recordMissWhileDown(n3, shop, NOW)
  const getFindingCodes = (name: string): string[] => {
    const view = createGossipView(tracker.all)
    const stopped = { hostId: hostIdFor(name), liveness: 'down', gone: 'left' } as const
    const members = view.members.map((each) => ({ ...each, ...stopped }))
    return checkDataRisks(fourNodeRing.record, NO_OUTAGES, { ...view, members }, NOW).map(
      ({ code }) => code,
    )
  }
  expect([getFindingCodes('n1'), getFindingCodes('n9')]).toEqual([['replica.behind'], []])
})

test('malformed metadata about missed writes is ignored', () => {
  const facts = [{ key: MISSED_WRITES_METADATA_KEY, version: 1, value: Uint8Array.of(9, 1, 2) }]
  const view = { members: [{ gone: null, facts }] } as unknown as GossipView
  expect(collectMissedWrites(view, NOW)).toEqual([])
})

test('a miss is cleared when the replica is replaced or the keyspace is dropped', () => {
  const replaced = createTracker()
  replaced.recordMissWhileDown(n3, shop, NOW)
  const change = {
    kind: 'replace',
    hostId: n3,
    by: createJoiningNode('n9'),
    loseData: false,
  } as const
  replaced.updateRing(finishMoves(applyChanges(fourNodeRing, [change])).record)
  expect(replaced.all).toEqual([])

  const dropped = createTracker()
  dropped.recordMissWhileDown(n3, shop, NOW)
  dropped.updateRing(applyChanges(fourNodeRing, [{ kind: 'drop', name: 'shop' }]).record)
  expect(dropped.all).toEqual([])
})

/** Feeds every ring record to the tracker until all movements have finished. */
function completeMovements(
  tracker: MissedWriteTracker,
  initial: EncodedRecord,
  missedMeanwhile = false,
): void {
  let current = initial
  tracker.updateRing(current.record)
  if (missedMeanwhile) tracker.recordMissWhileDown(n3, shop, NOW)
  while (current.record.moves.length > 0) {
    current = applyChanges(current, [], createAllAcks(current))
    tracker.updateRing(current.record)
  }
}

test("a miss is cleared by a later movement that streams all of the replica's ranges", () => {
  // Reducing to two replicas streams to those that remain, because one of them may have missed a
  // write.
  const reducedRing = applyChanges(fourNodeRing, [
    { kind: 'alter', name: 'shop', replication: networkTopologyStrategy({ dc1: 2 }) },
  ])
  const fullyStreamed = createTracker()
  fullyStreamed.recordMissWhileDown(n3, shop, NOW)
  completeMovements(fullyStreamed, reducedRing)
  expect(fullyStreamed.all).toEqual([])

  const missedDuringMove = createTracker()
  completeMovements(missedDuringMove, reducedRing, true)
  expect(missedDuringMove.all).toHaveLength(1)

  // A movement that streams only some of the replica's ranges does not clear the entry.
  const partlyStreamed = createTracker()
  partlyStreamed.recordMissWhileDown(n3, shop, NOW)
  completeMovements(
    partlyStreamed,
    applyChanges(fourNodeRing, [{ kind: 'leave', hostId: hostIdFor('n4'), force: true }]),
  )
  expect(partlyStreamed.all).toHaveLength(1)
})
