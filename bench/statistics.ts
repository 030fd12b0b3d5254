/** Summarizes measurements on a noisy machine. */

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b)
  const middle = sorted.length / 2
  const upper = sorted[Math.floor(middle)] ?? Number.NaN
  const lower = sorted[Math.ceil(middle) - 1] ?? Number.NaN
  return (lower + upper) / 2
}

const FIT_ROUNDS = 2000

/**
 * Fits `targets` as a weighted sum of the columns, by least squares with weights that are not
 * negative (coordinate descent).
 *
 * @returns the weights, and the fraction of the targets' variance that they explain
 */
export function fitNonNegative(
  columns: readonly (readonly number[])[],
  targets: readonly number[],
): { readonly coefficients: number[]; readonly explained: number } {
  const dot = (one: readonly number[], other: readonly number[]): number =>
    one.reduce((sum, value, i) => sum + value * (other[i] ?? 0), 0)
  const coefficients = columns.map(() => 0)
  let residuals = targets
  for (let round = 0; round < FIT_ROUNDS; round++)
    for (const [i, column] of columns.entries()) {
      const current = coefficients[i] ?? 0
      const change = Math.max(-current, dot(column, residuals) / dot(column, column) || 0)
      coefficients[i] = current + change
      residuals = residuals.map((residual, row) => residual - change * (column[row] ?? 0))
    }
  const mean = targets.reduce((sum, target) => sum + target, 0) / targets.length
  const deviations = targets.map((target) => target - mean)
  return { coefficients, explained: 1 - dot(residuals, residuals) / dot(deviations, deviations) }
}
