/**
 * Sends traffic within a datacenter to internal addresses, like Cassandra's `prefer_local`.
 *
 * A member is always known by its advertised address, which older versions and other datacenters
 * use. It may also publish an internal one. The transport substitutes that when it sends or
 * connects, so gossip, consensus, RPC and streaming all use it without knowing of it.
 */
import type { Address } from '../../base/machine.js'
import { INTERNAL_ADDRESS_METADATA_KEY } from '../../base/metadata-keys.js'
import { readUtf8 } from '../../base/utf8.js'
import type { NodeEvent } from '../../cluster/node.js'
import type { HostId, Identity } from '../../gossip/identity.js'
import { NO_MEMBER, type ReadonlyMemberTable } from '../../gossip/table/members.js'
import { findMetadataEntry } from '../../gossip/wire/metadata-set.js'
import type { EndpointParser } from './endpoints.js'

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
    // The member may have moved, or have taken over the address of another.
    this.removeRoutes((address, hostId) => hostId === member.hostId || address === member.address)
    const index = table.indexOfHost(member.hostId)
    if (member.dc !== this.dc || index === NO_MEMBER) return
    const value = findMetadataEntry(table.metadata(index), INTERNAL_ADDRESS_METADATA_KEY)?.value
    const internal = value ? readUtf8(value) : undefined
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
