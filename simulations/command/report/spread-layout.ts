/**
 * Lays out the spread of an update as a tree of who told whom. The node that the update is about is
 * at the centre, and each hop leads one ring further out.
 */
import { at } from '../../../src/base/assert.ts'
import { exp, ln } from '../../../src/base/math.ts'
import { listNodeStates, listReceipts, type Uptime } from '../../scenarios/measures/node-states.ts'
import type { Propagation } from '../../scenarios/measures/propagation.ts'
import type { Spread, SpreadNode } from './spread-player.ts'

interface TreeNode {
  readonly name: string
  /** Whether it ever had the update. The others lie on the outermost ring. */
  readonly isReached: boolean
  readonly parent: TreeNode | undefined
  readonly depth: number
  /** The number of leaves below it, each of which gets the same angle; 0 for a leaf. */
  leaves: number
  /** The first leaf position that no child has taken yet. */
  nextLeaf: number
}

/** @param uptime by default, the nodes are those that the update was meant for, and all run */
export function layOutSpread(
  title: string,
  colour: string,
  propagation: Propagation,
  uptime?: Uptime,
): Spread {
  const { about, receivers, missed, delays, audience, superseded } = propagation
  const { nodes: names = [about, ...receivers, ...missed], downtimes = [] } = uptime ?? {}
  const statesByName = listNodeStates(propagation, { nodes: names, downtimes })
  const tree = buildTree(propagation, names)
  for (const node of tree.toReversed())
    if (node.parent !== undefined) node.parent.leaves += Math.max(1, node.leaves)
  const { leaves } = at(tree, 0)
  const rings = Math.max(...tree.map(({ depth }) => depth))
  // Inner rings are further apart, so that they have room for their nodes.
  const radiusOf = (depth: number): number =>
    depth === 0 ? 0 : round(exp(0.7 * ln(depth / rings)))
  const nodes = tree.map((node): SpreadNode => {
    const { name, isReached, parent, depth } = node
    const width = Math.max(1, node.leaves)
    if (parent !== undefined) {
      node.nextLeaf = parent.nextLeaf
      parent.nextLeaf += width
    }
    const angle = (2 * Math.PI * (node.nextLeaf + width / 2)) / Math.max(1, leaves)
    const radius = isReached ? radiusOf(depth) : 1
    // oxlint-disable-next-line murmur/same-everywhere -- rounding removes the digits that may differ
    const position = { x: round(radius * Math.sin(angle)), y: round(-radius * Math.cos(angle)) }
    return { name, ...position, states: statesByName.get(name) ?? [] }
  })
  const hasChanges = nodes.some(({ states }) =>
    states.slice(1).some(({ state }) => state !== 'knows'),
  )
  const coverage = { due: audience + superseded, delays: delays.map(round) }
  return {
    title,
    colour,
    nodes,
    ...((hasChanges || missed.length > 0) && { coverage }),
    rings: Array.from({ length: rings }, (_, i) => radiusOf(i + 1)),
  }
}

/** Lists the root first, and each other node after the one that first told it. */
function buildTree(propagation: Propagation, names: readonly string[]): TreeNode[] {
  const byName = new Map<string | null, TreeNode>()
  const add = (name: string, isReached: boolean, parent?: TreeNode): void => {
    const depth = parent === undefined ? 0 : parent.depth + 1
    if (!byName.has(name))
      byName.set(name, { name, isReached, parent, depth, leaves: 0, nextLeaf: 0 })
  }
  add(propagation.about, true)
  const root = byName.get(propagation.about)
  for (const { receiver, sender } of listReceipts(propagation))
    add(receiver, true, byName.get(sender) ?? root)
  for (const name of names) add(name, false, root)
  return [...byName.values()]
}

function round(value: number): number {
  return Math.round(value * 1000) / 1000
}
