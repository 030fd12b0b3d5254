/**
 * Tests range transfers against the set difference of replicas, and pending ranges against
 * Cassandra's test cases.
 */
import { readFileSync } from 'node:fs'
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import * as v from 'valibot'
import { assertDefined } from '../../src/base/assert.ts'
import type { TokenAssignment } from '../../src/ring/member.ts'
import { pendingRanges, mergeRanges, writeReplicas } from '../../src/ring/pending.ts'
import { Placement } from '../../src/ring/placement.ts'
import { formatRange, rangeContains, rangeFraction, type Range } from '../../src/ring/range.ts'
import { simpleStrategy } from '../../src/ring/replication.ts'
import { applyPendingChange, Ring, type PendingChange } from '../../src/ring/ring.ts'
import { compareTokens, nextToken, sameToken, type Token } from '../../src/ring/token.ts'
import { totalTransferFraction, computeTransfers } from '../../src/ring/transfer.ts'
import { anyClaims, anyReplication, anyToken, token } from './arbitrary.ts'
import { sample } from '../harness/soak.ts'

/** Returns each token of the rings and its successor, which samples every subrange. */
function listBoundaryTokens(...rings: readonly Ring[]): Token[] {
  return rings
    .flatMap((ring) =>
      Array.from({ length: ring.size }, (_, i) => [ring.tokenAt(i), nextToken(ring.tokenAt(i))]),
    )
    .flat()
}

/**
 * Removes tokens that other members hold, because taking over a token would also move data between
 * existing members.
 */
function withoutTakenTokens(
  assignment: TokenAssignment,
  others: readonly TokenAssignment[],
): TokenAssignment {
  const taken = others.flatMap(({ tokens }) => tokens)
  const free = (token: Token): boolean => !taken.some((other) => sameToken(other, token))
  return { ...assignment, tokens: assignment.tokens.filter(free) }
}

describe('range transfers', () => {
  test('equal the difference between the old and new replica sets of every range', async () => {
    const run = fc.property(
      anyClaims(),
      anyClaims({ min: 1 }),
      anyReplication,
      anyReplication,
      (old, next, oldReplication, newReplication) => {
        const before = new Placement(Ring.of(old), oldReplication)
        const after = new Placement(Ring.of(next), newReplication)
        const transfers = computeTransfers(before, after)
        for (const probe of listBoundaryTokens(before.ring, after.ring)) {
          const oldReplicas = before.replicasOf(probe).map(({ id }) => id)
          const newReplicas = after.replicasOf(probe).map(({ id }) => id)
          const covering = transfers.filter(({ range }) => rangeContains(range, probe))
          const targets = covering.map(({ target }) => target.id)
          expect(targets.sort()).toEqual(
            newReplicas.filter((id) => !oldReplicas.includes(id)).sort(),
          )
          const sources = covering.flatMap(({ source }) =>
            source === undefined ? [] : [source.id],
          )
          expect(new Set(sources).size).toBe(sources.length)
          for (const id of sources)
            expect(oldReplicas.includes(id) && !newReplicas.includes(id)).toBe(true)
          for (const { source, others } of covering)
            expect([...(source ? [source.id] : []), ...others.map(({ id }) => id)].sort()).toEqual(
              [...oldReplicas].sort(),
            )
        }
      },
    )
    await fc.assert(run, { numRuns: sample(500, 15) })
  })

  test('for a join go only to the joining node, from the replicas that it displaces', async () => {
    await fc.assert(
      fc.property(anyClaims({ min: 4 }), ([drawn, ...others]) => {
        const joiner = withoutTakenTokens(assertDefined(drawn, 'a joiner'), others)
        const before = new Placement(Ring.of(others), simpleStrategy(3))
        const after = new Placement(Ring.of(others).with(joiner), simpleStrategy(3))
        for (const { target, source, range, share } of computeTransfers(before, after)) {
          expect(target.id).toBe(joiner.id)
          if (before.width === 3) expect(source).toBeDefined()
          expect(share).toBeCloseTo(rangeFraction(range), 12)
        }
      }),
    )
  })

  test('are empty for equal placements, and have no source for the first ring', () => {
    const ring = Ring.of([{ id: 'a', dc: 'd', rack: 'r', tokens: [token(3)] }])
    const placement = new Placement(ring, simpleStrategy(1))
    expect(computeTransfers(placement, placement)).toEqual([])
    const first = computeTransfers(new Placement(Ring.of([]), simpleStrategy(1)), placement)
    expect(first).toHaveLength(1)
    expect(first[0]?.source).toBeUndefined()
    expect(totalTransferFraction(first)).toBe(1)
  })
})

describe('a union of ranges', () => {
  test('covers exactly the input ranges, without overlapping or adjacent ranges', async () => {
    const anyRange = fc.record({ left: anyToken, right: anyToken })
    await fc.assert(
      fc.property(fc.array(anyRange, { maxLength: 6 }), anyToken, (ranges, probe) => {
        const union = mergeRanges(ranges)
        const near = ranges.flatMap(({ left, right }) => [left, nextToken(left), right])
        for (const at of [probe, ...near]) {
          const isCovered = ranges.some((range) => rangeContains(range, at))
          expect(union.filter((range) => rangeContains(range, at))).toHaveLength(isCovered ? 1 : 0)
        }
        for (const range of union)
          if (union.length > 1)
            expect(union.some(({ left }) => compareTokens(left, range.right) === 0)).toBe(false)
      }),
      { numRuns: sample(500, 100) },
    )
  })
})

const Node = v.object({ node: v.string(), token: v.number() })
const Expected = v.record(v.string(), v.array(v.string()))
const Names = v.optional(v.array(v.string()), [])
const Vectors = v.object({
  write_endpoints: v.array(
    v.object({
      name: v.string(),
      rf: v.optional(v.number()),
      ring: v.array(Node),
      bootstrapping: v.optional(v.array(Node), []),
      key_tokens: v.optional(v.array(v.number()), []),
      rfs_in_the_test: v.optional(v.array(v.number()), []),
      stage1: v.optional(
        v.object({
          leaving: v.array(v.string()),
          bootstrapping: v.array(Node),
          write_endpoints_by_key_token: Expected,
        }),
      ),
      stage2: v.optional(
        v.object({
          now_left: v.array(v.string()),
          now_normal: v.array(Node),
          still_leaving: v.array(v.string()),
          still_bootstrapping: v.array(Node),
          write_endpoints_by_key_token: Expected,
        }),
      ),
    }),
  ),
  pending_ranges: v.array(
    v.object({
      name: v.string(),
      rf: v.number(),
      ring: v.array(Node),
      replacing: v.optional(v.array(v.object({ node: v.string(), by: v.string() })), []),
      leaving: Names,
      moving: v.optional(v.array(v.object({ node: v.string(), to: v.number() })), []),
      pending: v.optional(Expected),
      pending_by_node: v.optional(Expected),
    }),
  ),
})

const file = new URL('./vectors/pending-ranges.json', import.meta.url)
const text: unknown = JSON.parse(readFileSync(file, 'utf8'))
const vectors = v.parse(Vectors, text)

function toTokenAssignment({
  node,
  token: position,
}: {
  node: string
  token: number
}): TokenAssignment {
  return { id: node, dc: 'dc1', rack: 'r1', tokens: [token(position)] }
}

function expectWriteReplicas(
  ring: Ring,
  rf: number,
  changes: readonly PendingChange[],
  expected: v.InferOutput<typeof Expected>,
): void {
  const current = new Placement(ring, simpleStrategy(rf))
  const pending = pendingRanges(current, changes)
  for (const [key, names] of Object.entries(expected)) {
    const writes = writeReplicas(current, pending, token(key)).map(({ id }) => id)
    expect({ key, writes: writes.sort() }).toEqual({ key, writes: [...names].sort() })
  }
}

const join = (node: { node: string; token: number }): PendingChange => ({
  kind: 'join',
  claim: toTokenAssignment(node),
})
const leave = (id: string): PendingChange => ({ kind: 'leave', id })

describe('pending ranges', () => {
  const staged = vectors.write_endpoints.filter(({ stage1 }) => stage1 !== undefined)
  test.each(staged)('$name (LeaveAndBootstrapTest)', ({ rf = 1, ring: nodes, stage1, stage2 }) => {
    const ring = Ring.of(nodes.map(toTokenAssignment))
    if (stage1 === undefined || stage2 === undefined) throw new Error('two stages')
    const first = [...stage1.leaving.map(leave), ...stage1.bootstrapping.map(join)]
    expectWriteReplicas(ring, rf, first, stage1.write_endpoints_by_key_token)
    const done = [...stage2.now_left.map(leave), ...stage2.now_normal.map(join)]
    const pendingChanges = [
      ...stage2.still_leaving.map(leave),
      ...stage2.still_bootstrapping.map(join),
    ]
    expectWriteReplicas(
      done.reduce(applyPendingChange, ring),
      rf,
      pendingChanges,
      stage2.write_endpoints_by_key_token,
    )
  })

  test('while one node bootstraps (SimpleStrategyTest.testGetEndpointsDuringBootstrap)', () => {
    const testCase = vectors.write_endpoints.find(({ rfs_in_the_test: rfs }) => rfs.length > 0)
    for (const rf of testCase?.rfs_in_the_test ?? []) {
      const expected = (testCase?.key_tokens ?? []).map((key, i) => {
        const old = Array.from({ length: rf }, (_, k) => `127.0.0.${((i + 1 + k) % 10) + 1}`)
        return [String(key), i >= 10 - rf ? [...old, '127.0.0.11'] : old] as const
      })
      const changes = (testCase?.bootstrapping ?? []).map(join)
      expectWriteReplicas(
        Ring.of((testCase?.ring ?? []).map(toTokenAssignment)),
        rf,
        changes,
        Object.fromEntries(expected),
      )
    }
  })

  test('cover the replicas that result from any subset of the changes completing', () => {
    const ring = Ring.of(
      [10, 20, 30, 40].map((position) =>
        toTokenAssignment({ node: `n${position}`, token: position }),
      ),
    )
    const changes: PendingChange[] = [
      { kind: 'move', id: 'n10', tokens: [token(35)] },
      { kind: 'move', id: 'n20', tokens: [token(37)] },
      join({ node: 'n25', token: 25 }),
    ]
    for (const rf of [1, 2]) {
      const current = new Placement(ring, simpleStrategy(rf))
      const pending = pendingRanges(current, changes)
      for (let completedMask = 0; completedMask < 2 ** changes.length; completedMask++) {
        const resultingRing = changes
          .filter((_, i) => (completedMask >> i) & 1)
          .reduce(applyPendingChange, ring)
        for (const probe of listBoundaryTokens(ring, resultingRing))
          expect(writeReplicas(current, pending, probe)).toEqual(
            expect.arrayContaining(
              new Placement(resultingRing, simpleStrategy(rf)).replicasOf(probe),
            ),
          )
      }
    }
  })

  test.each(vectors.pending_ranges)('$name (PendingRangesTest)', (testCase) => {
    const ring = Ring.of(testCase.ring.map(toTokenAssignment))
    const changes: PendingChange[] = [
      ...testCase.leaving.map(leave),
      ...testCase.moving.map(({ node, to }): PendingChange => ({
        kind: 'move',
        id: node,
        tokens: [token(to)],
      })),
      ...testCase.replacing.map(({ node, by }): PendingChange => ({
        kind: 'replace',
        id: node,
        by: { id: by, dc: 'dc1', rack: 'r1' },
      })),
    ]
    const pending = pendingRanges(new Placement(ring, simpleStrategy(testCase.rf)), changes)
    const findPendingRanges = (name: string): readonly Range[] =>
      pending.find(({ member }) => member.id === name)?.ranges ?? []
    for (const [name, ranges] of Object.entries(testCase.pending_by_node ?? {}))
      expect(findPendingRanges(name).map(formatRange).sort()).toEqual(
        mergeAdjacentRanges(ranges).sort(),
      )
    if (testCase.pending !== undefined)
      for (const name of new Set(Object.values(testCase.pending).flat())) {
        const ranges = Object.entries(testCase.pending).filter(([, names]) => names.includes(name))
        const expected = mergeAdjacentRanges(ranges.map(([range]) => range))
        expect(findPendingRanges(name).map(formatRange)).toEqual(expected)
      }
  })
})

/** Merges adjacent ranges, which Cassandra's cases sometimes list separately. */
function mergeAdjacentRanges(ranges: readonly string[]): string[] {
  const parsed = ranges.map((range) => {
    const [left = '', right = ''] = range.slice(1, -1).split(',')
    return { left: token(left), right: token(right) }
  })
  return mergeRanges(parsed).map(formatRange)
}
