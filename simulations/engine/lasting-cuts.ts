/** The links that pass nothing for a whole run, and the sides into which they split the nodes. */
import { at } from '../../src/base/assert.ts'
import { memoize } from '../../src/base/collections/cache.ts'
import { groupAlikeNodes, type LocatedNode } from './link-selection.ts'
import { LinkTable } from './link-table.ts'
import { FAULT_FREE_LINK, type Link, type LinkOverride } from './links.ts'

/**
 * The nodes must agree over links that lose up to this much, as the swarm's do. Beyond it, an
 * exchange fails more than three times in four, and a run may end before one succeeds.
 */
const MAX_DEPENDABLE_LOSS = 0.5

/** Whether the checks must allow for a link with this loss to pass nothing. */
export function isUndependable(loss: number): boolean {
  return loss > MAX_DEPENDABLE_LOSS
}

/** Returns two connected nodes that have neither a dependable link nor a common neighbour. */
export function findSparsePair<Node extends LocatedNode>(
  nodes: readonly Node[],
  links: readonly LinkOverride[],
): readonly [Node, Node] | undefined {
  if (!links.some(({ link }) => isUndependable(link.loss ?? 0))) return undefined
  return new LastingCuts(nodes, links, isUndependable).findDistantPair()
}

export class LastingCuts<Node extends LocatedNode> {
  private readonly table: LinkTable<Link>
  /** The nodes of a group have equal links. */
  private readonly groups: readonly (readonly Node[])[]
  private readonly countsAsCut: (loss: number) => boolean

  constructor(
    nodes: readonly Node[],
    links: readonly LinkOverride[],
    countsAsCut = (loss: number): boolean => loss === 1,
  ) {
    this.countsAsCut = countsAsCut
    this.table = new LinkTable(FAULT_FREE_LINK, links)
    this.groups = groupAlikeNodes(nodes, links)
  }

  /** Whether a link from or to this node is cut. */
  touches(node: Node): boolean {
    return this.groups.some((group) => {
      const peer = group.find((other) => other !== node)
      return peer !== undefined && this.isCut(node, peer)
    })
  }

  /** Returns the sets of nodes that can exchange messages, directly or through each other. */
  listSides(): Node[][] {
    const unvisited = new Set(this.groups)
    const sides: Node[][] = []
    for (const start of unvisited) {
      unvisited.delete(start)
      const reached = [start]
      for (const group of reached)
        for (const other of unvisited)
          if (!this.isCut(at(group, 0), at(other, 0)) && unvisited.delete(other))
            reached.push(other)
      const isConnected = reached.length > 1 || !this.isCut(at(start, 0), start[1] ?? at(start, 0))
      if (isConnected) sides.push(reached.flat())
      else for (const node of start) sides.push([node])
    }
    return sides
  }

  /** Returns two nodes of one side that can exchange messages neither directly nor through a third. */
  findDistantPair(): readonly [Node, Node] | undefined {
    const sideOf = new Map(this.listSides().flatMap((side) => side.map((node) => [node, side])))
    // Two nodes of a group stand for all of its pairs.
    const nodes = this.groups.flatMap((group) => group.slice(0, 2))
    const listNeighbours = memoize((node: Node) =>
      nodes.filter((other) => other !== node && !this.isCut(node, other)),
    )
    for (const [index, one] of nodes.entries()) {
      const near = new Set(listNeighbours(one))
      const isDistant = (other: Node): boolean =>
        sideOf.get(other) === sideOf.get(one) &&
        !near.has(other) &&
        !listNeighbours(other).some((third) => near.has(third))
      const other = nodes.slice(index + 1).find(isDistant)
      if (other !== undefined) return [one, other]
    }
    return undefined
  }

  /** An exchange needs both directions. */
  private isCut(one: Node, other: Node): boolean {
    return this.countsAsCut(
      Math.max(this.table.get(one, other).loss, this.table.get(other, one).loss),
    )
  }
}
