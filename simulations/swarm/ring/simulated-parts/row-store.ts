/**
 * The simulated disk that holds a host's rows and survives its crashes. An agent's storage changes
 * rows through `write`. An external store uses `merge` and `drop` instead.
 */
import type { StaleDiskMarker } from '../../../../src/agent/disk/rows-directory.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { StoreState } from '../../../../src/base/store-status.ts'
import { encodeUtf8, readUtf8 } from '../../../../src/base/utf8.ts'
import type { StoreIdentity } from '../../../../src/features/kv/agent/external/store-connection.ts'
import {
  findRejectingFence,
  withPresentedToken,
} from '../../../../src/features/kv/core/store/row-fence.ts'
import {
  ALL_ROWS,
  decodeRowEntry,
  encodeRowEntry,
  decodeRowLocation,
} from '../../../../src/features/kv/core/row.ts'
import type { RowLocation } from '../../../../src/cluster/plan/replica-plan.ts'
import type { Change, Entry, Span } from '../../../../src/base/storage.ts'
import {
  isTombstoneVersion,
  decodeVersionMillis,
  type FenceToken,
} from '../../../../src/features/kv/core/version.ts'
import type { Position } from '../../../../src/features/kv/core/wal.ts'
import {
  WATERMARK_KEYS_SPAN,
  WatermarkMap,
} from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import {
  decideWrite,
  getWatermarkTime,
  type WriteOrigin,
  type WriteResult,
} from '../../../../src/features/kv/core/store/write-rules.ts'
import { SimulatedMissedWriteTracker } from './missed-write-tracker.ts'
import type { SimulatedStore } from './simulated-store.ts'
import type { StoreClient } from './store-client.ts'
import type { ObsoleteRange } from '../../../../src/cluster/ring-event.ts'
import type { StoreRow } from '../../../../src/store/row-storage.ts'
import { rangeContains, type Range } from '../../../../src/ring/range.ts'

/** A row with its ring position, which is cached because every range query needs it. */
export interface PlacedRow extends Entry {
  readonly location: RowLocation
}

/** The records of a write-ahead log on the disk. */
export interface LogRecords {
  first: Position
  /** Bounded by the caller, which trims the log. */
  all: readonly Uint8Array[]
}

interface DiskBackup {
  readonly rows: ReadonlyMap<string, PlacedRow>
  readonly metadata: ReadonlyMap<string, Entry>
  readonly purged: ReadonlyMap<string, Uint8Array>
}

export class RowStore {
  /** By the key as a string; bounded by the keys of the clients. */
  private rows = new Map<string, PlacedRow>()
  /** The last backup of the disk; bounded by the keys of the clients. */
  private backup: DiskBackup = { rows: new Map(), metadata: new Map(), purged: new Map() }
  /**
   * Entries that are not rows: the repair watermarks, and a marker for fenced rows. Bounded by the
   * repair segments.
   */
  private metadata = new Map<string, Entry>()
  /** The last tombstone that the disk has purged of each row; bounded by the keys of the clients. */
  private purged = new Map<string, Uint8Array>()
  /** Corrupt rows that are not yet repaired; bounded by the keys of the clients. */
  private readonly corruptKeys = new Set<string>()
  /**
   * Rows that were deleted after a handover, or overwritten while corrupt; bounded by the keys of
   * the clients.
   */
  private readonly dropped = new Set<string>()
  /** The epoch at which the last streaming to this node started; 0 before any. */
  streamedAtEpoch = 0
  /** The state that the store library keeps beside the rows, by key; bounded by that library. */
  readonly systemRows = new Map<string, StoreRow>()
  /** The ranges that an external store was told to drop, by epoch; bounded by the run. */
  readonly obsoleteRanges = new Map<number, readonly ObsoleteRange[]>()
  /** The process of an external store, which can outlive that of its agent, and its client. */
  runningStore: { readonly store: SimulatedStore; readonly client: StoreClient } | undefined
  /** The write-ahead log that records streaming progress. */
  readonly streamingLog: LogRecords = { first: 0, all: [] }
  private cachedWatermarks: WatermarkMap | undefined
  /** Whether the disk was restored from a backup. */
  isStale = false
  readonly missedWrites = new SimulatedMissedWriteTracker()
  /** The version that each row had when it was last corrupted; bounded by the rows. */
  private readonly corruptedVersions = new Map<string, Uint8Array>()
  /** The rows that `loseRows` has removed; bounded by the rows. */
  private readonly lostRows = new Map<string, PlacedRow>()
  /** The rows that the disk held when its last stream ended; bounded by the rows. */
  private keysAfterStream: ReadonlySet<string> | undefined
  /** The number of active disk-full faults; 0 if the disk has space. */
  diskFullFaults = 0
  /** When the latest timed disk-full fault ends. */
  fullUntil: Millis = 0
  /** The time that a slow disk adds to each write. */
  extraSyncMs: Millis = 0
  /** The time until which writes hang. */
  hangsUntil: Millis = 0
  /** The free space that the agent measures. A disk-full fault does not change it. */
  freeBytes = 100e9
  /** Whether the next start finds that the engine's log has lost writes. */
  hasCorruptLog = false
  /** The agent's files. A backup has none of them. */
  lossMarker: string | undefined
  staleMarker: StaleDiskMarker | undefined
  storeIdentity: StoreIdentity = { id: null, address: null }
  /** Whether the disk has lost acknowledged rows that its agent must know of, and has yet to repair. */
  hasLostRows = false
  /** Whether that loss is due to a stale disk. */
  isRepairingStaleDisk = false
  /** Set while a drill keeps an external store down, or its agent rejects it for its new ID. */
  storeOutage: Exclude<StoreState, 'up'> | undefined
  /** Whether a firewall rejects the other stores' connections to this external store. */
  isStoreUnreachable = false
  /** Called when the disk loses or corrupts rows. */
  onRowsDamaged: () => void = () => undefined

  /** The write barriers and purge watermarks of the rows. */
  get watermarks(): WatermarkMap {
    return (this.cachedWatermarks ??= WatermarkMap.fromEntries(this.scan(WATERMARK_KEYS_SPAN)))
  }

  set watermarks(next: WatermarkMap) {
    this.write(next.changesFrom(this.watermarks))
    this.cachedWatermarks = next
  }

  /**
   * Applies an agent's changes.
   * @returns the number of corrupt rows that they repaired
   */
  write(changes: readonly Change[]): number {
    const before = this.corruptKeys.size
    for (const { key, value } of changes) {
      const keyString = keyToString(key)
      if (isMetadataKey(keyString)) {
        this.cachedWatermarks = undefined
        if (value === null) this.metadata.delete(keyString)
        else this.metadata.set(keyString, { key, value })
        continue
      }
      if (this.corruptKeys.delete(keyString)) this.dropped.add(keyString)
      this.set(keyString, key, value)
    }
    return before - this.corruptKeys.size
  }

  /** The entries of a span, in order. */
  scan({ from, to }: Span): Entry[] {
    const first = keyToString(from)
    const end = to && keyToString(to)
    const all: ReadonlyMap<string, Entry> = isMetadataKey(first) ? this.metadata : this.rows
    return [...all.keys()]
      .filter((keyString) => keyString >= first && (end === null || keyString < end))
      .sort()
      .map((keyString) => {
        const { key, value } = assertDefined(all.get(keyString), 'an entry')
        return { key, value }
      })
  }

  /** The bytes of the rows in a span, or of all rows. An engine estimates them without a scan. */
  measure({ from, to }: Span = ALL_ROWS): number {
    const first = keyToString(from)
    const end = to && keyToString(to)
    let bytes = 0
    for (const [keyString, { key, value }] of this.rows)
      if (keyString >= first && (end === null || keyString < end))
        bytes += key.length + value.length
    return bytes
  }

  /**
   * Records that rows were deleted after their handover to other owners.
   * @returns the entries that are really gone
   */
  recordHandover(entries: readonly Entry[]): readonly Entry[] {
    const removed = entries.filter(({ key }) => !this.rows.has(keyToString(key)))
    for (const { key } of removed) this.dropped.add(keyToString(key))
    return removed
  }

  /** Equivalent to `VersionedStore.put`. */
  merge({ key, value }: Entry, origin: WriteOrigin = 'copy'): WriteResult {
    const keyString = keyToString(key)
    const decision = decideWrite(
      value,
      this.rows.get(keyString)?.value,
      this.watermarks.at(key),
      origin,
    )
    if (decision.value !== undefined) this.set(keyString, key, decision.value)
    return decision.result
  }

  takeBackup(): void {
    this.backup = {
      rows: new Map(this.rows),
      metadata: new Map(this.metadata),
      purged: new Map(this.purged),
    }
  }

  /**
   * Replaces the disk with its backup.
   * @returns the number of deleted rows that this resurrects
   */
  restoreBackup(): number {
    const { rows, metadata, purged } = this.backup
    const resurrected = [...rows].filter(([keyString]) => isDeleted(this.rows.get(keyString)))
    this.rows = new Map(rows)
    this.metadata = new Map(metadata)
    this.purged = new Map(purged)
    this.cachedWatermarks = undefined
    this.isStale = true
    return resurrected.length
  }

  /**
   * Loses one in `oneIn` of the rows at or below the purge watermarks.
   * @returns the number of rows lost
   */
  loseRows(oneIn: number): number {
    const repaired = [...this.rows].filter(([, { key, value }]) => {
      return getWatermarkTime(value) <= this.watermarks.at(key).purgeWatermark
    })
    const removed = repaired.filter((_, i) => i % oneIn === 0)
    for (const [keyString, row] of removed) {
      this.rows.delete(keyString)
      this.lostRows.set(keyString, row)
    }
    this.onRowsDamaged()
    return removed.length
  }

  /**
   * Equivalent to `VersionedStore.token`.
   * @returns the resulting row
   */
  presentFencingToken(key: Uint8Array, token: FenceToken): Uint8Array {
    const keyString = keyToString(key)
    const stored = this.rows.get(keyString)?.value
    if (stored !== undefined && findRejectingFence(stored, token) !== undefined) return stored
    const value = withPresentedToken(stored ?? null, token)
    this.set(keyString, key, value)
    return value
  }

  /**
   * Returns one in `oneIn` rows, each with its timestamp advanced by `by` and a new value, as every
   * write needs its own. Does not change the store.
   */
  listRestampedRows(oneIn: number, by: Millis): readonly Entry[] {
    const found: Entry[] = []
    for (const [keyString, { key, value }] of this.rows) {
      const row = decodeRowEntry({ key, value })
      // Selected by key, so that all replicas select the same rows.
      const isSelected = (key.at(-1) ?? 0) % oneIn === 0 && !this.corruptKeys.has(keyString)
      if (row === undefined || !isSelected) continue
      const stamp = { ...row.stamp, millis: row.stamp.millis + by }
      const rewritten = row.value && encodeUtf8(`${readUtf8(row.value)}@${stamp.millis}`)
      found.push({ key, value: encodeRowEntry({ ...row, value: rewritten, stamp }).value })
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
    for (const [keyString, { key, value }] of this.rows) {
      if (i++ % oneIn !== 0 || this.corruptKeys.has(keyString)) continue
      this.corruptKeys.add(keyString)
      this.corruptedVersions.set(keyString, value)
      // Flip a bit of the last byte, so that the row still decodes but is wrong.
      const last = value.length - 1
      const corrupted = value.map((byte, at) => (at === last ? byte ^ 1 : byte))
      this.set(keyString, key, corrupted)
    }
    this.onRowsDamaged()
    return this.corruptKeys.size - before
  }

  /** Whether this disk had the given version, or a newer one, and corrupted it. */
  hasCorrupted(key: Uint8Array, version: Uint8Array): boolean {
    const corrupted = this.corruptedVersions.get(keyToString(key))
    return corrupted !== undefined && compareBytes(corrupted, version) >= 0
  }

  /** Whether this disk has ever corrupted the row. */
  wasCorrupted(key: Uint8Array): boolean {
    return this.corruptedVersions.has(keyToString(key))
  }

  /** Whether this disk had the given version, or a newer one, and lost it. */
  hasLost(key: Uint8Array, version: Uint8Array): boolean {
    const lost = this.lostRows.get(keyToString(key))
    return lost !== undefined && compareBytes(lost.value, version) >= 0
  }

  /** Whether this disk has ever lost the row. */
  wasLost(key: Uint8Array): boolean {
    return this.lostRows.has(keyToString(key))
  }

  /** Records the end of a stream that started at this epoch. */
  recordStream(epoch: number): void {
    this.streamedAtEpoch = Math.max(this.streamedAtEpoch, epoch)
    this.keysAfterStream = new Set(this.rows.keys())
  }

  /** Whether this disk has streamed ranges, and lacked the row afterwards. */
  wasStreamedWithout(key: Uint8Array): boolean {
    return this.keysAfterStream?.has(keyToString(key)) === false
  }

  /** The rows of a range that this disk has ever lost. */
  listLostRows(keyspace: string, range: Range): PlacedRow[] {
    return [...this.lostRows.values()].filter((row) => isInRange(row, keyspace, range))
  }

  isCorrupt(key: Uint8Array): boolean {
    return this.corruptKeys.size > 0 && this.corruptKeys.has(keyToString(key))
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
    const keyString = keyToString(key)
    return (this.rows.get(keyString) ?? this.metadata.get(keyString))?.value ?? null
  }

  listRange(keyspace: string, range: Range): Entry[] {
    return [...this.rows.values()].filter((row) => isInRange(row, keyspace, range))
  }

  listKeyspace(keyspace: string): Entry[] {
    return [...this.rows.values()].filter(({ location }) => location.keyspace === keyspace)
  }

  /** Adds all rows of a keyspace to a map, by their key as a string. */
  addTo(all: Map<string, PlacedRow>, keyspace: string): void {
    for (const [keyString, row] of this.rows)
      if (row.location.keyspace === keyspace) all.set(keyString, row)
  }

  getByKeyString(keyString: string): Uint8Array | null {
    return this.rows.get(keyString)?.value ?? null
  }

  /** Whether this disk has the given version or a newer one, or has purged its tombstone. */
  hasSeenVersion(key: Uint8Array, version: Uint8Array): boolean {
    const stored = this.get(key)
    if (stored !== null && compareBytes(stored, version) >= 0) return true
    if (!isGone(stored)) return false
    const { purgeWatermark, writeBarrier } = this.watermarks.at(key)
    // A replica that has lost rows resets its purge watermark, which undoes no purge. It keeps its
    // write barrier, unlike one that has given up the range.
    const purged = this.purged.get(keyToString(key))
    const hasPurged = purged !== undefined && compareBytes(purged, version) >= 0
    const time = getWatermarkTime(version)
    return time <= purgeWatermark || (hasPurged && time <= writeBarrier)
  }

  /** Like `hasSeenVersion`, but a corrupt row counts with the version that it had before. */
  hasStored(key: Uint8Array, version: Uint8Array): boolean {
    return this.isCorrupt(key) ? this.hasCorrupted(key, version) : this.hasSeenVersion(key, version)
  }

  private isPurgeable(key: Uint8Array, version: Uint8Array): boolean {
    if (!isTombstoneVersion(version) || isGone(version)) return false
    return getWatermarkTime(version) <= this.watermarks.at(key).purgeWatermark
  }

  /** @param value null to delete the row */
  private set(keyString: string, key: Uint8Array, value: Uint8Array | null): void {
    const before = this.rows.get(keyString)?.value
    if (before !== undefined && this.isPurgeable(key, before) && isGone(value))
      this.purged.set(keyString, before)
    if (value === null) this.rows.delete(keyString)
    else
      this.rows.set(keyString, {
        key,
        value,
        location: this.rows.get(keyString)?.location ?? locateRowKey(key),
      })
  }

  /** Deletes rows that have not changed since they were read. @returns the deleted ones */
  drop(entries: readonly Entry[]): readonly Entry[] {
    const removed = entries.filter(({ key, value }) => {
      const stored = this.get(key)
      return stored !== null && compareBytes(stored, value) === 0
    })
    for (const { key } of removed) {
      this.dropped.add(keyToString(key))
      this.rows.delete(keyToString(key))
      this.corruptKeys.delete(keyToString(key))
    }
    return removed
  }
}

function isInRange({ location }: PlacedRow, keyspace: string, range: Range): boolean {
  return location.keyspace === keyspace && rangeContains(range, location.token)
}

function locateRowKey(key: Uint8Array): RowLocation {
  return assertDefined(decodeRowLocation(key), 'the location of a row')
}

/** A deleted row may leave behind an entry with only its fencing token. */
function isGone(stored: Uint8Array | null): boolean {
  return stored === null || decodeVersionMillis(stored) === 0
}

function isDeleted(stored: Entry | undefined): boolean {
  return stored === undefined || isTombstoneVersion(stored.value)
}

/** No keyspace name starts with `!`, so such keys are never rows. */
function isMetadataKey(keyString: string): boolean {
  return keyString.startsWith('!')
}

/** `apply` is safe because these keys are short, and is six times as fast as a spread. */
function keyToString(key: Uint8Array): string {
  return String(Reflect.apply(String.fromCharCode, undefined, key))
}
