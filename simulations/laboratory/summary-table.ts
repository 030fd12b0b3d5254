/**
 * Formats the outcome of a simulation as text: measurements, a comparison of protocols, and the
 * command that reproduces it.
 */
import { measureWords, comparedIn, figureText } from '../measures/words.js'
import { formatPaddedTable } from '../../src/cli/layout/table.js'
import type { Colours } from '../../src/cli/command-context.js'
import { wrap } from '../../src/cli/terminal/clip.js'
import { describeConclusion, describeTradeOffs } from './conclusion.js'
import type { SimulateJson } from './outcome.js'
import type { RehearsalPlan } from './plan.js'
import type { Arm } from './rehearsal.js'

export function summaryText(
  plan: RehearsalPlan,
  arms: readonly Arm[],
  outcome: SimulateJson,
  colours: Colours,
): string {
  const lines = [
    `${colours.bold(plan.scenario.name)}: ${plan.asks}`,
    colours.dim(circumstances(plan, arms)),
    '',
    ...figureLines(arms),
    ...(arms.length > 1 ? ['', ...comparisonLines(arms, colours)] : []),
    ...(arms.length > 1 ? ['', ...legendLines(arms).map(colours.dim)] : []),
    '',
    ...(outcome.measures['complete'] === true ? conclusionLines(plan, arms) : []),
    verdictLine(outcome, colours),
    `repeat with: ${plan.command}`,
  ]
  return lines.map((line) => `${line.trimEnd()}\n`).join('')
}

function circumstances(plan: RehearsalPlan, arms: readonly Arm[]): string {
  const options = plan.options.map(([name, value]) => `${name} ${value}`)
  const seconds = ((arms[0]?.measured.until ?? 0) / 1000).toFixed(0)
  return [
    ...options,
    `seed ${plan.seed}`,
    `profile ${plan.profile}`,
    `${seconds} simulated seconds`,
  ].join(', ')
}

function figureLines(arms: readonly Arm[]): string[] {
  const summary = arms[0]?.measured.summary ?? {}
  const rows = Object.entries(measureWords).flatMap(([key, { words, unit }]) =>
    summary[key] === undefined ? [] : [[words, figureText(summary[key], unit)]],
  )
  return formatPaddedTable(rows).map((line) => `  ${line}`)
}

function comparisonLines(arms: readonly Arm[], colours: Colours): string[] {
  const columns = comparedIn(arms.map(({ measured }) => measured.summary))
  const head = ['', ...columns.map(([, short]) => short)]
  const rows = arms.map(({ configuration, measured }) => [
    configuration.name,
    ...columns.map(([key]) =>
      figureText(measured.summary[key], measureWords[key]?.unit ?? 'count'),
    ),
  ])
  const [first = '', ...rest] = formatPaddedTable([head, ...rows])
  return [colours.dim(first), ...rest].map((line) => `  ${line}`)
}

function legendLines(arms: readonly Arm[]): string[] {
  const rows = arms.map(({ configuration }) => [configuration.name, configuration.says])
  return formatPaddedTable(rows).map((line) => `  ${line.trimEnd()}`)
}

/** Fixed, so that the output of a run is the same on every terminal. */
const PARAGRAPH_COLUMNS = 80

/** Compares murmur with the first other protocol, which is plain SWIM by default. */
function conclusionLines({ figure }: RehearsalPlan, [ours, other]: readonly Arm[]): string[] {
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

function verdictLine(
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
