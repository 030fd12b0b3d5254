/** The drawings of chapter 17. */
import { renderSvgFrame } from '../../../simulations/lessons/plot.ts'
import {
  arrow,
  BLUE,
  box,
  dashedLine,
  GREEN,
  label,
  node,
  ORANGE,
  type Point,
} from '../../course/figures/shapes.ts'

export function drawOvertaking(): string {
  return renderSvgFrame('n1 sends 3 and then 4, but the 3 arrives last', 400, 140, [
    node([20, 32], 'n1'),
    node([20, 108], 'n2'),
    dashedLine([40, 32], [396, 32]),
    dashedLine([40, 108], [396, 108]),
    label([376, 16], 'time'),
    label([84, 16], 'load=3'),
    arrow([84, 32], [330, 106], { series: ORANGE }),
    label([330, 124], 'takes 3'),
    label([170, 16], 'load=4'),
    arrow([170, 32], [200, 106]),
    label([200, 124], 'takes 4'),
  ])
}

export function drawRumor(): string {
  const count = 8
  const place = (index: number, round: number): Point => [88 + index * 42, 20 + round * 68]
  const rows = [0, 1, 2, 3].flatMap((round) => {
    const spacing = count / 2 ** round
    const nodes = Array.from({ length: count }, (_, i) => {
      const isInformed = i % spacing === 0
      const shape = node(place(i, round), `n${i + 1}`, isInformed ? BLUE : undefined)
      if (!isInformed || spacing === 1) return shape
      const [x, y] = place(i, round)
      const [toX, toY] = place(i + spacing / 2, round + 1)
      return shape + arrow([x + 4, y + 17], [toX - 6, toY - 19])
    })
    return [label([32, place(0, round)[1]], round === 0 ? 'start' : `round ${round}`), ...nodes]
  })
  return renderSvgFrame(
    'With luck, a rumor reaches 2, 4 and then 8 nodes in three rounds',
    400,
    244,
    rows,
  )
}

export function drawAntiEntropy(): string {
  const facts = [
    { name: 'n1/load', left: 7, right: 5 },
    { name: 'n2/zone', left: 1, right: 1 },
    { name: 'n4/load', left: 2, right: 3 },
  ]
  const rows = facts.flatMap(({ name, left, right }, i) => {
    const y = 48 + i * 36
    const direction = Math.sign(left - right)
    return [
      box([78, y], [150, 28], `${name}, version ${left}`, left > right ? GREEN : undefined),
      box([322, y], [150, 28], `${name}, version ${right}`, right > left ? GREEN : undefined),
      direction === 0
        ? label([200, y], 'equal')
        : arrow([200 - 40 * direction, y], [200 + 40 * direction, y], { series: GREEN }),
    ]
  })
  return renderSvgFrame('Two nodes compare versions, and each sends its newer facts', 400, 140, [
    label([78, 14], 'n1 has'),
    label([322, 14], 'n4 has'),
    ...rows,
  ])
}
