/** Reads and prints quantities with their units, alike for options, settings and scenario files. */
import { parseQuantity } from '../../src/base/quantity.js'
import { findKey, type SettingDeclarations } from '../../src/base/settings.js'

/** For editors, which cannot call `parseQuantity`: the strings that it accepts, by their unit. */
export const QUANTITY_PATTERNS = {
  ms: /^-?\d+(?:\.\d+)? ?(?:ms|s|min|h)$/,
  fraction: /^\d+(?:\.\d+)? ?%$/,
  'B/s': /^\d+(?:\.\d+)? ?(?:[kKMGTP]i?)?B(?:\/s)?$/,
} as const

/** Returns '' if the name is not that of a number with a unit. */
export function findUnit(declarations: SettingDeclarations, name: string): string {
  const setting = declarations[findKey(declarations, name) ?? name]
  return setting?.kind === 'number' ? setting.unit : ''
}

/** Converts the values that have a unit to numbers in their declared units, ready for validation. */
export function convertUnits(
  declarations: SettingDeclarations,
  given: Readonly<Record<string, unknown>>,
): Record<string, unknown> {
  const convert = (name: string, value: unknown): unknown =>
    typeof value === 'string' && Number.isNaN(Number(value))
      ? (parseQuantity(value, findUnit(declarations, name)) ?? value)
      : value
  return Object.fromEntries(
    Object.entries(given).map(([name, value]) => [name, convert(name, value)]),
  )
}

/** Prints a duration or a percentage without rounding, so that it can be typed again. */
export function formatQuantity(value: number, unit: 'ms' | '%'): string {
  if (unit === '%') return `${value} %`
  if (value > 60_000 && value % 60_000 === 0) return `${value / 60_000} min`
  return value >= 1000 && value % 100 === 0 ? `${value / 1000} s` : `${value} ms`
}
