/** Plans rebalance requests. One pass of `ring/rebalance.ts` becomes one movement. */
import { isRebalanceIneffective, searchMoves, type Rebalance } from '../../ring/rebalance.js'
import { describeReplication } from '../../ring/replication.js'
import type { Ring } from '../../ring/ring.js'
import type { MemberTokens, RingRecord } from '../record/record.js'
import { compareTokens } from '../../ring/token.js'
import { startMove } from './stages.js'
import { getAllocationReplication, getTokenRing } from './layout.js'
import { createMove } from './membership.js'
import { checkRebalanceFits } from './record-size.js'
import { noEffect, deferChange, type RequestDecision } from './step.js'

/**
 * @param maxImbalance the highest ownership allowed for a node, in thousandths of its rack's mean
 */
export function planRebalanceMove(
  record: RingRecord,
  id: string,
  maxImbalance: number,
): RequestDecision {
  const [first] = record.moves
  if (first !== undefined) return deferChange({ code: 'wait.moves-in-progress' }, first.id)
  const pass = computeRebalancePass(record, maxImbalance)
  const target = toImbalanceRatio(maxImbalance)
  if (isRebalanceIneffective(pass, target)) return noEffect({ code: 'rebalance.no-improvement' })
  const from = roundRatio(pass.before)
  const to = roundRatio(pass.after)
  if (pass.before <= target)
    return noEffect({ code: 'rebalance.within-target', imbalance: from, target })
  const values = { moves: pass.moves.length, from, to, isTargetMet: pass.after <= target + 1e-6 }
  if (values.moves === 0) return noEffect({ code: 'rebalance.no-moves', ...values })
  const tokens = listChangedMemberTokens(pass)
  const move = { ...createMove(record, id, 'rebalance', []), tokens }
  return (
    checkRebalanceFits(record, tokens) ??
    startMove(record, move, (start) => ({ code: 'rebalance.started', ...values, start }))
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
const lastPassCache = new WeakMap<Ring, { readonly cacheKey: string; readonly pass: Rebalance }>()

/**
 * @param maxImbalance the highest ownership allowed for a node, in thousandths of its rack's mean
 */
export function computeRebalancePass(record: RingRecord, maxImbalance: number): Rebalance {
  const ring = getTokenRing(record)
  const replication = getAllocationReplication(record, [])
  const cacheKey = `${maxImbalance} ${describeReplication(replication)}`
  const last = lastPassCache.get(ring)
  if (last?.cacheKey === cacheKey) return last.pass
  const pass = searchMoves(ring, replication, toImbalanceRatio(maxImbalance))
  lastPassCache.set(ring, { cacheKey, pass })
  return pass
}

/**
 * Converts thousandths to a ratio of at least 1.001, because the last thousandth would cost the
 * most streaming.
 */
function toImbalanceRatio(maxImbalance: number): number {
  return Math.max(1.001, maxImbalance / 1000)
}

/** Returns the members whose tokens a pass changes, each with its complete new token list. */
export function listChangedMemberTokens({ ring, moves }: Rebalance): MemberTokens[] {
  const changed = new Set(moves.map(({ id }) => id))
  const assignments = ring.claims().filter(({ id }) => changed.has(id))
  return assignments.map(({ id, tokens }) => ({
    hostId: id,
    tokens: [...tokens].sort(compareTokens),
  }))
}
