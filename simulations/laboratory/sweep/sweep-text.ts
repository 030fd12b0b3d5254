/** Formats the outcome of a sweep as text: the distributions of the scenario's key measures. */
import { formatMeasureValue, measureLabels, type MeasureUnit } from '../../measures/labels.js'
import type { PlotKind } from '../../scenarios/named.js'
import type { Colours } from '../../../src/cli/command-context.js'
import { formatPaddedTable } from '../../../src/cli/layout/table.js'
import type { SimulationPlan } from '../plan.js'
import type { Sweep, SweepOutcome } from './plan.js'
import type { RunGroup, Distribution } from './tally.js'

/** The key measures of a scenario, by its main plot. */
const KEY_MEASURES: Readonly<Record<PlotKind, readonly string[]>> = {
  infection: ['arrivalLastMs', 'factMedianMs', 'factLastMs'],
  detection: ['detectionMedianMs', 'detectionLastMs', 'falseAlarms'],
  alarms: ['falseAlarms', 'falseAlarmsAtHealthy', 'detectionLastMs'],
  tables: ['wholeMs', 'detectionLastMs', 'agreedMs', 'falseAlarms'],
  phi: ['detectionMedianMs', 'detectionLastMs', 'falseAlarms'],
  traffic: ['steadyBytesPerSecond', 'mostBytesPerSecond', 'detectionLastMs'],
}

const STRIP_WIDTH_CHARS = 24

/**
 * Returns the non-zero key measures or, if there are none, the first three other non-zero measures.
 */
export function selectKeyMeasures(figure: PlotKind, groups: readonly RunGroup[]): string[] {
  const isNonZero = (name: string): boolean =>
    groups.some(({ spreads }) => (spreads[name]?.worst ?? 0) > 0)
  // Detection times exclude nodes that never detected the crash, which would flatter a protocol
  // that has such nodes.
  const missed = KEY_MEASURES[figure].includes('detectionLastMs') ? ['detectionMissed'] : []
  const some = [...KEY_MEASURES[figure], ...missed].filter(isNonZero)
  return some.length > 0 ? some : Object.keys(measureLabels).filter(isNonZero).slice(0, 3)
}

/** Returns the key measures that were 0 in all runs, such as false alarms. */
function findAllZeroMeasures(figure: PlotKind, groups: readonly RunGroup[]): string[] {
  const isNone = (name: string): boolean =>
    groups.some(({ spreads }) => spreads[name] !== undefined) &&
    groups.every(({ spreads }) => (spreads[name]?.worst ?? 0) === 0)
  return KEY_MEASURES[figure].filter(isNone)
}

/** Includes the commands that reproduce the sweep and its failed runs. */
export function formatSweepResult(
  plan: SimulationPlan,
  sweep: Sweep,
  outcome: SweepOutcome,
  colours: Colours,
): string {
  const { groups, runs, planned, failures } = outcome
  const lines = [
    `${colours.bold(plan.scenario.name)}: ${plan.asks}`,
    colours.dim(`seeds ${sweep.seeds.text}, ${runs} runs`),
    ...selectKeyMeasures(plan.figure, groups).flatMap((name) => [
      '',
      ...formatMeasureTable(name, groups, colours),
    ]),
    ...findAllZeroMeasures(plan.figure, groups).flatMap((name) => [
      '',
      `${describeMeasure(name)}: 0 in all runs`,
    ]),
    '',
    ...failures.flatMap(({ what, repeat }) => [`${colours.red('FAILED')} ${what}`, `  ${repeat}`]),
    runs < planned
      ? colours.yellow(`STOPPED after ${runs} of ${planned} runs`)
      : formatVerdict(outcome, colours),
    `repeat with: ${sweep.command}`,
  ]
  return lines.map((line) => `${line.trimEnd()}\n`).join('')
}

function formatVerdict({ failures }: SweepOutcome, colours: Colours): string {
  return failures.length > 0 ? colours.red('FAILED') : colours.green('PASSED')
}

function formatMeasureTable(name: string, groups: readonly RunGroup[], colours: Colours): string[] {
  const { words, unit } = measureLabels[name] ?? { words: name, unit: 'count' }
  const most = Math.max(...groups.map(({ spreads }) => spreads[name]?.worst ?? 0))
  const rows = groups.map((group) => {
    const spread = group.spreads[name]
    const figures = [spread?.median, spread?.p95, spread?.worst]
    return [
      ...getGroupLabel(group),
      ...formatMeanCells(spread, unit),
      ...figures.map((value) => formatMeasureValue(value, unit)),
      renderRangeStrip(spread, most),
    ]
  })
  const head = [...getLabelHeaders(groups[0]), ...MEAN_HEADERS, 'median', 'p95', 'worst', '']
  const [first = '', ...rest] = formatPaddedTable([head, ...rows])
  return [words, colours.dim(`  ${first}`), ...rest.map((line) => `  ${line}`)]
}

function describeMeasure(name: string): string {
  return measureLabels[name]?.words ?? name
}

export const MEAN_HEADERS = ['mean', '95 % interval']

/** Returns the mean, and the half-width of its confidence interval. */
export function formatMeanCells(spread: Distribution | undefined, unit: MeasureUnit): string[] {
  if (spread === undefined) return ['-', '-']
  const { mean, meanHigh } = spread
  const text = (value: number): string =>
    formatMeasureValue(unit === 'count' ? Math.round(value * 100) / 100 : Math.round(value), unit)
  return [text(mean), meanHigh === null ? '-' : `± ${text(meanHigh - mean)}`]
}

/** The values and the protocol that distinguish a group from the others. */
export function getGroupLabel({ varied, protocol }: RunGroup): string[] {
  return [...Object.values(varied), protocol]
}

function getLabelHeaders(group: RunGroup | undefined): string[] {
  return [...Object.keys(group?.varied ?? {}), 'protocol']
}

/**
 * Draws a line from the minimum to the maximum with a dot at the median, on an axis that starts at
 * 0.
 */
function renderRangeStrip(spread: Distribution | undefined, most: number): string {
  if (spread === undefined || most === 0) return ''
  const at = (value: number): number => Math.round((value / most) * (STRIP_WIDTH_CHARS - 1))
  const [from, median, to] = [at(spread.least), at(spread.median), at(spread.worst)]
  return Array.from({ length: STRIP_WIDTH_CHARS }, (_, i) =>
    i === median ? '●' : i >= from && i <= to ? '─' : ' ',
  ).join('')
}
