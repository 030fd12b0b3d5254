/**
 * Decides which segment a node repairs next. Any replica of a segment can lead its round. Normally
 * the first live replica does; the others step in only if the segment is overdue by a quarter of
 * the interval. Overlapping rounds are harmless, so the replicas need not agree on a leader.
 */
import type { MemberLifetime } from '../../../../base/member-lifetime.js'
import type { Millis } from '../../../../base/machine.js'
import type { HostId } from '../../../../gossip/identity.js'
import { rangeContains, rangesOverlap, type Range } from '../../../../ring/range.js'
import type { Token } from '../../../../ring/token.js'
import type { RingRecord } from '../../../../cluster/record/record.js'
import { isTooFarAhead } from '../hybrid-clock.js'
import { splitRangeEvenly, computeRepairSegments, type RepairSegment } from './segment.js'

/** The interval at which every segment is repaired. */
export const REPAIR_INTERVAL_MS: Millis = 12 * 3_600_000
/**
 * Replicas other than the first wait this multiple of `REPAIR_INTERVAL_MS` before leading a round.
 */
const BACKUP_LEADER_DELAY_FACTOR = 1.25
/** The minimum time between two rounds of a segment, unless a replica returns. */
const MIN_ROUND_GAP_MS: Millis = 60_000
/** Replaces `MIN_ROUND_GAP_MS` while this node has lost rows of the segment. */
const RECOVERY_ROUND_GAP_MS: Millis = 1000
/**
 * The minimum time after a round in which a replica was missing. The replica's return ends the
 * wait.
 */
const REPLICA_DOWN_GAP_MS: Millis = 3_600_000
/** The delay after a failed round grows by this much with each consecutive failure. */
const FAILURE_BACKOFF_STEP_MS: Millis = 1000
/**
 * A segment whose rounds keep failing may be too large, so it is halved up to this many times, plus
 * once for each doubling of the store since the segments were computed. The first failure does not
 * halve it, since a new ring record may be the cause.
 */
const MAX_HALVINGS = 8

/** The scheduling state of a segment. Times are epoch milliseconds. */
interface SegmentState {
  readonly segment: RepairSegment
  /** A replica may lack rows of the segment, or an operator has requested its repair. */
  urgent: boolean
  /**
   * Another replica holds a row that this node knows to be deleted. A round decides which is right.
   */
  disputed: boolean
  /** This node has lost rows, and has not led a complete round of the segment since. */
  isRecovering: boolean
  /** When this node last led a round of the segment, or else when it began to own the segment. */
  since: Millis
  notBefore: Millis
  readonly halvings: number
  /** The number of consecutive failed rounds. */
  failures: number
  /** The time of the last failed round. */
  failedAt: Millis
  /**
   * The last round could not raise the purge watermark, because former owners have not cleaned up.
   */
  awaitsCleanup: boolean
  /** The segment became urgent again after its last round began, so that round does not count. */
  needsRerun: boolean
  /** A dispute arrived after the last round began, so that round may not have resolved it. */
  hasNewDispute: boolean
}

export interface RoundOutcome {
  /** All replicas took part to the end. */
  readonly allParticipated: boolean
  /**
   * Whether the replicas are identical. False if a deletion was disputed, which another round must
   * resolve.
   */
  readonly isEqual: boolean
  /**
   * All replicas took part, but the purge watermark could not advance because a former owner may
   * still hold rows of the segment.
   */
  readonly awaitsCleanup: boolean
}

/** The node state that scheduling depends on. */
export interface ScheduleInput {
  readonly self: HostId
  readonly untilLeavesRing: MemberLifetime<HostId>
  isPresent(hostId: HostId): boolean
  /** Returns a segment's purge watermark, in epoch milliseconds. */
  getPurgeWatermark(segment: RepairSegment): Millis
}

export class RepairSchedule {
  /** The replicas of this node's segments, including this node; bounded by the members. */
  replicas: readonly HostId[] = []
  private readonly input: ScheduleInput
  private epoch = 0
  /** Whether this node has lost rows, so that new segments start as `isRecovering`. */
  private isRecovering = false
  /** The last time passed to `updateRing`. */
  private now: Millis = 0
  /**
   * The target number of segments when they were last computed (`atLastSplit`) and now (`latest`);
   * at least 1.
   */
  private readonly sizes = { atLastSplit: 1, latest: 1 }
  /** Bounded by the node's repair segments. */
  private states: readonly SegmentState[] = []
  /** When each replica last took part in a complete round. */
  private readonly lastCompletedAt: Map<HostId, Millis>

  constructor(input: ScheduleInput) {
    this.input = input
    this.lastCompletedAt = input.untilLeavesRing.createMap()
  }

  get segments(): readonly RepairSegment[] {
    return this.states.map(({ segment }) => segment)
  }

  /** Makes this node lead a round of each segment, and of later ones until `endRecovery`. */
  startRecovery(): void {
    this.isRecovering = true
    for (const state of this.states) {
      state.isRecovering = true
      markUrgent(state)
    }
  }

  /** Makes this node lead a round of the segments that overlap a range, to restore their lost rows. */
  recoverRange(keyspace: string, range: Range): void {
    for (const state of this.states) {
      if (state.segment.keyspace !== keyspace || !rangesOverlap(state.segment.range, range))
        continue
      state.isRecovering = true
      markUrgent(state)
    }
  }

  /** Whether the next round of a segment must restore lost rows. */
  needsRecovery(segment: RepairSegment): boolean {
    return this.states.some((state) => state.segment === segment && state.isRecovering)
  }

  markRecovered(segment: RepairSegment): void {
    for (const state of this.states) if (state.segment === segment) state.isRecovering = false
  }

  /**
   * Ends the recovery if the segments are those of this epoch, and all of them have been recovered.
   * @returns whether it has ended
   */
  endRecovery(epoch: number): boolean {
    const isCurrent = epoch > 0 && epoch === this.epoch
    if (isCurrent && !this.states.some((state) => state.isRecovering)) this.isRecovering = false
    return !this.isRecovering
  }

  /**
   * Updates the clock, and recomputes the segments if the epoch has changed.
   * @param segmentCount the approximate number of segments
   */
  updateRing(record: RingRecord, segmentCount: number, now: Millis): void {
    if (now < this.now) this.shiftDeadlinesBack(this.now - now)
    this.now = now
    this.sizes.latest = Math.max(1, segmentCount)
    if (record.epoch === this.epoch) return
    this.sizes.atLastSplit = this.sizes.latest
    const before = new Map(this.states.map((state) => [toSegmentKey(state.segment), state]))
    this.epoch = record.epoch
    this.states = computeRepairSegments(record, this.input.self, segmentCount).map((segment) => {
      // New segments start as urgent, because replicas may lack writes after a restart or a range
      // movement.
      const initial = { ...INITIAL_STATE, isRecovering: this.isRecovering, since: now }
      return { ...initial, ...before.get(toSegmentKey(segment)), segment }
    })
    this.replicas = [...new Set(this.states.flatMap(({ segment }) => segment.replicas))]
  }

  /** Marks the segments of a replica that is up again as urgent. */
  onReplicaReturned(hostId: HostId): void {
    for (const state of this.states) if (state.segment.replicas.includes(hostId)) markUrgent(state)
  }

  /**
   * Records that another replica holds a row that this node knows to be deleted. This node leads
   * the segment's next round even if it is not the first replica, because only it knows of the
   * dispute.
   */
  markDisputed(keyspace: string, token: Token): void {
    for (const state of this.states) {
      const { segment } = state
      if (segment.keyspace === keyspace && rangeContains(segment.range, token))
        state.urgent = state.disputed = state.hasNewDispute = true
    }
  }

  /**
   * Marks segments as urgent: all of them, those of one keyspace (by label), or those in one range
   * of it.
   */
  expedite(keyspace?: string, range?: Range): void {
    for (const state of this.states) {
      const { segment } = state
      const matchesKeyspace = keyspace === undefined || segment.keyspace === keyspace
      if (matchesKeyspace && (range === undefined || rangesOverlap(segment.range, range)))
        markUrgent(state)
    }
  }

  /** Whether some purge watermark is waiting for former owners to clean up. */
  get awaitsCleanup(): boolean {
    return this.states.some(({ awaitsCleanup }) => awaitsCleanup)
  }

  /** Reschedules the segments whose purge watermark was waiting for former owners to clean up. */
  onCleanupDone(): void {
    for (const state of this.states) if (state.awaitsCleanup) markUrgent(state)
  }

  // ANCHOR: next
  /**
   * Returns the segment to repair next and clears its rerun flags, or undefined if none is due.
   * @param now epoch milliseconds
   */
  takeNext(now: Millis): RepairSegment | undefined {
    let best: { readonly state: SegmentState; readonly watermark: Millis } | undefined
    for (const state of this.states) {
      if (state.notBefore > now || !this.shouldLead(state, now)) continue
      const watermark = this.input.getPurgeWatermark(state.segment)
      if (best !== undefined && !hasHigherPriority(state, watermark, best)) continue
      best = { state, watermark }
    }
    if (best !== undefined) best.state.needsRerun = best.state.hasNewDispute = false
    return best?.state.segment
  }
  // ANCHOR_END: next

  onRoundEnded(
    segment: RepairSegment,
    { allParticipated, isEqual, awaitsCleanup }: RoundOutcome,
    now: Millis,
  ): void {
    const state = this.states.find((each) => each.segment === segment)
    if (state === undefined) return
    state.awaitsCleanup = awaitsCleanup
    state.failures = 0
    state.since = now
    // The segment became urgent again during the round, for example because a replica returned.
    if (state.needsRerun) return
    state.urgent = state.disputed = !isEqual || state.hasNewDispute
    const gap = state.isRecovering ? RECOVERY_ROUND_GAP_MS : MIN_ROUND_GAP_MS
    state.notBefore = now + (allParticipated ? gap : REPLICA_DOWN_GAP_MS)
  }

  /** Records that these replicas completed a round. */
  recordParticipation(replicas: readonly HostId[], now: Millis): void {
    for (const hostId of replicas) this.lastCompletedAt.set(hostId, now)
  }

  /**
   * Records a round that failed although its replicas are up. After two failures the segment is
   * halved.
   *
   * @param rejected the replicas that rejected the round outright. If one of them is rejecting all
   *   segments, for example with a full disk, halving would not help and would only add work for
   *   the others
   */
  onRoundFailed(segment: RepairSegment, now: Millis, rejected: readonly HostId[] = []): void {
    const state = this.states.find((each) => each.segment === segment)
    if (state === undefined) return
    const { failedAt } = state
    state.failedAt = now
    state.notBefore = now + FAILURE_BACKOFF_STEP_MS * (1 + state.failures++)
    const growth = Math.max(1, this.sizes.latest / this.sizes.atLastSplit)
    if (state.failures < 2 || 1 << state.halvings >= (1 << MAX_HALVINGS) * growth) return
    if (rejected.some((hostId) => (this.lastCompletedAt.get(hostId) ?? 0) < failedAt)) return
    const halves = splitRangeEvenly(segment.range, 2).map((range) => {
      return { ...state, segment: { ...segment, range }, halvings: state.halvings + 1 }
    })
    this.states = this.states.flatMap((each) => (each === state ? halves : [each]))
  }

  /** Compensates for a clock that was set back, which would otherwise lengthen every wait. */
  private shiftDeadlinesBack(by: Millis): void {
    for (const state of this.states) {
      state.since -= by
      state.notBefore -= by
      state.failedAt -= by
    }
  }

  /** Whether a segment is due and this node should lead its round. */
  private shouldLead(state: SegmentState, now: Millis): boolean {
    const { segment, urgent, disputed, isRecovering, since } = state
    if (disputed || isRecovering) return true
    const { input } = this
    const isUp = (hostId: HostId): boolean => hostId === input.self || input.isPresent(hostId)
    const first = segment.replicas.find(isUp)
    const watermark = input.getPurgeWatermark(segment)
    // A watermark far in the future came from a wrong clock, and does not show when the segment was
    // repaired. One slightly ahead is valid, because this node's clock may lag behind the leader's.
    const isWrong = isTooFarAhead({ millis: watermark, counter: 0 }, now)
    const age = now - (isWrong ? since : Math.max(since, watermark))
    return first === input.self
      ? urgent || age >= REPAIR_INTERVAL_MS
      : age >= REPAIR_INTERVAL_MS * BACKUP_LEADER_DELAY_FACTOR
  }
}

const INITIAL_STATE = {
  urgent: true,
  disputed: false,
  awaitsCleanup: false,
  needsRerun: false,
  hasNewDispute: false,
  notBefore: 0,
  halvings: 0,
  failures: 0,
  failedAt: 0,
}

function markUrgent(state: SegmentState): void {
  state.urgent = state.needsRerun = true
  state.notBefore = 0
  state.awaitsCleanup = false
}

/**
 * Segments with lost rows come first, then urgent ones, then the lowest purge watermark. Rounds that
 * other replicas lead raise the watermark of a segment without ending its recovery, so by watermark
 * alone it might never get its turn.
 */
function hasHigherPriority(
  state: SegmentState,
  watermark: Millis,
  best: { readonly state: SegmentState; readonly watermark: Millis },
): boolean {
  if (state.isRecovering !== best.state.isRecovering) return state.isRecovering
  if (state.urgent !== best.state.urgent) return state.urgent
  return watermark < best.watermark
}

function toSegmentKey({ keyspace, range: { left, right }, replicas }: RepairSegment): string {
  return [keyspace, left.hi, left.lo, right.hi, right.lo, ...replicas].join(' ')
}
