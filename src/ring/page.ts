/**
 * Renders a topology plan as a short summary, or as an HTML page with the ring diagram, the
 * transfers and the warnings.
 */
import { formatBytes, formatSeconds } from '../base/quantity.js'
import { htmlPage, section } from './html.js'
import type { Flow, NodePlan, Plan } from './plan.js'
import { drawApart, whereOf } from './picture.js'
import { escape, percent } from './svg.js'

/** The data size and streaming rate, used to convert ring fractions to bytes and durations. */
export interface Sizes {
  /** The total data size in bytes, before replication. */
  readonly data: number
  /** The bytes per second that one node can receive. */
  readonly rate: number
}

/** Summarizes the data moved and the resulting balance in two sentences. */
export function summaryOf(plan: Plan, sizes?: Sizes): string {
  const { imbalance, moved, after } = plan
  const now = `The fullest node owns ${imbalance.after.toFixed(3)} times its rack's mean`
  const even = `${now} (${imbalance.before.toFixed(3)} before).`
  const ranges = plan.transfers.length + plan.refills.length
  if (ranges === 0) return `Nothing moves. ${even}`
  const part = percent(moved / Math.max(after.width, 1))
  const bytes =
    sizes === undefined
      ? ''
      : `, ${formatBytes(moved * sizes.data)}, about ${formatSeconds(secondsOf(plan, sizes))}`
  const why =
    plan.refills.length === 0
      ? ''
      : ': the remaining replicas stream the writes that they may have missed'
  return `${part} of all data moves${bytes}, in ${ranges} ranges${why}. ${even}`
}

/** Nodes stream in parallel, so the node that receives the most data determines the duration. */
export function secondsOf(plan: Plan, { data, rate }: Sizes): number {
  return plan.nodes.reduce((most, { receives }) => Math.max(most, (receives * data) / rate), 0)
}

/** Further flows are only counted. */
const MOST_FLOWS = 100

export function pageOf(plan: Plan, title: string, sizes?: Sizes): string {
  const style = `
  .picture { display: flex; flex-wrap: wrap; align-items: flex-start }
  .picture svg { flex: 1 1 320px; min-width: 0; height: auto }
`
  const body = `<header class="card headline">
<h1>${escape(title)}</h1>
<p>${escape(summaryOf(plan, sizes))}</p>
</header>
${warningsList(plan)}
<div class="card picture">
${drawApart(plan).join('')}</div>
${flowTable(plan, sizes)}
${nodeTable(plan.nodes)}`
  return htmlPage(title, style, body)
}

function warningsList({ warnings }: Plan): string {
  if (warnings.length === 0) return ''
  const items = warnings.map(({ says }) => `<li>${escape(says)}</li>`).join('\n')
  return `<section class="card headline warn">\n<h2>Before you do this</h2>\n<ul>\n${items}\n</ul>\n</section>`
}

function flowTable({ flows, after }: Plan, sizes?: Sizes): string {
  if (flows.length === 0) return ''
  const rows = flows.slice(0, MOST_FLOWS).map((flow) => flowRow(flow, after.width, sizes))
  const hidden = flows.length - rows.length
  const rest = hidden > 0 ? `<p>and ${hidden} smaller transfers</p>` : ''
  const bytes = sizes === undefined ? [] : ['bytes']
  const heads = tableRow('th', ['from', 'to'], ['of all data', 'ranges', ...bytes])
  return section('What moves', table([heads, ...rows]) + rest)
}

function flowRow({ from, to, share, ranges }: Flow, copies: number, sizes?: Sizes): string {
  const bytes = sizes === undefined ? [] : [formatBytes(share * sizes.data)]
  const part = percent(share / Math.max(copies, 1))
  return tableRow('td', [from?.id ?? 'none', to.id], [part, String(ranges), ...bytes])
}

function nodeTable(nodes: readonly NodePlan[]): string {
  const numbers = ['tokens', 'owns before', 'owns after', 'receives', 'sends']
  const rows = nodes.map(({ member, before, after, receives, sends }) => {
    const moving = [receives, sends].map((share) => (share > 0 ? share : undefined))
    const shares = [before?.effective, after?.effective, ...moving]
    const cells = shares.map((share) => (share === undefined ? '' : percent(share)))
    const tokens = String((after ?? before)?.tokens ?? 0)
    return tableRow('td', [member.id, whereOf(member)], [tokens, ...cells])
  })
  const all = [tableRow('th', ['node', 'where'], numbers), ...rows]
  return section('Nodes', table(all))
}

/** Wraps the rows in a table that scrolls horizontally on narrow screens. */
function table(rows: readonly string[]): string {
  return `<div class="wide">\n<table>\n${rows.join('\n')}\n</table>\n</div>`
}

function tableRow(cell: 'td' | 'th', texts: readonly string[], numbers: readonly string[]): string {
  const left = texts.map((one) => `<${cell}>${escape(one)}</${cell}>`)
  const right = numbers.map((one) => `<${cell} class="number">${escape(one)}</${cell}>`)
  return `<tr>${[...left, ...right].join('')}</tr>`
}
