/**
 * Tests the tracking of replicas that may have missed writes: their downtime, how reports from
 * several coordinators merge, and when an entry is cleared.
 */
import { expect, test } from '@jest/globals'
import { MISSED_WRITES_METADATA_KEY } from '../../src/base/metadata-keys.js'
import { assertDefined } from '../../src/base/assert.js'
import type { Outage } from '../../src/cluster/reports/outage.js'
import { checkDataRisks } from '../../src/features/doctor/core/data-risks.js'
import { MissedWriteTracker } from '../../src/features/kv/core/requests/missed-write-tracker.js'
import {
  encodeMissedWrites,
  collectMissedWrites,
  type MissedWrites,
} from '../../src/cluster/reports/missed-writes-metadata.js'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.js'
import { getKeyspaceLabel } from '../../src/cluster/record/record.js'
import type { GossipView, MemberView } from '../../src/gossip/view.js'
import { networkTopologyStrategy } from '../../src/ring/replication.js'
import {
  applyChanges,
  createAllAcks,
  finishMoves,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from '../cluster/fixture.js'

const MINUTE_MS = 60_000
const NOW = 1_000 * MINUTE_MS
const four = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'))
const shop = getKeyspaceLabel(assertDefined(four.record.keyspaces[0], 'the keyspace'))
const n3 = hostIdFor('n3')
const NONE: ReadonlySet<string> = new Set()
const NO_OUTAGES: Outage = {
  ...{
    down: NONE,
    nonVoting: NONE,
    rejectingWrites: NONE,
    staleDisks: NONE,
    availableVoters: 4,
    lacking: 'nothing',
    steps: [],
  },
}

function createTracker(current: EncodedRecord = four): MissedWriteTracker {
  const made = new MissedWriteTracker([])
  made.updateRing(current.record)
  return made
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
  const known = createTracker()
  known.onReplicaDown(n3, NOW)
  expect(known.onReplicaUp(n3, NOW + MINUTE_MS)).toBe(false)
  expect(known.all).toEqual([])

  known.onReplicaDown(n3, NOW + 10 * MINUTE_MS)
  expect(known.recordMissWhileDown(n3, shop, NOW + 12 * MINUTE_MS)).toBe(true)
  // Only the first missed write needs to be published and persisted.
  expect(known.recordMissWhileDown(n3, shop, NOW + 13 * MINUTE_MS)).toBe(false)
  const away = (now: number): number[] =>
    collectMissedWrites(createGossipView(known.all), now).map((each) => each.away)
  expect(away(NOW + 14 * MINUTE_MS)).toEqual([4 * MINUTE_MS])
  expect(known.onReplicaUp(n3, NOW + 15 * MINUTE_MS)).toBe(true)
  expect(away(NOW + 99 * MINUTE_MS)).toEqual([5 * MINUTE_MS])

  // The state survives a restart, and a second outage adds to the first.
  const again = new MissedWriteTracker(known.all)
  again.updateRing(four.record)
  again.recordMissWhileDown(n3, shop, NOW + 100 * MINUTE_MS)
  again.onReplicaUp(n3, NOW + 101 * MINUTE_MS)
  expect(collectMissedWrites(createGossipView(again.all), NOW)).toEqual([
    { hostId: n3, from: NOW + 10 * MINUTE_MS, away: 6 * MINUTE_MS, since: 0 },
  ])
})

test('a replica that missed a write while up is reported with zero downtime', () => {
  const known = createTracker()
  expect(known.recordMissWhileUp(n3, shop, NOW)).toBe(true)
  expect(known.recordMissWhileUp(n3, shop, NOW + MINUTE_MS)).toBe(false)
  const found = checkDataRisks(
    four.record,
    NO_OUTAGES,
    createGossipView(known.all),
    NOW + 9 * MINUTE_MS,
  )
  expect(found).toMatchObject([{ evidence: { node: 'n3', sinceMs: 9 * MINUTE_MS, downMs: 0 } }])
})

test('the doctor reports each replica once, however many coordinators list it', () => {
  const [one, other] = [createTracker(), createTracker()]
  one.recordMissWhileDown(n3, shop, NOW)
  one.onReplicaUp(n3, NOW + 20 * MINUTE_MS)
  other.recordMissWhileDown(n3, shop, NOW + 5 * MINUTE_MS)
  other.recordMissWhileDown(hostIdFor('n4'), shop, NOW + 5 * MINUTE_MS)
  const view = createGossipView(one.all, other.all, [])
  const found = checkDataRisks(four.record, NO_OUTAGES, view, NOW + 10 * MINUTE_MS)
  expect(found).toMatchObject([
    { code: 'replica.behind', evidence: { node: 'n3', downMs: 20 * MINUTE_MS } },
    { code: 'replica.behind', evidence: { node: 'n4', downMs: 5 * MINUTE_MS } },
  ])
  expect(checkDataRisks(four.record, NO_OUTAGES, createGossipView([]), NOW)).toEqual([])
})

test('a report from a gracefully stopped coordinator counts while it is a ring member', () => {
  const known = createTracker()
  known.recordMissWhileDown(n3, shop, NOW)
  const found = (name: string): string[] => {
    const view = createGossipView(known.all)
    const stopped = { hostId: hostIdFor(name), liveness: 'down', gone: 'left' } as const
    const members = view.members.map((each) => ({ ...each, ...stopped }))
    return checkDataRisks(four.record, NO_OUTAGES, { ...view, members }, NOW).map(
      ({ code }) => code,
    )
  }
  expect([found('n1'), found('n9')]).toEqual([['replica.behind'], []])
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
  replaced.updateRing(finishMoves(applyChanges(four, [change])).record)
  expect(replaced.all).toEqual([])

  const dropped = createTracker()
  dropped.recordMissWhileDown(n3, shop, NOW)
  dropped.updateRing(applyChanges(four, [{ kind: 'drop', name: 'shop' }]).record)
  expect(dropped.all).toEqual([])
})

/** Feeds every ring record to the tracker until all movements have finished. */
function completeMovements(
  known: MissedWriteTracker,
  begun: EncodedRecord,
  missedMeanwhile = false,
): void {
  let current = begun
  known.updateRing(current.record)
  if (missedMeanwhile) known.recordMissWhileDown(n3, shop, NOW)
  while (current.record.moves.length > 0) {
    current = applyChanges(current, [], createAllAcks(current))
    known.updateRing(current.record)
  }
}

test("a miss is cleared by a later movement that streams all of the replica's ranges", () => {
  // Reducing to two replicas streams to those that remain, because one of them may have missed a
  // write.
  const fewer = applyChanges(four, [
    { kind: 'alter', name: 'shop', replication: networkTopologyStrategy({ dc1: 2 }) },
  ])
  const filled = createTracker()
  filled.recordMissWhileDown(n3, shop, NOW)
  completeMovements(filled, fewer)
  expect(filled.all).toEqual([])

  const late = createTracker()
  completeMovements(late, fewer, true)
  expect(late.all).toHaveLength(1)

  // A movement that streams only some of the replica's ranges does not clear the entry.
  const part = createTracker()
  part.recordMissWhileDown(n3, shop, NOW)
  completeMovements(
    part,
    applyChanges(four, [{ kind: 'leave', hostId: hostIdFor('n4'), force: true }]),
  )
  expect(part.all).toHaveLength(1)
})
