/**
 * Tests refills, the streaming to remaining replicas when replication shrinks or changes. A row
 * acknowledged by any old quorum must end up on a new quorum, and nothing is streamed if that holds
 * already.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { assertDefined, at } from '../../src/base/assert.ts'
import { planStreamTasks } from '../../src/cluster/changes/streaming/stream-tasks.ts'
import { getReplicaPlan } from '../../src/cluster/plan/replica-plan.ts'
import { getKeyspaceLabel, majority, type RingRecord } from '../../src/cluster/record/record.ts'
import {
  computeRequiredRefills,
  getAffectedReplicas,
} from '../../src/cluster/plan/affected-ranges.ts'
import { Placement } from '../../src/ring/placement.ts'
import type { Member } from '../../src/ring/member.ts'
import {
  networkTopologyStrategy,
  simpleStrategy,
  type Replication,
} from '../../src/ring/replication.ts'
import { planChange } from '../../src/ring/plan.ts'
import { sameToken } from '../../src/ring/token.ts'
import { diffPlacements } from '../../src/ring/transfer.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { getTokenRing } from '../../src/cluster/plan/layout.ts'
import { sample } from '../harness/soak.ts'
import {
  applyChanges,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from './fixture.ts'

const { record } = bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5', 'n6')

function listSubsetsOfMinSize<T>(items: readonly T[], count: number): T[][] {
  const sets = items.reduce<T[][]>(
    (accumulated, one) => [...accumulated, ...accumulated.map((set) => [...set, one])],
    [[]],
  )
  return sets.filter(({ length }) => length >= count)
}

describe.each([1, 2, 3, 4, 5])('changing the replication factor from %i', (before) => {
  test.each([1, 2, 3, 4, 5])(
    'to %i refills the remaining replicas only if a quorum could miss a write',
    (next) => {
      const [old, then] = [before, next].map(
        (n) => new Placement(getTokenRing(record), simpleStrategy(n)),
      )
      const from = assertDefined(old, 'before')
      const to = assertDefined(then, 'after')
      const refilled = computeRequiredRefills(from, to)
      for (const { replicas, range } of diffPlacements(from, to)) {
        const { oldReplicas, newReplicas } = replicas
        const remaining = newReplicas.filter(({ id }) => oldReplicas.some((each) => each.id === id))
        const gained = newReplicas.length - remaining.length
        // A node that gains a range has merged a majority of the old replicas.
        const isSafe = listSubsetsOfMinSize(oldReplicas, majority(oldReplicas.length)).every(
          (ackedBy) =>
            remaining.filter((each) => ackedBy.includes(each)).length + gained >=
            majority(newReplicas.length),
        )
        const refillsOfRange = refilled.filter((each) => sameToken(each.range.right, range.right))
        expect(refillsOfRange.map(({ target }) => target.id).sort()).toEqual(
          isSafe ? [] : remaining.map(({ id }) => id).sort(),
        )
      }
    },
  )
})

/** A consistency level, as the replica sets of which it needs a majority each. */
type QuorumSets = (placement: Placement, members: readonly Member[], dc: string) => Member[][]

const consistencyLevels: readonly QuorumSets[] = [
  (_, members) => [[...members]],
  ({ replication }, members, dc) => [filterByDatacenter(replication, members, dc)],
  ({ replication }, members) => DCS.map((dc) => filterByDatacenter(replication, members, dc)),
]
const DCS = ['dc1', 'dc2']

function filterByDatacenter(
  replication: Replication,
  members: readonly Member[],
  dc: string,
): Member[] {
  return members.filter((member) => replication.kind === 'simple' || member.dc === dc)
}

/** Enumerates every possible quorum by brute force. */
function listQuorums(sets: readonly Member[][]): Member[][] {
  return sets
    .filter(({ length }) => length > 0)
    .reduce<Member[][]>(
      (accumulated, set) => {
        const majorities = listSubsetsOfMinSize(set, majority(set.length))
        return accumulated.flatMap((one) => majorities.map((part) => [...one, ...part]))
      },
      [[]],
    )
    .filter(({ length }) => length > 0)
}

const anyFactor = fc.integer({ min: 0, max: 3 })
const anyReplication = fc.oneof(
  fc.integer({ min: 1, max: 5 }).map(simpleStrategy),
  fc
    .record({ dc1: anyFactor, dc2: anyFactor })
    .filter(({ dc1, dc2 }) => dc1 + dc2 > 0)
    .map((replicas) => networkTopologyStrategy(replicas)),
)

test('after any replication change, every read quorum sees a write acknowledged at the same consistency level', async () => {
  const names = ['n1@dc1/r', 'n2@dc2/r', 'n3@dc1/r', 'n4@dc2/r', 'n5@dc1/r', 'n6@dc2/r']
  const twoDatacenterRing = createFirstRecord(
    names.map((name) => createJoiningNode(name, 1)),
    0,
  )
  const ring = getTokenRing(twoDatacenterRing.record)
  const property = fc.property(anyReplication, anyReplication, (before, next) => {
    const from = new Placement(ring, before)
    const to = new Placement(ring, next)
    const refilled = computeRequiredRefills(from, to)
    const seen = new Set<unknown>()
    for (const { replicas, range } of diffPlacements(from, to, true)) {
      if (seen.has(replicas)) continue
      seen.add(replicas)
      const { oldReplicas, newReplicas } = replicas
      const filled = new Set(
        refilled
          .filter((each) => sameToken(each.range.right, range.right))
          .map(({ target }) => target.id),
      )
      for (const level of consistencyLevels)
        for (const dc of DCS)
          for (const ackedBy of listQuorums(level(from, oldReplicas, dc))) {
            const ids = new Set(ackedBy.map(({ id }) => id))
            // A node that gains the range or is refilled has streamed from a quorum of every level.
            const hasWrite = ({ id }: Member): boolean =>
              ids.has(id) || filled.has(id) || oldReplicas.every((old) => old.id !== id)
            const missing = listQuorums(level(to, newReplicas, dc)).find(
              (read) => !read.some(hasWrite),
            )
            if (missing !== undefined)
              throw new Error(`${missing.map(({ id }) => id).join()} miss it`)
          }
    }
  })
  await fc.assert(property, { numRuns: sample(60, 25) })
})

test('changing from SimpleStrategy 3 to dc1=2, dc2=1 refills all ranges', () => {
  const twoDatacenterRing = bootstrapRing('n1@dc1/r', 'n2@dc1/r', 'n3@dc2/r')
  const simpleRing = applyChanges(twoDatacenterRing, [
    { kind: 'create', name: 'shop', replication: simpleStrategy(3) },
  ])
  const replication = networkTopologyStrategy({ dc1: 2, dc2: 1 })
  const altered = applyChanges(simpleRing, [{ kind: 'alter', name: 'shop', replication }])
  const move = assertDefined(altered.record.moves[0], 'the movement')
  const shares = ['n1', 'n2', 'n3'].map((name) =>
    planStreamTasks(altered.record, move, hostIdFor(name)).reduce(
      (sum, { share }) => sum + share,
      0,
    ),
  )
  for (const share of shares) expect(share).toBeCloseTo(1)
  // During the movement, a write needs a quorum under both strategies.
  const token = getTokenRing(altered.record).tokenAt(0)
  const [keyspace] = altered.record.keyspaces.map(getKeyspaceLabel)
  const plan = getReplicaPlan(altered.record, {
    keyspace: assertDefined(keyspace, 'a keyspace'),
    token,
  })
  expect(plan?.writes.map((replicas) => replicas.replication.kind)).toEqual(['simple', 'network'])
})

test('refills are decided per datacenter, even if the total number of replicas is unchanged', () => {
  const twoDatacenterRing = bootstrapRing(
    'n1@dc1/r',
    'n2@dc1/r',
    'n3@dc1/r',
    'n4@dc2/r',
    'n5@dc2/r',
    'n6@dc2/r',
  )
  const createPlacement = (dc1: number, dc2: number): Placement =>
    new Placement(getTokenRing(twoDatacenterRing.record), networkTopologyStrategy({ dc1, dc2 }))
  expect(computeRequiredRefills(createPlacement(3, 2), createPlacement(3, 3))).toEqual([])
  const refilled = computeRequiredRefills(createPlacement(3, 2), createPlacement(2, 3))
  expect(refilled.length).toBeGreaterThan(0)
})

test('when the last replica of a datacenter leaves, other datacenters stream from its local quorum', () => {
  const twoDatacenterRing = bootstrapRing('n1@dc1/r', 'n2@dc2/r')
  const replication = networkTopologyStrategy({ dc1: 1, dc2: 1 })
  const ringWithKeyspace = applyChanges(twoDatacenterRing, [
    { kind: 'create', name: 'shop', replication },
  ])
  const leaving = applyChanges(ringWithKeyspace, [
    { kind: 'leave', hostId: hostIdFor('n1'), force: true },
  ])
  const move = assertDefined(leaving.record.moves[0], 'the movement')
  const tasks = planStreamTasks(leaving.record, move, hostIdFor('n2'))
  expect(tasks.length).toBeGreaterThan(0)
  for (const { quorums } of tasks)
    expect(quorums).toContainEqual({ of: [hostIdFor('n1')], needed: 1 })
})

test('a remaining replica streams from enough others to intersect every old quorum', () => {
  const ringWithKeyspace = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)
  const leaving = applyChanges(ringWithKeyspace, [
    { kind: 'leave', hostId: hostIdFor('n3'), force: true },
  ])
  const [move] = leaving.record.moves
  const tasks = planStreamTasks(
    leaving.record,
    assertDefined(move, 'the movement'),
    hostIdFor('n1'),
  )
  expect(tasks.length).toBeGreaterThan(0)
  for (const { source, quorums } of tasks) {
    expect(source).toBeNull()
    expect(quorums.map(({ of, needed }) => [[...of].sort(), needed])).toEqual([
      [[hostIdFor('n2'), hostIdFor('n3')], 1],
    ])
  }
})

describe('when two replicas become one', () => {
  const replication = networkTopologyStrategy({ dc1: 1 })
  const pair = withKeyspace(bootstrapRing('n1', 'n2'), 2)
  const listTargets = (each: RingRecord) => getAffectedReplicas(each, at(each.moves, 0)).targets
  const listTasks = (each: RingRecord) => planStreamTasks(each, at(each.moves, 0), hostIdFor('n1'))

  test('the remaining replica is refilled', () => {
    const lowered = applyChanges(pair, [{ kind: 'alter', name: 'shop', replication }]).record
    expect(listTargets(lowered)).toEqual(['n1', 'n2'].map(hostIdFor))
  })

  test('a decommission refills every range from the leaving replica', () => {
    const leave = { kind: 'leave', hostId: hostIdFor('n2'), force: true } as const
    const tasks = listTasks(applyChanges(pair, [leave]).record)
    expect(tasks.reduce((sum, { share }) => sum + share, 0)).toBeCloseTo(1)
    for (const task of tasks) expect(task).toMatchObject({ refills: true, others: [leave.hostId] })
  })

  test('an offline plan includes the refill', () => {
    const nodes = getTokenRing(pair.record).claims()
    const result = planChange(
      { strategy: 'SimpleStrategy', nodes, replication: simpleStrategy(2) },
      [{ kind: 'copies', dc: '', factor: { all: 1, transient: 0 } }],
    )
    expect(result).toMatchObject({ plan: { moved: expect.closeTo(1), transfers: [] } })
  })

  test('a removal streams nothing', () => {
    const removal = { kind: 'remove', hostIds: [hostIdFor('n2')], loseData: true } as const
    expect(listTargets(applyChanges(pair, [removal]).record)).toEqual([])
  })

  test('a new replica that takes over from both merges both', () => {
    const olds = ['n2', 'n3'].map(hostIdFor)
    const leaves = olds.map((hostId) => ({ kind: 'leave', hostId, force: true }) as const)
    const leaving = applyChanges(withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 2), leaves).record
    const transfers = listTasks(leaving).filter(({ refills }) => refills !== true)
    expect(transfers.length).toBeGreaterThan(0)
    for (const task of transfers)
      expect(task).toMatchObject({ source: null, quorums: [{ needed: 2 }] })
  })
})
