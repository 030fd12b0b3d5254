/**
 * Formats the outcome of a simulation as text: the answer, the measurements behind it, and the
 * command that reproduces it.
 */
import { formatCount } from '../../src/base/text/quantity.ts'
import { MAX_VIOLATIONS } from '../checkers/inspector.ts'
import type { ProtocolVariant } from '../protocols/configurations.ts'
import {
  collectOwnMeasures,
  getMeasure,
  measureDeclarations,
} from '../scenarios/measures/declarations.ts'
import { formatMeasure, isUnfinished } from '../scenarios/measures/labels.ts'
import type { RunScope } from '../scenarios/measures/scope.ts'
import type { Summary } from '../scenarios/measures/summary.ts'
import { formatPaddedTable } from '../../src/cli/layout/table.ts'
import type { Colours } from '../../src/cli/command-context.ts'
import { limitToCommonSpan } from './common-span.ts'
import { describeAnswer } from './conclusion.ts'
import { describeRunConditions } from './conditions.ts'
import type { SimulateJson } from './outcome.ts'
import { listMainMeasures, type SimulationPlan } from './plan.ts'
import type { VariantResult } from './run-plan.ts'
import { formatDefinitions, formatIndentedTable, formatParagraph } from './text-layout.ts'

/** Later violations are often consequences of the first. `--json` has all of them. */
export const MAX_PRINTED_VIOLATIONS = 5

/** A run records only the first violations. */
export function formatViolationCount({ length }: readonly unknown[]): string {
  return `${length < MAX_VIOLATIONS ? '' : 'at least '}${formatCount(length, 'violation')}`
}

export interface TextStyle {
  readonly colours: Colours
  /** Whether to print every measure, instead of the scenario's main ones. */
  readonly allMeasures: boolean
  readonly scope: RunScope
}

export function formatSummary(
  plan: SimulationPlan,
  variants: readonly VariantResult[],
  outcome: SimulateJson,
  style: TextStyle,
): string {
  const { colours, allMeasures } = style
  const seconds = ((variants[0]?.measured.until ?? 0) / 1000).toFixed(0)
  const isComplete = outcome.measures['complete'] === true
  const summaries = variants.map(({ measured }) => measured.summary)
  const keys = (
    allMeasures
      ? Object.keys({ ...measureDeclarations, ...collectOwnMeasures(plan.variants) })
      : addCoverage(listMainMeasures(plan), summaries)
  ).filter((key) => summaries.some((summary) => summary[key] !== undefined))
  const lines = [
    ...(isComplete ? [...formatAnswer(describeAnswer(plan, variants), colours), ''] : []),
    ...formatHeading(plan, `${describeRunConditions(plan)}, ${seconds} simulated seconds`, colours),
    '',
    ...(variants.length > 1 && !allMeasures
      ? formatByProtocol(keys, limitToCommonSpan(variants).results, colours)
      : formatByMeasure(keys, variants, colours)),
    ...formatLegend(
      variants.map(({ variant }) => variant),
      colours,
    ),
    '',
    ...formatMeasuresHint(style),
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
    return [key, ...(isShown ? [getMeasure(key).coverage ?? key] : [])]
  })
  return [...new Set(keys)]
}

/** Names the scenario and its question, and states the conditions of the tables that follow. */
export function formatHeading(
  plan: SimulationPlan,
  conditions: string,
  colours: Colours,
): string[] {
  return [
    ...formatParagraph(`${plan.scenario.name}: ${plan.question}`),
    ...formatParagraph(conditions, 'with ').map((line) => colours.dim(line)),
  ]
}

/** One row per measure, and one column per protocol. */
function formatByMeasure(
  keys: readonly string[],
  variants: readonly VariantResult[],
  colours: Colours,
): string[] {
  const head = ['', ...variants.map(({ variant }) => variant.name)]
  const own = collectOwnMeasures(variants.map(({ variant }) => variant))
  const rows = keys.map((key) => [
    getMeasure(key, own).description,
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
  return formatIndentedTable(['', ...keys.map((key) => getMeasure(key).header)], rows, colours)
}

function formatCell({ measured }: VariantResult, key: string): string {
  return formatMeasure(measured.summary, key)
}

/** Explains the names of the protocols, if there are several. */
export function formatLegend(protocols: readonly ProtocolVariant[], colours: Colours): string[] {
  if (protocols.length < 2) return []
  const descriptions = new Map(
    protocols.map(({ name, swept, description }) => [swept?.family ?? name, description]),
  )
  return ['', ...formatDefinitions([...descriptions]).map((line) => colours.dim(line))]
}

/** Says what the output leaves out. */
export function formatMeasuresHint({ colours, allMeasures, scope }: TextStyle): string[] {
  if (allMeasures) return []
  const hint =
    scope === 'all'
      ? '--all-measures prints the other measures.'
      : 'Each run ended once these measures were known. --all-measures runs to the end, checks ' +
        'that all nodes then agree, and prints the other measures.'
  return formatParagraph(hint).map((line) => colours.dim(line))
}

/** Formats the answer to the scenario's question, followed by a paragraph for each detail. */
export function formatAnswer(
  [sentence = '', ...details]: readonly string[],
  colours: Colours,
): string[] {
  return [
    ...formatParagraph(sentence).map((line) => colours.bold(line)),
    ...details.flatMap((text) => formatParagraph(text)),
  ]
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
  return `Invariant checks of murmur: ${colours.red('FAILED')} with ${formatViolationCount(violations)}  ${hash}`
}
