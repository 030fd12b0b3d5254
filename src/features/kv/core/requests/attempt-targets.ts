/** The replicas of one attempt: which to contact first, and how long to wait for them. */
import { NEVER, type Millis } from '../../../../base/machine.ts'
import type { RingRecord } from '../../../../cluster/record/record.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import type { Member } from '../../../../ring/member.ts'
import { isCounted, type AckRequirement } from './consistency.ts'
import type { ReplicaLatencies } from './replica-latencies.ts'

/**
 * How long to wait for a replica whose latency is unmeasured, or that an attempt can do without.
 * Longer than a healthy replica takes, but short compared with a client's timeout.
 */
export const HEDGE_DELAY_MS: Millis = 50
/** Speculative retry starts after this multiple of a replica's 99th latency percentile. */
const RETRY_DELAY_FACTOR = 1.2
/** A replica is an outlier if its mean latency exceeds that of the others by this factor. */
const OUTLIER_FACTOR = 2
/** Below this, timers and the event loop vary more than replicas do. */
const MIN_RETRY_DELAY_MS: Millis = 10
const MAX_RETRY_DELAY_MS: Millis = 1000

export interface AttemptContext {
  readonly ring: {
    readonly self: HostId
    readonly dc: string
    readonly record: RingRecord | undefined
    isPresent(hostId: HostId): boolean
    isBehind?(hostId: HostId): boolean
  }
  /** The time at which the operation fails. */
  readonly deadline: Millis
  /** Undefined if the host does not measure latency. Such a host does not support digests either. */
  readonly latencies: ReplicaLatencies | undefined
  /** Whether other rows are about to contact this replica, so that a call would share their message. */
  readonly isContacted: ((hostId: HostId) => boolean) | undefined
}

export class AttemptTargets {
  /** All replicas of the row, in the order in which a read prefers them. */
  readonly order: readonly HostId[]
  readonly startedAt: Millis
  private readonly members: readonly Member[]
  private readonly context: AttemptContext

  constructor(members: readonly Member[], context: AttemptContext, now: Millis) {
    this.order = members.map(({ id }) => id)
    this.startedAt = now
    this.members = members
    this.context = context
  }

  get measuresLatency(): boolean {
    return this.context.latencies !== undefined
  }

  isPresent(hostId: HostId): boolean {
    return this.context.ring.isPresent(hostId)
  }

  /** Whether a read sends this replica the digest of a local version; see `digest-reads.ts`. */
  receivesDigest(hostId: HostId): boolean {
    const { dc } = this.context.ring
    const isRemote = this.members[this.order.indexOf(hostId)]?.dc !== dc
    return isRemote && this.measuresLatency
  }

  /** Returns the live replicas that count towards the requirements. */
  listCandidates(requirements: readonly AckRequirement[]): HostId[] {
    return this.order.filter((hostId) => isCounted(requirements, hostId) && this.isPresent(hostId))
  }

  /** Returns the preferred live replicas, just enough to meet the requirements. */
  selectFirst(requirements: readonly AckRequirement[]): HostId[] {
    const candidates = this.listCandidates(requirements)
    // Avoids `flatMap`, which would cost more than the rest of this method.
    const wanted: HostId[] = []
    for (const { count, from } of requirements) {
      let missing = count
      for (const hostId of candidates)
        if (missing > 0 && from.includes(hostId)) {
          wanted.push(hostId)
          missing--
        }
    }
    return candidates.filter((hostId) => wanted.includes(hostId))
  }

  /**
   * Returns when to stop waiting for replicas and contact others (speculative retry). At least half
   * of the remaining time is left to those.
   */
  getRetryTime(
    contacted: readonly HostId[],
    requirements: readonly AckRequirement[],
    sentAt: Millis,
  ): Millis {
    const { latencies, deadline } = this.context
    if (latencies === undefined) return sentAt + HEDGE_DELAY_MS
    let delay = MIN_RETRY_DELAY_MS
    for (const hostId of contacted) {
      const percentile = latencies.getPercentile(hostId, this.startedAt)
      delay = Math.max(
        delay,
        percentile === undefined ? HEDGE_DELAY_MS : percentile * RETRY_DELAY_FACTOR,
      )
    }
    if (delay > HEDGE_DELAY_MS)
      delay = Math.min(delay, this.getOutlierDelay(contacted, requirements))
    return sentAt + Math.min(delay, MAX_RETRY_DELAY_MS, (deadline - sentAt) / 2)
  }

  /**
   * Returns how long to wait for an outlier; `NEVER` if there is none. A replica that often pauses
   * is never overdue by its own percentile, so it is measured against the other contacted ones and
   * its substitute. If those are as slow, as under load or at a distance, more requests would not help.
   */
  private getOutlierDelay(
    contacted: readonly HostId[],
    requirements: readonly AckRequirement[],
  ): Millis {
    const { latencies, ring } = this.context
    const means = contacted.map((hostId) => latencies?.getMean(hostId, this.startedAt) ?? NEVER)
    const [highest = NEVER, second = 0] = means.toSorted((a, b) => b - a)
    const slowest = contacted[means.indexOf(highest)]
    const rest = this.listCandidates(requirements).filter((id) => !contacted.includes(id))
    // A retry goes to all the rest, and one that is behind might respond first.
    if (slowest === undefined || highest === NEVER || rest.some((id) => ring.isBehind?.(id)))
      return NEVER
    const substitute = rest.find((id) =>
      requirements.every(({ from }) => from.includes(id) || !from.includes(slowest)),
    )
    if (substitute === undefined) return NEVER
    const expected = latencies?.estimateSubstitute(substitute, this.startedAt) ?? 0
    const limit = OUTLIER_FACTOR * Math.max(second, expected)
    if (highest <= limit) return NEVER
    const wait = Math.max(limit, HEDGE_DELAY_MS)
    // The substitute starts only after the wait, so it cannot beat a replica that is just a little later.
    const late = latencies?.getMeanAbove(slowest, wait, this.startedAt) ?? 0
    return late > wait + expected ? wait : NEVER
  }
}
