/**
 * The x axis of a swept parameter. It labels every value, and leaves its scale if only that makes the
 * labels fit. Of very many values, an axis that is to scale labels those that are far enough apart.
 */
import * as Plot from '@observablehq/plot'
import { ln } from '../../../src/base/math.ts'
import { isQuantityUnit } from '../../engine/units.ts'
import { formatParameterValue, getParameterLabel, getParameterUnit } from '../parameters.ts'
import { measureText, WIDE_PLOT_PX } from './chart.ts'
import type { Axis, DrawnAxis, Spacing } from './drawing.ts'

/** The axis is logarithmic if its largest value is at least this many times the smallest. */
const LOG_AXIS_RATIO = 8
/** What the margins and insets take of a plot's width. */
const MARGINS_PX = 116
const LABEL_GAP_PX = 8
const UPRIGHT_FONT_PX = 12

interface Tick {
  /** The bare value. */
  readonly value: string
  readonly text: string
  readonly position: number
}

export interface ParameterAxis {
  readonly scale: Axis
  /** Those that its values allow. */
  readonly spacings: readonly Spacing[]
  readonly getPosition: (value: string) => number
  /** @param width that of the whole plot */
  readonly draw: (width: number) => DrawnAxis
}

/**
 * @param texts the distinct values of the parameter, without units
 * @param ownUnit that of a protocol's parameter
 * @param chosen by default, the one that suits the values
 */
export function createParameterAxis(
  name: string,
  texts: readonly string[],
  ownUnit?: string,
  chosen?: Spacing,
): ParameterAxis {
  // Shares and counts of nodes have only 0 in common.
  const isShare = texts.every((text) => text === '0' || text.endsWith('%'))
  const isNumeric = texts.every((text) => Number.isFinite(isShare ? toNumber(text) : Number(text)))
  const sorted = isNumeric ? texts.toSorted((one, other) => toNumber(one) - toNumber(other)) : texts
  const spacing = isNumeric ? (chosen ?? chooseSpacing(name, sorted)) : undefined
  const ticks = createTicks(name, sorted, spacing ?? 'not to scale')
  const unit = getParameterUnit(name)
  // The ticks of a quantity have their own units.
  const shown = isNumeric ? (ownUnit ?? (isQuantityUnit(unit) ? '' : unit)) : ''
  const label = getParameterLabel(name)
  return {
    scale: {
      label: ['', name].includes(shown) ? label : `${label} (${shown})`,
      type: 'linear',
      ...(spacing && { spacing }),
      domain: [ticks[0]?.position, ticks.at(-1)?.position],
    },
    spacings: isNumeric
      ? ['linear', ...(toNumber(sorted[0]) > 0 ? (['logarithmic'] as const) : [])]
      : [],
    getPosition: (value) => ticks.find((tick) => tick.value === value)?.position ?? NaN,
    draw: (width) => {
      const readable = selectReadable(ticks, width)
      const channels = { x: 'position', text: 'text', label: null }
      if (spacing !== 'not to scale' || readable.length === ticks.length)
        return { mark: Plot.axisX(readable, channels) }
      // Without a scale, the value of an unlabelled point cannot be inferred.
      const fontSize = Math.min(UPRIGHT_FONT_PX, Math.floor((width - MARGINS_PX) / ticks.length))
      return {
        mark: Plot.axisX(ticks, { ...channels, tickRotate: -90, fontSize }),
        labelHeight: Math.max(...ticks.map(({ text }) => measureText(text))),
      }
    },
  }
}

function toNumber(text = ''): number {
  return Number(text.replace(/%$/, ''))
}

function chooseSpacing(name: string, sorted: readonly string[]): Spacing {
  const least = toNumber(sorted[0])
  const natural =
    least > 0 && toNumber(sorted.at(-1)) / least >= LOG_AXIS_RATIO ? 'logarithmic' : 'linear'
  const labelsAll = (spacing: Spacing): boolean =>
    selectReadable(createTicks(name, sorted, spacing), WIDE_PLOT_PX).length === sorted.length
  return labelsAll(natural) || !labelsAll('not to scale') ? natural : 'not to scale'
}

function createTicks(name: string, values: readonly string[], spacing: Spacing): Tick[] {
  return values.map((value, index) => {
    const text = formatParameterValue(name, value)
    if (spacing === 'not to scale') return { value, text, position: index }
    return { value, text, position: spacing === 'linear' ? toNumber(value) : ln(toNumber(value)) }
  })
}

/** Selects the first and the last tick, and between them as many as do not overlap. */
function selectReadable(ticks: readonly Tick[], width: number): Tick[] {
  const [first, ...others] = ticks
  const last = others.pop()
  if (first === undefined || last === undefined) return [...ticks]
  const pixelsPerUnit = (width - MARGINS_PX) / (last.position - first.position)
  const areApart = (left: Tick, right: Tick): boolean =>
    (right.position - left.position) * pixelsPerUnit >=
    (measureText(left.text) + measureText(right.text)) / 2 + LABEL_GAP_PX
  const selected = [first]
  for (const tick of others)
    if (areApart(selected.at(-1) ?? first, tick) && areApart(tick, last)) selected.push(tick)
  return [...selected, last]
}
