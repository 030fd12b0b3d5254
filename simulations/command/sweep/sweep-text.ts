/** Formats the outcome of a sweep as text: the distributions of the scenario's key measures. */
import {
  collectOwnMeasures,
  getMeasure,
  measureDeclarations,
  type MeasureUnit,
} from '../../scenarios/measures/declarations.ts'
import { formatMeasureValue, INAPPLICABLE, UNFINISHED } from '../../scenarios/measures/labels.ts'
import { listMeasures } from '../../scenarios/measures/scope.ts'
import { mean } from '../../engine/statistics.ts'
import type { Summary } from '../../scenarios/measures/summary.ts'
import { at } from '../../../src/base/assert.ts'
import { formatCount } from '../../../src/base/text/quantity.ts'
import type { Colours } from '../../../src/cli/command-context.ts'
import { DEFAULT_VARIANT } from '../../protocols/configurations.ts'
import {
  capitalize,
  describePublications,
  describeStreamingTime,
  describeTradeOffs,
} from '../conclusion.ts'
import { describeSweepConditions } from '../conditions.ts'
import { describeSweepBound } from '../false-alarm-bound.ts'
import { INFORMED_CURVE } from '../measure-option.ts'
import { formatParameter, formatParameterValue, getParameterLabel } from '../parameters.ts'
import { listMainMeasures, type SimulationPlan } from '../plan.ts'
import {
  formatAnswer,
  formatHeading,
  formatLegend,
  formatMeasuresHint,
  type TextStyle,
} from '../summary-table.ts'
import { countFreeColumns, formatIndentedTable, formatParagraph } from '../text-layout.ts'
import type { Sweep, SweepOutcome } from './plan.ts'
import {
  describeResult,
  getGroupMeasure,
  hasMissedNodes,
  type RunGroup,
  type Distribution,
} from './tally.ts'

/** The drawing of a range takes the columns that its table leaves, or is omitted. */
const MAX_STRIP_COLUMNS = 24
const MIN_STRIP_COLUMNS = 8

/** Returns the measures that `--measure` and `--against` select, or else the scenario's main ones. */
export function selectMeasures(
  plan: SimulationPlan,
  { measures, against }: Sweep,
  groups: readonly RunGroup[],
): string[] {
  const selected = [...measures, against ?? []].flat().filter((name) => name !== INFORMED_CURVE)
  const main = selected.length === 0 ? listMainMeasures(plan) : selected
  const coverage = main.flatMap((name) =>
    groups.some((group) => hasMissedNodes(group, name)) ? (getMeasure(name).coverage ?? []) : [],
  )
  return [...new Set([...main.filter((name) => isMeasured(name, groups)), ...coverage])]
}

/** The names of all measures that some group has, in the order in which they are printed. */
export function listMeasured(groups: readonly RunGroup[]): string[] {
  const names = Object.keys({ ...collectOwnMeasures(groups), ...measureDeclarations })
  return names.filter((name) => isMeasured(name, groups))
}

function isMeasured(name: string, groups: readonly RunGroup[]): boolean {
  return groups.some(({ spreads, unfinished }) => name in spreads || name in unfinished)
}

/** Says how many of a group's runs never reached a time; undefined if all did. */
export function describeUnfinished(
  { unfinished, runs }: RunGroup,
  name: string,
): string | undefined {
  return name in unfinished ? `${UNFINISHED} in ${unfinished[name]} of ${runs} runs` : undefined
}

/** Returns a sentence about the groups that have no mean of a measure; undefined if all have one. */
export function describeUnfinishedGroups(
  name: string,
  groups: readonly RunGroup[],
): string | undefined {
  const [first, ...others] = groups.filter(({ unfinished }) => name in unfinished)
  if (first === undefined) return undefined
  const more =
    others.length === 0
      ? ''
      : `, and ${others.length} more ${others.length === 1 ? 'has' : 'have'} unfinished runs`
  return `${describeGroup(first, true)} ${describeUnfinished(first, name)}${more}.`
}

/** For example `loss 20 %, fan-out 3, push`. */
export function describeGroup(
  { varied, ignored, protocol }: RunGroup,
  namesProtocol: boolean,
): string {
  const values = Object.entries(varied).map(
    ([key, value]) => `${formatParameter(key, value)}${ignored.includes(key) ? ' (ignored)' : ''}`,
  )
  return [...values, ...(namesProtocol || ignored.length > 0 ? [protocol] : [])].join(', ')
}

export function isEverNonZero(name: string, groups: readonly RunGroup[]): boolean {
  return groups.some(({ spreads }) => spreads[name]?.percentiles.some((value) => value !== 0))
}

/** Includes the commands that reproduce the sweep and its failed runs. */
export function formatSweepResult(
  plan: SimulationPlan,
  sweep: Sweep,
  outcome: SweepOutcome,
  style: TextStyle,
): string {
  const { colours, allMeasures } = style
  const { groups, runs, planned, failures } = outcome
  const main = selectMeasures(plan, sweep, groups)
  const names = allMeasures ? listMeasured(groups) : main
  const summary = sweep.summarize?.(groups)
  const ownTables = allMeasures || sweep.measures.length > 0 ? undefined : summary?.tables
  const answer = ownTables ? [] : describeSweepAnswer(plan, sweep, outcome)
  const lines = [
    ...(answer.length === 0 ? [] : [...formatAnswer(answer, colours), '']),
    ...formatHeading(
      plan,
      `${describeSweepConditions(sweep)}, ${formatCount(runs, 'run')}`,
      colours,
    ),
    ...(ownTables
      ? ['', ...ownTables]
      : names.flatMap((name) => ['', ...formatMeasureTable(name, groups, colours)])),
    ...(runs < planned ? [] : describeUnmeasured(plan, sweep, groups)),
    ...formatLegend(sweep.variants, colours),
    '',
    ...formatMeasuresHint(style),
    ...failures.flatMap(({ what, repeat }) => [`${colours.red('FAILED')} ${what}`, `  ${repeat}`]),
    ...formatVerdict(sweep, outcome, colours),
    `repeat with: ${sweep.command}`,
    ...(summary ? ['', ...summary.advice] : []),
  ]
  return lines.map((line) => `${line.trimEnd()}\n`).join('')
}

/** Answers the scenario's question, the main sentence first. An interrupted sweep has no answer. */
export function describeSweepAnswer(
  plan: SimulationPlan,
  sweep: Sweep,
  { groups, runs, planned }: SweepOutcome,
): string[] {
  const measures = selectMeasures(plan, sweep, groups)
  const [measure] = measures
  if (measure === undefined || runs < planned) return []
  const coverages = measures.filter(
    (name) =>
      name !== measure &&
      measures.some(
        (each) =>
          getMeasure(each).coverage === name && groups.some((group) => hasMissedNodes(group, each)),
      ),
  )
  const withRing = plan.scenario.ring === undefined ? [] : sweep.combinations
  return [
    describeRange(measure, groups),
    ...coverages.map((name) => describeRange(name, groups)),
    ...['workloadBytesPerSecond', 'deadHostLastMs'].flatMap((name) =>
      measures.indexOf(name) > 0 ? describeRange(name, groups) : [],
    ),
    ...(measures.some((name) => getMeasure(name).needs === 'fact')
      ? describeSweepPublications(sweep)
      : []),
    ...(measures.includes('falseAlarms') ? describeSweepBound(groups) : []),
    ...describeUnequalRuns(measures, groups),
    ...describeStreamingTime(withRing.map((each) => sweep.buildPlan(each, plan.seed).scenario)),
    ...listTradeOffs(sweep, groups),
  ]
}

/** Says what the measures of updates cover, if some runs have several publications. */
export function describeSweepPublications({ combinations, seeds, buildPlan }: Sweep): string[] {
  const notes = combinations.flatMap((each) =>
    describePublications(buildPlan(each, seeds.at(0)).scenario),
  )
  return notes.slice(0, 1)
}

/** A longer run has more time for false alarms. So if the protocols ran for different times, this says so. */
function describeUnequalRuns(measures: readonly string[], groups: readonly RunGroup[]): string[] {
  const isCounted = measures.some(
    (name) => getMeasure(name).mistakes !== undefined && isEverNonZero(name, groups),
  )
  const combinations = Map.groupBy(groups, ({ varied }) => JSON.stringify(varied))
  const areUnequal = combinations
    .values()
    .some(
      (rivals) =>
        new Set(rivals.flatMap(({ spreads }) => spreads['simulatedMs']?.mean ?? [])).size > 1,
    )
  if (!isCounted || !areUnequal) return []
  return [
    `${describeRange('simulatedMs', groups)} Longer runs have more time for false alarms: --duration makes them equal.`,
  ]
}

/** Names the measures that were asked for, but that no run has. */
function describeUnmeasured(
  plan: SimulationPlan,
  { measures }: Sweep,
  groups: readonly RunGroup[],
): string[] {
  const own = Object.keys(collectOwnMeasures(groups))
  const ofScenario = [...own, ...listMeasures(plan.scenario)]
  return (measures.length > 0 ? measures : own.length > 0 ? own : plan.measures)
    .filter((name) => ofScenario.includes(name) && !isMeasured(name, groups))
    .flatMap((name) => [
      '',
      `${getGroupMeasure(name, groups).description}: ${INAPPLICABLE} to these runs`,
    ])
}

/** Gives the lowest and the highest mean of a measure, and names the groups that have none. */
function describeRange(name: string, groups: readonly RunGroup[]): string {
  const { unit } = getGroupMeasure(name, groups)
  const description = describeResult(name, groups)
  const hasProtocols = new Set(groups.map(({ protocol }) => protocol)).size > 1
  const means = groups
    .flatMap((group) => {
      const distribution = group.spreads[name]
      const label = describeGroup(group, hasProtocols)
      return distribution
        ? [{ value: distribution.mean, text: formatMeasureValue(distribution.mean, unit), label }]
        : []
    })
    .sort((one, other) => one.value - other.value)
  const unfinished = describeUnfinishedGroups(name, groups)
  if (means.length === 0) return `${capitalize(description)}: ${unfinished}`
  const low = at(means, 0)
  const high = at(means, means.length - 1)
  const range =
    low.text === high.text
      ? `${low.text}${unfinished !== undefined && means.length === 1 ? ` (${low.label})` : ''}`
      : `from ${low.text} (${low.label}) to ${high.text} (${high.label})`
  const statistic = groups.some(({ runs }) => runs > 1) ? ', on average' : ''
  return `${capitalize(description)}${statistic}: ${range}${unfinished === undefined ? '.' : `; ${unfinished}`}`
}

/** Compares murmur with a variant of SWIM, by their means over all combinations. */
function listTradeOffs({ variants }: Sweep, groups: readonly RunGroup[]): string[] {
  const [ours, other] = variants
  if (ours !== DEFAULT_VARIANT || other?.isSwim !== true) return []
  const average = (protocol: string): Summary => {
    const matching = groups.filter((group) => group.protocol === protocol)
    const entries = Object.keys(measureDeclarations).map((name) => {
      const value = mean(matching.flatMap(({ spreads }) => spreads[name]?.mean ?? []))
      const isPartial = matching.some(({ unfinished }) => name in unfinished)
      return [name, value === null || isPartial ? null : value] as const
    })
    return Object.fromEntries(entries)
  }
  const baseline = { name: other.name, summary: average(other.name) }
  return describeTradeOffs({ ours: average(ours.name), baseline })
}

/** Only the default protocol's invariants are checked. */
function formatVerdict(
  { variants }: Sweep,
  { runs, planned, failures }: SweepOutcome,
  colours: Colours,
): string[] {
  if (runs < planned) return [colours.yellow(`STOPPED after ${runs} of ${planned} runs`)]
  if (!variants.includes(DEFAULT_VARIANT)) return []
  const verdict = failures.length > 0 ? colours.red('FAILED') : colours.green('PASSED')
  return [`Invariant checks of murmur: ${verdict}`]
}

function formatMeasureTable(name: string, groups: readonly RunGroup[], colours: Colours): string[] {
  const { unit } = getGroupMeasure(name, groups)
  const description = describeResult(name, groups)
  if (!isEverNonZero(name, groups) && groups.every(({ spreads }) => name in spreads))
    return [`${description}: 0 in all runs`]
  const maximum = Math.max(...groups.map(({ spreads }) => spreads[name]?.most ?? 0))
  const hasTheory = groups.some(({ theory }) => theory?.[name] !== undefined)
  const rows = groups.map((group) => {
    const distribution = group.spreads[name]
    const figures = [distribution?.median, distribution?.p95, distribution?.worst]
    return [
      ...getGroupLabel(group),
      ...formatMeanCells(distribution, unit),
      ...(hasTheory ? [group.theory?.[name]?.toFixed(2) ?? '-'] : []),
      ...figures.map((value) => formatMeasureValue(value, unit)),
    ]
  })
  const labelHeaders = getLabelHeaders(groups[0])
  const head = [
    ...labelHeaders,
    ...MEAN_HEADERS,
    ...(hasTheory ? ['theory'] : []),
    'median',
    'p95',
    'worst',
  ]
  const stripColumns = Math.min(MAX_STRIP_COLUMNS, countFreeColumns([head, ...rows]))
  if (stripColumns >= MIN_STRIP_COLUMNS) {
    head.push('')
    for (const [index, { spreads }] of groups.entries())
      at(rows, index).push(renderRangeStrip(spreads[name], maximum, stripColumns))
  }
  const unfinished = groups.flatMap((group) => {
    const text = describeUnfinished(group, name)
    return text === undefined ? [] : formatParagraph(`${describeGroup(group, true)} ${text}`, '  ')
  })
  return [
    description,
    ...formatIndentedTable(head, rows, colours, labelHeaders.length),
    ...unfinished,
  ]
}

export const MEAN_HEADERS = ['mean', '95 % interval']

/** Returns the mean, and the half-width of its confidence interval. */
export function formatMeanCells(
  distribution: Distribution | undefined,
  unit: MeasureUnit,
): string[] {
  if (distribution === undefined) return ['-', '-']
  const { least, most, mean, meanHigh } = distribution
  // The mean of equal values can differ from them by a rounding error.
  const margin =
    meanHigh === null ? '-' : `± ${formatMeasureValue(least === most ? 0 : meanHigh - mean, unit)}`
  return [formatMeasureValue(mean, unit), margin]
}

/** The values and the protocol that distinguish a group from the others. */
function getGroupLabel({ varied, ignored, protocol }: RunGroup): string[] {
  const values = Object.entries(varied).map(
    ([key, value]) =>
      `${formatParameterValue(key, value)}${ignored.includes(key) ? ' (ignored)' : ''}`,
  )
  return [...values, protocol]
}

function getLabelHeaders(group: RunGroup | undefined): string[] {
  return [...Object.keys(group?.varied ?? {}).map(getParameterLabel), 'protocol']
}

/**
 * Draws a line from the minimum to the maximum with a dot at the median, on an axis that starts at
 * 0.
 */
function renderRangeStrip(
  distribution: Distribution | undefined,
  maximum: number,
  columns: number,
): string {
  if (distribution === undefined || maximum === 0 || distribution.least < 0) return ''
  const toColumn = (value: number): number => Math.round((value / maximum) * (columns - 1))
  const from = toColumn(distribution.least)
  const median = toColumn(distribution.median)
  const to = toColumn(distribution.most)
  return Array.from({ length: columns }, (_, i) =>
    i === median ? '●' : i >= from && i <= to ? '─' : ' ',
  ).join('')
}
