/**
 * Recent response times of other nodes, like Cassandra's dynamic snitch. A moving average ranks the
 * nodes, a percentile tells when a response is overdue, and a mean whether a node is slow for long.
 */
import { BoundedMap } from '../../../../base/collections/bounded-map.ts'
import type { Millis } from '../../../../base/machine.ts'
import type { HostId } from '../../../../gossip/identity.ts'

const WINDOW_SAMPLES = 128
const PERCENTILE = 0.99
/** Once the window is full, the percentile is recomputed only after this many new samples. */
const RECOMPUTE_INTERVAL_SAMPLES = 32
/** The weight of the newest sample in the moving average. */
const SMOOTHING_FACTOR = 0.25
/** A node without a sample for this long counts as unmeasured, so that it is tried again. */
const EXPIRY_MS: Millis = 10_000
/** A node loses its rank only if it is slower than another by this factor and this margin. */
const SLOWNESS_FACTOR = 1.25
const SLOWNESS_MARGIN_MS: Millis = 2
const MAX_LOST_RACES = 1024

/** Shared, so that computing a percentile of a full window allocates nothing. */
const sortedSamples = new Float32Array(WINDOW_SAMPLES)

class LatencyWindow {
  average: Millis = 0
  updatedAt: Millis = 0
  private readonly samples = new Float32Array(WINDOW_SAMPLES)
  private count = 0
  private cachedPercentile: Millis = 0
  private cachedMean: Millis = 0
  /** The sample count at which the cached values become outdated. */
  private recomputeAt = 0

  get percentile(): Millis {
    this.recompute()
    return this.cachedPercentile
  }

  get mean(): Millis {
    this.recompute()
    return this.cachedMean
  }

  getMeanAbove(limit: Millis): Millis {
    let sum = 0
    let count = 0
    for (const sample of this.samples)
      if (sample > limit) {
        sum += sample
        count++
      }
    return count === 0 ? limit : sum / count
  }

  private recompute(): void {
    if (this.count < this.recomputeAt) return
    const size = Math.min(this.count, WINDOW_SAMPLES)
    // Unused slots are 0, and so sort first.
    sortedSamples.set(this.samples)
    sortedSamples.sort()
    this.cachedPercentile =
      sortedSamples[WINDOW_SAMPLES - size + Math.ceil(size * PERCENTILE) - 1] ?? 0
    this.cachedMean = this.samples.reduce((sum, sample) => sum + sample, 0) / size
    this.recomputeAt = this.count + (size < WINDOW_SAMPLES ? 1 : RECOMPUTE_INTERVAL_SAMPLES)
  }

  add(latency: Millis, now: Millis): void {
    this.average += (latency - this.average) * (this.count === 0 ? 1 : SMOOTHING_FACTOR)
    this.samples[this.count++ % WINDOW_SAMPLES] = latency
    this.updatedAt = now
  }
}

/** A node was asked to stand in for another one, whose response came first, after `latency`. */
interface LostRace {
  readonly latency: Millis
  readonly at: Millis
}

export class ReplicaLatencies {
  /** Bounded by the nodes that were contacted within `EXPIRY_MS` of each other. */
  private readonly windows = new Map<HostId, LatencyWindow>()
  /** Kept apart from the windows, because these are no response times and must not rank a node. */
  private readonly lostRaces = new BoundedMap<HostId, LostRace>(MAX_LOST_RACES)

  record(hostId: HostId, latency: Millis, now: Millis): void {
    const window = this.findWindow(hostId, now) ?? this.createWindow(hostId, now)
    window.add(latency, now)
  }

  /** Records that a node has not responded after `elapsed`, if that is slow for this node. */
  recordLowerBound(hostId: HostId, elapsed: Millis, now: Millis): void {
    if (elapsed > this.getAverage(hostId, now)) this.record(hostId, elapsed, now)
  }

  /** Records that a node was asked in vain, because an earlier call returned after `latency`. */
  recordLostRace(hostId: HostId, latency: Millis, now: Millis): void {
    this.lostRaces.set(hostId, { latency, at: now })
  }

  /**
   * Returns what to expect of a node that stands in for another. One that is never preferred, and
   * loses every race, stays unmeasured. It counts as fast only until it has lost one.
   */
  estimateSubstitute(hostId: HostId, now: Millis): Millis {
    const race = this.lostRaces.get(hostId)
    const isRecent = race !== undefined && now - race.at < EXPIRY_MS
    return this.getMean(hostId, now) ?? (isRecent ? race.latency : 0)
  }

  /** Returns the 99th percentile of a node's latency; undefined if it is unmeasured. */
  getPercentile(hostId: HostId, now: Millis): Millis | undefined {
    return this.findWindow(hostId, now)?.percentile
  }

  /** Returns the mean of a node's latency, which outlasts its fast moments; undefined if it is unmeasured. */
  getMean(hostId: HostId, now: Millis): Millis | undefined {
    return this.findWindow(hostId, now)?.mean
  }

  /** Returns the latency to expect of a node that has not responded within `elapsed`. */
  getMeanAbove(hostId: HostId, elapsed: Millis, now: Millis): Millis | undefined {
    return this.findWindow(hostId, now)?.getMeanAbove(elapsed)
  }

  /**
   * Returns the nodes fastest first, with unmeasured ones before all others. Keeps the given order
   * unless it puts a clearly slower node before a faster one, so that equal nodes share the load.
   */
  rank<Node extends { readonly id: HostId }>(nodes: readonly Node[], now: Millis): readonly Node[] {
    let slowest = 0
    for (const { id } of nodes) {
      const average = this.getAverage(id, now)
      if (slowest > average * SLOWNESS_FACTOR + SLOWNESS_MARGIN_MS)
        return nodes.toSorted((a, b) => this.getAverage(a.id, now) - this.getAverage(b.id, now))
      slowest = Math.max(slowest, average)
    }
    return nodes
  }

  /** Returns a node's moving average; 0 if it is unmeasured. */
  getAverage(hostId: HostId, now: Millis): Millis {
    return this.findWindow(hostId, now)?.average ?? 0
  }

  private findWindow(hostId: HostId, now: Millis): LatencyWindow | undefined {
    const window = this.windows.get(hostId)
    return window !== undefined && now - window.updatedAt < EXPIRY_MS ? window : undefined
  }

  private createWindow(hostId: HostId, now: Millis): LatencyWindow {
    for (const id of this.windows.keys())
      if (this.findWindow(id, now) === undefined) this.windows.delete(id)
    const window = new LatencyWindow()
    this.windows.set(hostId, window)
    return window
  }
}
