interface PercentStyle {
  readonly decimals?: number
  /** Writes `12 %` instead of `12.0 %`. */
  readonly dropZeros?: boolean
  /** Writes `12.3%`, as nodetool's tables do. */
  readonly compact?: boolean
}

/** Formats a fraction as a percentage: 0.123 becomes `12.3 %`. */
export function formatPercent(
  fraction: number,
  { decimals = 1, dropZeros = false, compact = false }: PercentStyle = {},
): string {
  const digits = (fraction * 100).toFixed(decimals)
  return `${dropZeros ? Number(digits) : digits}${compact ? '' : ' '}%`
}
