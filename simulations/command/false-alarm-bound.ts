/** States how little a count of no false alarms proves, and what that count leaves out. */
import { formatCount } from '../../src/base/text/quantity.ts'
import type { Summary } from '../scenarios/measures/summary.ts'
import type { RunGroup } from './sweep/tally.ts'

/** A Poisson process with a mean of this many events has none with a probability of 5 %. */
const EXCLUDED_MEAN = 3
const HOUR_MS = 3_600_000

/** The lowest rate per hour that no false alarm in this time excludes, with 95 % confidence. */
export function computeExcludedRate(simulatedMs: number): number {
  return (EXCLUDED_MEAN * HOUR_MS) / simulatedMs
}

/** Returns nothing unless the run had no false alarm. */
export function describeRunBound({
  falseAlarms,
  simulatedMs,
  troubledCalledDown,
}: Summary): string[] {
  if (falseAlarms !== 0 || typeof simulatedMs !== 'number') return []
  return [describeBound('', simulatedMs, troubledCalledDown ?? 0)]
}

/** Returns the weakest bound of the groups that had no false alarm, if there are any. */
export function describeSweepBound(groups: readonly RunGroup[]): string[] {
  const sum = ({ spreads }: RunGroup, name: string): number =>
    (spreads[name]?.mean ?? 0) * (spreads[name]?.runs ?? 0)
  const clean = groups.filter(
    (group) => group.spreads['falseAlarms']?.most === 0 && sum(group, 'simulatedMs') > 0,
  )
  if (clean.length === 0) return []
  const scope =
    clean.length < groups.length ? ' for each row with 0' : groups.length > 1 ? ' for each row' : ''
  const simulatedMs = Math.min(...clean.map((group) => sum(group, 'simulatedMs')))
  const downs = clean.reduce((total, group) => total + sum(group, 'troubledCalledDown'), 0)
  return [describeBound(scope, simulatedMs, Math.round(downs))]
}

function describeBound(scope: string, simulatedMs: number, downs: number): string {
  const rate = computeExcludedRate(simulatedMs)
  const [count, period] = rate < 1 ? [24 * rate, 'a day'] : [rate, 'an hour']
  const rounded = count < 10 ? Number(count.toPrecision(2)) : Math.ceil(count)
  return (
    `No false alarm in ${Math.floor(simulatedMs / 1000)} simulated seconds${scope} excludes only a rate above ` +
    `${rounded} ${period} in the cluster, with 95 % confidence. Not counted: ` +
    `${formatCount(downs, 'down verdict')} on paused or badly connected nodes.`
  )
}
