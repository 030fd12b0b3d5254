/** HTML building blocks of a report. */
import { renderHtmlPage, renderCard } from '../../../src/features/common/core/markup/html.js'
import { escapeXml } from '../../../src/features/common/core/markup/svg.js'
import { formatCsvLine } from '../series.js'
import type { Drawing } from './drawing.js'
import { createPageScript } from './page-script.js'

export type Tone = 'ok' | 'warn' | 'bad'

export interface ReportHead {
  readonly title: string
  /** The outcome in a few words. */
  readonly heading: string
  /** The question that the simulation answers. */
  readonly question: string
  readonly tone: Tone
}

/** Returns a self-contained page. */
export function renderReportHtml(
  { title, heading, question, tone }: ReportHead,
  sections: readonly string[],
): string {
  const style = `
  .plot { overflow-x: auto }
  .plot svg { display: block; width: 100%; min-width: 520px; height: auto }
  .tools { display: flex; flex-wrap: wrap; gap: 4px 16px; padding-top: 8px; font-size: 13px }
  .tools > * { color: var(--accent); background: none; border: 0; padding: 4px 0; font: inherit;
    cursor: pointer; text-decoration: underline; text-underline-offset: 3px }
  .film { display: flex; flex-wrap: wrap; gap: 8px 16px; align-items: center; padding-bottom: 8px }
  .film + .plot svg { min-width: 0; max-width: 820px; margin: auto }
  .film + .plot.single svg { max-width: 420px }
  .film input { flex: 1 1 180px; min-width: 0; accent-color: var(--accent) }
  .film button { min-width: 72px }
  .film :is(button, select) { font: inherit; color: var(--ink); background: var(--field);
    border: 1px solid var(--line); border-radius: 8px; padding: 4px 12px; max-width: 100% }
`
  const body = `<header class="card headline ${tone}">
<p class="soft">A simulation by Murmuration</p>
<h1>${escapeXml(heading)}</h1>
<p>${escapeXml(question.charAt(0).toUpperCase() + question.slice(1))}</p>
</header>
${sections.filter((each) => each !== '').join('\n')}
<script>${createPageScript()}</script>`
  return renderHtmlPage(title, style, body)
}

/**
 * Renders a card with a plot and its download links.
 * @param controls HTML to place above the plot
 */
export function renderPlotCard({ title, caption, svg, data }: Drawing, controls = ''): string {
  const figcaption = `<figcaption>${escapeXml(caption)}</figcaption>`
  const figure = `<figure>${controls}<div class="plot">${svg}</div>${figcaption}${renderDownloadLinks(title, data)}</figure>`
  return renderCard(title, figure)
}

function renderDownloadLinks(title: string, data: Drawing['data']): string {
  const [first] = data
  if (first === undefined) return ''
  const file = title.toLowerCase().replaceAll(/[^a-z0-9]+/g, '-')
  const table = [Object.keys(first), ...data.map((row) => Object.values(row))]
    .map(formatCsvLine)
    .join('')
  const link = `data:text/csv;charset=utf-8,${encodeURIComponent(table)}`
  return `<p class="tools"><a download="${file}.csv" href="${link}">Data (CSV)</a><button type="button" data-save="svg">Save as SVG</button><button type="button" data-save="png">Save as PNG</button></p>`
}

/** @param command the command that reproduces the run */
export function renderFactList(
  facts: readonly (readonly [string, string])[],
  command: string,
): string {
  const rows = facts.map(
    ([name, value]) => `<div><dt>${escapeXml(name)}</dt><dd>${escapeXml(value)}</dd></div>`,
  )
  const reproduce = `<p class="soft">Reproduce with: <code>${escapeXml(command)}</code></p>`
  return `<dl class="facts">${rows.join('')}</dl>${reproduce}`
}

/** @param head the row header, as HTML */
export function renderTableRow(head: string, cells: readonly string[]): string {
  const data = cells.map((cell) => `<td class="number">${escapeXml(cell)}</td>`)
  return `<tr><th scope="row">${head}</th>${data.join('')}</tr>`
}
