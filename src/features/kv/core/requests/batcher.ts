/**
 * Collects concurrent reads or writes into batches. The rows of a batch form one group: they have
 * the same keyspace, replicas, consistency level and timeout.
 *
 * A batch collects rows until the end of the event-loop tick, or while the previous batch of its
 * group is running. Batches thus grow with the load, and a lone request does not wait. A batch runs
 * only after it has closed, so whatever it sends to replicas is later than all of its requests.
 */
import { InFlightMap } from '../../../../base/in-flight-map.js'
import type { ConsistencyLevel } from '../../../../base/consistency-level.js'
import type { Millis } from '../../../../base/machine.js'
import type { ServiceClock } from '../../../../base/timers.js'
import type { ReplicaPlan } from '../../../../cluster/plan/replica-plan.js'
import type { RingRecord } from '../../../../cluster/record/record.js'
import { findReplicaPlan, type RingReader } from './coordinator.js'
import type { DataPlane, GetRequest, PutRequest } from './data-plane.js'

/**
 * Limits the keys and values in one batch, which must fit in an RPC message. A larger row is sent
 * alone.
 */
const MAX_BATCH_BYTES = 512 * 1024

type RowRequest = GetRequest & Partial<Pick<PutRequest, 'value'>>

export interface BatcherDeps {
  readonly cluster: RingReader
  readonly time: Pick<ServiceClock, 'now' | 'after'>
  readonly plane: Pick<DataPlane<never>, 'getStorageKey'>
}

export interface BatchLimits {
  readonly maxRows: number
  /** The longest time for which a batch collects rows while it waits for the previous batch. */
  readonly maxCollectMs: Millis
  /** The longest time for which a finished batch waits for the next requests of its clients. */
  readonly maxLingerMs: Millis
}

/** Requests for rows whose range is not moving under `record`. */
export interface Batch<Request> {
  readonly record: RingRecord
  readonly plan: ReplicaPlan
  readonly level: ConsistencyLevel
  /** The deadline of the first request. */
  readonly deadline: Millis
  /** Each request with its storage key; bounded by `MAX_BATCH_BYTES` and `maxRows`. */
  readonly rows: { readonly request: Request; readonly key: Uint8Array }[]
}

/** The result of each row of a batch, in order. It may end early if the other rows have none. */
type BatchResults<Result> = Promise<readonly (Result | undefined)[]>

interface PendingBatch<Request, Result> extends Batch<Request> {
  bytes: number
  readonly results: BatchResults<Result>
  /** Stops collecting rows, and runs the batch. Only the first call has an effect. */
  readonly close: () => void
  /** While the batch lingers: how many rows the next batch waits for. */
  expectedRows: number | undefined
}

export class Batcher<Request extends RowRequest, Result> {
  private readonly deps: BatcherDeps
  private readonly limits: BatchLimits
  private readonly run: (batch: Batch<Request>) => BatchResults<Result>
  /** The batch that is collecting rows, by group; bounded by the waiting callers. */
  private readonly collecting = new InFlightMap<string, PendingBatch<Request, Result>>()
  /** The latest batch that is running or lingers, by group; bounded by recent callers. */
  private readonly running = new InFlightMap<string, PendingBatch<Request, Result>>()

  constructor(
    deps: BatcherDeps,
    limits: BatchLimits,
    run: (batch: Batch<Request>) => BatchResults<Result>,
  ) {
    this.deps = deps
    this.limits = limits
    this.run = run
  }

  /**
   * Adds a request to a batch, and waits for its result.
   * @returns undefined if the batch has none for it, its keyspace is unknown, or its range is moving
   */
  async add(request: Request, timeoutMs: Millis): Promise<Result | undefined> {
    const { plane, cluster, time } = this.deps
    const { record } = cluster
    const key = plane.getStorageKey(request)
    const plan = findReplicaPlan(cluster, key)
    if (record === undefined || plan?.writes.length !== 1) return undefined
    const { level, keyspace, value } = request
    const replicas = plan.reads.members.map(({ id }) => id).sort()
    const group = `${timeoutMs} ${level} ${keyspace} ${replicas.join()}`
    const bytes = key.length + (value?.length ?? 0)
    let batch = this.collecting.get(group)
    if (batch?.record !== record || !this.hasSpaceFor(batch, bytes)) {
      batch?.close()
      batch = this.open(group, { record, plan, level, deadline: time.now() + timeoutMs })
    }
    batch.bytes += bytes
    const index = batch.rows.push({ request, key }) - 1
    if (batch.rows.length === this.running.get(group)?.expectedRows) time.after(0, batch.close)
    return (await batch.results)[index]
  }

  private hasSpaceFor({ rows, bytes }: PendingBatch<Request, Result>, rowBytes: number): boolean {
    return rows.length < this.limits.maxRows && bytes + rowBytes <= MAX_BATCH_BYTES
  }

  private open(
    group: string,
    { record, plan, level, deadline }: Omit<Batch<Request>, 'rows'>,
  ): PendingBatch<Request, Result> {
    let resolve: (results: BatchResults<Result>) => void
    const batch: PendingBatch<Request, Result> = {
      record,
      plan,
      level,
      deadline,
      rows: [],
      bytes: 0,
      results: new Promise((resolveResults) => (resolve = resolveResults)),
      close: () => {
        if (this.collecting.get(group) !== batch) return
        this.collecting.delete(group)
        cancelTimer()
        resolve(this.runBatch(group, batch))
      },
      expectedRows: undefined,
    }
    const delayMs = this.running.get(group) === undefined ? 0 : this.limits.maxCollectMs
    const cancelTimer = this.deps.time.after(delayMs, batch.close)
    this.collecting.set(group, batch)
    return batch
  }

  private async runBatch(
    group: string,
    batch: PendingBatch<Request, Result>,
  ): BatchResults<Result> {
    const { time } = this.deps
    this.running.set(group, batch)
    const startedAt = time.now()
    try {
      return await this.run(batch)
    } finally {
      // Lingering costs less than the batch that it saves, and leaves time for short timeouts.
      this.linger(group, batch, Math.min(this.limits.maxLingerMs, (time.now() - startedAt) / 2))
    }
  }

  /**
   * Holds back the next batch briefly, until the clients of a finished one have sent their next
   * requests. Otherwise busy clients would split into two sets that take turns, which doubles the
   * requests and disk syncs per row. A lone request does not linger.
   */
  private linger(group: string, batch: PendingBatch<Request, Result>, delayMs: Millis): void {
    const startNextBatch = (): void => {
      if (this.running.get(group) !== batch) return
      this.running.delete(group)
      this.collecting.get(group)?.close()
    }
    const concurrentRows = batch.rows.length + (this.collecting.get(group)?.rows.length ?? 0)
    if (concurrentRows === 1 || delayMs === 0) return startNextBatch()
    batch.expectedRows = concurrentRows
    this.deps.time.after(delayMs, startNextBatch)
  }
}
