/** The embedded store: LevelDB in a folder, with a checksum for each value. */
import { existsSync } from 'node:fs'
import { readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
// oxlint-disable-next-line murmur/scoped -- public class; its caller awaits the pause
import { setTimeout as sleep } from 'node:timers/promises'
import {
  ALL_KEYS,
  MAX_SCAN_BATCH_BYTES,
  type Entry,
  type OnScanYield,
  type PointInTimeScan,
  type Span,
} from '../../../../base/storage.ts'
import { DOWNGRADE_BLOCKER_FILE } from '../../../../agent/disk/leveldb/log-check.ts'
import { PRIVATE_FILE_MODE } from '../../../../agent/disk/private-files.ts'
import { replaceFile, syncDirectory } from '../../../../agent/disk/atomic-file.ts'
import { measureDirectory } from '../../../../agent/disk/free-space.ts'
import type { LevelReader } from '../../../../agent/disk/leveldb/guarded-level.ts'
import type { LevelTuning } from '../../../../agent/disk/leveldb/level-binding.ts'
import {
  LEVEL_OPTIONS,
  LevelFile,
  warnOfLoss,
  type LevelOptions,
} from '../../../../agent/disk/leveldb/level-file.ts'
import { toStorageError } from '../../../../agent/disk/leveldb/level-errors.ts'
import { SpanReader } from '../../../../agent/disk/leveldb/span-reader.ts'
import { OVERWRITTEN_ROWS_PREFIX, OverwrittenRows } from './overwritten-rows.ts'
import {
  HEALED,
  readHealingProgress,
  writeHealingProgress,
  type HealingProgress,
} from './healing-record.ts'
import { LevelEngine } from './level-engine.ts'
import { LARGE_BUFFER_BYTES, LargeWriteBuffer, SMALL_BUFFER_BYTES } from './level-write-buffer.ts'
import {
  hasChecksum,
  ChecksummedStorage,
  stripValueChecksum,
  withChecksum,
} from '../checksummed-storage.ts'
import { measureFileBytes } from './log-preallocator.ts'
import { ManifestGrowth } from './manifest-growth.ts'
import { StoreHealer } from './store-healer.ts'
import { checkOptions, type OptionNames } from '../../../../base/settings/option-names.ts'

/** A marker file that exists once every value has a checksum. */
const CHECKSUMS_COMPLETE_FILE = 'all-summed'
/** Pause between batches of the checksum migration, which leaves disk bandwidth for clients. */
const MIGRATION_PAUSE_MS = 5

/** Writes and votes wait behind these calls in Node's thread pool. */
const MAX_CONCURRENT_STATS = 64

const MIB = 1024 * 1024

/**
 * Takes two write buffers, and about 50 MiB for the block cache and the indexes of open tables.
 * LevelDB maps up to 1,000 tables per process into memory and closes their descriptors. Where it
 * cannot, it uses at most a fifth of the limit on descriptors.
 */
const TUNING: Omit<LevelTuning, 'writeBufferSize'> = {
  cacheSize: 4 * MIB,
  // An uncached read decompresses one block.
  blockSize: 4096,
  // A compaction needs free space for about a dozen tables. The open tables cover 3.5 GiB.
  maxFileSize: 4 * MIB,
  maxOpenFiles: 900,
}

/** The options of `LevelStorage.open`. */
export interface LevelStorageOptions extends LevelOptions {
  /**
   * Returns whether the store may preallocate its log, which makes small writes faster on Linux.
   * Defaults to false.
   */
  readonly mayPreallocateLog?: () => boolean
  /**
   * The size of a table, which tests reduce so that a small store has many.
   * @internal
   */
  readonly tableBytes?: number
  /**
   * Makes `scan` return the current rows, which costs writes nothing. An agent sets it, because it
   * merges rows by version, and has `scanAsOfStart`.
   * @internal
   */
  readonly scansCurrentRows?: boolean
}

const STORAGE_OPTIONS: OptionNames<LevelStorageOptions> = {
  ...LEVEL_OPTIONS,
  mayPreallocateLog: true,
  tableBytes: 'internal',
  scansCurrentRows: 'internal',
}

/** A `Storage` backed by a LevelDB directory. */
export class LevelStorage extends ChecksummedStorage {
  readonly takesAnyRow = true
  readonly hasNoOtherWriter = true
  private readonly file: LevelFile
  private readonly level: LevelEngine
  private readonly manifestGrowth: ManifestGrowth
  private readonly healer: StoreHealer
  private readonly scansCurrentRows: boolean

  private constructor(
    file: LevelFile,
    level: LevelEngine,
    hasLegacyValues: boolean,
    healing: HealingProgress,
    { scansCurrentRows = false }: LevelStorageOptions,
  ) {
    super(level, hasLegacyValues)
    this.file = file
    this.level = level
    this.scansCurrentRows = scansCurrentRows
    this.manifestGrowth = new ManifestGrowth(file.directory)
    const isIntact = ({ key, value }: Entry): boolean =>
      stripValueChecksum(key, value, this.mayHaveLegacyValues) !== undefined
    this.healer = new StoreHealer({ file, isIntact, onRewritten: () => this.clearCache() }, healing)
  }

  /**
   * Opens or creates the database.
   * @throws {StorageError} locked, damaged, full or failed; existing data is left untouched
   */
  static async open(directory: string, options: LevelStorageOptions = {}): Promise<LevelStorage> {
    checkOptions(options, STORAGE_OPTIONS)
    const { onLoss: reportLoss = warnOfLoss(directory) } = options
    let storage: LevelStorage | undefined
    const onLoss = (log: string): Promise<void> => {
      // A reopen may have lost cached rows. Repair would take them for stored, and skip them.
      storage?.clearCache()
      return reportLoss(log)
    }
    const largeBuffer = await LargeWriteBuffer.choose(directory, options)
    const writeBufferSize = largeBuffer === undefined ? SMALL_BUFFER_BYTES : LARGE_BUFFER_BYTES
    const maxFileSize = options.tableBytes ?? TUNING.maxFileSize
    const tuning = { ...TUNING, writeBufferSize, maxFileSize }
    let healing = await readHealingProgress(directory)
    const file = await LevelFile.open(directory, { ...options, onLoss }, tuning)
    try {
      // They only take space, and the next open tries again.
      await OverwrittenRows.deleteAll(directory).catch(() => undefined)
      // Builds without checksum support must be locked out before the first checksummed value is
      // written.
      if (!existsSync(join(directory, DOWNGRADE_BLOCKER_FILE))) {
        const isNew = await file.read(isEmpty)
        await writeDowngradeBlocker(directory)
        if (isNew) await markChecksumsComplete(directory)
        if (isNew) healing = HEALED
      }
      await writeHealingProgress(directory, healing)
      const hasLegacyValues = !existsSync(join(directory, CHECKSUMS_COMPLETE_FILE))
      const engine = new LevelEngine(file, options.mayPreallocateLog, largeBuffer)
      storage = new LevelStorage(file, engine, hasLegacyValues, healing, options)
      return storage
    } catch (error) {
      await file.close()
      throw toStorageError(directory, error)
    }
  }

  /**
   * Whether every lookup returns a row's newest version, which a store of an earlier build may hide.
   * @internal
   */
  get isHealed(): boolean {
    return this.healer.isHealed
  }

  /**
   * Yields the entries as they were when the scan began. For that, it copies the former values of the
   * entries that are written meanwhile. If copying holds a write up for half a second, fails, or nears
   * the disk's reserve, the scan goes on with the current entries, and emits a process warning with the
   * code `scan.yielded`.
   */
  override scan(span: Span): AsyncIterable<readonly Entry[]> {
    if (this.scansCurrentRows) return super.scan(span)
    return this.scanAsOfStart(span, (reason) => {
      const text = `A scan of the store ${this.file.directory} goes on with the current entries, because it cannot copy their former values: ${reason}.`
      process.emitWarning(text, { type: 'MurmurationWarning', code: 'scan.yielded' })
    })
  }

  /** @internal */
  scanAsOfStart(
    span: Span,
    onYield: OnScanYield = () => undefined,
  ): AsyncIterable<readonly Entry[]> {
    return this.verifyBatches(() => this.level.scanAsOfStart(span, onYield))
  }

  /** @internal */
  async openPointInTimeScan(span: Span, onYield: OnScanYield): Promise<PointInTimeScan> {
    return this.verifyOpenScan(await this.level.openPointInTimeScan(span, onYield))
  }

  /** @internal */
  awaitFormerValues(): Promise<unknown> | undefined {
    return this.level.awaitFormerValues()
  }

  /**
   * Adds checksums to legacy values that were stored without them, one batch at a time. After a
   * stop or crash, the next start migrates the remainder.
   * @returns the number of values migrated
   */
  async addChecksums(signal?: AbortSignal): Promise<number> {
    if (!this.mayHaveLegacyValues) return 0
    let count = 0
    for (const reader = new SpanReader(ALL_KEYS); reader.unread !== undefined;) {
      let migrated = 0
      // Runs as an exclusive write, so the value read here cannot overwrite a newer one.
      await this.file.write(MAX_SCAN_BATCH_BYTES, async (commit, level) => {
        const legacyEntries = (await reader.read(level)).filter(({ value }) => !hasChecksum(value))
        if (legacyEntries.length > 0) await commit(legacyEntries.map(withChecksum))
        migrated = legacyEntries.length
      })
      count += migrated
      if (signal?.aborted === true) return count
      if (migrated > 0) await sleep(MIGRATION_PAUSE_MS)
    }
    await markChecksumsComplete(this.file.directory)
    this.mayHaveLegacyValues = false
    return count
  }

  /**
   * Compacts a key range. LevelDB compacts automatically only as data is written, and deletions
   * write almost nothing.
   */
  compact(from: Uint8Array, to: Uint8Array): Promise<void> {
    return this.level.compact(from, to, this.isHealed)
  }

  /**
   * Flushes a large write buffer before a close, because that costs far less than to verify its log
   * at the next open. Does nothing on a full or stalled disk, and never rejects.
   * @internal
   */
  flushLargeBuffer(): Promise<void> {
    return this.level.flushLargeBuffer().catch(() => undefined)
  }

  override async close(): Promise<void> {
    // Calls are rejected at once. The record must be written while this process owns the store.
    await this.level.close(() => this.healer.stop())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Checks whether a write would succeed. Also reopens the database if its manifest is long. */
  async probe(): Promise<void> {
    await this.file.probe()
    try {
      if (await this.manifestGrowth.isReopenDue())
        await this.file.reopenIfIdle(() => this.level.isIdle)
    } catch {
      // The next probe tries again. A failed reopen has been reported through `heard`.
    }
  }

  /**
   * Returns the bytes that `size` leaves out for each keyspace, by its label; undefined if a log
   * cannot be measured, as when a flush has just deleted it.
   * @internal
   */
  measureUnflushed(): Promise<ReadonlyMap<string, number> | undefined> {
    return this.level.measureUnflushed().catch(() => undefined)
  }

  /**
   * Returns the total size of the database files, including the temporary files of scans. Files that
   * LevelDB deletes concurrently count as 0.
   *
   * @param span limits the result to the table files' share of these keys, without the write buffer
   */
  async size(span?: Span): Promise<number | undefined> {
    if (span !== undefined)
      return this.file
        .read((level) => level.approximateSize(span.from, span.to ?? Uint8Array.of(0xff)))
        .catch(() => undefined)
    const { directory } = this.file
    const names = await readdir(directory).catch(() => undefined)
    if (names === undefined) return undefined
    const measure = (name: string): Promise<number> =>
      name.startsWith(OVERWRITTEN_ROWS_PREFIX)
        ? measureDirectory(join(directory, name), Infinity)
        : measureFileBytes(directory, name).catch(() => 0)
    let total = 0
    for (let from = 0; from < names.length; from += MAX_CONCURRENT_STATS) {
      const sizes = await Promise.all(names.slice(from, from + MAX_CONCURRENT_STATS).map(measure))
      for (const size of sizes) total += size
    }
    return total
  }
}

/**
 * Durably writes a file that stops builds without checksum support from opening the directory.
 * Those builds read it as a LevelDB log, and fail because its first record has a bad checksum. A
 * human-readable explanation follows the record.
 */
export async function writeDowngradeBlocker(directory: string): Promise<void> {
  const record = Buffer.from([255, 255, 255, 255, 1, 0, 1, 0])
  const explanation = Buffer.from(
    '\nThe rows beside this file carry checksums: an older murmur cannot read them.\n',
  )
  await replaceFile(join(directory, DOWNGRADE_BLOCKER_FILE), Buffer.concat([record, explanation]))
  await syncDirectory(directory)
}

async function markChecksumsComplete(directory: string): Promise<void> {
  await writeFile(join(directory, CHECKSUMS_COMPLETE_FILE), '', { mode: PRIVATE_FILE_MODE })
}

async function isEmpty(level: LevelReader): Promise<boolean> {
  const { entries } = await level.readRange({ ...ALL_KEYS, limit: 2, values: false })
  return entries.length === 0
}
