/** The figure "Nodes up". */
import { getReplicaLiveness } from '../../../../base/store-status.ts'
import type { NodeResponse } from '../../../../client/api/response-schemas.ts'
import { countNodes } from '../../../../base/node-counts.ts'

/** Counts the nodes whose agent and store are up, among those that have not left. */
export function countNodesUp(nodes: readonly NodeResponse[]): { up: number; of: number } {
  const { up, gone } = countNodes(nodes, getReplicaLiveness)
  return { up, of: nodes.length - gone }
}
