/**
 * Gossip metadata with the size of a node's data, shown in the Load column, and of its largest
 * keyspaces, from which dry runs estimate bytes, and with the disk space that streaming may use.
 * Republished only after a change of more than 10 %, or after a cleanup.
 */
import { LOAD_METADATA_KEY, findMetadataValue } from '../../../base/metadata-keys.ts'
import {
  decodePrefix,
  encodeToBytes,
  list,
  pair,
  u32,
  roundedVarint,
} from '../../../base/wire/codec.ts'
import { encodeUtf8 } from '../../../base/utf8.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { MemberView } from '../../../gossip/view.ts'
import { hashKey } from '../../../ring/token.ts'
import { getKeyspaceLabel, type RecordKeyspace } from '../../record/record.ts'

/** The smallest change worth gossiping, as a fraction of the last published size. */
const MIN_RELATIVE_CHANGE = 0.1
/** The smallest absolute change worth gossiping. The size of even an empty store fluctuates. */
const MIN_CHANGE_BYTES = 4 * 1024
/** Keeps the value small enough to travel in gossip datagrams. */
const MAX_LISTED_KEYSPACES = 16
const MAX_LOAD_VALUE_BYTES = 256

const LoadWithKeyspaces = pair(roundedVarint, list(pair(u32, roundedVarint), MAX_LISTED_KEYSPACES))

const LoadWithSpace = pair(LoadWithKeyspaces, roundedVarint)

/** Bytes by `hashKeyspace`. */
export type KeyspaceSizes = ReadonlyMap<number, number>

export interface MemberLoad {
  readonly bytes: number
  /** The part of `bytes` in each of the largest keyspaces. Absent or empty if that is unknown. */
  readonly keyspaces?: KeyspaceSizes
  /** The bytes that streaming may still write, if known; see `streaming/streaming-space.ts`. */
  readonly streamingSpace?: number
}

/** Identifies a keyspace in fewer bytes than its label. */
export function hashKeyspace(keyspace: RecordKeyspace): number {
  return hashKey(encodeUtf8(getKeyspaceLabel(keyspace))).lo
}

/**
 * Returns the parts of a node's load that its largest keyspaces take. They are measured after the
 * load, and are scaled down if they exceed it. The rest, such as hints and the rows of a dropped
 * keyspace, is not divided among them.
 */
export function divideLoad(bytes: number, measured: KeyspaceSizes): KeyspaceSizes {
  const total = [...measured.values()].reduce((sum, size) => sum + size, 0)
  const scale = total > bytes ? bytes / total : 1
  const largest = [...measured].sort(([, a], [, b]) => b - a).slice(0, MAX_LISTED_KEYSPACES)
  return new Map(largest.map(([hash, size]) => [hash, Math.floor(size * scale)]))
}

/**
 * Whether the size has changed enough to be published.
 * @param lastPublished the last published size, if any
 */
export function shouldPublishLoad(lastPublished: number | undefined, bytes: number): boolean {
  return (
    lastPublished === undefined ||
    Math.abs(bytes - lastPublished) >
      Math.max(lastPublished * MIN_RELATIVE_CHANGE, MIN_CHANGE_BYTES)
  )
}

export function encodeLoad(
  bytes: number,
  keyspaces?: KeyspaceSizes,
  streamingSpace?: number,
): Uint8Array {
  if (streamingSpace !== undefined)
    return encodeToBytes(
      LoadWithSpace,
      [[bytes, [...(keyspaces ?? [])]], streamingSpace],
      MAX_LOAD_VALUE_BYTES,
    )
  return keyspaces === undefined || keyspaces.size === 0
    ? encodeToBytes(roundedVarint, bytes, MAX_LOAD_VALUE_BYTES)
    : encodeToBytes(LoadWithKeyspaces, [bytes, [...keyspaces]], MAX_LOAD_VALUE_BYTES)
}

export function getMemberLoads({
  members,
}: {
  readonly members: readonly Pick<MemberView, 'hostId' | 'facts'>[]
}): Map<HostId, MemberLoad> {
  return new Map(
    members.flatMap((member) => {
      const load = decodeLoad(findMetadataValue(member.facts, LOAD_METADATA_KEY))
      return load === undefined ? [] : [[member.hostId, load] as const]
    }),
  )
}

export function decodeLoad(value: Uint8Array | null | undefined): MemberLoad | undefined {
  const bytes = value ? decodePrefix(roundedVarint, value) : undefined
  if (!value || bytes === undefined) return undefined
  const keyspaces = new Map(decodePrefix(LoadWithKeyspaces, value)?.[1])
  const streamingSpace = decodePrefix(LoadWithSpace, value)?.[1]
  return { bytes, keyspaces, ...(streamingSpace !== undefined && { streamingSpace }) }
}

/** Returns the data size in bytes that a member publishes, or null if it publishes none. */
export function getMemberLoad({ facts }: Pick<MemberView, 'facts'>): number | null {
  const value = findMetadataValue(facts, LOAD_METADATA_KEY)
  return (value && decodePrefix(roundedVarint, value)) ?? null
}
