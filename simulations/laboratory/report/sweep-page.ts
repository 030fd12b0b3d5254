/**
 * The HTML report of a sweep: the distributions as plots and tables, and the command that
 * reproduces the sweep.
 */
import { renderCard } from '../../../src/ring/html.js'
import { escapeXml } from '../../../src/ring/svg.js'
import { figureText, measureWords } from '../../measures/words.js'
import type { RehearsalPlan } from '../plan.js'
import type { Sweep, SweepOutcome } from '../sweep/plan.js'
import { labelOf, MEAN_HEADS, meanCells } from '../sweep/sweep-text.js'
import type { RunGroup } from '../sweep/tally.js'
import { drawn, factsList, pageOf, rowOf } from './html.js'
import { sweepDrawings } from './sweep-drawings.js'

export function sweepPage(
  plan: RehearsalPlan,
  { command, seeds }: Sweep,
  outcome: SweepOutcome,
): string {
  const { groups, runs, planned, failures } = outcome
  const { name } = plan.scenario
  const head = {
    title: `${name}, seeds ${seeds.text}`,
    heading: `${name}: ${outcomeText(outcome)}`,
    asks: plan.asks,
    tone: failures.length > 0 ? 'bad' : runs < planned ? 'warn' : 'well',
  } as const
  const options = plan.options.map(([key, value]): [string, string] => {
    const values = new Set(groups.flatMap(({ varied }) => varied[key] ?? []))
    return [key, values.size === 0 ? value : [...values].join(', ')]
  })
  const facts = [['seeds', seeds.text], ['runs', String(runs)], ...options] as const
  const failed = failures.map(
    ({ what, repeat }) => `<li>${escapeXml(what)}<br><code>${escapeXml(repeat)}</code></li>`,
  )
  return pageOf(head, [
    renderCard('This sweep', factsList(facts, command)),
    failed.length === 0 ? '' : renderCard('Failed runs', `<ul>${failed.join('')}</ul>`),
    ...sweepDrawings(plan, groups).map((each) => drawn(each)),
    renderCard('All measurements', groups.map(figuresOf).join('')),
  ])
}

function outcomeText({ runs, planned, failures }: SweepOutcome): string {
  if (runs < planned) return `stopped after ${runs} of ${planned} runs`
  return failures.length > 0 ? `some of ${runs} runs failed` : `all ${runs} runs passed`
}

function figuresOf(group: RunGroup): string {
  const heads = [...MEAN_HEADS, 'median', 'p95', 'worst'].map(
    (each) => `<th scope="col" class="number">${each}</th>`,
  )
  const rows = Object.entries(measureWords).flatMap(([name, { words, unit }]) => {
    const spread = group.spreads[name]
    if (spread === undefined) return []
    const cells = [spread.median, spread.p95, spread.worst].map((value) => figureText(value, unit))
    return [rowOf(escapeXml(words), [...meanCells(spread, unit), ...cells])]
  })
  const table = `<table><tr><th></th>${heads.join('')}</tr>${rows.join('')}</table>`
  const label = escapeXml(labelOf(group).join(' '))
  return `<details><summary>${label}</summary>${table}</details>`
}
