/**
 * The clients of one operation. The response to a write is delayed until its row is on the local
 * disk, if this node is a replica of it, so that clients cannot fill the queue of the local store.
 */
import { at } from '../../../../base/assert.ts'
import type { Millis } from '../../../../base/machine.ts'
import type { Entry } from '../../../../base/storage.ts'
import type { ServiceClock } from '../../../../base/timers.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import type { DoneEffect } from './plane-effects.ts'

export interface WaitingClient {
  /** When the client gets its response at the latest, in monotonic time. */
  readonly deadline: Millis
  readonly resolve: (done: DoneEffect) => void
}

export class WaitingClients {
  /** One for each row of the operation, until all have their response. */
  private rows: readonly WaitingClient[]
  private readonly time: ServiceClock
  private onResult: ((waitingCount: number) => void) | undefined
  private waitingCount: number
  /** The writes that are in the local store. */
  private pendingWriteCount = 0
  /** The keys of all rows that were sent to the local store; bounded by the rows. */
  private readonly localKeys = new Set<Uint8Array | undefined>()
  /** Written rows that wait for those; bounded by the rows. */
  private readonly delayed: DoneEffect[] = []
  /**
   * The versions that the local store has failed, with this node's ID; bounded by the rows. A replica
   * whose disk is unconfirmed holds such a write, so the coordinator does not see a rejection.
   */
  private failedVersions: WeakMap<Uint8Array, HostId> | undefined
  private cancelTimer: (() => void) | undefined

  /**
   * @param onResult called after each response. Local writes must be reported until no client
   *   waits, even if every row has its outcome: a replica that recorded only the fencing token of a
   *   write is sent the write again
   */
  constructor(
    rows: readonly WaitingClient[],
    time: ServiceClock,
    onResult: (waitingCount: number) => void,
  ) {
    this.rows = rows
    this.time = time
    this.onResult = onResult
    this.waitingCount = rows.length
  }

  beginWrite(entries: readonly Entry[]): void {
    this.pendingWriteCount++
    for (const { key, value } of entries) {
      this.localKeys.add(key)
      this.failedVersions?.delete(value)
    }
  }

  endWrite(): void {
    this.pendingWriteCount--
    if (this.pendingWriteCount === 0) this.resolveDelayed()
  }

  /** Adds this node to `missed` in delayed and later responses for entries that its store failed. */
  recordFailedWrite(self: HostId, entries: readonly Entry[]): void {
    this.failedVersions ??= new WeakMap()
    for (const { value } of entries) this.failedVersions.set(value, self)
    for (const [index, done] of this.delayed.entries())
      this.delayed[index] = this.withLocalMiss(done)
  }

  respond(done: DoneEffect): void {
    const mayBeInStore = this.pendingWriteCount > 0 && this.localKeys.has(done.tried?.key)
    if (done.outcome.kind === 'written' && mayBeInStore) this.delay(this.withLocalMiss(done))
    else this.resolve(this.withLocalMiss(done))
  }

  private withLocalMiss(done: DoneEffect): DoneEffect {
    const { outcome } = done
    if (outcome.kind !== 'written') return done
    const self = this.failedVersions?.get(outcome.version)
    if (self === undefined || outcome.missed.includes(self)) return done
    return { ...done, outcome: { ...outcome, missed: [...outcome.missed, self] } }
  }

  private delay(done: DoneEffect): void {
    if (this.delayed.length === 0) {
      const { deadline } = at(this.rows, done.index)
      this.cancelTimer = this.time.after(deadline - this.time.now(), () =>
        this.resolveDue(deadline),
      )
    }
    this.delayed.push(done)
  }

  /** Responds to the clients whose deadline has passed. Those that joined the batch later wait on. */
  private resolveDue(timerAt: Millis): void {
    const now = Math.max(timerAt, this.time.now())
    for (const done of this.delayed.splice(0))
      if (at(this.rows, done.index).deadline <= now) this.resolve(done)
      else this.delay(done)
  }

  private resolveDelayed(): void {
    this.cancelTimer?.()
    for (const done of this.delayed.splice(0)) this.resolve(done)
  }

  private resolve(done: DoneEffect): void {
    at(this.rows, done.index).resolve(done)
    this.onResult?.(--this.waitingCount)
    if (this.waitingCount > 0) return
    // A slow disk keeps this object in memory, but counts only the rows that it is to store.
    this.rows = []
    this.onResult = undefined
  }
}
