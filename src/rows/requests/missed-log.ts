/**
 * Persists which replicas missed writes from this agent, and publishes that as node metadata. The
 * entries change when a replica goes down or comes back, not on every write.
 */
import { Misses } from './misses.js'
import { MISSED_FACT, missedFactBytes, type Missed } from '../../cluster/reports/missed-fact.js'
import type { NodeCommand, NodeEvent } from '../../cluster/node.js'
import type { RingRecord } from '../../cluster/record/record.js'
import type { HostId } from '../../gossip/identity.js'
import type { After } from '../../base/timers.js'

const AGAIN = 10_000

/** The log as stored on disk. */
export interface StoredMisses {
  readonly missed: readonly Missed[]
  /**
   * Set by a clean shutdown. If it is absent, the process may have lost hints that were not yet
   * flushed.
   */
  readonly stopped?: boolean
}

export interface MissedParts {
  /** Replaces the stored log. Rejects if the write fails. */
  readonly write: (stored: StoredMisses) => Promise<void>
  readonly after: After
  /** Returns the time in epoch milliseconds. */
  readonly wall: () => number
}

export class MissedLog {
  /**
   * Replicas whose hints may have been lost when the previous process ended; bounded by the
   * members.
   */
  readonly unsure: readonly HostId[]
  private readonly parts: MissedParts
  private readonly misses: Misses
  private command: (command: NodeCommand) => void = () => undefined
  private writing: Promise<void> | undefined
  /** Whether the entries have changed since the current write began. */
  private stale = false
  private disarm: () => void = () => undefined

  constructor({ missed, stopped = false }: StoredMisses, parts: MissedParts) {
    this.parts = parts
    this.misses = new Misses(missed)
    this.unsure = stopped ? [] : [...new Set(missed.map(({ hostId }) => hostId))]
    // Clear the clean-shutdown flag on disk, because this process may lose hints again.
    if (stopped && missed.length > 0) this.store()
  }

  /** Resolves when the pending write, if any, has succeeded or failed. */
  async written(): Promise<void> {
    await this.writing
  }

  connect(command: (command: NodeCommand) => void): void {
    this.command = command
    if (this.misses.all.length > 0) this.tell()
  }

  missedWhileDown(hostId: HostId, keyspace: string): void {
    if (this.misses.missedWhileDown(hostId, keyspace, this.parts.wall())) this.changed()
  }

  missedWhileUp(hostId: HostId, keyspace: string): void {
    if (this.misses.missedWhileUp(hostId, keyspace, this.parts.wall())) this.changed()
  }

  took(hostId: HostId): void {
    if (this.misses.back(hostId, this.parts.wall())) this.changed()
  }

  filled(hostId: HostId): void {
    if (this.misses.filled(hostId)) this.changed()
  }

  hear(event: NodeEvent, record: RingRecord | undefined): void {
    if (this.misses.hear(event, record, this.parts.wall())) this.changed()
  }

  /** @param isSure whether all hints are on disk, so that a clean shutdown can be recorded */
  async close(isSure = false): Promise<void> {
    await this.writing
    this.disarm()
    const missed = this.misses.all
    if (isSure && missed.length > 0)
      await this.parts.write({ missed, stopped: true }).catch(() => undefined)
  }

  private changed(): void {
    this.tell()
    this.store()
  }

  private store(): void {
    this.stale = true
    this.writing ??= this.write()
  }

  private tell(): void {
    const value = missedFactBytes(this.misses.all)
    this.command({ kind: 'publish', key: MISSED_FACT, value })
  }

  private async write(): Promise<void> {
    this.disarm()
    while (this.stale) {
      this.stale = false
      const ok = await this.parts.write({ missed: this.misses.all }).then(
        () => true,
        () => false,
      )
      if (!ok) {
        this.disarm = this.parts.after(AGAIN, () => this.store())
        break
      }
    }
    this.writing = undefined
  }
}
