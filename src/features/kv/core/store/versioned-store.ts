/**
 * The only write path for rows. It keeps the newer of two versions of a row, so client writes, read
 * repairs and streamed rows may arrive in any order.
 *
 * Queued writes are stored together in the next batch (group commit), so a store that takes a
 * millisecond per sync can accept thousands of rows per second from clients that each wait for
 * their own write. Batches of client rows alternate with batches from streaming and repair, so
 * neither kind waits for more than one batch of the other.
 */
import { at, assertDefined } from '../../../../base/assert.js'
import { compareBytes } from '../../../../base/byte-order.js'
import { countItemsThatFit } from '../../../../base/batch-size.js'
import { partitionPoint } from '../../../../base/binary-search.js'
import { WATERMARK_KEYS_SPAN, WatermarkMap, type RepairWatermarks } from './repair-watermarks.js'
import {
  decideWrite,
  HOLDER_OF_LOST_ROW,
  purgeIfBelowWatermark,
  type WriteOrigin,
  type WriteResult,
  type WriteDecision,
} from './write-rules.js'
import { mergeVersions, findRejectingFence, withPresentedToken } from './row-fence.js'
import {
  CorruptRowError,
  mayBeSingleRowFailure,
  NO_OP_CHANGE,
  spanAfter,
  countEntryBytes,
  type Change,
  type Entry,
  type Span,
  type Storage,
} from '../../../../base/storage.js'
import { MAX_HLC_TIME, type HlcTime } from '../hybrid-clock.js'
import { ALL_ROWS } from '../row.js'
import {
  hasGuardOrToken,
  decodeVersionTime,
  decodeRowVersion,
  type FenceToken,
} from '../version.js'
import { TIMESTAMP_BOUND_KEY, LatestTimestampTracker } from './latest-timestamp.js'
import { MAX_CONCURRENT_LOOKUPS, StoredRowReader, type EntryVisitor } from './stored-row-reader.js'

const EMPTY = new Uint8Array()
/** `!g`, which sorts before all row keys. It is written with the store's first fenced row. */
const HAS_FENCED_ROWS_MARKER: Entry = { key: Uint8Array.of(0x21, 0x67), value: Uint8Array.of(1) }

/**
 * Limits the keys and values in one batch, unless a single call has more. The store copies the
 * whole batch, so this bounds its memory.
 */
export const MAX_GROUP_COMMIT_BYTES = 4 * 1024 * 1024
/**
 * After this many tasks in a row have failed, the store is assumed to be at fault, and batches are
 * no longer bisected.
 */
const MAX_CONSECUTIVE_FAILURES = 8

/** An entry to delete, with the value that the store is expected to hold. */
export interface Removal extends Entry {
  /**
   * A value to leave in its place, such as a fencing token. If absent or null, the key is deleted.
   */
  readonly left?: Uint8Array | null
}

/** One queued write operation. */
interface Task {
  /** `rows` for single-row traffic, `ranges` for streaming and repair. */
  readonly lane: 'rows' | 'ranges'
  /** An upper bound on the bytes that the task writes. */
  readonly bytes: number
  /** Reads the store and returns the changes to make, synchronously if the rows are cached. */
  readonly changes: () => readonly Change[] | Promise<readonly Change[]>
  /** The task needs its own batch, because its changes depend on those of all earlier tasks. */
  readonly isExclusive?: true
  /** Updates one row after all other tasks in the batch, based on their combined result. */
  readonly finalUpdate?: FinalUpdate
  /** Called once the batch is durable, before the next batch reads the store. */
  readonly onStored?: () => void
}

interface FinalUpdate {
  readonly key: Uint8Array
  /**
   * @param pending the batch's change to the row, if any
   * @returns the new value, or undefined for no further change
   */
  readonly value: (pending: Change | undefined) => Uint8Array | undefined
}

interface QueuedTask {
  readonly task: Task
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

interface BatchFailure {
  readonly tasks: readonly QueuedTask[]
  readonly error: unknown
}

/**
 * Restores a corrupt row from other replicas, and rejects on a temporary failure. Resolves to
 * `lost` if too many replicas are corrupt to recover the row, in which case the next write replaces
 * it.
 */
export type RestoreRow = (key: Uint8Array) => Promise<'restored' | 'lost'>

/**
 * Beyond this limit the oldest key is forgotten. Its next write then queries the replicas again,
 * and rediscovers that the row is lost.
 */
const MAX_TRACKED_LOST_ROWS = 1000

/** Writes rows to a store so that the newer version wins and deleted rows are not resurrected. */
export class VersionedStore {
  /**
   * Restores a corrupt row that a write needs; only that write waits. If absent, the write fails.
   */
  restoreRow: RestoreRow | undefined
  /** Called for each unrecoverable row that has been overwritten. */
  onLostRowOverwritten: ((key: Uint8Array) => void) | undefined
  private readonly storage: Storage
  private readonly reader: StoredRowReader
  private readonly awaitMoreWrites: (() => Promise<unknown>) | undefined
  /** Tasks not yet assigned to a batch; bounded by the waiting callers. */
  private readonly lanes: Record<Task['lane'], QueuedTask[]> = { rows: [], ranges: [] }
  private isCommitting = false
  /** Whether `HAS_FENCED_ROWS_MARKER` is known to be in the store. */
  private hasFencedRows = false
  /** Undefined until loaded from the store. */
  private watermarks: WatermarkMap | undefined
  /**
   * A watermark write failed, but may still become visible with the next successful write. Until
   * then the watermarks are reloaded on every use.
   */
  private areWatermarksInDoubt = false
  private readonly timestamps = new LatestTimestampTracker()
  private isScanningTimestamps = false
  /** The in-flight load of the watermarks. */
  private loading: Promise<WatermarkMap> | undefined
  /** Keys of corrupt rows that no replica could restore; bounded by `MAX_TRACKED_LOST_ROWS`. */
  private readonly lostKeys = new Set<string>()

  /** @param awaitMoreWrites waits briefly for more rows, so that they share a batch */
  constructor(storage: Storage, awaitMoreWrites?: () => Promise<unknown>) {
    this.storage = storage
    this.reader = new StoredRowReader(storage, (key) => this.lostKeys.has(key.join()))
    this.awaitMoreWrites = awaitMoreWrites
  }

  /**
   * Merges rows from other replicas. Resolves when each row, or a newer version, is durable. Rows
   * known to have been deleted are skipped.
   */
  merge(entries: readonly Entry[]): Promise<void> {
    const changes: Task['changes'] = () =>
      this.computeMergeChanges((visit) => this.reader.visitByLookup(entries, visit))
    return this.enqueueWithRestore({ lane: 'ranges', bytes: countEntryBytes(entries), changes })
  }

  /**
   * Merges one row.
   *
   * @param origin a client's write is subject to the write barrier and the row's fence; a row from
   *   another replica is not
   */
  put(entry: Entry, origin: WriteOrigin = 'copy'): Promise<WriteResult> {
    if (this.lostKeys.size === 0) return this.putRow(entry, origin)
    return this.retryRestore([entry]).then(() => this.putRow(entry, origin))
  }

  private putRow({ key, value }: Entry, origin: WriteOrigin): Promise<WriteResult> {
    let result: WriteResult = { kind: 'written' }
    const decide = (current: Uint8Array | undefined): readonly Change[] => {
      const isLost = origin === 'holder' && this.lostKeys.has(key.join())
      const decision = isLost
        ? HOLDER_OF_LOST_ROW
        : decideWrite(value, current, this.getWatermarks(key), origin)
      result = decision.result
      return toChanges(key, decision)
    }
    const changes: Task['changes'] = () => {
      const cached = this.storage.recent?.(key)
      return cached === undefined ? this.reader.read(key).then(decide) : decide(cached ?? undefined)
    }
    const task: Task = { lane: 'rows', bytes: key.length + value.length, changes }
    return new Promise((resolve, fail) => {
      const done = (): void => resolve(result)
      const reject = (error: unknown): void => {
        // Returns no promise, so that the batch does not wait for the retry.
        void this.restoreAndRetry(task, error).then(done, fail)
      }
      this.add({ task, resolve: done, reject })
    })
  }

  /**
   * Merges client writes, each like `put`. Rejects if one of the rows is corrupt and cannot be
   * restored.
   */
  async putAll(entries: readonly Entry[]): Promise<readonly WriteResult[]> {
    if (this.lostKeys.size > 0) await this.retryRestore(entries)
    const result: WriteResult[] = []
    const changes: Task['changes'] = () => {
      const planned: Change[] = []
      const decide: EntryVisitor = ({ key, value }, current, index) => {
        const decision = decideWrite(value, current, this.getWatermarks(key), 'client')
        result[index] = decision.result
        if (decision.value !== undefined) planned.push({ key, value: decision.value })
      }
      const uncached: number[] = []
      entries.forEach((entry, index) => {
        const cached = this.storage.recent?.(entry.key)
        if (cached === undefined) uncached.push(index)
        else decide(entry, cached ?? undefined, index)
      })
      if (uncached.length === 0) return planned
      return this.reader
        .visitByLookup(
          uncached.map((index) => at(entries, index)),
          (entry, current, i) => decide(entry, current, at(uncached, i)),
        )
        .then(() => planned)
    }
    await this.enqueueWithRestore({ lane: 'rows', bytes: countEntryBytes(entries), changes })
    return result
  }

  readWatermarks(): Promise<WatermarkMap> {
    return this.ensureWatermarksLoaded()
  }

  /**
   * Returns a time at least as late as every stored timestamp and write barrier. Returns
   * `MAX_HLC_TIME` while that is unknown, as with a store from an older version, which is then
   * scanned once in the background.
   */
  getLatestTimestamp(): HlcTime | Promise<HlcTime> {
    const { latest } = this.timestamps
    if (latest !== undefined) return latest
    return this.ensureWatermarksLoaded().then(() => {
      if (this.timestamps.latest === undefined && !this.isScanningTimestamps)
        void this.scanAllTimestamps()
      return this.timestamps.latest ?? MAX_HLC_TIME
    })
  }

  /**
   * Updates the repair watermarks of some spans. When this resolves, every row checked against the
   * old watermarks is durable, and all queued and later rows are checked against the new ones.
   */
  updateWatermarks(
    spans: readonly Span[],
    change: (current: RepairWatermarks) => RepairWatermarks,
  ): Promise<void> {
    let next: WatermarkMap | undefined
    const changes = async (): Promise<readonly Change[]> => {
      const current = await this.ensureWatermarksLoaded()
      next = spans.reduce((map, span) => map.withUpdate(span, change), current)
      return next.changesFrom(current)
    }
    const stored = (): void => {
      if (next !== undefined) this.setWatermarks(next)
    }
    return this.enqueue({ lane: 'ranges', bytes: 0, changes, isExclusive: true, onStored: stored })
  }

  /** Resolves when all currently queued row writes are durable or have failed. */
  flush(): Promise<void> {
    const last: Task = { lane: 'rows', bytes: 0, changes: () => [] }
    return this.enqueue(last).catch(() => undefined)
  }

  /**
   * Whether any row in this store has ever been fenced, in which case a corrupt row may have had a
   * fencing token.
   */
  async mayHaveFencedRows(): Promise<boolean> {
    try {
      this.hasFencedRows ||= (await this.storage.get(HAS_FENCED_ROWS_MARKER.key)) !== undefined
      return this.hasFencedRows
    } catch (error) {
      // A corrupt marker still proves that it was written. The next fenced row rewrites it.
      if (error instanceof CorruptRowError) return true
      throw error
    }
  }

  /**
   * Records a fencing token presented for a row, unless the row's fence rejects it. Fails if the
   * row is unrecoverable, because storing only the token would imply that the row was never
   * written.
   *
   * @returns the stored version afterwards
   */
  async presentToken(key: Uint8Array, presentedToken: FenceToken): Promise<Uint8Array> {
    let value: Uint8Array = EMPTY
    let stored: Uint8Array | undefined
    const changes = async (): Promise<readonly Change[]> => {
      stored = await this.storage.get(key)
      return []
    }
    // Presenting a token also reads the row, and the result must include any write acknowledged in
    // the same batch.
    const applyToken: FinalUpdate['value'] = (pending) => {
      const current = pending === undefined ? stored : (pending.value ?? undefined)
      const isRejected =
        current !== undefined && findRejectingFence(current, presentedToken) !== undefined
      value = isRejected ? current : withPresentedToken(current ?? null, presentedToken)
      return value === current ? undefined : value
    }
    const last = { key, value: applyToken }
    const task: Task = { lane: 'rows', bytes: key.length, changes, finalUpdate: last }
    await this.enqueue(task).catch(async (error: unknown) => {
      // The token cannot be stored with a corrupt row. The marker makes this replica consult a
      // global quorum, which has the token, before it lets any write replace the row.
      if (error instanceof CorruptRowError) await this.writeFencedRowsMarker()
      return this.restoreAndRetry(task, error)
    })
    return value
  }

  /**
   * Like `merge`, for entries in key order. Uses one scan instead of individual lookups if few
   * other rows lie between them.
   *
   * @param fromFormerOwner whether the entries come from a former owner. They then do not replace
   *   unrecoverable rows, which may have been written or deleted since
   */
  mergeSorted(entries: readonly Entry[], fromFormerOwner = false): Promise<void> {
    if (entries.length === 0) return Promise.resolve()
    const changes = async (): Promise<readonly Change[]> => {
      const all = await this.computeMergeChanges((visit) => this.reader.visitSorted(entries, visit))
      const skipLost = fromFormerOwner && this.lostKeys.size > 0
      return skipLost ? all.filter(({ key }) => !this.lostKeys.has(key.join())) : all
    }
    return this.enqueueWithRestore({ lane: 'ranges', bytes: countEntryBytes(entries), changes })
  }

  /**
   * Replaces a corrupt row. If the row has become readable in the meantime, the version is merged
   * as usual.
   *
   * @param value null if no replica has the row
   * @param origin a client's write is subject to the write barrier
   */
  async replace(
    key: Uint8Array,
    value: Uint8Array | null,
    origin: WriteOrigin = 'copy',
  ): Promise<WriteResult> {
    let result: WriteResult = { kind: 'written' }
    const changes = async (): Promise<readonly Change[]> => {
      const watermarks = this.getWatermarks(key)
      let current: Uint8Array | undefined
      let isCorrupt = false
      try {
        current = await this.storage.get(key)
        if (value === null) return []
      } catch (error) {
        if (!(error instanceof CorruptRowError)) throw error
        // Watermarks do not apply: the local version is unreadable, so only the other replicas know
        // the row.
        if (value === null || origin === 'copy') return [{ key, value }]
        isCorrupt = true
      }
      const isLost = isCorrupt && origin === 'holder'
      const decision = isLost ? HOLDER_OF_LOST_ROW : decideWrite(value, current, watermarks, origin)
      result = decision.result
      return toChanges(key, decision)
    }
    await this.enqueue({ lane: 'rows', bytes: countEntryBytes([{ key, value }]), changes })
    return result
  }

  /**
   * Deletes the entries whose stored value is unchanged. Rows written since are kept.
   *
   * @param entries in key order
   * @param isAllowed checked when the task runs, while no other write is in progress
   * @returns the result of `isAllowed`; if false, nothing was deleted
   */
  async remove(entries: readonly Removal[], isAllowed: () => boolean): Promise<boolean> {
    let allowed = false
    const removed = entries.map(({ key, left = null }) => ({ key, value: left }))
    const changes = async (): Promise<readonly Change[]> => {
      allowed = isAllowed()
      if (!allowed || entries.length === 0) return []
      const isCurrent: boolean[] = []
      await this.reader.visitSorted(
        entries,
        (entry, current, index) => (isCurrent[index] = isUnchanged(entry, current)),
      )
      return removed.filter((_, i) => isCurrent[i])
    }
    await this.enqueueWithRestore({ lane: 'ranges', bytes: countEntryBytes(removed), changes })
    return allowed
  }

  /**
   * Purges tombstones at or below the purge watermark, unless their rows have changed.
   *
   * @returns the number purged
   */
  async purgeTombstones(tombstones: readonly Entry[]): Promise<number> {
    let purges: Change[] = []
    const changes = async (): Promise<readonly Change[]> => {
      // Use lookups, because a scan would read all the rows between the tombstones.
      purges = []
      await this.reader.visitByLookup(tombstones, (tombstone, current) => {
        const { key, value } = tombstone
        const left = purgeIfBelowWatermark(value, this.getWatermarks(key).purgeWatermark)
        if (isUnchanged(tombstone, current) && left !== value) purges.push({ key, value: left })
      })
      return purges
    }
    await this.enqueueWithRestore({ lane: 'ranges', bytes: countEntryBytes(tombstones), changes })
    return purges.length
  }

  /**
   * Whether merging these entries would change nothing: the store has each version or a newer one,
   * or knows that the row was deleted.
   *
   * @param entries at least one, in key order
   */
  async containsAll(entries: readonly Entry[]): Promise<boolean> {
    await this.ensureWatermarksLoaded()
    const missing = await this.computeMergeChanges((visit) =>
      this.reader.visitSorted(entries, visit),
    )
    return missing.length === 0
  }

  /**
   * Queues a task, and retries it after restoring each corrupt row that it hits. If it fails on the
   * same row twice, the caller gets the error.
   */
  private enqueueWithRestore(task: Task): Promise<void> {
    return this.enqueue(task).catch((error: unknown) => this.restoreAndRetry(task, error))
  }

  /** @param failure the error with which the task failed */
  private async restoreAndRetry(
    task: Task,
    failure: unknown,
    previousKey?: Uint8Array,
  ): Promise<void> {
    const isNew =
      failure instanceof CorruptRowError &&
      (!previousKey || compareBytes(previousKey, failure.key) !== 0)
    if (this.restoreRow === undefined || !isNew) throw failure
    if ((await this.restoreRow(failure.key)) === 'lost') this.markLost(failure.key)
    await this.enqueue(task).catch((error: unknown) =>
      this.restoreAndRetry(task, error, failure.key),
    )
  }

  private async writeFencedRowsMarker(): Promise<void> {
    if (this.hasFencedRows) return
    await this.enqueue({
      lane: 'rows',
      bytes: countEntryBytes([HAS_FENCED_ROWS_MARKER]),
      changes: () => [HAS_FENCED_ROWS_MARKER],
    })
    this.hasFencedRows = true
  }

  /**
   * Tries again to restore those of the rows that were found unrecoverable. A lock may have fenced
   * one since, and a write must not replace it without being checked against that token.
   */
  private async retryRestore(entries: readonly Entry[]): Promise<void> {
    for (const { key } of entries) if (this.lostKeys.has(key.join())) await this.restoreRow?.(key)
  }

  private markLost(key: Uint8Array): void {
    const [oldest] = this.lostKeys
    if (oldest !== undefined && this.lostKeys.size >= MAX_TRACKED_LOST_ROWS)
      this.lostKeys.delete(oldest)
    this.lostKeys.add(key.join())
  }

  private enqueue(task: Task): Promise<void> {
    return new Promise((resolve, reject) => this.add({ task, resolve, reject }))
  }

  private add(queued: QueuedTask): void {
    this.lanes[queued.task.lane].push(queued)
    if (!this.isCommitting) void this.runCommitLoop()
  }

  private async runCommitLoop(): Promise<void> {
    const { rows, ranges } = this.lanes
    this.isCommitting = true
    while (rows.length + ranges.length > 0) {
      if (ranges.length > 0) await this.commitWithBisection(takeBatch(ranges))
      if (rows.length === 0) continue
      if (this.awaitMoreWrites !== undefined) await this.awaitMoreWrites()
      await this.commitWithBisection(takeBatch(rows))
    }
    this.isCommitting = false
  }

  /**
   * Commits a group of tasks, in one batch if possible. An engine may reject a batch because of one
   * row, such as an oversized key. The batch is then bisected until only the offending tasks fail.
   */
  private async commitWithBisection(group: readonly QueuedTask[]): Promise<void> {
    const batches = [group]
    let failures = 0
    for (let batch = batches.pop(); batch !== undefined; batch = batches.pop()) {
      const failed = await this.commitBatch(batch)
      if (failed === undefined) {
        failures = 0
        continue
      }
      const { tasks, error } = failed
      const half = tasks.length >> 1
      if (
        half > 0 &&
        failures < MAX_CONSECUTIVE_FAILURES &&
        mayBeSingleRowFailure(this.storage, error)
      )
        batches.push(tasks.slice(half), tasks.slice(0, half))
      else {
        failures++
        for (const { reject } of tasks) reject(error)
      }
    }
  }

  /**
   * Commits some tasks in one batch.
   * @returns the tasks and the error, if the store's write failed
   */
  private async commitBatch(group: readonly QueuedTask[]): Promise<BatchFailure | undefined> {
    try {
      await this.resolveWatermarkDoubt()
      await this.ensureWatermarksLoaded()
    } catch (error) {
      for (const { reject } of group) reject(error)
      return undefined
    }
    const [tasks, planned] = await this.collectChanges(group)
    try {
      const changes = coalesceChanges(planned)
      for (const { task } of tasks)
        if (task.finalUpdate !== undefined) applyFinalUpdate(changes, task.finalUpdate)
      const isFirst = !this.hasFencedRows && changes.some(isGuarded)
      const latest = this.timestamps.prepareWrite(changes)
      if (isFirst && !changes.includes(HAS_FENCED_ROWS_MARKER))
        changes.unshift(HAS_FENCED_ROWS_MARKER)
      if (latest !== undefined) changes.unshift(latest)
      if (changes.length > 0) await this.storage.write(changes)
      this.hasFencedRows ||= isFirst
      if (latest !== undefined) this.timestamps.commitBound(latest)
      // Overwritten rows are no longer lost, so any new corruption is restored normally.
      if (this.lostKeys.size > 0)
        for (const { key } of changes)
          if (this.lostKeys.delete(key.join())) this.onLostRowOverwritten?.(key)
    } catch (error) {
      this.areWatermarksInDoubt ||= tasks.some(({ task }) => task.onStored !== undefined)
      return { tasks, error }
    }
    for (const { task, resolve, reject } of tasks) {
      try {
        task.onStored?.()
        resolve()
      } catch (error) {
        reject(error)
      }
    }
    return undefined
  }

  /**
   * Writes a no-op, so that a failed watermark write becomes visible now if it ever will. Later
   * rows are then checked against the watermarks on disk.
   */
  private async resolveWatermarkDoubt(): Promise<void> {
    if (!this.areWatermarksInDoubt) return
    await this.storage.write([NO_OP_CHANGE])
    this.watermarks = undefined
    this.areWatermarksInDoubt = false
  }

  /**
   * Computes the changes of a batch's tasks, and returns them with the tasks that succeeded. A
   * corrupt row fails only its own task.
   */
  private async collectChanges(
    group: readonly QueuedTask[],
  ): Promise<readonly [readonly QueuedTask[], readonly Change[]]> {
    const tasks: QueuedTask[] = []
    const planned: Change[] = []
    let lookups: Promise<void>[] = [] // at most MAX_CONCURRENT_LOOKUPS
    const collect = (queued: QueuedTask, changes: readonly Change[]): void => {
      tasks.push(queued)
      for (const change of changes) planned.push(change)
    }
    for (const queued of group) {
      try {
        const changes = queued.task.changes()
        if (!(changes instanceof Promise)) collect(queued, changes)
        else lookups.push(changes.then((found) => collect(queued, found), queued.reject))
      } catch (error) {
        queued.reject(error)
      }
      if (lookups.length < MAX_CONCURRENT_LOOKUPS) continue
      await Promise.all(lookups)
      lookups = []
    }
    await Promise.all(lookups)
    return [tasks, planned]
  }

  private getWatermarks(key: Uint8Array): RepairWatermarks {
    return assertDefined(
      this.watermarks,
      'the repair watermarks, which are loaded before any write',
    ).at(key)
  }

  /** Returns the watermarks, loading them from the store if necessary. */
  private async ensureWatermarksLoaded(): Promise<WatermarkMap> {
    if (this.watermarks !== undefined && !this.areWatermarksInDoubt) return this.watermarks
    // Callers share one load, because a second one could discard or miss watermarks written after
    // the first.
    this.loading ??= this.loadWatermarks().finally(() => (this.loading = undefined))
    return this.loading
  }

  /**
   * Loads the watermarks and the timestamp bound. Corrupt watermarks are discarded; until the next
   * repair round, the store then accepts rows that other replicas reject as late or deleted.
   */
  private async loadWatermarks(): Promise<WatermarkMap> {
    const entries: Entry[] = []
    try {
      for await (const batch of this.storage.scan(WATERMARK_KEYS_SPAN)) entries.push(...batch)
    } catch (error) {
      if (!(error instanceof CorruptRowError)) throw error
      await this.storage.drop(WATERMARK_KEYS_SPAN)
      entries.length = 0
    }
    const latest = await this.storage.get(TIMESTAMP_BOUND_KEY).catch((error: unknown) => {
      if (!(error instanceof CorruptRowError)) throw error
      return undefined
    })
    // On a reload after a failed write, the bound in memory is at least as late as the stored one.
    if (this.watermarks === undefined) this.timestamps.loadBound(latest)
    return this.setWatermarks(WatermarkMap.fromEntries(entries))
  }

  private setWatermarks(watermarks: WatermarkMap): WatermarkMap {
    this.timestamps.observe({ millis: watermarks.highestBarrier, counter: MAX_HLC_TIME.counter })
    this.watermarks = watermarks
    return watermarks
  }

  /**
   * Scans the timestamps of all rows. If the store fails or a corrupt row cannot be restored, the
   * next timestamp query starts over.
   */
  private async scanAllTimestamps(): Promise<void> {
    this.isScanningTimestamps = true
    try {
      let rest: Span | undefined = ALL_ROWS
      while (rest !== undefined) rest = await this.scanTimestamps(rest)
      this.timestamps.markAllObserved()
      // This empty batch persists the timestamp bound.
      await this.flush()
    } catch {
      // Until a scan succeeds, coordinators keep reading individual rows instead.
    } finally {
      this.isScanningTimestamps = false
    }
  }

  /** @returns the rest of the span, if a corrupt row interrupted the scan */
  private async scanTimestamps(span: Span): Promise<Span | undefined> {
    try {
      for await (const batch of this.storage.scan(span))
        for (const { value } of batch) this.timestamps.observe(decodeVersionTime(value))
      return undefined
    } catch (error) {
      if (!(error instanceof CorruptRowError) || this.restoreRow === undefined) throw error
      await this.restoreRow(error.key)
      return spanAfter(span, error.key)
    }
  }

  /**
   * Computes the changes that merging rows from other replicas would make.
   *
   * @param visitAll calls its visitor with each entry and its stored version
   */
  private async computeMergeChanges(
    visitAll: (visit: EntryVisitor) => Promise<void>,
  ): Promise<readonly Change[]> {
    const changes: (readonly Change[])[] = []
    await visitAll(({ key, value }, current, index) => {
      changes[index] = toChanges(key, decideWrite(value, current, this.getWatermarks(key), 'copy'))
    })
    return changes.flat()
  }
}

/** Removes the tasks of the next batch from a lane. */
function takeBatch(lane: QueuedTask[]): readonly QueuedTask[] {
  const size = countItemsThatFit(lane, MAX_GROUP_COMMIT_BYTES, ({ task }) => task.bytes)
  const firstExcluded = lane.findIndex(({ task }, i) => task.isExclusive === true || i >= size)
  return lane.splice(0, firstExcluded < 0 ? size : Math.max(1, firstExcluded))
}

function isUnchanged({ value }: Entry, current: Uint8Array | undefined): boolean {
  return current !== undefined && compareBytes(value, current) === 0
}

function toChanges(key: Uint8Array, { value }: WriteDecision): readonly Change[] {
  return value === undefined ? [] : [{ key, value }]
}

function isGuarded({ value }: Change): boolean {
  return value !== null && hasGuardOrToken(value) && decodeRowVersion(value) !== undefined
}

/** @param changes sorted by key, and updated in place so that they stay sorted */
function applyFinalUpdate(changes: Change[], { key, value }: FinalUpdate): void {
  const index = partitionPoint(changes, (change) => compareBytes(change.key, key) < 0)
  const found = changes[index]
  const pending = found && compareBytes(found.key, key) === 0 ? found : undefined
  const next = value(pending)
  if (next !== undefined) changes.splice(index, pending ? 1 : 0, { key, value: next })
}

/**
 * Sorts the changes of several tasks, and keeps the newest version of each key. A write beats a
 * deletion, which targeted an older version.
 */
function coalesceChanges(changes: readonly Change[]): Change[] {
  const sorted = [...changes].sort(
    (a, b) => compareBytes(a.key, b.key) || compareBytes(b.value ?? EMPTY, a.value ?? EMPTY),
  )
  const kept: Change[] = []
  for (const change of sorted) {
    const last = kept.at(-1)
    if (last === undefined || compareBytes(last.key, change.key) !== 0) kept.push(change)
    else if (last.value !== null && change.value !== null && hasGuardOrToken(change.value))
      kept[kept.length - 1] = { key: last.key, value: mergeVersions(last.value, change.value) }
  }
  return kept
}
