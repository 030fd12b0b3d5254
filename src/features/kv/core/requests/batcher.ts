/**
 * Collects concurrent reads or writes into batches. The rows of a batch form one group: they have
 * the same keyspace, consistency level and timeout. Their replicas may differ.
 *
 * A batch collects rows until the end of the event-loop tick, or while the previous batch of its
 * group is running. Batches thus grow with the load, and a lone request does not wait. The rows of
 * a slow replica do not hold up the next batch, if they are at most half of theirs. A batch runs
 * only after it has closed, so whatever it sends to replicas is later than all of its requests.
 */
import { InFlightMap } from '../../../../base/collections/in-flight-map.ts'
import type { Millis } from '../../../../base/machine.ts'
import type { ServiceClock } from '../../../../base/timers.ts'
import type { BatchRow, GetRequest, PutRequest } from './client-request.ts'

/**
 * Limits the keys and values in one batch, which must fit in an RPC message. A larger row is sent
 * alone.
 */
const MAX_BATCH_BYTES = 512 * 1024

/** A batch has the deadline of its first row, so collecting takes only this part of the timeout. */
const MAX_COLLECT_FRACTION = 0.1

type RowRequest = GetRequest & Partial<Pick<PutRequest, 'value'>>

/** A request with the callback for its result. */
export interface WaitingRow<Request, Result> extends BatchRow<Request> {
  /** The end of the request's own timeout, in monotonic time. */
  readonly deadline: Millis
  readonly resolve: (result: Result) => void
}

export interface BatcherDeps<Request, Result> {
  readonly time: Pick<ServiceClock, 'now' | 'after'>
  /** Runs a batch, and calls `onResult` whenever one of its rows has a result. */
  readonly run: (
    rows: readonly WaitingRow<Request, Result>[],
    deadline: Millis,
    onResult: (waitingCount: number) => void,
  ) => void
}

export interface BatchLimits {
  readonly maxRows: number
  /** The longest time for which a batch collects rows while it waits for the previous batch. */
  readonly maxCollectMs: Millis
  /** The longest time for which a finished batch waits for the next requests of its clients. */
  readonly maxLingerMs: Millis
}

interface PendingBatch<Request, Result> {
  /** Bounded by `MAX_BATCH_BYTES` and `maxRows`. */
  readonly rows: WaitingRow<Request, Result>[]
  bytes: number
  /** Stops collecting rows, and runs the batch. Only the first call has an effect. */
  readonly close: () => void
  /** Once the batch has a result: how many rows the next batch waits for. */
  expectedRows: number | undefined
}

export class Batcher<Request extends RowRequest, Result> {
  private readonly deps: BatcherDeps<Request, Result>
  private readonly limits: BatchLimits
  /** The batch that is collecting rows, by group; bounded by the waiting callers. */
  private readonly collecting = new InFlightMap<string, PendingBatch<Request, Result>>()
  /** The latest batch that is running or lingers, by group; bounded by recent callers. */
  private readonly running = new InFlightMap<string, PendingBatch<Request, Result>>()

  constructor(deps: BatcherDeps<Request, Result>, limits: BatchLimits) {
    this.deps = deps
    this.limits = limits
  }

  add(row: WaitingRow<Request, Result>, timeoutMs: Millis): void {
    const { time } = this.deps
    const { level, keyspace, value } = row.request
    const group = `${timeoutMs} ${level} ${keyspace}`
    const bytes = row.key.length + (value?.length ?? 0)
    let batch = this.collecting.get(group)
    if (batch === undefined || !this.hasSpaceFor(batch, bytes)) {
      batch?.close()
      batch = this.open(group, timeoutMs)
    }
    batch.bytes += bytes
    batch.rows.push(row)
    if (batch.rows.length === this.running.get(group)?.expectedRows) time.after(0, batch.close)
  }

  private hasSpaceFor({ rows, bytes }: PendingBatch<Request, Result>, rowBytes: number): boolean {
    return rows.length < this.limits.maxRows && bytes + rowBytes <= MAX_BATCH_BYTES
  }

  private open(group: string, timeoutMs: Millis): PendingBatch<Request, Result> {
    const { time } = this.deps
    const deadline = time.now() + timeoutMs
    const batch: PendingBatch<Request, Result> = {
      rows: [],
      bytes: 0,
      close: () => {
        if (this.collecting.get(group) !== batch) return
        this.collecting.delete(group)
        cancelTimer()
        this.runBatch(group, batch, deadline)
      },
      expectedRows: undefined,
    }
    const maxDelayMs = Math.min(this.limits.maxCollectMs, timeoutMs * MAX_COLLECT_FRACTION)
    const cancelTimer = time.after(this.running.get(group) ? maxDelayMs : 0, batch.close)
    this.collecting.set(group, batch)
    return batch
  }

  private runBatch(group: string, batch: PendingBatch<Request, Result>, deadline: Millis): void {
    const { time, run } = this.deps
    this.running.set(group, batch)
    const startedAt = time.now()
    const half = batch.rows.length >> 1
    let cancelLinger: (() => void) | undefined
    run(batch.rows, deadline, (waitingCount) => {
      batch.expectedRows ??= batch.rows.length + (this.collecting.get(group)?.rows.length ?? 0)
      // The rest of the rows get a short time to finish. If they do, the batch lingers as a whole.
      if (waitingCount !== half && waitingCount !== 0) return
      cancelLinger?.()
      // Lingering costs less than the batch that it saves, and leaves time for short timeouts.
      const delayMs = Math.min(this.limits.maxLingerMs, (time.now() - startedAt) / 2)
      cancelLinger = this.linger(group, batch, delayMs)
    })
  }

  /**
   * Holds back the next batch briefly, until the clients of a finished one have sent their next
   * requests. Otherwise busy clients would split into two sets that take turns, which doubles the
   * requests and disk syncs per row. A lone request does not linger.
   *
   * @returns a function that cancels the end of the wait
   */
  private linger(
    group: string,
    batch: PendingBatch<Request, Result>,
    delayMs: Millis,
  ): (() => void) | undefined {
    const startNextBatch = (): void => {
      if (this.running.get(group) !== batch) return
      this.running.delete(group)
      this.collecting.get(group)?.close()
    }
    if (batch.expectedRows !== 1 && delayMs > 0)
      return this.deps.time.after(delayMs, startNextBatch)
    startNextBatch()
    return undefined
  }
}
