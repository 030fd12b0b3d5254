/**
 * Hinted handoff: the coordinator of a write records in its own store which replicas missed it.
 *
 * Unlike in Cassandra, a hint holds only the row's key, and replay reads the row again. For
 * example, if a replica misses a write of k and k is later deleted, the hint delivers the deletion
 * instead of resurrecting the value. Up to `HINT_BYTES` are kept per replica; beyond that, only the
 * time of the last miss is recorded, and repair does the rest. Hints never make a write fail, and a
 * crash loses those not yet flushed.
 */
import { at } from '../../base/assert.js'
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import { isTooFarAhead } from '../hybrid-clock.js'
import {
  DamagedRow,
  NO_CHANGE,
  behind,
  type Change,
  type Entry,
  type Span,
  type Storage,
} from '../storage.js'
import {
  ALL_HEAPS,
  heapEntry,
  hintEntry,
  hintsOf,
  hostOfHeap,
  readHeap,
  rowOfHint,
} from './hint-bytes.js'
import type { HintHeap } from './hint-bytes.js'

/** Counts the bytes of the row keys. */
export const HINT_BYTES = 64 * 1024 * 1024
/** Limits the bytes of row keys waiting to be flushed, across all replicas. */
const WAITING_BYTES = 4 * 1024 * 1024
const LOOK_UPS = 16
const BATCH = 256

/** A replica, and the storage key of a row that it missed. */
interface Hint {
  readonly hostId: HostId
  readonly key: Uint8Array
}

export interface HintOptions {
  /** Delays a flush, so that more hints accumulate for the same batch. */
  readonly pause: () => Promise<unknown>
  /** Returns the current time in epoch milliseconds. */
  readonly time: () => Millis
  /** The limit per replica. Defaults to `HINT_BYTES`. */
  readonly most?: number
}

export class Hints {
  /** Called after hints have been flushed to disk. */
  written: () => void = () => undefined
  private readonly storage: Storage
  private readonly options: HintOptions
  /** By replica; bounded by the ring's members, because `forget` drops former members. */
  private readonly heaps = new Map<HostId, HintHeap>()
  /** Hints not yet flushed, by hint ID; bounded by `WAITING_BYTES`. */
  private readonly waiting = new Map<string, Hint>()
  private waitingBytes = 0
  /**
   * Replicas for which a hint was dropped, for lack of space or by a failed write; bounded by the
   * members.
   */
  private readonly overflows = new Set<HostId>()
  /**
   * Replicas whose totals may not match the disk, because a failed write may still have been
   * applied; bounded by the members.
   */
  private readonly unsure = new Set<HostId>()
  private pausing = false
  /**
   * The storage keys of the hints being replayed, by replica and hint ID; bounded by `BATCH` per
   * replica. If a row is missed again during replay, it is removed from here so that its hint is
   * not deleted.
   */
  private readonly playing = new Map<HostId, Map<string, Uint8Array>>()
  /** Tail of the queue of store mutations, which run one at a time. */
  private work: Promise<void> = Promise.resolve()

  private constructor(storage: Storage, options: HintOptions) {
    this.storage = storage
    this.options = options
  }

  static async open(storage: Storage, options: HintOptions): Promise<Hints> {
    const hints = new Hints(storage, options)
    for (let rest: Span | undefined = ALL_HEAPS; rest !== undefined;) rest = await hints.load(rest)
    return hints
  }

  /**
   * Loads the totals in a span.
   * @returns the rest of the span, if a corrupt entry interrupted the scan
   */
  private async load(span: Span): Promise<Span | undefined> {
    try {
      for await (const batch of this.storage.scan(span))
        for (const entry of batch) {
          const heap = readHeap(entry)
          if (heap !== undefined) this.heaps.set(heap.hostId, heap)
        }
      return undefined
    } catch (error) {
      if (!(error instanceof DamagedRow)) throw error
      const hostId = hostOfHeap(error.key)
      if (hostId !== undefined) this.heaps.set(hostId, await this.counted(hostId))
      return behind(span, error.key)
    }
  }

  /**
   * Recomputes a replica's totals from its hints. Assumes that it also has unhinted misses, since
   * the lost totals may have recorded some.
   */
  private async counted(hostId: HostId): Promise<HintHeap> {
    let [count, bytes] = [0, 0]
    let rest = hintsOf(hostId)
    for (let keys = await this.first(rest); keys.length > 0; keys = await this.first(rest)) {
      count += keys.length
      bytes += sizeOf(keys.map((hint) => rowOfHint(hint) ?? NOTHING))
      rest = behind(rest, at(keys, keys.length - 1).key)
    }
    return { hostId, count, bytes, more: this.options.time() }
  }

  /** The totals of the flushed hints, sorted by host ID. */
  get all(): readonly HintHeap[] {
    return [...this.heaps.values()].sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
  }

  /** Returns a replica's totals, including hints not yet flushed. */
  of(hostId: HostId): Pick<HintHeap, 'count' | 'more'> {
    const { count, more } = this.heapOf(hostId)
    const fresh = [...this.waiting.values()].filter((hint) => hint.hostId === hostId)
    const isMore = this.overflows.has(hostId)
    return { count: count + fresh.length, more: isMore ? this.options.time() : more }
  }

  get isStored(): boolean {
    return this.waiting.size === 0 && this.overflows.size === 0
  }

  /**
   * Records that hints for these replicas may have been lost, so only repair can confirm that they
   * are up to date.
   */
  doubt(hostIds: readonly HostId[]): void {
    for (const hostId of hostIds) this.overflows.add(hostId)
    if (hostIds.length > 0 && !this.pausing) void this.writeSoon()
  }

  /** Records that a replica missed a write of this row. */
  add(hostId: HostId, key: Uint8Array): void {
    const name = nameOf({ hostId, key })
    this.playing.get(hostId)?.delete(name)
    if (this.waiting.has(name)) return
    if (this.waitingBytes + key.length > WAITING_BYTES) this.overflows.add(hostId)
    else {
      this.waiting.set(name, { hostId, key })
      this.waitingBytes += key.length
    }
    if (!this.pausing) void this.writeSoon()
  }

  /**
   * Returns the storage keys of the next rows that a replica missed, or none if all have been
   * returned. The caller delivers the rows and then calls `played`.
   *
   * @param after the last key returned by the previous call
   */
  async next(hostId: HostId, after?: Uint8Array): Promise<readonly Uint8Array[]> {
    if (this.unsure.has(hostId)) await this.inTurn(() => Promise.resolve())
    const all = hintsOf(hostId)
    let rest = after === undefined ? all : behind(all, this.stored({ hostId, key: after }).key)
    for (;;) {
      const found = await this.first(rest)
      const playing = new Map<string, Uint8Array>()
      const keys = found.flatMap((hint) => {
        const key = rowOfHint(hint)
        if (key === undefined) return []
        playing.set(nameOf({ hostId, key }), hint.key)
        return [key]
      })
      this.playing.set(hostId, playing)
      const [first] = found
      const isMiscounted = rest === all && first === undefined && this.heapOf(hostId).count > 0
      if (isMiscounted) await this.inTurn(() => this.correct(hostId))
      if (keys.length > 0 || first === undefined) return keys
      await this.lose(hostId, first.key)
      rest = behind(all, first.key)
    }
  }

  /**
   * Recounts the hints and replaces totals that differ, as they do if the disk lost a write of
   * hints but kept later totals.
   */
  private async correct(hostId: HostId): Promise<void> {
    const found = await this.counted(hostId)
    const { count, bytes } = this.heapOf(hostId)
    if (found.count !== count || found.bytes > bytes) await this.store([found], [])
  }

  /** Deletes a hint whose row key is unreadable, and records an unhinted miss instead. */
  private lose(hostId: HostId, key: Uint8Array): Promise<void> {
    return this.inTurn(() => {
      const heap = this.heapOf(hostId)
      const left = { ...heap, count: Math.max(0, heap.count - 1), more: this.options.time() }
      return this.store([left], [{ key, value: null }])
    })
  }

  /** Deletes the hints of delivered rows, except for rows that the replica has missed again. */
  played(hostId: HostId, keys: readonly Uint8Array[]): Promise<void> {
    return this.inTurn(async () => {
      const playing = this.playing.get(hostId)
      const over: Uint8Array[] = []
      const changes: Change[] = []
      for (const key of keys) {
        const name = nameOf({ hostId, key })
        const stored = playing?.get(name)
        if (stored === undefined) continue
        playing?.delete(name)
        over.push(key)
        changes.push({ key: stored, value: null })
      }
      const held = this.heapOf(hostId)
      if (held.count < over.length || held.bytes < sizeOf(over)) await this.correct(hostId)
      const { count, bytes, more } = this.heapOf(hostId)
      const left = { count: count - over.length, bytes: bytes - sizeOf(over) }
      await this.store([{ hostId, more, ...left }], changes)
    })
  }

  /**
   * Records that repair has given the replica all writes up to a time, including those without
   * hints.
   */
  proved(hostId: HostId, upTo: Millis): Promise<void> {
    return this.inTurn(async () => {
      // Retry a failed flush now. Otherwise it would wait for the next miss, and the replica would
      // stay behind until then.
      if (!this.isStored) await this.write()
      // Read inside the queue, because a preceding mutation may have recorded a later miss.
      const heap = this.heapOf(hostId)
      const now = this.options.time()
      // A clock far in the future may have recorded a time that no repair round reaches. The miss
      // really happened before now.
      const isWrong = isTooFarAhead({ millis: heap.more, counter: 0 }, now)
      const more = isWrong ? now : heap.more
      const left = more <= upTo ? 0 : more
      if (left !== heap.more) await this.store([{ ...heap, more: left }], [])
    })
  }

  /** Deletes all hints for a replica that has left the ring. */
  forget(hostId: HostId): Promise<void> {
    return this.inTurn(async () => {
      for (const [name, hint] of this.waiting) if (hint.hostId === hostId) this.waiting.delete(name)
      await this.storage.drop(hintsOf(hostId))
      await this.store([{ hostId, ...NONE }], [])
    })
  }

  close(): Promise<void> {
    return this.inTurn(() => this.write())
  }

  private async writeSoon(): Promise<void> {
    this.pausing = true
    await this.options.pause()
    this.pausing = false
    await this.inTurn(() => this.write())
  }

  /**
   * Runs a mutation after all earlier ones. Errors are swallowed, because hints must never make a
   * write fail.
   */
  private inTurn(step: () => Promise<void>): Promise<void> {
    this.work = this.work
      .then(() => (this.unsure.size === 0 ? step() : this.countAnew().catch(nothing).then(step)))
      .catch(() => undefined)
    return this.work
  }

  private async countAnew(): Promise<void> {
    // A failed write may still become visible. A successful no-op write settles that before the
    // recount.
    await this.storage.write([NO_CHANGE])
    for (const hostId of this.unsure) {
      const found = await this.counted(hostId).catch(() => undefined)
      if (found === undefined) continue
      this.keep({ ...found, more: this.heapOf(hostId).more })
      this.unsure.delete(hostId)
    }
  }

  /** Reads the first hints in a span. A corrupt hint is returned alone, without its value. */
  private async first(span: Span): Promise<readonly (Pick<Entry, 'key'> & Partial<Entry>)[]> {
    try {
      for await (const batch of this.storage.scan(span)) return batch.slice(0, BATCH)
      return []
    } catch (error) {
      if (error instanceof DamagedRow) return [{ key: error.key }]
      throw error
    }
  }

  private stored({ hostId, key }: Hint): Entry {
    return hintEntry(hostId, key, this.storage.takesAnyRow === true)
  }

  private async write(): Promise<void> {
    const { time, most = HINT_BYTES } = this.options
    const hints = [...this.waiting.values()]
    const fresh = await this.notHeld(hints)
    const heaps = new Map(hints.map(({ hostId }) => [hostId, this.heapOf(hostId)]))
    for (const hostId of this.overflows) heaps.set(hostId, { ...this.heapOf(hostId), more: time() })
    this.overflows.clear()
    const changes: Change[] = []
    for (const { hostId, key } of fresh) {
      const heap = heaps.get(hostId) ?? this.heapOf(hostId)
      const bytes = heap.bytes + key.length
      const isFull = bytes > most
      heaps.set(
        hostId,
        isFull ? { ...heap, more: time() } : { ...heap, bytes, count: heap.count + 1 },
      )
      if (!isFull) changes.push(this.stored({ hostId, key }))
    }
    await this.store([...heaps.values()], changes).catch(() => {
      for (const hostId of heaps.keys()) this.overflows.add(hostId)
    })
    for (const hint of hints) this.waiting.delete(nameOf(hint))
    this.waitingBytes = sizeOf([...this.waiting.values()].map(({ key }) => key))
    this.written()
  }

  /** Returns the hints that are not in the store yet. */
  private async notHeld(hints: readonly Hint[]): Promise<Hint[]> {
    const fresh: Hint[] = []
    for (let from = 0; from < hints.length; from += LOOK_UPS) {
      const some = hints.slice(from, from + LOOK_UPS)
      const isNew = await Promise.all(some.map((hint) => this.isNew(hint)))
      fresh.push(...some.filter((_, i) => isNew[i]))
    }
    return fresh
  }

  /**
   * Whether the store lacks a hint. A corrupt hint counts as present; any other read error is
   * recorded as an unhinted miss.
   */
  private isNew(hint: Hint): Promise<boolean> {
    return this.storage.get(this.stored(hint).key).then(
      (held) => held === undefined,
      (error: unknown) => {
        if (!(error instanceof DamagedRow)) this.overflows.add(hint.hostId)
        return false
      },
    )
  }

  private async store(heaps: readonly HintHeap[], changes: readonly Change[]): Promise<void> {
    const entries = heaps.map((heap) => {
      const { key, value } = heapEntry(heap)
      return { key, value: isEmpty(heap) ? null : value }
    })
    try {
      await this.storage.write([...entries, ...changes])
    } catch (error) {
      for (const { hostId } of heaps) this.unsure.add(hostId)
      throw error
    }
    for (const heap of heaps) this.keep(heap)
  }

  private keep(heap: HintHeap): void {
    if (isEmpty(heap)) this.heaps.delete(heap.hostId)
    else this.heaps.set(heap.hostId, heap)
  }

  private heapOf(hostId: HostId): HintHeap {
    return this.heaps.get(hostId) ?? { hostId, ...NONE }
  }
}

const NOTHING = new Uint8Array()
const nothing = (): void => undefined
const NONE = { count: 0, bytes: 0, more: 0 }

function isEmpty({ count, more }: HintHeap): boolean {
  return count === 0 && more === 0
}

function sizeOf(keys: readonly Uint8Array[]): number {
  return keys.reduce((sum, { length }) => sum + length, 0)
}

function nameOf({ hostId, key }: Hint): string {
  return `${hostId} ${key.join()}`
}
