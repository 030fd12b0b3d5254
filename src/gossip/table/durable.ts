/**
 * The on-disk format of gossip state: the node's identity and generation, its known members, and
 * tombstones.
 */
import { Reader, Writer } from '../../base/bytes.js'
import { isHostId, type HostId } from '../identity.js'
import { readIdentity, readNumber, writeIdentity } from '../wire/claim.js'
import type { KnownMember } from './members.js'
import { codeOf, states, type MemberState } from '../precedence.js'
import type { Identity } from '../identity.js'

/** Increment this if older versions can no longer read the stored data. */
const FORMAT = 1

export const keys = {
  /** The format version, cluster name and host ID. These never change. */
  node: 'node',
  generation: 'generation',
  /** The highest generation abandoned because it came from a wrong clock. */
  outrun: 'outrun',
  /** The last time at which this node was known to be running, in epoch milliseconds. */
  seen: 'seen',
  member: (hostId: HostId): string => `member/${hostId}`,
} as const

/** A member as it was when last stored. */
export interface Remembered {
  readonly identity: Identity
  readonly state: MemberState
  readonly incarnation: number
  /** The time of the last state change, in epoch milliseconds. */
  readonly since: number
}

export interface Restored {
  readonly hostId: HostId
  /** The previous generation, or 0 if there was none. */
  readonly generation: number
  /** The highest abandoned generation, or 0 if there was none. */
  readonly outrun: number
  readonly seen: number
  readonly members: readonly Remembered[]
}

export type Restoring =
  | { readonly kind: 'fresh' }
  | { readonly kind: 'restored'; readonly restored: Restored }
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
export function restore(stored: ReadonlyMap<string, Uint8Array>, cluster: string): Restoring {
  const node = stored.get(keys.node)
  if (node === undefined) {
    const stray = [...stored.keys()][0]
    return stray === undefined ? { kind: 'fresh' } : { kind: 'damaged', key: keys.node }
  }
  const from = new Reader(node)
  const format = from.varint()
  if (!from.failed && format > FORMAT) return { kind: 'newer', format }
  const found = { cluster: from.text(255), hostId: from.text(36) }
  if (from.failed || from.left > 0 || !isHostId(found.hostId)) {
    return { kind: 'damaged', key: keys.node }
  }
  if (found.cluster !== cluster) return { kind: 'foreign', cluster: found.cluster }
  return restoreRest(stored, found.hostId)
}

function restoreRest(stored: ReadonlyMap<string, Uint8Array>, hostId: HostId): Restoring {
  const generation = readStored(stored.get(keys.generation))
  if (generation === undefined) return { kind: 'damaged', key: keys.generation }
  const outrun = readStored(stored.get(keys.outrun))
  if (outrun === undefined) return { kind: 'damaged', key: keys.outrun }
  const seen = readStored(stored.get(keys.seen))
  if (seen === undefined) return { kind: 'damaged', key: keys.seen }
  const members: Remembered[] = []
  for (const [key, bytes] of stored) {
    if (!key.startsWith('member/')) continue
    const member = readRemembered(bytes)
    if (member === undefined || keys.member(member.identity.hostId) !== key) {
      return { kind: 'damaged', key }
    }
    members.push(member)
  }
  return { kind: 'restored', restored: { hostId, generation, outrun, seen, members } }
}

export function nodeBytes(cluster: string, hostId: HostId): Uint8Array {
  const out = new Writer(512)
  out.varint(FORMAT)
  out.text(cluster)
  out.text(hostId)
  return out.take()
}

export function numberBytes(value: number): Uint8Array {
  const out = new Writer(16)
  out.varint(value)
  return out.take()
}

/** A scratch writer, shared by all nodes in the process. */
const remembered = new Writer(1024)

export function rememberedBytes(member: KnownMember, wall: number): Uint8Array {
  const out = remembered.reset()
  out.u8(codeOf(member.state))
  out.varint(member.incarnation)
  out.varint(Math.max(0, Math.round(wall)))
  writeIdentity(out, member.identity)
  return out.take()
}

function readRemembered(bytes: Uint8Array): Remembered | undefined {
  const from = new Reader(bytes)
  const state = states[from.u8()]
  const incarnation = readNumber(from)
  const since = readNumber(from)
  const identity = readIdentity(from)
  if (from.failed || from.left > 0 || state === undefined) return undefined
  return { identity, state, incarnation, since }
}

/** Returns 0 if nothing was stored, and undefined if the value is corrupt. */
function readStored(bytes: Uint8Array | undefined): number | undefined {
  if (bytes === undefined) return 0
  const from = new Reader(bytes)
  const value = readNumber(from)
  return from.failed || from.left > 0 ? undefined : value
}
