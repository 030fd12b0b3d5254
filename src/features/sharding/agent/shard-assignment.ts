/**
 * Assigns the keys of a shared group to its participants. Keys map to shards by their token, and
 * each shard is an equal arc of the ring. Nodes with the same ring and participants compute the
 * same assignment without exchanging messages. The assignment names the node that should own a
 * shard; the actual owner is the holder of the shard's lock.
 *
 * Shards are assigned by rendezvous hashing (Thaler and Ravishankar, 1998) with bounded loads
 * (Mirrokni, Thorup and Zadimoghaddam, 2018) and no slack, so no participant exceeds its quota.
 * Without the bound, one of three participants could get half of 16 shards. The price is that a
 * join or leave also moves a few shards between other participants.
 */
import { decodePrefix, checked, list, struct, type Infer } from '../../../base/wire/codec.ts'
import { scramble } from '../../../base/random.ts'
import type { Member } from '../../../ring/member.ts'
import type { Ring } from '../../../ring/ring.ts'
import { tokenInto } from '../../../ring/token.ts'
import { isStrictlyAscending, count, name, tryEncode } from '../../../cluster/record/fields.ts'

/** Maximum number of shards in a group. Each shard needs one lock. */
export const MAX_SHARDS = 4096

/** The owner of every shard of a group without participants. No member has this index. */
export const NO_OWNER = 65535

const UINT32_RANGE = 2 ** 32
const scratch = new Int32Array(2)

/**
 * Whether the count is a power of two within the limit, so that the leading bits of a token select
 * the shard.
 */
export function isValidShardCount(shardCount: number): boolean {
  return (
    Number.isInteger(shardCount) &&
    shardCount >= 1 &&
    shardCount <= MAX_SHARDS &&
    (shardCount & (shardCount - 1)) === 0
  )
}

/**
 * Returns the shard that contains a key.
 * @param shardCount a power of two
 */
export function computeShard(key: Uint8Array | string, shardCount: number): number {
  tokenInto(scratch, key)
  return Math.floor(((scratch[0] ?? 0) + UINT32_RANGE / 2) / (UINT32_RANGE / shardCount))
}

interface Quota {
  readonly index: number
  readonly seed: number
  remaining: number
  /** Whether the exact quota has a fractional part, which allows one more shard. */
  hasFraction: boolean
}

/**
 * Returns, for each shard, the index of the member of `ring` that should own it, or `NO_OWNER`.
 * Each participant gets a number of shards proportional to its tokens, rounded up or down.
 */
export function assignShards(
  ring: Ring,
  shardCount: number,
  isParticipant: (member: Member) => boolean,
): Uint16Array {
  const quotas = computeQuotas(ring, shardCount, isParticipant)
  let extraShards = shardCount - quotas.reduce((sum, { remaining }) => sum + remaining, 0)
  return new Uint16Array(shardCount).fill(NO_OWNER).map((noOwner, shard) => {
    let best: Quota | undefined
    let bestWeight = -1
    for (const quota of quotas) {
      if (quota.remaining === 0 && !(quota.hasFraction && extraShards > 0)) continue
      const weight = scramble(quota.seed, shard)
      if (weight > bestWeight) {
        best = quota
        bestWeight = weight
      }
    }
    if (best === undefined) return noOwner
    if (best.remaining > 0) best.remaining--
    else {
      best.hasFraction = false
      extraShards--
    }
    return best.index
  })
}

function computeQuotas(
  ring: Ring,
  shardCount: number,
  isParticipant: (member: Member) => boolean,
): Quota[] {
  const tokens = new Uint32Array(ring.members.length)
  for (const owner of ring.tokens.owners) tokens[owner] = (tokens[owner] ?? 0) + 1
  const participants = ring.members.flatMap((member, index) =>
    isParticipant(member) ? [index] : [],
  )
  const totalTokens = participants.reduce((sum, index) => sum + (tokens[index] ?? 0), 0)
  return participants.map((index) => {
    const product = shardCount * (tokens[index] ?? 0)
    tokenInto(scratch, ring.members[index]?.id ?? '')
    const remaining = totalTokens === 0 ? 0 : Math.floor(product / totalTokens)
    return {
      index,
      seed: scratch[0] ?? 0,
      remaining,
      hasFraction: remaining * totalTokens < product,
    }
  })
}

export const MAX_SHARED_GROUPS = 64

/** A participant's published membership in one group. */
const GroupMembership = struct({
  group: name,
  parts: checked(count, isValidShardCount),
  /**
   * When the node joined the group, in epoch ms. If participants disagree on the shard count, the
   * earliest one wins.
   */
  since: count,
})
export type GroupMembership = Infer<typeof GroupMembership>
const GroupMemberships = checked(list(GroupMembership, MAX_SHARED_GROUPS), (memberships) =>
  isStrictlyAscending(memberships, ({ group }) => group),
)

/** @returns null, which deletes the metadata entry, for an agent without groups */
export function encodeGroupMemberships(memberships: readonly GroupMembership[]): Uint8Array | null {
  if (memberships.length === 0) return null
  const ordered = [...memberships].sort((a, b) => (a.group < b.group ? -1 : 1))
  return tryEncode((out) => GroupMemberships.write(out, ordered)) ?? null
}

/** Returns an empty list if the bytes are malformed. */
export function decodeGroupMemberships(bytes: Uint8Array): readonly GroupMembership[] {
  return decodePrefix(GroupMemberships, bytes) ?? []
}
