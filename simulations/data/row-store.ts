/**
 * The simulated disk that holds a host's rows and survives its crashes. An agent's storage changes
 * rows through `write`. An external store uses `merge`, `presentFencingToken`, `drop` and
 * `purgeTombstones` instead.
 */
import { assertDefined } from '../../src/base/assert.js'
import { compareBytes } from '../../src/base/byte-order.js'
import type { Millis } from '../../src/base/machine.js'
import {
  findRejectingFence,
  withPresentedToken,
} from '../../src/features/kv/core/store/row-fence.js'
import {
  decodeRowEntry,
  encodeRowEntry,
  decodeRowLocation,
} from '../../src/features/kv/core/row.js'
import type { RowLocation } from '../../src/cluster/plan/replica-plan.js'
import type { Change, Entry, Span } from '../../src/base/storage.js'
import {
  isTombstoneVersion,
  decodeVersionMillis,
  type FenceToken,
} from '../../src/features/kv/core/version.js'
import { findPurgedRows } from '../../src/features/kv/core/streaming/range-streamer.js'
import type { Position } from '../../src/features/kv/core/wal.js'
import {
  WATERMARK_KEYS_SPAN,
  WatermarkMap,
  type WatermarkSpan,
} from '../../src/features/kv/core/store/repair-watermarks.js'
import {
  decideWrite,
  getWatermarkTime,
  purgeIfBelowWatermark,
  type WriteOrigin,
  type WriteResult,
} from '../../src/features/kv/core/store/write-rules.js'
import { SimulatedMissedWriteTracker } from './missed-write-tracker.js'
import type { StoreRing } from './store-ring.js'
import { rangeContains, type Range } from '../../src/ring/range.js'

/** A row with its ring position, which is cached because every range query needs it. */
export interface PlacedRow extends Entry {
  readonly place: RowLocation
}

/** The records of a write-ahead log on the disk. */
export interface LogRecords {
  first: Position
  /** Bounded by the caller, which trims the log. */
  all: readonly Uint8Array[]
}

interface DiskBackup {
  readonly rows: ReadonlyMap<string, PlacedRow>
  readonly beside: ReadonlyMap<string, Entry>
}

export class RowStore {
  /** By the key as a string; bounded by the keys of the clients. */
  private rows = new Map<string, PlacedRow>()
  /** The last backup of the disk; bounded by the keys of the clients. */
  private backup: DiskBackup = { rows: new Map(), beside: new Map() }
  /**
   * Entries that are not rows: the repair watermarks, and a marker for fenced rows. Bounded by the
   * repair segments.
   */
  private metadata = new Map<string, Entry>()
  /** Corrupt rows that are not yet repaired; bounded by the keys of the clients. */
  private readonly corruptKeys = new Set<string>()
  /**
   * Rows that were deleted after a handover, or overwritten while corrupt; bounded by the keys of
   * the clients.
   */
  private readonly dropped = new Set<string>()
  /** The epoch at which the last streaming to this node started; 0 before any. */
  streamedAtEpoch = 0
  /** Ranges that an external store has streamed; bounded by the movements of a run. */
  readonly streamedRanges = new Set<string>()
  /** The ring as an external store knows it. */
  storeRing: StoreRing | undefined
  /** The write-ahead log that records streaming progress. */
  readonly streamingLog: LogRecords = { first: 0, all: [] }
  private cachedBounds: WatermarkMap | undefined
  /** Whether the disk was restored from a backup. */
  isStale = false
  readonly missedWrites = new SimulatedMissedWriteTracker()
  /** The version that each row had when it was last corrupted; bounded by the rows. */
  private readonly corruptedVersions = new Map<string, Uint8Array>()
  /** The number of active disk-full faults; 0 if the disk has space. */
  diskFullFaults = 0
  /** The time until which writes hang. */
  hangsUntil: Millis = 0

  /** The write barriers and purge watermarks of the rows. */
  get bounds(): WatermarkMap {
    return (this.cachedBounds ??= WatermarkMap.fromEntries(this.scan(WATERMARK_KEYS_SPAN)))
  }

  set bounds(next: WatermarkMap) {
    this.write(next.changesFrom(this.bounds))
    this.cachedBounds = next
  }

  /**
   * Applies an agent's changes.
   * @returns the number of corrupt rows that they repaired
   */
  write(changes: readonly Change[]): number {
    const before = this.corruptKeys.size
    for (const { key, value } of changes) {
      const name = keyToString(key)
      if (isMetadataKey(name)) {
        this.cachedBounds = undefined
        if (value === null) this.metadata.delete(name)
        else this.metadata.set(name, { key, value })
        continue
      }
      if (this.corruptKeys.delete(name)) this.dropped.add(name)
      this.set(name, key, value)
    }
    return before - this.corruptKeys.size
  }

  /** The entries of a span, in order. */
  scan({ from, to }: Span): Entry[] {
    const [first, end] = [keyToString(from), to && keyToString(to)]
    const all: ReadonlyMap<string, Entry> = isMetadataKey(first) ? this.metadata : this.rows
    return [...all]
      .filter(([name]) => name >= first && (end === null || name < end))
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([, { key, value }]) => ({ key, value }))
  }

  /**
   * Records that rows were deleted after their handover to other owners.
   * @returns the entries that are really gone
   */
  recordHandover(entries: readonly Entry[]): readonly Entry[] {
    const gone = entries.filter(({ key }) => !this.rows.has(keyToString(key)))
    for (const { key } of gone) this.dropped.add(keyToString(key))
    return gone
  }

  /** Equivalent to `VersionedStore.put`. */
  merge({ key, value }: Entry, origin: WriteOrigin = 'copy'): WriteResult {
    const name = keyToString(key)
    const decision = decideWrite(value, this.rows.get(name)?.value, this.bounds.at(key), origin)
    if (decision.value !== undefined) this.set(name, key, decision.value)
    return decision.result
  }

  takeBackup(): void {
    this.backup = { rows: new Map(this.rows), beside: new Map(this.metadata) }
  }

  /**
   * Replaces the disk with its backup.
   * @returns the number of deleted rows that this resurrects
   */
  restoreBackup(): number {
    const { rows, beside } = this.backup
    const back = [...rows].filter(([name]) => isDeleted(this.rows.get(name)))
    this.rows = new Map(rows)
    this.metadata = new Map(beside)
    this.cachedBounds = undefined
    this.isStale = true
    return back.length
  }

  /**
   * Loses one in `oneIn` of the rows at or below the purge watermarks.
   * @returns the number of rows lost
   */
  loseRows(oneIn: number): number {
    const repaired = [...this.rows].filter(([, { key, value }]) => {
      return getWatermarkTime(value) <= this.bounds.at(key).floor
    })
    const gone = repaired.filter((_, i) => i % oneIn === 0)
    for (const [name] of gone) this.rows.delete(name)
    return gone.length
  }

  /**
   * Deletes the rows that a streaming source knows to be deleted.
   * @param entries the source's rows
   */
  dropRowsDeletedAtSource(entries: readonly Entry[], source: readonly WatermarkSpan[]): void {
    const theirs = new Set(entries.map(({ key }) => keyToString(key)))
    const extra = [...this.rows].flatMap(([name, entry]) => (theirs.has(name) ? [] : [entry]))
    for (const { key, left = null } of findPurgedRows(extra, source))
      this.set(keyToString(key), key, left)
  }

  /**
   * Equivalent to `VersionedStore.bid`.
   * @returns the resulting row
   */
  presentFencingToken(key: Uint8Array, bid: FenceToken): Uint8Array {
    const name = keyToString(key)
    const stored = this.rows.get(name)?.value
    if (stored !== undefined && findRejectingFence(stored, bid) !== undefined) return stored
    const value = withPresentedToken(stored ?? null, bid)
    this.set(name, key, value)
    return value
  }

  /**
   * Returns one in `oneIn` rows, each with its timestamp advanced by `by`. Does not change the
   * store.
   */
  listRestampedRows(oneIn: number, by: Millis): readonly Entry[] {
    const found: Entry[] = []
    for (const [name, { key, value }] of this.rows) {
      const row = decodeRowEntry({ key, value })
      // Selected by key, so that all replicas select the same rows.
      const isSelected = (key.at(-1) ?? 0) % oneIn === 0 && !this.corruptKeys.has(name)
      if (row === undefined || !isSelected) continue
      const stamp = { ...row.stamp, millis: row.stamp.millis + by }
      found.push({ key, value: encodeRowEntry({ ...row, stamp }).value })
    }
    return found
  }

  /**
   * Corrupts one in `oneIn` rows.
   * @returns the number of rows corrupted
   */
  corruptRows(oneIn = 1): number {
    let i = 0
    const before = this.corruptKeys.size
    for (const [name, { key, value }] of this.rows) {
      if (i++ % oneIn !== 0 || this.corruptKeys.has(name)) continue
      this.corruptKeys.add(name)
      this.corruptedVersions.set(name, value)
      // Flip a bit of the last byte, so that the row still decodes but is wrong.
      const last = value.length - 1
      const damaged = value.map((byte, at) => (at === last ? byte ^ 1 : byte))
      this.set(name, key, damaged)
    }
    return this.corruptKeys.size - before
  }

  /** Whether this disk had the given version, or a newer one, and corrupted it. */
  hasCorrupted(key: Uint8Array, version: Uint8Array): boolean {
    const had = this.corruptedVersions.get(keyToString(key))
    return had !== undefined && compareBytes(had, version) >= 0
  }

  isCorrupt(key: Uint8Array): boolean {
    return this.corruptKeys.has(keyToString(key))
  }

  hasDropped(key: Uint8Array): boolean {
    return this.dropped.has(keyToString(key))
  }

  listCorruptKeys(keyspace: string, range: Range): Uint8Array[] {
    if (this.corruptKeys.size === 0) return []
    const keys = this.listRange(keyspace, range).map(({ key }) => key)
    return keys.filter((key) => this.isCorrupt(key))
  }

  get(key: Uint8Array): Uint8Array | null {
    const name = keyToString(key)
    return (this.rows.get(name) ?? this.metadata.get(name))?.value ?? null
  }

  listRange(keyspace: string, range: Range): Entry[] {
    return [...this.rows.values()].filter(
      ({ place }) => place.keyspace === keyspace && rangeContains(range, place.token),
    )
  }

  /** Adds all rows of a keyspace to a map, by their key as a string. */
  addTo(all: Map<string, PlacedRow>, keyspace: string): void {
    for (const [name, row] of this.rows) if (row.place.keyspace === keyspace) all.set(name, row)
  }

  getByKeyString(name: string): Uint8Array | null {
    return this.rows.get(name)?.value ?? null
  }

  listRangeSorted(keyspace: string, range: Range): Entry[] {
    return this.listRange(keyspace, range).sort((a, b) => compareBytes(a.key, b.key))
  }

  /**
   * Equivalent to `VersionedStore.settle`.
   * @returns the number of tombstones purged
   */
  purgeTombstones(tombstones: readonly Entry[]): number {
    let purged = 0
    for (const { key, value } of tombstones) {
      const name = keyToString(key)
      const stored = this.rows.get(name)?.value
      const left = purgeIfBelowWatermark(value, this.bounds.at(key).floor)
      if (stored === undefined || compareBytes(stored, value) !== 0 || this.corruptKeys.has(name))
        continue
      if (left === null) purged++
      this.set(name, key, left)
    }
    return purged
  }

  /** Whether this disk has the given version or a newer one, or has purged its tombstone. */
  hasSeenVersion(key: Uint8Array, version: Uint8Array): boolean {
    const stored = this.get(key)
    if (stored !== null && compareBytes(stored, version) >= 0) return true
    // A deleted row may leave behind an entry with only its fencing token.
    const isGone = stored === null || decodeVersionMillis(stored) === 0
    return isGone && getWatermarkTime(version) <= this.bounds.at(key).floor
  }

  /** @param value null to delete the row */
  private set(name: string, key: Uint8Array, value: Uint8Array | null): void {
    if (value === null) this.rows.delete(name)
    else
      this.rows.set(name, { key, value, place: this.rows.get(name)?.place ?? decodeRowPlace(key) })
  }

  /** Deletes rows that have not changed since they were read. @returns the deleted ones */
  drop(entries: readonly Entry[]): readonly Entry[] {
    const gone = entries.filter(({ key, value }) => {
      const stored = this.get(key)
      return stored !== null && compareBytes(stored, value) === 0
    })
    for (const { key } of gone) {
      this.dropped.add(keyToString(key))
      this.rows.delete(keyToString(key))
      this.corruptKeys.delete(keyToString(key))
    }
    return gone
  }
}

function decodeRowPlace(key: Uint8Array): RowLocation {
  return assertDefined(decodeRowLocation(key), 'the place of a row')
}

function isDeleted(stored: Entry | undefined): boolean {
  return stored === undefined || isTombstoneVersion(stored.value)
}

/** No keyspace name starts with `!`, so such keys are never rows. */
function isMetadataKey(name: string): boolean {
  return name.startsWith('!')
}

/** `apply` is safe because these keys are short, and is six times as fast as a spread. */
function keyToString(key: Uint8Array): string {
  return String(Reflect.apply(String.fromCharCode, undefined, key))
}
