/**
 * Remembers where the ring members that have moved were last seen. The record has only the address
 * at which a member joined. Gossip has no entry for an absent member just after a restart, after a
 * long outage, or once its tombstone is dropped.
 */
import type { Address } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { hasJoinedAt, joiningAt, type AddressLookup } from '../../record/member-address.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import { findRingMember, type RingRecord } from '../../record/record.ts'
import { encodeMemberAddresses, ringKeys, type MemberAddress } from '../wire/durable-ring.ts'
import type { RingOutbox } from './ring-outbox.ts'

/** The last result of `applyTo` per record, because rings and plans are cached by record identity. */
const displayedRecords = new WeakMap<RingRecord, { key: string; encoded: EncodedRecord }>()

export class LastAddresses {
  /** Bounded by the ring's members, once `persist` has run. */
  private readonly addresses = new Map<HostId, Address>()
  /** The members whose state has changed since the last `persist`. */
  private readonly changed = new Set<HostId>()
  private ringMembers: RingRecord['members'] | undefined
  private stored = ''

  /** @param gossiped the addresses in gossip's stored table, which may be newer */
  restore(stored: readonly MemberAddress[], gossiped: readonly MemberAddress[]): void {
    this.stored = toKey(stored)
    for (const { hostId, address } of [...stored, ...gossiped]) this.addresses.set(hostId, address)
  }

  get(hostId: HostId): Address | undefined {
    return this.addresses.get(hostId)
  }

  handleStateChange(hostId: HostId): void {
    // Until the first record, `persist` does not run. It then looks at all members.
    if (this.ringMembers !== undefined) this.changed.add(hostId)
  }

  /** Takes new addresses from gossip, and writes the list if it has changed. */
  persist(record: RingRecord, gossip: { address: AddressLookup }, outbox: RingOutbox): void {
    if (record.members !== this.ringMembers) {
      this.ringMembers = record.members
      for (const hostId of this.addresses.keys()) this.changed.add(hostId)
      for (const { hostId } of record.members) this.changed.add(hostId)
    }
    if (this.changed.size === 0) return
    for (const hostId of this.changed) {
      const member = findRingMember(record, hostId)
      const address = gossip.address(hostId) ?? this.get(hostId)
      if (member && address && !hasJoinedAt(member, address)) this.addresses.set(hostId, address)
      else this.addresses.delete(hostId)
    }
    this.changed.clear()
    const moved = this.list()
    if (toKey(moved) === this.stored) return
    this.stored = toKey(moved)
    outbox.persist(ringKeys.lastAddresses, encodeMemberAddresses(moved))
  }

  /**
   * Returns the record with the last address of each member that gossip has no entry for. For
   * display only: `bytes` and `digest` remain those of the agreed record.
   */
  applyTo(encoded: EncodedRecord, gossip: { address: AddressLookup }): EncodedRecord {
    const unknown = this.list().filter(({ hostId }) => gossip.address(hostId) === undefined)
    if (unknown.length === 0) return encoded
    const { record } = encoded
    const key = toKey(unknown)
    const last = displayedRecords.get(record)
    if (last?.key === key) return last.encoded
    const members = record.members.map((member) => {
      const address = unknown.find(({ hostId }) => hostId === member.hostId)?.address
      return address === undefined ? member : { ...member, ...joiningAt(address) }
    })
    const displayed = { ...encoded, record: { ...record, members } }
    displayedRecords.set(record, { key, encoded: displayed })
    return displayed
  }

  private list(): MemberAddress[] {
    return Array.from(this.addresses, ([hostId, address]) => ({ hostId, address }))
  }
}

function toKey(addresses: readonly MemberAddress[]): string {
  return addresses.map(({ hostId, address }) => `${hostId} ${address}`).join()
}
