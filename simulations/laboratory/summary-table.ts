/**
 * Formats the outcome of a simulation as text: measurements, a comparison of protocols, and the
 * command that reproduces it.
 */
import { measureLabels, selectComparisonColumns, formatMeasureValue } from '../measures/labels.js'
import { formatPaddedTable } from '../../src/cli/layout/table.js'
import type { Colours } from '../../src/cli/command-context.js'
import { wrap } from '../../src/cli/terminal/clip.js'
import { describeConclusion, describeTradeOffs } from './conclusion.js'
import type { SimulateJson } from './outcome.js'
import type { SimulationPlan } from './plan.js'
import type { VariantResult } from './run-plan.js'

export function formatSummary(
  plan: SimulationPlan,
  variants: readonly VariantResult[],
  outcome: SimulateJson,
  colours: Colours,
): string {
  const lines = [
    `${colours.bold(plan.scenario.name)}: ${plan.asks}`,
    colours.dim(formatRunDetails(plan, variants)),
    '',
    ...formatMeasures(variants),
    ...(variants.length > 1 ? ['', ...formatComparison(variants, colours)] : []),
    ...(variants.length > 1 ? ['', ...formatLegend(variants).map(colours.dim)] : []),
    '',
    ...(outcome.measures['complete'] === true ? formatConclusion(plan, variants) : []),
    formatVerdict(outcome, colours),
    `repeat with: ${plan.command}`,
  ]
  return lines.map((line) => `${line.trimEnd()}\n`).join('')
}

function formatRunDetails(plan: SimulationPlan, variants: readonly VariantResult[]): string {
  const options = plan.options.map(([name, value]) => `${name} ${value}`)
  const seconds = ((variants[0]?.measured.until ?? 0) / 1000).toFixed(0)
  return [
    ...options,
    `seed ${plan.seed}`,
    `profile ${plan.profile}`,
    `${seconds} simulated seconds`,
  ].join(', ')
}

function formatMeasures(variants: readonly VariantResult[]): string[] {
  const summary = variants[0]?.measured.summary ?? {}
  const rows = Object.entries(measureLabels).flatMap(([key, { words, unit }]) =>
    summary[key] === undefined ? [] : [[words, formatMeasureValue(summary[key], unit)]],
  )
  return formatPaddedTable(rows).map((line) => `  ${line}`)
}

function formatComparison(variants: readonly VariantResult[], colours: Colours): string[] {
  const columns = selectComparisonColumns(variants.map(({ measured }) => measured.summary))
  const head = ['', ...columns.map(([, short]) => short)]
  const rows = variants.map(({ configuration, measured }) => [
    configuration.name,
    ...columns.map(([key]) =>
      formatMeasureValue(measured.summary[key], measureLabels[key]?.unit ?? 'count'),
    ),
  ])
  const [first = '', ...rest] = formatPaddedTable([head, ...rows])
  return [colours.dim(first), ...rest].map((line) => `  ${line}`)
}

function formatLegend(variants: readonly VariantResult[]): string[] {
  const rows = variants.map(({ configuration }) => [configuration.name, configuration.says])
  return formatPaddedTable(rows).map((line) => `  ${line.trimEnd()}`)
}

/** Fixed, so that the output of a run is the same on every terminal. */
const PARAGRAPH_COLUMNS = 80

/** Compares murmur with the first other protocol, which is plain SWIM by default. */
function formatConclusion(
  { figure }: SimulationPlan,
  [ours, other]: readonly VariantResult[],
): string[] {
  if (ours === undefined) return []
  const baseline = other && { name: other.configuration.name, summary: other.measured.summary }
  const results = { ours: ours.measured.summary, baseline }
  // The trade-offs are those against SWIM's timeouts; other protocols differ for other reasons.
  const tradeOffs = other?.configuration.isSwim === true ? describeTradeOffs(results) : []
  return [
    describeConclusion(figure, results),
    ...tradeOffs.flatMap((text) => wrap(text, PARAGRAPH_COLUMNS)),
  ]
}

function formatVerdict(
  { passed, violations, measures, traceHash }: SimulateJson,
  c: Colours,
): string {
  const hash = `trace ${traceHash}`
  if (measures['complete'] !== true) {
    return `${c.yellow('STOPPED')} early: the results are partial.  ${hash}`
  }
  if (passed) return `${c.green('PASSED')}  ${hash}`
  const count = `${violations.length} violation${violations.length === 1 ? '' : 's'}`
  return `${c.red('FAILED')} with ${count}  ${hash}`
}
