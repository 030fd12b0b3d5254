/**
 * Hinted handoff: delivers missed rows to a replica that is up again, a few at a time and
 * rate-limited to leave capacity for clients. A row that cannot be delivered, because another
 * replica of its range is still down, is retried later and does not block the rows after it.
 */
import type { NodeSight } from '../node-sight.js'
import { memberOf } from '../../cluster/record/record.js'
import type { Hints } from './hints.js'
import type { HostId } from '../../gossip/identity.js'
import type { Pace } from '../pace.js'
import { Stop, type WorkerClock } from '../../base/timers.js'

export interface HintPlayerParts {
  readonly hints: Hints
  readonly sight: Pick<NodeSight, 'isPresent' | 'record'>
  readonly pace: Pick<Pace, 'take'>
  readonly time: WorkerClock
  /**
   * Delivers a row to a replica.
   * @returns whether the replica now has it
   */
  readonly fill: (hostId: HostId, key: Uint8Array) => Promise<boolean>
  /** Called when a replica has received all rows that it missed. */
  readonly filled: (hostId: HostId) => void
  /** Called when there may be new hints, including hints for this node. */
  readonly looked?: () => void
}

/** Kept low so that a slow replica does not delay clients. */
const AT_ONCE = 8
/**
 * Charged to the rate limiter for each row in addition to its key, because the value's size is not
 * known here.
 */
const ROW_BYTES = 1024
/**
 * The pause before each pass. It doubles, up to `PAUSE_MAX`, after a pass that delivered nothing.
 */
const PAUSE = 200
const PAUSE_MAX = 2000
/**
 * A pass that delivered nothing is followed by a pause this many times its duration, up to
 * `REST_MAX`. There may be a million hints waiting for a replica that is down for days. The pause
 * ends when that replica returns.
 */
const REST = 9
const REST_MAX = 600_000

export class HintPlayer {
  /** The number of rows delivered since the start. */
  given = 0
  private readonly parts: HintPlayerParts
  private readonly ending = new Stop()
  /** The replicas with a replay in progress; bounded by the ring's members. */
  private readonly running = new Set<HostId>()
  /** Interrupts the current pauses. */
  private resting = new Stop()

  constructor(parts: HintPlayerParts) {
    this.parts = parts
    parts.hints.written = () => this.look()
  }

  /**
   * Starts a replay for each live replica that has hints. Called after node events and when new
   * hints are stored.
   */
  look(): void {
    const { hints, sight } = this.parts
    const { record } = sight
    if (record === undefined || this.ending.isOver) return
    this.parts.looked?.()
    for (const { hostId } of hints.all)
      if (memberOf(record, hostId) === undefined) void hints.forget(hostId)
      else if (sight.isPresent(hostId) && !this.running.has(hostId)) {
        this.running.add(hostId)
        void this.play(hostId).finally(() => this.running.delete(hostId))
      }
  }

  /** Retries undelivered hints immediately, because a member came up or the ring changed. */
  again(): void {
    this.resting.end()
    if (!this.ending.isOver) this.resting = new Stop()
    this.look()
  }

  close(): void {
    this.ending.end()
    this.resting.end()
  }

  private async play(hostId: HostId): Promise<void> {
    const { hints, sight, filled, time } = this.parts
    let pause = PAUSE
    let { resting } = this
    while (hints.of(hostId).count > 0 && sight.isPresent(hostId)) {
      await time.sleep(pause, resting)
      if (this.ending.isOver) return
      // Captured before the pass, so that an event during the pass cancels the following pause.
      resting = this.resting
      const began = time.now()
      const given = await this.pass(hostId).catch(() => 0)
      const rest = Math.min(REST * (time.now() - began), REST_MAX)
      pause = given > 0 ? PAUSE : Math.max(Math.min(2 * pause, PAUSE_MAX), rest)
    }
    const { count, more } = hints.of(hostId)
    if (count === 0 && more === 0 && !this.ending.isOver) filled(hostId)
  }

  /**
   * Tries each hint of a replica once.
   * @returns the number of rows delivered
   */
  private async pass(hostId: HostId): Promise<number> {
    const { hints, sight } = this.parts
    let count = 0
    let keys = await hints.next(hostId)
    while (keys.length > 0 && sight.isPresent(hostId) && !this.ending.isOver) {
      const given = await this.give(hostId, keys)
      await hints.played(hostId, given)
      count += given.length
      keys = await hints.next(hostId, keys.at(-1))
    }
    return count
  }

  /**
   * Delivers rows to a replica.
   * @returns the keys of the rows that it now has
   */
  private async give(hostId: HostId, keys: readonly Uint8Array[]): Promise<Uint8Array[]> {
    const { pace, fill, sight } = this.parts
    const given: Uint8Array[] = []
    for (let from = 0; from < keys.length && sight.isPresent(hostId); from += AT_ONCE) {
      if (this.ending.isOver) break
      const some = keys.slice(from, from + AT_ONCE)
      await pace.take(some.reduce((sum, key) => sum + key.length + ROW_BYTES, 0))
      const held = await Promise.all(some.map((key) => fill(hostId, key)))
      given.push(...some.filter((_, i) => held[i]))
      this.given += held.filter(Boolean).length
    }
    return given
  }
}
