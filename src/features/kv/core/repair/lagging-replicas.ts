/**
 * Decides when a replica that is behind gets prompt repair. Being behind is no evidence by itself,
 * because hints deliver most missed writes. So the first repair waits until a report shows that hints
 * will not do, or until the replica stays behind.
 */
import type { Millis } from '../../../../base/machine.ts'
import type { HostId } from '../../../../gossip/identity.ts'

/**
 * A round does not cover the last minute. A replica that is still behind after this delay is repaired
 * again. The delay doubles each time, as long as the replica misses no further write.
 */
const RETRY_DELAY_MS: Millis = 120_000
const NO_MISS: Millis = -1

interface Lag {
  hasBeenRepaired: boolean
  /** The time of the last missed write that only repair can deliver, as known at the last repair. */
  missedAt: Millis
  /** When the replica was last repaired, or else when it fell behind. */
  since: Millis
  delay: Millis
}

export interface LaggingReplicasDeps {
  /**
   * Finds the replicas that only repair can bring up to date, each with the time of its last missed
   * write, or 0 if that is unknown.
   */
  readonly findAwaitingRepair: (behind: readonly HostId[]) => ReadonlyMap<HostId, Millis>
  readonly canRaiseWatermarks: () => boolean
}

export class LaggingReplicas {
  private readonly deps: LaggingReplicasDeps
  /** Bounded by the replicas of this node's segments. */
  private lags = new Map<HostId, Lag>()

  constructor(deps: LaggingReplicasDeps) {
    this.deps = deps
  }

  /** Whether a replica has been found to need repair, and is still behind. */
  awaitsRepair(hostId: HostId): boolean {
    return this.lags.get(hostId)?.hasBeenRepaired === true
  }

  /**
   * @param behind the live replicas that are behind now
   * @returns those of them that are to be repaired now
   */
  update(behind: readonly HostId[], now: Millis): readonly HostId[] {
    this.lags = new Map(behind.map((id) => [id, this.lags.get(id) ?? createLag(now)]))
    if (behind.length === 0) return []
    const awaiting = this.deps.findAwaitingRepair(behind)
    return [...this.lags].flatMap(([hostId, lag]) =>
      this.advance(lag, awaiting.get(hostId) ?? NO_MISS, now) ? [hostId] : [],
    )
  }

  /** @returns whether the replica is to be repaired now */
  private advance(lag: Lag, missedAt: Millis, now: Millis): boolean {
    const { hasBeenRepaired } = lag
    const hasNewMiss = missedAt > lag.missedAt
    if (hasNewMiss) lag.delay = hasBeenRepaired ? RETRY_DELAY_MS : 0
    if (now < lag.since + lag.delay) return false
    // A replica catches up when its watermarks pass its last miss. Without a new miss, a repetition
    // only serves that, so it waits until they can.
    const isRepetition = hasBeenRepaired && !hasNewMiss
    if (isRepetition && !this.deps.canRaiseWatermarks()) return false
    lag.hasBeenRepaired = true
    lag.missedAt = Math.max(lag.missedAt, missedAt)
    lag.since = now
    lag.delay = isRepetition ? 2 * lag.delay : RETRY_DELAY_MS
    return true
  }
}

function createLag(now: Millis): Lag {
  return { hasBeenRepaired: false, missedAt: NO_MISS, since: now, delay: RETRY_DELAY_MS }
}
