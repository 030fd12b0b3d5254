/**
 * Takes part in repair rounds on behalf of an external store. The agent responds to the leader, and
 * orders the store to raise its write barrier and compare with the other replicas. The store does
 * that itself and reports which replicas it reached. The leader then sees no differences, and
 * raises the purge watermark once every replica has compared with all others.
 */
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import type { After } from '../../base/timers.js'
import type { Range } from '../../ring/range.js'
import { BoundsMap, raised, type Bounds } from '../store/bounds.js'
import { needsToMend } from '../requests/consistency.js'
import type { NodeSight } from '../node-sight.js'
import { placesOf } from '../../cluster/plan/places.js'
import { spansOf } from '../row.js'
import { objectionToRound } from './permit.js'
import type { RepairPiece } from './piece.js'
import type { Question, RepairAnswer } from './question.js'

/**
 * How long the store may take to compare a segment. After that the round fails, and is retried with
 * smaller segments.
 */
export const COMPARING: Millis = 120_000

interface Part {
  readonly epoch: number
  readonly keyspace: string
  readonly range: Range
  /** The write barrier, and later the purge watermark, in epoch milliseconds. */
  readonly upTo: Millis
}

/** An instruction for the external store. */
export type Order =
  /**
   * Accept no new write with a timestamp up to `upTo`, and compare the segment with these replicas.
   */
  | ({
      readonly kind: 'promise'
      readonly round: string
      readonly replicas: readonly HostId[]
    } & Part)
  /**
   * Raise the purge watermark to `upTo`. All replicas are identical up to that time, so a missing
   * row was deleted.
   */
  | ({ readonly kind: 'raise' } & Part)

export interface StoreReplicaParts {
  readonly sight: Pick<NodeSight, 'self' | 'dc' | 'record' | 'trusted'>
  /**
   * Called with a new session ID when the store connects or reconnects, and with 0 when it
   * disconnects.
   */
  readonly lived: (life: number) => void
  readonly compared: () => void
  /**
   * Called when the store has handed over and deleted all rows that it does not own at this epoch.
   */
  readonly cleaned: (epoch: number) => void
  /**
   * Returns this host's wall-clock time in epoch milliseconds. A session's ID is its start time.
   */
  readonly wall: () => Millis
  readonly after: After
}

/** Represents an external store in repair rounds, whichever node leads them. */
export class StoreReplica {
  /** The last epoch for which the store has deleted all rows that it does not own; 0 if none. */
  cleaned = 0
  /** The store's repair watermarks in its current session. */
  bounds = BoundsMap.of([])
  private readonly parts: StoreReplicaParts
  /** The store's connections; bounded by the API's listeners. */
  private readonly listeners = new Set<(order: Order) => void>()
  /**
   * Rounds awaiting the store's report; bounded by the replicas, each of which leads one round at a
   * time.
   */
  private readonly waiting = new Map<string, (reached?: readonly HostId[]) => void>()
  private life = 0
  /** Numbers the rounds, so that a late report is not attributed to another round. */
  private rounds = 0

  constructor(parts: StoreReplicaParts) {
    this.parts = parts
  }

  get isThere(): boolean {
    return this.listeners.size > 0
  }

  /**
   * Subscribes the store to orders.
   * @returns a function that unsubscribes
   */
  follow(listener: (order: Order) => void): () => void {
    this.listeners.add(listener)
    this.beginLife()
    return () => {
      this.listeners.delete(listener)
      this.beginLife()
    }
  }

  /**
   * Handles the store's report of which replicas it reached.
   * @returns false if the round has already ended
   */
  compared(round: string, reached: readonly HostId[]): boolean {
    const tell = this.waiting.get(round)
    tell?.(reached)
    return tell !== undefined
  }

  /** Handles the store's report that it has deleted all rows that it does not own at this epoch. */
  clean(epoch: number): void {
    this.cleaned = epoch
    this.parts.cleaned(epoch)
  }

  /**
   * Whether the store has all acknowledged writes, because it has compared each of these segments
   * with enough replicas since it connected.
   */
  isCurrent(pieces: readonly RepairPiece[]): boolean {
    return pieces.every(({ keyspace, range }) =>
      spansOf(keyspace, range).every((span) => this.bounds.least(span).promise > 0),
    )
  }

  /**
   * Handles a request from a round's leader.
   *
   * @param then called with the response, or with undefined if the store is not taking part
   */
  answer(question: Question, then: (said?: RepairAnswer) => void): void {
    const { life } = this
    const { request, keyspace, range, promise: upTo } = question
    const part = { epoch: question.epoch, keyspace, range, upTo }
    if (!this.takesPart(question, life)) return then()
    if (request.kind === 'raise') {
      this.tell({ kind: 'raise', ...part })
      this.bind(part, { promise: upTo, floor: upTo })
      return then({ kind: 'raised' })
    }
    if (request.kind !== 'promise') return then()
    const { replicas, isEnough } = this.othersOf(part)
    this.compare(part, replicas, (reached) => {
      if (reached === undefined || !this.takesPart(question, life)) return then()
      if (isEnough(reached)) this.bind(part, { promise: upTo })
      this.parts.compared()
      // Unless the store reached all replicas, send no response, so that the purge watermark cannot
      // advance.
      const isWhole = replicas.every((hostId) => reached.includes(hostId))
      then(isWhole ? { kind: 'sketches', life, sketches: [] } : undefined)
    })
  }

  /**
   * Whether the store may respond in a round. It must still be in the session in which the request
   * arrived.
   */
  private takesPart(question: Question, life: number): boolean {
    if (!this.isThere || this.life !== life) return false
    return objectionToRound(question, this.parts.sight, life) === undefined
  }

  /**
   * Returns the other replicas, and a test for whether a subset of them has every write
   * acknowledged by a majority.
   */
  private othersOf({ keyspace, range }: Part) {
    const { self, dc, record } = this.parts.sight
    const places = record && placesOf(record, { keyspace, token: range.right })
    const replicas = (places?.reads.members ?? [])
      .map(({ id }) => id)
      .filter((hostId) => hostId !== self)
    const needs = places === undefined ? [] : needsToMend(places.reads, self, dc)
    const isEnough = (reached: readonly HostId[]): boolean =>
      needs.every(({ count, from }) => {
        const there = from.filter((hostId) => reached.includes(hostId))
        // One replica fewer than after a disk loss, because the store still has the writes that it
        // acknowledged itself.
        return there.length >= Math.min(Math.max(1, count - 1), from.length)
      })
    return { replicas, isEnough }
  }

  /**
   * Orders the store to compare a segment.
   *
   * @param then called with the replicas that the store reached, or with undefined if it did not
   *   report in time
   */
  private compare(
    part: Part,
    replicas: readonly HostId[],
    then: (reached?: readonly HostId[]) => void,
  ): void {
    const round = `${this.life}-${++this.rounds}`
    const end = (reached?: readonly HostId[]): void => {
      this.waiting.delete(round)
      cancel()
      then(reached)
    }
    const cancel = this.parts.after(COMPARING, end)
    this.waiting.set(round, end)
    this.tell({ kind: 'promise', round, ...part, replicas })
  }

  private bind({ keyspace, range }: Part, by: Partial<Bounds>): void {
    for (const span of spansOf(keyspace, range)) this.bounds = this.bounds.with(span, raised(by))
  }

  private tell(order: Order): void {
    for (const listener of this.listeners) listener(order)
  }

  /**
   * A store that reconnects may have lost its write barriers, so all rounds in progress are
   * aborted.
   */
  private beginLife(): void {
    this.life = Math.max(this.life + 1, this.parts.wall())
    this.bounds = BoundsMap.of([])
    this.cleaned = 0
    for (const end of [...this.waiting.values()]) end()
    this.parts.lived(this.isThere ? this.life : 0)
  }
}
