/**
 * The disk writes of a lock acceptor. Every write includes the acceptor's status, and is reported
 * as complete only once all its keys are.
 *
 * Promises are not written. The status holds a ceiling above all of them, and after a restart every
 * ballot up to the ceiling counts as promised. For example, with a ceiling of 8192, ballots 5 and 6
 * are promised without a write, and a restarted acceptor rejects both.
 */
import { assert } from '../base/assert.ts'
import { NEVER, type Millis, type Ticket } from '../base/machine.ts'
import type { LockOutbox } from './lock-outbox.ts'
import { createStatusWrite, type AcceptorStatus, type DiskWrite } from './stored-locks.ts'

/**
 * Number of ballots that can be promised in memory after one write of the ceiling. A restart skips
 * them, and ballots must not outrun the wall clock (`BALLOTS_PER_MS`). This is 64 ms of that
 * clock, and a restarted acceptor reveals its ceiling only after a startup grace period of over 3
 * s, so even five acceptors in a crash loop fall behind the clock.
 */
const CEILING_STEP_BALLOTS = 2 ** 13
/** How long a deletion waits to be batched with another write. */
const DELETE_DELAY_MS: Millis = 1000

/** A write of several keys. `FollowUp` describes what the acceptor does once it is durable. */
export interface AcceptorWrite<FollowUp> {
  /** The epoch of the configuration in which the write was issued. */
  readonly configurationEpoch: number
  readonly status: AcceptorStatus
  readonly followUp: FollowUp | undefined
  remainingKeys: number
  hasFailed: boolean
}

export class AcceptorStorage<FollowUp> {
  private readonly outbox: LockOutbox
  /** The status that the next write stores. */
  private latestStatus: AcceptorStatus
  /** The newest status that is known to be durable. */
  private durableStatus: AcceptorStatus
  /** Writes in flight, keyed by ticket; bounded by the requests that arrive during a disk write. */
  private readonly inFlight = new Map<Ticket, AcceptorWrite<FollowUp>>()
  /** Keys to delete with the next write; bounded by the locks released within `DELETE_DELAY_MS`. */
  private readonly pendingDeletes = new Set<string>()
  private deleteAt: Millis = NEVER

  constructor(outbox: LockOutbox, restored: AcceptorStatus) {
    this.outbox = outbox
    this.latestStatus = restored
    this.durableStatus = restored
  }

  /** The current status, which may not be durable yet. */
  get status(): AcceptorStatus {
    return this.latestStatus
  }

  get durableWriteCount(): number {
    return this.durableStatus.writeCount
  }

  get wakeAt(): Millis {
    return this.deleteAt
  }

  tick(now: Millis): void {
    if (now < this.deleteAt) return
    for (const [key] of this.takePendingDeletes()) this.deleteNow(key)
  }

  /** Changes the status in memory. The next write stores it. */
  updateStatus(changes: Partial<AcceptorStatus>): void {
    const status = { ...this.latestStatus, ...changes }
    assert(status.ceiling >= this.latestStatus.ceiling, 'the ballot ceiling never falls')
    assert(status.resets >= this.latestStatus.resets, 'a reset is never forgotten')
    this.latestStatus = status
  }

  /** Makes the next write put the ceiling above this ballot. */
  raiseCeiling(ballot: number): void {
    if (ballot >= this.status.ceiling) this.updateStatus({ ceiling: ballot + CEILING_STEP_BALLOTS })
  }

  /** Whether a promise of this ballot would survive a restart. */
  isBelowDurableCeiling(ballot: number): boolean {
    return ballot < this.durableStatus.ceiling
  }

  /** Deletes a key. Nothing waits for the result. */
  deleteNow(key: string): void {
    this.outbox.persist(key, null)
  }

  /**
   * Deletes a key with the next write. No reply depends on the deletion, and a separate write would
   * cost an fsync.
   */
  scheduleDelete(key: string, now: Millis): void {
    this.pendingDeletes.add(key)
    this.deleteAt = Math.min(this.deleteAt, now + DELETE_DELAY_MS)
  }

  /** Writes keys together with the status, which holds the write count and the ceiling. */
  persist(configurationEpoch: number, writes: readonly DiskWrite[], followUp?: FollowUp): void {
    this.updateStatus({ writeCount: this.status.writeCount + 1 })
    const { status } = this
    for (const [key] of writes) this.pendingDeletes.delete(key)
    const all = [...writes, ...this.takePendingDeletes(), createStatusWrite(status)]
    const write = {
      configurationEpoch,
      status,
      followUp,
      remainingKeys: all.length,
      hasFailed: false,
    }
    for (const [key, bytes] of all) this.inFlight.set(this.outbox.persist(key, bytes), write)
  }

  /**
   * Handles the success or failure of writing one key.
   * @returns the write, if this was its last key
   */
  handleWriteResult(ticket: Ticket, ok: boolean): AcceptorWrite<FollowUp> | undefined {
    const write = this.inFlight.get(ticket)
    if (write === undefined) return undefined
    this.inFlight.delete(ticket)
    write.hasFailed ||= !ok
    write.remainingKeys--
    if (write.remainingKeys > 0) return undefined
    if (!write.hasFailed && write.status.writeCount > this.durableStatus.writeCount) {
      assert(write.status.ceiling >= this.durableStatus.ceiling, 'the ceiling on disk never falls')
      this.durableStatus = write.status
    }
    return write
  }

  private takePendingDeletes(): readonly DiskWrite[] {
    const taken = [...this.pendingDeletes].map((key) => [key, null] as const)
    this.pendingDeletes.clear()
    this.deleteAt = NEVER
    return taken
  }
}
