/** Formats the progress and the result of `murmur local add`. */
import { formatBytes } from '../../../base/text/quantity.ts'
import {
  formatProgressBar,
  listOwnershipRows,
  OWNERSHIP_HEADINGS,
} from '../../../cli/layout/range-movement.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import type { ClusterStatus } from '../../../reports/status.ts'

/** The bytes of rows that the new node has received from one node. */
export interface ReceivedBytes {
  readonly name: string
  readonly bytes: number
}

export function formatStreamingEnd(sources: readonly ReceivedBytes[]): string {
  return `${formatProgressBar(1)}, ${formatBytes(sumBytes(sources))}`
}

/** Returns a table of each node's ownership before and after the join, and of what it streamed. */
export function formatJoinSummary(
  joiner: string,
  before: ClusterStatus | undefined,
  after: ClusterStatus,
  sources: readonly ReceivedBytes[],
): string[] {
  const formatStreamed = (name: string): string => {
    const bytes = sumBytes(sources.filter((source) => name === joiner || source.name === name))
    if (bytes === 0) return '-'
    return name === joiner ? `received ${formatBytes(bytes)}` : `${formatBytes(bytes)} to ${joiner}`
  }
  const rows = listOwnershipRows(before, after).map((row) => [...row, formatStreamed(row[0])])
  return formatTable([[...OWNERSHIP_HEADINGS, 'Streamed'], ...rows])
}

function sumBytes(sources: readonly ReceivedBytes[]): number {
  return sources.reduce((sum, { bytes }) => sum + bytes, 0)
}
