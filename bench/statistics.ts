/** Medians and ranges, which are robust summaries of measurements on a noisy machine. */

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b)
  const middle = sorted.length / 2
  const upper = sorted[Math.floor(middle)] ?? Number.NaN
  const lower = sorted[Math.ceil(middle) - 1] ?? Number.NaN
  return (lower + upper) / 2
}

/** Formats the median, range and count, such as `3.1 (2.9-3.4, 6)`. */
export function formatMedianAndRange(values: readonly number[], digits = 2): string {
  if (values.length === 0) return 'none'
  const low = Math.min(...values)
  const high = Math.max(...values)
  const [a, b, c] = [median(values), low, high].map((value) => value.toFixed(digits))
  return `${a} (${b}-${c}, ${values.length})`
}
