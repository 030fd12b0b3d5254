/** The two kinds of figures of Parts II and III: lanes with bands, and curves. */
import type { Millis } from '../../../src/base/machine.ts'
import { svgRect, svgElement, svgText } from '../../../src/features/common/core/markup/svg.ts'
import {
  renderLessonPlot,
  renderSvgFrame,
  type Axis,
  type Plot,
  type Series,
} from '../../../simulations/lessons/plot.ts'
import type { Subject } from '../chapter.ts'
import type { Cluster } from '../given/cluster.ts'
import type { NodeEvent } from '../given/node.ts'

/** Runs the code of a chapter, and returns an SVG. Keyed by chapter number. */
export type Figures = Readonly<
  Record<number, (subject: Subject, seed: number) => string | Promise<string>>
>

/** A lane is in this state from this time on; undefined leaves it empty. */
export interface Turn {
  readonly at: number
  readonly state: string | undefined
  readonly label?: string
}

export interface Lanes {
  readonly title: string
  readonly states: readonly string[]
  /** The series of each state, if their order would give a misleading colour. */
  readonly series?: readonly number[]
  readonly lanes: readonly (readonly [name: string, turns: readonly Turn[]])[]
  readonly to: number
  /** The label of the axis, or the names of its columns, each of width 1. */
  readonly axis: string | readonly string[]
  readonly marks?: Plot['marks']
}

const WIDTH = 460
const LEFT = 62
const RIGHT = 16
const LANE = 24
const LETTER = 7.5
const MIDDLE = { 'text-anchor': 'middle' }

export function lanes({ title, states, series, lanes: all, to, axis, marks = [] }: Lanes): string {
  const x = (at: number): number =>
    Math.round(LEFT + (Math.min(to, Math.max(0, at)) / to) * (WIDTH - LEFT - RIGHT))
  const top = marks.length > 0 ? 50 : 32
  const bottom = top + all.length * LANE
  const look = (state: string): Record<string, string | number> => ({
    class: `f${series?.[states.indexOf(state)] ?? states.indexOf(state)}`,
    'fill-opacity': 0.45,
  })
  const used = states.filter((state) =>
    all.some(([, turns]) => turns.some((turn) => turn.state === state)),
  )
  const keys = used.map((state, i) => {
    const left = 6 + used.slice(0, i).reduce((sum, { length }) => sum + 38 + length * LETTER, 0)
    return svgRect(left, 6, 14, 12, look(state)) + svgText(left + 19, 17, state)
  })
  const bands = all.flatMap(([name, turns], lane) => {
    const y = top + lane * LANE
    const drawn = turns.flatMap(({ at, state, label = '' }, i) => {
      const from = x(at)
      const until = x(turns[i + 1]?.at ?? to)
      if (state === undefined || until === from) return []
      const band = svgRect(from, y, Math.max(1, until - from - 1), LANE - 4, look(state))
      const fits = label !== '' && label.length * LETTER <= until - from
      return [band, ...(fits ? [svgText((from + until) / 2, y + 15, label, MIDDLE)] : [])]
    })
    return [svgText(LEFT - 6, y + 15, name, { 'text-anchor': 'end' }), ...drawn]
  })
  const uprights = marks.map(({ x: at, label }) => {
    const line = { x1: x(at), y1: top - 6, x2: x(at), y2: bottom, class: 'axis' }
    return (
      svgElement('line', { ...line, 'stroke-dasharray': '3 3' }) +
      svgText(x(at) - 2, top - 9, label)
    )
  })
  const below =
    typeof axis === 'string'
      ? [
          ...axisTo(axis, to)
            .ticks.filter((at) => at <= to)
            .map((at) => svgText(x(at), bottom + 14, String(at), MIDDLE)),
          svgText(x(to / 2), bottom + 34, axis, MIDDLE),
        ]
      : axis.map((name, i) => svgText(x(i + 0.5), bottom + 14, name, MIDDLE))
  const height = bottom + (typeof axis === 'string' ? 40 : 20)
  return renderSvgFrame(title, WIDTH, height, [...keys, ...bands, ...uprights, ...below])
}

/** Returns an axis from 0, with at most six round steps. */
function axisTo(label: string, most: number): Axis {
  const steps = [0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000]
  const step = steps.find((each) => each * 6 >= most) ?? Math.ceil(most / 6)
  const count = Math.max(1, Math.ceil(most / step))
  return {
    label,
    from: 0,
    to: count * step,
    ticks: Array.from({ length: count + 1 }, (_, i) => i * step),
  }
}

export function curves(
  title: string,
  [across, up]: readonly [string, string],
  series: readonly Series[],
  marks: Plot['marks'] = [],
): string {
  const points = series.flatMap((each) => each.points).filter(([, y]) => y < Infinity)
  const x = axisTo(across, Math.max(0, ...points.map(([at]) => at)))
  const y = axisTo(up, Math.max(0, ...points.map(([, value]) => value)))
  return renderLessonPlot({ title, x, y, series, marks })
}

/** Combines figures into one, from top to bottom. */
export function stacked(title: string, figures: readonly string[]): string {
  let top = 0
  const groups = figures.map((figure) => {
    const content = figure.slice(figure.indexOf('</style>') + 8, figure.lastIndexOf('</svg>'))
    const group = `<g transform="translate(0 ${top})">${content}</g>`
    top += Number(/viewBox="0 0 \d+ (\d+)"/.exec(figure)?.[1]) + 16
    return group
  })
  return renderSvgFrame(title, WIDTH, top - 16, groups)
}

/** The cumulative number of these times, second by second. */
export function counted(name: string, times: readonly Millis[], from: Millis, to: Millis): Series {
  const points = times
    .toSorted((a, b) => a - b)
    .map((at, i) => [(at - from) / 1000, i + 1] as const)
  return { name, as: 'steps', points: [[0, 0], ...points, [(to - from) / 1000, points.length]] }
}

/** Converts a node's events to state changes, in seconds since `from`. `first` is the initial state. */
export function turnsOf(
  { told }: Cluster,
  name: string,
  from: Millis,
  first: Omit<Turn, 'at'>,
  turnOf: (event: NodeEvent) => Omit<Turn, 'at'> | undefined,
): Turn[] {
  const turns = told.flatMap(({ at, by, event }) => {
    const turn = by === name ? turnOf(event) : undefined
    return turn === undefined ? [] : [{ ...turn, at: (at - from) / 1000 }]
  })
  return [{ ...first, at: -Infinity }, ...turns]
}

/** When a node leads, and with which fencing token. */
export function reigns(nodes: Cluster, name: string, word: string): Turn[] {
  return turnsOf(nodes, name, 0, { state: undefined }, (event) => {
    if (event.kind === 'leads') return { state: 'leads', label: `${word} ${event.token}` }
    return event.kind === 'stops' ? { state: undefined } : undefined
  })
}
