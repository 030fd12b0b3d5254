/** Chooses the replicas from which a range is streamed. */
import type { Millis } from '../../../../base/machine.ts'
import type { RangeStreamTask, SourceQuorum } from '../../../../cluster/ring-event.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import type { StreamingView } from '../cluster-view.ts'

/**
 * The retry delay doubles after each failure. The maximum is low, so that a recovered source is
 * soon noticed.
 */
const INITIAL_RETRY_DELAY_MS: Millis = 200
const MAX_RETRY_DELAY_MS: Millis = 5000

type SourceView = Pick<
  StreamingView,
  'isDown' | 'canServeRows' | 'hasKeyspace' | 'hasLostRows' | 'getReplicaState' | 'isLostForGood'
>

/**
 * Decides which replica to stream a range from next, when to retry, and when the range is complete.
 */
export class SourceSelector {
  private readonly task: RangeStreamTask
  /** The sources from which the whole range has been streamed; bounded by the replicas. */
  private readonly done = new Set<HostId>()
  /** The sources with lost rows whose remaining rows have been streamed; bounded by the replicas. */
  private readonly salvaged = new Set<HostId>()
  private retryDelayMs = INITIAL_RETRY_DELAY_MS

  constructor(task: RangeStreamTask) {
    this.task = task
  }

  get completedCount(): number {
    return this.done.size
  }

  /** Whether the replica that gives up the range has been streamed. */
  get hasPreferredSource(): boolean {
    return this.task.source !== null && this.done.has(this.task.source)
  }

  /** Returns the next step. If the keyspace has been dropped, the range counts as complete. */
  next(cluster: SourceView): NextSource {
    const { done, salvaged } = this
    if (!cluster.hasKeyspace(this.task.keyspace)) return { kind: 'complete' }
    if (this.hasPreferredSource) return this.selectSecondOpinion(cluster)
    // A refill counts this node as one of the merged replicas, which it is not if it has lost rows.
    const lacksOwnRows = this.task.refills === true && cluster.hasLostRows === true
    const quorums = this.task.quorums.map(({ of, needed }) => {
      return { of, needed: lacksOwnRows ? of.length : needed }
    })
    const task = { ...this.task, quorums }
    const next = selectNextSource(task, done, (hostId) => !cluster.canServeRows(hostId))
    if (next.kind === 'complete' && this.task.refills === true)
      return this.selectSecondOpinion(cluster)
    if (next.kind !== 'wait') return next
    const lossy = next.for.find(
      (hostId) => !salvaged.has(hostId) && cluster.getReplicaState?.(hostId) === 'lost-rows',
    )
    if (lossy !== undefined) return { kind: 'stream', hostId: lossy, hasLostRows: true }
    if (this.task.quorums.every((quorum) => this.isExhausted(quorum, lacksOwnRows, cluster)))
      return { kind: 'complete' }
    // As a last resort, try replicas whose disk is stale or failing. Their rejection explains what
    // the transfer is waiting for.
    const last = selectNextSource(task, done, (id) => cluster.isDown(id) || salvaged.has(id))
    return last.kind === 'wait'
      ? { ...last, for: last.for.filter((id) => !salvaged.has(id)) }
      : last
  }

  /**
   * With two replicas, the source is checked against the other one. If its disk is stale, the new
   * replica would inherit rows that were deleted, and no majority could delete them again. The
   * movement's barriers need both replicas anyway, so only one whose evidence is gone is left out.
   *
   * In a refill this node is itself the replica to check. It compares all rows, because no repair
   * follows once it is the only replica.
   */
  private selectSecondOpinion(cluster: SourceView): NextSource {
    const [other, third] = this.task.others
    if (other === undefined || third !== undefined || this.done.has(other))
      return { kind: 'complete' }
    const state = cluster.getReplicaState?.(other)
    if (state === 'lost-rows' || state === 'non-voting' || cluster.isLostForGood?.(other) === true)
      return { kind: 'complete' }
    if (cluster.isDown(other)) return { kind: 'wait', for: [other] }
    return { kind: 'stream', hostId: other, onlyIfAhead: this.task.refills !== true }
  }

  /**
   * Whether a quorum has given all that it ever will. Replicas with lost rows cannot be repaired
   * while their range moves, so a quorum that needs them would wait for ever. Instead every replica
   * is merged, which finds each write that still exists.
   */
  private isExhausted(
    { of, needed }: SourceQuorum,
    lacksOwnRows: boolean,
    cluster: SourceView,
  ): boolean {
    const { done, salvaged } = this
    if (!lacksOwnRows && of.filter((hostId) => done.has(hostId)).length >= needed) return true
    const missing = of.filter((hostId) => !done.has(hostId) && !salvaged.has(hostId))
    return (
      of.length - missing.length >= needed &&
      missing.every((hostId) => cluster.isLostForGood?.(hostId) === true)
    )
  }

  /** Records that the remaining rows of a source with lost rows have been streamed. */
  markSalvaged(from: HostId): void {
    this.salvaged.add(from)
    this.retryDelayMs = INITIAL_RETRY_DELAY_MS
  }

  markCompleted(from: HostId): void {
    this.done.add(from)
    this.retryDelayMs = INITIAL_RETRY_DELAY_MS
  }

  /**
   * Records a failed attempt.
   * @returns the delay before the next attempt
   */
  recordFailure(): Millis {
    const { retryDelayMs } = this
    this.retryDelayMs = Math.min(retryDelayMs * 2, MAX_RETRY_DELAY_MS)
    return retryDelayMs
  }
}

/**
 * The next step in streaming a range. The replica that gives up the range is preferred, because
 * every acknowledged write then keeps its number of replicas. If that replica is down, enough of
 * the others are merged to include every write acknowledged at QUORUM, since any single one may
 * have missed a write.
 */
type NextSource =
  | { readonly kind: 'complete' }
  | {
      readonly kind: 'stream'
      readonly hostId: HostId
      readonly hasLostRows?: boolean
      /** Whether its rows are needed only if it has purged tombstones that this node knows nothing of. */
      readonly onlyIfAhead?: boolean
    }
  | { readonly kind: 'wait'; readonly for: readonly HostId[] }

export type StreamSource = Omit<Extract<NextSource, { kind: 'stream' }>, 'kind'>
export type PendingSource = Exclude<NextSource, { kind: 'complete' }>

// ANCHOR: next-source
/**
 * Chooses the next source for a range.
 * @param done the sources that have been fully streamed
 * @param isDown whether a member is unusable as a source
 */
export function selectNextSource(
  task: Pick<RangeStreamTask, 'source' | 'others' | 'quorums'>,
  done: ReadonlySet<HostId>,
  isDown: (hostId: HostId) => boolean,
): NextSource {
  const { source, others, quorums } = task
  if (source !== null && done.has(source)) return { kind: 'complete' }
  if (source !== null && !isDown(source)) return { kind: 'stream', hostId: source }
  const unmet = quorums.filter(
    ({ of, needed }) => of.filter((hostId) => done.has(hostId)).length < needed,
  )
  if (unmet.length === 0) return { kind: 'complete' }
  const wanted = new Set(unmet.flatMap(({ of }) => of))
  const candidates = others.filter((hostId) => wanted.has(hostId) && !done.has(hostId))
  const next = candidates.find((hostId) => !isDown(hostId))
  if (next !== undefined) return { kind: 'stream', hostId: next }
  return { kind: 'wait', for: source === null ? candidates : [source, ...candidates] }
}
// ANCHOR_END: next-source
