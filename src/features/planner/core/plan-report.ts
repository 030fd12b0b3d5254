/**
 * Renders a topology plan as a short summary, or as an HTML page with the ring diagram, the
 * transfers and the warnings.
 */
import { formatBytes, formatSeconds } from '../../../base/text/quantity.ts'
import { renderHtmlPage, renderCard } from '../../common/core/markup/html.ts'
import type { Flow, NodePlan } from '../../../ring/plan.ts'
import { drawRingAndLegend, formatMemberLocation } from './plan-diagram.ts'
import { escapeXml, formatDataShare } from '../../common/core/markup/svg.ts'
import { describeAssumption } from './assumptions.ts'
import type { ReportedPlan } from './reported-plan.ts'

/** What a plan says if the size of the data is known. */
export interface DataSizes {
  /** The total data size in bytes, before replication. */
  readonly data: number
  /** How long all its streaming takes. */
  readonly seconds: number
}

/** Summarizes the data moved and the resulting balance in at most two sentences. */
export function summarizePlan(plan: ReportedPlan, sizes?: DataSizes): string {
  const { imbalance, moved, after } = plan
  const balance =
    imbalance === null
      ? ''
      : ` The fullest node owns ${imbalance.after.toFixed(3)} times its fair share (${imbalance.before.toFixed(3)} before).`
  // A refill streams a range between its remaining replicas.
  const ranges = plan.transfers.length + plan.refills.length
  if (ranges === 0) return `Nothing moves.${balance}`
  const percentage = formatDataShare(moved / Math.max(after.width, 1))
  const bytes =
    sizes === undefined
      ? ''
      : `, ${formatBytes(moved * sizes.data)}, about ${formatSeconds(sizes.seconds)}`
  const reason =
    plan.refills.length === 0
      ? ''
      : ': the remaining replicas stream the writes that they may have missed'
  return `${percentage} of all data moves${bytes}, in ${ranges} ranges${reason}.${balance}`
}

/** A flow sums the transfers between two nodes. Further flows are only counted. */
const MAX_LISTED_FLOWS = 100

export function renderPlanPage(plan: ReportedPlan, title: string, sizes?: DataSizes): string {
  const style = `
  .picture { display: flex; flex-wrap: wrap; align-items: flex-start }
  .picture svg { flex: 1 1 320px; min-width: 0; height: auto }
`
  const body = `<header class="card headline">
<h1>${escapeXml(title)}</h1>
<p>${escapeXml(summarizePlan(plan, sizes))}</p>
${renderAssumptions(plan)}</header>
${renderWarnings(plan)}
<div class="card picture">
${drawRingAndLegend(plan).join('')}</div>
${renderFlowTable(plan, sizes)}
${renderNodeTable(plan.nodes)}`
  return renderHtmlPage(title, style, body)
}

function renderAssumptions({ assumptions = [] }: ReportedPlan): string {
  return assumptions
    .map((each) => `<p>Assumed: ${escapeXml(describeAssumption(each))}</p>\n`)
    .join('')
}

function renderWarnings({ warnings }: ReportedPlan): string {
  if (warnings.length === 0) return ''
  const items = warnings.map(({ says: message }) => `<li>${escapeXml(message)}</li>`).join('\n')
  return `<section class="card headline warn">\n<h2>Before you do this</h2>\n<ul>\n${items}\n</ul>\n</section>`
}

function renderFlowTable(plan: ReportedPlan, sizes?: DataSizes): string {
  if (plan.flows.length === 0) return ''
  const rows = plan.flows
    .slice(0, MAX_LISTED_FLOWS)
    .map((flow) =>
      renderTableRow(
        'td',
        [flow.from?.id ?? 'none', flow.to.id],
        formatFlowAmounts(flow, plan, sizes),
      ),
    )
  const hidden = plan.flows.length - rows.length
  const rest = hidden > 0 ? `<p>and ${hidden} smaller transfers</p>` : ''
  const bytes = sizes === undefined ? [] : ['bytes']
  const header = renderTableRow('th', ['from', 'to'], ['of all data', 'ranges', ...bytes])
  return renderCard('What moves', renderTable([header, ...rows]) + rest)
}

/** Returns a flow's share of all data, its number of ranges and, if known, its size. */
export function formatFlowAmounts(
  flow: Flow,
  { after }: ReportedPlan,
  sizes?: DataSizes,
): string[] {
  const bytes = sizes === undefined ? [] : [formatBytes(flow.share * sizes.data)]
  return [formatDataShare(flow.share / Math.max(after.width, 1)), String(flow.ranges), ...bytes]
}

function renderNodeTable(nodes: readonly NodePlan[]): string {
  const numbers = ['tokens', 'owns before', 'owns after', 'receives', 'sends']
  const rows = nodes.map(({ member, before, after, receives, sends }) => {
    const moving = [receives, sends].map((share) => (share > 0 ? share : undefined))
    const shares = [before?.effective, after?.effective, ...moving]
    const cells = shares.map((share) => (share === undefined ? '' : formatDataShare(share)))
    const tokens = String((after ?? before)?.tokens ?? 0)
    return renderTableRow('td', [member.id, formatMemberLocation(member)], [tokens, ...cells])
  })
  const all = [renderTableRow('th', ['node', 'where'], numbers), ...rows]
  return renderCard('Nodes', renderTable(all))
}

/** Wraps the rows in a table that scrolls horizontally on narrow screens. */
function renderTable(rows: readonly string[]): string {
  return `<div class="wide">\n<table>\n${rows.join('\n')}\n</table>\n</div>`
}

function renderTableRow(
  cell: 'td' | 'th',
  texts: readonly string[],
  numbers: readonly string[],
): string {
  const left = texts.map((text) => `<${cell}>${escapeXml(text)}</${cell}>`)
  const right = numbers.map((text) => `<${cell} class="number">${escapeXml(text)}</${cell}>`)
  return `<tr>${[...left, ...right].join('')}</tr>`
}
