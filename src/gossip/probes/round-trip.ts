/**
 * Smoothed round-trip times (Jacobson 1988), per member and pooled over all members. A probe times
 * out when the phi of its delay, given these estimates, reaches the threshold. The timeout is
 * clamped between a minimum and a maximum.
 */
import type { Millis } from '../../base/machine.js'
import { deviationsFor, phiOf } from './phi.js'
import type { RowNumber } from '../table/members.js'

interface RoundTripSettings {
  readonly ackFloor: Millis
  readonly ackPrior: Millis
  readonly ackCap: Millis
  readonly lagCap: Millis
  readonly phiThreshold: number
}

/** The weights of a new sample in the mean and in the deviation, from Jacobson. */
const MEAN_GAIN = 1 / 8
const DEVIATION_GAIN = 1 / 4
/** Limit on per-member estimates. The oldest estimate is evicted first. */
const MEASURED_MAX = 1024
/** The minimum assumed deviation, which covers scheduler jitter on an idle machine. */
const DEVIATION_FLOOR: Millis = 10

/** A member's slow responses are assumed to take the mean plus this many deviations. */
const LATE_DEVIATIONS = 2

/**
 * A sample is capped at this multiple of the member's slow response time, or at twice `ackCap` if
 * that is larger. A single pause of either process should not make the member look permanently
 * slow.
 */
const OUTLIER = 4

interface Trip {
  mean: Millis
  /** The smoothed absolute deviation from the mean. */
  spread: Millis
}

export class RoundTrips {
  private readonly settings: RoundTripSettings
  private readonly deviations: number
  /** In order of first measurement; bounded by `MEASURED_MAX`. */
  private readonly trips = new Map<RowNumber, Trip>()
  /** Recovery times of members that have not been measured since; bounded by the members. */
  private readonly back = new Map<RowNumber, Millis>()
  private pooledMean = 0
  private pooledSpread = 0

  constructor(settings: RoundTripSettings) {
    this.settings = settings
    this.deviations = deviationsFor(settings.phiThreshold)
  }

  /**
   * Adds a sample from an acked ping. Pings sent before the member came back up are ignored,
   * because they measure its downtime.
   */
  answered(row: RowNumber, sentAt: Millis, now: Millis): void {
    const backAt = this.back.get(row)
    if (backAt !== undefined && sentAt < backAt) return
    this.back.delete(row)
    const most = Math.max(2 * this.settings.ackCap, OUTLIER * this.late(row))
    this.measured(row, Math.min(now - sentAt, most))
  }

  measured(row: RowNumber, trip: Millis): void {
    const own = this.trips.get(row)
    this.pooledSpread = spread(this.pooledSpread, this.pooledMean, trip)
    this.pooledMean = smooth(this.pooledMean, trip)
    if (own === undefined) this.add(row, { mean: trip, spread: trip / 2 })
    else {
      own.spread = spread(own.spread, own.mean, trip)
      own.mean = smooth(own.mean, trip)
    }
  }

  /**
   * Discards the estimate when another instance, possibly on another host, takes over the index.
   */
  forget(row: RowNumber): void {
    this.trips.delete(row)
    this.back.delete(row)
  }

  /** Resets the estimate of a member that was down and is up again. */
  returned(row: RowNumber, now: Millis): void {
    this.trips.delete(row)
    this.back.set(row, now)
  }

  /** The smoothed round-trip time, or null if none has been measured. */
  of(row: RowNumber): Millis | null {
    return this.trips.get(row)?.mean ?? null
  }

  /** How long to wait for a direct ack. */
  patience(row: RowNumber): Millis {
    const { mean, deviation } = this.expected(row)
    if (mean === 0) return this.settings.ackPrior
    const late = mean + this.deviations * deviation
    return Math.min(this.settings.ackCap, Math.max(this.settings.ackFloor, late))
  }

  /**
   * Extra time beyond `ackCap` that an overloaded member needs to respond. 0 for a member that
   * responds normally.
   */
  lag(row: RowNumber): Millis {
    return Math.min(this.settings.lagCap, Math.max(0, this.late(row) - this.settings.ackCap))
  }

  /** The phi of an ack that has been outstanding for the given time. */
  phi(row: RowNumber, silence: Millis): number {
    const { mean, deviation } = this.expected(row)
    return phiOf((silence - mean) / deviation)
  }

  private late(row: RowNumber): Millis {
    const { mean, deviation } = this.expected(row)
    return mean + LATE_DEVIATIONS * deviation
  }

  private expected(row: RowNumber): { mean: Millis; deviation: Millis } {
    const own = this.trips.get(row)
    const mean = own?.mean ?? this.pooledMean
    const deviation = own?.spread ?? this.pooledSpread
    return { mean, deviation: Math.max(DEVIATION_FLOOR, deviation) }
  }

  private add(row: RowNumber, trip: Trip): void {
    this.trips.set(row, trip)
    if (this.trips.size <= MEASURED_MAX) return
    for (const oldest of this.trips.keys()) {
      this.trips.delete(oldest)
      return
    }
  }
}

function smooth(former: Millis, trip: Millis): Millis {
  return former === 0 ? trip : former + (trip - former) * MEAN_GAIN
}

function spread(former: Millis, mean: Millis, trip: Millis): Millis {
  if (mean === 0) return trip / 2
  return former + (Math.abs(trip - mean) - former) * DEVIATION_GAIN
}
