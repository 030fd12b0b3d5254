/** Judges intents to rebalance: one pass of `ring/rebalance.ts` becomes one movement. */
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

/** @param bar the most that a node may hold, in thousandths of the mean of its rack */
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

/** The last pass over each ring: first the policy weighs it, then the planner makes it a movement. */
const passes = new WeakMap<Ring, { readonly of: string; readonly pass: Rebalance }>()

/** @param bar as for `judgeRebalance` */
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

/** The ring's plan takes no bar below 1.001: the last thousandth would cost the most copies. */
function ratioOf(bar: number): number {
  return Math.max(1.001, bar / 1000)
}

/** The members whose tokens a pass changes, each with all its new tokens. */
function levelledBy({ ring, moves }: Rebalance): RecordHolding[] {
  const changed = new Set(moves.map(({ id }) => id))
  const holdings = ring.claims().filter(({ id }) => changed.has(id))
  return holdings.map(({ id, tokens }) => ({ hostId: id, tokens: [...tokens].sort(compareTokens) }))
}
