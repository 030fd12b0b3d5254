/**
 * The phi accrual failure detector (Hayashibara et al., SRDS 2004). Phi measures how improbable a
 * silence is, given previous heartbeat intervals. With the approximation used here, phi = 8 means a
 * probability of about 10^-7 if intervals are normally distributed. The mean has a prior and the
 * deviation a floor, so that few or very regular samples do not make the detector oversensitive.
 *
 * This decides only when a heartbeat or an ack is overdue, which can start a suspicion. The phi that
 * marks a member down, and that operators see, is in `detector/suspicions.ts`.
 */
import { assert } from '../../base/assert.ts'
import type { Millis } from '../../base/machine.ts'
import { exp, ln } from '../../base/math.ts'

export const LN10 = 2.302585092994046

/** The largest phi that the wire format can carry. Higher values would add no information. */
export const MAX_PHI = 25.5

/** A computed phi above this is reported as the maximum. */
const PHI_SATURATION = 25.3

/** Limits a phi to what the wire format can carry, and keeps it clear of `PHI_CRASH_PROOF`. */
export function saturatePhi(phi: number): number {
  return phi > PHI_SATURATION ? MAX_PHI : phi
}

/**
 * Phi for a silence that exceeds the mean by `y` standard deviations: -log10 of the normal
 * distribution's tail, using the logistic approximation. The tail's absolute error is below 2e-4.
 * Far out, phi is overestimated: it reaches 8 at 5.2 deviations instead of 5.6.
 */
export function computePhi(y: number): number {
  const u = y * (1.5976 + 0.070566 * y * y)
  if (u > PHI_SATURATION * LN10) return MAX_PHI
  if (u < -30) return 0
  return u > 30 ? u / LN10 : ln(1 + exp(u)) / LN10
}

/**
 * The number of deviations at which phi reaches a threshold: the inverse of `computePhi`, by
 * bisection.
 */
export function deviationsForPhi(phi: number): number {
  assert(phi > 0.31 && phi < MAX_PHI, `threshold ${phi} within 0.31..${MAX_PHI}`)
  let low = 0
  let high = 40
  for (let step = 0; step < 60; step++) {
    const middle = (low + high) / 2
    if (computePhi(middle) < phi) low = middle
    else high = middle
  }
  return high
}

const TICKS_PER_MS = 10

/**
 * A sliding window of heartbeat intervals. Samples are integers in tenths of a millisecond, so the
 * running sums are exact and the variance is never negative.
 */
export class IntervalWindow {
  /** A ring buffer; bounded by the window size. */
  private readonly samples: Float64Array
  private next = 0
  private sum = 0
  private sumOfSquares = 0
  count = 0

  constructor(size: number) {
    this.samples = new Float64Array(size)
  }

  add(interval: Millis): void {
    // Capped at 94 s, so that the sum of 1024 squared samples remains an exact integer.
    const sample = Math.min(940_000, Math.round(interval * TICKS_PER_MS))
    const evicted = this.samples[this.next] ?? 0
    this.sum += sample - evicted
    this.sumOfSquares += sample * sample - evicted * evicted
    this.samples[this.next] = sample
    this.next = (this.next + 1) % this.samples.length
    this.count = Math.min(this.count + 1, this.samples.length)
  }

  get mean(): Millis {
    return this.sum / this.count / TICKS_PER_MS
  }

  get deviation(): Millis {
    const mean = this.sum / this.count
    const variance = this.sumOfSquares / this.count - mean * mean
    return Math.sqrt(Math.max(0, variance)) / TICKS_PER_MS
  }
}

export interface PhiSettings {
  readonly phiWindow: number
  /** The minimum standard deviation of heartbeat intervals. */
  readonly phiMinStdDev: Millis
  /** Added to the mean interval, as in Akka. */
  readonly phiAcceptablePause: Millis
}

/** An interval this many times the expected one is an outage, and is left out of the statistics. */
const OUTAGE_FACTOR = 10

/** The phi accrual state for one monitored peer. */
export class PhiAccrual {
  private readonly settings: PhiSettings
  private readonly expectedInterval: Millis
  private readonly window: IntervalWindow
  /** The times of the last sign of life of any kind, and of the last heartbeat. */
  private lastArrival: Millis
  private lastHeartbeat: Millis

  /**
   * @param expectedInterval the interval to assume before any is measured; added as two samples
   * @param spread the distance of those samples from the interval, as a fraction of it
   */
  constructor(settings: PhiSettings, expectedInterval: Millis, now: Millis, spread = 0.25) {
    this.settings = settings
    this.expectedInterval = expectedInterval
    this.window = new IntervalWindow(settings.phiWindow)
    this.lastArrival = now
    this.lastHeartbeat = now
    this.window.add(expectedInterval * (1 - spread))
    this.window.add(expectedInterval * (1 + spread))
  }

  /** Records the first heartbeat, which yields no interval sample. */
  recordFirstHeartbeat(now: Millis): void {
    this.lastArrival = now
    this.lastHeartbeat = now
  }

  recordHeartbeat(now: Millis): void {
    const interval = now - this.lastHeartbeat
    this.lastArrival = now
    this.lastHeartbeat = now
    if (interval > 0 && interval < this.expectedInterval * OUTAGE_FACTOR) this.window.add(interval)
  }

  /** Records a direct sign of life other than a heartbeat. Adds no interval sample. */
  resetSilence(now: Millis): void {
    this.lastArrival = now
  }

  /** When the next heartbeat is expected. */
  get expectedAt(): Millis {
    return this.lastArrival + this.window.mean
  }

  phi(now: Millis): number {
    const deviation = Math.max(this.settings.phiMinStdDev, this.window.deviation)
    return computePhi((now - this.expectedAt - this.settings.phiAcceptablePause) / deviation)
  }

  /**
   * When the silence will reach the given number of standard deviations if no heartbeat arrives.
   */
  thresholdTime(deviations: number): Millis {
    const deviation = Math.max(this.settings.phiMinStdDev, this.window.deviation)
    return this.expectedAt + this.settings.phiAcceptablePause + deviations * deviation
  }

  /** Discounts a pause of this process, which is not the peer's silence. */
  compensateForPause(duration: Millis): void {
    this.lastArrival += duration
    this.lastHeartbeat += duration
  }
}
