/** Interprets the measurements of a simulation: its main result, and murmur's trade-offs. */
import { formatList } from '../../src/base/text/format-list.ts'
import { formatBytes, formatCount } from '../../src/base/text/quantity.ts'
import { streamThroughput } from '../../src/cluster/stream-throughput.ts'
import { countPublications, type Scenario } from '../engine/scenario.ts'
import type { RunMeasurements } from '../scenarios/measures/measured.ts'
import type { Summary } from '../scenarios/measures/summary.ts'
import { getMeasure, type Measure } from '../scenarios/measures/declarations.ts'
import {
  formatMeasure,
  INAPPLICABLE,
  isUnfinished,
  UNFINISHED,
} from '../scenarios/measures/labels.ts'
import { limitToCommonSpan } from './common-span.ts'
import { describeRunBound } from './false-alarm-bound.ts'
import type { SimulationPlan } from './plan.ts'
import type { VariantResult } from './run-plan.ts'

/** The results of murmur, and of the protocol that it is compared with, if any. */
export interface Results {
  readonly ours: Summary
  readonly baseline?: Contender | undefined
  readonly hasSeveralPublications?: boolean
}

interface Contender {
  readonly name: string
  readonly summary: Summary
}

/** One run does not show a difference below this ratio. */
const MIN_CLEAR_RATIO = 1.25

/**
 * Answers the scenario's question, the main sentence first. That ranks all protocols. The others
 * compare murmur with the first other protocol, which is plain SWIM by default.
 */
export function describeAnswer(
  { measures, scenario }: SimulationPlan,
  wholeRuns: readonly VariantResult[],
): string[] {
  const { results: variants, note } = limitToCommonSpan(wholeRuns)
  const [ours, other] = variants
  if (ours === undefined) return []
  const baseline = other && { name: other.variant.name, summary: other.measured.summary }
  const hasSeveralPublications = countPublications(scenario) > 1
  const results: Results = { ours: ours.measured.summary, baseline, hasSeveralPublications }
  const contenders = variants.map(({ variant, measured: { summary } }, index) => ({
    name: index === 0 ? 'Murmuration' : variant.name,
    summary,
  }))
  return [
    describeWinner(measures, contenders, hasSeveralPublications) ?? [],
    describeConclusion(measures, results).split('\n'),
    ours.measured.summary['deadHostLastMs'] === undefined
      ? []
      : `Time until all knew of a dead host: ${formatResult(results.ours, 'deadHostLastMs')}${formatBaseline(results, 'deadHostLastMs')}.`,
    describePublications(scenario),
    note ?? [],
    measures.includes('falseAlarms') ? describeRunBound(wholeRuns[0]?.measured.summary ?? {}) : [],
    describeDataLoss(ours.measured.summary) ?? [],
    describeMovedBytes(scenario, ours.measured) ?? [],
    describeStreamingTime([scenario]),
    describeRingWaits(ours.measured),
    // The trade-offs are those against SWIM's timeouts; other protocols differ for other reasons.
    other?.variant.isSwim === true ? describeTradeOffs(results) : [],
  ].flat()
}

/** Says what the measures of updates cover, if the scenario has several publications. */
export function describePublications(scenario: Scenario): string[] {
  return countPublications(scenario) > 1
    ? ['The measures of updates cover all publications of a run together.']
    : []
}

function getWording(key: string, hasSeveralPublications = false): Measure {
  const measure = getMeasure(key)
  return hasSeveralPublications ? { ...measure, ...measure.ofSeveral } : measure
}

/**
 * Returns a sentence that says which protocol did best in the scenario's first measure, and at what
 * cost; undefined if there is nothing to compare.
 */
export function describeWinner(
  measures: readonly string[],
  contenders: readonly Contender[],
  hasSeveralPublications = false,
): string | undefined {
  const key = measures.find((each) => contenders[0]?.summary[each] !== undefined)
  if (key === undefined) return undefined
  const ranked = contenders
    .filter(({ summary }) => summary[key] !== undefined)
    .map((each) => ({ ...each, value: each.summary[key] ?? Infinity }))
    .sort((one, other) => (one.value === other.value ? 0 : one.value - other.value))
  const [best, next] = ranked
  if (best === undefined || next === undefined) return undefined
  const close = ranked.filter(({ value }) => value <= MIN_CLEAR_RATIO * best.value)
  const closeNames = formatList(close.map(({ name }) => name))
  const { mistakes, achievement } = getWording(key, hasSeveralPublications)
  if (mistakes !== undefined) {
    const others = ranked.length > 2 ? 'the others' : next.name
    if (close.length === 1) return `In this run, ${best.name} had fewer ${mistakes} than ${others}.`
    const amount = close.length < ranked.length ? 'the fewest' : 'about equally many'
    return `In this run, ${closeNames} had ${best.value === 0 ? 'no' : amount} ${mistakes}.`
  }
  if (achievement === undefined || best.value === Infinity) return undefined
  if (next.value === best.value) {
    const tied = ranked.filter(({ value }) => value === best.value).map(({ name }) => name)
    return `In this run, ${formatList(tied)} ${achievement} equally fast.`
  }
  const cost = describeCost(key, best.summary)
  if (close.length > 1) {
    const others = formatList(close.slice(1).map(({ name }) => name))
    return `In this run, ${best.name} ${achievement} first${cost}, and ${others} almost as fast.`
  }
  if (next.value === Infinity) {
    const unfinished = formatList(ranked.slice(1).map(({ name }) => name))
    return `In this run, ${best.name} ${achievement}${cost}, but ${unfinished} did not finish.`
  }
  const pace =
    best.value === 0
      ? 'faster than'
      : `${Number((next.value / best.value).toPrecision(2))} times as fast as`
  const rival = ranked.length > 2 ? `the next, ${next.name}` : next.name
  return `In this run, ${best.name}${cost && `${cost},`} ${achievement} ${pace} ${rival}.`
}

/** Returns a clause with the price of a time; '' if the run has not measured it. */
function describeCost(key: string, summary: Summary): string {
  const cite = (name: string, format: (value: string) => string): string[] =>
    typeof summary[name] === 'number' ? [format(formatMeasure(summary, name))] : []
  const [ofWorkload] = cite(
    'workloadBytesPerSecond',
    (value) => `, with ${value} per node during the workload`,
  )
  if (ofWorkload !== undefined) return ofWorkload
  // A protocol that is silent for most of a run has a median of 0.
  const [traffic, statistic] =
    summary['steadyBytesPerSecond'] === 0
      ? ['bytesPerSecond', 'mean']
      : ['steadyBytesPerSecond', 'median']
  const costs =
    getMeasure(key).needs === 'fact'
      ? [
          ...cite('factMessages', (value) => `${value} messages`),
          ...cite('factBytes', (value) => `${value} per node`),
        ]
      : [
          ...(typeof summary['ringBytes'] === 'number'
            ? cite('ringBytes', (value) => `${value} per node`)
            : cite(traffic, (value) => `a ${statistic} traffic of ${value} per node`)),
          ...cite('falseAlarms', (value) => formatCount(Number(value), 'false alarm')),
        ]
  return costs.length === 0 ? '' : `, with ${formatList(costs)}`
}

/**
 * Returns a line with the first of the measures that the run has, one with the cost of its workload,
 * and one with the false alarms if they are among the measures or there were any.
 *
 * @param measures the scenario's main measures, the most important first
 */
export function describeConclusion(measures: readonly string[], results: Results): string {
  const { ours } = results
  const answer = measures.find(
    (key) => getMeasure(key).sentence !== undefined && ours[key] !== undefined,
  )
  const citesAlarms =
    answer === undefined || measures.includes('falseAlarms') || (ours['falseAlarms'] ?? 0) > 0
  const cost = 'workloadBytesPerSecond' in ours ? ['workloadBytesPerSecond'] : []
  const keys = new Set([
    ...(answer ? [answer] : []),
    ...cost,
    ...(citesAlarms ? ['falseAlarms'] : []),
  ])
  const phrases = [...keys].map((key) => {
    const phrase =
      ours[key] === null
        ? `Murmuration ${formatResult(ours, key)}`
        : getWording(key, results.hasSeveralPublications).sentence?.(formatResult(ours, key))
    return `${phrase}${formatBaseline(results, key)}`
  })
  return phrases.map((phrase) => `${capitalize(phrase)}.`).join('\n')
}

/** Says what data a ring change lost, if any. */
export function describeDataLoss(summary: Summary): string | undefined {
  if ((summary['ringLostQuorumPercent'] ?? 0) === 0) return undefined
  const [lost, lostQuorum] = ['ringLostPercent', 'ringLostQuorumPercent'].map((name) =>
    formatMeasure(summary, name),
  )
  return `Data was lost: ${lostQuorum} has lost its quorum and may lack acknowledged writes, and ${lost} has lost all its replicas.`
}

function describeMovedBytes({ ring }: Scenario, { recorded }: RunMeasurements): string | undefined {
  const bytes = (ring?.dataBytes ?? 0) * (recorded.ring?.comparison?.movedReplicas ?? 0)
  // Rounded, or a sum just below 1 TiB would read as 1024 GiB.
  return bytes > 0 ? `${formatBytes(Math.round(bytes))} moved between the nodes.` : undefined
}

/** Says what the times of these scenarios assume about streaming, if their nodes hold data. */
export function describeStreamingTime(scenarios: readonly Scenario[]): string[] {
  const limits = scenarios.flatMap(({ ring }) =>
    ring?.dataBytes ? (ring.settings.streamThroughput ?? streamThroughput.default) : [],
  )
  const rates = [...new Set(limits)].filter((limit) => limit > 0)
  const limited =
    'The time assumes that nodes stream at their rate limit of ' +
    `${rates.join(' or ')} ${streamThroughput.unit} (streamThroughput), and that each sender then ` +
    'reads its rows again to verify them, as the built-in store does. Real nodes may be slower.'
  const unlimited =
    'Without a rate limit (streamThroughput 0), streaming was instant, so the time leaves it out.'
  return [...(rates.length > 0 ? [limited] : []), ...(limits.includes(0) ? [unlimited] : [])]
}

/** Says why a ring change outlasted a partition or did not finish. */
function describeRingWaits({ recorded: { ring } }: RunMeasurements): string[] {
  if (ring === undefined) return []
  return [
    ...ring.partitionWaits.map((why) => `A change was blocked when the partition ended: ${why}.`),
    ...ring.waits.map((why) => `A change is blocked: ${why}.`),
  ]
}

export function capitalize(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}`
}

/** One paragraph for each known cost of fast detection that shows in these results. */
export function describeTradeOffs(results: Results): string[] {
  const { ours, baseline } = results
  if (baseline === undefined) return []
  const excess = (key: string): number => (ours[key] ?? NaN) - (baseline.summary[key] ?? NaN)
  const cite = (key: string): string => `${formatMeasure(ours, key)}${formatBaseline(results, key)}`
  const traffic =
    (ours['steadyBytesPerSecond'] ?? NaN) / (baseline.summary['steadyBytesPerSecond'] ?? NaN)
  const tradeOffs: string[] = []
  if (excess('troubledCalledDown') > 0) {
    const later = excess('agreedMs') > 0 ? `, and converged after ${cite('agreedMs')}` : ''
    tradeOffs.push(
      `Trade-off: murmur marked impaired (paused or badly connected) nodes down more often, ` +
        `${cite('troubledCalledDown')}${later}. The short suspicion timeout that detects crashes ` +
        'quickly also catches these nodes. To tolerate longer pauses, raise phiThreshold.',
    )
  }
  if (excess('detectionLastMs') < 0 && traffic > MIN_CLEAR_RATIO) {
    tradeOffs.push(
      `Trade-off: faster detection costs traffic, ${cite('steadyBytesPerSecond')} per node.`,
    )
  }
  return tradeOffs
}

/** In place of a time that was never reached, says how far the run got. */
function formatResult(summary: Summary, key: string): string {
  if (summary[key] === undefined) return INAPPLICABLE
  const { coverage } = getMeasure(key)
  return coverage !== undefined && isUnfinished(summary, key)
    ? `${UNFINISHED}, reaching ${formatMeasure(summary, coverage)} of the nodes`
    : formatMeasure(summary, key)
}

function formatBaseline({ baseline }: Results, key: string): string {
  return baseline === undefined ? '' : ` (${baseline.name}: ${formatResult(baseline.summary, key)})`
}
