/** The node table of `murmur top`: one line per node in the selected order, as many as fit. */
import type { ClusterStatus, NodeStatus } from '../../cluster/reports/status.js'
import type { Colours } from '../command-context.js'
import { natural } from '../../base/natural.js'
import { phiText } from './phi.js'
import { rank } from './fitted-status.js'
import { loadText, painted, stateLetters } from './status.js'
import { trimmedLines } from './table.js'

type Order = (a: NodeStatus, b: NodeStatus) => number

const byName: Order = (a, b) => natural(a.name, b.name) || natural(a.hostId, b.hostId)
/** Sorts by descending value, with unknown values last. */
const falling =
  (of: (node: NodeStatus) => number | null): Order =>
  (a, b) =>
    (of(b) ?? -1) - (of(a) ?? -1)

/** The sort orders, by the key that selects each. */
export const ORDERS = {
  s: { name: 'state', compare: (a, b) => rank(a) - rank(b) },
  n: { name: 'name', compare: byName },
  o: { name: 'owns', compare: falling(({ owns }) => owns) },
  l: { name: 'load', compare: falling(({ load }) => load) },
  p: { name: 'phi', compare: falling(({ phi }) => phi) },
} as const satisfies Readonly<Record<string, { readonly name: string; readonly compare: Order }>>

export type OrderKey = keyof typeof ORDERS

export interface NodesLook {
  readonly order: OrderKey
  readonly isReversed: boolean
  /** The number of nodes scrolled past. */
  readonly skipped: number
  /** An extra note for each node, by host ID. */
  readonly notes: ReadonlyMap<string, string>
}

/** Returns the nodes that have not left the ring. */
export function present({ nodes }: ClusterStatus): NodeStatus[] {
  return nodes.filter(({ state }) => state !== 'left')
}

/**
 * Returns at most `rows` lines, including the heading and, if not all nodes fit, a line with the
 * scroll position.
 */
export function nodeLines(
  status: ClusterStatus,
  look: NodesLook,
  rows: number,
  colours: Colours,
): string[] {
  const { compare } = ORDERS[look.order]
  const sorted = present(status).sort((a, b) => compare(a, b) || byName(a, b))
  if (look.isReversed) sorted.reverse()
  const fits = sorted.length < rows
  const room = fits ? sorted.length : Math.max(rows - 2, 1)
  // Nodes may have left since the user scrolled, so clamp the offset.
  const from = fits ? 0 : Math.min(look.skipped, sorted.length - 1)
  const shown = sorted.slice(from, from + room)
  const places = placesOf(sorted)
  const isSpread = places.size > 0
  const cells = shown.map((node) => [
    stateLetters(node),
    node.name,
    node.owns === null ? '?' : `${(node.owns * 100).toFixed(1)}%`,
    loadText(node.load),
    phiText(node.phi),
    ...(isSpread ? [places.get(node.hostId) ?? ''] : []),
    look.notes.get(node.hostId) ?? '',
  ])
  const head = ['--', 'Node', 'Owns', 'Load', 'Phi', ...(isSpread ? ['Location'] : [])]
  const [titles = '', ...lines] = trimmedLines([head, ...cells])
  return [
    colours.dim(titles),
    ...lines.map((line) => painted(line, colours)),
    ...(fits
      ? []
      : [colours.dim(`${from + 1} to ${from + shown.length} of ${sorted.length} nodes`)]),
  ]
}

/**
 * Returns each node's datacenter and rack by host ID, omitting whichever is the same for all nodes.
 */
function placesOf(nodes: readonly NodeStatus[]): ReadonlyMap<string, string> {
  const several = (of: (node: NodeStatus) => string): boolean => new Set(nodes.map(of)).size > 1
  const [dcs, racks] = [several(({ dc }) => dc), several(({ rack }) => rack)]
  if (!dcs && !racks) return new Map()
  return new Map(
    nodes.map(({ hostId, dc, rack }) => {
      return [hostId, [...(dcs ? [dc] : []), ...(racks ? [rack] : [])].join(' ')]
    }),
  )
}
