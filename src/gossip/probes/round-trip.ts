/**
 * Smoothed round-trip times (Jacobson 1988), per member and pooled over all members. An ack is
 * overdue when the phi of its delay, given these estimates, reaches the threshold. Relays are asked
 * after `maxProbeTimeout` at the latest, but a probe does not fail before its ack is overdue.
 */
import type { MemberLifetime } from '../../base/member-lifetime.ts'
import type { Millis } from '../../base/machine.ts'
import { deviationsForPhi, computePhi } from './phi.ts'
import type { MemberIndex } from '../table/members.ts'

interface RoundTripSettings {
  /** The lower limit of the probe timeout. */
  readonly minProbeTimeout: Millis
  /** The probe timeout until a round trip has been measured. */
  readonly initialProbeTimeout: Millis
  /** The upper limit of the probe timeout. */
  readonly maxProbeTimeout: Millis
  /** The upper limit of the extra time that a slow member gets. */
  readonly slowMemberTimeout: Millis
  readonly phiThreshold: number
}

/** The weights of a new sample in the mean and in the deviation, from Jacobson. */
const MEAN_GAIN = 1 / 8
const DEVIATION_GAIN = 1 / 4
/** Limit on per-member estimates. The oldest estimate is evicted first. */
const MAX_TRACKED_MEMBERS = 1024
/** The minimum assumed deviation, which covers scheduler jitter on an idle machine. */
const MIN_DEVIATION_MS: Millis = 10

/**
 * A sample is capped at this multiple of the overdue delay, or of `maxProbeTimeout` if that is larger. A
 * single pause of either process should not make the member look permanently slow.
 */
const OUTLIER_FACTOR = 2

interface RttEstimate {
  mean: Millis
  /** The smoothed absolute deviation from the mean. */
  deviation: Millis
}

export class RttEstimator {
  private readonly settings: RoundTripSettings
  /** The number of deviations at which phi reaches the threshold. */
  private deviations: number
  /** In order of first measurement; bounded by `MAX_TRACKED_MEMBERS`. */
  private readonly estimates: Map<MemberIndex, RttEstimate>
  /** When each member was last measured or came back up; bounded by the members. */
  private readonly measuredAt: Map<MemberIndex, Millis>
  private pooledMean = 0
  private pooledDeviation = 0

  /** @param untilRestart a restarted member may run on another host, so it is measured again */
  constructor(settings: RoundTripSettings, untilRestart: MemberLifetime<MemberIndex>) {
    this.estimates = untilRestart.createMap()
    this.measuredAt = untilRestart.createMap()
    this.settings = settings
    this.deviations = deviationsForPhi(settings.phiThreshold)
  }

  handleSettingsChange(): void {
    this.deviations = deviationsForPhi(this.settings.phiThreshold)
  }

  /**
   * Adds a sample from an acked ping. Pings sent before the last sample, or before the member came
   * back up, are ignored: all pings that waited for the end of one stall measure that same stall.
   */
  recordAck(index: MemberIndex, sentAt: Millis, now: Millis): void {
    if (sentAt < (this.measuredAt.get(index) ?? -Infinity)) return
    this.measuredAt.set(index, now)
    const maxSample =
      OUTLIER_FACTOR * Math.max(this.settings.maxProbeTimeout, this.overdueDelay(index))
    this.addSample(index, Math.min(now - sentAt, maxSample))
  }

  addSample(index: MemberIndex, sample: Millis): void {
    const estimate = this.estimates.get(index)
    this.pooledDeviation = smoothDeviation(this.pooledDeviation, this.pooledMean, sample)
    this.pooledMean = smoothMean(this.pooledMean, sample)
    if (estimate === undefined) this.add(index, { mean: sample, deviation: sample / 2 })
    else {
      estimate.deviation = smoothDeviation(estimate.deviation, estimate.mean, sample)
      estimate.mean = smoothMean(estimate.mean, sample)
    }
  }

  /** Resets the estimate of a member that was down and is up again. */
  handleRecovery(index: MemberIndex, now: Millis): void {
    this.estimates.delete(index)
    this.measuredAt.set(index, now)
  }

  /** The smoothed round-trip time, or null if none has been measured. */
  getMean(index: MemberIndex): Millis | null {
    return this.estimates.get(index)?.mean ?? null
  }

  /** How long to wait for a direct ack. */
  probeTimeout(index: MemberIndex): Millis {
    const { minProbeTimeout, initialProbeTimeout, maxProbeTimeout } = this.settings
    if (this.getEstimate(index).mean === 0) return initialProbeTimeout
    return Math.min(maxProbeTimeout, Math.max(minProbeTimeout, this.overdueDelay(index)))
  }

  /** How long after `maxProbeTimeout` an ack becomes overdue. 0 for a member that responds normally. */
  timeBeyondCap(index: MemberIndex): Millis {
    const { slowMemberTimeout, maxProbeTimeout } = this.settings
    return Math.min(slowMemberTimeout, Math.max(0, this.overdueDelay(index) - maxProbeTimeout))
  }

  /** The phi of an ack that has been outstanding for the given time. */
  phi(index: MemberIndex, silence: Millis): number {
    const { mean, deviation } = this.getEstimate(index)
    return computePhi((silence - mean) / deviation)
  }

  /** The delay at which the phi of an ack reaches the threshold. */
  private overdueDelay(index: MemberIndex): Millis {
    const { mean, deviation } = this.getEstimate(index)
    return mean + this.deviations * deviation
  }

  private getEstimate(index: MemberIndex): { mean: Millis; deviation: Millis } {
    const estimate = this.estimates.get(index)
    const mean = estimate?.mean ?? this.pooledMean
    const deviation = estimate?.deviation ?? this.pooledDeviation
    return { mean, deviation: Math.max(MIN_DEVIATION_MS, deviation) }
  }

  private add(index: MemberIndex, estimate: RttEstimate): void {
    this.estimates.set(index, estimate)
    if (this.estimates.size <= MAX_TRACKED_MEMBERS) return
    for (const oldest of this.estimates.keys()) {
      this.estimates.delete(oldest)
      return
    }
  }
}

function smoothMean(previous: Millis, sample: Millis): Millis {
  return previous === 0 ? sample : previous + (sample - previous) * MEAN_GAIN
}

function smoothDeviation(previous: Millis, mean: Millis, sample: Millis): Millis {
  if (mean === 0) return sample / 2
  return previous + (Math.abs(sample - mean) - previous) * DEVIATION_GAIN
}
