/**
 * How a node is recognized in the ring diagram: by a short name, and by one of the colours that the
 * stylesheet defines as `colour-0` and so on.
 */
import { getReplicaLiveness } from '../../../../base/store-status.ts'
import type { NodeColours } from '../../../../cli/layout/node-colours.ts'
import type { DrawnNode } from './node-layout.ts'
import { abbreviateNames } from '../../../../cli/layout/short-names.ts'

export interface NodeStyle {
  /** The abbreviated name. */
  readonly label: string
  /** The CSS classes for the node's colour and state. */
  readonly classes: string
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
  if (liveness !== 'up') return liveness
  return node.standby ? 'standby' : node.state
}
