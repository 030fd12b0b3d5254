/** The token ranges as arcs of the inner circle, with the replication state of each. */
import type { RangesResponse } from '../../../../client/response-schemas.js'
import type { DrawnNode } from './node-layout.js'
import { getReplicaLiveness } from '../../../../base/store-status.js'

export interface RingArc {
  /** A fraction of a turn, like `to`. The range that wraps around the ring ends above 1. */
  readonly from: number
  readonly to: number
  /** Host IDs, primary first. */
  readonly replicas: readonly string[]
  /** The start and end tokens. */
  readonly range: readonly [left: string, right: string]
  /** `under-replicated` if a replica is down, `unavailable` if the live replicas are no quorum. */
  readonly state: 'healthy' | 'under-replicated' | 'unavailable'
}

/** Converts a token to a fraction of a turn. The lowest token is at the top. */
export function tokenToTurn(token: string): number {
  return (Number(token) + 2 ** 63) / 2 ** 64
}

/** @param response the ranges; undefined until they have been fetched */
export function computeRangeArcs(
  response: RangesResponse | undefined,
  nodes: readonly DrawnNode[],
): RingArc[] {
  // Without a keyspace the replicas are hypothetical, so no range is under-replicated.
  const hasKeyspace = response?.replicationFrom === 'record'
  const downNodes = hasKeyspace ? nodes.filter((node) => getReplicaLiveness(node) === 'down') : []
  const down = new Set(downNodes.map(({ hostId }) => hostId))
  return (response?.ranges ?? []).map(({ range, replicas }) => {
    const from = tokenToTurn(range[0])
    const right = tokenToTurn(range[1])
    const liveReplicas = replicas.filter((hostId) => !down.has(hostId)).length
    const hasMajority = liveReplicas * 2 > replicas.length
    const state =
      liveReplicas === replicas.length
        ? 'healthy'
        : hasMajority
          ? 'under-replicated'
          : 'unavailable'
    return { from, to: right > from ? right : right + 1, replicas, range, state }
  })
}

/** Returns each node's fraction of the ring, by host ID. With replication the sum exceeds 1. */
export function sumOwnership(arcs: readonly RingArc[]): ReadonlyMap<string, number> {
  const shares = new Map<string, number>()
  for (const { from, to, replicas } of arcs)
    for (const hostId of replicas) shares.set(hostId, (shares.get(hostId) ?? 0) + to - from)
  return shares
}

/**
 * Returns the arc at a position on the circle.
 * @param turn a fraction of a turn
 */
export function findArcAt(arcs: readonly RingArc[], turn: number): RingArc | undefined {
  return arcs.find(({ from, to }) => (turn > from && turn <= to) || turn + 1 <= to)
}

/** Merges adjacent arcs, so that the diagram of a large ring has few elements. */
export function mergeAdjacentArcs(
  arcs: readonly RingArc[],
): (readonly [from: number, to: number])[] {
  const runs: [number, number][] = []
  for (const { from, to } of arcs) {
    const last = runs.at(-1)
    if (last !== undefined && Math.abs(last[1] - from) < 1e-12) last[1] = to
    else runs.push([from, to])
  }
  return runs
}
