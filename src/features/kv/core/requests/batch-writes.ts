/**
 * Merges concurrent writes into batches, whether they come from many clients or from one import.
 * The rows of a batch have the same replicas. They share one timestamp query (from feature level 4)
 * and one request to each replica, which stores them in one group commit.
 *
 * A batch handles only the common case. In any other (a replica is down, the range is moving, the
 * row is fenced, the quorum is slow) the caller retries the row as a single write. If a replica may
 * have stored the row, the retry keeps its timestamp: a later one would undo what other clients
 * have written since reading it.
 */
import { InFlightMap } from '../../../../base/in-flight-map.js'
import type { ConsistencyLevel } from '../../../../base/consistency-level.js'
import type { Millis } from '../../../../base/machine.js'
import type { ServiceClock } from '../../../../base/timers.js'
import { getReplicaPlan } from '../../../../cluster/plan/replica-plan.js'
import { hasFeature } from '../../../../cluster/record/features.js'
import type { RingRecord } from '../../../../cluster/record/record.js'
import type { ClusterView } from '../cluster-view.js'
import type { HlcTime } from '../hybrid-clock.js'
import { decodeRowLocation } from '../row.js'
import type { BatchAttempts, BatchSender, BatchTarget, BatchWriteAttempt } from './batch-sender.js'
import { getAckRequirements, isLevelAchievable } from './consistency.js'
import type { DataPlane, PutRequest } from './data-plane.js'
import { MAX_ROWS_PER_BATCH } from './request-codec.js'

/**
 * Limits the keys and values in one batch, which must fit in an RPC message. A larger row is sent
 * alone.
 */
const MAX_BATCH_BYTES = 512 * 1024
/** The longest time for which a batch collects rows while it waits for the previous batch. */
const MAX_COLLECT_MS: Millis = 10
/** The longest time for which a written batch waits for its clients to write again. */
const MAX_LINGER_MS: Millis = 2

export interface BatchWritesDeps {
  readonly cluster: Pick<ClusterView, 'record' | 'dc' | 'isPresent'>
  readonly time: Pick<ServiceClock, 'now' | 'after'>
  readonly plane: Pick<
    DataPlane<never>,
    'getStorageKey' | 'timestampWrite' | 'observeTimestamp' | 'canQueryTimestamps'
  >
  readonly sender: Pick<BatchSender, 'send'>
  /** Reads the latest timestamp from a row's replicas. Returns undefined if too few respond. */
  readonly readLatestTimestamp: (
    key: Uint8Array,
    level: ConsistencyLevel,
    timeoutMs: Millis,
  ) => Promise<HlcTime | undefined>
}

interface PendingRow {
  readonly put: PutRequest
  /** The storage key. */
  readonly key: Uint8Array
}

interface Batch {
  readonly target: BatchTarget
  /** Bounded by `MAX_BATCH_BYTES` and `MAX_ROWS_PER_BATCH`. */
  readonly rows: PendingRow[]
  bytes: number
  readonly attempts: Promise<BatchAttempts>
  /** Stops collecting rows, and writes them. Only the first call has an effect. */
  readonly close: () => void
  /** While the batch lingers: how many rows the next batch waits for. */
  expectedRows: number | undefined
}

export class BatchWrites {
  private readonly deps: BatchWritesDeps
  /** The batch that is collecting rows, by group; bounded by the waiting callers. */
  private readonly collecting = new InFlightMap<string, Batch>()
  /** The latest batch that is being written or lingers, by group; bounded by recent callers. */
  private readonly writing = new InFlightMap<string, Batch>()

  constructor(deps: BatchWritesDeps) {
    this.deps = deps
  }

  /**
   * Writes a row as part of a batch, if it qualifies.
   * @returns undefined if no replica has stored it
   */
  async write(
    put: PutRequest,
    timeoutMs: Millis,
    waitsFor: BatchTarget['waitsFor'],
  ): Promise<BatchWriteAttempt | undefined> {
    const { plane, cluster, time } = this.deps
    const { record } = cluster
    if (record === undefined || !this.canBatch(put, record)) return undefined
    const key = plane.getStorageKey(put)
    const location = decodeRowLocation(key)
    const plan = location && getReplicaPlan(record, location)
    if (plan?.writes.length !== 1) return undefined
    const replicas = plan.reads.members.map(({ id }) => id).sort()
    const group = `${timeoutMs} ${waitsFor} ${put.level} ${put.keyspace} ${replicas.join()}`
    const bytes = key.length + (put.value?.length ?? 0)
    let batch = this.collecting.get(group)
    if (batch?.target.record !== record || !hasSpaceFor(batch, bytes)) {
      batch?.close()
      const requirements = getAckRequirements(put.level, plan.reads, cluster.dc)
      const allUp = requirements.every(({ from }) => from.every((id) => cluster.isPresent(id)))
      if (!allUp || !isLevelAchievable(put.level, plan.reads, cluster.dc)) return undefined
      batch = this.openBatch(group, { record, replicas, requirements, waitsFor }, timeoutMs)
    }
    batch.bytes += bytes
    const index = batch.rows.push({ put, key }) - 1
    if (batch.rows.length === this.writing.get(group)?.expectedRows) time.after(0, batch.close)
    return (await batch.attempts)[index]
  }

  private canBatch({ fence, again }: PutRequest, { features }: RingRecord): boolean {
    if (fence !== undefined || again !== undefined) return false
    // External stores do not report their latest timestamp, so each row needs its own read before
    // the write.
    if (hasFeature(features, 'timestampReads')) return this.deps.plane.canQueryTimestamps
    return hasFeature(features, 'batchWrites')
  }

  /**
   * Opens a batch. It collects rows until the end of this event-loop tick, or while the previous
   * batch of its group is being written or lingers. Batches thus grow with the load, and a lone
   * write does not wait.
   */
  private openBatch(group: string, target: BatchTarget, timeoutMs: Millis): Batch {
    const { time } = this.deps
    const deadline = time.now() + timeoutMs
    let resolve: (attempts: Promise<BatchAttempts>) => void
    const attempts = new Promise<BatchAttempts>((resolveAttempts) => (resolve = resolveAttempts))
    const close = (): void => {
      if (this.collecting.get(group) !== batch) return
      this.collecting.delete(group)
      cancelTimer()
      resolve(this.writeBatch(group, batch, deadline))
    }
    const batch: Batch = { target, rows: [], bytes: 0, attempts, close, expectedRows: undefined }
    const cancelTimer = time.after(
      this.writing.get(group) === undefined ? 0 : MAX_COLLECT_MS,
      close,
    )
    this.collecting.set(group, batch)
    return batch
  }

  private async writeBatch(group: string, batch: Batch, deadline: Millis): Promise<BatchAttempts> {
    const { plane, time, sender } = this.deps
    this.writing.set(group, batch)
    const startedAt = time.now()
    try {
      if (plane.canQueryTimestamps && !(await this.advanceClock(batch, deadline))) return []
      const now = time.now()
      if (now >= deadline) return []
      const timestamped = batch.rows.map(({ put, key }) =>
        plane.observeTimestamp(put.seen, now) ? plane.timestampWrite(put, key, now) : undefined,
      )
      const entries = timestamped.filter((entry) => entry !== undefined)
      if (entries.length === 0) return []
      const attempts = await sender.send(batch.target, entries, deadline - now)
      let sent = 0
      return timestamped.map((entry) => entry && attempts[sent++])
    } finally {
      // Lingering costs less than the batch that it saves, and leaves time for short timeouts.
      this.linger(group, batch, Math.min(MAX_LINGER_MS, (time.now() - startedAt) / 2))
    }
  }

  /**
   * Holds back the next batch briefly, until the clients of a finished one have written again.
   * Otherwise busy clients would split into two sets that take turns, which doubles the requests
   * and disk syncs per row. A lone write and an import do not linger.
   */
  private linger(group: string, batch: Batch, delayMs: Millis): void {
    const startNextBatch = (): void => {
      if (this.writing.get(group) !== batch) return
      this.writing.delete(group)
      this.collecting.get(group)?.close()
    }
    const concurrentRows = batch.rows.length + (this.collecting.get(group)?.rows.length ?? 0)
    if (concurrentRows === 1 || batch.target.waitsFor === 'all') return startNextBatch()
    batch.expectedRows = concurrentRows
    this.deps.time.after(delayMs, startNextBatch)
  }

  /**
   * Advances the clock past the replicas' latest timestamp, so that the rows supersede all earlier
   * writes. The query starts only after the batch has closed: for a row that arrived later, it
   * could miss a write that was acknowledged in between.
   *
   * @returns whether it succeeded
   */
  private async advanceClock({ rows: [first], target }: Batch, deadline: Millis): Promise<boolean> {
    const { plane, readLatestTimestamp, time, cluster } = this.deps
    if (first === undefined) return false
    const latest = await readLatestTimestamp(first.key, first.put.level, deadline - time.now())
    // If the ring record changed, the replicas that responded may cover only the first row.
    if (latest === undefined || cluster.record !== target.record) return false
    return plane.observeTimestamp(latest, time.now())
  }
}

function hasSpaceFor({ rows, bytes }: Batch, rowBytes: number): boolean {
  return rows.length < MAX_ROWS_PER_BATCH && bytes + rowBytes <= MAX_BATCH_BYTES
}
