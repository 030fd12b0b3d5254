/** Tests token lookup against a linear scan, and properties of joins and leaves. */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { readFileSync } from 'node:fs'
import * as v from 'valibot'
import { encodeUtf8 } from '../../src/base/utf8.js'
import type { TokenAssignment } from '../../src/ring/member.js'
import { rangeContains } from '../../src/ring/range.js'
import { Ring } from '../../src/ring/ring.js'
import { compareTokens, formatToken, tokenOf, type Token } from '../../src/ring/token.js'
import { sample } from '../soak.js'
import { anyClaims, anyToken, token } from './arbitrary.js'

const TokenOwnership = v.object({
  token_ownership: v.object({
    source: v.string(),
    tokens: v.array(v.number()),
    owner_of: v.record(v.string(), v.number()),
  }),
})

/** Reference lookup: the owner of the first token at or after the given one, wrapping around. */
function findOwnerByScan(claims: readonly TokenAssignment[], wanted: Token): string | undefined {
  const all = claims
    .flatMap(({ id, tokens }) => tokens.map((own) => ({ id, own })))
    .sort((a, b) => compareTokens(a.own, b.own) || (a.id < b.id ? -1 : 1))
  return (all.find(({ own }) => compareTokens(own, wanted) >= 0) ?? all[0])?.id
}

/** Returns a plain representation of a ring for equality checks. */
function snapshotRing(ring: Ring): unknown {
  const tokens = Array.from(ring.tokens.hi, (_, i) => [
    formatToken(ring.tokenAt(i)),
    ring.ownerAt(i).id,
  ])
  return { members: ring.members, tokens, clashes: ring.clashes }
}

describe('token owners', () => {
  test("match gocql's TestTokenRing_Int", () => {
    const file = new URL('./vectors/replica-placement-published.json', import.meta.url)
    const text: unknown = JSON.parse(readFileSync(file, 'utf8'))
    const { tokens, owner_of } = v.parse(TokenOwnership, text).token_ownership
    const claims = tokens.map((own) => ({ ...location, id: `n${own}`, tokens: [token(own)] }))
    const ring = Ring.of(claims)
    for (const [key, owner] of Object.entries(owner_of))
      expect(ring.ownerOf(token(key))?.id).toBe(`n${owner}`)
  })

  test('agree with a linear scan', () => {
    fc.assert(
      fc.property(anyClaims(), anyToken, (claims, wanted) => {
        expect(Ring.of(claims).ownerOf(wanted)?.id).toBe(findOwnerByScan(claims, wanted))
      }),
      { numRuns: sample(1000, 200) },
    )
  })

  test('are the same for a key and its token, and exactly one range contains the token', () => {
    fc.assert(
      fc.property(anyClaims({ min: 1 }), fc.string(), (claims, key) => {
        const ring = Ring.of(claims)
        const own = tokenOf(key)
        expect(ring.ownerOfKey(encodeUtf8(key))).toBe(ring.ownerOf(own))
        expect(ring.ownerOfKey(key)).toBe(ring.ownerOf(own))
        const held = Array.from({ length: ring.size }, (_, i) =>
          rangeContains(ring.rangeAt(i), own),
        )
        expect(held.filter(Boolean)).toHaveLength(1)
        expect(held[ring.find(own)]).toBe(true)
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
  test('is the same in whatever order members join', () => {
    fc.assert(
      fc.property(anyClaims(), fc.infiniteStream(fc.nat()), (claims, chance) => {
        const order = [...claims].sort(() => ((chance.next().value ?? 0) % 2 === 0 ? 1 : -1))
        const grown = order.reduce((ring, claim) => ring.with(claim), Ring.of([]))
        expect(snapshotRing(grown)).toEqual(snapshotRing(Ring.of(claims)))
      }),
    )
  })

  test('after a leave equals a ring that never had the member', () => {
    fc.assert(
      fc.property(anyClaims({ min: 1 }), fc.nat(), (claims, n) => {
        const gone = claims[n % claims.length]?.id ?? ''
        const left = Ring.of(claims).without(gone)
        expect(snapshotRing(left)).toEqual(
          snapshotRing(Ring.of(claims.filter(({ id }) => id !== gone))),
        )
      }),
    )
  })

  test('can be rebuilt from its token assignments', () => {
    fc.assert(
      fc.property(anyClaims(), (claims) => {
        const ring = Ring.of(claims)
        expect(snapshotRing(Ring.of(ring.claims()))).toEqual(snapshotRing(ring))
      }),
    )
  })

  test('reassigns tokens only to the joining member (minimal disruption)', () => {
    fc.assert(
      fc.property(anyClaims({ min: 1 }), anyToken, (claims, wanted) => {
        const [joiner, ...others] = claims
        if (joiner === undefined) return
        const before = Ring.of(others).ownerOf(wanted)?.id
        const after = Ring.of(others).with(joiner).ownerOf(wanted)?.id
        if (after !== before) expect(after).toBe(joiner.id)
      }),
    )
  })

  test('gives a contested token to the lowest ID, reports the collision, and reassigns it if the winner leaves', () => {
    const a = { id: 'a', ...location, tokens: [token(1), token(9)] }
    const b = { id: 'b', ...location, tokens: [token(1), token(5)] }
    const ring = Ring.of([b, a])
    expect(ring.ownerOf(token(1))?.id).toBe('a')
    expect(ring.clashes).toEqual([
      { token: token(1), winner: { id: 'a', ...location }, loser: { id: 'b', ...location } },
    ])
    const left = ring.without('a')
    expect(left.ownerOf(token(1))?.id).toBe('b')
    expect(left.clashes).toEqual([])
    expect(left.tokensOf('b').map(formatToken)).toEqual(['1', '5'])
  })

  test('has ownership fractions that sum to 1', () => {
    fc.assert(
      fc.property(anyClaims({ min: 1 }), (claims) => {
        const ring = Ring.of(claims)
        const shares = Array.from({ length: ring.size }, (_, i) => ring.shareAt(i))
        expect(shares.reduce((a, b) => a + b, 0)).toBeCloseTo(1, 12)
      }),
    )
  })
})

const location = { dc: 'dc1', rack: 'r1' }
