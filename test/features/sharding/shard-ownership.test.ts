/**
 * Tests the assignment of shards to participants: agreement with a simple scan, balance, and how
 * few shards move when participants change.
 */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  isValidShardCount,
  NO_OWNER,
  assignShards,
  computeShard,
  decodeGroupMemberships,
  encodeGroupMemberships,
} from '../../../src/features/sharding/agent/shard-assignment.ts'
import { generateInitialTokens, decodeInitialTokens } from '../../../src/cluster/initial-tokens.ts'
import { Ring } from '../../../src/ring/ring.ts'
import { formatToken, tokenOf } from '../../../src/ring/token.ts'
import { anyClaims } from '../../ring/arbitrary.ts'

const anyShardCount = fc.integer({ min: 0, max: 9 }).map((power) => 2 ** power)
const anyParticipantFilter = fc.func(fc.boolean())

/** Returns the owner's ID for each shard. */
function listShardOwners(
  ring: Ring,
  shardCount: number,
  isParticipant: (id: string) => boolean,
): string[] {
  const owners = assignShards(ring, shardCount, ({ id }) => isParticipant(id))
  return Array.from(owners, (owner) => ring.members[owner]?.id ?? 'nobody')
}

/** Creates a ring in which each node has `tokens(id)` pseudo-random tokens. */
function createRing(ids: readonly string[], tokens: (id: string) => number = () => 16): Ring {
  const claims = ids.map((id) => {
    const own = decodeInitialTokens(generateInitialTokens(id, tokens(id))) ?? []
    return { id, dc: 'dc1', rack: 'r1', tokens: own }
  })
  return Ring.of(claims)
}

/** Returns the shard counts in the order of `ids`. */
function countShardsPerOwner(owners: readonly string[], ids: readonly string[]): number[] {
  return ids.map((id) => owners.filter((owner) => owner === id).length)
}

test('each participant gets its proportional number of shards, rounded up or down', async () => {
  await fc.assert(
    fc.property(anyClaims(), anyShardCount, anyParticipantFilter, (claims, shardCount, chosen) => {
      const ring = Ring.of(claims)
      const tokens = new Map(ring.members.map(({ id }) => [id, ring.tokensOf(id).length]))
      const participants = [...tokens.keys()].filter((id) => chosen(id) && tokens.get(id) !== 0)
      const all = participants.reduce((sum, id) => sum + (tokens.get(id) ?? 0), 0)
      const owners = listShardOwners(ring, shardCount, (id) => chosen(id))
      if (all === 0) return expect(new Set(owners)).toEqual(new Set(['nobody']))
      countShardsPerOwner(owners, participants).forEach((count, i) => {
        const fair = (shardCount * (tokens.get(participants[i] ?? '') ?? 0)) / all
        expect([Math.floor(fair), Math.ceil(fair)]).toContain(count)
      })
      expect(countShardsPerOwner(owners, participants).reduce((sum, count) => sum + count)).toBe(
        shardCount,
      )
    }),
  )
})

test('shards are balanced even if evenly spaced tokens align with the shard boundaries', () => {
  const ids = ['a', 'b', 'c']
  // The tokens of the three nodes alternate around the ring.
  const claims = ids.map((id, turn) => {
    const tokens = Array.from({ length: 16 }, (_, i) => {
      return { hi: Math.round(((3 * i + turn) * 2 ** 32) / 48) - 2 ** 31, lo: 0 }
    })
    return { id, dc: 'dc1', rack: 'r1', tokens }
  })
  const ring = Ring.of(claims)
  const everybody = (): boolean => true
  expect(countShardsPerOwner(listShardOwners(ring, 16, everybody), ids).sort()).toEqual([5, 5, 6])
  expect(countShardsPerOwner(listShardOwners(ring, 64, everybody), ids).sort()).toEqual([
    21, 21, 22,
  ])
})

test('adding a participant moves at most 25% more shards than the minimum', () => {
  let minimumMoves = 0
  let moved = 0
  for (let round = 0; round < 50; round++) {
    const ids = Array.from({ length: 4 }, (_, i) => `${round * 4 + i}`.padStart(32, '0'))
    const ring = createRing(ids)
    const three = listShardOwners(ring, 64, (id) => id !== ids[0])
    const four = listShardOwners(ring, 64, () => true)
    minimumMoves += 16
    moved += four.filter((owner, shard) => owner !== three[shard]).length
  }
  expect(moved / minimumMoves).toBeLessThan(1.25)
})

test('a node with twice the tokens gets twice the shards, and non-participants have no effect', () => {
  const ids = ['a', 'b', 'c']
  const ring = createRing(ids, (id) => (id === 'a' ? 32 : 16))
  const owners = listShardOwners(ring, 256, () => true)
  expect(countShardsPerOwner(owners, ids)).toEqual([128, 64, 64])
  const wider = createRing(['0', ...ids, 'd'], (id) => (id === 'a' ? 32 : 16))
  expect(listShardOwners(wider, 256, (id) => ids.includes(id))).toEqual(owners)
})

test('shards have no owner if there are no participants', () => {
  expect([...assignShards(Ring.of([]), 2, () => true)]).toEqual([NO_OWNER, NO_OWNER])
  const ring = Ring.of([{ id: 'a', dc: 'dc1', rack: 'r1', tokens: [{ hi: 1, lo: 1 }] }])
  expect([...assignShards(ring, 2, () => false)]).toEqual([NO_OWNER, NO_OWNER])
})

test('a key maps to the shard whose range contains its token', async () => {
  await fc.assert(
    fc.property(fc.string(), anyShardCount, (key, shardCount) => {
      const token = BigInt(formatToken(tokenOf(key))) + 2n ** 63n
      expect(computeShard(key, shardCount)).toBe(Number((token * BigInt(shardCount)) >> 64n))
    }),
  )
})

test('a shard count must be a power of two up to 4096', () => {
  expect([1, 2, 256, 4096].every(isValidShardCount)).toBe(true)
  expect([0, -2, 3, 2.5, 8192, NaN, Infinity, 2 ** 32].some(isValidShardCount)).toBe(false)
})

test('gossiped shard groups round-trip, and truncated metadata decodes as empty', () => {
  const all = [
    { group: 'rooms', parts: 256, since: 1_766_190_000_000 },
    { group: 'carts', parts: 1, since: 0 },
  ]
  const bytes = encodeGroupMemberships(all) ?? new Uint8Array()
  expect(decodeGroupMemberships(bytes)).toEqual([all[1], all[0]])
  expect(decodeGroupMemberships(bytes.subarray(0, 9))).toEqual([])
  expect(encodeGroupMemberships([])).toBeNull()
})
