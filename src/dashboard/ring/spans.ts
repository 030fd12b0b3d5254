/** The ranges of tokens as parts of the inner circle, and whether each has all its copies. */
import type { RangesAnswer } from '../../client/answers.js'
import type { DrawnNode } from './seats.js'

export interface RingArc {
  /** As a part of a turn, like `to`. The range that goes around the end of the ring ends above 1. */
  readonly from: number
  readonly to: number
  /** Host ids, the primary first. */
  readonly replicas: readonly string[]
  /** Its tokens as text. */
  readonly range: readonly [left: string, right: string]
  /** `thin` where a replica is down, `lost` where a majority is. */
  readonly state: 'whole' | 'thin' | 'lost'
}

/** Where a token is, as a part of a turn: the lowest token is at the top. */
export function turnOfToken(token: string): number {
  return (Number(token) + 2 ** 63) / 2 ** 64
}

/** The spans of an answer. @param answer undefined before it came */
export function spansOf(answer: RangesAnswer | undefined, nodes: readonly DrawnNode[]): RingArc[] {
  // Without a keyspace the replicas are hypothetical, so no range is under-replicated.
  const hasKeyspace = answer?.replicationFrom === 'record'
  const away = hasKeyspace ? nodes.filter(({ liveness }) => liveness === 'down') : []
  const down = new Set(away.map(({ hostId }) => hostId))
  return (answer?.ranges ?? []).map(({ range, replicas }) => {
    const [from, right] = [turnOfToken(range[0]), turnOfToken(range[1])]
    const left = replicas.filter((hostId) => !down.has(hostId)).length
    const hasMajority = left * 2 > replicas.length
    const state = left === replicas.length ? 'whole' : hasMajority ? 'thin' : 'lost'
    return { from, to: right > from ? right : right + 1, replicas, range, state }
  })
}

/** How much of the ring each node keeps, by host id. With several copies the sum is above 1. */
export function sharesIn(spans: readonly RingArc[]): ReadonlyMap<string, number> {
  const shares = new Map<string, number>()
  for (const { from, to, replicas } of spans)
    for (const hostId of replicas) shares.set(hostId, (shares.get(hostId) ?? 0) + to - from)
  return shares
}

/** The span at a place of the circle. @param turn a part of a turn */
export function spanAt(spans: readonly RingArc[], turn: number): RingArc | undefined {
  return spans.find(({ from, to }) => (turn > from && turn <= to) || turn + 1 <= to)
}

/** Joins spans that touch, so that the picture of a large ring has few elements. */
export function joined(spans: readonly RingArc[]): (readonly [from: number, to: number])[] {
  const runs: [number, number][] = []
  for (const { from, to } of spans) {
    const last = runs.at(-1)
    if (last !== undefined && Math.abs(last[1] - from) < 1e-12) last[1] = to
    else runs.push([from, to])
  }
  return runs
}
