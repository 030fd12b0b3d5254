/** Churn at a given rate: nodes stop at random times, and each returns after a fixed downtime. */
import type { Millis } from '../../../src/base/machine.ts'
import { ln } from '../../../src/base/math.ts'
import type { Random } from '../../../src/base/random.ts'
import type { FaultStep } from '../../engine/fault.ts'

export interface Churn {
  /** The mean time between stops. Stops form a Poisson process, as for independent machines. */
  readonly every: Millis
  readonly away: Millis
  readonly span: Millis
  readonly how: 'crash' | 'outage' | 'drain' | 'leave'
}

/**
 * Returns the churn's steps in chronological order, starting at `from`. A node that is down is not
 * stopped again.
 */
export function drawPoissonChurn(
  names: readonly string[],
  { every, away, span, how }: Churn,
  from: Millis,
  random: Random,
): FaultStep[] {
  const steps: FaultStep[] = []
  /** When each node may be stopped again; bounded by the names. */
  const eligibleAt = new Map<string, Millis>()
  const next = (): Millis => -every * ln(1 - random.between(0, 1))
  for (let at = from + next(); at < from + span; at += next()) {
    const present = names.filter((name) => (eligibleAt.get(name) ?? 0) <= at)
    if (present.length === 0) continue
    const nodes = [random.pick(present)]
    steps.push({ at, fault: { kind: how, nodes } })
    steps.push({ at: at + away, fault: { kind: 'restart', nodes, disk: 'kept' } })
    for (const name of nodes) eligibleAt.set(name, at + away + every)
  }
  return steps.sort((a, b) => a.at - b.at)
}
