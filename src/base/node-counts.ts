/** Counts the nodes of a cluster, in the same way for the agent, the CLI and the dashboard. */

type Liveness = 'up' | 'suspect' | 'down'

/** A node's state in the ring. */
export type NodeState = 'normal' | 'joining' | 'leaving' | 'moving' | 'left'

/** A node is `gone` once it has left the ring. A ring member whose agent was stopped is down. */
export type NodeCounts = Readonly<Record<Liveness | 'gone', number>>

/** @param getLiveness by default, that of the node's agent */
export function countNodes<Node extends { readonly liveness: Liveness; readonly state: NodeState }>(
  nodes: readonly Node[],
  getLiveness: (node: Node) => Liveness = ({ liveness }) => liveness,
): NodeCounts {
  const counts = { up: 0, suspect: 0, down: 0, gone: 0 }
  for (const node of nodes) counts[node.state === 'left' ? 'gone' : getLiveness(node)]++
  return counts
}
