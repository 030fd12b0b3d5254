/**
 * Hinted handoff: the coordinator of a write records in its own store which replicas missed it.
 *
 * Unlike in Cassandra, a hint holds only the row's key, and replay reads the row again. For
 * example, if a replica misses a write of k and k is later deleted, the hint delivers the deletion
 * instead of resurrecting the value. Up to `MAX_HINT_BYTES_PER_REPLICA` are kept per replica;
 * beyond that, only the time of the last miss is recorded, and repair does the rest. Hints never
 * make a write fail, and a crash loses those not yet flushed.
 */
import { at } from '../../../../base/assert.ts'
import type { Millis } from '../../../../base/machine.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import { scanPastCorruptRows } from '../corrupt-row-scan.ts'
import { isTooFarAhead } from '../hybrid-clock.ts'
import {
  CorruptRowError,
  NO_OP_CHANGE,
  spanAfter,
  type Change,
  type Entry,
  type Span,
  type Storage,
} from '../../../../base/storage.ts'
import {
  HINT_TOTALS_SPAN,
  encodeHintTotals,
  encodeHint,
  getHintSpan,
  decodeHintTotalsHost,
  decodeHintTotals,
  decodeHintedRowKey,
  type HintTotals,
} from './hint-codec.ts'
import { readEach } from './read-each.ts'

/** Counts the bytes of the row keys. */
export const MAX_HINT_BYTES_PER_REPLICA = 64 * 1024 * 1024
/** Limits the bytes of row keys waiting to be flushed, across all replicas. */
const MAX_BUFFERED_BYTES = 4 * 1024 * 1024
const MAX_HINTS_PER_LOOKUP = 1024
/** A batch takes two or three round trips, so it must be large to use a link between datacenters. */
export const MAX_BATCH_HINTS = 2048
/** Limits the row keys of a batch, which must fit into one message. */
const MAX_BATCH_KEY_BYTES = 256 * 1024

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
  /** The limit per replica. Defaults to `MAX_HINT_BYTES_PER_REPLICA`. */
  readonly maxBytes?: number
}

export class Hints {
  /** Called after hints have been flushed to disk. */
  onWritten: () => void = () => undefined
  private readonly storage: Storage
  private readonly options: HintOptions
  /** By replica; bounded by the ring's members, because `forget` drops former members. */
  private readonly totals = new Map<HostId, HintTotals>()
  /** Hints not yet flushed, by hint ID; bounded by `MAX_BUFFERED_BYTES`. */
  private readonly buffered = new Map<string, Hint>()
  private bufferedBytes = 0
  /**
   * Replicas for which a hint was dropped, for lack of space or by a failed write; bounded by the
   * members.
   */
  private readonly overflows = new Set<HostId>()
  /**
   * Replicas whose totals may not match the disk, because a failed write may still have been
   * applied; bounded by the members.
   */
  private readonly needsRecount = new Set<HostId>()
  private isFlushScheduled = false
  /**
   * The storage keys of the hints being replayed, by replica and hint ID; bounded by
   * `MAX_BATCH_HINTS` per replica. If a row is missed again during replay, it is removed from here
   * so that its hint is not deleted.
   */
  private readonly replaying = new Map<HostId, Map<string, Uint8Array>>()
  /** Tail of the queue of store mutations, which run one at a time. */
  private lastMutation: Promise<void> = Promise.resolve()

  private constructor(storage: Storage, options: HintOptions) {
    this.storage = storage
    this.options = options
  }

  static async open(storage: Storage, options: HintOptions): Promise<Hints> {
    const hints = new Hints(storage, options)
    for await (const found of scanPastCorruptRows(storage, HINT_TOTALS_SPAN)) {
      if (found instanceof CorruptRowError) {
        const hostId = decodeHintTotalsHost(found.key)
        if (hostId !== undefined) hints.totals.set(hostId, await hints.countStoredHints(hostId))
      } else
        for (const totals of found.flatMap((entry) => decodeHintTotals(entry) ?? []))
          hints.totals.set(totals.hostId, totals)
    }
    return hints
  }

  /**
   * Recomputes a replica's totals from its hints. Assumes that it also has unhinted misses, since
   * the lost totals may have recorded some.
   */
  private async countStoredHints(hostId: HostId): Promise<HintTotals> {
    let count = 0
    let bytes = 0
    for (let rest = getHintSpan(hostId); ;) {
      const stored = await this.readFirstHints(rest)
      const last = stored.at(-1)
      if (last === undefined)
        return { hostId, count, bytes, lastUnhintedMissAt: this.options.time() }
      count += stored.length
      bytes += countKeyBytes(stored.flatMap((hint) => decodeHintedRowKey(hint) ?? []))
      rest = spanAfter(rest, last.key)
    }
  }

  /** The totals of the flushed hints, sorted by host ID. */
  get all(): readonly HintTotals[] {
    return [...this.totals.values()].sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
  }

  /** Returns a replica's totals, including hints not yet flushed. */
  getPending(hostId: HostId): Pick<HintTotals, 'count' | 'lastUnhintedMissAt'> {
    const { count, lastUnhintedMissAt } = this.getTotals(hostId)
    const newHints = [...this.buffered.values()].filter((hint) => hint.hostId === hostId)
    const hasOverflowed = this.overflows.has(hostId)
    return {
      count: count + newHints.length,
      lastUnhintedMissAt: hasOverflowed ? this.options.time() : lastUnhintedMissAt,
    }
  }

  get isFlushed(): boolean {
    return this.buffered.size === 0 && this.overflows.size === 0
  }

  /**
   * Records that hints for these replicas may have been lost, so only repair can confirm that they
   * are up to date.
   */
  markHintsLost(hostIds: readonly HostId[]): void {
    for (const hostId of hostIds) this.overflows.add(hostId)
    if (hostIds.length > 0 && !this.isFlushScheduled) void this.scheduleFlush()
  }

  /** Records that a replica missed a write of this row. */
  add(hostId: HostId, key: Uint8Array): void {
    const hintId = toHintId({ hostId, key })
    this.replaying.get(hostId)?.delete(hintId)
    if (this.buffered.has(hintId)) return
    if (this.bufferedBytes + key.length > MAX_BUFFERED_BYTES) this.overflows.add(hostId)
    else {
      this.buffered.set(hintId, { hostId, key })
      this.bufferedBytes += key.length
    }
    if (!this.isFlushScheduled) void this.scheduleFlush()
  }

  /**
   * Returns the storage keys of the next rows that a replica missed, or none if all have been
   * returned. The caller delivers the rows and then calls `markDelivered`.
   *
   * @param after the last key returned by the previous call
   */
  async readBatch(hostId: HostId, after?: Uint8Array): Promise<readonly Uint8Array[]> {
    if (this.needsRecount.has(hostId)) await this.enqueue(() => Promise.resolve())
    const all = getHintSpan(hostId)
    let rest = after === undefined ? all : spanAfter(all, this.toEntry({ hostId, key: after }).key)
    for (;;) {
      const stored = await this.readFirstHints(rest)
      const replaying = new Map<string, Uint8Array>()
      const keys = stored.flatMap((hint) => {
        const key = decodeHintedRowKey(hint)
        if (key === undefined) return []
        replaying.set(toHintId({ hostId, key }), hint.key)
        return [key]
      })
      if (replaying.size > 0) this.replaying.set(hostId, replaying)
      else this.replaying.delete(hostId)
      const [first] = stored
      const isMiscounted = rest === all && first === undefined && this.getTotals(hostId).count > 0
      if (isMiscounted) await this.enqueue(() => this.correctTotals(hostId))
      if (keys.length > 0 || first === undefined) return keys
      await this.dropCorruptHint(hostId, first.key)
      rest = spanAfter(all, first.key)
    }
  }

  /**
   * Recounts the hints and replaces totals that differ, as they do if the disk lost a write of
   * hints but kept later totals.
   */
  private async correctTotals(hostId: HostId): Promise<void> {
    const stored = await this.countStoredHints(hostId)
    const { count, bytes } = this.getTotals(hostId)
    if (stored.count !== count || stored.bytes > bytes) await this.commit([stored], [])
  }

  /** Deletes a hint whose row key is unreadable, and records an unhinted miss instead. */
  private dropCorruptHint(hostId: HostId, key: Uint8Array): Promise<void> {
    return this.enqueue(() => {
      const totals = this.getTotals(hostId)
      const count = Math.max(0, totals.count - 1)
      const lastUnhintedMissAt = this.options.time()
      return this.commit([{ ...totals, count, lastUnhintedMissAt }], [{ key, value: null }])
    })
  }

  /** Deletes the hints of delivered rows, except for rows that the replica has missed again. */
  markDelivered(hostId: HostId, keys: readonly Uint8Array[]): Promise<void> {
    return this.enqueue(async () => {
      const replaying = this.replaying.get(hostId)
      const deliveredKeys: Uint8Array[] = []
      const changes: Change[] = []
      for (const key of keys) {
        const hintId = toHintId({ hostId, key })
        const stored = replaying?.get(hintId)
        if (stored === undefined) continue
        replaying?.delete(hintId)
        deliveredKeys.push(key)
        changes.push({ key: stored, value: null })
      }
      if (changes.length === 0) return
      const existing = this.getTotals(hostId)
      if (existing.count < deliveredKeys.length || existing.bytes < countKeyBytes(deliveredKeys))
        await this.correctTotals(hostId)
      const totals = this.getTotals(hostId)
      const count = totals.count - deliveredKeys.length
      const bytes = totals.bytes - countKeyBytes(deliveredKeys)
      await this.commit([{ ...totals, count, bytes }], changes)
    })
  }

  /**
   * Records that repair has given the replica all writes up to a time, including those without
   * hints.
   */
  markRepaired(hostId: HostId, upTo: Millis): Promise<void> {
    return this.enqueue(async () => {
      // Retry a failed flush now. Otherwise it would wait for the next miss, and the replica would
      // stay behind until then.
      if (!this.isFlushed) await this.flush()
      // Read inside the queue, because a preceding mutation may have recorded a later miss.
      const totals = this.getTotals(hostId)
      const now = this.options.time()
      // A clock far in the future may have recorded a time that no repair round reaches. The miss
      // really happened before now.
      const isWrong = isTooFarAhead({ millis: totals.lastUnhintedMissAt, counter: 0 }, now)
      const missedAt = isWrong ? now : totals.lastUnhintedMissAt
      const updated = missedAt <= upTo ? 0 : missedAt
      if (updated !== totals.lastUnhintedMissAt)
        await this.commit([{ ...totals, lastUnhintedMissAt: updated }], [])
    })
  }

  /** Deletes all hints for a replica that has left the ring. */
  forget(hostId: HostId): Promise<void> {
    return this.enqueue(async () => {
      for (const [hintId, hint] of this.buffered)
        if (hint.hostId === hostId) this.buffered.delete(hintId)
      this.replaying.delete(hostId)
      await this.storage.drop(getHintSpan(hostId))
      await this.commit([{ hostId, ...ZERO_TOTALS }], [])
    })
  }

  close(): Promise<void> {
    return this.enqueue(() => this.flush())
  }

  private async scheduleFlush(): Promise<void> {
    this.isFlushScheduled = true
    await this.options.pause()
    this.isFlushScheduled = false
    await this.enqueue(() => this.flush())
  }

  /**
   * Runs a mutation after all earlier ones. Errors are swallowed, because hints must never make a
   * write fail.
   */
  private enqueue(step: () => Promise<void>): Promise<void> {
    this.lastMutation = this.lastMutation
      .then(() =>
        this.needsRecount.size === 0 ? step() : this.recount().catch(ignoreError).then(step),
      )
      .catch(() => undefined)
    return this.lastMutation
  }

  private async recount(): Promise<void> {
    // A failed write may still become visible. A successful no-op write settles that before the
    // recount.
    await this.storage.write([NO_OP_CHANGE])
    for (const hostId of this.needsRecount) {
      const stored = await this.countStoredHints(hostId).catch(() => undefined)
      if (stored === undefined) continue
      this.cacheTotals({ ...stored, lastUnhintedMissAt: this.getTotals(hostId).lastUnhintedMissAt })
      this.needsRecount.delete(hostId)
    }
  }

  /** Reads the first hints in a span. A corrupt hint is returned alone, without its value. */
  private async readFirstHints(
    span: Span,
  ): Promise<readonly (Pick<Entry, 'key'> & Partial<Entry>)[]> {
    const hints: Entry[] = []
    let bytes = 0
    for await (const found of scanPastCorruptRows(this.storage, span)) {
      if (found instanceof CorruptRowError) return hints.length > 0 ? hints : [{ key: found.key }]
      for (const hint of found) {
        hints.push(hint)
        bytes += hint.key.length + hint.value.length
        if (hints.length === MAX_BATCH_HINTS || bytes >= MAX_BATCH_KEY_BYTES) return hints
      }
    }
    return hints
  }

  private toEntry({ hostId, key }: Hint): Entry {
    return encodeHint(hostId, key, this.storage.takesAnyRow === true)
  }

  private async flush(): Promise<void> {
    const { time, maxBytes = MAX_HINT_BYTES_PER_REPLICA } = this.options
    const hints = [...this.buffered.values()]
    const newHints = await this.filterNew(hints)
    const allTotals = new Map<HostId, HintTotals>()
    for (const hostId of this.overflows)
      allTotals.set(hostId, { ...this.getTotals(hostId), lastUnhintedMissAt: time() })
    this.overflows.clear()
    const changes: Change[] = []
    for (const { hostId, key } of newHints) {
      const totals = allTotals.get(hostId) ?? this.getTotals(hostId)
      const bytes = totals.bytes + key.length
      const isFull = bytes > maxBytes
      allTotals.set(
        hostId,
        isFull
          ? { ...totals, lastUnhintedMissAt: time() }
          : { ...totals, bytes, count: totals.count + 1 },
      )
      if (!isFull) changes.push(this.toEntry({ hostId, key }))
    }
    await this.commit([...allTotals.values()], changes).catch(() => {
      for (const hostId of allTotals.keys()) this.overflows.add(hostId)
    })
    for (const hint of hints) this.buffered.delete(toHintId(hint))
    this.bufferedBytes = countKeyBytes([...this.buffered.values()].map(({ key }) => key))
    this.onWritten()
  }

  /**
   * Returns the hints that are not in the store yet. A corrupt hint counts as present; any other
   * read error is recorded as an unhinted miss.
   */
  private async filterNew(hints: readonly Hint[]): Promise<Hint[]> {
    const newHints: Hint[] = []
    for (let from = 0; from < hints.length; from += MAX_HINTS_PER_LOOKUP) {
      const batch = hints.slice(from, from + MAX_HINTS_PER_LOOKUP)
      const keys = batch.map((hint) => this.toEntry(hint).key)
      for (const [i, result] of (await readEach(this.storage, keys)).entries()) {
        const hint = at(batch, i)
        if (result.status === 'fulfilled' && result.value === undefined) newHints.push(hint)
        else if (result.status === 'rejected' && !(result.reason instanceof CorruptRowError))
          this.overflows.add(hint.hostId)
      }
    }
    return newHints
  }

  private async commit(
    allTotals: readonly HintTotals[],
    changes: readonly Change[],
  ): Promise<void> {
    if (allTotals.length + changes.length === 0) return
    const entries = allTotals.map((totals) => {
      const { key, value } = encodeHintTotals(totals)
      return { key, value: isEmpty(totals) ? null : value }
    })
    try {
      await this.storage.write([...entries, ...changes])
    } catch (error) {
      for (const { hostId } of allTotals) this.needsRecount.add(hostId)
      throw error
    }
    for (const totals of allTotals) this.cacheTotals(totals)
  }

  private cacheTotals(totals: HintTotals): void {
    if (isEmpty(totals)) this.totals.delete(totals.hostId)
    else this.totals.set(totals.hostId, totals)
  }

  private getTotals(hostId: HostId): HintTotals {
    return this.totals.get(hostId) ?? { hostId, ...ZERO_TOTALS }
  }
}

const ignoreError = (): void => undefined
const ZERO_TOTALS = { count: 0, bytes: 0, lastUnhintedMissAt: 0 }

function isEmpty({ count, lastUnhintedMissAt }: HintTotals): boolean {
  return count === 0 && lastUnhintedMissAt === 0
}

function countKeyBytes(keys: readonly Uint8Array[]): number {
  return keys.reduce((sum, { length }) => sum + length, 0)
}

function toHintId({ hostId, key }: Hint): string {
  return `${hostId} ${key.join()}`
}
