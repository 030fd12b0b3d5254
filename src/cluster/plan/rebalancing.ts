/** Plans rebalance requests. One pass of `ring/rebalance.ts` becomes one movement. */
import { isInVain, searchMoves, type Rebalance } from '../../ring/rebalance.js'
import { describeReplication } from '../../ring/replication.js'
import type { Ring } from '../../ring/ring.js'
import { hasFeature } from '../record/features.js'
import type { RecordHolding, RingRecord } from '../record/record.js'
import { compareTokens } from '../../ring/token.js'
import { begin } from './stages.js'
import { allocationOf, ringOf } from './layout.js'
import { movement } from './membership.js'
import { crowdedBy } from './room.js'
import { noEffect, waits, type RequestVerdict } from './step.js'

/** @param bar the highest ownership allowed for a node, in thousandths of its rack's mean */
export function judgeRebalance(record: RingRecord, id: string, bar: number): RequestVerdict {
  const [first] = record.moves
  if (first !== undefined) return waits({ code: 'wait.moves-in-progress' }, first.id)
  const pass = passOver(record, bar)
  const target = ratioOf(bar)
  if (hasFeature(record.features, 'rebalanceMustImprove') && isInVain(pass, target))
    return noEffect({ code: 'rebalance.no-improvement' })
  const [from, to] = [roundRatio(pass.before), roundRatio(pass.after)]
  if (pass.before <= target)
    return noEffect({ code: 'rebalance.within-target', imbalance: from, target })
  const values = { moves: pass.moves.length, from, to, isTargetMet: pass.after <= target + 1e-6 }
  if (values.moves === 0) return noEffect({ code: 'rebalance.no-moves', ...values })
  const tokens = levelledBy(pass)
  const move = { ...movement(record, id, 'rebalance', []), tokens }
  return (
    crowdedBy(record, tokens) ??
    begin(record, move, (start) => ({ code: 'rebalance.started', ...values, start }))
  )
}

/** Rounds to the three decimals that a record stores. */
function roundRatio(ratio: number): number {
  return Number(ratio.toFixed(3))
}

/**
 * The last pass computed for each ring. The autoRebalance rule evaluates it first, and the planner
 * then reuses it.
 */
const passes = new WeakMap<Ring, { readonly of: string; readonly pass: Rebalance }>()

/** @param bar the highest ownership allowed for a node, in thousandths of its rack's mean */
export function passOver(record: RingRecord, bar: number): Rebalance {
  const ring = ringOf(record)
  const replication = allocationOf(record, [])
  const of = `${bar} ${describeReplication(replication)}`
  const last = passes.get(ring)
  if (last?.of === of) return last.pass
  const pass = searchMoves(ring, replication, ratioOf(bar))
  passes.set(ring, { of, pass })
  return pass
}

/**
 * Converts thousandths to a ratio of at least 1.001, because the last thousandth would cost the
 * most streaming.
 */
function ratioOf(bar: number): number {
  return Math.max(1.001, bar / 1000)
}

/** Returns the members whose tokens a pass changes, each with its complete new token list. */
function levelledBy({ ring, moves }: Rebalance): RecordHolding[] {
  const changed = new Set(moves.map(({ id }) => id))
  const holdings = ring.claims().filter(({ id }) => changed.has(id))
  return holdings.map(({ id, tokens }) => ({ hostId: id, tokens: [...tokens].sort(compareTokens) }))
}
