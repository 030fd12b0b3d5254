/**
 * Merges concurrent reads into batches. The rows of a batch share one request to each replica that
 * the consistency level needs.
 *
 * A batch handles only the common case: the range is not moving, and nearby replicas promptly
 * return the same version. In any other, the caller retries the row as a single read, which turns
 * to other replicas, repairs outdated ones, and follows ring changes. If a replica is merely slow,
 * that retry is speculative: the batch may still return the row first.
 */
import type { Millis } from '../../../../base/machine.js'
import { withTimeout } from '../../../../base/timers.js'
import type { HostId } from '../../../../gossip/identity.js'
import { compareVersions } from '../version.js'
import { AttemptTargets } from './attempt-targets.js'
import type { BatchReplica } from './batch-replica.js'
import { Batcher, type Batch, type BatcherDeps, type BatchLimits } from './batcher.js'
import { AckTally, getAckRequirements } from './consistency.js'
import type { RowOperationOutcome } from './coordinator.js'
import type { DataPlane, GetRequest } from './data-plane.js'
import { orderForRead } from './replica-order.js'
import type { ReplicaTransport } from './replica-transport.js'
import { MAX_KEYS_PER_READ_BATCH } from './request-codec.js'
import type { BatchVersions, ReadBatchRequest } from './request.js'

/** Reads do not linger, because another batch costs no disk sync. */
const READ_LIMITS: BatchLimits = {
  maxRows: MAX_KEYS_PER_READ_BATCH,
  maxCollectMs: 5,
  maxLingerMs: 0,
}

export interface BatchReadsDeps extends BatcherDeps {
  readonly plane: Pick<
    DataPlane<never>,
    'getStorageKey' | 'observeTimestamp' | 'canQueryTimestamps' | 'readLatencies'
  >
  readonly transport: Pick<ReplicaTransport, 'mayForward' | 'sendReadBatch'>
  readonly localReplica: Pick<BatchReplica, 'readBatch'>
  /** How long to wait for a replica, including after the batch has given up on it. */
  readonly replicaTimeoutMs: Millis
}

/** A row whose batch is still waiting for slow replicas. */
export interface OverdueRead {
  readonly kind: 'overdue'
  readonly slowReplicas: readonly HostId[]
  /** Resolves by the deadline of the batch; to undefined if the row needs a single read. */
  readonly lateOutcome: Promise<RowOperationOutcome | undefined>
}

/** The result for one row; undefined if it needs a single read. */
type BatchReadResult = RowOperationOutcome | OverdueRead | undefined

/** Replicas that together meet the consistency level, and when they count as slow. */
interface ReadTargets {
  readonly replicas: readonly HostId[]
  readonly retryAt: Millis
}

interface ReadProgress {
  /** The replicas that have not responded; bounded by the replicas of one key. */
  readonly pending: Set<HostId>
  /** The versions on which all other replicas agree; undefined before the first response. */
  agreed: BatchVersions | undefined
}

export class BatchReads {
  private readonly deps: BatchReadsDeps
  private readonly batcher: Batcher<GetRequest, BatchReadResult>

  constructor(deps: BatchReadsDeps) {
    this.deps = deps
    this.batcher = new Batcher(deps, READ_LIMITS, (batch) => this.readBatch(batch))
  }

  /** Reads a row as part of a batch, if it qualifies. */
  read(get: GetRequest, timeoutMs: Millis): Promise<BatchReadResult> {
    return this.canBatch(get) ? this.batcher.add(get, timeoutMs) : Promise.resolve(undefined)
  }

  private canBatch({ fence }: GetRequest): boolean {
    const { plane } = this.deps
    // Replicas that do not report their latest timestamp are external stores, which lack batches.
    return fence === undefined && plane.canQueryTimestamps
  }

  private async readBatch(batch: Batch<GetRequest>): Promise<readonly BatchReadResult[]> {
    const { plane, time } = this.deps
    const targets = this.selectTargets(batch)
    if (targets === undefined) return []
    const sentAt = time.now()
    const progress: ReadProgress = { pending: new Set(targets.replicas), agreed: undefined }
    const reading = this.readAgreedVersions(batch, progress)
    const versions = await withTimeout(reading, Math.max(0, targets.retryAt - sentAt), time.after)
    if (versions !== undefined) return this.toOutcomes(batch, versions)

    const now = time.now()
    const slowReplicas = [...progress.pending]
    for (const id of slowReplicas) plane.readLatencies.recordLowerBound(id, now - sentAt, now)
    const lateOutcomes = withTimeout(reading, Math.max(0, batch.deadline - now), time.after).then(
      (late) => {
        // A request to a silent replica outlives the deadline, and must not keep the rows in memory.
        progress.agreed = []
        return this.toOutcomes(batch, late ?? [])
      },
    )
    return batch.rows.map((_, index) => ({
      kind: 'overdue',
      slowReplicas,
      lateOutcome: lateOutcomes.then((outcomes) => outcomes[index]),
    }))
  }

  private toOutcomes(
    { record }: Batch<GetRequest>,
    versions: BatchVersions,
  ): (RowOperationOutcome | undefined)[] {
    // Under another ring record, these replicas may no longer be a quorum.
    if (this.deps.cluster.record !== record) return []
    const { epoch } = record
    return versions.map((value) =>
      value === undefined ? undefined : { kind: 'row', value, repaired: [], epoch, attempts: 1 },
    )
  }

  /**
   * Chooses the replicas that a single read would contact first. Returns undefined if too few are
   * up, or if one is in another datacenter or behind a broken link.
   */
  private selectTargets({ plan, level, deadline }: Batch<GetRequest>): ReadTargets | undefined {
    const { cluster, plane, time, transport } = this.deps
    const now = time.now()
    const context = { ring: cluster, deadline, latencies: plane.readLatencies }
    const targets = new AttemptTargets(orderForRead(plan, context, now), context, now)
    const requirements = getAckRequirements(level, plan.reads, cluster.dc)
    const replicas = targets.selectFirst(requirements)
    const tally = new AckTally(requirements)
    for (const id of replicas) tally.accept(id)
    if (!tally.isMet || replicas.some((id) => transport.mayForward(id))) return undefined
    return { replicas, retryAt: targets.getRetryTime(replicas, now) }
  }

  /** Reads from the pending replicas, and returns the version of each row on which all agree. */
  private readAgreedVersions(
    { record: { epoch }, rows }: Batch<GetRequest>,
    progress: ReadProgress,
  ): Promise<BatchVersions> {
    const keys = rows.map(({ key }) => key)
    const { pending } = progress
    return new Promise((resolve, reject) => {
      for (const to of pending)
        this.sendRequest({ epoch, by: this.deps.cluster.self, to, keys }).then((versions) => {
          pending.delete(to)
          const agreed = progress.agreed ? keepEqualVersions(progress.agreed, versions) : versions
          progress.agreed = agreed
          if (pending.size > 0 && hasAnyVersion(agreed)) return
          resolve(agreed)
        }, reject)
    })
  }

  /** Reads the rows from one replica, and records its latency. */
  private async sendRequest(request: ReadBatchRequest): Promise<BatchVersions> {
    const { cluster, transport, plane, time, localReplica, replicaTimeoutMs } = this.deps
    const sentAt = time.now()
    const reply = await (request.to === cluster.self
      ? localReplica.readBatch(request)
      : transport.sendReadBatch(request, replicaTimeoutMs))
    if (reply === undefined) return []
    const now = time.now()
    plane.observeTimestamp(reply.clockTime, now)
    if (hasAnyVersion(reply.versions)) plane.readLatencies.record(request.to, now - sentAt, now)
    return reply.versions
  }
}

function hasAnyVersion(versions: BatchVersions): boolean {
  return versions.some((version) => version !== undefined)
}

function keepEqualVersions(first: BatchVersions, second: BatchVersions): BatchVersions {
  return first.map((version, index) => {
    const other = second[index]
    if (version === undefined || other === undefined) return undefined
    return compareVersions(version, other) === 0 ? version : undefined
  })
}
