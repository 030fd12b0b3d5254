/**
 * `--report`: a self-contained HTML page with the scenario's question, the verdict, measurements,
 * plots, settings, and the command that reproduces it.
 */
import type { SettingDeclarations } from '../../../src/base/settings.js'
import { gossipSettings } from '../../../src/gossip/settings.js'
import { renderCard } from '../../../src/ring/html.js'
import { escapeXml } from '../../../src/ring/svg.js'
import { comparedIn, figureText, measureWords } from '../../measures/words.js'
import type { SimulateJson } from '../outcome.js'
import type { RehearsalPlan } from '../plan.js'
import type { Arm } from '../rehearsal.js'
import { drawingsOf } from './drawings.js'
import { filmSection } from './film.js'
import { drawn, factsList, pageOf, rowOf, type Tone } from './html.js'

export function reportPage(
  plan: RehearsalPlan,
  arms: readonly Arm[],
  outcome: SimulateJson,
): string {
  const { name } = plan.scenario
  const head = {
    title: `${name}, ${outcome.nodes} nodes, seed ${plan.seed}`,
    heading: `${name}: ${verdict(outcome)}`,
    asks: plan.asks,
    tone: tone(outcome),
  }
  return pageOf(head, [
    circumstances(plan, arms, outcome),
    violationList(outcome),
    ...drawingsOf(plan, arms).map((each) => drawn(each)),
    filmSection(plan, arms),
    renderCard('Figures', figureTable(arms)),
    comparison(arms),
    settingsSection(plan),
  ])
}

function verdict({ passed, violations, measures }: SimulateJson): string {
  if (measures['complete'] !== true) return 'interrupted'
  return passed ? 'passed' : `failed, ${violations.length} violations`
}

function tone({ passed, measures }: SimulateJson): Tone {
  return measures['complete'] !== true ? 'warn' : passed ? 'well' : 'bad'
}

function circumstances(
  plan: RehearsalPlan,
  arms: readonly Arm[],
  { traceHash }: SimulateJson,
): string {
  const seconds = ((arms[0]?.measured.until ?? 0) / 1000).toFixed(0)
  const facts: (readonly [string, string])[] = [
    ...plan.options,
    ['seed', String(plan.seed)],
    ['profile', plan.profile],
    ['simulated time', `${seconds} s`],
    ['trace hash', traceHash],
  ]
  return renderCard('This run', factsList(facts, plan.command))
}

function violationList({ violations }: SimulateJson): string {
  if (violations.length === 0) return ''
  const items = violations.map(
    ({ at, check, host, what }) =>
      `<li>${(at / 1000).toFixed(3)} s, ${escapeXml(host)}, ${escapeXml(check)}: ${escapeXml(what)}</li>`,
  )
  return renderCard('Violations', `<ul>${items.join('')}</ul>`)
}

function figureTable(arms: readonly Arm[]): string {
  const summary = arms[0]?.measured.summary ?? {}
  const rows = Object.entries(measureWords).flatMap(([key, { words, unit }]) =>
    summary[key] === undefined ? [] : [rowOf(escapeXml(words), [figureText(summary[key], unit)])],
  )
  return `<table>${rows.join('')}</table>`
}

function comparison(arms: readonly Arm[]): string {
  if (arms.length < 2) return ''
  const columns = comparedIn(arms.map(({ measured }) => measured.summary))
  const head = columns
    .map(([, short]) => `<th scope="col" class="number">${escapeXml(short)}</th>`)
    .join('')
  const rows = arms.map(({ configuration, measured }) => {
    const { name, says } = configuration
    const cells = columns.map(([key]) =>
      figureText(measured.summary[key], measureWords[key]?.unit ?? 'count'),
    )
    return rowOf(`${escapeXml(name)}<small>${escapeXml(says)}</small>`, cells)
  })
  const table = `<table><tr><th></th>${head}</tr>${rows.join('')}</table>`
  return renderCard('Comparison with other protocols', `<div class="wide">${table}</div>`)
}

function settingsSection({ scenario }: RehearsalPlan): string {
  const { profile, ...changed } = scenario.settings
  const declarations: SettingDeclarations = gossipSettings
  const others = Object.entries(changed).map(
    ([key, value]) => `${declarations[key]?.name ?? key} ${String(value)}`,
  )
  const said = others.length === 0 ? 'all other settings have their defaults' : others.join(', ')
  const { steps } = scenario
  const words = `Profile ${profile}; ${escapeXml(said)}. Steps: ${steps.length}.`
  return renderCard('Settings', `<p>${words} All are described in docs/settings.md.</p>`)
}
