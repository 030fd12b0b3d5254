/** Interprets the measurements of a simulation: its main result, and murmur's trade-offs. */
import type { Summary } from '../measures/summary.js'
import { formatMeasureValue, measureLabels } from '../measures/labels.js'
import type { PlotKind } from '../scenarios/named.js'

/** The results of murmur, and of the protocol that it is compared with, if any. */
export interface Results {
  readonly ours: Summary
  readonly baseline?: { readonly name: string; readonly summary: Summary } | undefined
}

/** The measures that a conclusion can cite, each as a phrase around its value. */
const PHRASES = {
  detectionLastMs: (value: string) => `crash detected within ${value}`,
  arrivalLastMs: (value: string) => `join propagated within ${value}`,
  factLastMs: (value: string) => `metadata propagated within ${value}`,
  wholeMs: (value: string) => `cluster formed in ${value}`,
  agreedMs: (value: string) => `converged ${value} after the last fault`,
  falseAlarms: (value: string) => `${value} false ${value === '1' ? 'alarm' : 'alarms'}`,
}

type Measure = keyof typeof PHRASES

/** The most relevant measures for each kind of scenario, best first. */
const KEY_MEASURES: Readonly<Record<PlotKind, readonly Measure[]>> = {
  detection: ['detectionLastMs', 'agreedMs'],
  infection: ['arrivalLastMs', 'factLastMs', 'agreedMs'],
  alarms: ['detectionLastMs'],
  tables: ['wholeMs', 'agreedMs'],
  traffic: ['agreedMs'],
  phi: ['detectionLastMs', 'agreedMs'],
}

/** Returns one line with the scenario's key measure and the number of false alarms. */
export function describeConclusion(figure: PlotKind, results: Results): string {
  const answer = KEY_MEASURES[figure].find((key) => typeof results.ours[key] === 'number')
  const keys: Measure[] = answer === undefined ? ['falseAlarms'] : [answer, 'falseAlarms']
  const phrases = keys.map(
    (key) => `${PHRASES[key](formatMeasure(results.ours, key))}${formatBaseline(results, key)}`,
  )
  // A time covers only the nodes that got the update, so it must not stand alone if some did not.
  const missed = answer?.endsWith('LastMs') ? results.ours[answer.replace('LastMs', 'Missed')] : 0
  const caveat = (missed ?? 0) > 0 ? [`missed by ${missed} nodes`] : []
  return `Conclusion: ${[...phrases, ...caveat].join('; ')}.`
}

/** One paragraph for each known cost of fast detection that shows in these results. */
export function describeTradeOffs(results: Results): string[] {
  const { ours, baseline } = results
  if (baseline === undefined) return []
  const excess = (key: string): number => (ours[key] ?? NaN) - (baseline.summary[key] ?? NaN)
  const cite = (key: string): string => `${formatMeasure(ours, key)}${formatBaseline(results, key)}`
  const tradeOffs: string[] = []
  if (excess('troubledCalledDown') > 0) {
    const later = excess('agreedMs') > 0 ? `, and converged after ${cite('agreedMs')}` : ''
    tradeOffs.push(
      `Trade-off: murmur marked impaired (paused or badly connected) nodes down more often, ` +
        `${cite('troubledCalledDown')}${later}. The short suspicion timeout that detects crashes ` +
        'quickly also catches these nodes. To tolerate longer pauses, raise suspicionFactor.',
    )
  }
  if (excess('detectionLastMs') < 0 && excess('steadyBytesPerSecond') > 0) {
    tradeOffs.push(
      `Trade-off: faster detection costs traffic, ${cite('steadyBytesPerSecond')} per node.`,
    )
  }
  return tradeOffs
}

function formatMeasure(summary: Summary, key: string): string {
  return formatMeasureValue(summary[key], measureLabels[key]?.unit ?? 'count')
}

function formatBaseline({ baseline }: Results, key: string): string {
  return baseline === undefined
    ? ''
    : ` (${baseline.name}: ${formatMeasure(baseline.summary, key)})`
}
