/**
 * Tests how the repair reports of all nodes are combined: the oldest repair time per keyspace, and
 * the sum of hints per node.
 */
import { expect, test } from '@jest/globals'
import {
  CAUGHT_UP_METADATA_KEY,
  EXTERNAL_STORE_METADATA_KEY,
  REPAIR_METADATA_KEY,
  REPLICA_STATE_METADATA_KEY,
  STORE_STATUS_METADATA_KEY,
} from '../../src/base/metadata-keys.ts'
import { getKeyspaceLabel } from '../../src/cluster/record/record.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { createRepairStatus } from '../../src/reports/repair-status.ts'
import {
  encodeReplicaState,
  REPLICA_STATES,
  type ReplicaState,
} from '../../src/reports/replica-state.ts'
import { checkOverdueRepairs } from '../../src/features/doctor/core/doctor.ts'
import { encodeCaughtUpGeneration } from '../../src/cluster/changes/wire/caught-up-metadata.ts'
import {
  encodeRepairMetadata,
  type RepairMetadata,
} from '../../src/reports/metadata/repair-metadata.ts'
import type { GossipView, MemberView } from '../../src/gossip/view.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { hostIdFor, createJoiningNode, withKeyspace } from '../cluster/fixture.ts'
import { createGossipView, createMember } from '../cluster/views.ts'
import { encodeStoreStatus } from '../../src/reports/metadata/store-metadata.ts'

const names = ['n1', 'n2', 'n3'] as const
const { record } = withKeyspace(
  createFirstRecord(
    names.map((name) => createJoiningNode(name, 8)),
    0,
  ),
)
const keyspaceLabel = getKeyspaceLabel(assertDefined(record.keyspaces[0], 'the keyspace'))
const HOUR = 3_600_000
const NOW = 1_000 * HOUR

interface RepairReport extends Partial<RepairMetadata> {
  readonly name: string
  readonly state?: ReplicaState
  /** The generation in which the node last caught up. */
  readonly caughtUpGeneration?: number
}

function createView(...all: readonly RepairReport[]): GossipView {
  const members = all.map(
    ({ name, state = 'serving', caughtUpGeneration = 5, keyspaces = [], hints = [] }) => {
      const facts = [
        {
          key: CAUGHT_UP_METADATA_KEY,
          version: 1,
          value: encodeCaughtUpGeneration(caughtUpGeneration),
        },
        { key: REPAIR_METADATA_KEY, version: 2, value: encodeRepairMetadata({ keyspaces, hints }) },
        { key: REPLICA_STATE_METADATA_KEY, version: 3, value: encodeReplicaState(state) },
      ]
      return {
        name,
        hostId: hostIdFor(name),
        generation: 5,
        liveness: 'up',
        gone: null,
        facts,
      } as unknown as MemberView
    },
  )
  return { members } as unknown as GossipView
}

const repairedUpTo = (
  upTo: number | null,
  ...waitsFor: string[]
): Pick<RepairMetadata, 'keyspaces'> => {
  const progress = { upTo, since: upTo === null ? NOW - 25 * HOUR : 0, marks: 7 }
  return {
    keyspaces: [{ keyspace: keyspaceLabel, ...progress, waitsFor: waitsFor.map(hostIdFor) }],
  }
}

test('the repair time of a keyspace is the oldest that any node reports', () => {
  const view = createView(
    { name: 'n1', ...repairedUpTo(NOW - HOUR) },
    { name: 'n2', ...repairedUpTo(NOW - 30 * HOUR, 'n3') },
  )
  expect(createRepairStatus(view, record)).toEqual({
    keyspaces: [
      { keyspace: 'shop', provedTo: NOW - 30 * HOUR, since: 0, marks: 14, waitsFor: ['n3'] },
    ],
    behind: [],
    unknown: ['n3'],
  })
  expect(checkOverdueRepairs(view, record, { steps: [] }, NOW)).toMatchObject([
    { code: 'copies.unproved', evidence: { keyspace: 'shop', hours: 30, waitingFor: ['n3'] } },
  ])
  expect(checkOverdueRepairs(view, record, { steps: [] }, NOW - 7 * HOUR)).toEqual([])
  const partlyRepaired = createView(
    { name: 'n1', ...repairedUpTo(NOW) },
    { name: 'n2', ...repairedUpTo(null) },
  )
  expect(createRepairStatus(partlyRepaired, record).keyspaces).toMatchObject([{ provedTo: null }])
  expect(checkOverdueRepairs(partlyRepaired, record, { steps: [] }, NOW)).toMatchObject([
    { evidence: { hours: 25, waitingFor: [] } },
  ])
  expect(checkOverdueRepairs(partlyRepaired, record, { steps: [] }, NOW - 2 * HOUR)).toEqual([])
})

test('repair times are not overstated if there are more keyspaces than a node can report', () => {
  const keyspaces = Array.from({ length: 18 }, (_, i) => ({
    ...record.keyspaces[0],
    name: `k${i}`,
  }))
  const recordWithManyKeyspaces = { ...record, keyspaces } as typeof record
  const createProgress = (upTo: (index: number) => number) =>
    recordWithManyKeyspaces.keyspaces.map((each, index) => {
      return {
        keyspace: getKeyspaceLabel(each),
        upTo: upTo(index) * HOUR,
        since: 0,
        marks: 0,
        waitsFor: [],
      }
    })
  const view = createView(
    { name: 'n1', keyspaces: createProgress((index) => (index === 0 ? 300 : 400)) },
    { name: 'n2', keyspaces: createProgress((index) => (index === 0 ? 200 : 100)) },
  )
  const statuses = createRepairStatus(view, recordWithManyKeyspaces).keyspaces
  expect(statuses).toHaveLength(18)
  expect(statuses.every(({ provedTo }) => (provedTo ?? 0) <= 200 * HOUR)).toBe(true)
})

test('a node is behind until it reports catching up after a restart, or while other nodes have hints for it', () => {
  const hint = (name: string, count: number, lastUnhintedMissAt = 0) => ({
    hostId: hostIdFor(name),
    count,
    lastUnhintedMissAt,
  })
  const view = createView(
    { name: 'n1', ...repairedUpTo(NOW), hints: [hint('n3', 7)] },
    { name: 'n2', ...repairedUpTo(NOW), caughtUpGeneration: 4, hints: [hint('n3', 5, NOW)] },
    { name: 'n3', ...repairedUpTo(NOW) },
  )
  expect(createRepairStatus(view, record).behind).toMatchObject([
    { name: 'n2', rows: 0, more: false },
    { name: 'n3', rows: 12, more: true },
  ])
})

test.each(REPLICA_STATES.filter((state) => state !== 'serving'))(
  'a replica in the state %s is behind even if no node has hints for it',
  (state) => {
    const view = createView({ name: 'n2', state, ...repairedUpTo(NOW) })
    expect(createRepairStatus(view, record).behind).toMatchObject([{ name: 'n2', rows: 0 }])
  },
)

test('hints are counted for a member that is absent from gossip', () => {
  const view = createView({
    name: 'n1',
    hints: [{ hostId: hostIdFor('n3'), count: 40, lastUnhintedMissAt: 0 }],
  })
  expect(createRepairStatus(view, record).behind).toEqual([
    { name: 'n3', hostId: hostIdFor('n3'), liveness: 'down', rows: 40, more: false },
  ])
})

test('a replica that is down is unknown, unless it is listed as behind', () => {
  const alone = createView({ name: 'n1', ...repairedUpTo(NOW) })
  expect(createRepairStatus(alone, record)).toMatchObject({ behind: [], unknown: ['n2', 'n3'] })
  const hints = [{ hostId: hostIdFor('n3'), count: 40, lastUnhintedMissAt: 0 }]
  expect(createRepairStatus(createView({ name: 'n1', hints }), record).unknown).toEqual(['n2'])
  expect(createRepairStatus(alone, { ...record, keyspaces: [] }).unknown).toEqual([])
})

test('an external store with ranges is behind from the moment it connects until it has caught up', () => {
  const nodes = ['n1', 'n2', 'n3', 'n4@dc2/rack1'].map((spec) => createJoiningNode(spec, 8))
  const ring = withKeyspace(createFirstRecord(nodes, 0)).record
  const up = { [STORE_STATUS_METADATA_KEY]: encodeStoreStatus({ state: 'up', address: 'a' }) }
  const inRepair = { ...up, [EXTERNAL_STORE_METADATA_KEY]: Uint8Array.of(1) }
  const create = (name: string, entries: Record<string, Uint8Array>): MemberView => {
    const facts = Object.entries(entries).map(([key, value]) => ({ key, version: 1, value }))
    return createMember(name, { facts })
  }
  const view = createGossipView(
    create('n1', { ...inRepair, [CAUGHT_UP_METADATA_KEY]: encodeCaughtUpGeneration(1) }),
    // Its agent has just started, and has not reported on repair yet.
    create('n2', inRepair),
    create('n3', up),
    create('n4', inRepair),
  )
  expect(createRepairStatus(view, ring)).toMatchObject({
    behind: [{ name: 'n2' }],
    externalStores: { withoutRepair: ['n3'] },
  })
})
