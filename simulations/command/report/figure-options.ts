/** Gives a chart the labels, ranges and scales that the user has chosen for the main plot. */
import * as Plot from '@observablehq/plot'
import { escapeText } from '../../../src/base/text/escape-text.ts'
import { formatCount } from '../../../src/base/text/quantity.ts'
import { CommandFailure, usageError } from '../../../src/cli/failure.ts'
import type { AxisRange, AxisScale, FigureOptions } from '../options.ts'
import { createDocument } from './chart.ts'
import type { Chart, Drawing } from './drawing.ts'

type Axis = 'x' | 'y'

const CUT_OFF_NOTE = 'What lies outside the axes is cut off.'
/** Keeps a marker whole at either end of a range. */
const INSET_PX = 6

/** The first plot of a report is the one that `--figure` writes. Its card always needs a title. */
export function labelFirstPlot(
  [first, ...others]: readonly Drawing[],
  options: FigureOptions,
): Drawing[] {
  if (first === undefined) return []
  const { chart, warnings } = applyOptionsOrWarn(first.chart, options)
  const caption = [first.caption, ...warnings].join(' ').trim()
  const title = escapeText(options.title ?? '') || first.title
  return [{ ...first, title, caption, chart }, ...others]
}

/** A scale that the plot cannot have must not cost the report of a long sweep. */
function applyOptionsOrWarn(chart: Chart, options: FigureOptions) {
  try {
    return applyFigureOptions(chart, options)
  } catch (thrown) {
    if (!(thrown instanceof CommandFailure)) throw thrown
    return { chart, warnings: [thrown.message] }
  }
}

/**
 * @returns the warnings too, which name what has no effect, and what a range hides
 * @throws {CommandFailure} if an axis cannot have the chosen scale
 */
export function applyFigureOptions(
  original: Chart,
  options: FigureOptions,
): { readonly chart: Chart; readonly warnings: readonly string[] } {
  const warnings: string[] = []
  let chart = original
  for (const axis of ['x', 'y'] as const) {
    const { [`${axis}Range` as const]: range, [`${axis}Label` as const]: label } = options
    const hasRows = axis === 'y' && typeof chart.area !== 'number'
    const scale = options[`${axis}Scale`]
    if (scale !== undefined) chart = withScale(chart, axis, scale, range)
    if (range !== undefined && (hasRows || (axis === 'x' && chart.drawXAxis !== undefined)))
      warnings.push(`--${axis}-range has no effect: that axis lists what was run.`)
    else if (range !== undefined) {
      const [least = 0, most = 0] = findExtent(original, axis)
      const isCut = least < range[0] || most > range[1]
      chart = { ...withRange(chart, axis, range), ...(isCut && { isClipped: true }) }
      if (isCut)
        warnings.push(
          `--${axis}-range cuts off a part of the plot, which reaches from ${round(least)} to ${round(most)}.`,
        )
    }
    if (label !== undefined && hasRows)
      warnings.push('--y-label has no effect: the rows have names.')
    else if (label !== undefined) chart = { ...chart, [axis]: { ...chart[axis], label } }
  }
  const { curveLabel: labels = [] } = options
  const { legend = [], note = '', isClipped } = chart
  if (labels.length > legend.length)
    warnings.push(
      `--curve-label is given ${labels.length} times, but the legend has ${formatCount(legend.length, 'curve')}.`,
    )
  return {
    chart: {
      ...chart,
      legend: legend.map((entry, i) => ({ ...entry, label: labels[i] ?? entry.label })),
      note: isClipped ? `${note} ${CUT_OFF_NOTE}`.trim() : note,
    },
    warnings,
  }
}

function round(value: number): number {
  return Number(value.toPrecision(4))
}

/** No point is dropped: a logarithmic axis that would have to show 0 is refused. */
function withScale(chart: Chart, axis: Axis, type: AxisScale, range: AxisRange | undefined): Chart {
  const refuse = (why: string): Error => usageError(`--${axis}-scale ${type}: ${why}.`)
  if (axis === 'y' && typeof chart.area !== 'number') throw refuse('the rows have names')
  if (axis === 'x' && chart.drawXAxis !== undefined) {
    const respaced = chart.respaceX?.(type === 'log' ? 'logarithmic' : 'linear')
    if (respaced !== undefined) return { ...chart, ...respaced }
    throw refuse(`the values of that axis must be ${type === 'log' ? 'positive ' : ''}numbers`)
  }
  const isKept = (chart[axis]?.type ?? 'linear') === type
  const [least = 0] = range ?? (isKept ? [1] : findExtent(chart, axis))
  if (type === 'log' && least <= 0)
    throw refuse(`that axis reaches ${round(least)}. Choose a positive --${axis}-range`)
  if (isKept) return chart
  const chosen = { domain: undefined, ticks: undefined, nice: true, zero: type === 'linear' }
  const tickFormat = type === 'log' ? '~g' : undefined
  return {
    ...chart,
    [axis]: { ...chart[axis], ...chosen, type, tickFormat },
    marks: listDataMarks(chart, axis),
  }
}

/** Drops the ticks that were chosen for the former range. A logarithmic axis cannot reach 0. */
function withRange(chart: Chart, axis: Axis, domain: AxisRange): Chart {
  const scale = chart[axis] ?? {}
  const isLinear = domain[0] <= 0 && (scale.type === 'log' || scale.type === 'symlog')
  const linear = isLinear && {
    type: 'linear',
    tickFormat: undefined,
  }
  return {
    ...chart,
    [axis]: {
      inset: INSET_PX,
      ...scale,
      ...linear,
      domain,
      ticks: undefined,
      nice: false,
      zero: false,
    },
    marks: listDataMarks(chart, axis),
  }
}

/** Returns the marks without those that draw this axis. */
function listDataMarks({ marks = [] }: Chart, axis: Axis): Plot.Markish[] {
  const flatten = (mark: Plot.Markish): Plot.Markish[] =>
    Array.isArray(mark) ? mark.flatMap(flatten) : [mark]
  return marks
    .flatMap(flatten)
    .filter((mark) => !String(Reflect.get(Object(mark), 'ariaLabel')).startsWith(`${axis}-axis`))
}

/** Returns the least and the greatest value that the marks have on an axis. */
function findExtent(chart: Chart, axis: Axis): number[] {
  // Without DOM types, the result of a plot has no type of its own.
  const drawn: unknown = Plot.plot({
    document: createDocument(),
    [axis]: { type: 'linear', percent: chart[axis]?.percent },
    marks: listDataMarks(chart, axis),
  })
  return hasScales(drawn) ? Array.from(drawn.scale(axis)?.domain ?? [], Number) : []
}

function hasScales(drawn: unknown): drawn is Plot.Plot {
  return typeof Reflect.get(Object(drawn), 'scale') === 'function'
}
