/**
 * Checks the nodes and replica sets that a range movement affects against a brute-force comparison
 * of every range before and after the movement.
 */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { at, assertDefined } from '../../src/base/assert.ts'
import { getAffectedReplicas } from '../../src/cluster/plan/affected-ranges.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import {
  majority,
  type RecordKeyspace,
  type Move,
  type RecordMember,
  type RingRecord,
} from '../../src/cluster/record/record.ts'
import type { TokenAssignment } from '../../src/ring/member.ts'
import { Placement, getEffectiveLocation } from '../../src/ring/placement.ts'
import { Ring } from '../../src/ring/ring.ts'
import { sameToken, type Token } from '../../src/ring/token.ts'
import { anyClaims, anyReplication, anyToken } from '../ring/arbitrary.ts'
import { sample } from '../harness/soak.ts'
import { bootstrapRing } from './fixture.ts'

interface Case {
  readonly record: RingRecord
  readonly move: Move
  /** The token assignments after the movement. */
  readonly claimsAfter: readonly TokenAssignment[]
}

const KINDS = ['join', 'leave', 'remove', 'replace', 'rebalance', 'alter'] as const

/** The first member is the one that joins, leaves, is replaced or gets new tokens. */
const anyCase: fc.Arbitrary<Case> = fc
  .record({
    claims: anyClaims({ min: 3, max: 9 }),
    kind: fc.constantFrom(...KINDS),
    replications: fc.array(anyReplication, { maxLength: 3 }),
    altered: anyReplication,
    tokens: fc.array(anyToken, { minLength: 1, maxLength: 5 }),
  })
  .map(({ claims, kind, replications, altered, tokens }) => {
    const [one, other, ...rest] = removeDuplicateTokens([...claims, { ...at(claims, 0), tokens }])
    const first = assertDefined(one, 'a member')
    const second = assertDefined(other, 'another')
    const others = rest.slice(0, -1)
    const withNewTokens = { ...first, tokens: assertDefined(rest.at(-1), 'other tokens').tokens }
    const keyspaces = replications.map((replication, i) => ({
      name: `k${i}`,
      replication,
      born: 1,
    }))
    const alters = keyspaces[0] ?? { name: 'gone', replication: altered, born: 1 }
    const move: Move = {
      ...{ id: 'm', kind, nodes: [first.id], by: '', tokens: [], alters: null, loseData: false },
      ...{ stage: 'prepare', since: 2 },
      ...(kind === 'replace' ? { by: second.id } : {}),
      ...(kind === 'join' || kind === 'rebalance'
        ? { tokens: [{ hostId: first.id, tokens: withNewTokens.tokens }] }
        : {}),
      ...(kind === 'alter' ? { nodes: [], alters: { ...alters, replication: altered } } : {}),
    }
    const joiner = kind === 'join' ? first : kind === 'replace' ? second : undefined
    const membersBefore = [first, second, ...others].map((assignment) =>
      createMember(assignment, assignment === joiner),
    )
    const then = {
      join: [withNewTokens, second, ...others],
      leave: [second, ...others],
      remove: [second, ...others],
      replace: [{ ...second, tokens: first.tokens }, ...others],
      rebalance: [withNewTokens, second, ...others],
      alter: [first, second, ...others],
    }[kind]
    const members = membersBefore.sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
    return {
      record: { ...bootstrapRing('n1').record, members, keyspaces, moves: [move] },
      move,
      claimsAfter: then,
    }
  })

/** Removes tokens that an earlier entry already has. */
function removeDuplicateTokens(claims: readonly TokenAssignment[]): TokenAssignment[] {
  const taken: Token[] = []
  return claims.map((assignment) => {
    const tokens = assignment.tokens.filter((token) => {
      const isFree = taken.every((each) => !sameToken(each, token))
      if (isFree) taken.push(token)
      return isFree
    })
    return { ...assignment, tokens }
  })
}

function createMember({ id, dc, rack, tokens }: TokenAssignment, isJoining: boolean): RecordMember {
  const state = isJoining ? 'joining' : 'normal'
  const identity = { hostId: id, name: id, address: '10.0.0.1:7946', features: MAX_FEATURE_LEVEL }
  return { ...identity, dc, rack, weight: 1000, state, tokens: isJoining ? [] : tokens }
}

interface ExpectedReplicas {
  readonly targets: Set<string>
  readonly oldGroups: Set<string>
  readonly newGroups: Set<string>
}

/** Compares the replicas range by range. Every range ends at a token of the old or the new ring. */
function computeByBruteForce({ record, move, claimsAfter }: Case): ExpectedReplicas {
  const owners = record.members.filter(({ state }) => state !== 'joining')
  const rings = [
    Ring.of(owners.map((each) => ({ ...each, id: each.hostId }))),
    Ring.of(claimsAfter),
  ]
  const ends = rings.flatMap((ring) => Array.from({ length: ring.size }, (_, i) => ring.tokenAt(i)))
  const found: ExpectedReplicas = { targets: new Set(), oldGroups: new Set(), newGroups: new Set() }
  for (const keyspace of record.keyspaces) {
    const before = new Placement(at(rings, 0), keyspace.replication)
    const after = new Placement(at(rings, 1), getReplicationAfter(move, keyspace))
    for (const end of ends) addRangeDifference(before, after, end, found)
  }
  return found
}

function getReplicationAfter(
  { alters }: Move,
  { name, replication }: RecordKeyspace,
): RecordKeyspace['replication'] {
  return alters?.name === name ? alters.replication : replication
}

function addRangeDifference(
  before: Placement,
  after: Placement,
  end: Token,
  found: ExpectedReplicas,
): void {
  const oldByDc = groupReplicas(before, end)
  const newByDc = groupReplicas(after, end)
  const [all, then] = [before, after].map((each) => each.replicasOf(end).map(({ id }) => id))
  const oldReplicas = assertDefined(all, 'before')
  const newReplicas = assertDefined(then, 'after')
  const isSameStrategy = before.replication.kind === after.replication.kind
  if (isSameStrategy && oldReplicas.join() === newReplicas.join()) return
  for (const id of newReplicas) if (!oldReplicas.includes(id)) found.targets.add(id)
  const smallestQuorum = (groups: Map<string, string[]>): number =>
    Math.min(...[...groups.values()].map(({ length }) => majority(length)))
  const needsRefill = isSameStrategy
    ? canMissNewQuorum(oldReplicas.length, newReplicas.length) ||
      [...oldByDc.keys()].some((dc) => !newByDc.has(dc)) ||
      [...newByDc].some(([dc, group]) =>
        canMissNewQuorum(oldByDc.get(dc)?.length ?? 0, group.length),
      )
    : smallestQuorum(oldByDc) + smallestQuorum(newByDc) <= oldReplicas.length
  const leavesOneOfTwo = oldReplicas.length === 2 && newReplicas.length === 1
  if (needsRefill || leavesOneOfTwo) for (const id of newReplicas) found.targets.add(id)
  if (isSameStrategy && [...oldReplicas].sort().join() === [...newReplicas].sort().join()) return
  for (const group of oldByDc.values()) found.oldGroups.add(group.sort().join())
  for (const group of newByDc.values()) found.newGroups.add(group.sort().join())
}

/**
 * Whether a majority of the old replicas, less the replicas that are dropped, can fall short of a
 * majority of the new ones.
 */
function canMissNewQuorum(oldCount: number, newCount: number): boolean {
  return oldCount > newCount && majority(oldCount) - (oldCount - newCount) < majority(newCount)
}

function groupReplicas(placement: Placement, end: Token): Map<string, string[]> {
  const groups = new Map<string, string[]>()
  for (const member of placement.replicasOf(end)) {
    const { dc } = getEffectiveLocation(member, placement.replication)
    groups.set(dc, [...(groups.get(dc) ?? []), member.id])
  }
  return groups
}

test('the affected replicas of a movement match a range-by-range comparison of replicas', async () => {
  const property = fc.property(anyCase, (testCase) => {
    const { targets, participants, oldGroups, newGroups } = getAffectedReplicas(
      testCase.record,
      testCase.move,
    )
    const expected = computeByBruteForce(testCase)
    expect(targets).toEqual([...expected.targets].sort())
    const sets = [oldGroups, newGroups].map((groups) => groups.map((group) => group.join()).sort())
    expect(sets).toEqual([[...expected.oldGroups].sort(), [...expected.newGroups].sort()])
    const all = [
      ...expected.targets,
      ...[...expected.oldGroups, ...expected.newGroups].flatMap((set) => set.split(',')),
    ]
    expect(participants).toEqual([...new Set(all)].sort())
  })
  await fc.assert(property, { numRuns: sample(20_000, 150) })
})
