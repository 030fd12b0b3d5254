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
import type { ConsistencyLevel } from '../../../../base/consistency-level.js'
import type { Millis } from '../../../../base/machine.js'
import { hasFeature } from '../../../../cluster/record/features.js'
import type { HlcTime } from '../hybrid-clock.js'
import type { BatchAttempts, BatchSender, BatchTarget, BatchWriteAttempt } from './batch-sender.js'
import { Batcher, type Batch, type BatcherDeps, type BatchLimits } from './batcher.js'
import { AckTally, getAckRequirements } from './consistency.js'
import type { DataPlane, PutRequest } from './data-plane.js'
import { MAX_ROWS_PER_BATCH } from './request-codec.js'

const CLIENT_LIMITS: BatchLimits = { maxRows: MAX_ROWS_PER_BATCH, maxCollectMs: 10, maxLingerMs: 2 }
/** An import sends all of its rows at once, so there are none to linger for. */
const IMPORT_LIMITS: BatchLimits = { ...CLIENT_LIMITS, maxLingerMs: 0 }

type WaitsFor = BatchTarget['waitsFor']

export interface BatchWritesDeps extends BatcherDeps {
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

export class BatchWrites {
  private readonly deps: BatchWritesDeps
  private readonly batchers: Record<WaitsFor, Batcher<PutRequest, BatchWriteAttempt>>

  constructor(deps: BatchWritesDeps) {
    this.deps = deps
    this.batchers = {
      quorum: new Batcher(deps, CLIENT_LIMITS, (batch) => this.writeBatch(batch, 'quorum')),
      all: new Batcher(deps, IMPORT_LIMITS, (batch) => this.writeBatch(batch, 'all')),
    }
  }

  /**
   * Writes a row as part of a batch, if it qualifies.
   * @returns undefined if no replica has stored it
   */
  write(
    put: PutRequest,
    timeoutMs: Millis,
    waitsFor: WaitsFor,
  ): Promise<BatchWriteAttempt | undefined> {
    const batcher = this.batchers[waitsFor]
    return this.canBatch(put) ? batcher.add(put, timeoutMs) : Promise.resolve(undefined)
  }

  private canBatch({ fence, again }: PutRequest): boolean {
    if (fence !== undefined || again !== undefined) return false
    const features = this.deps.cluster.record?.features ?? 0
    // External stores do not report their latest timestamp, so each row needs its own read before
    // the write.
    if (hasFeature(features, 'timestampReads')) return this.deps.plane.canQueryTimestamps
    return hasFeature(features, 'batchWrites')
  }

  private async writeBatch(batch: Batch<PutRequest>, waitsFor: WaitsFor): Promise<BatchAttempts> {
    const { cluster, plane, time, sender } = this.deps
    const { record, plan, level, deadline, rows } = batch
    const requirements = getAckRequirements(level, plan.reads, cluster.dc)
    const allUp = requirements.every(({ from }) => from.every((id) => cluster.isPresent(id)))
    if (!allUp || new AckTally(requirements).isImpossible) return []
    if (plane.canQueryTimestamps && !(await this.advanceClock(batch))) return []
    const now = time.now()
    if (now >= deadline) return []
    const timestamped = rows.map(({ request, key }) =>
      plane.observeTimestamp(request.seen, now)
        ? plane.timestampWrite(request, key, now)
        : undefined,
    )
    const entries = timestamped.filter((entry) => entry !== undefined)
    if (entries.length === 0) return []
    const replicas = plan.reads.members.map(({ id }) => id).sort()
    const target = { record, replicas, requirements, waitsFor }
    const attempts = await sender.send(target, entries, deadline - now)
    let sent = 0
    return timestamped.map((entry) => entry && attempts[sent++])
  }

  /**
   * Advances the clock past the replicas' latest timestamp, so that the rows supersede all earlier
   * writes. The query starts only after the batch has closed: for a row that arrived later, it
   * could miss a write that was acknowledged in between.
   *
   * @returns whether it succeeded
   */
  private async advanceClock({
    rows: [first],
    level,
    deadline,
    record,
  }: Batch<PutRequest>): Promise<boolean> {
    const { plane, readLatestTimestamp, time, cluster } = this.deps
    if (first === undefined) return false
    const latest = await readLatestTimestamp(first.key, level, deadline - time.now())
    // If the ring record changed, the replicas that responded may cover only the first row.
    if (latest === undefined || cluster.record !== record) return false
    return plane.observeTimestamp(latest, time.now())
  }
}
