/** Parses and formats counts, sizes and durations as people write them. */

/** The amount and the unit of a quantity such as `250ms`, `0.5 %` or `32 MiB/s`. */
const QUANTITY_PATTERN = /^(-?\d+(?:\.\d+)?) ?([a-z%/]*)$/i
const SIZE_UNIT_PATTERN = /^(?:([kmgtp])(i?))?b?(\/s)?$/i
const SIZE_PREFIXES = ['', 'k', 'm', 'g', 't', 'p']

interface Unit {
  readonly dimension: 'time' | 'ratio' | 'size' | 'rate'
  /** In the smallest unit of the dimension. */
  readonly size: number
}

const NAMED_UNITS = new Map<string, Unit>([
  ['ms', { dimension: 'time', size: 1 }],
  ['s', { dimension: 'time', size: 1000 }],
  ['min', { dimension: 'time', size: 60_000 }],
  ['h', { dimension: 'time', size: 3_600_000 }],
  ['d', { dimension: 'time', size: 86_400_000 }],
  ['days', { dimension: 'time', size: 86_400_000 }],
  ['bytes', { dimension: 'size', size: 1 }],
  ['%', { dimension: 'ratio', size: 1 }],
  ['fraction', { dimension: 'ratio', size: 100 }],
])

/**
 * Parses a number with or without a unit, such as `1.5 min`, `30%`, `2TiB` or `50 MB/s`. A size also
 * stands for that size per second.
 *
 * @param unit that of the result, and of a bare number: a unit of time, `%`, `fraction`, or a unit of
 *   size or of size per second
 * @returns undefined if the text is no such quantity
 */
export function parseQuantity(text: string, unit: string): number | undefined {
  const [, amount, written] = QUANTITY_PATTERN.exec(text.trim()) ?? []
  if (amount === undefined || written === undefined) return undefined
  if (written === '') return Number(amount)
  const from = findUnit(written)
  const to = findUnit(unit)
  if (from === undefined || to === undefined) return undefined
  if (from.dimension !== to.dimension && (from.dimension !== 'size' || to.dimension !== 'rate'))
    return undefined
  const value = (Number(amount) * from.size) / to.size
  // Without rounding, 1.1 s would not be a whole number of milliseconds.
  return Number.isInteger(value) ? value : Number(value.toPrecision(15))
}

/**
 * Converts a duration with a unit, such as `25s`, to a number in the given unit.
 * @returns undefined for a bare number or other text, or if `unit` is not one of time
 */
export function convertDuration(text: string, unit: string): number | undefined {
  const isDuration = NAMED_UNITS.get(unit)?.dimension === 'time' && Number.isNaN(Number(text))
  return isDuration ? parseQuantity(text, unit) : undefined
}

/** Returns the end of an error message for a duration with an unknown unit, such as `5m`; otherwise ''. */
export function hintAtTimeUnits(input: unknown, unit: string): string {
  if (typeof input !== 'string' || NAMED_UNITS.get(unit)?.dimension !== 'time') return ''
  const isUnknown = /^\d.*[a-z]$/i.test(input) && parseQuantity(input, unit) === undefined
  return isUnknown ? '; a duration takes one of the units ms, s, min, h and d, as in 5min' : ''
}

function findUnit(name: string): Unit | undefined {
  const [match, prefix = '', binary, perSecond] = SIZE_UNIT_PATTERN.exec(name) ?? []
  if (!match) return NAMED_UNITS.get(name)
  const factors = SIZE_PREFIXES.slice(0, SIZE_PREFIXES.indexOf(prefix.toLowerCase()))
  const size = factors.reduce((product) => product * (binary ? 1024 : 1000), 1)
  return { dimension: perSecond === undefined ? 'size' : 'rate', size }
}

/** Formats a count with its noun: `1 node`, `3 nodes`. */
export function formatCount(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

/** Formats a size with binary units, such as `1.5 GiB`. */
export function formatBytes(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']
  let value = bytes
  let unit = 0
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024
    unit++
  }
  return `${value.toFixed(unit === 0 || value >= 100 ? 0 : 1)} ${units[unit] ?? ''}`
}

/**
 * Formats a duration, such as `2 h 5 min` or `40 s`. Negative durations, which clock skew can
 * cause, become `0 s`.
 */
export function formatSeconds(seconds: number): string {
  const totalSeconds = Math.max(0, Math.ceil(seconds))
  const hours = Math.floor(totalSeconds / 3600)
  const minutes = Math.floor((totalSeconds % 3600) / 60)
  if (hours > 0) return `${hours} h ${minutes} min`
  return minutes > 0 ? `${minutes} min ${totalSeconds % 60} s` : `${totalSeconds} s`
}
