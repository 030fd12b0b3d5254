/**
 * A ring record stores the address at which each member joined. The member may since have moved, and
 * another node may have taken that address. Only this module reads it.
 */
import { address } from '../../base/address.ts'
import type { Codec } from '../../base/wire/codec.ts'
import type { Address } from '../../base/machine.ts'
import type { HostId } from '../../gossip/identity.ts'

/** A string that the type check does not accept as an `Address`. */
export type JoinAddress = string & {
  /** @internal */
  readonly addressKind?: 'joined'
}
const asString: Codec<string> = address
export const JoinAddress: Codec<JoinAddress> = asString

interface JoinedMember {
  readonly hostId: HostId
  readonly address: JoinAddress
}

/** Returns a node's address in gossip's member table, or undefined if it has no entry there. */
export type AddressLookup = (hostId: HostId) => Address | undefined

/** Looks addresses up in a view of the member table. */
export function lookUpInView(
  members: readonly { readonly hostId: HostId; readonly address: Address }[],
): AddressLookup {
  return (hostId) => members.find((member) => member.hostId === hostId)?.address
}

/** The member table that a data directory stores. */
export interface StoredMemberTable {
  readonly members: readonly {
    readonly identity: { readonly hostId: HostId; readonly address: Address }
  }[]
}

/** @param stored null for a new data directory */
export function lookUpInStoredTable(stored: StoredMemberTable | null): AddressLookup {
  return lookUpInView(stored?.members.map(({ identity }) => identity) ?? [])
}

/** Returns a member's address in gossip or, only if gossip has none, the one in the record. */
export function getLastKnownAddress(member: JoinedMember, lookUp: AddressLookup): Address {
  const joinedAt: string = member.address
  return lookUp(member.hostId) ?? joinedAt
}

export function hasJoinedAt(member: JoinedMember, address: string): boolean {
  return member.address === address
}

/** Returns the field of a new member that joins at this address. */
export function joiningAt(address: string): Pick<JoinedMember, 'address'> {
  return { address }
}
