/**
 * Gossip metadata with the size of a node's data, shown in the Load column. Republished only after
 * a change of more than 10 %.
 */
import { beginning, encoded, varint } from '../../base/codec.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'

export const LOAD_FACT = 'load'

/** The smallest change worth gossiping, as a fraction of the last published size. */
const CHANGE = 0.1
/** The smallest absolute change worth gossiping. The size of even an empty store fluctuates. */
const LEAST = 4 * 1024

/**
 * Whether the size has changed enough to be published.
 * @param told the last published size, if any
 */
export function isNews(told: number | undefined, bytes: number): boolean {
  return told === undefined || Math.abs(bytes - told) > Math.max(told * CHANGE, LEAST)
}

export function loadFactBytes(bytes: number): Uint8Array {
  return encoded(varint, bytes, 8)
}

export function loadsIn({ members }: Pick<GossipView, 'members'>): Map<HostId, number> {
  return new Map(
    members.flatMap((member) => {
      const load = loadIn(member)
      return load === null ? [] : [[member.hostId, load] as const]
    }),
  )
}

/** Returns the data size in bytes that a member publishes, or null if it publishes none. */
export function loadIn({ facts }: Pick<MemberView, 'facts'>): number | null {
  const value = facts.find(({ key }) => key === LOAD_FACT)?.value
  return (value && beginning(varint, value)) ?? null
}
