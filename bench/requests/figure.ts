/** A figure of the request benchmarks: its measurements, and the target (`bar`) that they must meet. */
import { formatMedianAndRange, median } from '../statistics.js'

export interface Figure {
  /** The label of the row. */
  readonly what: string
  readonly unit: string
  /** One value per round. */
  readonly ours: readonly number[]
  readonly bar: {
    /** The baseline, usually etcd, measured in the same rounds. */
    readonly etcd?: readonly number[]
    /** The result may be at most this multiple of the baseline. Defaults to 1. */
    readonly times?: number
    /** For rates: the result must be at least this fraction of the baseline. */
    readonly share?: number
    /** The figure is informational and has no target. */
    readonly none?: boolean
    /** An absolute upper limit, independent of the baseline. */
    readonly most?: number
  }
}

export const FIGURE_TABLE_HEADER =
  '| measure | baseline | murmur | ratio | target | met |\n|---|---|---|---|---|---|'

export function formatFigureRow(figure: Figure): string {
  const { what, unit, ours, bar } = figure
  const { etcd = [], none = false } = bar
  const baseline = etcd.length === 0 ? '' : `${formatMedianAndRange(etcd)} ${unit}`
  const ratio = etcd.length === 0 ? '' : (median(ours) / median(etcd)).toFixed(2)
  const verdict = none ? '' : meetsFigureTarget(figure) ? 'yes' : '**no**'
  const cells = [
    what,
    baseline,
    `${formatMedianAndRange(ours)} ${unit}`,
    ratio,
    formatTarget(figure),
    verdict,
  ]
  return `| ${cells.join(' | ')} |`
}

function formatTarget({ unit, bar }: Figure): string {
  const { times = 1, share, most, none = false } = bar
  if (none) return ''
  if (share !== undefined) return `at least ${share} of theirs`
  if (most !== undefined) return `at most ${most} ${unit}`
  return `at most ${times === 1 ? '' : `${times} times `}theirs`
}

function meetsFigureTarget({ ours, bar }: Figure): boolean {
  const { etcd = [], times = 1, share, most = times * median(etcd) } = bar
  if (share !== undefined) return median(ours) >= share * median(etcd)
  return median(ours) <= most
}

/** Nearest-rank quantile. */
export function quantile(values: readonly number[], fraction: number): number {
  const sorted = [...values].sort((a, b) => a - b)
  return sorted[Math.ceil(fraction * sorted.length) - 1] ?? Number.NaN
}
