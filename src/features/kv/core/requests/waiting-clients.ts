/**
 * The clients of one operation. The response to a write is delayed until its batch is on the local
 * disk, so that clients cannot fill the queue of the local store.
 */
import { at } from '../../../../base/assert.js'
import type { Millis } from '../../../../base/machine.js'
import type { ServiceClock } from '../../../../base/timers.js'
import type { DoneEffect } from './plane-effects.js'

interface WaitingClient {
  readonly resolve: (done: DoneEffect) => void
}

export class WaitingClients {
  /** One for each row of the operation. */
  private readonly rows: readonly WaitingClient[]
  private readonly deadline: Millis
  private readonly time: ServiceClock
  private onFirstResult: (() => void) | undefined
  private unfinishedCount: number
  /** The writes that are in the local store. */
  private pendingWriteCount = 0
  /** Written rows that wait for those; bounded by the rows. */
  private readonly delayed: DoneEffect[] = []
  private cancelTimer: (() => void) | undefined

  constructor(
    rows: readonly WaitingClient[],
    deadline: Millis,
    time: ServiceClock,
    onFirstResult?: () => void,
  ) {
    this.rows = rows
    this.deadline = deadline
    this.time = time
    this.onFirstResult = onFirstResult
    this.unfinishedCount = rows.length
  }

  /** Whether every row has its outcome. */
  get isFinished(): boolean {
    return this.unfinishedCount === 0
  }

  beginWrite(): void {
    this.pendingWriteCount++
  }

  endWrite(): void {
    this.pendingWriteCount--
    if (this.pendingWriteCount === 0) this.resolveDelayed()
  }

  respond(done: DoneEffect): void {
    this.unfinishedCount--
    if (done.outcome.kind !== 'written' || this.pendingWriteCount === 0) return this.resolve(done)
    const { time } = this
    if (this.delayed.length === 0)
      this.cancelTimer = time.after(this.deadline - time.now(), () => this.resolveDelayed())
    this.delayed.push(done)
  }

  private resolveDelayed(): void {
    this.cancelTimer?.()
    for (const done of this.delayed.splice(0)) this.resolve(done)
  }

  private resolve(done: DoneEffect): void {
    const { onFirstResult } = this
    this.onFirstResult = undefined
    at(this.rows, done.index).resolve(done)
    onFirstResult?.()
  }
}
