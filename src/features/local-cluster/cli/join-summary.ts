/** Formats the progress and the result of `murmur local add`. */
import { escapeText } from '../../../base/escape-text.js'
import { compareNatural } from '../../../base/natural-order.js'
import { formatBytes } from '../../../base/quantity.js'
import { formatShare, getShownShare } from '../../../cli/layout/ownership.js'
import { formatTable } from '../../../cli/layout/table.js'
import type { MovesResponse } from '../../../client/change-schemas.js'
import type { ClusterStatus } from '../../../cluster/reports/status.js'

/** The bytes of rows that the new node has received from one node. */
export interface ReceivedBytes {
  readonly name: string
  readonly bytes: number
}

const BAR_WIDTH = 20

/** Returns a line with the node's streaming progress, if it has reported any. */
export function formatProgress({ moves }: MovesResponse, name: string): string | undefined {
  const stream = moves
    .flatMap(({ stage, copies }) => (stage === 'prepare' ? copies : []))
    .find(({ node }) => node === name)
  if (stream === undefined || stream.ranges === 0) return undefined
  const { fraction, rangesDone, ranges, bytes } = stream
  const bar = '#'.repeat(Math.round(fraction * BAR_WIDTH)).padEnd(BAR_WIDTH, '.')
  return `  [${bar}] ${formatShare(fraction, 0)}, ${rangesDone} of ${ranges} ranges, ${formatBytes(bytes)}`
}

export function formatStreamingEnd(sources: readonly ReceivedBytes[]): string {
  return `  [${'#'.repeat(BAR_WIDTH)}] 100%, ${formatBytes(sumBytes(sources))}`
}

/** Returns a table of each node's ownership before and after the join, and of what it streamed. */
export function formatJoinSummary(
  joiner: string,
  before: ClusterStatus | undefined,
  after: ClusterStatus,
  sources: readonly ReceivedBytes[],
): string[] {
  const listOwners = (status: ClusterStatus | undefined) =>
    (status?.nodes ?? []).filter(({ state, tokens }) => state !== 'left' && tokens > 0)
  const formatOwned = (status: ClusterStatus | undefined, name: string): string => {
    const node = listOwners(status).find((each) => each.name === name)
    return node === undefined ? '-' : formatShare(getShownShare(node))
  }
  const formatStreamed = (name: string): string => {
    const bytes = sumBytes(sources.filter((source) => name === joiner || source.name === name))
    if (bytes === 0) return '-'
    return name === joiner ? `received ${formatBytes(bytes)}` : `${formatBytes(bytes)} to ${joiner}`
  }
  const names = new Set([...listOwners(before), ...listOwners(after)].map(({ name }) => name))
  const rows = [...names]
    .sort(compareNatural)
    .map((name) => [
      escapeText(name),
      formatOwned(before, name),
      formatOwned(after, name),
      formatStreamed(name),
    ])
  return formatTable([['Node', 'Owned before', 'Owns now', 'Streamed'], ...rows])
}

function sumBytes(sources: readonly ReceivedBytes[]): number {
  return sources.reduce((sum, { bytes }) => sum + bytes, 0)
}
