/** The token ranges as arcs of the ring diagram, with their replication state and movements. */
import type { RangesResponse } from '../../client/api/response-schemas.ts'
import { getReplicaLiveness } from '../../base/store-status.ts'

export interface Arc {
  /** A fraction of a turn, like `to`. The range that wraps around the ring ends above 1. */
  readonly from: number
  readonly to: number
}

export interface RingArc extends Arc {
  /** Host IDs, primary first. */
  readonly replicas: readonly string[]
  /** The start and end tokens. */
  readonly range: readonly [left: string, right: string]
  /** `under-replicated` if a replica is down, `unavailable` if the live replicas are no quorum. */
  readonly state: 'healthy' | 'under-replicated' | 'unavailable'
}

/** A range of which a node is getting a replica. */
export interface MovingArc extends Arc {
  /** That node's host ID. */
  readonly target: string
}

/** Converts a token to a fraction of a turn. The lowest token is at the top. */
export function tokenToTurn(token: string): number {
  return (Number(token) + 2 ** 63) / 2 ** 64
}

/** @param response the ranges; undefined until they have been fetched */
export function computeRangeArcs(
  response: RangesResponse | undefined,
  nodes: readonly Pick<RangesResponse['nodes'][number], 'hostId' | 'liveness' | 'store'>[],
): RingArc[] {
  // Without a keyspace the replicas are hypothetical, so no range is under-replicated.
  const hasKeyspace = response?.replicationFrom === 'record'
  const downNodes = hasKeyspace ? nodes.filter((node) => getReplicaLiveness(node) === 'down') : []
  const down = new Set(downNodes.map(({ hostId }) => hostId))
  return (response?.ranges ?? []).map(({ range, replicas }) => {
    const liveReplicas = replicas.filter((hostId) => !down.has(hostId)).length
    const hasMajority = liveReplicas * 2 > replicas.length
    const state =
      liveReplicas === replicas.length
        ? 'healthy'
        : hasMajority
          ? 'under-replicated'
          : 'unavailable'
    return { ...toArc(range), replicas, range, state }
  })
}

/** A moving range has two sets of write replicas: the old one and the new one. */
export function computeMovingArcs(response: RangesResponse | undefined): MovingArc[] {
  return (response?.served ?? []).flatMap(({ range, writes: [before = [], after = []] }) =>
    after
      .filter((hostId) => !before.includes(hostId))
      .map((target) => ({ ...toArc(range), target })),
  )
}

function toArc([left, right]: RingArc['range']): Arc {
  const from = tokenToTurn(left)
  const to = tokenToTurn(right)
  return { from, to: BigInt(right) > BigInt(left) ? to : to + 1 }
}

/**
 * Returns the arc at a position on the circle.
 * @param turn a fraction of a turn
 */
export function findArcAt<A extends Arc>(arcs: readonly A[], turn: number): A | undefined {
  return arcs.find(({ from, to }) => (turn > from && turn <= to) || turn + 1 <= to)
}

/** Merges adjacent arcs, so that the diagram of a large ring has few elements. */
export function mergeAdjacentArcs(arcs: readonly Arc[]): Arc[] {
  const runs: { from: number; to: number }[] = []
  for (const { from, to } of arcs) {
    const last = runs.at(-1)
    if (last !== undefined && Math.abs(last.to - from) < 1e-12) last.to = to
    else runs.push({ from, to })
  }
  return runs
}
