/**
 * The HTML report of a sweep: the distributions as plots and tables, and the command that
 * reproduces the sweep.
 */
import { formatCount } from '../../../src/base/text/quantity.ts'
import { renderCard } from '../../../src/features/common/core/markup/html.ts'
import { escapeXml } from '../../../src/features/common/core/markup/svg.ts'
import { DEFAULT_VARIANT } from '../../protocols/configurations.ts'
import { formatMeasureValue } from '../../scenarios/measures/labels.ts'
import { describeSweepConditions } from '../conditions.ts'
import type { FigureOptions } from '../options.ts'
import { formatParameterValue, getParameterLabel } from '../parameters.ts'
import type { SimulationPlan } from '../plan.ts'
import type { VariantResult } from '../run-plan.ts'
import { describeLeaders } from '../sweep/leaders.ts'
import type { Sweep, SweepOutcome } from '../sweep/plan.ts'
import {
  describeUnfinished,
  describeGroup,
  describeSweepAnswer,
  describeSweepPublications,
  isEverNonZero,
  listMeasured,
  selectMeasures,
  MEAN_HEADERS,
  formatMeanCells,
} from '../sweep/sweep-text.ts'
import { describeResult, getGroupMeasure, type RunGroup } from '../sweep/tally.ts'
import { labelFirstPlot } from './figure-options.ts'
import {
  renderConditions,
  renderPlotCard,
  renderFactList,
  renderInputs,
  renderReportHtml,
  renderTableRow,
  renderWideTable,
  type ReportHead,
} from './html.ts'
import { renderReplay } from './replay.ts'
import { createSweepPlots } from './sweep-drawings.ts'

/** What the runs of a sweep yield besides their measures. */
export interface SweepDetails {
  readonly warnings?: readonly string[]
  /** Set if each protocol has run only once. */
  readonly results?: readonly VariantResult[] | undefined
}

export function renderSweepReport(
  plan: SimulationPlan,
  sweep: Sweep,
  outcome: SweepOutcome,
  { warnings = [], results }: SweepDetails = {},
  figureOptions: FigureOptions = {},
): string {
  const { command, seeds } = sweep
  const { groups, runs, failures } = outcome
  const { name } = plan.scenario
  const conditions = describeSweepConditions(sweep)
  const { answer, tone } = judgeSweep(plan, sweep, outcome)
  const head = {
    title: `${name}, seeds ${seeds.text}`,
    question: plan.question,
    answer: [...answer, ...warnings],
    tone: tone === 'ok' && warnings.length > 0 ? 'warn' : tone,
  }
  const options = plan.options.map(([key, value]): [string, string] => {
    const values = new Set(groups.flatMap(({ varied }) => varied[key] ?? []))
    const texts = (values.size === 0 ? [value] : [...values]).map((each) =>
      formatParameterValue(key, each),
    )
    return [getParameterLabel(key), texts.join(', ')]
  })
  const facts = [['seeds', seeds.text], ['runs', String(runs)], ...options] as const
  const failed = failures.map(
    ({ what, repeat }) => `<li>${escapeXml(what)}<br><code>${escapeXml(repeat)}</code></li>`,
  )
  const replay = renderReplay(plan, results)
  return renderReportHtml(head, [
    results === undefined ? '' : replay,
    renderCard('This sweep', renderFactList(facts, command)),
    renderInputs(plan.inputs),
    failed.length === 0 ? '' : renderCard('Failed runs', `<ul>${failed.join('')}</ul>`),
    ...labelFirstPlot(createSweepPlots(plan, sweep, groups), figureOptions).map((each) =>
      renderPlotCard(each, conditions),
    ),
    renderCard(
      'All measurements',
      renderConditions(conditions) +
        describeSweepPublications(sweep)
          .map((text) => `<p class="soft">${text}</p>`)
          .join('') +
        groups.map(renderGroupTable).join(''),
    ),
    results === undefined ? replay : '',
  ])
}

/** Failed runs and lost data come before the answer. Only a sweep without any problem is green. */
function judgeSweep(
  plan: SimulationPlan,
  sweep: Sweep,
  outcome: SweepOutcome,
): Pick<ReportHead, 'answer' | 'tone'> {
  const { groups, runs, planned, failures } = outcome
  const verdict = `${plan.scenario.name}: ${formatOutcome(outcome)}`
  const [measure] = selectMeasures(plan, sweep, groups)
  // With two measures on the axes, the best value of one says nothing about the trade-off.
  const isRanked = measure !== undefined && sweep.against === undefined && runs === planned
  const hasLoss = isEverNonZero('ringLostQuorumPercent', groups)
  const answer = [
    ...(hasLoss ? [describeWorstLoss(groups)] : []),
    ...(isRanked ? describeLeaders(measure, groups) : []),
    ...describeSweepAnswer(plan, sweep, outcome),
  ]
  if (failures.length > 0 || runs < planned)
    return { answer: [verdict, ...answer], tone: failures.length > 0 || hasLoss ? 'bad' : 'warn' }
  if (hasLoss) return { answer, tone: 'bad' }
  const isUnfinished = selectMeasures(plan, sweep, groups).some((name) =>
    groups.some(({ unfinished }) => name in unfinished),
  )
  return {
    answer: [...(answer.length === 0 ? [verdict] : answer), describePassedChecks(sweep)],
    tone: isUnfinished ? 'warn' : 'ok',
  }
}

function describeWorstLoss(groups: readonly RunGroup[]): string {
  const [lost, lostQuorum] = ['ringLostPercent', 'ringLostQuorumPercent'].map((name) =>
    formatMeasureValue(
      Math.max(...groups.map(({ spreads }) => spreads[name]?.most ?? 0)),
      'percent of data',
    ),
  )
  return `Data was lost: in a run, up to ${lostQuorum} lost its quorum, and up to ${lost} all its replicas.`
}

function formatOutcome({ runs, planned, failures }: SweepOutcome): string {
  if (runs < planned) return `stopped after ${runs} of ${planned} runs`
  return failures.length > 0
    ? `some of ${runs} runs failed`
    : `${formatCount(runs, 'run')} finished`
}

/** Only the default protocol's invariants are checked, and the last one only in a whole run. */
function describePassedChecks({ variants, combinations, seeds, scope }: Sweep): string {
  const { name } = DEFAULT_VARIANT
  if (!variants.includes(DEFAULT_VARIANT))
    return `No invariants were checked: only ${name} with the sweep's own settings has checks.`
  const passed = `Invariant checks of ${name}: all ${combinations.length * seeds.count} runs passed.`
  return scope === 'all'
    ? passed
    : `${passed} A run that ended early did not check that all nodes agree at the end.`
}

function renderGroupTable(group: RunGroup): string {
  const heads = [
    ...MEAN_HEADERS,
    'median',
    'p95',
    'worst',
    ...(group.theory ? ['theory'] : []),
  ].map((each) => `<th scope="col" class="number">${each}</th>`)
  const rows = listMeasured([group]).flatMap((name) => {
    const { unit } = getGroupMeasure(name, [group])
    const description = describeResult(name, [group])
    const distribution = group.spreads[name]
    const unfinished = describeUnfinished(group, name)
    if (unfinished !== undefined) return [renderTableRow(escapeXml(description), [unfinished])]
    if (distribution === undefined) return []
    const cells = [distribution.median, distribution.p95, distribution.worst].map((value) =>
      formatMeasureValue(value, unit),
    )
    if (group.theory) cells.push(formatMeasureValue(group.theory[name], unit))
    return [
      renderTableRow(escapeXml(description), [...formatMeanCells(distribution, unit), ...cells]),
    ]
  })
  const table = `<table><tr><th></th>${heads.join('')}</tr>${rows.join('')}</table>`
  const label = escapeXml(describeGroup(group, true))
  return `<details><summary>${label}</summary>${renderWideTable(table)}</details>`
}
