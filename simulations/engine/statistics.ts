/** Summary statistics. Each is null if there are no samples. */

/**
 * A nearest-rank quantile, which is always one of the samples.
 * @param sorted the samples in ascending order
 */
export function quantile(sorted: readonly number[], share: number): number | null {
  if (sorted.length === 0) return null
  const rank = Math.max(1, Math.ceil(share * sorted.length))
  return sorted[rank - 1] ?? null
}

export function mean(samples: readonly number[]): number | null {
  if (samples.length === 0) return null
  return samples.reduce((sum, each) => sum + each, 0) / samples.length
}

export function maximum(samples: readonly number[]): number | null {
  return samples.length === 0 ? null : samples.reduce((a, b) => Math.max(a, b), -Infinity)
}

export function sortAscending(samples: readonly number[]): number[] {
  return [...samples].sort((a, b) => a - b)
}
