/**
 * The text output of `murmur plan`: tables, the ring drawn as a strip, and warnings last, so that
 * they are noticed.
 */
import { formatBytes } from '../../../base/quantity.js'
import { getOwnership } from '../../../ring/ownership.js'
import { summarizePlan, type DataSizes } from '../core/plan-report.js'
import { formatMemberLocation } from '../core/plan-diagram.js'
import type { Placement } from '../../../ring/placement.js'
import { comparePlacements, type Plan } from '../../../ring/plan.js'
import { describeReplication } from '../../../ring/replication.js'
import { formatPercent } from '../../../ring/svg.js'
import { findPlacementWarnings, type PlacementWarning } from '../../../ring/warnings.js'
import type { RangeRow } from './plan-json.js'
import { renderStrip } from '../../../cli/layout/strip.js'
import { formatTable } from '../../../cli/layout/table.js'

/** Nodes and flows (the transfers between two nodes) beyond this number are only counted. */
const MAX_TABLE_ROWS = 40

export function formatRangeReplicas(ranges: readonly RangeRow[]): string {
  return formatTableText([
    ['Token', 'Replicas'],
    ...ranges.map(({ token, replicas }) => [token, replicas.join(' ')]),
  ])
}

export function formatOwnership(placement: Placement, columns: number): string {
  const plan = comparePlacements(placement, placement)
  const { primary } = getOwnership(placement)
  const { members } = placement.ring
  const primaryShares = new Map(members.map(({ id }, i) => [id, primary[i] ?? 0]))
  const rows = plan.nodes.map(({ member, after }) => [
    member.id,
    formatMemberLocation(member),
    String(after?.tokens ?? 0),
    formatPercent(primaryShares.get(member.id) ?? 0),
    formatPercent(after?.effective ?? 0),
  ])
  const table = formatCappedTable(
    [['Node', 'Location', 'Tokens', 'Owns', 'Owns (effective)'], ...rows],
    'nodes',
  )
  const balance = `The fullest node owns ${plan.imbalance.after.toFixed(3)} times its rack's mean.`
  const summary = `${describeReplication(placement.replication)}, ${members.length} nodes. ${balance}`
  return [
    summary,
    '',
    table,
    formatStrip(placement, columns),
    formatWarnings(findPlacementWarnings(placement)),
  ].join('\n')
}

export function formatPlan(plan: Plan, title: string, columns: number, sizes?: DataSizes): string {
  const nodes = plan.nodes.map(({ member, before, after, receives, sends }) => [
    member.id,
    formatMemberLocation(member),
    String((after ?? before)?.tokens ?? 0),
    before === undefined ? '-' : formatPercent(before.effective),
    after === undefined ? '-' : formatPercent(after.effective),
    receives > 0 ? formatPercent(receives) : '',
    sends > 0 ? formatPercent(sends) : '',
  ])
  const headers = ['Node', 'Location', 'Tokens', 'Owns now', 'Owns after', 'Receives', 'Sends']
  return [
    `${title}. ${summarizePlan(plan, sizes)}`,
    '',
    formatCappedTable([headers, ...nodes], 'nodes'),
    ...formatFlows(plan, sizes),
    formatStrip(plan.after, columns),
    formatWarnings(plan.warnings),
  ].join('\n')
}

function formatFlows({ flows, after }: Plan, sizes?: DataSizes): string[] {
  if (flows.length === 0) return []
  const rows = flows.map(({ from, to, share, ranges }) => [
    from?.id ?? 'no source',
    to.id,
    formatPercent(share / Math.max(after.width, 1)),
    String(ranges),
    ...(sizes === undefined ? [] : [formatBytes(share * sizes.data)]),
  ])
  const headers = [
    'From',
    'To',
    'Share of data',
    'Ranges',
    ...(sizes === undefined ? [] : ['Bytes']),
  ]
  return [formatCappedTable([headers, ...rows], 'streams')]
}

function formatStrip({ ring }: Placement, columns: number): string {
  const lines = renderStrip(ring, columns, new Map())
  return lines.map((line) => `${line}\n`).join('')
}

function formatWarnings(warnings: readonly PlacementWarning[]): string {
  return warnings.map(({ says: message }) => `Warning: ${message}.\n`).join('')
}

function formatCappedTable(rows: readonly (readonly string[])[], itemName: string): string {
  const shown = rows.slice(0, MAX_TABLE_ROWS + 1)
  const hidden = rows.length - shown.length
  return formatTableText(shown) + (hidden > 0 ? `and ${hidden} more ${itemName}\n` : '')
}

function formatTableText(rows: readonly (readonly string[])[]): string {
  return formatTable(rows)
    .map((line) => `${line}\n`)
    .join('')
}
