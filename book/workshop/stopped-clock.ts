/** Draws the clock of chapter 19, which stops during an isolation, and two deadlines on it. */
import { renderSvgFrame } from '../../simulations/lessons/plot.ts'
import { svgElement, svgText } from '../../src/features/common/core/markup/svg.ts'

/** Real time and the detector's clock, both in seconds since the last message. */
type Point = readonly [real: number, clock: number]

const WIDTH = 400
const HEIGHT = 250
const SMALL = { 'font-size': 13 }
const CENTRED = { ...SMALL, 'text-anchor': 'middle' }
const DOTTED = { class: 'axis', fill: 'none', 'stroke-dasharray': '2 3', 'stroke-opacity': 0.6 }

const x = (real: number): number => 44 + real * 12.5
const y = (clock: number): number => 204 - clock * 25

function trace(...points: readonly Point[]): string {
  return `M${points.map(([real, clock]) => `${x(real)} ${y(clock)}`).join('L')}`
}

/** Leads from a deadline to the clock's line, and from there down to the real time. */
function renderDeadline([real, clock]: Point, series: number): string[] {
  return [
    svgElement('path', { d: trace([0, clock], [real, clock], [real, 0]), ...DOTTED }),
    svgElement('circle', { cx: x(real), cy: y(clock), r: 4, class: `f${series}` }),
  ]
}

export function drawStoppedClock(): string {
  const silent = trace([0, 0], [3, 3], [23, 3], [26.5, 6.5])
  const resumed = trace([11, 3], [14.5, 6.5])
  const clockTicks = [
    [2, 'A  2'],
    [3, '3'],
    [5, 'B  5'],
  ] as const
  return renderSvgFrame('Deadlines on a clock that stops, and their real times', WIDTH, HEIGHT, [
    svgText(2, 16, "the detector's clock, s", SMALL),
    svgText(x(14), HEIGHT - 6, 'real time since the last message, s', CENTRED),
    svgElement('path', { d: trace([0, 7], [0, 0], [28, 0]), class: 'axis', fill: 'none' }),
    ...[0, 2, 8, 13, 23, 25].map((real) => svgText(x(real), y(0) + 17, String(real), CENTRED)),
    ...clockTicks.map(([clock, label]) =>
      svgText(x(0) - 6, y(clock) + 4, label, { ...SMALL, 'text-anchor': 'end' }),
    ),
    svgElement('path', { d: silent, class: 'line s0' }),
    svgElement('path', { d: resumed, class: 'line s1', 'stroke-dasharray': '6 4' }),
    ...renderDeadline([2, 2], 0),
    ...renderDeadline([25, 5], 0),
    svgElement('path', { d: trace([13, 5], [13, 0]), ...DOTTED }),
    svgElement('circle', { cx: x(13), cy: y(5), r: 4, class: 'f1' }),
    svgElement('path', { d: trace([8, 0], [8, 0.7]), class: 'line s1' }),
    svgText(x(7.6), y(0.95), 'messages return', CENTRED),
    svgText(x(18.6), y(3) + 17, 'stopped for 20 s', CENTRED),
    svgText(x(13.6), y(6.8), 'with messages', CENTRED),
    svgText(x(28), y(6.8), 'without', { ...SMALL, 'text-anchor': 'end' }),
  ])
}
