/**
 * The identity of a node during one generation. Its fields are sent together and do not change
 * until the node restarts. The host ID identifies the node; name and address are only attributes.
 */
import { at } from '../base/assert.ts'
import type { Address } from '../base/machine.ts'
import { scramble } from '../base/random.ts'
import type { MemberRole } from './role.ts'
import { decodeRole } from './wire/role-encoding.ts'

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
export type InstanceId = number

/** Maximum UTF-8 length of a node, cluster, datacenter or rack name, or of a metadata key. */
export const MAX_NAME_BYTES = 64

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
  /** What the node is for. It follows from the two fields above. */
  readonly role: MemberRole
  /** The instance ID: a 48-bit hash of host ID and generation. Unrelated to node tags. */
  readonly tag: InstanceId
  /** The host tag: a 48-bit hash of the host ID alone, which is the same in every generation. */
  readonly hostTag: InstanceId
}

export const DEFAULT_CLUSTER_NAME = 'murmuration'

/** The default datacenter and rack. */
export const DEFAULT_LOCATION = { dc: 'dc1', rack: 'rack1' } as const

export function createIdentity(
  fields: Omit<Identity, 'role' | 'tag' | 'hostTag'>,
  words = hostIdWords(fields.hostId),
): Identity {
  const tag = instanceIdFromWords(words, fields.generation)
  return { ...fields, role: decodeRole(fields), tag, hostTag: instanceIdFromWords(words, 0) }
}

/** The target of a ping to an address at which the instance is not known yet. */
export const NO_INSTANCE: InstanceId = 0

export function computeInstanceId(hostId: HostId, generation: number): InstanceId {
  return instanceIdFromWords(hostIdWords(hostId), generation)
}

/** Cached because every message looks up several members by host ID. */
const hostTagCache = new Map<HostId, InstanceId>()
/** The cache is cleared when it reaches this size. Entries in use are soon recomputed. */
const MAX_CACHED_HOST_TAGS = 16_384

/** Returns the generation-independent hash of a host ID. */
export function getHostTag(hostId: HostId): InstanceId {
  const cached = hostTagCache.get(hostId)
  if (cached !== undefined) return cached
  if (hostTagCache.size >= MAX_CACHED_HOST_TAGS) hostTagCache.clear()
  const hostTag = computeInstanceId(hostId, 0)
  hostTagCache.set(hostId, hostTag)
  return hostTag
}

/** Never returns 0 for any input, because 0 is reserved for `NO_INSTANCE`. */
export function instanceIdFromWords([a, b, c, d]: HostIdWords, generation: number): InstanceId {
  const low = scramble(scramble(a, b), generation >>> 0)
  const high = scramble(scramble(c, d), Math.floor(generation / 4294967296) ^ low)
  const tag = (high & 0xffff) * 4294967296 + low
  return tag === NO_INSTANCE ? 1 : tag
}

export function isHostId(text: string): boolean {
  return /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/.test(text)
}

/** A host ID as four unsigned 32-bit integers. */
export type HostIdWords = readonly [number, number, number, number]

/** Parses a host ID into 32-bit words. An invalid ID yields words that match no member. */
export function hostIdWords(hostId: HostId): HostIdWords {
  const half = (from: number): number => parseHex(hostId, from, 4)
  return [
    parseHex(hostId, 0, 8) >>> 0,
    ((half(9) << 16) | half(14)) >>> 0,
    ((half(19) << 16) | half(24)) >>> 0,
    parseHex(hostId, 28, 8) >>> 0,
  ]
}

/**
 * Parses lowercase hex digits by character code, avoiding the substring that `parseInt` would need.
 */
function parseHex(text: string, from: number, digits: number): number {
  let value = 0
  for (let i = from; i < from + digits; i++) {
    const code = text.charCodeAt(i)
    value = (value << 4) | ((code & 15) + (code > 57 ? 9 : 0))
  }
  return value
}

/** A power of two, at which few of a hundred host IDs share a slot. */
const HOST_ID_CACHE_SLOTS = 2048

/**
 * A direct-mapped cache of recently decoded host IDs. Besides the formatting it saves comparisons,
 * because equal IDs are then usually the same string.
 */
const hostIdCache: (CachedHostId | undefined)[] = Array.from({ length: HOST_ID_CACHE_SLOTS })

interface CachedHostId {
  readonly words: HostIdWords
  readonly hostId: HostId
}

export function hostIdFromWords(a: number, b: number, c: number, d: number): HostId {
  const slot = (a ^ d) & (HOST_ID_CACHE_SLOTS - 1)
  const cached = hostIdCache[slot]
  if (cached !== undefined) {
    const { words } = cached
    if (words[0] === a && words[1] === b && words[2] === c && words[3] === d) return cached.hostId
  }
  const hostId = `${formatHighHalf(a)}${formatLowHalf(a)}-${formatHighHalf(b)}-${formatLowHalf(b)}-${formatHighHalf(c)}-${formatLowHalf(c)}${formatHighHalf(d)}${formatLowHalf(d)}`
  hostIdCache[slot] = { words: [a, b, c, d], hostId }
  return hostId
}

/** A lookup table is several times faster than formatting, and host IDs are decoded often. */
const HEX_BY_BYTE = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'))

function formatHighHalf(word: number): string {
  return at(HEX_BY_BYTE, word >>> 24) + at(HEX_BY_BYTE, (word >>> 16) & 255)
}

function formatLowHalf(word: number): string {
  return at(HEX_BY_BYTE, (word >>> 8) & 255) + at(HEX_BY_BYTE, word & 255)
}
