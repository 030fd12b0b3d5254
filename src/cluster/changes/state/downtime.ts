/**
 * Measures for how long this node has observed each member to be absent. Every decision that bans
 * a member is based on this, not on the time at which gossip last changed the member's state.
 *
 * Time counts only while this process runs and sees a quorum of the ring's voters. A node that was
 * off, paused or partitioned cannot tell whether a member was down, so that time is no evidence.
 * After a restart, the downtimes begin at zero.
 *
 * The countdown of autoReplace advances while the member's removal is allowed, and runs backwards
 * while it is forbidden. The rules decide which is the case. It outlasts a restart (`saved-countdowns.ts`).
 */
import type { Millis, MonotonicMillis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { isGone, isPresent, type MemberState } from '../../../gossip/precedence.ts'
import { majority, findRingMember, getRingVoters, type RingRecord } from '../../record/record.ts'

/** The gossiped state of each member, and when it last changed. Unknown members give undefined. */
interface MemberStates {
  state(hostId: HostId): MemberState | undefined
  member(hostId: HostId): { readonly since: Millis } | undefined
}

/** Shorter process pauses count as observed: they are frequent on a busy host, and hide little. */
const MIN_PAUSE_MS: Millis = 5000
/** When there are more gaps, everything up to the oldest one counts as unobserved. */
const MAX_GAPS = 64

/** A period in which this node observed nothing. `to` is Infinity while it lasts. */
interface Gap {
  readonly from: Millis
  to: Millis
}

/** A countdown since it last changed its direction. */
interface Countdown {
  readonly isRunning: boolean
  readonly since: Millis
  /** How far it had got by then. */
  readonly progress: Millis
}

export class DowntimeTracker {
  private readonly members: MemberStates
  private observedFrom: Millis
  /** The record whose members were last searched for unknown ones. */
  private searchedRecord: RingRecord | undefined
  /** In order of time, without overlaps; at most MAX_GAPS. */
  private readonly gaps: Gap[] = []
  /** Ring members that gossip has no entry for, and since when. */
  private readonly unknownSince = new Map<HostId, Millis>()
  /**
   * The unknown members that an earlier run knew as up or down. They count as down. Any other
   * unknown member may have left on purpose so long ago that gossip has dropped its tombstone.
   */
  private readonly presumedDown: Set<HostId>
  /** Bounded by the ring's members. */
  private countdowns = new Map<HostId, Countdown>()
  /** The countdowns as an earlier run of this node last saved them. */
  private readonly resumed = new Map<HostId, Countdown>()

  /** @param expected the members that an earlier run of this node knew, and that had not left */
  constructor(members: MemberStates, startedAt: Millis, expected: readonly HostId[]) {
    this.members = members
    this.observedFrom = startedAt
    this.presumedDown = new Set(expected.filter((hostId) => members.state(hostId) === undefined))
    for (const hostId of this.presumedDown) this.unknownSince.set(hostId, startedAt)
  }

  /** Whether downtime is accumulating, because this node sees a quorum of the voters. */
  get isObserving(): boolean {
    return this.lastGapEnd !== Infinity
  }

  /** When this node last observed nothing. It is Infinity while that lasts. */
  private get lastGapEnd(): Millis {
    return this.gaps.at(-1)?.to ?? -Infinity
  }

  /**
   * Must be called whenever the record or the presence of a member has changed.
   *
   * @param findsUnknownMembers false skips the search for members that gossip has no entry for. A
   *   node that votes later then counts their absence from that time.
   */
  update(record: RingRecord, now: Millis, findsUnknownMembers = true): void {
    if (findsUnknownMembers && record !== this.searchedRecord) {
      this.searchedRecord = record
      for (const hostId of this.unknownSince.keys())
        if (findRingMember(record, hostId) === undefined) this.markKnown(hostId)
      for (const { hostId } of record.members)
        if (this.members.state(hostId) === undefined && !this.unknownSince.has(hostId))
          this.unknownSince.set(hostId, now)
    }

    const voters = getRingVoters(record)
    const present = voters.filter(({ hostId }) => isPresent(this.members.state(hostId) ?? 'down'))
    const hasQuorum = present.length >= majority(voters.length)
    const lastGap = this.gaps.at(-1)
    if (!hasQuorum) this.addGap(now, Infinity)
    else if (lastGap?.to === Infinity) lastGap.to = now
  }

  /** The members whose countdowns were running at the last call of `setCountdowns`. */
  listCountdowns(): HostId[] {
    return [...this.countdowns]
      .flatMap(([hostId, { isRunning }]) => (isRunning ? hostId : []))
      .sort()
  }

  /** Takes over a countdown of an earlier run, as if it had been held since that run saved it. */
  resumeCountdown(hostId: HostId, progress: Millis, savedAt: Millis): void {
    const countdown = { isRunning: false, since: savedAt, progress }
    this.resumed.set(hostId, countdown)
    this.countdowns.set(hostId, countdown)
  }

  /** Starts the resumed countdowns over. */
  discardResumedProgress(now: Millis): void {
    for (const [hostId, { isRunning }] of this.countdowns)
      if (this.resumed.has(hostId))
        this.countdowns.set(hostId, { isRunning, since: now, progress: 0 })
    this.resumed.clear()
  }

  /** How far each countdown has got, whether it runs or is held. */
  listProgress(now: Millis): { readonly hostId: HostId; readonly progress: Millis }[] {
    return [...this.countdowns.keys()].map((hostId) => ({
      hostId,
      progress: this.getProgress(hostId, now),
    }))
  }

  /**
   * Lets some countdowns run, holds others, and ends all the rest.
   * @param length the full length of a countdown, so that a hold of this length leaves nothing
   */
  setCountdowns(
    running: readonly HostId[],
    held: readonly HostId[],
    length: Millis,
    now: Millis,
  ): void {
    const turn = (hostId: HostId, isRunning: boolean): [HostId, Countdown] => {
      const current = this.countdowns.get(hostId)
      if (current?.isRunning === isRunning) return [hostId, current]
      const progress = Math.min(length, this.getProgress(hostId, now))
      return [hostId, { isRunning, since: now, progress }]
    }
    this.countdowns = new Map([
      ...held.map((hostId) => turn(hostId, false)),
      ...running.map((hostId) => turn(hostId, true)),
    ])
  }

  /**
   * Called once gossip has an entry for the member, which from then on provides the start of its
   * absence.
   */
  markKnown(hostId: HostId): void {
    this.unknownSince.delete(hostId)
    this.presumedDown.delete(hostId)
  }

  /** Stops presuming that members are down which gossip has found to have left. */
  forgetDeparted(): void {
    for (const hostId of this.presumedDown)
      if (isGone(this.members.state(hostId) ?? 'down')) this.markKnown(hostId)
  }

  /** Excludes a pause of this process that has just ended. */
  excludePause(duration: Millis, now: Millis): void {
    if (duration >= MIN_PAUSE_MS) this.addGap(now - duration, now)
  }

  private addGap(from: Millis, to: Millis): void {
    if (!this.isObserving) return
    this.gaps.push({ from: Math.max(from, this.gaps.at(-1)?.to ?? from), to })
    if (this.gaps.length > MAX_GAPS) this.observedFrom = this.gaps.shift()?.to ?? to
  }

  /**
   * For how long a member was observed to be absent, for any reason; undefined if it is present.
   */
  absentFor(hostId: HostId, now: Millis): Millis | undefined {
    if (isPresent(this.members.state(hostId) ?? 'down')) return undefined
    return this.measureObserved(this.findStart(hostId), now)
  }

  private measureObserved(from: Millis, now: Millis): Millis {
    let observed = now - from
    for (const gap of this.gaps)
      observed -= Math.max(0, Math.min(gap.to, now) - Math.max(gap.from, from))
    return observed
  }

  /** Like `absentFor`, but also undefined if the member has left on purpose, or may have. */
  downFor(hostId: HostId, now: Millis): Millis | undefined {
    const isDown = this.members.state(hostId) === 'down' || this.isPresumedDown(hostId)
    return isDown ? this.absentFor(hostId, now) : undefined
  }

  /** How far the countdown to a member's removal has got, whether it runs or is held. */
  getProgress(hostId: HostId, now: Millis): Millis {
    const countdown = this.countdowns.get(hostId)
    if (countdown === undefined) return 0
    const { isRunning, since, progress } = countdown
    const change = isRunning ? this.measureObserved(since, now) : since - now
    const observed = (this.downFor(hostId, now) ?? 0) + this.getEarlierProgress(hostId)
    return Math.min(observed, Math.max(0, progress + change))
  }

  /** What an earlier run had counted, if the member's state has not changed since. */
  private getEarlierProgress(hostId: HostId): Millis {
    const resumed = this.resumed.get(hostId)
    const changedAt = this.members.member(hostId)?.since ?? Infinity
    return resumed !== undefined && changedAt <= resumed.since ? resumed.progress : 0
  }

  /** How far the countdown to a member's removal has got; undefined if it does not run. */
  countedFor(hostId: HostId, now: Millis): Millis | undefined {
    const downFor = this.downFor(hostId, now)
    if (this.countdowns.get(hostId)?.isRunning !== true || downFor === undefined) return undefined
    return this.getProgress(hostId, now)
  }

  /** When a member's countdown would have begun if it had run without a break. */
  findEffectiveCountdownStart(hostId: HostId): MonotonicMillis | undefined {
    const since = this.countdowns.get(hostId)?.since
    if (since === undefined || !this.isObserving) return undefined
    // Any time after the last gap gives the same result.
    const at = Math.max(this.lastGapEnd, since, this.findStart(hostId))
    const countedFor = this.countedFor(hostId, at)
    return countedFor === undefined ? undefined : at - countedFor
  }

  private findStart(hostId: HostId): Millis {
    const since = this.unknownSince.get(hostId) ?? this.members.member(hostId)?.since
    return Math.max(since ?? this.observedFrom, this.observedFrom)
  }

  /** Whether a member counts as down although gossip has no entry for it. */
  isPresumedDown(hostId: HostId): boolean {
    return this.presumedDown.has(hostId) && this.members.state(hostId) === undefined
  }
}
