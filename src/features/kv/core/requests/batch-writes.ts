/**
 * Merges concurrent writes into batches, whether they come from many clients or from one import.
 * The rows of a batch have the same replicas. They share one timestamp query
 * and one request to each replica, which stores them in one group commit.
 *
 * A batch handles only the common case. In any other (a replica is down, the range is moving, the
 * row is fenced, the quorum is slow) the caller retries the row as a single write. If a replica may
 * have stored the row, the retry keeps its timestamp: a later one would undo what other clients
 * have written since reading it.
 */
import type { Millis } from '../../../../base/machine.js'
import type { BatchAttempts, BatchSender, BatchTarget, BatchWriteAttempt } from './batch-sender.js'
import { Batcher, type Batch, type BatcherDeps, type BatchLimits } from './batcher.js'
import { AckTally, getAckRequirements, type AckRequirement } from './consistency.js'
import type { DataPlane, PutRequest } from './data-plane.js'
import { MAX_ROWS_PER_BATCH } from './request-codec.js'
import { queryLatestTimestamp, type TimestampQueryDeps } from './timestamp-query.js'

const CLIENT_LIMITS: BatchLimits = { maxRows: MAX_ROWS_PER_BATCH, maxCollectMs: 10, maxLingerMs: 2 }
/** An import sends all of its rows at once, so there are none to linger for. */
const IMPORT_LIMITS: BatchLimits = { ...CLIENT_LIMITS, maxLingerMs: 0 }

type WaitsFor = BatchTarget['waitsFor']

export type BatchWritesDeps = BatcherDeps &
  TimestampQueryDeps & {
    readonly plane: Pick<DataPlane<never>, 'timestampWrite' | 'canQueryTimestamps'>
    readonly sender: Pick<BatchSender, 'send'>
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
    // External stores do not report their latest timestamp, so each row needs its own read before
    // the write.
    return this.deps.plane.canQueryTimestamps
  }

  private async writeBatch(batch: Batch<PutRequest>, waitsFor: WaitsFor): Promise<BatchAttempts> {
    const { cluster, plane, time, sender } = this.deps
    const { record, plan, level, deadline, rows } = batch
    const requirements = getAckRequirements(level, plan.reads, cluster.dc)
    const allUp = requirements.every(({ from }) => from.every((id) => cluster.isPresent(id)))
    if (!allUp || new AckTally(requirements).isImpossible) return []
    if (plane.canQueryTimestamps && !(await this.advanceClock(batch, requirements))) return []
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
  private async advanceClock(
    batch: Batch<PutRequest>,
    requirements: readonly AckRequirement[],
  ): Promise<boolean> {
    const { plane, time, cluster } = this.deps
    const latest = await queryLatestTimestamp(this.deps, batch, requirements)
    // Under another ring record, the replicas that responded may no longer be a quorum.
    if (latest === undefined || cluster.record !== batch.record) return false
    return plane.observeTimestamp(latest, time.now())
  }
}
