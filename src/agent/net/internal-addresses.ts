/**
 * Sends traffic within a datacenter to internal addresses, like Cassandra's `prefer_local`.
 *
 * A member is always known by its advertised address, which other datacenters
 * use. It may also publish an internal one. The transport substitutes that when it sends or
 * connects, so gossip, consensus, RPC and streaming all use it without knowing of it.
 */
import type { Address } from '../../base/machine.ts'
import { INTERNAL_ADDRESS_METADATA_KEY } from '../../base/metadata-keys.ts'
import type { NodeEvent } from '../../node/node.ts'
import type { HostId, Identity } from '../../gossip/identity.ts'
import { readInternalAddress } from '../../gossip/internal-address.ts'
import { isPresent } from '../../gossip/precedence.ts'
import { NO_MEMBER, SELF, type ReadonlyMemberTable } from '../../gossip/table/members.ts'
import type { EndpointParser } from './endpoints.ts'

export class InternalAddresses {
  private readonly dc: string
  private readonly endpoints: Pick<EndpointParser, 'setRoute'>
  /**
   * The member behind each advertised address that has a route. A member that is down keeps its
   * route, so that it is found again. Bounded by the member table.
   */
  private readonly routedHosts = new Map<Address, HostId>()

  /** @param dc the datacenter of this agent */
  constructor(dc: string, endpoints: Pick<EndpointParser, 'setRoute'>) {
    this.dc = dc
    this.endpoints = endpoints
  }

  handleEvent(event: NodeEvent, table: ReadonlyMemberTable): void {
    const isUpdate =
      event.kind === 'member.up' ||
      (event.kind === 'member.facts' && event.keys.includes(INTERNAL_ADDRESS_METADATA_KEY))
    if (isUpdate) this.updateRoute(event.member, table)
    if (event.kind === 'member.left' || event.kind === 'member.removed')
      this.removeRoutes((_, hostId) => hostId === event.member.hostId)
  }

  private updateRoute(member: Identity, table: ReadonlyMemberTable): void {
    const index = table.indexOfHost(member.hostId)
    if (index === NO_MEMBER) return
    // Gossip also spreads the metadata of a down member, whose address may have a new owner.
    if (!isPresent(table.state(index)) && hasPresentMemberAt(table, member.address)) return
    // The member may have moved, or have taken over the address of another.
    this.removeRoutes((address, hostId) => hostId === member.hostId || address === member.address)
    const internal = member.dc === this.dc ? readInternalAddress(table, index) : undefined
    if (internal === undefined) return
    this.routedHosts.set(member.address, member.hostId)
    this.endpoints.setRoute(member.address, internal)
  }

  private removeRoutes(matches: (address: Address, hostId: HostId) => boolean): void {
    for (const [address, hostId] of this.routedHosts) {
      if (!matches(address, hostId)) continue
      this.routedHosts.delete(address)
      this.endpoints.setRoute(address, undefined)
    }
  }
}

function hasPresentMemberAt(table: ReadonlyMemberTable, address: Address): boolean {
  for (let index = SELF; index < table.end; index++)
    if (
      table.has(index) &&
      isPresent(table.state(index)) &&
      table.identity(index).address === address
    )
      return true
  return false
}
