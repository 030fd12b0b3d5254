/**
 * Persists a node's state with group commit. The writes of one event-loop tick form one batch, or
 * several if they are large. Batches are synced in the thread pool, one at a time. Results are
 * reported by ticket, in order, so protocol code never blocks on the disk.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises'
import { countItemsThatFit } from '../../base/wire/batch-size.ts'
import type { Ticket } from '../../base/machine.ts'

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

interface QueuedWrite extends StateEntry {
  readonly ticket: Ticket
  /**
   * In bytes. 0 marks a write rejected because the queue was full; it stays queued so that its
   * failure is reported in order.
   */
  readonly size: number
}

/** A longer queue means that the disk is hung, so further writes are reported as failed. */
const MAX_QUEUED_BYTES = 16 * 1024 * 1024
/** A write pending for this long is reported as a hung disk. It may still complete. */
export const DISK_STALL_TIMEOUT_MS = 10_000
/**
 * Limits how much is checksummed in one event-loop tick. A single larger write forms its own batch.
 */
export const MAX_STATE_BATCH_BYTES = 1024 * 1024

export class StateStore {
  batches = 0
  failures = 0
  /** Error of the last batch that failed. */
  lastFailure: unknown
  private readonly database: Database
  private readonly onResult: (ticket: Ticket, ok: boolean) => void
  private readonly onStall: () => void
  private readonly stallTimeoutMs: number
  /**
   * Writes not yet passed to the database: at most `MAX_QUEUED_BYTES`, plus the tickets of rejected
   * writes.
   */
  private readonly queue: QueuedWrite[] = []
  private queuedBytes = 0
  /** Set while there are queued writes, and resolves when all their results are reported. */
  private draining: Promise<void> | undefined

  /**
   * @param onStall called once for each batch that takes longer than `stallTimeoutMs`; the batch's
   *   results are still reported when it finishes
   */
  constructor(
    database: Database,
    onResult: (ticket: Ticket, ok: boolean) => void,
    onStall: () => void = () => undefined,
    stallTimeoutMs = DISK_STALL_TIMEOUT_MS,
  ) {
    this.database = database
    this.onResult = onResult
    this.onStall = onStall
    this.stallTimeoutMs = stallTimeoutMs
  }

  persist(ticket: Ticket, key: string, bytes: Uint8Array | null): void {
    const size = key.length + (bytes?.length ?? 0)
    const isRejected = this.queuedBytes + size > MAX_QUEUED_BYTES
    this.queue.push(
      isRejected ? { ticket, key, bytes: null, size: 0 } : { ticket, key, bytes, size },
    )
    if (!isRejected) this.queuedBytes += size
    this.draining ??= this.drainQueue()
  }

  /** Resolves when the results of all queued writes have been reported. */
  flush(): Promise<void> {
    return this.draining ?? Promise.resolve()
  }

  async close(): Promise<void> {
    await this.flush()
    await this.database.close()
  }

  private async drainQueue(): Promise<void> {
    try {
      while (this.queue.length > 0) {
        await yieldToEventLoop()
        await this.writeNextBatch()
      }
    } finally {
      this.draining = undefined
    }
  }

  private async writeNextBatch(): Promise<void> {
    const batch = this.queue.splice(
      0,
      countItemsThatFit(this.queue, MAX_STATE_BATCH_BYTES, ({ size }) => size),
    )
    this.queuedBytes -= batch.reduce((sum, { size }) => sum + size, 0)
    const ok = await this.write(batch.filter(({ size }) => size > 0))
    for (const { ticket, size } of batch) this.onResult(ticket, ok && size > 0)
  }

  private async write(entries: readonly StateEntry[]): Promise<boolean> {
    this.batches++
    // oxlint-disable-next-line murmur/scoped -- hot path: once per batch
    const timer = setTimeout(this.onStall, this.stallTimeoutMs).unref()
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
