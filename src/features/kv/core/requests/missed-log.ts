/**
 * Persists which replicas missed writes from this agent, and publishes that as node metadata. The
 * entries change when a replica goes down or comes back, not on every write.
 */
import { MISSED_WRITES_METADATA_KEY } from '../../../../base/metadata-keys.ts'
import { MissedWriteTracker } from './missed-write-tracker.ts'
import {
  encodeMissedWrites,
  type MissedWrites,
} from '../../../../reports/metadata/missed-writes-metadata.ts'
import type { NodeCommand, NodeEvent } from '../../../../node/node.ts'
import type { RingRecord } from '../../../../cluster/record/record.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import type { ScheduleTimer } from '../../../../base/timers.ts'

const RETRY_DELAY_MS = 10_000

/** The log as stored on disk. */
export interface StoredMisses {
  readonly missed: readonly MissedWrites[]
  /**
   * Set by a clean shutdown. If it is absent, the process may have lost hints that were not yet
   * flushed.
   */
  readonly stopped?: boolean
}

export interface MissedLogDeps {
  /** Replaces the stored log. Rejects if the write fails. */
  readonly write: (stored: StoredMisses) => Promise<void>
  readonly after: ScheduleTimer
  /** Returns the time in epoch milliseconds. */
  readonly wallTime: () => number
}

export class MissedLog {
  /**
   * Replicas whose hints may have been lost when the previous process ended; bounded by the
   * members.
   */
  readonly replicasWithLostHints: readonly HostId[]
  private readonly deps: MissedLogDeps
  private readonly tracker: MissedWriteTracker
  private sendCommand: (sendCommand: NodeCommand) => void = () => undefined
  private writing: Promise<void> | undefined
  /** Whether the entries have changed since the current write began. */
  private isDirty = false
  private cancelRetry: () => void = () => undefined

  constructor({ missed, stopped = false }: StoredMisses, deps: MissedLogDeps) {
    this.deps = deps
    this.tracker = new MissedWriteTracker(missed)
    this.replicasWithLostHints = stopped ? [] : this.laggingReplicas
    // Clear the clean-shutdown flag on disk, because this process may lose hints again.
    if (stopped && missed.length > 0) this.store()
  }

  /** The replicas that have missed writes, and have not caught up since. */
  get laggingReplicas(): readonly HostId[] {
    return [...new Set(this.tracker.all.map(({ hostId }) => hostId))]
  }

  /** Resolves when the pending write, if any, has succeeded or failed. */
  async waitForWrite(): Promise<void> {
    await this.writing
  }

  connect(sendCommand: (sendCommand: NodeCommand) => void): void {
    this.sendCommand = sendCommand
    if (this.tracker.all.length > 0) this.publish()
  }

  recordMissWhileDown(hostId: HostId, keyspace: string): void {
    if (this.tracker.recordMissWhileDown(hostId, keyspace, this.deps.wallTime()))
      this.publishAndStore()
  }

  recordMissWhileUp(hostId: HostId, keyspace: string): void {
    if (this.tracker.recordMissWhileUp(hostId, keyspace, this.deps.wallTime()))
      this.publishAndStore()
  }

  onWriteAccepted(hostId: HostId): void {
    if (this.tracker.onReplicaUp(hostId, this.deps.wallTime())) this.publishAndStore()
  }

  onCaughtUp(hostId: HostId): void {
    if (this.tracker.onCaughtUp(hostId)) this.publishAndStore()
  }

  handleEvent(event: NodeEvent, record: RingRecord | undefined): void {
    if (this.tracker.handleEvent(event, record, this.deps.wallTime())) this.publishAndStore()
  }

  /** @param hintsFlushed whether all hints are on disk, so that a clean shutdown can be recorded */
  async close(hintsFlushed = false): Promise<void> {
    await this.writing
    this.cancelRetry()
    const missed = this.tracker.all
    if (hintsFlushed && missed.length > 0)
      await this.deps.write({ missed, stopped: true }).catch(() => undefined)
  }

  private publishAndStore(): void {
    this.publish()
    this.store()
  }

  private store(): void {
    this.isDirty = true
    this.writing ??= this.write()
  }

  private publish(): void {
    const value = encodeMissedWrites(this.tracker.all)
    this.sendCommand({ kind: 'publish', key: MISSED_WRITES_METADATA_KEY, value })
  }

  private async write(): Promise<void> {
    this.cancelRetry()
    while (this.isDirty) {
      this.isDirty = false
      const ok = await this.deps.write({ missed: this.tracker.all }).then(
        () => true,
        () => false,
      )
      if (!ok) {
        this.cancelRetry = this.deps.after(RETRY_DELAY_MS, () => this.store())
        break
      }
    }
    this.writing = undefined
  }
}
