/**
 * Decides which piece a node compares next. Any replica of a piece can lead a round. The first one
 * that is up does, and another one only if the piece is overdue by a quarter of its interval.
 * Rounds that overlap do no harm, so the replicas need not agree on a leader.
 */
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import { holds, meet, type Range } from '../../ring/range.js'
import type { Token } from '../../ring/token.js'
import type { RingRecord } from '../../cluster/record/record.js'
import { isTooFarAhead } from '../hybrid-clock.js'
import { partsOf, piecesOf, type RepairPiece } from './piece.js'

/** The interval at which every piece is compared. */
export const EVERY: Millis = 12 * 3_600_000
/** Replicas other than the first wait for this many times EVERY before they lead a round. */
const PATIENCE = 1.25
/** The least pause between two rounds of a piece, unless a replica returns. */
const AGAIN: Millis = 60_000
/** The same pause after a round in which a replica was missing: its return ends the pause. */
const AWAY: Millis = 3_600_000
/** The pause after a round that broke off; it grows by as much with each failure in a row. */
const SOON: Millis = 1000
/**
 * How many times a piece is halved at most after rounds that broke off, in case it is too large for
 * one: once more for each doubling of the store since the piece was cut. The first failure halves
 * nothing, for it may have been due to a new record.
 */
const HALVINGS = 8

/** A piece with what decides when it is compared. Times are epoch milliseconds. */
interface Turn {
  readonly piece: RepairPiece
  /** A replica may lack rows of the piece, or an operator wants it compared now. */
  urgent: boolean
  /**
   * Another replica holds a row that this node knows as deleted: a round finds out which is right.
   */
  disputed: boolean
  /** When this node led the last round of the piece, or else when it began to keep the piece. */
  since: Millis
  notBefore: Millis
  readonly halved: number
  /** Rounds in a row that broke off. */
  failures: number
  /** When the last of them did. */
  failedAt: Millis
  /** See `Ended.isHeld`. */
  held: boolean
  /**
   * A replica has returned since the last round of the piece began, so that round does not count.
   */
  again: boolean
}

export interface Ended {
  /** All replicas took part to the end. */
  readonly isWhole: boolean
  /**
   * The replicas hold the same; false: a deletion was in dispute, and another round must settle it.
   */
  readonly isEqual: boolean
  /**
   * All took part, but the floor could not rise: a former owner may still hold rows of the piece.
   */
  readonly isHeld: boolean
}

/** What the choice of a piece depends on. */
export interface ScheduleInput {
  readonly self: HostId
  isPresent(hostId: HostId): boolean
  /** Epoch milliseconds of the floor of a piece. */
  floorOf(piece: RepairPiece): Millis
}

export class RepairSchedule {
  private readonly duty: ScheduleInput
  private epoch = 0
  /** The latest time given to `under`. */
  private now: Millis = 0
  /** The `size` given to `under` when the pieces were cut, and the latest one; at least 1. */
  private readonly sizes = { cut: 1, latest: 1 }
  /** Bounded by the pieces that the node keeps. */
  private turns: readonly Turn[] = []
  /** When each replica last took part in a whole round; bounded by the members of the ring over time. */
  private readonly answers = new Map<HostId, Millis>()

  constructor(duty: ScheduleInput) {
    this.duty = duty
  }

  get pieces(): readonly RepairPiece[] {
    return this.turns.map(({ piece }) => piece)
  }

  /** Whether there are pieces that were cut under another record than that of an epoch. */
  isOutdatedAt(epoch: number): boolean {
    return this.turns.length > 0 && this.epoch !== epoch
  }

  /** The node acts on this record. @param size about how many pieces to make, see `piecesOf` */
  under(record: RingRecord, size: number, now: Millis): void {
    if (now < this.now) this.setBack(this.now - now)
    this.now = now
    this.sizes.latest = Math.max(1, size)
    if (record.epoch === this.epoch) return
    this.sizes.cut = this.sizes.latest
    const before = new Map(this.turns.map((turn) => [nameOf(turn.piece), turn]))
    this.epoch = record.epoch
    this.turns = piecesOf(record, this.duty.self, size).map((piece) => {
      // New pieces are urgent, see START: after a start or a movement replicas may lack writes.
      return { ...START, since: now, ...before.get(nameOf(piece)), piece }
    })
  }

  /** A replica was down, and is up again. */
  returned(hostId: HostId): void {
    for (const turn of this.turns) if (turn.piece.replicas.includes(hostId)) hurry(turn)
  }

  /**
   * Another replica holds a row that this node knows as deleted. This node leads the next round of
   * the piece, even if it is not the first replica: the others do not know of the dispute.
   */
  dispute(keyspace: string, token: Token): void {
    for (const turn of this.turns) {
      const { piece } = turn
      if (piece.keyspace === keyspace && holds(piece.range, token))
        turn.urgent = turn.disputed = true
    }
  }

  /** Compares soon: everything, one keyspace by its label, or one range of that. */
  hasten(keyspace?: string, range?: Range): void {
    for (const turn of this.turns) {
      const { piece } = turn
      const isMeant = keyspace === undefined || piece.keyspace === keyspace
      if (isMeant && (range === undefined || meet(piece.range, range))) hurry(turn)
    }
  }

  /** Whether some floor waits for former owners to clean up, see `Ended.isHeld`. */
  get isHeld(): boolean {
    return this.turns.some(({ held }) => held)
  }

  /** The former owners have cleaned up: pieces whose floor could not rise are compared again. */
  free(): void {
    for (const turn of this.turns) if (turn.held) hurry(turn)
  }

  // ANCHOR: next
  /** The piece whose turn it is; undefined: none is due. @param now epoch milliseconds */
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
    // A replica returned during the round: the piece stays urgent.
    if (turn.again) return
    turn.urgent = turn.disputed = !isEqual
    turn.notBefore = now + (isWhole ? AGAIN : AWAY)
  }

  /** These replicas took part in a round to its end. */
  answered(replicas: readonly HostId[], now: Millis): void {
    for (const hostId of replicas) this.answers.set(hostId, now)
  }

  /**
   * A round broke off though its replicas are up. After two failures the piece is halved.
   *
   * @param refused replicas that refused at once. One that refuses all pieces, as while its disk is full, would do so with
   *   smaller ones too, and the others would write and read for each of them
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

  /** The clock was set back: the pauses that it measures would last longer by as much. */
  private setBack(by: Millis): void {
    for (const turn of this.turns) {
      turn.since -= by
      turn.notBefore -= by
      turn.failedAt -= by
    }
  }

  /** Whether a piece is due, and this node is to lead its round. */
  private isOurs({ piece, urgent, disputed, since }: Turn, now: Millis): boolean {
    if (disputed) return true
    const { duty } = this
    const isThere = (hostId: HostId): boolean => hostId === duty.self || duty.isPresent(hostId)
    const first = piece.replicas.find(isThere)
    const floor = duty.floorOf(piece)
    // A floor far ahead was raised by a wrong clock, and does not say when the piece was compared. One that is a little
    // ahead does: this node's clock may be behind that of the node which led the round.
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
