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
import { beginning, checked, list, struct, type Infer } from '../../base/codec.js'
import { scramble } from '../../base/random.js'
import type { Member } from '../../ring/member.js'
import type { Ring } from '../../ring/ring.js'
import { tokenInto } from '../../ring/token.js'
import { hasFeature } from '../record/features.js'
import { ascending, count, name, written } from '../record/fields.js'

/** Maximum number of shards in a group. Each shard needs one lock. */
export const PARTS_MAX = 4096

/** The owner of every shard of a group without participants. No member has this index. */
export const NOBODY = 65535

const WORD = 2 ** 32
const scratch = new Int32Array(2)

/**
 * Whether the count is a power of two within the limit, so that the leading bits of a token select
 * the shard.
 */
export function isPartCount(parts: number): boolean {
  return Number.isInteger(parts) && parts >= 1 && parts <= PARTS_MAX && (parts & (parts - 1)) === 0
}

/**
 * Returns the shard that contains a key.
 * @param parts a power of two
 */
export function partOf(key: Uint8Array | string, parts: number): number {
  tokenInto(scratch, key)
  return Math.floor(((scratch[0] ?? 0) + WORD / 2) / (WORD / parts))
}

/**
 * Returns, for each shard, the index of the member of `ring` that should own it, or `NOBODY`.
 *
 * @param features the ring's feature level
 */
export function ownersOfParts(
  ring: Ring,
  parts: number,
  features: number,
  takesPart: (member: Member) => boolean,
): Uint16Array {
  return (hasFeature(features, 'evenShards') ? evenly : clockwise)(ring, parts, takesPart)
}

interface Share {
  readonly index: number
  readonly seed: number
  room: number
  /** Whether the exact quota has a fractional part, which allows one more shard. */
  hasFraction: boolean
}

/** Gives each participant a number of shards proportional to its tokens, rounded up or down. */
function evenly(ring: Ring, parts: number, takesPart: (member: Member) => boolean): Uint16Array {
  const shares = sharesOf(ring, parts, takesPart)
  let fractions = parts - shares.reduce((sum, { room }) => sum + room, 0)
  return new Uint16Array(parts).fill(NOBODY).map((nobody, part) => {
    let best: Share | undefined
    let most = -1
    for (const share of shares) {
      if (share.room === 0 && !(share.hasFraction && fractions > 0)) continue
      const weight = scramble(share.seed, part)
      if (weight > most) [best, most] = [share, weight]
    }
    if (best === undefined) return nobody
    if (best.room > 0) best.room--
    else {
      best.hasFraction = false
      fractions--
    }
    return best.index
  })
}

function sharesOf(ring: Ring, parts: number, takesPart: (member: Member) => boolean): Share[] {
  const tokens = new Uint32Array(ring.members.length)
  for (const owner of ring.tokens.owners) tokens[owner] = (tokens[owner] ?? 0) + 1
  const chosen = ring.members.flatMap((member, index) => (takesPart(member) ? [index] : []))
  const all = chosen.reduce((sum, index) => sum + (tokens[index] ?? 0), 0)
  return chosen.map((index) => {
    const product = parts * (tokens[index] ?? 0)
    tokenInto(scratch, ring.members[index]?.id ?? '')
    const room = all === 0 ? 0 : Math.floor(product / all)
    return { index, seed: scratch[0] ?? 0, room, hasFraction: room * all < product }
  })
}

/**
 * The assignment below feature level 4: the first participant clockwise from the start of each
 * shard. If the ring's tokens are evenly spaced, they may line up with the shards so that one
 * participant gets them all.
 */
function clockwise(ring: Ring, parts: number, takesPart: (member: Member) => boolean): Uint16Array {
  const { hi, owners } = ring.tokens
  const chosen = Uint8Array.from(ring.members, (member) => (takesPart(member) ? 1 : 0))
  const found = new Uint16Array(parts).fill(NOBODY)
  // The loop runs counterclockwise, so `next` is the first participant clockwise from the current
  // position. After the last token the ring wraps around.
  let next = owners.find((owner) => chosen[owner] === 1) ?? NOBODY
  let part = parts - 1
  for (let position = ring.size - 1; position >= 0; position--) {
    for (; part >= 0 && beginningOf(part, parts) > (hi[position] ?? 0); part--) found[part] = next
    const owner = owners[position] ?? NOBODY
    if (chosen[owner] === 1) next = owner
  }
  return found.fill(next, 0, part + 1)
}

/** Returns the upper 32 bits of a shard's first token. The lower 32 bits are 0. */
function beginningOf(part: number, parts: number): number {
  return part * (WORD / parts) - WORD / 2
}

/** The metadata key under which an agent lists the groups that its application has joined. */
export const SHARES_FACT = 'shares'

export const GROUPS_MAX = 64

/** A participant's published membership in one group. */
const Sharing = struct({
  group: name,
  parts: checked(count, isPartCount),
  /**
   * When the node joined the group, in epoch ms. If participants disagree on the shard count, the
   * earliest one wins.
   */
  since: count,
})
export type Sharing = Infer<typeof Sharing>
const Shares = checked(list(Sharing, GROUPS_MAX), (all) => ascending(all, ({ group }) => group))

/** @returns null, which deletes the metadata entry, for an agent without groups */
export function sharesBytes(all: readonly Sharing[]): Uint8Array | null {
  if (all.length === 0) return null
  const ordered = [...all].sort((a, b) => (a.group < b.group ? -1 : 1))
  return written((out) => Shares.write(out, ordered)) ?? null
}

/** Returns an empty list if the bytes are malformed. */
export function readShares(bytes: Uint8Array): readonly Sharing[] {
  return beginning(Shares, bytes) ?? []
}
