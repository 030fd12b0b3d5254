/**
 * Estimates the cluster's wall clock time. Each node sends its clock with introductions and some
 * pings. Any node can therefore report a skewed clock, and a node whose own clock is skewed uses
 * the median instead. An application host only follows: its own clock has no vote, even locally.
 */
import type { Address, Millis } from '../../base/machine.ts'
import { MIN_VALID_WALL_TIME_MS, type WallTime } from './wall-time.ts'
import type { HostId, Identity } from '../identity.ts'
import type { Message } from '../wire/message.ts'
import type { Outbox } from '../outbox.ts'
import { NO_MEMBER, type MemberTable } from '../table/members.ts'
import type { ClockView } from '../view.ts'
import { isReliedOn } from '../role.ts'

/**
 * Clocks further apart than this count as skewed. A message may be queued for seconds, whereas NTP
 * keeps clocks within milliseconds.
 */
export const MAX_CLOCK_SKEW_MS: Millis = 60_000

export const CLOCK_SAMPLE_TTL_MS: Millis = 900_000
/** The median uses the most recent samples, skewed or not, so that it is unbiased. */
const MEDIAN_SAMPLE_SIZE = 64
/** Leaves space for older skewed samples, which are only reported and do not affect the median. */
const MAX_CLOCK_SAMPLES = 2 * MEDIAN_SAMPLE_SIZE
/** Costs 11 bytes about every ten seconds. */
const CLOCK_EVERY_N_PINGS = 16
/**
 * After its clock jumps by at least `MIN_ANNOUNCED_STEP_MS`, a node includes its clock in every
 * ping for this long.
 */
const STEP_ANNOUNCE_PERIOD_MS: Millis = 30_000
const MIN_ANNOUNCED_STEP_MS: Millis = 500
/** The time that a process needs after a pause to read its queued messages. */
const BACKLOG_DRAIN_MS: Millis = 5000

interface ClockSample {
  readonly identity: Identity
  /**
   * The peer's wall clock minus the local monotonic time on arrival. Message delay makes this too
   * small, so the larger of the last two values is used.
   */
  readonly offset: number
  /** The offset from the most recent message alone. */
  readonly lastOffset: number
  /** The offset of the peer's own estimate of the cluster time. */
  readonly medianOffset: number
  /**
   * The amount added to the three offsets since the last message, because this machine seems to
   * have been suspended.
   */
  readonly suspensionAdjustment: Millis
  readonly receivedAt: Millis
  /** Whether the most recent message may have waited for the end of a pause of this process. */
  readonly wasQueued: boolean
  /** Whether that holds for both messages from which `offset` comes. */
  readonly isInexact: boolean
  isSkewed: boolean
}

function isWithinSkew(one: number, other: number): boolean {
  return Math.abs(one - other) <= MAX_CLOCK_SKEW_MS
}

export class ClusterClock {
  private readonly wallTime: WallTime
  private readonly outbox: Pick<Outbox, 'event'>
  /** By host ID, most recent last; bounded by `MAX_CLOCK_SAMPLES`. */
  private readonly samples = new Map<HostId, ClockSample>()
  private now: Millis = 0
  /** How far the median clock is ahead of the local one, or 0 while they agree. */
  private correction: Millis = 0
  /** Until this time, every ping includes the local clock. */
  private announceUntil: Millis = 0
  /**
   * Until this time, received clocks are ignored: their messages may have been queued so long that
   * the senders would seem to be behind.
   */
  private staleUntil: Millis = -Infinity
  private lastPauseAt: Millis = -Infinity
  private isLocalSkewed = false
  /** Until this time, every ping requests the peer's clock. */
  private requestUntil: Millis = -Infinity
  /**
   * The size of a local clock jump that no newer sample has explained yet. Either the clock was set
   * wrongly or the machine was suspended. The monotonic clock stops during suspension, which makes
   * all older samples seem wrong by the same amount.
   */
  private unexplainedStep: Millis | undefined
  /** Samples since the jump that support the suspension theory, minus those that contradict it. */
  private suspensionVotes = 0
  /**
   * Whether all samples agree with the local clock, so that another agreeing sample needs no
   * recomputation.
   */
  private allAgree = true

  constructor(wallTime: WallTime, outbox: Pick<Outbox, 'event'>) {
    this.wallTime = wallTime
    this.outbox = outbox
  }

  setTime(now: Millis): void {
    this.now = now
  }

  /** The local wall clock, in epoch milliseconds. */
  get localTime(): number {
    return this.wallTime.at(this.now)
  }

  /** The cluster's median time, in epoch milliseconds. */
  get time(): number {
    return this.timeAt(this.now)
  }

  /**
   * The cluster time at a given monotonic time. Rounded to whole milliseconds because it is
   * persisted.
   */
  timeAt(now: Millis): number {
    return Math.round(this.wallTime.at(now) + this.correction)
  }

  /** Whether the ping with this sequence number should include the local clock. */
  shouldSendClock(sequence: number): boolean {
    return sequence % CLOCK_EVERY_N_PINGS === 0 || this.now < this.announceUntil
  }

  /**
   * Whether pings should request the peers' clocks, after a large jump of the local one. One sample
   * is not enough, because that peer's clock may have been set equally wrong.
   */
  get needsSamples(): boolean {
    return this.now < this.requestUntil
  }

  recordSample(
    identity: Identity,
    { wallClock, clusterTime }: Pick<Message, 'wallClock' | 'clusterTime'>,
    self: Identity,
  ): void {
    const { now, samples } = this
    if (identity.hostId === self.hostId || now < this.staleUntil) return
    const existing = samples.get(identity.hostId)
    if (existing?.identity.address !== identity.address) this.dropSamplesAt(identity.address)
    // A restart may have changed the clock.
    const isSameInstance = existing?.identity.tag === identity.tag
    const lastOffset = wallClock - now
    if (isSameInstance) this.explainStep(existing, lastOffset)
    const previous = isSameInstance ? samples.get(identity.hostId) : undefined
    const offset = previous === undefined ? lastOffset : Math.max(lastOffset, previous.lastOffset)
    const medianOffset = clusterTime > 0 ? clusterTime - now : offset
    const isSkewed = existing?.isSkewed ?? false
    const wasQueued = now < this.lastPauseAt + BACKLOG_DRAIN_MS
    samples.delete(identity.hostId)
    samples.set(identity.hostId, {
      identity,
      offset,
      lastOffset,
      medianOffset,
      suspensionAdjustment: 0,
      receivedAt: now,
      wasQueued,
      isInexact: wasQueued && (previous?.wasQueued ?? true),
      isSkewed,
    })
    if (samples.size > MEDIAN_SAMPLE_SIZE) this.evictOldSamples()
    if (!this.allAgree || !this.agreesWithLocal(offset) || !this.agreesWithLocal(medianOffset))
      this.updateSkews(self)
  }

  /**
   * Drops a departed member's sample if it is skewed. Otherwise one host that starts node after
   * node could outvote all others. An agreeing sample is kept, because the local clock may be the
   * wrong one.
   */
  handleMemberGone(hostId: HostId): void {
    if (this.samples.get(hostId)?.isSkewed === true) this.samples.delete(hostId)
  }

  /**
   * Expires old samples when the cluster has no other members, since no new sample will trigger
   * that. A node that is merely partitioned keeps its estimate.
   */
  handleNoPeers(self: Identity): void {
    if (!this.allAgree) this.updateSkews(self)
  }

  /** After a long pause of this process, ignores the clocks in the queued messages. */
  compensateForPause(duration: Millis): void {
    if (duration >= MIN_ANNOUNCED_STEP_MS) this.lastPauseAt = this.now
    this.staleUntil =
      duration > MAX_CLOCK_SKEW_MS / 2 ? this.now + BACKLOG_DRAIN_MS : this.staleUntil + duration
  }

  /**
   * Keeps the samples of present members as fresh as their pings would have.
   * @internal
   */
  skipProbes(duration: Millis, members: Pick<MemberTable, 'indexOfInstance' | 'isPresent'>): void {
    for (const [hostId, sample] of this.samples) {
      const index = members.indexOfInstance(sample.identity.tag)
      if (index !== NO_MEMBER && members.isPresent(index))
        this.samples.set(hostId, { ...sample, receivedAt: sample.receivedAt + duration })
    }
  }

  /** Handles a change of the local wall clock. */
  handleClockSet(wallTime: number, self: Identity): void {
    const step = wallTime - this.localTime
    const until = this.now + STEP_ANNOUNCE_PERIOD_MS
    if (Math.abs(step) >= MIN_ANNOUNCED_STEP_MS) this.announceUntil = until
    this.wallTime.set(wallTime, this.now)
    if (Math.abs(step) > MAX_CLOCK_SKEW_MS) {
      this.unexplainedStep = this.agreesWithMajority ? undefined : step
      this.requestUntil = this.unexplainedStep === undefined ? -Infinity : until
    }
    this.updateSkews(self)
  }

  /**
   * Whether the local clock agrees with at least half of the samples, in which case a preceding
   * jump was a correction.
   */
  private get agreesWithMajority(): boolean {
    const agreeing = [...this.samples.values()].filter(({ lastOffset }) =>
      this.agreesWithLocal(lastOffset),
    )
    return 2 * agreeing.length >= this.samples.size
  }

  /**
   * Explains a local clock jump using a peer sampled both before and after it. If the peer's offset
   * moved by the same amount, this machine was suspended, and the older samples are adjusted to
   * match.
   * @param lastOffset the peer's new offset
   */
  private explainStep(previous: ClockSample, lastOffset: number): void {
    const step = this.unexplainedStep
    if (step === undefined) return this.recountSuspensionVotes(previous, lastOffset)
    if (this.agreesWithLocal(previous.lastOffset)) return
    this.unexplainedStep = undefined
    if (!isWithinSkew(lastOffset, previous.lastOffset + step)) return
    this.suspensionVotes = 1
    for (const clock of this.samples.values())
      if (!this.agreesWithLocal(clock.lastOffset)) this.adjustSample(clock, step)
  }

  /**
   * Undoes the suspension adjustment once as many peers contradict it as support it. The
   * supporters' clocks were then just set equally wrong.
   */
  private recountSuspensionVotes(previous: ClockSample, lastOffset: number): void {
    if (previous.suspensionAdjustment === 0) return
    if (isWithinSkew(lastOffset, previous.lastOffset)) this.suspensionVotes++
    else if (isWithinSkew(lastOffset, previous.lastOffset - previous.suspensionAdjustment)) {
      this.suspensionVotes--
      this.adjustSample(previous, -previous.suspensionAdjustment)
    }
    if (this.suspensionVotes > 0) return
    for (const clock of this.samples.values()) this.adjustSample(clock, -clock.suspensionAdjustment)
  }

  private adjustSample(clock: ClockSample, duration: Millis): void {
    const { identity, offset, lastOffset, medianOffset, suspensionAdjustment } = clock
    const moved = {
      offset: offset + duration,
      lastOffset: lastOffset + duration,
      medianOffset: medianOffset + duration,
      suspensionAdjustment: suspensionAdjustment + duration,
    }
    this.samples.set(identity.hostId, { ...clock, ...moved })
  }

  /**
   * Returns the wall clock of each recently sampled peer, minus the local monotonic clock. A node
   * without contact keeps its last samples. An inexact one counts only if no pause can explain it.
   */
  listOffsets(): number[] {
    const samples = [...this.samples.values()].slice(-MEDIAN_SAMPLE_SIZE)
    const oldest = (samples.at(-1)?.receivedAt ?? 0) - CLOCK_SAMPLE_TTL_MS
    return samples
      .filter(({ receivedAt }) => receivedAt >= oldest)
      .filter(({ isInexact, offset }) => !isInexact || !this.agreesWithLocal(offset))
      .map(({ offset }) => offset)
  }

  /** Returns the skewed clocks, including the local one. */
  views(self: Identity): ClockView[] {
    const views: ClockView[] = []
    const addView = ({ hostId, name }: Identity, ahead: Millis): void => {
      views.push({ hostId, name, ahead: Math.round(ahead), refused: false })
    }
    if (this.isLocalSkewed) addView(self, -this.correction)
    for (const clock of this.samples.values())
      if (clock.isSkewed && this.now - clock.receivedAt <= CLOCK_SAMPLE_TTL_MS)
        addView(clock.identity, this.computeSkew(clock))
    return views
  }

  private computeSkew({ offset }: ClockSample): Millis {
    return offset + this.now - this.time
  }

  private agreesWithLocal(offset: number): boolean {
    return Math.abs(offset + this.now - this.localTime) <= MAX_CLOCK_SKEW_MS
  }

  private updateSkews(self: Identity): void {
    const isFollower = !isReliedOn(self)
    // Among many application hosts a follower seldom gets a sample, so it keeps its last one.
    for (const [hostId, { receivedAt }] of this.samples)
      if (this.now - receivedAt > CLOCK_SAMPLE_TTL_MS && !(isFollower && this.samples.size === 1))
        this.samples.delete(hostId)
    this.correction = this.medianCorrection(isFollower)
    // After an unexplained jump, report no skew until a peer has been sampled again.
    if (this.unexplainedStep !== undefined && this.needsSamples) {
      this.allAgree = false
      return
    }
    const isLocalSkewed = this.correction !== 0
    this.allAgree = !isLocalSkewed
    if (isLocalSkewed !== this.isLocalSkewed)
      this.emitSkewEvent(self, -this.correction, isLocalSkewed)
    this.isLocalSkewed = isLocalSkewed
    for (const clock of this.samples.values()) {
      const ahead = this.computeSkew(clock)
      const isSkewed = Math.abs(ahead) > MAX_CLOCK_SKEW_MS
      if (isSkewed !== clock.isSkewed) this.emitSkewEvent(clock.identity, ahead, isSkewed)
      clock.isSkewed = isSkewed
      if (isSkewed || !this.agreesWithLocal(clock.medianOffset)) this.allAgree = false
    }
  }

  /**
   * How far the median clock is ahead of the local one, or 0 if within the tolerated skew. With an
   * even count, the middle value closer to the local clock wins, because two nodes alone cannot
   * determine which is wrong.
   */
  private medianCorrection(isFollower: boolean): Millis {
    const localTime = this.localTime
    const differences = [...this.samples.values()]
      .slice(-MEDIAN_SAMPLE_SIZE)
      .map(({ medianOffset }) => medianOffset + this.now - localTime)
    const hasVote = localTime >= MIN_VALID_WALL_TIME_MS && !isFollower
    if (hasVote || differences.length === 0) differences.push(0)
    differences.sort((a, b) => a - b)
    const low = differences[(differences.length - 1) >> 1] ?? 0
    const high = differences[differences.length >> 1] ?? 0
    const median = Math.abs(low) < Math.abs(high) ? low : high
    return Math.abs(median) > MAX_CLOCK_SKEW_MS ? median : 0
  }

  private emitSkewEvent(member: Identity, ahead: Millis, isSkewed: boolean): void {
    this.outbox.event(
      isSkewed
        ? { kind: 'clock.differs', member, ahead: Math.round(ahead) }
        : { kind: 'clock.agrees', member },
    )
  }

  /**
   * Keeps one sample per address, however many nodes start there in succession and whether or not
   * they are admitted.
   */
  private dropSamplesAt(address: Address): void {
    for (const { identity } of this.samples.values())
      if (identity.address === address) this.samples.delete(identity.hostId)
  }

  /** Drops samples that are too old for the median, except for the most recent skewed ones. */
  private evictOldSamples(): void {
    const { samples } = this
    let excess = samples.size - MEDIAN_SAMPLE_SIZE
    for (const { identity, isSkewed } of samples.values()) {
      if (excess-- <= 0) break
      if (!isSkewed) samples.delete(identity.hostId)
    }
    if (samples.size <= MAX_CLOCK_SAMPLES) return
    const [oldest] = samples.keys()
    if (oldest !== undefined) samples.delete(oldest)
  }
}
