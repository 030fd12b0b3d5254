/**
 * Compares strings in natural order: n2 sorts before n10, and 10.0.0.9 before 10.0.0.10. Unlike
 * `localeCompare`, the result does not depend on the locale.
 */

export function compareNatural(a: string, b: string): number {
  const left = splitDigitRuns(a)
  const right = splitDigitRuns(b)
  for (let i = 0; i < Math.min(left.length, right.length); i++) {
    const order = compareRuns(left[i] ?? '', right[i] ?? '')
    if (order !== 0) return order
  }
  return left.length - right.length
}

function splitDigitRuns(text: string): readonly string[] {
  return text.match(/\d+|\D+/g) ?? []
}

function compareRuns(a: string, b: string): number {
  const numeric = /^\d/.test(a) && /^\d/.test(b)
  if (numeric && Number(a) !== Number(b)) return Number(a) - Number(b)
  return a < b ? -1 : a > b ? 1 : 0
}
