/** Formats the progress of a range movement, and how it has changed the ownership of the ring. */
import { escapeText } from '../../base/text/escape-text.ts'
import { compareNatural } from '../../base/text/natural-order.ts'
import { formatBytes } from '../../base/text/quantity.ts'
import type { MovesResponse } from '../../client/api/change-schemas.ts'
import type { ClusterStatus } from '../../reports/status.ts'
import { formatShare, getShownShare } from './ownership.ts'

type OwnerStatus = Pick<ClusterStatus, 'nodes'>

const BAR_WIDTH = 20

/** What one node has received so far. */
export type ReceiverProgress = MovesResponse['moves'][number]['copies'][number]

/** Lists the nodes that are receiving rows. A node that has all of its rows may be missing. */
export function listStreams({ moves }: MovesResponse): ReceiverProgress[] {
  return moves.flatMap(({ stage, copies }) => (stage === 'prepare' ? copies : []))
}

/** Returns a line with the joint progress of the streams, if they have reported any. */
export function formatStreamingProgress(streams: readonly ReceiverProgress[]): string | undefined {
  const sum = (getValue: (stream: ReceiverProgress) => number): number =>
    streams.reduce((total, stream) => total + getValue(stream), 0)
  const ranges = sum((stream) => stream.ranges)
  if (ranges === 0) return undefined
  const fraction = sum((stream) => stream.fraction * stream.ranges) / ranges
  const done = sum(({ rangesDone }) => rangesDone)
  return `${formatProgressBar(fraction)}, ${done} of ${ranges} ranges, ${formatBytes(sum(({ bytes }) => bytes))}`
}

export function formatProgressBar(fraction: number): string {
  const bar = '#'.repeat(Math.round(fraction * BAR_WIDTH)).padEnd(BAR_WIDTH, '.')
  return `  [${bar}] ${formatShare(fraction, 0)}`
}

export const OWNERSHIP_HEADINGS = ['Node', 'Owned before', 'Owns now'] as const

/** Returns a row for each node that owned a part of the ring before a change, or does after it. */
export function listOwnershipRows(
  before: OwnerStatus | undefined,
  after: OwnerStatus,
): [name: string, before: string, after: string][] {
  const old = indexShares(before)
  const now = indexShares(after)
  return [...new Set([...old.keys(), ...now.keys()])]
    .sort(compareNatural)
    .map((name) => [escapeText(name), old.get(name) ?? '-', now.get(name) ?? '-'])
}

function indexShares(status: OwnerStatus | undefined): Map<string, string> {
  const owners = (status?.nodes ?? []).filter(({ state, tokens }) => state !== 'left' && tokens > 0)
  return new Map(owners.map((node) => [node.name, formatShare(getShownShare(node))]))
}
