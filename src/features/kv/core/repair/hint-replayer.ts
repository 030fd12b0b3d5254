/**
 * Hinted handoff: delivers missed rows to a replica that is up again, in batches and
 * rate-limited to leave capacity for clients. A row that cannot be delivered, because another
 * replica of its range is still down, is retried later and does not block the rows after it.
 *
 * While a range moves, its new replicas inherit the hints of the old ones, because they may have
 * streamed the range from a replica that still lacked those rows.
 */
import type { ClusterView } from '../cluster-view.ts'
import { getReplicaPlan, includesReplica } from '../../../../cluster/plan/replica-plan.ts'
import { findRingMember, type RingRecord } from '../../../../cluster/record/record.ts'
import { decodeRowLocation } from '../row.ts'
import type { Hints } from './hints.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import type { AdaptiveRateLimiter } from '../rate-limiter.ts'
import { StopSignal, type WorkerClock } from '../../../../base/timers.ts'

export interface HintReplayerDeps {
  readonly hints: Hints
  readonly cluster: Pick<ClusterView, 'isPresent' | 'record'>
  readonly rateLimiter: Pick<AdaptiveRateLimiter, 'acquire'>
  readonly time: WorkerClock
  /**
   * Delivers as many rows as possible in a batch. The others are then tried one by one.
   * @returns those of the keys whose rows the replica now has
   */
  readonly deliverBatch: (hostId: HostId, keys: readonly Uint8Array[]) => Promise<Uint8Array[]>
  /**
   * Delivers a row to a replica.
   * @returns whether the replica now has it
   */
  readonly deliverRow: (hostId: HostId, key: Uint8Array) => Promise<boolean>
  /** Called when a replica has received all rows that it missed. */
  readonly onCaughtUp: (hostId: HostId) => void
  /** Called when there may be new hints, including hints for this node. */
  readonly onHintsChecked?: () => void
}

/** Kept low so that a slow replica does not delay clients. */
const MAX_CONCURRENT_ROWS = 8
/**
 * Charged to the rate limiter for each row in addition to its key, because the value's size is not
 * known here.
 */
const ESTIMATED_VALUE_BYTES = 1024
/**
 * The pause before each pass. It doubles, up to `MAX_PAUSE_MS`, after a pass that delivered
 * nothing.
 */
const INITIAL_PAUSE_MS = 200
const MAX_PAUSE_MS = 2000
/**
 * A pass that delivered nothing is followed by a pause this many times its duration, up to
 * `MAX_BACKOFF_MS`. There may be a million hints waiting for a replica that is down for days. The
 * pause ends when that replica returns.
 */
const BACKOFF_TO_PASS_RATIO = 9
const MAX_BACKOFF_MS = 600_000

export class HintReplayer {
  /** The number of rows delivered since the start. */
  deliveredRows = 0
  private readonly deps: HintReplayerDeps
  private readonly shutdown = new StopSignal()
  /** The replicas with a replay in progress; bounded by the ring's members. */
  private readonly running = new Set<HostId>()
  /** Interrupts the current pauses. */
  private pauseInterrupt = new StopSignal()

  constructor(deps: HintReplayerDeps) {
    this.deps = deps
    deps.hints.onWritten = () => this.startPendingReplays()
  }

  /**
   * Starts a replay for each live replica that has hints. Called after node events and when new
   * hints are stored.
   */
  startPendingReplays(): void {
    const { hints, cluster } = this.deps
    const { record } = cluster
    if (record === undefined || this.shutdown.isStopped) return
    this.deps.onHintsChecked?.()
    for (const { hostId } of hints.all)
      if (findRingMember(record, hostId) === undefined) void hints.forget(hostId)
      else if (cluster.isPresent(hostId) && !this.running.has(hostId)) {
        this.running.add(hostId)
        void this.replay(hostId).finally(() => this.running.delete(hostId))
      }
  }

  /** Retries undelivered hints immediately, because a member came up or the ring changed. */
  retryNow(): void {
    this.pauseInterrupt.stop()
    if (!this.shutdown.isStopped) this.pauseInterrupt = new StopSignal()
    this.startPendingReplays()
  }

  close(): void {
    this.shutdown.stop()
    this.pauseInterrupt.stop()
  }

  private async replay(hostId: HostId): Promise<void> {
    const { hints, cluster, onCaughtUp, time } = this.deps
    let pause = INITIAL_PAUSE_MS
    let { pauseInterrupt } = this
    while (hints.getPending(hostId).count > 0 && cluster.isPresent(hostId)) {
      await time.sleep(pause, pauseInterrupt)
      if (this.shutdown.isStopped) return
      // Captured before the pass, so that an event during the pass cancels the following pause.
      pauseInterrupt = this.pauseInterrupt
      const startedAt = time.now()
      const delivered = await this.runPass(hostId).catch(() => 0)
      const backoffMs = Math.min(BACKOFF_TO_PASS_RATIO * (time.now() - startedAt), MAX_BACKOFF_MS)
      pause =
        delivered > 0 ? INITIAL_PAUSE_MS : Math.max(Math.min(2 * pause, MAX_PAUSE_MS), backoffMs)
    }
    const { count, lastUnhintedMissAt } = hints.getPending(hostId)
    if (count === 0 && lastUnhintedMissAt === 0 && !this.shutdown.isStopped) onCaughtUp(hostId)
  }

  /**
   * Tries each hint of a replica once.
   * @returns the number of rows delivered
   */
  private async runPass(hostId: HostId): Promise<number> {
    const { hints, cluster, deliverBatch } = this.deps
    let count = 0
    let keys = await hints.readBatch(hostId)
    while (keys.length > 0 && cluster.isPresent(hostId) && !this.shutdown.isStopped) {
      const recordBefore = cluster.record
      const batched = new Set(await deliverBatch(hostId, keys))
      this.deliveredRows += batched.size
      const remaining = keys.filter((key) => !batched.has(key))
      const delivered = [...batched, ...(await this.deliverRows(hostId, remaining))]
      for (const record of new Set([recordBefore, cluster.record]))
        for (const key of delivered)
          for (const heir of listHeirs(record, hostId, key)) hints.add(heir, key)
      await hints.markDelivered(hostId, delivered)
      count += delivered.length
      keys = await hints.readBatch(hostId, keys.at(-1))
    }
    return count
  }

  /**
   * Delivers rows to a replica one by one.
   * @returns the keys of the rows that it now has
   */
  private async deliverRows(hostId: HostId, keys: readonly Uint8Array[]): Promise<Uint8Array[]> {
    const { rateLimiter, deliverRow, cluster } = this.deps
    const delivered: Uint8Array[] = []
    for (let from = 0; from < keys.length; from += MAX_CONCURRENT_ROWS) {
      if (!cluster.isPresent(hostId) || this.shutdown.isStopped) break
      const batch = keys.slice(from, from + MAX_CONCURRENT_ROWS)
      await rateLimiter.acquire(
        batch.reduce((sum, key) => sum + key.length + ESTIMATED_VALUE_BYTES, 0),
      )
      const succeeded = await Promise.all(batch.map((key) => deliverRow(hostId, key)))
      delivered.push(...batch.filter((_, i) => succeeded[i]))
      this.deliveredRows += succeeded.filter(Boolean).length
    }
    return delivered
  }
}

/** Lists the nodes that a movement adds to the replicas of a row, if `hostId` is an old replica. */
function listHeirs(record: RingRecord | undefined, hostId: HostId, key: Uint8Array): HostId[] {
  if (record === undefined || record.moves.length === 0) return []
  const location = decodeRowLocation(key)
  const [before, after] = (location && getReplicaPlan(record, location)?.writes) ?? []
  if (before === undefined || after === undefined || !includesReplica(before, hostId)) return []
  return after.members.map(({ id }) => id).filter((id) => !includesReplica(before, id))
}
