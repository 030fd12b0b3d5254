/** The nodes of `murmur top`: a line each, in the order that was asked for, and as many as fit. */
import type { ClusterStatus, NodeStatus } from '../../cluster/reports/status.js'
import type { Colours } from '../command-context.js'
import { natural } from '../../base/natural.js'
import { phiText } from './phi.js'
import { rank } from './fitted-status.js'
import { loadText, painted, stateLetters } from './status.js'
import { trimmedLines } from './table.js'

type Order = (a: NodeStatus, b: NodeStatus) => number

const byName: Order = (a, b) => natural(a.name, b.name) || natural(a.hostId, b.hostId)
/** The greater first; what is not known comes last. */
const falling =
  (of: (node: NodeStatus) => number | null): Order =>
  (a, b) =>
    (of(b) ?? -1) - (of(a) ?? -1)

/** By the key that asks for it. */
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
  /** Nodes that are scrolled past. */
  readonly skipped: number
  /** By host id: what there is to say of it. */
  readonly notes: ReadonlyMap<string, string>
}

/** The nodes that did not leave. */
export function present({ nodes }: ClusterStatus): NodeStatus[] {
  return nodes.filter(({ state }) => state !== 'left')
}

/** At most so many lines, the heading and a last one for those that have no room among them. */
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
  // Nodes may have left since they were scrolled past.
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

/** Datacenter and rack, as far as they differ. */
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
