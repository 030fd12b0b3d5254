/**
 * `--report`: a self-contained HTML page with the scenario's question, its answer, measurements,
 * plots, settings, and the command that reproduces it.
 */
import { at } from '../../../src/base/assert.ts'
import { renderCard } from '../../../src/features/common/core/markup/html.ts'
import { escapeXml } from '../../../src/features/common/core/markup/svg.ts'
import {
  collectOwnMeasures,
  getMeasure,
  measureDeclarations,
} from '../../scenarios/measures/declarations.ts'
import {
  selectComparisonColumns,
  formatMeasure,
  isUnfinished,
} from '../../scenarios/measures/labels.ts'
import { limitToCommonSpan, type CommonSpan } from '../common-span.ts'
import { describeAnswer, describeDataLoss, describePublications } from '../conclusion.ts'
import { listChangedSettings } from '../../engine/scenario.ts'
import { describeRunConditions } from '../conditions.ts'
import type { FigureOptions } from '../options.ts'
import type { SimulateJson } from '../outcome.ts'
import { formatParameterValue, getParameterLabel } from '../parameters.ts'
import type { SimulationPlan } from '../plan.ts'
import { listWarnings, type VariantResult } from '../run-plan.ts'
import { formatViolationCount, MAX_PRINTED_VIOLATIONS } from '../summary-table.ts'
import { createPlots } from './drawings.ts'
import { labelFirstPlot } from './figure-options.ts'
import {
  renderPlotCard,
  renderConditions,
  renderFactList,
  renderInputs,
  renderReportHtml,
  renderTableRow,
  type ReportHead,
} from './html.ts'
import { renderReplay } from './replay.ts'

export function renderReport(
  plan: SimulationPlan,
  results: readonly VariantResult[],
  outcome: SimulateJson,
  options: FigureOptions = {},
): string {
  const { name } = plan.scenario
  const conditions = describeRunConditions(plan)
  const ring = results[0]?.measured.recorded.ring
  const otherMeasures = Object.keys(measureDeclarations).filter(
    (key) => ring === undefined || !plan.measures.includes(key),
  )
  const covered = describePublications(plan.scenario)
    .map((text) => `<p class="soft">${text}</p>`)
    .join('')
  const head = {
    title: `${name}, ${outcome.nodes} nodes, seed ${plan.seed}`,
    question: plan.question,
    ...judgeRun(plan, results, outcome),
  }
  return renderReportHtml(head, [
    renderViolations(outcome),
    renderComparison(limitToCommonSpan(results), conditions, covered),
    renderReplay(plan, results),
    ring === undefined ? '' : renderCard('Results', renderMeasureTable(results, plan.measures)),
    renderInputs(plan.inputs),
    renderRunDetails(plan, results, outcome),
    ...labelFirstPlot(createPlots(plan, results), options).map((each) =>
      renderPlotCard(each, conditions),
    ),
    renderCard('Figures', renderMeasureTable(results, otherMeasures) + covered),
    renderSettings(plan),
  ])
}

/** Violations and lost data come before the answer. Only a run without any problem is green. */
function judgeRun(
  plan: SimulationPlan,
  results: readonly VariantResult[],
  { passed, violations, measures }: SimulateJson,
): Pick<ReportHead, 'answer' | 'tone'> {
  const { name } = plan.scenario
  if (measures['complete'] !== true) return { answer: [`${name}: interrupted`], tone: 'warn' }
  const { summary } = at(results, 0).measured
  const warnings = listWarnings(results.map(({ measured }) => measured))
  const loss = describeDataLoss(summary)
  const answer = [
    ...(passed ? [] : [`${name}: failed, ${formatViolationCount(violations)}`]),
    ...(loss === undefined ? [] : [loss]),
    ...describeAnswer(plan, results).filter((sentence) => sentence !== loss),
    ...warnings,
  ]
  if (!passed || loss !== undefined) return { answer, tone: 'bad' }
  const hasProblem = warnings.length > 0 || plan.measures.some((key) => isUnfinished(summary, key))
  return { answer, tone: hasProblem ? 'warn' : 'ok' }
}

function renderRunDetails(
  plan: SimulationPlan,
  results: readonly VariantResult[],
  { traceHash, violations }: SimulateJson,
): string {
  const seconds = ((results[0]?.measured.until ?? 0) / 1000).toFixed(0)
  const facts: (readonly [string, string])[] = [
    ...plan.options.map(
      ([name, value]) => [getParameterLabel(name), formatParameterValue(name, value)] as const,
    ),
    ['seed', String(plan.seed)],
    ['profile', plan.profile],
    ['simulated time', `${seconds} s`],
    ['invariant violations', formatViolationCount(violations).replace(/ \w+$/, '')],
    ['trace hash', traceHash],
  ]
  return renderCard('This run', renderFactList(facts, plan.command))
}

function renderViolations({ violations }: SimulateJson): string {
  if (violations.length === 0) return ''
  const items = violations.map(
    ({ at, check, host, what }) =>
      `<li>${(at / 1000).toFixed(3)} s, ${escapeXml(host)}, ${escapeXml(check)}: ${escapeXml(what)}</li>`,
  )
  const later = items.splice(MAX_PRINTED_VIOLATIONS).join('')
  const folded = later && `<details><summary>Later violations</summary><ul>${later}</ul></details>`
  return renderCard('Violations', `<ul>${items.join('')}</ul>${folded}`)
}

function renderMeasureTable(results: readonly VariantResult[], keys: readonly string[]): string {
  const summary = results[0]?.measured.summary ?? {}
  const rows = keys.flatMap((key) =>
    summary[key] === undefined
      ? []
      : [renderTableRow(escapeXml(getMeasure(key).description), [formatMeasure(summary, key)])],
  )
  return `<table>${rows.join('')}</table>`
}

function renderComparison(
  { results, note }: CommonSpan,
  conditions: string,
  covered: string,
): string {
  if (results.length < 2) return ''
  const own = collectOwnMeasures(results.map(({ variant }) => variant))
  const columns = [
    ...selectComparisonColumns(results.map(({ measured }) => measured.summary)),
    ...Object.keys(own),
  ]
  const headings = columns.map((key) =>
    key in own ? getMeasure(key, own).description : getMeasure(key).header,
  )
  const head = headings
    .map((heading) => `<th scope="col" class="number">${escapeXml(heading)}</th>`)
    .join('')
  const rows = results.map(({ variant, measured }) => {
    const { name, description } = variant
    const cells = columns.map((key) => formatMeasure(measured.summary, key))
    return renderTableRow(
      `${escapeXml(name)}<small>${escapeXml(description)}</small>`,
      cells,
      headings,
    )
  })
  const table = `<table><tr><th></th>${head}</tr>${rows.join('')}</table>`
  return renderCard(
    'Comparison with other protocols',
    `${renderConditions(conditions)}<div class="wide stacked" tabindex="0">${table}</div>${covered}` +
      (note === undefined ? '' : `<p class="soft">${escapeXml(note)}</p>`),
  )
}

function renderSettings({ scenario }: SimulationPlan): string {
  const { profile } = scenario.settings
  const others = listChangedSettings(scenario).map(
    ([key, value]) => `${key} ${formatParameterValue(key, value)}`,
  )
  const overrides =
    others.length === 0 ? 'all other settings have their defaults' : others.join(', ')
  const description = `Profile ${profile}; ${escapeXml(overrides)}.`
  return renderCard('Settings', `<p>${description} docs/settings.md describes each setting.</p>`)
}
