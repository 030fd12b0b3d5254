/** The properties of all links: a default, and overrides of which the later ones win. */
import {
  createLinkMatcher,
  groupAlikeNodes,
  listRepresentativeLinks,
  type LinkMatcher,
  type LinkSelector,
  type LocatedNode,
} from './link-selection.js'

type Override<Link> = LinkSelector & { readonly link: Partial<Link> }

export class LinkTable<Link> {
  private readonly base: Link
  /** Bounded by the scenario. */
  private readonly overrides: readonly { matches: LinkMatcher; link: Partial<Link> }[]
  /** The nodes that some override names; bounded by the scenario. */
  private readonly namedNodes: ReadonlySet<string>
  /** Caches the links between all other nodes, by their datacenters; bounded by their pairs. */
  private readonly byDatacenters = new Map<string, Map<string, Link>>()

  constructor(base: Link, overrides: readonly Override<Link>[]) {
    this.base = base
    this.overrides = overrides.map((each) => ({
      matches: createLinkMatcher(each),
      link: each.link,
    }))
    this.namedNodes = new Set(overrides.flatMap(({ from = [], to = [] }) => [...from, ...to]))
  }

  get(from: LocatedNode, to: LocatedNode): Link {
    if (this.overrides.length === 0) return this.base
    const { namedNodes, byDatacenters } = this
    if (namedNodes.has(from.name) || namedNodes.has(to.name)) return this.compute(from, to)
    const cached = byDatacenters.get(from.dc)?.get(to.dc)
    if (cached !== undefined) return cached
    const link = this.compute(from, to)
    const row = byDatacenters.get(from.dc) ?? new Map<string, Link>()
    byDatacenters.set(from.dc, row.set(to.dc, link))
    return link
  }

  private compute(from: LocatedNode, to: LocatedNode): Link {
    let link = this.base
    for (const each of this.overrides) if (each.matches(from, to)) link = { ...link, ...each.link }
    return link
  }
}

/** Returns the properties that the links between these nodes have, each at least once. */
export function listLinks<Link>(
  nodes: readonly LocatedNode[],
  base: Link,
  overrides: readonly Override<Link>[],
): Link[] {
  const table = new LinkTable(base, overrides)
  const pairs = listRepresentativeLinks(groupAlikeNodes(nodes, overrides))
  return pairs.map(([from, to]) => table.get(from, to))
}
