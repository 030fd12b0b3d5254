/**
 * The identity of a node during one generation. Its fields are sent together and do not change
 * until the node restarts. The host ID identifies the node; name and address are only attributes.
 */
import { at } from '../base/assert.js'
import type { Address } from '../base/machine.js'
import { scramble } from '../base/random.js'

/**
 * 128 random bits, generated once and persisted. Formatted like a UUID: 8-4-4-4-12 lowercase hex
 * digits.
 */
export type HostId = string

/**
 * A 48-bit hash of host ID and generation that identifies an instance in headers and member
 * updates. Among 10,000 live instances a collision has probability 2e-7. The member table then
 * keeps the first instance and counts the second as rejected.
 */
export type Tag = number

/** Maximum UTF-8 length of a node, cluster, datacenter or rack name, or of a metadata key. */
export const NAME_MAX = 64

/**
 * SWIM incarnation number: starts at 0 in each generation and increases when the node refutes a
 * suspicion.
 */
export type Incarnation = number

/** A member's identity and location. */
export interface Identity {
  readonly hostId: HostId
  /** Set at each start to max(previous generation + 1, epoch seconds). */
  readonly generation: number
  readonly address: Address
  readonly name: string
  readonly dc: string
  readonly rack: string
  /** The number of ring tokens that the node owns or requests, and a hash of them. */
  readonly tokenCount: number
  readonly tokenDigest: number
  /** The instance ID: a 48-bit hash of host ID and generation. */
  readonly tag: Tag
  /** A 48-bit hash of the host ID alone, which is the same in every generation. */
  readonly hostTag: Tag
}

export const USUAL_CLUSTER = 'murmuration'

/** The default datacenter and rack. */
export const USUAL_PLACE = { dc: 'dc1', rack: 'rack1' } as const

export function identityOf(
  parts: Omit<Identity, 'tag' | 'hostTag'>,
  words = hostIdWords(parts.hostId),
): Identity {
  const tag = tagOfWords(words, parts.generation)
  return { ...parts, tag, hostTag: tagOfWords(words, 0) }
}

/** The target of a ping to an address at which the instance is not known yet. */
export const NOBODY: Tag = 0

export function tagOf(hostId: HostId, generation: number): Tag {
  return tagOfWords(hostIdWords(hostId), generation)
}

/** Cached because every message looks up several members by host ID. */
const hostTags = new Map<HostId, Tag>()
/** The cache is cleared when it reaches this size. Entries in use are soon recomputed. */
const HOST_TAGS_MAX = 16_384

/** Returns the generation-independent hash of a host ID. */
export function hostTagOf(hostId: HostId): Tag {
  const held = hostTags.get(hostId)
  if (held !== undefined) return held
  if (hostTags.size >= HOST_TAGS_MAX) hostTags.clear()
  const made = tagOf(hostId, 0)
  hostTags.set(hostId, made)
  return made
}

/** Never returns 0 for any input, because 0 is reserved for `NOBODY`. */
export function tagOfWords([a, b, c, d]: Words, generation: number): Tag {
  const low = scramble(scramble(a, b), generation >>> 0)
  const high = scramble(scramble(c, d), Math.floor(generation / 4294967296) ^ low)
  const tag = (high & 0xffff) * 4294967296 + low
  return tag === NOBODY ? 1 : tag
}

export function isHostId(text: string): boolean {
  return /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/.test(text)
}

/** A host ID as four unsigned 32-bit integers. */
export type Words = readonly [number, number, number, number]

/** Parses a host ID into 32-bit words. An invalid ID yields words that match no member. */
export function hostIdWords(hostId: HostId): Words {
  const half = (from: number): number => hexOf(hostId, from, 4)
  return [
    hexOf(hostId, 0, 8) >>> 0,
    ((half(9) << 16) | half(14)) >>> 0,
    ((half(19) << 16) | half(24)) >>> 0,
    hexOf(hostId, 28, 8) >>> 0,
  ]
}

/**
 * Parses lowercase hex digits by character code, avoiding the substring that `parseInt` would need.
 */
function hexOf(text: string, from: number, digits: number): number {
  let value = 0
  for (let i = from; i < from + digits; i++) {
    const code = text.charCodeAt(i)
    value = (value << 4) | ((code & 15) + (code > 57 ? 9 : 0))
  }
  return value
}

/** A direct-mapped cache of recently decoded host IDs, most of which recur immediately. */
const readLast: (Known | undefined)[] = Array.from({ length: 256 })

interface Known {
  readonly words: Words
  readonly hostId: HostId
}

export function hostIdFromWords(a: number, b: number, c: number, d: number): HostId {
  const place = (a ^ d) & 255
  const held = readLast[place]
  if (held !== undefined) {
    const { words } = held
    if (words[0] === a && words[1] === b && words[2] === c && words[3] === d) return held.hostId
  }
  const hostId = `${high(a)}${low(a)}-${high(b)}-${low(b)}-${high(c)}-${low(c)}${high(d)}${low(d)}`
  readLast[place] = { words: [a, b, c, d], hostId }
  return hostId
}

/** A lookup table is several times faster than formatting, and host IDs are decoded often. */
const BYTES = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'))

function high(word: number): string {
  return at(BYTES, word >>> 24) + at(BYTES, (word >>> 16) & 255)
}

function low(word: number): string {
  return at(BYTES, (word >>> 8) & 255) + at(BYTES, word & 255)
}
