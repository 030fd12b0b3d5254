/** The metadata entry in which an agent publishes the state and address of its external store. */
import {
  choice,
  decodePrefix,
  encodeToBytes,
  flag,
  struct,
  textTruncatedToBytes,
  truncatedList,
} from '../../base/wire/codec.ts'
import {
  EXTERNAL_STORE_METADATA_KEY,
  findMetadataValue,
  STORE_STATUS_METADATA_KEY,
} from '../../base/metadata-keys.ts'
import type { HostId } from '../../gossip/identity.ts'
import { isLiveMember } from '../../gossip/member-status.ts'
import type { GossipView, MemberView } from '../../gossip/view.ts'
import {
  isStoreDown,
  redactStoreAddress,
  STORE_STATES,
  type StoreStatus,
} from '../../base/store-status.ts'
import { hostId as hostIdCodec } from '../../cluster/record/fields.ts'

const MAX_ADDRESS_BYTES = 255
const MAX_ENTRY_BYTES = 512
/** As many as fit beside the longest address. */
const MAX_UNREACHABLE_STORES = 15

const STATUS_FIELDS = {
  state: choice(...STORE_STATES),
  address: textTruncatedToBytes(MAX_ADDRESS_BYTES),
}
const StoreStatusCodec = struct(STATUS_FIELDS)
/** The entry of a store that cannot reach others. */
const UNREACHABLE_FIELDS = {
  ...STATUS_FIELDS,
  unreachable: truncatedList(hostIdCodec, MAX_UNREACHABLE_STORES),
}
const WithUnreachableCodec = struct(UNREACHABLE_FIELDS)
/** The entry of a store that is connected, but counts as down until its agent accepts a report. */
const AwaitingReportCodec = struct({ ...UNREACHABLE_FIELDS, awaitsReport: flag })

export function encodeStoreStatus(
  { state, address }: StoreStatus,
  unreachable: readonly HostId[] = [],
  awaitsReport = false,
): Uint8Array {
  const status = { state, address: address ?? '' }
  // Whom a store reaches matters only while it is up.
  if (awaitsReport)
    return encodeToBytes(
      AwaitingReportCodec,
      { ...status, unreachable: [], awaitsReport },
      MAX_ENTRY_BYTES,
    )
  return unreachable.length === 0
    ? encodeToBytes(StoreStatusCodec, status, MAX_ENTRY_BYTES)
    : encodeToBytes(WithUnreachableCodec, { ...status, unreachable }, MAX_ENTRY_BYTES)
}

/** Returns undefined for a member without an external store. */
export function findMemberStore(
  member: Pick<MemberView, 'facts' | 'liveness' | 'gone'>,
): StoreStatus | undefined {
  const value = findMetadataValue(member.facts, STORE_STATUS_METADATA_KEY)
  const published = value && decodePrefix(StoreStatusCodec, value)
  if (published === undefined) return undefined
  const state = isLiveMember(member) ? published.state : 'down'
  return { state, address: published.address || null }
}

/** Whether a member's external store is connected, but its agent has accepted no report of it. */
export function awaitsStoreReport({ facts }: Pick<MemberView, 'facts'>): boolean {
  const value = findMetadataValue(facts, STORE_STATUS_METADATA_KEY)
  return (value && decodePrefix(AwaitingReportCodec, value))?.awaitsReport ?? false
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

/** Returns the members whose external store another running store reports as unreachable. */
export function findUnreachedStores({ members }: GossipView): Set<HostId> {
  const reporters = members.filter((member) => findMemberStore(member)?.state === 'up')
  return new Set(reporters.flatMap(listUnreachable))
}

function listUnreachable({ facts }: MemberView): readonly HostId[] {
  const value = findMetadataValue(facts, STORE_STATUS_METADATA_KEY)
  return (value && decodePrefix(WithUnreachableCodec, value))?.unreachable ?? []
}

/** Returns the view in which the stores' addresses are as they may be shown. */
export function redactStoreAddresses(view: GossipView): GossipView {
  return { ...view, members: view.members.map(redactMember) }
}

/** Whether `redactStoreAddresses` would hide anything. */
export function hasPrivateStoreAddress({ members }: GossipView): boolean {
  return members.some((member) => redactMember(member) !== member)
}

function redactMember(member: MemberView): MemberView {
  const value = findMetadataValue(member.facts, STORE_STATUS_METADATA_KEY)
  const published = value && decodePrefix(StoreStatusCodec, value)
  if (published === undefined) return member
  const address = redactStoreAddress(published.address)
  if (address === published.address) return member
  const redacted = encodeStoreStatus(
    { ...published, address },
    listUnreachable(member),
    awaitsStoreReport(member),
  )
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
