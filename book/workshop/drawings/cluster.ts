/** The drawing of the introduction: four things that the reader's cluster will do. */
import { renderSvgFrame } from '../../../simulations/lessons/plot.ts'
import { arc, arrow, box, centredAt, label, node, onCircle } from '../../course/figures/shapes.ts'
import type { Point } from '../../course/figures/shapes.ts'

const PANEL_WIDTH = 230
const PANEL_HEIGHT = 244
const NODE_RADIUS = 76
const RING_RADIUS = 44
/** The owners of the ranges, clockwise. */
const OWNERS = [1, 3, 5, 2, 4, 1, 5, 3, 2, 5, 4, 3, 1, 4, 2]

const locate = (number: number, count = 5): Point => onCircle((number - 1) / count, NODE_RADIUS)

function drawNodes(count: number, down?: number): string[] {
  return Array.from({ length: count }, (_, i) =>
    node(locate(i + 1, count), `n${i + 1}`, i + 1 === down ? undefined : i),
  )
}

function drawGossip(): string[] {
  const send = (from: number, to: number, isLost = false): string =>
    arrow(locate(from), locate(to), { series: from - 1, gap: isLost ? 26 : 20, isLost })
  return [
    send(1, 2),
    send(5, 1),
    send(4, 2),
    send(5, 4),
    send(2, 3, true),
    ...drawNodes(5, 3),
    label([86, 68], 'down', { 'font-style': 'italic' }),
  ]
}

function drawRing(): string[] {
  return OWNERS.map((owner, i) =>
    arc(i / OWNERS.length, (i + 0.92) / OWNERS.length, RING_RADIUS, owner - 1),
  )
}

function drawWrite(): string[] {
  return [
    ...[1, 2, 4].map((to) => arrow([0, 0], locate(to), { series: to - 1, gap: 22 })),
    box([0, 0], [40, 24], 'tea'),
    ...drawNodes(5),
  ]
}

function drawJoin(): string[] {
  return [
    ...[1, 2, 3, 4, 5].map((from) =>
      arrow(locate(from, 6), locate(6, 6), { series: from - 1, gap: 22 }),
    ),
    ...drawNodes(6),
    label([-72, -67], 'new', { 'font-style': 'italic' }),
  ]
}

export function drawCluster(): string {
  const panels = [
    { shapes: drawGossip(), caption: ['Nodes gossip, and', 'notice a failure'] },
    {
      shapes: [...drawRing(), label([0, 0], 'keys'), ...drawNodes(5)],
      caption: ['A ring divides', 'the keys among them'],
    },
    { shapes: drawWrite(), caption: ['Each row is stored', 'on three nodes'] },
    { shapes: drawJoin(), caption: ['A node joins, and rows move.', 'No node is in charge'] },
  ]
  return renderSvgFrame(
    'Your cluster: nodes gossip and notice a failure, a ring divides the keys, each row is stored on three nodes, and rows move to a node that joins',
    2 * PANEL_WIDTH,
    2 * PANEL_HEIGHT - 10,
    panels.map(({ shapes, caption }, i) =>
      centredAt(
        [PANEL_WIDTH * ((i % 2) + 0.5), PANEL_HEIGHT * Math.floor(i / 2) + 96],
        [...shapes, ...caption.map((line, row) => label([0, 108 + 18 * row], line))],
      ),
    ),
  )
}
