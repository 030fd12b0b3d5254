/**
 * Decides when a replica that is behind gets prompt repair. Being behind is no evidence by itself:
 * every replica is behind just after its start, and hints deliver most missed writes. So the first
 * repair waits until a report shows that hints will not do, or until the replica stays behind.
 */
import type { Millis } from '../../../../base/machine.js'
import type { HostId } from '../../../../gossip/identity.js'

/**
 * A round does not cover the last minute. A replica that is still behind after this delay is repaired
 * again, and the delay doubles each time.
 */
const RETRY_DELAY_MS: Millis = 120_000

interface Lag {
  hasBeenRepaired: boolean
  /** The time of the last missed write that only repair can deliver, as it was reported. */
  missedAt: Millis | undefined
  retryAt: Millis
  retryDelay: Millis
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
      this.advance(lag, awaiting.get(hostId), now) ? [hostId] : [],
    )
  }

  /** @returns whether the replica is to be repaired now */
  private advance(lag: Lag, missedAt: Millis | undefined, now: Millis): boolean {
    const { hasBeenRepaired } = lag
    // A replica catches up when its watermarks pass its last miss. A repetition only serves that, so
    // it waits until they can.
    if (missedAt !== undefined && missedAt > (lag.missedAt ?? -1)) {
      Object.assign(lag, createLag(now), { hasBeenRepaired: true, missedAt })
      return !hasBeenRepaired
    }
    if (now < lag.retryAt || (hasBeenRepaired && !this.deps.canRaiseWatermarks())) return false
    lag.hasBeenRepaired = true
    lag.retryAt = now + lag.retryDelay
    lag.retryDelay *= 2
    return true
  }
}

function createLag(now: Millis): Lag {
  return {
    hasBeenRepaired: false,
    missedAt: undefined,
    retryAt: now + RETRY_DELAY_MS,
    retryDelay: RETRY_DELAY_MS,
  }
}
