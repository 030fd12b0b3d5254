/** Averages the fraction of nodes that have a metadata update, over time and over many runs. */
import type { Millis } from '../../../src/base/machine.ts'
import { ln } from '../../../src/base/math.ts'
import { toMeanInterval } from './interval.ts'

/** A point of the curve. */
export interface InformedSample {
  /** The time since the update was published. */
  readonly ms: Millis
  /** The mean fraction of the other nodes that have the update by then, from 0 to 1. */
  readonly fraction: number
  /**
   * The half-width of the 95 % confidence interval of that mean; absent for a single update.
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
  private updates = 0
  /** The sum of the fractions gained in each bin; bounded by the logarithm of a run's length. */
  private readonly gains: number[] = []
  /** Likewise for the squares of the fractions. */
  private readonly squareGains: number[] = []
  /** The last time in each bin; bounded likewise. */
  private readonly times: Millis[] = []
  private lastFraction = 0
  private lastSource: string | undefined

  /**
   * Adds the next point of an update's own curve. A new update begins where the source changes or
   * the fraction does not rise. One that reached no node has a single point, of 0.
   *
   * @param source identifies the run and the node that published the update
   */
  add(source: string, { ms, fraction }: InformedSample): void {
    if (source !== this.lastSource || fraction <= this.lastFraction) {
      this.updates++
      this.lastSource = source
      this.lastFraction = 0
    }
    const bin = ms <= FIRST_BIN_MS ? 0 : Math.ceil(ln(ms / FIRST_BIN_MS) / ln(BIN_RATIO))
    this.times[bin] = Math.max(this.times[bin] ?? FIRST_BIN_MS, ms)
    this.gains[bin] = (this.gains[bin] ?? 0) + fraction - this.lastFraction
    this.squareGains[bin] =
      (this.squareGains[bin] ?? 0) + fraction * fraction - this.lastFraction * this.lastFraction
    this.lastFraction = fraction
    if (fraction === 0) this.lastSource = undefined
  }

  /** The times at which the mean fraction rises. Empty if there was no update. */
  getSamples(): InformedSample[] {
    const samples: InformedSample[] = []
    const count = this.updates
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
