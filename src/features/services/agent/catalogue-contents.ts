/** The lookups of the catalogue for one state of its members. Each list is built when first needed. */
import { splitAddress } from '../../../base/address.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { SELF } from '../../../gossip/table/members.ts'
import type { DetailedServiceInstance } from '../../../reports/service-instances.ts'
import type { CatalogueMember, CatalogueMembers, CatalogueNode } from './catalogue-members.ts'

export class CatalogueContents {
  readonly members: CatalogueMembers
  /** Sorted by host ID, as are the instances. */
  readonly nodes: readonly CatalogueNode[]
  /** This agent's name and datacenter, and all datacenters that it knows. */
  readonly self: { readonly node: string; readonly dc: string; readonly dcs: readonly string[] }
  private readonly present: ReadonlyMap<HostId, CatalogueMember>
  /** Keyed by lowercase name. Clients choose the names, so it holds only those that have instances. */
  private readonly byName = new Map<string, readonly DetailedServiceInstance[]>()
  /** The lowercase names of all services, once a client has asked for another. */
  private names: ReadonlySet<string> | undefined
  private allInstances: readonly DetailedServiceInstance[] | undefined
  /** The result of `indexHosts` by lowercase datacenter, and under '' for the whole cluster. */
  private hosts: ReadonlyMap<string, ReadonlyMap<string, string>> | undefined

  constructor(members: CatalogueMembers) {
    const present = members
      .filter((member) => member !== undefined)
      .filter(({ isGone }) => !isGone)
      .sort((a, b) => (a.node.hostId < b.node.hostId ? -1 : 1))
    const { name = '', dc = '' } = members[SELF]?.node ?? {}
    this.members = members
    this.present = new Map(present.map((member) => [member.node.hostId, member]))
    this.nodes = present.map(({ node }) => node)
    this.self = { node: name, dc, dcs: [...new Set([dc, ...this.nodes.map((each) => each.dc)])] }
  }

  get all(): readonly DetailedServiceInstance[] {
    return (this.allInstances ??= [...this.present.values()].flatMap(({ instances }) => instances))
  }

  getInstances(lowercaseName: string): readonly DetailedServiceInstance[] {
    const known = this.byName.get(lowercaseName)
    if (known !== undefined) return known
    if (this.names?.has(lowercaseName) === false) return []
    const members = [...this.present.values()]
    const found: DetailedServiceInstance[] = []
    for (const { byName } of members) found.push(...(byName.get(lowercaseName) ?? []))
    if (found.length > 0) this.byName.set(lowercaseName, found)
    else this.names = new Set(members.flatMap(({ byName }) => [...byName.keys()]))
    return found
  }

  getNodeInstances(hostId: HostId): readonly DetailedServiceInstance[] {
    return this.present.get(hostId)?.instances ?? []
  }

  getHosts(lowercaseDc: string): ReadonlyMap<string, string> | undefined {
    this.hosts ??= new Map(
      [...Map.groupBy(this.nodes, ({ dc }) => dc.toLowerCase()), ['', this.nodes] as const].map(
        ([key, group]) => [key, indexHosts(group)],
      ),
    )
    return this.hosts.get(lowercaseDc)
  }
}

/**
 * Returns each node's host by lowercase name. It is '' for a node that is down, and for a parent
 * domain such as `eu` of `db.eu`.
 */
function indexHosts(nodes: readonly CatalogueNode[]): ReadonlyMap<string, string> {
  const hosts = new Map<string, string>()
  for (const { name, address, isDown } of nodes) {
    const labels = name.toLowerCase().split('.')
    for (const suffix of labels.map((_, i) => labels.slice(i).join('.')))
      hosts.set(suffix, hosts.get(suffix) ?? '')
    // A live node takes precedence over a down node with the same name.
    if (!isDown) hosts.set(labels.join('.'), splitAddress(address)?.host ?? '')
  }
  return hosts
}
