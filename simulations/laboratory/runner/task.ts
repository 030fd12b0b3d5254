/** The messages exchanged with the worker threads of a sweep. */
import type { SeriesLine } from '../series.js'
import type { RunSpec } from '../start-run.js'
import type { Summary } from '../../measures/summary.js'

export interface SweepTask extends RunSpec {
  /** Whether the result includes the time series, which `--data` writes. */
  readonly series: boolean
}

export interface SweepResult {
  readonly summary: Summary
  readonly traceHash: string
  /** A description of the first violation; null if there was none. */
  readonly violation: string | null
  readonly series: readonly SeriesLine[]
}
