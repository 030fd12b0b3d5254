/** Tests token lookup against a linear scan, and properties of joins and leaves. */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { readFileSync } from 'node:fs'
import * as v from 'valibot'
import { encodeUtf8 } from '../../src/base/utf8.ts'
import type { TokenAssignment } from '../../src/ring/member.ts'
import { rangeContains } from '../../src/ring/range.ts'
import { Ring } from '../../src/ring/ring.ts'
import { compareTokens, formatToken, tokenOf, type Token } from '../../src/ring/token.ts'
import { sample } from '../harness/soak.ts'
import { anyClaims, anyToken, token } from './arbitrary.ts'

const TokenOwnership = v.object({
  token_ownership: v.object({
    source: v.string(),
    tokens: v.array(v.number()),
    owner_of: v.record(v.string(), v.number()),
  }),
})

/** Reference lookup: the owner of the first token at or after the given one, wrapping around. */
function findOwnerByScan(
  assignments: readonly TokenAssignment[],
  target: Token,
): string | undefined {
  const all = assignments
    .flatMap(({ id, tokens }) => tokens.map((nodeToken) => ({ id, own: nodeToken })))
    .sort((a, b) => compareTokens(a.own, b.own) || (a.id < b.id ? -1 : 1))
  return (all.find(({ own: nodeToken }) => compareTokens(nodeToken, target) >= 0) ?? all[0])?.id
}

/** Returns a plain representation of a ring for equality checks. */
function snapshotRing(ring: Ring): unknown {
  const tokens = Array.from(ring.tokens.hi, (_, i) => [
    formatToken(ring.tokenAt(i)),
    ring.ownerAt(i).id,
  ])
  return { members: ring.members, tokens, collisions: ring.collisions }
}

describe('token owners', () => {
  test("match gocql's TestTokenRing_Int", () => {
    const file = new URL('./vectors/replica-placement-published.json', import.meta.url)
    const text: unknown = JSON.parse(readFileSync(file, 'utf8'))
    const { tokens, owner_of } = v.parse(TokenOwnership, text).token_ownership
    const assignments = tokens.map((nodeToken) => ({
      ...location,
      id: `n${nodeToken}`,
      tokens: [token(nodeToken)],
    }))
    const ring = Ring.of(assignments)
    for (const [key, owner] of Object.entries(owner_of))
      expect(ring.ownerOf(token(key))?.id).toBe(`n${owner}`)
  })

  test('agree with a linear scan', async () => {
    await fc.assert(
      fc.property(anyClaims(), anyToken, (assignments, target) => {
        expect(Ring.of(assignments).ownerOf(target)?.id).toBe(findOwnerByScan(assignments, target))
      }),
      { numRuns: sample(1000, 200) },
    )
  })

  test('are the same for a key and its token, and exactly one range contains the token', async () => {
    await fc.assert(
      fc.property(anyClaims({ min: 1 }), fc.string(), (assignments, key) => {
        const ring = Ring.of(assignments)
        const nodeToken = tokenOf(key)
        expect(ring.ownerOfKey(encodeUtf8(key))).toBe(ring.ownerOf(nodeToken))
        expect(ring.ownerOfKey(key)).toBe(ring.ownerOf(nodeToken))
        const isInRange = Array.from({ length: ring.size }, (_, i) =>
          rangeContains(ring.rangeAt(i), nodeToken),
        )
        expect(isInRange.filter(Boolean)).toHaveLength(1)
        expect(isInRange[ring.find(nodeToken)]).toBe(true)
      }),
    )
  })

  test('are found among 1,000 densely packed tokens', () => {
    const tokens = Array.from({ length: 1000 }, (_, i) => token(i * 3))
    const ring = Ring.of([{ id: 'a', ...location, tokens }])
    for (const i of [0, 1, 2, 500, 997, 999]) {
      expect(ring.find(token(i * 3))).toBe(i)
      expect(ring.find(token(i * 3 - 1))).toBe(i)
    }
    expect(ring.find(token(2998))).toBe(0)
  })

  test('are undefined in an empty ring', () => {
    const ring = Ring.of([])
    expect(ring.ownerOf(token(5))).toBeUndefined()
    expect(ring.size).toBe(0)
  })
})

describe('a ring', () => {
  test('is the same in whatever order members join', async () => {
    await fc.assert(
      fc.property(
        anyClaims(),
        fc.iterator(fc.nat(), { minLength: Infinity }),
        (assignments, randomNumbers) => {
          const order = [...assignments].sort(() =>
            (randomNumbers.next().value ?? 0) % 2 === 0 ? 1 : -1,
          )
          const grown = order.reduce((ring, assignment) => ring.with(assignment), Ring.of([]))
          expect(snapshotRing(grown)).toEqual(snapshotRing(Ring.of(assignments)))
        },
      ),
    )
  })

  test('after an update of several members equals a ring of the resulting ones', async () => {
    await fc.assert(
      fc.property(anyClaims(), anyClaims({ max: 3 }), fc.nat(3), (before, added, leaves) => {
        const removedIds = new Set([...before.slice(0, leaves), ...added].map(({ id }) => id))
        const after = [...before.filter(({ id }) => !removedIds.has(id)), ...added]
        expect(snapshotRing(Ring.of(before).update(removedIds, added))).toEqual(
          snapshotRing(Ring.of(after)),
        )
      }),
    )
  })

  test('after a leave equals a ring that never had the member', async () => {
    await fc.assert(
      fc.property(anyClaims({ min: 1 }), fc.nat(), (assignments, n) => {
        const leavingId = assignments[n % assignments.length]?.id ?? ''
        const afterLeave = Ring.of(assignments).without(leavingId)
        expect(snapshotRing(afterLeave)).toEqual(
          snapshotRing(Ring.of(assignments.filter(({ id }) => id !== leavingId))),
        )
      }),
    )
  })

  test('can be rebuilt from its token assignments', async () => {
    await fc.assert(
      fc.property(anyClaims(), (assignments) => {
        const ring = Ring.of(assignments)
        expect(snapshotRing(Ring.of(ring.claims()))).toEqual(snapshotRing(ring))
      }),
    )
  })

  test('reassigns tokens only to the joining member (minimal disruption)', async () => {
    await fc.assert(
      fc.property(anyClaims({ min: 1 }), anyToken, (assignments, target) => {
        const [joiner, ...others] = assignments
        if (joiner === undefined) return
        const before = Ring.of(others).ownerOf(target)?.id
        const after = Ring.of(others).with(joiner).ownerOf(target)?.id
        if (after !== before) expect(after).toBe(joiner.id)
      }),
    )
  })

  test('gives a contested token to the lowest ID, reports the collision, and reassigns it if the winner leaves', () => {
    const a = { id: 'a', ...location, tokens: [token(1), token(9)] }
    const b = { id: 'b', ...location, tokens: [token(1), token(5)] }
    const ring = Ring.of([b, a])
    expect(ring.ownerOf(token(1))?.id).toBe('a')
    expect(ring.collisions).toEqual([
      { token: token(1), winner: { id: 'a', ...location }, loser: { id: 'b', ...location } },
    ])
    const afterLeave = ring.without('a')
    expect(afterLeave.ownerOf(token(1))?.id).toBe('b')
    expect(afterLeave.collisions).toEqual([])
    expect(afterLeave.tokensOf('b').map(formatToken)).toEqual(['1', '5'])
  })

  test('has ownership fractions that sum to 1', async () => {
    await fc.assert(
      fc.property(anyClaims({ min: 1 }), (assignments) => {
        const ring = Ring.of(assignments)
        const shares = Array.from({ length: ring.size }, (_, i) => ring.shareAt(i))
        expect(shares.reduce((a, b) => a + b, 0)).toBeCloseTo(1, 12)
      }),
    )
  })
})

const location = { dc: 'dc1', rack: 'r1' }
