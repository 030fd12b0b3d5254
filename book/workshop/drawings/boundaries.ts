/** The drawings of chapter 22: three adjacent ranges, and the tokens between them. */
import { svgElement } from '../../../src/features/common/core/markup/svg.ts'
import { renderSvgFrame } from '../../../simulations/lessons/plot.ts'
import { arrow, BLUE, box, dashedLine, GREEN, label, ORANGE } from '../../course/figures/shapes.ts'

type Tokens = readonly [ofN7: number, ofN5: number]

const WIDTH = 400
const START: Tokens = [110, 310]

function drawRanges([first, second]: Tokens, y: number): string[] {
  const drawRange = (from: number, to: number, name: string, series: number): string =>
    box([(from + to) / 2, y], [to - from, 28], name, series)
  return [
    drawRange(10, first, 'n7', GREEN),
    drawRange(first, second, 'n5', ORANGE),
    drawRange(second, WIDTH - 10, 'n2', BLUE),
    ...[first, second].map((x) =>
      svgElement('path', { d: `M${x} ${y - 19}v38`, class: 'axis', 'stroke-width': 3 }),
    ),
  ]
}

export function drawBoundaries(): string {
  return renderSvgFrame('A wide range of n5 lies between ranges of n7 and n2', WIDTH, 66, [
    ...drawRanges(START, 44),
    label([START[0], 11], 'token of n7'),
    label([START[1], 11], 'token of n5'),
  ])
}

function drawMove(title: string, [from, to]: Tokens, recipient: string, series: number): string {
  const [first, second] = START
  return renderSvgFrame(title, WIDTH, 122, [
    ...drawRanges(START, 22),
    dashedLine([from, 41], [from, 86]),
    arrow([from, 61], [to, 61], { series }),
    label([to + Math.sign(to - from) * 8, 61], `these keys go to ${recipient}`, {
      'text-anchor': from < to ? 'start' : 'end',
    }),
    ...drawRanges(from === first ? [to, second] : [first, to], 100),
  ])
}

export function drawMoveBack(): string {
  return drawMove('The token of n5 moves back, and n2 grows', [START[1], 250], 'n2', BLUE)
}

export function drawMoveForward(): string {
  return drawMove('The token of n7 moves forward, and n7 grows', [START[0], 170], 'n7', GREEN)
}
