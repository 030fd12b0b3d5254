/**
 * Lays out the spread of an update as a tree of who told whom. The node that the update is about is
 * at the centre, and each hop leads one ring further out.
 */
import { at } from '../../../src/base/assert.ts'
import { exp, ln } from '../../../src/base/math.ts'
import type { Propagation } from '../../scenarios/measures/propagation.ts'
import type { Spread, SpreadNode } from './spread-player.ts'

interface TreeNode {
  readonly name: string
  readonly time: number | null
  readonly parent: TreeNode | undefined
  /** Whether the parent told it. Otherwise it found out by itself, or never did. */
  readonly isTold: boolean
  readonly depth: number
  /** The number of leaves below it, each of which gets the same angle; 0 for a leaf. */
  leaves: number
  /** The first leaf position that no child has taken yet. */
  nextLeaf: number
}

export function layOutSpread(title: string, colour: string, propagation: Propagation): Spread {
  const tree = buildTree(propagation)
  for (const node of tree.toReversed())
    if (node.parent !== undefined) node.parent.leaves += Math.max(1, node.leaves)
  const { leaves } = at(tree, 0)
  const rings = Math.max(...tree.map(({ depth }) => depth))
  // Inner rings are further apart, so that they have room for their nodes.
  const radiusOf = (depth: number): number =>
    depth === 0 ? 0 : round(exp(0.7 * ln(depth / rings)))
  const indexes = new Map(tree.map((node, index) => [node, index]))
  const nodes = tree.map((node): SpreadNode => {
    const { name, time, parent, isTold, depth } = node
    const width = Math.max(1, node.leaves)
    if (parent !== undefined) {
      node.nextLeaf = parent.nextLeaf
      parent.nextLeaf += width
    }
    const angle = (2 * Math.PI * (node.nextLeaf + width / 2)) / Math.max(1, leaves)
    const radius = time === null && parent !== undefined ? 1 : radiusOf(depth)
    const toldBy = isTold && parent !== undefined ? (indexes.get(parent) ?? null) : null
    // oxlint-disable-next-line murmur/same-everywhere -- rounding removes the digits that may differ
    const position = { x: round(radius * Math.sin(angle)), y: round(-radius * Math.cos(angle)) }
    return {
      name,
      ...position,
      time,
      toldBy,
      ...(depth === 0 && time === null && { downAt: 0 }),
    }
  })
  return { title, colour, nodes, rings: Array.from({ length: rings }, (_, i) => radiusOf(i + 1)) }
}

/** Lists the root first, and each other node after its parent. */
function buildTree(propagation: Propagation): TreeNode[] {
  const { kind, about, receivers, senders, delays, missed } = propagation
  const createNode = (name: string, time: number | null, parent?: TreeNode, isTold = false) => {
    const depth = parent === undefined ? 0 : parent.depth + 1
    return { name, time, parent, isTold, depth, leaves: 0, nextLeaf: 0 }
  }
  // A crashed node does not know of its crash.
  const root = createNode(about, kind === 'fall' ? null : 0)
  const byName = new Map<string | null, TreeNode>([[about, root]])
  for (const [i, name] of receivers.entries()) {
    const sender = byName.get(senders[i] ?? null)
    byName.set(name, createNode(name, round(at(delays, i)), sender ?? root, sender !== undefined))
  }
  return [...byName.values(), ...missed.map((name) => createNode(name, null, root))]
}

function round(value: number): number {
  return Math.round(value * 1000) / 1000
}
