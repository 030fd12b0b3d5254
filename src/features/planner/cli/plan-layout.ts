/**
 * The text output of `murmur plan`: tables, the ring drawn as a strip, and warnings last, so that
 * they are noticed.
 */
import { getOwnership } from '../../../ring/ownership.ts'
import { summarizePlan, type DataSizes, formatFlowAmounts } from '../core/plan-report.ts'
import { formatMemberLocation } from '../core/plan-diagram.ts'
import type { Placement } from '../../../ring/placement.ts'
import { describeReplication } from '../../../ring/replication.ts'
import { formatDataShare } from '../../common/core/markup/svg.ts'
import type { PlacementWarning } from '../../../ring/warnings.ts'
import type { RangeRow } from './plan-json.ts'
import { renderStrip } from '../../../cli/layout/strip.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import { describeAssumption, hasInventedTokens, type Assumption } from '../core/assumptions.ts'
import type { ReportedPlan } from '../core/reported-plan.ts'

/** Nodes and flows (the transfers between two nodes) beyond this number are only counted. */
const MAX_TABLE_ROWS = 40

export function formatRangeReplicas(ranges: readonly RangeRow[]): string {
  const rows = ranges.map(({ token, replicas }) => [token, replicas.join(' ')])
  return joinLines(formatTable([['Token', 'Replicas'], ...rows]))
}

/** @param plan a plan without changes */
export function formatOwnership(plan: ReportedPlan, columns: number): string {
  const { after: placement, imbalance, assumptions = [] } = plan
  const { primary } = getOwnership(placement)
  const { members } = placement.ring
  const primaryShares = new Map(members.map(({ id }, i) => [id, primary[i] ?? 0]))
  const rows = plan.nodes.map(({ member, after }) => [
    member.id,
    formatMemberLocation(member),
    String(after?.tokens ?? 0),
    formatDataShare(primaryShares.get(member.id) ?? 0),
    formatDataShare(after?.effective ?? 0),
  ])
  const ownsHeading = hasInventedTokens(assumptions) ? 'Owns (assumed)' : 'Owns (effective)'
  const table = formatCappedTable(
    [['Node', 'Location', 'Tokens', 'Primary', ownsHeading], ...rows],
    'nodes',
  )
  const balance =
    imbalance === null
      ? ''
      : ` The fullest node owns ${imbalance.after.toFixed(3)} times its fair share.`
  return [
    `${describeReplication(placement.replication)}, ${members.length} nodes.${balance}`,
    formatAssumptions(assumptions),
    table,
    formatStrip(placement, columns),
    formatWarnings(plan.warnings),
  ].join('\n')
}

export function formatPlan(
  plan: ReportedPlan,
  title: string,
  columns: number,
  sizes?: DataSizes,
): string {
  const nodes = plan.nodes.map(({ member, before, after, receives, sends }) => [
    member.id,
    formatMemberLocation(member),
    String((after ?? before)?.tokens ?? 0),
    before === undefined ? '-' : formatDataShare(before.effective),
    after === undefined ? '-' : formatDataShare(after.effective),
    receives > 0 ? formatDataShare(receives) : '',
    sends > 0 ? formatDataShare(sends) : '',
  ])
  const headers = ['Node', 'Location', 'Tokens', 'Owns now', 'Owns after', 'Receives', 'Sends']
  return [
    `${title}. ${summarizePlan(plan, sizes)}`,
    formatAssumptions(plan.assumptions),
    `${formatCappedTable([headers, ...nodes], 'nodes')}${formatReplicationNote(plan)}\n`,
    ...formatFlows(plan, sizes),
    formatStrip(plan.after, columns),
    formatWarnings(plan.warnings),
  ].join('\n')
}

function formatReplicationNote({ before, after }: ReportedPlan): string {
  const replications = new Set([before, after].map((each) => describeReplication(each.replication)))
  return `Owns: share of all keys, with ${[...replications].join(', then ')}.`
}

function formatFlows(plan: ReportedPlan, sizes?: DataSizes): string[] {
  if (plan.flows.length === 0) return []
  const rows = plan.flows.map((flow) => [
    flow.from?.id ?? 'no source',
    flow.to.id,
    ...formatFlowAmounts(flow, plan, sizes),
  ])
  const headers = ['From', 'To', 'Share of data', 'Ranges', ...(sizes ? ['Bytes'] : [])]
  return [formatCappedTable([headers, ...rows], 'streams')]
}

function formatStrip({ ring }: Placement, columns: number): string {
  return joinLines(renderStrip(ring, columns))
}

export function formatAssumptions(assumptions: readonly Assumption[] = []): string {
  return joinLines(assumptions.map((each) => `Assumed: ${describeAssumption(each)}`))
}

export function formatWarnings(warnings: readonly PlacementWarning[]): string {
  return warnings.map(({ says: message }) => `Warning: ${message}.\n`).join('')
}

function formatCappedTable(rows: readonly (readonly string[])[], itemName: string): string {
  const shown = rows.slice(0, MAX_TABLE_ROWS + 1)
  const hidden = rows.length - shown.length
  return joinLines(formatTable(shown)) + (hidden > 0 ? `and ${hidden} more ${itemName}\n` : '')
}

function joinLines(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('')
}
