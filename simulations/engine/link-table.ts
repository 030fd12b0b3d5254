/**
 * The properties of all links: a default, and overrides of which the later ones win. That of a graph
 * counts as the last, because no fault creates an edge.
 */
import { getOrCompute } from '../../src/base/collections/cache.ts'
import {
  groupAlikeNodes,
  listRepresentativeLinks,
  SelectorIndex,
  type LinkSelector,
  type LocatedNode,
} from './link-selection.ts'

type Override<Link> = LinkSelector & { readonly link: Partial<Link> }

/** The cache starts again when it has this many links. */
const MAX_CACHED_LINKS = 300_000

/** A number for a node that some override names, and the datacenter for any other. */
type NodeKey = number | string

export class LinkTable<Link> {
  private readonly base: Link
  /** Undefined without overrides. */
  private readonly overrides: SelectorIndex<Override<Link>> | undefined
  /** The nodes that some override names; bounded by the scenario. */
  private readonly namedNodes: ReadonlyMap<string, number>
  /** By sender and receiver; bounded by `MAX_CACHED_LINKS`. */
  private readonly cache = new Map<NodeKey, Map<NodeKey, Link>>()
  private cachedCount = 0

  constructor(base: Link, overrides: readonly Override<Link>[]) {
    this.base = base
    const ordered = overrides.toSorted((a, b) => (a.offGraph ? 1 : 0) - (b.offGraph ? 1 : 0))
    this.overrides = overrides.length === 0 ? undefined : new SelectorIndex(ordered)
    const names = overrides.flatMap(({ from = [], to = [], offGraph }) => [
      ...from,
      ...to,
      ...(offGraph?.keys() ?? []),
    ])
    this.namedNodes = new Map(names.map((name, index) => [name, index]))
  }

  get(from: LocatedNode, to: LocatedNode): Link {
    const { overrides, namedNodes, cache } = this
    if (overrides === undefined) return this.base
    const sender = namedNodes.get(from.name) ?? from.dc
    const receiver = namedNodes.get(to.name) ?? to.dc
    const cached = cache.get(sender)?.get(receiver)
    if (cached !== undefined) return cached
    const link = overrides
      .find(from, to)
      .reduce((sum, each) => ({ ...sum, ...each.link }), this.base)
    if (++this.cachedCount % MAX_CACHED_LINKS === 0) cache.clear()
    getOrCompute(cache, sender, () => new Map<NodeKey, Link>()).set(receiver, link)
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
