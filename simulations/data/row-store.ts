/**
 * The simulated disk under the rows of a host, which outlives its crashes. The storage of an agent changes rows with
 * `write`. An external store uses `merge`, `bid`, `drop` and `settle` instead.
 */
import { assertDefined } from '../../src/base/assert.js'
import { compareBytes } from '../../src/base/byte-order.js'
import type { Millis } from '../../src/base/machine.js'
import { findRejectingFence, withPresentedToken } from '../../src/rows/store/row-fence.js'
import { decodeRowEntry, encodeRowEntry, decodeRowLocation } from '../../src/rows/row.js'
import type { RowLocation } from '../../src/cluster/plan/replica-plan.js'
import type { Change, Entry, Span } from '../../src/rows/storage.js'
import { isTombstoneVersion, decodeVersionMillis, type FenceToken } from '../../src/rows/version.js'
import { findPurgedRows } from '../../src/rows/copying/range-streamer.js'
import type { Position } from '../../src/rows/wal.js'
import {
  WATERMARK_KEYS_SPAN,
  WatermarkMap,
  type WatermarkSpan,
} from '../../src/rows/store/repair-watermarks.js'
import {
  decideWrite,
  getWatermarkTime,
  purgeIfBelowWatermark,
  type WriteOrigin,
  type WriteResult,
} from '../../src/rows/store/write-rules.js'
import { MissedNotes } from './missed-notes.js'
import type { StoreRing } from './store-ring.js'
import { rangeContains, type Range } from '../../src/ring/range.js'

/** A row with its place on the ring, which is kept because every search for a range needs it. */
export interface Placed extends Entry {
  readonly place: RowLocation
}

/** The records of a write-ahead log on the disk. */
export interface LogRecords {
  first: Position
  /** Bounded by the caller, which trims the log. */
  all: readonly Uint8Array[]
}

interface Copy {
  readonly rows: ReadonlyMap<string, Placed>
  readonly beside: ReadonlyMap<string, Entry>
}

export class RowStore {
  /** By the text of the key; bounded by the keys of the clients. */
  private rows = new Map<string, Placed>()
  /** The last copy of the disk; bounded by the keys of the clients. */
  private copy: Copy = { rows: new Map(), beside: new Map() }
  /** Entries that are no rows: the bounds of the pieces, and a note on locks. Bounded by the pieces. */
  private beside = new Map<string, Entry>()
  /** Rows that the disk has damaged, and that are not mended yet; bounded by the keys of the clients. */
  private readonly rotten = new Set<string>()
  /** Rows that were deleted here because others own them, or were mended; bounded by the keys of the clients. */
  private readonly dropped = new Set<string>()
  /** The epoch at which the last copy to this node began; 0 before any. */
  filledAt = 0
  /** Ranges that an external store has copied; bounded by the movements of a run. */
  readonly copied = new Set<string>()
  /** The ring as an external store knows it. */
  storeRing: StoreRing | undefined
  /** The log of the mover, which has how far its copies are. */
  readonly copies: LogRecords = { first: 0, all: [] }
  private numbers: WatermarkMap | undefined
  /** Whether the disk was replaced by an earlier copy. */
  isEarlier = false
  readonly notes = new MissedNotes()
  /** The last version of each row that the disk has damaged; bounded by the rows. */
  private readonly damaged = new Map<string, Uint8Array>()
  /** How many faults fill the disk at present; 0 if it has room. */
  fills = 0
  /** When the disk writes again, if it hangs. */
  hangsUntil: Millis = 0

  /** The promises and floors of the rows. */
  get bounds(): WatermarkMap {
    return (this.numbers ??= WatermarkMap.fromEntries(this.between(WATERMARK_KEYS_SPAN)))
  }

  set bounds(next: WatermarkMap) {
    this.write(next.changesFrom(this.bounds))
    this.numbers = next
  }

  /** Writes changes of an agent. @returns how many damaged rows were mended by that */
  write(changes: readonly Change[]): number {
    const before = this.rotten.size
    for (const { key, value } of changes) {
      const name = nameOf(key)
      if (isBeside(name)) {
        this.numbers = undefined
        if (value === null) this.beside.delete(name)
        else this.beside.set(name, { key, value })
        continue
      }
      if (this.rotten.delete(name)) this.dropped.add(name)
      this.set(name, key, value)
    }
    return before - this.rotten.size
  }

  /** The entries of a span, in order. */
  between({ from, to }: Span): Entry[] {
    const [first, end] = [nameOf(from), to && nameOf(to)]
    const all: ReadonlyMap<string, Entry> = isBeside(first) ? this.beside : this.rows
    return [...all]
      .filter(([name]) => name >= first && (end === null || name < end))
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([, { key, value }]) => ({ key, value }))
  }

  /** Notes that rows were deleted because others own them. @returns those that are gone */
  handedOver(entries: readonly Entry[]): readonly Entry[] {
    const gone = entries.filter(({ key }) => !this.rows.has(nameOf(key)))
    for (const { key } of gone) this.dropped.add(nameOf(key))
    return gone
  }

  /** Does the same as `VersionedStore.put`. */
  merge({ key, value }: Entry, origin: WriteOrigin = 'copy'): WriteResult {
    const name = nameOf(key)
    const verdict = decideWrite(value, this.rows.get(name)?.value, this.bounds.at(key), origin)
    if (verdict.value !== undefined) this.set(name, key, verdict.value)
    return verdict.result
  }

  /** Makes a copy of the disk. */
  save(): void {
    this.copy = { rows: new Map(this.rows), beside: new Map(this.beside) }
  }

  /** Replaces the disk by its copy. @returns how many deleted rows that brings back */
  recall(): number {
    const { rows, beside } = this.copy
    const back = [...rows].filter(([name]) => isDeleted(this.rows.get(name)))
    this.rows = new Map(rows)
    this.beside = new Map(beside)
    this.numbers = undefined
    this.isEarlier = true
    return back.length
  }

  /** Loses one of so many rows below the floors. @returns how many it has lost */
  lose(oneIn: number): number {
    const proved = [...this.rows].filter(([, { key, value }]) => {
      return getWatermarkTime(value) <= this.bounds.at(key).floor
    })
    const gone = proved.filter((_, i) => i % oneIn === 0)
    for (const [name] of gone) this.rows.delete(name)
    return gone.length
  }

  /** Deletes rows that the source of a copy knows to be deleted. @param entries the rows of the source */
  shed(entries: readonly Entry[], source: readonly WatermarkSpan[]): void {
    const theirs = new Set(entries.map(({ key }) => nameOf(key)))
    const extra = [...this.rows].flatMap(([name, entry]) => (theirs.has(name) ? [] : [entry]))
    for (const { key, left = null } of findPurgedRows(extra, source))
      this.set(nameOf(key), key, left)
  }

  /** Does the same as `VersionedStore.bid`. @returns the row afterwards */
  bid(key: Uint8Array, bid: FenceToken): Uint8Array {
    const name = nameOf(key)
    const held = this.rows.get(name)?.value
    if (held !== undefined && findRejectingFence(held, bid) !== undefined) return held
    const value = withPresentedToken(held ?? null, bid)
    this.set(name, key, value)
    return value
  }

  /** One of so many rows, with a stamp that is `by` later. */
  later(oneIn: number, by: Millis): readonly Entry[] {
    const found: Entry[] = []
    for (const [name, { key, value }] of this.rows) {
      const row = decodeRowEntry({ key, value })
      // Chosen by the key, so that it is the same rows on all replicas.
      const isMeant = (key.at(-1) ?? 0) % oneIn === 0 && !this.rotten.has(name)
      if (row === undefined || !isMeant) continue
      const stamp = { ...row.stamp, millis: row.stamp.millis + by }
      found.push({ key, value: encodeRowEntry({ ...row, stamp }).value })
    }
    return found
  }

  /** Damages one of so many rows. @returns how many */
  rot(oneIn = 1): number {
    let i = 0
    const before = this.rotten.size
    for (const [name, { key, value }] of this.rows) {
      if (i++ % oneIn !== 0 || this.rotten.has(name)) continue
      this.rotten.add(name)
      this.damaged.set(name, value)
      // Changes the last byte, so that the row stays readable, but is wrong.
      const last = value.length - 1
      const damaged = value.map((byte, at) => (at === last ? byte ^ 1 : byte))
      this.set(name, key, damaged)
    }
    return this.rotten.size - before
  }

  /** Whether this disk had a version, or a newer one, and has damaged it. */
  hasDamaged(key: Uint8Array, version: Uint8Array): boolean {
    const had = this.damaged.get(nameOf(key))
    return had !== undefined && compareBytes(had, version) >= 0
  }

  isRotten(key: Uint8Array): boolean {
    return this.rotten.has(nameOf(key))
  }

  hasDropped(key: Uint8Array): boolean {
    return this.dropped.has(nameOf(key))
  }

  rottenWithin(keyspace: string, range: Range): Uint8Array[] {
    if (this.rotten.size === 0) return []
    const keys = this.within(keyspace, range).map(({ key }) => key)
    return keys.filter((key) => this.isRotten(key))
  }

  get(key: Uint8Array): Uint8Array | null {
    const name = nameOf(key)
    return (this.rows.get(name) ?? this.beside.get(name))?.value ?? null
  }

  within(keyspace: string, range: Range): Entry[] {
    return [...this.rows.values()].filter(
      ({ place }) => place.keyspace === keyspace && rangeContains(range, place.token),
    )
  }

  /** Adds all rows of a keyspace to a map, by the text of their keys. */
  addTo(all: Map<string, Placed>, keyspace: string): void {
    for (const [name, row] of this.rows) if (row.place.keyspace === keyspace) all.set(name, row)
  }

  /** @param name the text of the key */
  valueOf(name: string): Uint8Array | null {
    return this.rows.get(name)?.value ?? null
  }

  /** The rows of a range, in the order of their keys. */
  inOrder(keyspace: string, range: Range): Entry[] {
    return this.within(keyspace, range).sort((a, b) => compareBytes(a.key, b.key))
  }

  /** Does the same as `VersionedStore.settle`. @returns how many tombstones were dropped */
  settle(marks: readonly Entry[]): number {
    let forgotten = 0
    for (const { key, value } of marks) {
      const name = nameOf(key)
      const held = this.rows.get(name)?.value
      const left = purgeIfBelowWatermark(value, this.bounds.at(key).floor)
      if (held === undefined || compareBytes(held, value) !== 0 || this.rotten.has(name)) continue
      if (left === null) forgotten++
      this.set(name, key, left)
    }
    return forgotten
  }

  /** Whether this disk has a version or a newer one, or has dropped its tombstone. */
  knows(key: Uint8Array, version: Uint8Array): boolean {
    const held = this.get(key)
    if (held !== null && compareBytes(held, version) >= 0) return true
    // Of a row that was deleted there may be left the token of a lock that was shown for it.
    const isGone = held === null || decodeVersionMillis(held) === 0
    return isGone && getWatermarkTime(version) <= this.bounds.at(key).floor
  }

  /** @param value null to delete the row */
  private set(name: string, key: Uint8Array, value: Uint8Array | null): void {
    if (value === null) this.rows.delete(name)
    else this.rows.set(name, { key, value, place: this.rows.get(name)?.place ?? placeIn(key) })
  }

  /** Deletes rows that have not changed since they were read. @returns the deleted ones */
  drop(entries: readonly Entry[]): readonly Entry[] {
    const gone = entries.filter(({ key, value }) => {
      const held = this.get(key)
      return held !== null && compareBytes(held, value) === 0
    })
    for (const { key } of gone) {
      this.dropped.add(nameOf(key))
      this.rows.delete(nameOf(key))
      this.rotten.delete(nameOf(key))
    }
    return gone
  }
}

function placeIn(key: Uint8Array): RowLocation {
  return assertDefined(decodeRowLocation(key), 'the place of a row')
}

function isDeleted(held: Entry | undefined): boolean {
  return held === undefined || isTombstoneVersion(held.value)
}

/** Whether an entry is no row. No keyspace begins with this character. */
function isBeside(name: string): boolean {
  return name.startsWith('!')
}

/** The text of a key. `apply` is possible because these keys are short, and six times as fast as a spread. */
function nameOf(key: Uint8Array): string {
  return String(Reflect.apply(String.fromCharCode, undefined, key))
}
