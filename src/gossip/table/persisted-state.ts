/**
 * The on-disk format of gossip state: the node's identity and generation, its known members, and
 * tombstones.
 */
import { Reader, Writer } from '../../base/wire/bytes.ts'
import { isHostId, type HostId } from '../identity.ts'
import { readIdentity, readBoundedNumber, writeIdentity } from '../wire/member-update.ts'
import type { KnownMember } from './members.ts'
import { getStateCode, MEMBER_STATES, type MemberState } from '../precedence.ts'
import type { Identity } from '../identity.ts'

/** Increment this if older versions can no longer read the stored data. */
const STORAGE_FORMAT = 1

export const GOSSIP_STORAGE_KEYS = {
  /** The format version, cluster name and host ID. These never change. */
  node: 'node',
  generation: 'generation',
  /** The highest generation abandoned because it came from a wrong clock. */
  abandonedGeneration: 'outrun',
  /** The last time at which this node was known to be running, in epoch milliseconds. */
  lastSeenAt: 'seen',
  member: (hostId: HostId): string => `member/${hostId}`,
} as const

/** A member as it was when last stored. */
export interface StoredMember {
  readonly identity: Identity
  readonly state: MemberState
  readonly incarnation: number
  /** The time of the last state change, in epoch milliseconds. */
  readonly since: number
}

export interface RestoredGossipState {
  readonly hostId: HostId
  /** The previous generation, or 0 if there was none. */
  readonly generation: number
  /**
   * The highest abandoned generation, or 0 if there was none. The name is public, and so frozen.
   */
  readonly outrun: number
  /** When this node was last known to be running, in epoch milliseconds. */
  readonly seen: number
  readonly members: readonly StoredMember[]
}

export type GossipRestoreResult =
  | { readonly kind: 'fresh' }
  | { readonly kind: 'restored'; readonly restored: RestoredGossipState }
  /** The data belongs to another cluster. */
  | { readonly kind: 'foreign'; readonly cluster: string }
  /** The data was written by a newer version. */
  | { readonly kind: 'newer'; readonly format: number }
  /** The value under this key is corrupt or missing. */
  | { readonly kind: 'damaged'; readonly key: string }

/**
 * Decodes the persisted gossip state without modifying it. A corrupt value is reported by its key
 * and never skipped.
 */
export function restoreGossipState(
  stored: ReadonlyMap<string, Uint8Array>,
  cluster: string,
): GossipRestoreResult {
  const node = stored.get(GOSSIP_STORAGE_KEYS.node)
  if (node === undefined) {
    const stray = [...stored.keys()][0]
    return stray === undefined
      ? { kind: 'fresh' }
      : { kind: 'damaged', key: GOSSIP_STORAGE_KEYS.node }
  }
  const reader = new Reader(node)
  const format = reader.varint()
  if (!reader.failed && format > STORAGE_FORMAT) return { kind: 'newer', format }
  const header = { cluster: reader.text(255), hostId: reader.text(36) }
  if (reader.failed || reader.remaining > 0 || !isHostId(header.hostId)) {
    return { kind: 'damaged', key: GOSSIP_STORAGE_KEYS.node }
  }
  if (header.cluster !== cluster) return { kind: 'foreign', cluster: header.cluster }
  return restoreGenerationAndMembers(stored, header.hostId)
}

function restoreGenerationAndMembers(
  stored: ReadonlyMap<string, Uint8Array>,
  hostId: HostId,
): GossipRestoreResult {
  const generation = decodeStoredNumber(stored.get(GOSSIP_STORAGE_KEYS.generation))
  if (generation === undefined) return { kind: 'damaged', key: GOSSIP_STORAGE_KEYS.generation }
  const outrun = decodeStoredNumber(stored.get(GOSSIP_STORAGE_KEYS.abandonedGeneration))
  if (outrun === undefined) return { kind: 'damaged', key: GOSSIP_STORAGE_KEYS.abandonedGeneration }
  const seen = decodeStoredNumber(stored.get(GOSSIP_STORAGE_KEYS.lastSeenAt))
  if (seen === undefined) return { kind: 'damaged', key: GOSSIP_STORAGE_KEYS.lastSeenAt }
  const members: StoredMember[] = []
  for (const [key, bytes] of stored) {
    if (!key.startsWith('member/')) continue
    const member = decodeStoredMember(bytes)
    if (member === undefined || GOSSIP_STORAGE_KEYS.member(member.identity.hostId) !== key) {
      return { kind: 'damaged', key }
    }
    members.push(member)
  }
  return { kind: 'restored', restored: { hostId, generation, outrun, seen, members } }
}

export function encodeNodeHeader(cluster: string, hostId: HostId): Uint8Array {
  const out = new Writer(512)
  out.varint(STORAGE_FORMAT)
  out.text(cluster)
  out.text(hostId)
  return out.take()
}

export function encodeStoredNumber(value: number): Uint8Array {
  const out = new Writer(16)
  out.varint(value)
  return out.take()
}

/** A scratch writer, shared by all nodes in the process. */
const memberWriter = new Writer(1024)

export function encodeStoredMember(member: KnownMember, wallTime: number): Uint8Array {
  const out = memberWriter.reset()
  out.u8(getStateCode(member.state))
  out.varint(member.incarnation)
  out.varint(Math.max(0, Math.round(wallTime)))
  writeIdentity(out, member.identity)
  return out.take()
}

function decodeStoredMember(bytes: Uint8Array): StoredMember | undefined {
  const reader = new Reader(bytes)
  const state = MEMBER_STATES[reader.u8()]
  const incarnation = readBoundedNumber(reader)
  const since = readBoundedNumber(reader)
  const identity = readIdentity(reader)
  if (reader.failed || reader.remaining > 0 || state === undefined) return undefined
  return { identity, state, incarnation, since }
}

/** Returns 0 if nothing was stored, and undefined if the value is corrupt. */
function decodeStoredNumber(bytes: Uint8Array | undefined): number | undefined {
  if (bytes === undefined) return 0
  const reader = new Reader(bytes)
  const value = readBoundedNumber(reader)
  return reader.failed || reader.remaining > 0 ? undefined : value
}
