/**
 * Decides which segment a node repairs next. Any replica of a segment can lead its round. Normally
 * the first live replica does; the others step in only if the segment is overdue by a quarter of
 * the interval. Overlapping rounds are harmless, so the replicas need not agree on a leader.
 */
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import { holds, meet, type Range } from '../../ring/range.js'
import type { Token } from '../../ring/token.js'
import type { RingRecord } from '../../cluster/record/record.js'
import { isTooFarAhead } from '../hybrid-clock.js'
import { partsOf, piecesOf, type RepairPiece } from './piece.js'

/** The interval at which every segment is repaired. */
export const EVERY: Millis = 12 * 3_600_000
/** Replicas other than the first wait this multiple of `EVERY` before leading a round. */
const PATIENCE = 1.25
/** The minimum time between two rounds of a segment, unless a replica returns. */
const AGAIN: Millis = 60_000
/**
 * The minimum time after a round in which a replica was missing. The replica's return ends the
 * wait.
 */
const AWAY: Millis = 3_600_000
/** The delay after a failed round grows by this much with each consecutive failure. */
const SOON: Millis = 1000
/**
 * A segment whose rounds keep failing may be too large, so it is halved up to this many times, plus
 * once for each doubling of the store since the segments were computed. The first failure does not
 * halve it, since a new ring record may be the cause.
 */
const HALVINGS = 8

/** The scheduling state of a segment. Times are epoch milliseconds. */
interface Turn {
  readonly piece: RepairPiece
  /** A replica may lack rows of the segment, or an operator has requested its repair. */
  urgent: boolean
  /**
   * Another replica holds a row that this node knows to be deleted. A round decides which is right.
   */
  disputed: boolean
  /** When this node last led a round of the segment, or else when it began to own the segment. */
  since: Millis
  notBefore: Millis
  readonly halved: number
  /** The number of consecutive failed rounds. */
  failures: number
  /** The time of the last failed round. */
  failedAt: Millis
  /**
   * The last round could not raise the purge watermark, because former owners have not cleaned up.
   */
  held: boolean
  /** The segment became urgent again after its last round began, so that round does not count. */
  again: boolean
}

export interface Ended {
  /** All replicas took part to the end. */
  readonly isWhole: boolean
  /**
   * Whether the replicas are identical. False if a deletion was disputed, which another round must
   * resolve.
   */
  readonly isEqual: boolean
  /**
   * All replicas took part, but the purge watermark could not advance because a former owner may
   * still hold rows of the segment.
   */
  readonly isHeld: boolean
}

/** The node state that scheduling depends on. */
export interface ScheduleInput {
  readonly self: HostId
  isPresent(hostId: HostId): boolean
  /** Returns a segment's purge watermark, in epoch milliseconds. */
  floorOf(piece: RepairPiece): Millis
}

export class RepairSchedule {
  private readonly duty: ScheduleInput
  private epoch = 0
  /** The last time passed to `under`. */
  private now: Millis = 0
  /**
   * The target number of segments when they were last computed (`cut`) and now (`latest`); at least
   * 1.
   */
  private readonly sizes = { cut: 1, latest: 1 }
  /** Bounded by the node's repair segments. */
  private turns: readonly Turn[] = []
  /**
   * When each replica last took part in a complete round; bounded by all past and present ring
   * members.
   */
  private readonly answers = new Map<HostId, Millis>()

  constructor(duty: ScheduleInput) {
    this.duty = duty
  }

  get pieces(): readonly RepairPiece[] {
    return this.turns.map(({ piece }) => piece)
  }

  /** Whether the current segments were computed for a different epoch. */
  isOutdatedAt(epoch: number): boolean {
    return this.turns.length > 0 && this.epoch !== epoch
  }

  /**
   * Updates the clock, and recomputes the segments if the epoch has changed.
   * @param size the approximate number of segments
   */
  under(record: RingRecord, size: number, now: Millis): void {
    if (now < this.now) this.setBack(this.now - now)
    this.now = now
    this.sizes.latest = Math.max(1, size)
    if (record.epoch === this.epoch) return
    this.sizes.cut = this.sizes.latest
    const before = new Map(this.turns.map((turn) => [nameOf(turn.piece), turn]))
    this.epoch = record.epoch
    this.turns = piecesOf(record, this.duty.self, size).map((piece) => {
      // New segments start as urgent, because replicas may lack writes after a restart or a range
      // movement.
      return { ...START, since: now, ...before.get(nameOf(piece)), piece }
    })
  }

  /** Marks the segments of a replica that is up again as urgent. */
  returned(hostId: HostId): void {
    for (const turn of this.turns) if (turn.piece.replicas.includes(hostId)) hurry(turn)
  }

  /**
   * Records that another replica holds a row that this node knows to be deleted. This node leads
   * the segment's next round even if it is not the first replica, because only it knows of the
   * dispute.
   */
  dispute(keyspace: string, token: Token): void {
    for (const turn of this.turns) {
      const { piece } = turn
      if (piece.keyspace === keyspace && holds(piece.range, token))
        turn.urgent = turn.disputed = true
    }
  }

  /**
   * Marks segments as urgent: all of them, those of one keyspace (by label), or those in one range
   * of it.
   */
  hasten(keyspace?: string, range?: Range): void {
    for (const turn of this.turns) {
      const { piece } = turn
      const isMeant = keyspace === undefined || piece.keyspace === keyspace
      if (isMeant && (range === undefined || meet(piece.range, range))) hurry(turn)
    }
  }

  /** Whether some purge watermark is waiting for former owners to clean up. */
  get isHeld(): boolean {
    return this.turns.some(({ held }) => held)
  }

  /** Reschedules the segments whose purge watermark was waiting for former owners to clean up. */
  free(): void {
    for (const turn of this.turns) if (turn.held) hurry(turn)
  }

  // ANCHOR: next
  /**
   * Returns the segment to repair next, or undefined if none is due.
   * @param now epoch milliseconds
   */
  next(now: Millis): RepairPiece | undefined {
    let best: { readonly turn: Turn; readonly floor: Millis } | undefined
    for (const turn of this.turns) {
      if (turn.notBefore > now || !this.isOurs(turn, now)) continue
      const floor = this.duty.floorOf(turn.piece)
      if (best !== undefined && !comesBefore(turn, floor, best)) continue
      best = { turn, floor }
    }
    if (best !== undefined) best.turn.again = false
    return best?.turn.piece
  }
  // ANCHOR_END: next

  ended(piece: RepairPiece, { isWhole, isEqual, isHeld }: Ended, now: Millis): void {
    const turn = this.turns.find((each) => each.piece === piece)
    if (turn === undefined) return
    turn.held = isHeld
    turn.failures = 0
    turn.since = now
    // The segment became urgent again during the round, for example because a replica returned.
    if (turn.again) return
    turn.urgent = turn.disputed = !isEqual
    turn.notBefore = now + (isWhole ? AGAIN : AWAY)
  }

  /** Records that these replicas completed a round. */
  answered(replicas: readonly HostId[], now: Millis): void {
    for (const hostId of replicas) this.answers.set(hostId, now)
  }

  /**
   * Records a round that failed although its replicas are up. After two failures the segment is
   * halved.
   *
   * @param refused the replicas that rejected the round outright. If one of them is rejecting all
   *   segments, for example with a full disk, halving would not help and would only add work for
   *   the others
   */
  failed(piece: RepairPiece, now: Millis, refused: readonly HostId[] = []): void {
    const turn = this.turns.find((each) => each.piece === piece)
    if (turn === undefined) return
    const { failedAt } = turn
    turn.failedAt = now
    turn.notBefore = now + SOON * (1 + turn.failures++)
    const growth = Math.max(1, this.sizes.latest / this.sizes.cut)
    if (turn.failures < 2 || 1 << turn.halved >= (1 << HALVINGS) * growth) return
    if (refused.some((hostId) => (this.answers.get(hostId) ?? 0) < failedAt)) return
    const halves = partsOf(piece.range, 2).map((range) => {
      return { ...turn, piece: { ...piece, range }, halved: turn.halved + 1 }
    })
    this.turns = this.turns.flatMap((each) => (each === turn ? halves : [each]))
  }

  /** Compensates for a clock that was set back, which would otherwise lengthen every wait. */
  private setBack(by: Millis): void {
    for (const turn of this.turns) {
      turn.since -= by
      turn.notBefore -= by
      turn.failedAt -= by
    }
  }

  /** Whether a segment is due and this node should lead its round. */
  private isOurs({ piece, urgent, disputed, since }: Turn, now: Millis): boolean {
    if (disputed) return true
    const { duty } = this
    const isThere = (hostId: HostId): boolean => hostId === duty.self || duty.isPresent(hostId)
    const first = piece.replicas.find(isThere)
    const floor = duty.floorOf(piece)
    // A watermark far in the future came from a wrong clock, and does not show when the segment was
    // repaired. One slightly ahead is valid, because this node's clock may lag behind the leader's.
    const isWrong = isTooFarAhead({ millis: floor, counter: 0 }, now)
    const age = now - (isWrong ? since : Math.max(since, floor))
    return first === duty.self ? urgent || age >= EVERY : age >= EVERY * PATIENCE
  }
}

const START = {
  urgent: true,
  disputed: false,
  held: false,
  again: false,
  notBefore: 0,
  halved: 0,
  failures: 0,
  failedAt: 0,
}

function hurry(turn: Turn): void {
  turn.urgent = turn.again = true
  turn.notBefore = 0
  turn.held = false
}

function comesBefore(
  turn: Turn,
  floor: Millis,
  best: { readonly turn: Turn; readonly floor: Millis },
): boolean {
  if (turn.urgent !== best.turn.urgent) return turn.urgent
  return floor < best.floor
}

function nameOf({ keyspace, range: { left, right }, replicas }: RepairPiece): string {
  return [keyspace, left.hi, left.lo, right.hi, right.lo, ...replicas].join(' ')
}
