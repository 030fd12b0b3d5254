/**
 * Divides the keys of a group among its participants. Keys fall into parts by their token, and each part
 * is an equal arc of the ring. Nodes with the same ring and participants agree on the owners without a
 * message. The result names the node that should own a part; the one that does holds the lock of the part.
 *
 * Parts go by rendezvous hashing (Thaler and Ravishankar, 1998), in which no participant gets more than its
 * share: the bound of Mirrokni, Thorup and Zadimoghaddam (2018), with no slack. Without the bound, one of three
 * participants may have half of 16 parts. With it, a comer or goer also moves a few parts of others.
 */
import { beginning, checked, list, struct, type Infer } from '../../base/codec.js'
import { scramble } from '../../base/random.js'
import type { Member } from '../../ring/member.js'
import type { Ring } from '../../ring/ring.js'
import { tokenInto } from '../../ring/token.js'
import { hasFeature } from '../record/features.js'
import { ascending, count, name, written } from '../record/fields.js'

/** Most parts of one group: its participants hold a lock for each. */
export const PARTS_MAX = 4096

/** The owner of every part of a group without participants; no member has this index. */
export const NOBODY = 65535

const WORD = 2 ** 32
const scratch = new Int32Array(2)

/** Whether a ring can be cut into this many equal arcs by the first bits of a token: a power of two. */
export function isPartCount(parts: number): boolean {
  return Number.isInteger(parts) && parts >= 1 && parts <= PARTS_MAX && (parts & (parts - 1)) === 0
}

/** @param parts a power of two */
export function partOf(key: Uint8Array | string, parts: number): number {
  tokenInto(scratch, key)
  return Math.floor(((scratch[0] ?? 0) + WORD / 2) / (WORD / parts))
}

/**
 * For each part, the index of the member of `ring` that should own it, or NOBODY.
 *
 * @param features the feature level that the ring works at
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
  /** Whether its share has a fraction, which one part more may fill. */
  hasFraction: boolean
}

/** In proportion to tokens, as ranges are: each participant gets its share, rounded up or down. */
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
 * The owners below level 4: the first participant clockwise from the beginning of each part. Where the tokens
 * of a ring are evenly spaced, they may line up with the parts, and one participant gets them all.
 */
function clockwise(ring: Ring, parts: number, takesPart: (member: Member) => boolean): Uint16Array {
  const { hi, owners } = ring.tokens
  const chosen = Uint8Array.from(ring.members, (member) => (takesPart(member) ? 1 : 0))
  const found = new Uint16Array(parts).fill(NOBODY)
  // The loop goes against the order of the ring, so `next` is the first participant clockwise from the
  // present position. After the last token the ring begins again.
  let next = owners.find((owner) => chosen[owner] === 1) ?? NOBODY
  let part = parts - 1
  for (let position = ring.size - 1; position >= 0; position--) {
    for (; part >= 0 && beginningOf(part, parts) > (hi[position] ?? 0); part--) found[part] = next
    const owner = owners[position] ?? NOBODY
    if (chosen[owner] === 1) next = owner
  }
  return found.fill(next, 0, part + 1)
}

/** The upper half of the first token of a part; the lower one is 0. */
function beginningOf(part: number, parts: number): number {
  return part * (WORD / parts) - WORD / 2
}

/** The key of the fact that names the groups in which an agent's program takes part. */
export const SHARES_FACT = 'shares'

export const GROUPS_MAX = 64

/** One group, as one participant publishes it. */
const Sharing = struct({
  group: name,
  parts: checked(count, isPartCount),
  /** When the node began to take part, in epoch ms: if participants name other parts, the first counts. */
  since: count,
})
export type Sharing = Infer<typeof Sharing>
const Shares = checked(list(Sharing, GROUPS_MAX), (all) => ascending(all, ({ group }) => group))

/** @returns null, which deletes the fact, for an agent without groups */
export function sharesBytes(all: readonly Sharing[]): Uint8Array | null {
  if (all.length === 0) return null
  const ordered = [...all].sort((a, b) => (a.group < b.group ? -1 : 1))
  return written((out) => Shares.write(out, ordered)) ?? null
}

/** None where it cannot be read. */
export function readShares(bytes: Uint8Array): readonly Sharing[] {
  return beginning(Shares, bytes) ?? []
}
