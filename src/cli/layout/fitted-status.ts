/**
 * Fits `status` to the terminal. Columns are dropped one by one. If height is short, healthy nodes
 * are dropped first, so dead nodes and the summary line remain. Piped output is not fitted: scripts
 * get nodetool's columns first.
 */
import type { ClusterStatus, NodeStatus } from '../../reports/status.ts'
import type { Output } from '../command-context.ts'
import { clip, visibleLength, wrap } from '../terminal/clip.ts'
import {
  selectNodes,
  formatNodeTable,
  formatStatus,
  formatStatusFooter,
  formatStatusTables,
  type StatusOptions,
} from './status.ts'
import { getReplicaLiveness } from '../../base/store-status.ts'

export function formatStatusForOutput(
  { terminal, columns }: Pick<Output, 'terminal' | 'columns'>,
  status: ClusterStatus,
  options: StatusOptions,
): string[] {
  return terminal ? formatFittedStatus(status, options, columns) : formatStatus(status, options)
}

/** Formats the status within the given width and, optionally, height. */
export function formatFittedStatus(
  status: ClusterStatus,
  options: StatusOptions,
  columns: number,
  rows = Infinity,
): string[] {
  const tables = fitToWidth(options, columns, (each) => formatStatusTables(status, each))
  const last = formatStatusFooter(status, options).flatMap((line) => wrap(line, columns))
  if (tables.length + 1 + last.length <= rows) return [...tables, '', ...last]
  return [...formatWorstNodesFirst(status, options, columns, rows - last.length - 1), '', ...last]
}

/** Successively narrower layouts. The host ID goes first, as `status --json` has it too. */
const NARROWING_STEPS: readonly Pick<
  StatusOptions,
  'shortHostIds' | 'hiddenColumns' | 'secondLabel'
>[] = [
  {},
  { shortHostIds: true },
  { hiddenColumns: ['Host ID'] },
  { hiddenColumns: ['Host ID', 'Tokens'] },
  { hiddenColumns: ['Host ID', 'Tokens', 'Load'] },
  { hiddenColumns: ['Host ID', 'Tokens', 'Load'], secondLabel: 'hidden' },
]

function fitToWidth(
  options: StatusOptions,
  columns: number,
  draw: (options: StatusOptions) => readonly string[],
): string[] {
  let lines: string[] = []
  for (const step of NARROWING_STEPS) {
    lines = draw({ ...options, secondLabel: 'beside', ...step }).map((line) => line.trimEnd())
    if (lines.every((line) => visibleLength(line) <= columns)) return lines
  }
  return lines.map((line) => clip(line, columns))
}

/** Formats one table for all datacenters, with a line that counts the nodes that do not fit. */
function formatWorstNodesFirst(
  status: ClusterStatus,
  options: StatusOptions,
  columns: number,
  rows: number,
): string[] {
  const nodes = selectNodes(status, options).sort((a, b) => attentionRank(a) - attentionRank(b))
  const fit = nodes.length < rows ? nodes.length : Math.max(rows - 2, 0)
  const shown = nodes.slice(0, fit)
  const hidden = nodes.slice(fit)
  const datacenters = new Set(nodes.map(({ dc }) => dc)).size > 1
  const table = fitToWidth({ ...options, showDatacenters: datacenters }, columns, (each) =>
    formatNodeTable(shown, each),
  )
  return hidden.length === 0
    ? table
    : [...table, clip(`and ${hidden.length} more: ${formatLivenessCounts(hidden)}`, columns)]
}

/** A sort key that puts the nodes that need attention first. */
export function attentionRank(node: NodeStatus): number {
  const liveness = getReplicaLiveness(node)
  if (liveness !== 'up') return liveness === 'down' ? 0 : 1
  return node.state !== 'normal' || node.stalled ? 2 : 3
}

/** For example `3 down, 90 up`. */
function formatLivenessCounts(nodes: readonly NodeStatus[]): string {
  const count = (liveness: string): number =>
    nodes.filter((node) => getReplicaLiveness(node) === liveness).length
  return ['down', 'suspect', 'unknown', 'up']
    .filter((liveness) => count(liveness) > 0)
    .map((liveness) => `${count(liveness)} ${liveness}`)
    .join(', ')
}
