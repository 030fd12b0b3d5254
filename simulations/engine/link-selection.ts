/**
 * Decides which links an entry of `links` or a network fault selects. A link leads from one node to
 * another. Everything else judges a link by its properties, and never by how it was selected.
 */
import { groupBy } from '../../src/base/group-by.js'

/** Selects the links that meet all given conditions, and so every link if there are none. */
export interface LinkSelector {
  /** Two datacenters, in both directions. */
  readonly between?: readonly [string, string]
  /** The sending nodes. */
  readonly from?: readonly string[]
  /** The receiving nodes. */
  readonly to?: readonly string[]
}

export interface LocatedNode {
  readonly name: string
  readonly dc: string
}

export type NodePair = readonly [from: LocatedNode, to: LocatedNode]

export type LinkMatcher = (from: LocatedNode, to: LocatedNode) => boolean

export function createLinkMatcher({ between, from, to }: LinkSelector): LinkMatcher {
  const senders = from && new Set(from)
  const receivers = to && new Set(to)
  return (sender, receiver) =>
    (senders?.has(sender.name) ?? true) &&
    (receivers?.has(receiver.name) ?? true) &&
    (between === undefined || connects(between, sender.dc, receiver.dc))
}

function connects([one, other]: readonly [string, string], from: string, to: string): boolean {
  return (one === from && other === to) || (one === to && other === from)
}

/** Groups the nodes that no selector distinguishes. The nodes of a group have equal links. */
export function groupAlikeNodes<Node extends LocatedNode>(
  nodes: readonly Node[],
  selectors: readonly LinkSelector[],
): Node[][] {
  const lists = selectors.flatMap(({ from = [], to = [] }) => [from, to])
  const listsByNode = new Map<string, number[]>(nodes.map(({ name }) => [name, []]))
  for (const [index, names] of lists.entries())
    for (const name of names) listsByNode.get(name)?.push(index)
  return [...groupBy(nodes, ({ name, dc }) => `${dc} ${listsByNode.get(name)?.join()}`).values()]
}

/**
 * Returns one link from each group to each group. These stand for all links, of which a large
 * cluster has too many to list.
 */
export function listRepresentativeLinks(groups: readonly (readonly LocatedNode[])[]): NodePair[] {
  return groups.flatMap(([from]) =>
    groups.flatMap((group): NodePair[] => {
      const to = group.find((node) => node !== from)
      return from === undefined || to === undefined ? [] : [[from, to]]
    }),
  )
}
