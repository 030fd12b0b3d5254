/** The metadata entry in which an agent publishes the state and address of its external store. */
import {
  choice,
  decodePrefix,
  encodeToBytes,
  struct,
  textTruncatedToBytes,
  varint,
} from '../base/codec.js'
import type { Millis, WallMillis } from '../base/machine.js'
import {
  EXTERNAL_STORE_METADATA_KEY,
  findMetadataValue,
  REPAIR_METADATA_KEY,
  STORE_STATUS_METADATA_KEY,
} from '../base/metadata-keys.js'
import type { HostId } from '../gossip/identity.js'
import { isLiveMember } from '../gossip/member-status.js'
import type { GossipView, MemberView } from '../gossip/view.js'
import {
  isStoreDown,
  redactStoreAddress,
  STORE_STATES,
  type StoreStatus,
} from '../base/store-status.js'
import { decodeRepairMetadata } from './repair-metadata.js'

const MAX_ADDRESS_BYTES = 255
const MAX_ENTRY_BYTES = 512
/** For this long after a store has connected, gossip may still name it for the writes of its absence. */
const OUTDATED_REPORT_MS: Millis = 10_000

const StoreStatusCodec = struct({
  state: choice(...STORE_STATES),
  address: textTruncatedToBytes(MAX_ADDRESS_BYTES),
})

export function encodeStoreStatus({ state, address }: StoreStatus): Uint8Array {
  return encodeToBytes(StoreStatusCodec, { state, address: address ?? '' }, MAX_ENTRY_BYTES)
}

/**
 * Returns undefined for a member without an external store, and for an agent of version 0.2.0 or
 * earlier, which does not publish the entry.
 */
export function findMemberStore(
  member: Pick<MemberView, 'facts' | 'liveness' | 'gone'>,
): StoreStatus | undefined {
  const value = findMetadataValue(member.facts, STORE_STATUS_METADATA_KEY)
  const published = value && decodePrefix(StoreStatusCodec, value)
  if (published === undefined) return undefined
  const state = isLiveMember(member) ? published.state : 'down'
  return { state, address: published.address || null }
}

/** Whether a member's external store is up, but has not subscribed to repair. */
export function isStoreWithoutRepair(
  member: Pick<MemberView, 'facts' | 'liveness' | 'gone'>,
): boolean {
  return (
    findMemberStore(member)?.state === 'up' &&
    findMetadataValue(member.facts, EXTERNAL_STORE_METADATA_KEY) === undefined
  )
}

/**
 * Returns the members to which another member's external store cannot deliver writes. A store names
 * a replica that has missed its writes until it reaches that replica again.
 */
export function findUnreachedStores({ members }: GossipView, now = Infinity): Set<HostId> {
  const named = new Set<HostId>()
  for (const member of members.filter((each) => findMemberStore(each)?.state === 'up')) {
    const report = findMetadataValue(member.facts, REPAIR_METADATA_KEY)
    for (const { hostId } of report ? decodeRepairMetadata(report).hints : [])
      if (hostId !== member.hostId) named.add(hostId)
  }
  for (const { hostId, facts } of members.filter((each) => named.has(each.hostId))) {
    // A session's ID is its start time, by the clock of its own host.
    const session = findMetadataValue(facts, EXTERNAL_STORE_METADATA_KEY)
    const connectedAt: WallMillis = (session && decodePrefix(varint, session)) ?? 0
    if (Math.abs(now - connectedAt) < OUTDATED_REPORT_MS) named.delete(hostId)
  }
  return named
}

/** Returns the view in which the stores' addresses are as they may be shown. */
export function redactStoreAddresses(view: GossipView): GossipView {
  return { ...view, members: view.members.map(redactMember) }
}

function redactMember(member: MemberView): MemberView {
  const value = findMetadataValue(member.facts, STORE_STATUS_METADATA_KEY)
  const published = value && decodePrefix(StoreStatusCodec, value)
  if (published === undefined) return member
  const address = redactStoreAddress(published.address)
  if (address === published.address) return member
  const redacted = encodeStoreStatus({ ...published, address })
  const facts = member.facts.map((entry) =>
    entry.key === STORE_STATUS_METADATA_KEY ? { ...entry, value: redacted } : entry,
  )
  return { ...member, facts }
}

/** Returns the running agents whose external store is not up. */
export function findDownStores({ members }: Pick<GossipView, 'members'>): ReadonlySet<HostId> {
  const affected = members.filter((member) =>
    isStoreDown({ liveness: member.liveness, store: findMemberStore(member) }),
  )
  return new Set(affected.map(({ hostId }) => hostId))
}
