/** Averages over many runs the fraction of the due receipts of metadata updates that have happened. */
import type { Millis } from '../../../src/base/machine.ts'
import { ln } from '../../../src/base/math.ts'
import { toMeanInterval } from './interval.ts'

/** A point of the curve. */
export interface InformedSample {
  /** The time since the update was published. */
  readonly ms: Millis
  /** The mean fraction of the other nodes that have the update by then, from 0 to 1. A run pools its updates. */
  readonly fraction: number
  /**
   * The half-width of the 95 % confidence interval of that mean; absent for a single run.
   * @since 0.12.0
   */
  readonly margin?: number
}

/**
 * Times share the bins of a geometric series, which bounds the memory for any number of runs. The
 * curve steps at the last time of each bin.
 */
const FIRST_BIN_MS: Millis = 0.1
const BIN_RATIO = 1.02

export class InformedCurve {
  private runs = 0
  /** The sum of the fractions gained in each bin; bounded by the logarithm of a run's length. */
  private readonly gains: number[] = []
  /** Likewise for the squares of the fractions. */
  private readonly squareGains: number[] = []
  /** The last time in each bin; bounded likewise. */
  private readonly times: Millis[] = []

  /**
   * Adds one sample. The updates of a run share its graph and its crashes, so they are not independent.
   *
   * @param delays those of all receipts of the run
   * @param due the number of receipts that should have happened
   */
  addRun(delays: readonly Millis[], due: number): void {
    this.runs++
    const counts: (number | undefined)[] = []
    for (const ms of delays) {
      const bin = ms <= FIRST_BIN_MS ? 0 : Math.ceil(ln(ms / FIRST_BIN_MS) / ln(BIN_RATIO))
      this.times[bin] = Math.max(this.times[bin] ?? FIRST_BIN_MS, ms)
      counts[bin] = (counts[bin] ?? 0) + 1
    }
    let received = 0
    for (const [bin, count = 0] of counts.entries()) {
      const before = received / due
      const after = (received + count) / due
      this.gains[bin] = (this.gains[bin] ?? 0) + (after - before)
      this.squareGains[bin] = (this.squareGains[bin] ?? 0) + (after * after - before * before)
      received += count
    }
  }

  /** The times at which the mean fraction rises. Empty if there was no update. */
  getSamples(): InformedSample[] {
    const samples: InformedSample[] = []
    const count = this.runs
    let sum = 0
    let squares = 0
    for (const [bin, gain] of this.gains.entries()) {
      if (!(gain > 0)) continue
      sum += gain
      squares += this.squareGains[bin] ?? 0
      const ms = this.times[bin] ?? 0
      // Twelve digits remove only the error of the sums.
      const fraction = Number((sum / count).toFixed(12))
      const distances = Math.max(0, Number((squares - (sum * sum) / count).toFixed(12)))
      const { meanHigh: margin } = toMeanInterval(count, 0, distances)
      samples.push({ ms, fraction, ...(margin !== null && { margin }) })
    }
    return samples
  }
}
