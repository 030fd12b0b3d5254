/** The figure "Nodes up". */
import { getReplicaLiveness } from '../../../../base/store-status.js'
import type { NodeResponse } from '../../../../client/response-schemas.js'
import { countNodes } from '../../../../base/node-counts.js'

/** Counts the nodes whose agent and store are up, among those that have not left. */
export function countNodesUp(nodes: readonly NodeResponse[]): { up: number; of: number } {
  const { up, gone } = countNodes(nodes, getReplicaLiveness)
  return { up, of: nodes.length - gone }
}
