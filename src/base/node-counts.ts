/** Counts the nodes of a cluster, in the same way for the agent, the CLI and the dashboard. */

type Liveness = 'up' | 'suspect' | 'down'

/** A node's state in the ring. */
export type NodeState = 'normal' | 'joining' | 'leaving' | 'moving' | 'left'

/** A node is `gone` once it has left the ring. A ring member whose agent was stopped is down. */
export type NodeCounts = Readonly<Record<Liveness | 'gone', number>>

interface CountedNode {
  readonly liveness: Liveness
  readonly state: NodeState
  readonly unknown?: boolean | undefined
  readonly applicationHost?: boolean | undefined
}

/**
 * An unknown node is in no count, nor is an application host.
 * @param getLiveness by default, that of the node's agent
 */
export function countNodes<Node extends CountedNode>(
  nodes: readonly Node[],
  getLiveness: (node: Node) => Liveness | 'unknown' = (node) =>
    node.unknown ? 'unknown' : node.liveness,
): NodeCounts {
  const counts = { up: 0, suspect: 0, down: 0, gone: 0 }
  for (const node of nodes) {
    const group = node.state === 'left' ? 'gone' : getLiveness(node)
    if (group !== 'unknown' && !node.applicationHost) counts[group]++
  }
  return counts
}
