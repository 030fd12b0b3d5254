/** The drawings of chapter 24: the requests in each member's view, as time passes. */
import { renderSvgFrame } from '../../../simulations/lessons/plot.ts'
import { BLUE, box, dashedLine, GREEN, label, ORANGE } from '../../course/figures/shapes.ts'

/** The horizontal positions at which a member hears of n6, and then of n7. */
type Lane = readonly [first: number, second?: number]

const END = 396
const WINDOW_Y = 142

function renderSpan(from: number, to: number, y: number, text: string, series?: number): string {
  return box([(from + to) / 2, y], [to - from - 2, 24], text, series)
}

function renderViews(lanes: readonly Lane[]): string[] {
  const views = lanes.flatMap(([first, second], i) => {
    const y = 44 + i * 30
    return [
      label([14, y], `n${i + 1}`),
      renderSpan(first, second ?? END, y, 'n6 in', BLUE),
      ...(second === undefined ? [] : [renderSpan(second, END, y, 'n6 in, n7 in', GREEN)]),
    ]
  })
  return [label([2, 12], 'views over time', { 'text-anchor': 'start' }), ...views]
}

function renderProposal(x: number, text: string): string {
  return dashedLine([x, 24], [x, 156]) + label([END, 12], text, { 'text-anchor': 'end' })
}

export function drawWindow(): string {
  return renderSvgFrame(
    'A second request restarts the window. A member proposes when the views have been equal for all of it',
    400,
    182,
    [
      ...renderViews([
        [34, 196],
        [56, 166],
        [84, 226],
      ]),
      renderSpan(84, 166, WINDOW_Y, 'equal', BLUE),
      label([125, 168], 'too briefly'),
      renderSpan(226, 368, WINDOW_Y, 'equal', GREEN),
      label([297, 168], 'for a whole window'),
      renderProposal(368, 'propose'),
    ],
  )
}

export function drawDeadline(): string {
  const start = (window: number): number => 34 + window * 67
  return renderSvgFrame(
    'n3 never hears of n7, so n1 proposes at the deadline, five windows after the first request',
    400,
    182,
    [
      ...renderViews([[34, 96], [48, 112], [68]]),
      ...[0, 1, 2, 3, 4].map((i) =>
        renderSpan(start(i), start(i + 1), WINDOW_Y, String(i + 1), ORANGE),
      ),
      label([200, 168], 'windows since n1 heard the first request'),
      renderProposal(start(5), 'deadline: propose anyway'),
    ],
  )
}
