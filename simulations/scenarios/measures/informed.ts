/** Averages the fraction of nodes that have a metadata update, over time and over many runs. */
import type { Millis } from '../../../src/base/machine.js'
import { exp, ln } from '../../../src/base/math.js'

/** A point of the curve. */
export interface InformedSample {
  /** The time since the update was published. */
  readonly ms: Millis
  /** The mean fraction of the other nodes that have the update by then, from 0 to 1. */
  readonly fraction: number
}

/** Times are rounded up to a geometric series, which bounds the memory for any number of runs. */
const FIRST_BIN_MS: Millis = 0.1
const BIN_RATIO = 1.1

export class InformedCurve {
  private updates = 0
  /** The sum of the fractions gained in each bin; bounded by the logarithm of a run's length. */
  private readonly gains: number[] = []
  private lastFraction = 0
  private lastSource: string | undefined

  /**
   * Adds the next point of an update's own curve. A new update begins where the source changes or
   * the fraction does not rise.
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
    this.gains[bin] = (this.gains[bin] ?? 0) + fraction - this.lastFraction
    this.lastFraction = fraction
  }

  /**
   * The times at which the mean fraction rises. Empty if there was no update.
   * @param lostUpdates the updates that reached no node, and so added no point
   */
  getSamples(lostUpdates = 0): InformedSample[] {
    const samples: InformedSample[] = []
    let sum = 0
    for (const [bin, gain] of this.gains.entries()) {
      if (!(gain > 0)) continue
      sum += gain
      const ms = Number((FIRST_BIN_MS * exp(bin * ln(BIN_RATIO))).toPrecision(3))
      samples.push({ ms, fraction: Number((sum / (this.updates + lostUpdates)).toFixed(6)) })
    }
    return samples
  }
}
