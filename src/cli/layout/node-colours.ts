/** The colours of the nodes in every picture of the ring: in a terminal, on the dashboard and in the README. */
import { compareNatural } from '../../base/text/natural-order.ts'

/** Paul Tol's light scheme: distinct for colour-blind readers, and made for dark labels. */
export const NODE_COLOURS: readonly string[] = [
  '#77aadd',
  '#ee8866',
  '#eedd88',
  '#44bb99',
  '#ffaabb',
  '#99ddff',
  '#aaaa00',
  '#bbcc33',
]

/** The index of each node's colour, by host ID. */
export type NodeColours = ReadonlyMap<string, number>

interface ColouredNode {
  readonly hostId: string
  readonly name: string
  readonly state: string
}

/**
 * Gives each new node a colour. Other nodes keep theirs, so that a range changes its colour only if
 * it changes its owner.
 *
 * A colour follows from the node's position among all names, those of departed nodes included, so a
 * view that is opened after a departure shows the same colours. A node gives that colour up only if
 * another node has it, and some colour is unused.
 */
export function assignColours(
  previous: NodeColours,
  nodes: readonly ColouredNode[],
  departed: readonly Pick<ColouredNode, 'name'>[] = [],
): NodeColours {
  const names = [...new Set([...nodes, ...departed].map(({ name }) => name))].sort(compareNatural)
  const preferred = new Map(names.map((name, i) => [name, i % NODE_COLOURS.length]))
  const present = nodes
    .filter(({ state }) => state !== 'left')
    .sort((a, b) => compareNatural(a.name, b.name))
  const colours = new Map(previous)
  const unused = new Set(NODE_COLOURS.keys())
  for (const { hostId } of present) unused.delete(previous.get(hostId) ?? -1)
  const displaced: ColouredNode[] = []
  for (const node of present.filter(({ hostId }) => !previous.has(hostId))) {
    const colour = preferred.get(node.name) ?? 0
    colours.set(node.hostId, colour)
    if (!unused.delete(colour)) displaced.push(node)
  }
  for (const colour of unused) {
    const node = displaced.shift()
    if (node !== undefined) colours.set(node.hostId, colour)
  }
  return colours
}
