/**
 * How a node is recognized in the ring diagram: by a short name, and by one of the colours that the
 * stylesheet defines as `colour-0` and so on.
 */
import { compareNatural } from '../../../../base/natural-order.js'
import { getReplicaLiveness } from '../../../../base/store-status.js'
import type { DrawnNode } from './node-layout.js'
import { abbreviateNames } from './short-names.js'

/** The index of each node's colour, by host ID. */
export type NodeColours = ReadonlyMap<string, number>

export interface NodeStyle {
  /** The abbreviated name. */
  readonly label: string
  /** The CSS classes for the node's colour and state. */
  readonly classes: string
}

const COLOUR_COUNT = 8

/**
 * Gives each new node the least used colour. Other nodes keep theirs, so that a range changes its
 * colour only if it changes its owner.
 */
export function assignColours(previous: NodeColours, nodes: readonly DrawnNode[]): NodeColours {
  const present = nodes
    .filter(({ state }) => state !== 'left')
    .sort((a, b) => compareNatural(a.name, b.name))
  const uses = Array.from(
    { length: COLOUR_COUNT },
    (_, colour) => present.filter(({ hostId }) => previous.get(hostId) === colour).length,
  )
  const colours = new Map(previous)
  for (const { hostId } of present.filter((node) => !previous.has(node.hostId))) {
    const fewest = Math.min(...uses)
    const colour = uses.indexOf(fewest)
    uses[colour] = fewest + 1
    colours.set(hostId, colour)
  }
  return colours
}

/** Returns the styles by host ID. */
export function createNodeStyles(
  nodes: readonly DrawnNode[],
  colours: NodeColours,
): ReadonlyMap<string, NodeStyle> {
  const labels = abbreviateNames(nodes.map(({ name }) => name))
  return new Map(
    nodes.map((node) => {
      const classes = `colour-${colours.get(node.hostId) ?? 0} ${getDrawnState(node)}`
      return [node.hostId, { label: labels.get(node.name) ?? '', classes }]
    }),
  )
}

/** A node's liveness or, if it is up, its state in the ring. */
export function getDrawnState(node: DrawnNode): string {
  const liveness = getReplicaLiveness(node)
  return liveness === 'up' ? node.state : liveness
}
