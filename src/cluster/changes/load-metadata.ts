/**
 * Gossip metadata with the size of a node's data, shown in the Load column. Republished only after
 * a change of more than 10 %.
 */
import { LOAD_METADATA_KEY, findMetadataValue } from '../../base/metadata-keys.js'
import { decodePrefix, encodeToBytes, varint } from '../../base/codec.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'

/** The smallest change worth gossiping, as a fraction of the last published size. */
const MIN_RELATIVE_CHANGE = 0.1
/** The smallest absolute change worth gossiping. The size of even an empty store fluctuates. */
const MIN_CHANGE_BYTES = 4 * 1024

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

export function encodeLoad(bytes: number): Uint8Array {
  return encodeToBytes(varint, bytes, 8)
}

export function getMemberLoads({ members }: Pick<GossipView, 'members'>): Map<HostId, number> {
  return new Map(
    members.flatMap((member) => {
      const load = getMemberLoad(member)
      return load === null ? [] : [[member.hostId, load] as const]
    }),
  )
}

/** Returns the data size in bytes that a member publishes, or null if it publishes none. */
export function getMemberLoad({ facts }: Pick<MemberView, 'facts'>): number | null {
  const value = findMetadataValue(facts, LOAD_METADATA_KEY)
  return (value && decodePrefix(varint, value)) ?? null
}
