/**
 * Formats the outcome of a simulation as text: the answer, the measurements behind it, and the
 * command that reproduces it.
 */
import type { ProtocolVariant } from '../configurations.js'
import {
  formatMeasure,
  getCoverageMeasure,
  isUnfinished,
  getColumnHeader,
  getMeasureLabel,
  measureLabels,
} from '../measures/labels.js'
import type { Summary } from '../measures/summary.js'
import { formatPaddedTable } from '../../src/cli/layout/table.js'
import type { Colours } from '../../src/cli/command-context.js'
import { wrap } from '../../src/cli/terminal/clip.js'
import {
  describeConclusion,
  describeTradeOffs,
  describeWinner,
  type Results,
} from './conclusion.js'
import type { SimulateJson } from './outcome.js'
import type { SimulationPlan } from './plan.js'
import type { VariantResult } from './run-plan.js'

/** Later violations are often consequences of the first. `--json` has all of them. */
const MAX_PRINTED_VIOLATIONS = 5

export interface TextStyle {
  readonly colours: Colours
  /** Whether to print every measure, instead of the scenario's main ones. */
  readonly allMeasures: boolean
}

export function formatSummary(
  plan: SimulationPlan,
  variants: readonly VariantResult[],
  outcome: SimulateJson,
  { colours, allMeasures }: TextStyle,
): string {
  const isComplete = outcome.measures['complete'] === true
  const summaries = variants.map(({ measured }) => measured.summary)
  const keys = (
    allMeasures ? Object.keys(measureLabels) : addCoverage(plan.measures, summaries)
  ).filter((key) => summaries.some((summary) => summary[key] !== undefined))
  const lines = [
    ...(isComplete ? [...formatConclusion(plan, variants, colours), ''] : []),
    `${plan.scenario.name}: ${plan.question}`,
    colours.dim(formatRunDetails(plan, variants)),
    '',
    ...(variants.length > 1 && !allMeasures
      ? formatByProtocol(keys, variants, colours)
      : formatByMeasure(keys, variants, colours)),
    ...formatLegend(
      variants.map(({ variant }) => variant),
      colours,
    ),
    '',
    ...(allMeasures ? [] : [colours.dim(MORE_MEASURES_HINT)]),
    ...outcome.violations
      .slice(0, MAX_PRINTED_VIOLATIONS)
      .map(
        ({ at, check, host, what }) => `  ${(at / 1000).toFixed(3)} s, ${check}: ${host} ${what}`,
      ),
    formatVerdict(outcome, colours),
    `repeat with: ${plan.command}`,
  ]
  return lines.map((line) => `${line.trimEnd()}\n`).join('')
}

/** Puts its coverage beside the first measure, and beside any time that a run did not reach. */
function addCoverage(measures: readonly string[], summaries: readonly Summary[]): string[] {
  const keys = measures.flatMap((key, index) => {
    const isShown = index === 0 || summaries.some((summary) => isUnfinished(summary, key))
    return [key, ...(isShown ? [getCoverageMeasure(key) ?? key] : [])]
  })
  return [...new Set(keys)]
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

/** One row per measure, and one column per protocol. */
function formatByMeasure(
  keys: readonly string[],
  variants: readonly VariantResult[],
  colours: Colours,
): string[] {
  const head = ['', ...variants.map(({ variant }) => variant.name)]
  const rows = keys.map((key) => [
    getMeasureLabel(key).description,
    ...variants.map((variant) => formatCell(variant, key)),
  ])
  return variants.length > 1
    ? formatIndentedTable(head, rows, colours)
    : formatPaddedTable(rows).map((line) => `  ${line}`)
}

/** One row per protocol, and one column per measure. */
function formatByProtocol(
  keys: readonly string[],
  variants: readonly VariantResult[],
  colours: Colours,
): string[] {
  const rows = variants.map((variant) => [
    variant.variant.name,
    ...keys.map((key) => formatCell(variant, key)),
  ])
  return formatIndentedTable(['', ...keys.map(getColumnHeader)], rows, colours)
}

function formatCell({ measured }: VariantResult, key: string): string {
  return formatMeasure(measured.summary, key)
}

export function formatIndentedTable(
  head: readonly string[],
  rows: readonly (readonly string[])[],
  colours: Colours,
): string[] {
  const [first = '', ...rest] = formatPaddedTable([head, ...rows])
  return [colours.dim(first), ...rest].map((line) => `  ${line}`)
}

/** Explains the names of the protocols, if there are several. */
export function formatLegend(protocols: readonly ProtocolVariant[], colours: Colours): string[] {
  if (protocols.length < 2) return []
  const descriptions = new Map(
    protocols.map(({ name, swept, description }) => [swept?.family ?? name, description]),
  )
  const rows = formatPaddedTable([...descriptions])
  return ['', ...rows.map((line) => colours.dim(`  ${line.trimEnd()}`))]
}

export const MORE_MEASURES_HINT = '--all-measures prints the other measures.'

/** Fixed, so that the output of a run is the same on every terminal. */
const PARAGRAPH_COLUMNS = 100

/** Formats the answer to the scenario's question, followed by a paragraph for each detail. */
export function formatAnswer(
  sentence: string,
  details: readonly string[],
  colours: Colours,
): string[] {
  return [
    ...wrap(sentence, PARAGRAPH_COLUMNS).map((line) => colours.bold(line)),
    ...details.flatMap((text) => wrap(text, PARAGRAPH_COLUMNS)),
  ]
}

/** Compares murmur with the first other protocol, which is plain SWIM by default. */
function formatConclusion(
  { measures }: SimulationPlan,
  [ours, other]: readonly VariantResult[],
  colours: Colours,
): string[] {
  if (ours === undefined) return []
  const baseline = other && { name: other.variant.name, summary: other.measured.summary }
  const results: Results = { ours: ours.measured.summary, baseline }
  // The trade-offs are those against SWIM's timeouts; other protocols differ for other reasons.
  const tradeOffs = other?.variant.isSwim === true ? describeTradeOffs(results) : []
  const sentences = [
    describeWinner(measures, results) ?? [],
    describeConclusion(measures, results).split('\n'),
  ]
  const [answer = '', ...details] = sentences.flat()
  return formatAnswer(answer, [...details, ...tradeOffs], colours)
}

function formatVerdict(
  { passed, violations, measures, traceHash }: SimulateJson,
  colours: Colours,
): string {
  const hash = `trace ${traceHash}`
  if (measures['complete'] !== true) {
    return `${colours.yellow('STOPPED')} early: the results are partial.  ${hash}`
  }
  if (passed) return `Invariant checks of murmur: ${colours.green('PASSED')}  ${hash}`
  const count = `${violations.length} violation${violations.length === 1 ? '' : 's'}`
  return `Invariant checks of murmur: ${colours.red('FAILED')} with ${count}  ${hash}`
}
