/**
 * Persists a node's state with group commit. The writes of one event-loop tick form one batch, or
 * several if they are large. Batches are synced in the thread pool, one at a time. Results are
 * reported by ticket, in order, so protocol code never blocks on the disk.
 */
import { fitting } from '../../base/fitting.js'
import type { Ticket } from '../../base/machine.js'

/** The destination of the batches. It must accept further writes after a failed one. */
export interface Database {
  /** Writes atomically, and resolves when the entries are durable. */
  write(entries: readonly StateEntry[]): Promise<void>
  close(): Promise<void>
}

export interface StateEntry {
  readonly key: string
  /** null deletes the entry. */
  readonly bytes: Uint8Array | null
}

interface Waiting extends StateEntry {
  readonly ticket: Ticket
  /**
   * In bytes. 0 marks a write rejected because the queue was full; it stays queued so that its
   * failure is reported in order.
   */
  readonly size: number
}

/** A longer queue means that the disk is hung, so further writes are reported as failed. */
const WAITING_BYTES = 16 * 1024 * 1024
/** A write pending for this long is reported as a hung disk. It may still complete. */
export const PATIENCE = 10_000
/**
 * Limits how much is checksummed in one event-loop tick. A single larger write forms its own batch.
 */
export const BATCH_BYTES = 1024 * 1024

export class Store {
  batches = 0
  failures = 0
  /** Error of the last batch that failed. */
  lastFailure: unknown
  private readonly database: Database
  private readonly answer: (ticket: Ticket, ok: boolean) => void
  private readonly onHanging: () => void
  private readonly patience: number
  /**
   * Writes not yet passed to the database: at most `WAITING_BYTES`, plus the tickets of rejected
   * writes.
   */
  private readonly waiting: Waiting[] = []
  private waitingBytes = 0
  private writing = false
  private scheduled = false
  /** Bounded by the pending calls to `flush`. */
  private flushed: (() => void)[] = []

  /**
   * @param onHanging called once for each batch that takes longer than `patience`; the batch's
   *   results are still reported when it finishes
   */
  constructor(
    database: Database,
    answer: (ticket: Ticket, ok: boolean) => void,
    onHanging: () => void = () => undefined,
    patience = PATIENCE,
  ) {
    this.database = database
    this.answer = answer
    this.onHanging = onHanging
    this.patience = patience
  }

  persist(ticket: Ticket, key: string, bytes: Uint8Array | null): void {
    const size = key.length + (bytes?.length ?? 0)
    const isRefused = this.waitingBytes + size > WAITING_BYTES
    this.waiting.push(
      isRefused ? { ticket, key, bytes: null, size: 0 } : { ticket, key, bytes, size },
    )
    if (!isRefused) this.waitingBytes += size
    this.schedule()
  }

  /** Resolves when the results of all queued writes have been reported. */
  flush(): Promise<void> {
    if (!this.writing && this.waiting.length === 0) return Promise.resolve()
    return new Promise((resolve) => this.flushed.push(resolve))
  }

  async close(): Promise<void> {
    await this.flush()
    await this.database.close()
  }

  private schedule(): void {
    if (this.writing || this.scheduled) return
    this.scheduled = true
    setImmediate(() => {
      this.scheduled = false
      void this.writeWaiting()
    })
  }

  private async writeWaiting(): Promise<void> {
    const batch = this.waiting.splice(
      0,
      fitting(this.waiting, BATCH_BYTES, ({ size }) => size),
    )
    this.waitingBytes -= batch.reduce((sum, { size }) => sum + size, 0)
    this.writing = true
    const ok = await this.write(batch.filter(({ size }) => size > 0))
    this.writing = false
    for (const { ticket, size } of batch) this.answer(ticket, ok && size > 0)
    if (this.waiting.length > 0) this.schedule()
    else for (const resolve of this.flushed.splice(0)) resolve()
  }

  private async write(entries: readonly StateEntry[]): Promise<boolean> {
    this.batches++
    const timer = setTimeout(this.onHanging, this.patience).unref()
    try {
      await this.database.write(entries)
      return true
    } catch (error) {
      this.failures++
      this.lastFailure = error
      return false
    } finally {
      clearTimeout(timer)
    }
  }
}
