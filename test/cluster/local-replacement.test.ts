/**
 * Checks the replacement of a node exhaustively, for small topologies and every set of unreachable
 * replicas. The barriers and the sources must overlap every set of replicas that can acknowledge a
 * request involving the replaced node's datacenter.
 */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import type { ConsistencyLevel } from '../../src/base/settings/consistency-level.ts'
import { planStreamTasks } from '../../src/cluster/changes/streaming/stream-tasks.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { getReplicaPlan, type ReplicaSet } from '../../src/cluster/plan/replica-plan.ts'
import { checkBarrier } from '../../src/cluster/plan/barriers.ts'
import { NO_ABANDONED_NODES } from '../../src/cluster/plan/step.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { getKeyspaceLabel, type Move } from '../../src/cluster/record/record.ts'
import { getAckRequirements } from '../../src/features/kv/core/requests/consistency.ts'
import { selectNextSource } from '../../src/features/kv/core/streaming/source-selection.ts'
import {
  networkTopologyStrategy,
  simpleStrategy,
  type Replication,
} from '../../src/ring/replication.ts'
import { MIN_TOKEN } from '../../src/ring/token.ts'
import { applyChanges, createJoiningNode, hostIdFor } from './fixture.ts'

const LEVELS: readonly ConsistencyLevel[] = ['LOCAL_QUORUM', 'QUORUM', 'EACH_QUORUM', 'ALL']

function listSubsets(items: readonly string[]): string[][] {
  return items.reduce<string[][]>(
    (all, item) => [...all, ...all.map((set) => [...set, item])],
    [[]],
  )
}

/** Returns every set of replicas that can acknowledge a request from a coordinator in dc1. */
function listQuorums(replicas: ReplicaSet): string[][] {
  const levels = LEVELS.map((level) => getAckRequirements(level, replicas, 'dc1'))
  return listSubsets(replicas.members.map(({ id }) => id)).filter((set) =>
    levels.some((requirements) =>
      requirements.every(
        ({ count, from }) => from.filter((id) => set.includes(id)).length >= count,
      ),
    ),
  )
}

/** Starts replacing n1 of dc1, in a ring in which every node replicates every row. */
function startReplacement(
  sizes: readonly number[],
  replication: Replication = networkTopologyStrategy(
    Object.fromEntries(sizes.map((size, i) => [`dc${i + 1}`, size])),
  ),
) {
  const founders = sizes
    .flatMap((size, i) => Array.from({ length: size }, () => `dc${i + 1}`))
    .map((dc, i) => createJoiningNode(`n${i + 1}@${dc}/rack1`, 1, MAX_FEATURE_LEVEL))
  const by = createJoiningNode('n99@dc1/rack1', 1, MAX_FEATURE_LEVEL)
  const ring = applyChanges(createFirstRecord(founders, 0), [
    { kind: 'create', name: 'shop', replication },
  ])
  const { record } = applyChanges(ring, [
    { kind: 'replace', hostId: hostIdFor('n1'), by, loseData: false },
  ])
  const move = assertDefined(record.moves[0], 'a movement')
  const keyspace = getKeyspaceLabel(assertDefined(record.keyspaces[0], 'a keyspace'))
  const tasks = planStreamTasks(record, move, by.hostId)
  return {
    hostIds: founders.map(({ hostId }) => hostId),
    replicaSets: getReplicaPlan(record, { keyspace, token: MIN_TOKEN })?.writes ?? [],
    passesBarrier: (stage: Move['stage'], down: readonly string[]): boolean =>
      checkBarrier(
        record,
        { ...move, stage },
        {
          getAppliedEpoch: (hostId) => (down.includes(hostId) ? 0 : Infinity),
          hasStreamed: () => true,
          abandoned: NO_ABANDONED_NODES,
        },
      ) === undefined,
    /** Returns the sources of each range, or undefined for a range that has to wait. */
    selectSources: (down: readonly string[]) =>
      tasks.map((task) => {
        for (const done = new Set<string>(); ;) {
          const next = selectNextSource(task, done, (hostId) => down.includes(hostId))
          if (next.kind !== 'stream') return next.kind === 'complete' ? done : undefined
          done.add(next.hostId)
        }
      }),
  }
}

describe.each([
  ...[
    [3, 1],
    [3, 2],
    [3, 3],
    [4, 2],
    [3, 1, 1],
    [3, 2, 2],
  ].map((sizes) => ({ sizes, strategy: 'topology' })),
  { sizes: [3, 1], strategy: 'simple' },
])('replacing a node with replicas $sizes and the $strategy strategy', ({ sizes, strategy }) => {
  const replication = strategy === 'simple' ? simpleStrategy(4) : undefined
  const { hostIds, replicaSets, passesBarrier, selectSources } = startReplacement(
    sizes,
    replication,
  )
  const [oldQuorums = [], newQuorums = []] = replicaSets.map(listQuorums)
  const outages = listSubsets(hostIds)

  test('no quorum can consist of replicas that a barrier has not waited for', () => {
    const isBypassed = (quorums: string[][], down: string[]): boolean =>
      quorums.some((quorum) => quorum.every((hostId) => down.includes(hostId)))
    const unsafe = outages.filter(
      (down) =>
        (passesBarrier('prepare', down) && isBypassed(oldQuorums, down)) ||
        ((passesBarrier('read-new', down) || passesBarrier('back', down)) &&
          isBypassed([...oldQuorums, ...newQuorums], down)),
    )
    expect(oldQuorums.length).toBeGreaterThan(0)
    expect(unsafe).toEqual([])
  })

  test('if the node is dead, its sources include a member of every quorum', () => {
    const unsafe = outages.filter(
      (down) =>
        down.includes(hostIdFor('n1')) &&
        selectSources(down).some(
          (sources) =>
            sources && oldQuorums.some((quorum) => !quorum.some((id) => sources.has(id))),
        ),
    )
    expect(unsafe).toEqual([])
  })

  test('streaming can finish whenever the first barrier lets it start', () => {
    const stuck = outages.filter(
      (down) => passesBarrier('prepare', down) && selectSources(down).includes(undefined),
    )
    expect(stuck).toEqual([])
  })
})

test.each([
  { sizes: [3, 1], finishes: true },
  { sizes: [3, 3, 3], finishes: true },
  // The dead node and dc2 are a QUORUM.
  { sizes: [3, 3], finishes: false },
])(
  'with replicas $sizes and dc2 down, a replacement finishes: $finishes',
  ({ sizes, finishes }) => {
    const { hostIds, passesBarrier } = startReplacement(sizes)
    const [dc1Size = 0, dc2Size = 0] = sizes
    const down = [hostIdFor('n1'), ...hostIds.slice(dc1Size, dc1Size + dc2Size)]
    expect(passesBarrier('prepare', down) && passesBarrier('read-new', down)).toBe(finishes)
  },
)
