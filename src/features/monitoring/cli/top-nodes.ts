/** The node table of `murmur top`: one line per node in the selected order, as many as fit. */
import type { ClusterStatus, NodeStatus } from '../../../reports/status.ts'
import type { Colours } from '../../../cli/command-context.ts'
import { compareNatural } from '../../../base/text/natural-order.ts'
import { formatShare, getShownShare } from '../../../cli/layout/ownership.ts'
import { formatPhi } from '../../../cli/layout/phi.ts'
import { attentionRank } from '../../../cli/layout/fitted-status.ts'
import { formatLoad, colourStateLetters, formatStateLetters } from '../../../cli/layout/status.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import { formatMillis } from '../../../cli/layout/time.ts'

type NodeComparator = (a: NodeStatus, b: NodeStatus) => number

const byName: NodeComparator = (a, b) =>
  compareNatural(a.name, b.name) || compareNatural(a.hostId, b.hostId)
/** Sorts by descending value, with unknown values last. */
const descendingBy =
  (select: (node: NodeStatus) => number | null): NodeComparator =>
  (a, b) =>
    (select(b) ?? -1) - (select(a) ?? -1)

/** The sort orders, by the key that selects each. */
export const SORT_ORDERS = {
  s: { name: 'state', compare: (a, b) => attentionRank(a) - attentionRank(b) },
  n: { name: 'name', compare: byName },
  o: { name: 'owns', compare: descendingBy(getShownShare) },
  l: { name: 'load', compare: descendingBy(({ load }) => load) },
  p: { name: 'phi', compare: descendingBy(({ phi }) => phi) },
} as const satisfies Readonly<
  Record<string, { readonly name: string; readonly compare: NodeComparator }>
>

export type SortKey = keyof typeof SORT_ORDERS

export interface NodeTableOptions {
  readonly order: SortKey
  readonly isReversed: boolean
  /** The number of nodes scrolled past. */
  readonly scrollOffset: number
  /** An extra note for each node, by host ID. */
  readonly notes: ReadonlyMap<string, string>
}

/** Returns the nodes that have not left the ring. */
export function listPresentNodes({ nodes }: ClusterStatus): NodeStatus[] {
  return nodes.filter(({ state, applicationHost }) => state !== 'left' && !applicationHost)
}

/**
 * Returns at most `rows` lines, including the heading and, if not all nodes fit, a line with the
 * scroll position.
 */
export function formatTopNodes(
  status: ClusterStatus,
  options: NodeTableOptions,
  rows: number,
  colours: Colours,
): string[] {
  const { compare } = SORT_ORDERS[options.order]
  const sorted = listPresentNodes(status).sort((a, b) => compare(a, b) || byName(a, b))
  if (options.isReversed) sorted.reverse()
  const fits = sorted.length < rows
  const capacity = fits ? sorted.length : Math.max(rows - 2, 1)
  // Nodes may have left since the user scrolled, so clamp the offset.
  const from = fits ? 0 : Math.min(options.scrollOffset, sorted.length - 1)
  const shown = sorted.slice(from, from + capacity)
  const locations = formatLocations(sorted)
  const showLocation = locations.size > 0
  const showRate = sorted.some(({ requestRate }) => requestRate !== undefined)
  const cells = shown.map((node) => [
    formatStateLetters(node),
    node.name,
    formatShare(getShownShare(node)),
    formatLoad(node.load),
    ...(showRate ? [String(node.requestRate ?? '')] : []),
    formatMillis(node.rtt),
    formatPhi(node.phi),
    ...(showLocation ? [locations.get(node.hostId) ?? ''] : []),
    options.notes.get(node.hostId) ?? '',
  ])
  const head = [
    '--',
    'Node',
    'Owns',
    'Load',
    ...(showRate ? ['Req/s'] : []),
    'RTT',
    'Phi',
    ...(showLocation ? ['Location'] : []),
  ]
  const [titles = '', ...lines] = formatTable([head, ...cells])
  return [
    colours.dim(titles),
    ...lines.map((line) => colourStateLetters(line, colours)),
    ...(fits
      ? []
      : [colours.dim(`${from + 1} to ${from + shown.length} of ${sorted.length} nodes`)]),
  ]
}

/**
 * Returns each node's datacenter and rack by host ID, omitting whichever is the same for all nodes.
 */
function formatLocations(nodes: readonly NodeStatus[]): ReadonlyMap<string, string> {
  const differs = (select: (node: NodeStatus) => string): boolean =>
    new Set(nodes.map(select)).size > 1
  const dcs = differs(({ dc }) => dc)
  const racks = differs(({ rack }) => rack)
  if (!dcs && !racks) return new Map()
  return new Map(
    nodes.map(({ hostId, dc, rack }) => {
      return [hostId, [...(dcs ? [dc] : []), ...(racks ? [rack] : [])].join(' ')]
    }),
  )
}
