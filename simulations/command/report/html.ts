/** HTML building blocks of a report. */
import { renderHtmlPage, renderCard } from '../../../src/features/common/core/markup/html.ts'
import { escapeXml } from '../../../src/features/common/core/markup/svg.ts'
import { formatCsvLine } from '../series.ts'
import { NARROW_PLOT_PX, renderChart, WIDE_PLOT_PX } from './chart.ts'
import type { Drawing } from './drawing.ts'
import { createPageScript } from './page-script.ts'

type Tone = 'ok' | 'warn' | 'bad'

export interface ReportHead {
  readonly title: string
  /** The answer, the most important sentence first. That one is the heading. */
  readonly answer: readonly string[]
  /** The question that the simulation answers. */
  readonly question: string
  readonly tone: Tone
  /** What the page reports on; a simulation by default. */
  readonly source?: string
}

/** Returns a self-contained page. */
export function renderReportHtml(
  {
    title,
    answer: [heading = '', ...details],
    question,
    tone,
    source = 'A simulation by Murmuration',
  }: ReportHead,
  sections: readonly string[],
): string {
  const style = `
  .plot svg { display: block; width: 100%; height: auto }
  .plot .narrow { display: none; max-width: 440px }
  @media (max-width: 680px) { .plot .full { display: none } .plot .narrow { display: block } }
  .scrolls { display: none }
  .unbroken { white-space: nowrap }
  @media (max-width: 680px) {
    .scrolls, .stacked :is(table, tbody, tr, th) { display: block }
    .stacked tr:first-child { display: none }
    .stacked tr { padding: 8px 0; border-top: 1px solid var(--line) }
    .stacked :is(th, td) { padding: 2px 0; border: 0 }
    .stacked th { font-weight: 600 }
    .stacked small { font-weight: 400 }
    .stacked td { display: flex; justify-content: space-between; gap: 16px }
    .stacked td::before { content: attr(data-heading); white-space: normal; text-align: left }
  }
  .tools { display: flex; flex-wrap: wrap; gap: 4px 16px; padding-top: 8px; font-size: 13px }
  .tools > * { color: var(--accent); background: none; border: 0; padding: 4px 0; font: inherit;
    cursor: pointer; text-decoration: underline; text-underline-offset: 3px }
  .film { display: flex; flex-wrap: wrap; gap: 8px; align-items: center; padding-bottom: 8px }
  .film + .plot svg { max-width: 820px; margin: auto }
  .film + .plot.single svg { max-width: 420px }
  .film + .plot .panels { display: grid; gap: 8px 32px; align-items: start;
    grid-template-columns: repeat(auto-fit, minmax(min(100%, 340px), 1fr)) }
  .film + .plot .panels svg { max-width: 460px; margin: 0 auto }
  .film input { flex: 1 1 80px; min-width: 0; accent-color: var(--accent) }
  .film button { min-width: 72px }
  @media (max-width: 680px), (pointer: coarse) { .film :is(button, select, input) { min-height: 44px } }
  .film [data-step] { min-width: 44px }
  .film :is(button, select) { font: inherit; color: var(--ink); background: var(--field);
    border: 1px solid var(--line); border-radius: 8px; padding: 4px 12px; max-width: 100% }
`
  const body = `<header class="card headline ${tone}">
<p class="soft">${escapeXml(source)}: ${escapeXml(question)}</p>
<h1>${renderSentence(heading)}</h1>
${details.map((text) => `<p>${renderSentence(text)}</p>`).join('')}
</header>
${sections.filter((each) => each !== '').join('\n')}
<script>${createPageScript()}</script>`
  return renderHtmlPage(title, style, body)
}

/** A browser would break a number such as 1.5e-7 at its minus sign. */
function renderSentence(text: string): string {
  return escapeXml(text).replaceAll(/[\d.]+e-\d+/g, '<span class="unbroken">$&</span>')
}

/**
 * Renders a card with a plot in two layouts, of which the page shows the one that fits.
 * @param conditions the fixed settings of the experiment
 */
export function renderPlotCard(drawing: Drawing, conditions: string): string {
  const render = (name: string, width: number): string =>
    `<div class="${name}">${renderChart(drawing.chart, width, conditions)}</div>`
  return renderFigureCard(drawing, render('full', WIDE_PLOT_PX) + render('narrow', NARROW_PLOT_PX))
}

/**
 * Renders a card with a picture and its download links.
 * @param controls HTML to place above the picture
 */
export function renderFigureCard(
  { title, caption, data }: Omit<Drawing, 'chart'>,
  picture: string,
  controls = '',
): string {
  const figcaption = caption && `<figcaption>${escapeXml(caption)}</figcaption>`
  const figure = `<figure>${controls}<div class="plot">${picture}</div>${figcaption}${renderDownloadLinks(title, data)}</figure>`
  return renderCard(title, figure)
}

function renderDownloadLinks(title: string, data: Drawing['data']): string {
  const [first] = data
  if (first === undefined) return ''
  const file = title.toLowerCase().replaceAll(/[^\p{L}\p{N}]+/gu, '-')
  const table = [Object.keys(first), ...data.map((row) => Object.values(row))]
    .map(formatCsvLine)
    .join('')
  const link = `data:text/csv;charset=utf-8,${encodeURIComponent(table)}`
  return `<p class="tools"><a download="${file}.csv" href="${link}">Data (CSV)</a><button type="button" data-save="svg">Save as SVG</button><button type="button" data-save="png">Save as PNG</button></p>`
}

/** On a narrow screen, the table scrolls and says so. */
export function renderWideTable(table: string): string {
  return `<div class="wide" tabindex="0">${table}</div><p class="soft scrolls">Scroll sideways for more columns.</p>`
}

/**
 * The buttons and the slider of an animation. A browser must not restore their values when the
 * reader comes back, because the script starts anew.
 */
export function renderPlayerControls(lastFrame: number): string {
  return (
    '<button type="button">Play</button>' +
    `<input type="range" min="0" max="${lastFrame}" value="${lastFrame}" autocomplete="off" aria-label="Time">` +
    '<button type="button" data-step="-1" aria-label="Previous frame">‹</button>' +
    '<button type="button" data-step="1" aria-label="Next frame">›</button>'
  )
}

/** Says what was read from the files that a scenario names; '' if it names none. */
export function renderInputs(inputs: readonly string[] = []): string {
  const paragraphs = inputs.map((text) => `<p>${escapeXml(text)}</p>`)
  return inputs.length === 0 ? '' : renderCard('Input files', paragraphs.join(''))
}

export function renderConditions(conditions: string): string {
  return `<p class="soft">With ${escapeXml(conditions)}.</p>`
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

/**
 * @param head the row header, as HTML
 * @param headings those of the columns, which a `stacked` table repeats in each row on a narrow screen
 */
export function renderTableRow(
  head: string,
  cells: readonly string[],
  headings: readonly string[] = [],
): string {
  const data = cells.map((cell, i) => {
    const heading = headings[i] === undefined ? '' : ` data-heading="${escapeXml(headings[i])}"`
    return `<td class="number"${heading}>${escapeXml(cell)}</td>`
  })
  return `<tr><th scope="row">${head}</th>${data.join('')}</tr>`
}
