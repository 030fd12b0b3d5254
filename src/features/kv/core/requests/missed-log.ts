/**
 * Persists which replicas missed writes from this agent, and publishes that as node metadata. The
 * entries change when a replica goes down or comes back, not on every write.
 */
import { MissedWriteTracker } from './missed-write-tracker.js'
import {
  MISSED_WRITES_METADATA_KEY,
  encodeMissedWrites,
  type MissedWrites,
} from '../../../../cluster/reports/missed-writes-metadata.js'
import type { NodeCommand, NodeEvent } from '../../../../cluster/node.js'
import type { RingRecord } from '../../../../cluster/record/record.js'
import type { HostId } from '../../../../gossip/identity.js'
import type { ScheduleTimer } from '../../../../base/timers.js'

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
  readonly wall: () => number
}

export class MissedLog {
  /**
   * Replicas whose hints may have been lost when the previous process ended; bounded by the
   * members.
   */
  readonly replicasWithLostHints: readonly HostId[]
  private readonly deps: MissedLogDeps
  private readonly misses: MissedWriteTracker
  private command: (command: NodeCommand) => void = () => undefined
  private writing: Promise<void> | undefined
  /** Whether the entries have changed since the current write began. */
  private isDirty = false
  private cancelRetry: () => void = () => undefined

  constructor({ missed, stopped = false }: StoredMisses, parts: MissedLogDeps) {
    this.deps = parts
    this.misses = new MissedWriteTracker(missed)
    this.replicasWithLostHints = stopped ? [] : [...new Set(missed.map(({ hostId }) => hostId))]
    // Clear the clean-shutdown flag on disk, because this process may lose hints again.
    if (stopped && missed.length > 0) this.store()
  }

  /** Resolves when the pending write, if any, has succeeded or failed. */
  async waitForWrite(): Promise<void> {
    await this.writing
  }

  connect(command: (command: NodeCommand) => void): void {
    this.command = command
    if (this.misses.all.length > 0) this.publish()
  }

  missedWhileDown(hostId: HostId, keyspace: string): void {
    if (this.misses.missedWhileDown(hostId, keyspace, this.deps.wall())) this.publishAndStore()
  }

  missedWhileUp(hostId: HostId, keyspace: string): void {
    if (this.misses.missedWhileUp(hostId, keyspace, this.deps.wall())) this.publishAndStore()
  }

  onWriteAccepted(hostId: HostId): void {
    if (this.misses.onReplicaUp(hostId, this.deps.wall())) this.publishAndStore()
  }

  onCaughtUp(hostId: HostId): void {
    if (this.misses.onCaughtUp(hostId)) this.publishAndStore()
  }

  handleEvent(event: NodeEvent, record: RingRecord | undefined): void {
    if (this.misses.handleEvent(event, record, this.deps.wall())) this.publishAndStore()
  }

  /** @param hintsFlushed whether all hints are on disk, so that a clean shutdown can be recorded */
  async close(hintsFlushed = false): Promise<void> {
    await this.writing
    this.cancelRetry()
    const missed = this.misses.all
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
    const value = encodeMissedWrites(this.misses.all)
    this.command({ kind: 'publish', key: MISSED_WRITES_METADATA_KEY, value })
  }

  private async write(): Promise<void> {
    this.cancelRetry()
    while (this.isDirty) {
      this.isDirty = false
      const ok = await this.deps.write({ missed: this.misses.all }).then(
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
