/**
 * Fits `status` to the terminal. Columns are dropped one by one. If height is short, healthy nodes
 * are dropped first, so dead nodes and the summary line remain. Piped output is not fitted: scripts
 * get nodetool's table.
 */
import type { ClusterStatus, NodeStatus } from '../../cluster/reports/status.js'
import type { Output } from '../command-context.js'
import { clip, visibleLength, wrap } from '../terminal/clip.js'
import { listedNodes, nodeTable, statusLines, summaryLine, type StatusLook } from './status.js'

export function statusFor(
  { terminal, columns }: Pick<Output, 'terminal' | 'columns'>,
  status: ClusterStatus,
  look: StatusLook,
): string[] {
  return terminal ? statusWithin(status, look, columns) : statusLines(status, look)
}

/** Formats the status within the given width and, optionally, height. */
export function statusWithin(
  status: ClusterStatus,
  look: StatusLook,
  columns: number,
  rows = Infinity,
): string[] {
  const whole = narrowed(look, columns, (each) => statusLines(status, each).slice(0, -1))
  const last = wrap(summaryLine(status, look), columns)
  if (whole.length + last.length <= rows) return [...whole, ...last]
  return [...worstFirst(status, look, columns, rows - last.length - 1), '', ...last]
}

/** Successively narrower layouts. The host ID goes first, as `status -r --json` has it too. */
const LESS: readonly Pick<StatusLook, 'short' | 'without'>[] = [
  {},
  { short: true },
  { without: ['Host ID'] },
  { without: ['Host ID', 'Tokens'] },
  { without: ['Host ID', 'Tokens', 'Load'] },
]

function narrowed(
  look: StatusLook,
  columns: number,
  draw: (look: StatusLook) => readonly string[],
): string[] {
  let lines: string[] = []
  for (const less of LESS) {
    lines = draw({ ...look, ...less }).map((line) => line.trimEnd())
    if (lines.every((line) => visibleLength(line) <= columns)) return lines
  }
  return lines.map((line) => clip(line, columns))
}

/** Formats one table for all datacenters, with a line that counts the nodes that do not fit. */
function worstFirst(
  status: ClusterStatus,
  look: StatusLook,
  columns: number,
  rows: number,
): string[] {
  const nodes = listedNodes(status, look).sort((a, b) => rank(a) - rank(b))
  const fit = nodes.length < rows ? nodes.length : Math.max(rows - 2, 0)
  const [shown, hidden] = [nodes.slice(0, fit), nodes.slice(fit)]
  const datacenters = new Set(nodes.map(({ dc }) => dc)).size > 1
  const table = narrowed({ ...look, datacenters }, columns, (each) => nodeTable(shown, each))
  return hidden.length === 0
    ? table
    : [...table, clip(`and ${hidden.length} more: ${countsOf(hidden)}`, columns)]
}

/** A sort key that puts the nodes that need attention first. */
export function rank({ liveness, state }: NodeStatus): number {
  return liveness === 'down' ? 0 : liveness === 'suspect' ? 1 : state !== 'normal' ? 2 : 3
}

/** For example `3 down, 90 up`. */
function countsOf(nodes: readonly NodeStatus[]): string {
  const count = (liveness: string): number =>
    nodes.filter((node) => node.liveness === liveness).length
  return ['down', 'suspect', 'up']
    .filter((liveness) => count(liveness) > 0)
    .map((liveness) => `${count(liveness)} ${liveness}`)
    .join(', ')
}
