/** The colours of the nodes in every picture of the ring: in a terminal, on the dashboard and in the README. */
import { compareNatural } from '../../base/natural-order.js'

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
 * Gives each new node the least used colour. Other nodes keep theirs, so that a range changes its
 * colour only if it changes its owner.
 */
export function assignColours(previous: NodeColours, nodes: readonly ColouredNode[]): NodeColours {
  const present = nodes
    .filter(({ state }) => state !== 'left')
    .sort((a, b) => compareNatural(a.name, b.name))
  const uses = Array.from(
    { length: NODE_COLOURS.length },
    (_, colour) => present.filter(({ hostId }) => previous.get(hostId) === colour).length,
  )
  const colours = new Map(previous)
  for (const { hostId } of present.filter((node) => !previous.has(node.hostId))) {
    const fewest = Math.min(...uses)
    const colour = uses.indexOf(fewest)
    uses[colour] = fewest + 1
    colours.set(hostId, colour)
  }
  return colours
}
