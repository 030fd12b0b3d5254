/**
 * The only write path for rows. It keeps the newer of two versions of a row, so client writes, read
 * repairs and streamed rows may arrive in any order.
 *
 * Queued writes are stored together in the next batch (group commit), so a store that takes a
 * millisecond per sync can accept thousands of rows per second from clients that each wait for
 * their own write. Batches of client rows alternate with batches from streaming and repair, so
 * neither kind waits for more than one batch of the other.
 */
import { at, known } from '../../base/assert.js'
import { compareBytes } from '../../base/byte-order.js'
import { fitting } from '../../base/fitting.js'
import { countFirst } from '../../base/place.js'
import { BOUNDS_SPAN, BoundsMap, type Bounds } from './bounds.js'
import {
  decideWrite,
  HOLDER_OF_LOST_ROW,
  settled,
  type Origin,
  type WriteResult,
  type WriteDecision,
} from './write-rules.js'
import { joined, refusal, withBid } from './guard.js'
import {
  DamagedRow,
  mayBeOneRow,
  NO_CHANGE,
  StorageError,
  behind,
  sizeOf,
  successor,
  type Change,
  type Entry,
  type Span,
  type Storage,
} from '../storage.js'
import { LAST_MOMENT, type Moment } from '../hybrid-clock.js'
import { ALL_ROWS } from '../row.js'
import { hasGuard, momentIn, readVersion, type FenceToken } from '../version.js'
import { LATEST_KEY, LatestStamp } from './latest.js'

const NOTHING = new Uint8Array()
/** `!g`, which sorts before all row keys. It is written with the store's first fenced row. */
const GUARDS: Entry = { key: Uint8Array.of(0x21, 0x67), value: Uint8Array.of(1) }

/**
 * Limits the keys and values in one batch, unless a single call has more. The store copies the
 * whole batch, so this bounds its memory.
 */
export const GROUP_BYTES = 4 * 1024 * 1024
/**
 * Bounds memory: each stored value may be as large as `VALUE_BYTES`, even if the incoming versions
 * are small.
 */
const LOOK_UPS = 16
/**
 * The higher limit that applies while the stored rows turn out to be small or absent, as in an
 * import.
 */
const LOOK_UPS_MOST = 256
/** A group of lookups counts as small if its values total at most this much. */
const SHORT_ROWS = 256 * 1024
/**
 * A scan falls back to lookups after skipping this many unrelated rows per wanted entry, but no
 * fewer than `PASSED_LEAST` in total.
 */
const PASSED = 4
const PASSED_LEAST = 1000
/**
 * After this many tasks in a row have failed, the store is assumed to be at fault, and batches are
 * no longer bisected.
 */
const REFUSED_MAX = 8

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
  readonly alone?: true
  /** Updates one row after all other tasks in the batch, based on their combined result. */
  readonly last?: Last
  /** Called once the batch is durable, before the next batch reads the store. */
  readonly stored?: () => void
}

interface Last {
  readonly key: Uint8Array
  /**
   * @param pending the batch's change to the row, if any
   * @returns the new value, or undefined for no further change
   */
  readonly value: (pending: Change | undefined) => Uint8Array | undefined
}

interface Waiting {
  readonly task: Task
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

interface Failed {
  readonly able: readonly Waiting[]
  readonly error: unknown
}

/**
 * Restores a corrupt row from other replicas, and rejects on a temporary failure. Resolves to
 * `lost` if too many replicas are corrupt to recover the row, in which case the next write replaces
 * it.
 */
export type Mend = (key: Uint8Array) => Promise<'mended' | 'lost'>

/**
 * Beyond this limit the oldest key is forgotten. Its next write then queries the replicas again,
 * and rediscovers that the row is lost.
 */
const LOST_MAX = 1000

/** Writes rows to a store so that the newer version wins and deleted rows are not resurrected. */
export class VersionedStore {
  /**
   * Restores a corrupt row that a write needs; only that write waits. If absent, the write fails.
   */
  mend: Mend | undefined
  /** Called for each unrecoverable row that has been overwritten. */
  overwritten: ((key: Uint8Array) => void) | undefined
  private readonly storage: Storage
  private readonly gather: (() => Promise<unknown>) | undefined
  /** Tasks not yet assigned to a batch; bounded by the waiting callers. */
  private readonly lanes: Record<Task['lane'], Waiting[]> = { rows: [], ranges: [] }
  private writing = false
  /** Whether `GUARDS` is known to be in the store. */
  private hasGuards = false
  /** Undefined until loaded from the store. */
  private bounds: BoundsMap | undefined
  /**
   * A watermark write failed, but may still become visible with the next successful write. Until
   * then the watermarks are reloaded on every use.
   */
  private inDoubt = false
  private readonly latest = new LatestStamp()
  private measuring = false
  /** The in-flight load of the watermarks. */
  private loading: Promise<BoundsMap> | undefined
  /** Keys of corrupt rows that no replica could restore; bounded by `LOST_MAX`. */
  private readonly lost = new Set<string>()

  /** @param gather waits briefly for more rows, so that they share a batch */
  constructor(storage: Storage, gather?: () => Promise<unknown>) {
    this.storage = storage
    this.gather = gather
  }

  /**
   * Merges rows from other replicas. Resolves when each row, or a newer version, is durable. Rows
   * known to have been deleted are skipped.
   */
  merge(entries: readonly Entry[]): Promise<void> {
    const changes: Task['changes'] = () => this.changesOf((each) => this.lookUp(entries, each))
    return this.enter({ lane: 'ranges', bytes: sizeOf(entries), changes })
  }

  /**
   * Merges one row.
   *
   * @param origin a client's write is subject to the write barrier and the row's fence; a row from
   *   another replica is not
   */
  put(entry: Entry, origin: Origin = 'copy'): Promise<WriteResult> {
    if (this.lost.size === 0) return this.putRow(entry, origin)
    return this.retryRestore([entry]).then(() => this.putRow(entry, origin))
  }

  private putRow({ key, value }: Entry, origin: Origin): Promise<WriteResult> {
    let taken: WriteResult = { kind: 'written' }
    const judged = (held: Uint8Array | undefined): readonly Change[] => {
      const isLost = origin === 'holder' && this.lost.has(key.join())
      const verdict = isLost
        ? HOLDER_OF_LOST_ROW
        : decideWrite(value, held, this.boundsAt(key), origin)
      taken = verdict.result
      return changeOf(key, verdict)
    }
    const changes: Task['changes'] = () => {
      const recent = this.storage.recent?.(key)
      return recent === undefined ? this.held(key).then(judged) : judged(recent ?? undefined)
    }
    const task: Task = { lane: 'rows', bytes: key.length + value.length, changes }
    return new Promise((resolve, fail) => {
      const done = (): void => resolve(taken)
      const reject = (error: unknown): void => {
        // Returns no promise, so that the batch does not wait for the retry.
        void this.again(task, error).then(done, fail)
      }
      this.add({ task, resolve: done, reject })
    })
  }

  /**
   * Merges client writes, each like `put`. Rejects if one of the rows is corrupt and cannot be
   * restored.
   */
  async putAll(entries: readonly Entry[]): Promise<readonly WriteResult[]> {
    if (this.lost.size > 0) await this.retryRestore(entries)
    const taken: WriteResult[] = []
    const changes = async (): Promise<readonly Change[]> => {
      const wanted: Change[] = []
      await this.lookUp(entries, ({ key, value }, held, place) => {
        const verdict = decideWrite(value, held, this.boundsAt(key), 'client')
        taken[place] = verdict.result
        wanted.push(...changeOf(key, verdict))
      })
      return wanted
    }
    await this.enter({ lane: 'rows', bytes: sizeOf(entries), changes })
    return taken
  }

  boundsNow(): Promise<BoundsMap> {
    return this.loaded()
  }

  /**
   * Returns a time at least as late as every stored timestamp and write barrier. Returns
   * `LAST_MOMENT` while that is unknown, as with a store from an older version, which is then
   * scanned once in the background.
   */
  moment(): Moment | Promise<Moment> {
    const { moment } = this.latest
    if (moment !== undefined) return moment
    return this.loaded().then(() => {
      if (this.latest.moment === undefined && !this.measuring) void this.measure()
      return this.latest.moment ?? LAST_MOMENT
    })
  }

  /**
   * Updates the repair watermarks of some spans. When this resolves, every row checked against the
   * old watermarks is durable, and all queued and later rows are checked against the new ones.
   */
  bind(spans: readonly Span[], change: (held: Bounds) => Bounds): Promise<void> {
    let next: BoundsMap | undefined
    const changes = async (): Promise<readonly Change[]> => {
      const held = await this.loaded()
      next = spans.reduce((map, span) => map.with(span, change), held)
      return next.changesFrom(held)
    }
    const stored = (): void => {
      if (next !== undefined) this.hold(next)
    }
    return this.queue({ lane: 'ranges', bytes: 0, changes, alone: true, stored })
  }

  /** Resolves when all currently queued row writes are durable or have failed. */
  flush(): Promise<void> {
    const last: Task = { lane: 'rows', bytes: 0, changes: () => [] }
    return this.queue(last).catch(() => undefined)
  }

  /**
   * Whether any row in this store has ever been fenced, in which case a corrupt row may have had a
   * fencing token.
   */
  async knowsGuards(): Promise<boolean> {
    try {
      this.hasGuards ||= (await this.storage.get(GUARDS.key)) !== undefined
      return this.hasGuards
    } catch (error) {
      // A corrupt marker still proves that it was written. The next fenced row rewrites it.
      if (error instanceof DamagedRow) return true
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
  async bid(key: Uint8Array, bid: FenceToken): Promise<Uint8Array> {
    let value: Uint8Array = NOTHING
    let stored: Uint8Array | undefined
    const changes = async (): Promise<readonly Change[]> => {
      stored = await this.storage.get(key)
      return []
    }
    // Presenting a token also reads the row, and the result must include any write acknowledged in
    // the same batch.
    const shown: Last['value'] = (pending) => {
      const held = pending === undefined ? stored : (pending.value ?? undefined)
      const isRefused = held !== undefined && refusal(held, bid) !== undefined
      value = isRefused ? held : withBid(held ?? null, bid)
      return value === held ? undefined : value
    }
    const last = { key, value: shown }
    const task: Task = { lane: 'rows', bytes: key.length, changes, last }
    await this.queue(task).catch(async (error: unknown) => {
      // The token cannot be stored with a corrupt row. The marker makes this replica consult a
      // global quorum, which has the token, before it lets any write replace the row.
      if (error instanceof DamagedRow) await this.noteGuards()
      return this.again(task, error)
    })
    return value
  }

  /**
   * Like `merge`, for entries in key order. Uses one scan instead of individual lookups if few
   * other rows lie between them.
   *
   * @param areFormer whether the entries come from a former owner. They then do not replace
   *   unrecoverable rows, which may have been written or deleted since
   */
  mergeRun(entries: readonly Entry[], areFormer = false): Promise<void> {
    if (entries.length === 0) return Promise.resolve()
    const changes = async (): Promise<readonly Change[]> => {
      const all = await this.changesOf((each) => this.scan(entries, each))
      const spares = areFormer && this.lost.size > 0
      return spares ? all.filter(({ key }) => !this.lost.has(key.join())) : all
    }
    return this.enter({ lane: 'ranges', bytes: sizeOf(entries), changes })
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
    origin: Origin = 'copy',
  ): Promise<WriteResult> {
    let taken: WriteResult = { kind: 'written' }
    const changes = async (): Promise<readonly Change[]> => {
      const bounds = this.boundsAt(key)
      let held: Uint8Array | undefined
      let isCorrupt = false
      try {
        held = await this.storage.get(key)
        if (value === null) return []
      } catch (error) {
        if (!(error instanceof DamagedRow)) throw error
        // Watermarks do not apply: the local version is unreadable, so only the other replicas know
        // the row.
        if (value === null || origin === 'copy') return [{ key, value }]
        isCorrupt = true
      }
      const isLost = isCorrupt && origin === 'holder'
      const verdict = isLost ? HOLDER_OF_LOST_ROW : decideWrite(value, held, bounds, origin)
      taken = verdict.result
      return changeOf(key, verdict)
    }
    await this.queue({ lane: 'rows', bytes: sizeOf([{ key, value }]), changes })
    return taken
  }

  /**
   * Deletes the entries whose stored value is unchanged. Rows written since are kept.
   *
   * @param entries in key order
   * @param may checked when the task runs, while no other write is in progress
   * @returns the result of `may`; if false, nothing was deleted
   */
  async remove(entries: readonly Removal[], may: () => boolean): Promise<boolean> {
    let allowed = false
    const removed = entries.map(({ key, left = null }) => ({ key, value: left }))
    const changes = async (): Promise<readonly Change[]> => {
      allowed = may()
      if (!allowed || entries.length === 0) return []
      const isHeld: boolean[] = []
      await this.scan(entries, (entry, held, place) => (isHeld[place] = isSame(entry, held)))
      return removed.filter((_, i) => isHeld[i])
    }
    await this.enter({ lane: 'ranges', bytes: sizeOf(removed), changes })
    return allowed
  }

  /**
   * Purges tombstones at or below the purge watermark, unless their rows have changed.
   *
   * @returns the number purged
   */
  async settle(marks: readonly Entry[]): Promise<number> {
    let forgotten: Change[] = []
    const changes = async (): Promise<readonly Change[]> => {
      // Use lookups, because a scan would read all the rows between the tombstones.
      forgotten = []
      await this.lookUp(marks, (mark, held) => {
        const { key, value } = mark
        const left = settled(value, this.boundsAt(key).floor)
        if (isSame(mark, held) && left !== value) forgotten.push({ key, value: left })
      })
      return forgotten
    }
    await this.enter({ lane: 'ranges', bytes: sizeOf(marks), changes })
    return forgotten.length
  }

  /**
   * Whether merging these entries would change nothing: the store has each version or a newer one,
   * or knows that the row was deleted.
   *
   * @param entries at least one, in key order
   */
  async holds(entries: readonly Entry[]): Promise<boolean> {
    await this.loaded()
    const lacking = await this.changesOf((each) => this.scan(entries, each))
    return lacking.length === 0
  }

  /**
   * Queues a task, and retries it after restoring each corrupt row that it hits. If it fails on the
   * same row twice, the caller gets the error.
   */
  private enter(task: Task): Promise<void> {
    return this.queue(task).catch((error: unknown) => this.again(task, error))
  }

  /** @param last the error with which the task failed */
  private async again(task: Task, last: unknown, before?: Uint8Array): Promise<void> {
    const isNew = last instanceof DamagedRow && (!before || compareBytes(before, last.key) !== 0)
    if (this.mend === undefined || !isNew) throw last
    if ((await this.mend(last.key)) === 'lost') this.giveUp(last.key)
    await this.queue(task).catch((error: unknown) => this.again(task, error, last.key))
  }

  private async noteGuards(): Promise<void> {
    if (this.hasGuards) return
    await this.queue({ lane: 'rows', bytes: sizeOf([GUARDS]), changes: () => [GUARDS] })
    this.hasGuards = true
  }

  /**
   * Tries again to restore those of the rows that were found unrecoverable. A lock may have fenced
   * one since, and a write must not replace it without being checked against that token.
   */
  private async retryRestore(entries: readonly Entry[]): Promise<void> {
    for (const { key } of entries) if (this.lost.has(key.join())) await this.mend?.(key)
  }

  private giveUp(key: Uint8Array): void {
    const [oldest] = this.lost
    if (oldest !== undefined && this.lost.size >= LOST_MAX) this.lost.delete(oldest)
    this.lost.add(key.join())
  }

  /** Returns the stored version of a row, or undefined if it is absent or unrecoverable. */
  private async held(key: Uint8Array): Promise<Uint8Array | undefined> {
    const recent = this.storage.recent?.(key)
    if (recent !== undefined) return recent ?? undefined
    try {
      return await this.storage.get(key)
    } catch (error) {
      if (error instanceof DamagedRow && this.lost.has(key.join())) return undefined
      throw error
    }
  }

  private queue(task: Task): Promise<void> {
    return new Promise((resolve, reject) => this.add({ task, resolve, reject }))
  }

  private add(waiting: Waiting): void {
    this.lanes[waiting.task.lane].push(waiting)
    if (!this.writing) void this.work()
  }

  private async work(): Promise<void> {
    const { rows, ranges } = this.lanes
    this.writing = true
    while (rows.length + ranges.length > 0) {
      if (ranges.length > 0) await this.write(takeBatch(ranges))
      if (rows.length === 0) continue
      if (this.gather !== undefined) await this.gather()
      await this.write(takeBatch(rows))
    }
    this.writing = false
  }

  /**
   * Commits a group of tasks, in one batch if possible. An engine may reject a batch because of one
   * row, such as an oversized key. The batch is then bisected until only the offending tasks fail.
   */
  private async write(group: readonly Waiting[]): Promise<void> {
    const parts = [group]
    let refused = 0
    for (let part = parts.pop(); part !== undefined; part = parts.pop()) {
      const failed = await this.store(part)
      if (failed === undefined) {
        refused = 0
        continue
      }
      const { able, error } = failed
      const half = able.length >> 1
      if (half > 0 && refused < REFUSED_MAX && mayBeOneRow(this.storage, error))
        parts.push(able.slice(half), able.slice(0, half))
      else {
        refused++
        for (const { reject } of able) reject(error)
      }
    }
  }

  /**
   * Commits some tasks in one batch.
   * @returns the tasks and the error, if the store's write failed
   */
  private async store(group: readonly Waiting[]): Promise<Failed | undefined> {
    try {
      await this.settleDoubt()
      await this.loaded()
    } catch (error) {
      for (const { reject } of group) reject(error)
      return undefined
    }
    const [able, wanted] = await this.wanted(group)
    try {
      const changes = combined(wanted)
      for (const { task } of able) if (task.last !== undefined) changeLast(changes, task.last)
      const isFirst = !this.hasGuards && changes.some(isGuarded)
      const latest = this.latest.take(changes)
      if (isFirst && !changes.includes(GUARDS)) changes.unshift(GUARDS)
      if (latest !== undefined) changes.unshift(latest)
      if (changes.length > 0) await this.storage.write(changes)
      this.hasGuards ||= isFirst
      if (latest !== undefined) this.latest.wrote(latest)
      // Overwritten rows are no longer lost, so any new corruption is restored normally.
      if (this.lost.size > 0)
        for (const { key } of changes) if (this.lost.delete(key.join())) this.overwritten?.(key)
    } catch (error) {
      this.inDoubt ||= able.some(({ task }) => task.stored !== undefined)
      return { able, error }
    }
    for (const { task, resolve, reject } of able) {
      try {
        task.stored?.()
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
  private async settleDoubt(): Promise<void> {
    if (!this.inDoubt) return
    await this.storage.write([NO_CHANGE])
    this.bounds = undefined
    this.inDoubt = false
  }

  /**
   * Computes the changes of a batch's tasks, and returns them with the tasks that succeeded. A
   * corrupt row fails only its own task.
   */
  private async wanted(
    group: readonly Waiting[],
  ): Promise<readonly [readonly Waiting[], readonly Change[]]> {
    const able: Waiting[] = []
    const wanted: Change[] = []
    let lookUps: Promise<void>[] = [] // at most LOOK_UPS
    const take = (waiting: Waiting, changes: readonly Change[]): void => {
      able.push(waiting)
      for (const change of changes) wanted.push(change)
    }
    for (const waiting of group) {
      try {
        const changes = waiting.task.changes()
        if (!(changes instanceof Promise)) take(waiting, changes)
        else lookUps.push(changes.then((found) => take(waiting, found), waiting.reject))
      } catch (error) {
        waiting.reject(error)
      }
      if (lookUps.length < LOOK_UPS) continue
      await Promise.all(lookUps)
      lookUps = []
    }
    await Promise.all(lookUps)
    return [able, wanted]
  }

  private boundsAt(key: Uint8Array): Bounds {
    return known(this.bounds, 'the repair watermarks, which are loaded before any write').at(key)
  }

  /** Returns the watermarks, loading them from the store if necessary. */
  private async loaded(): Promise<BoundsMap> {
    if (this.bounds !== undefined && !this.inDoubt) return this.bounds
    // Callers share one load, because a second one could discard or miss watermarks written after
    // the first.
    this.loading ??= this.load().finally(() => (this.loading = undefined))
    return this.loading
  }

  /**
   * Loads the watermarks and the timestamp bound. Corrupt watermarks are discarded; until the next
   * repair round, the store then accepts rows that other replicas reject as late or deleted.
   */
  private async load(): Promise<BoundsMap> {
    const entries: Entry[] = []
    try {
      for await (const batch of this.storage.scan(BOUNDS_SPAN)) entries.push(...batch)
    } catch (error) {
      if (!(error instanceof DamagedRow)) throw error
      await this.storage.drop(BOUNDS_SPAN)
      entries.length = 0
    }
    const latest = await this.storage.get(LATEST_KEY).catch((error: unknown) => {
      if (!(error instanceof DamagedRow)) throw error
      return undefined
    })
    // On a reload after a failed write, the bound in memory is at least as late as the stored one.
    if (this.bounds === undefined) this.latest.read(latest)
    return this.hold(BoundsMap.of(entries))
  }

  private hold(bounds: BoundsMap): BoundsMap {
    this.latest.saw({ millis: bounds.latest, counter: LAST_MOMENT.counter })
    this.bounds = bounds
    return bounds
  }

  /**
   * Scans the timestamps of all rows. If the store fails or a corrupt row cannot be restored, the
   * next timestamp query starts over.
   */
  private async measure(): Promise<void> {
    this.measuring = true
    try {
      let rest: Span | undefined = ALL_ROWS
      while (rest !== undefined) rest = await this.measured(rest)
      this.latest.sawAll()
      // This empty batch persists the timestamp bound.
      await this.flush()
    } catch {
      // Until a scan succeeds, coordinators keep reading individual rows instead.
    } finally {
      this.measuring = false
    }
  }

  /** @returns the rest of the span, if a corrupt row interrupted the scan */
  private async measured(span: Span): Promise<Span | undefined> {
    try {
      for await (const batch of this.storage.scan(span))
        for (const { value } of batch) this.latest.saw(momentIn(value))
      return undefined
    } catch (error) {
      if (!(error instanceof DamagedRow) || this.mend === undefined) throw error
      await this.mend(error.key)
      return behind(span, error.key)
    }
  }

  /**
   * Computes the changes that merging rows from other replicas would make.
   *
   * @param compare calls its visitor with each entry and its stored version
   */
  private async changesOf(compare: (each: Compare) => Promise<void>): Promise<readonly Change[]> {
    const changes: (readonly Change[])[] = []
    await compare(({ key, value }, held, place) => {
      changes[place] = changeOf(key, decideWrite(value, held, this.boundsAt(key), 'copy'))
    })
    return changes.flat()
  }

  /**
   * Visits each entry with its stored version. Uses one scan, unless the entries are few or sparse.
   *
   * @param entries at least one, in key order
   */
  private async scan(entries: readonly Entry[], each: Compare): Promise<void> {
    try {
      if (entries.length > LOOK_UPS && (await this.scanWhole(entries, each))) return
    } catch (error) {
      if (!(error instanceof StorageError) || error.trouble !== 'damaged') throw error
    }
    // Lookups also work around a corrupt row that merely lies between these entries.
    await this.lookUp(entries, each)
  }

  /** Visits each entry with its stored version, using point lookups. */
  private async lookUp(entries: readonly Entry[], each: Compare): Promise<void> {
    let size = LOOK_UPS
    for (let from = 0; from < entries.length;) {
      const some = entries.slice(from, from + size)
      const held = await this.heldEach(some.map(({ key }) => key))
      let bytes = 0
      some.forEach((entry, i) => {
        bytes += held[i]?.length ?? 0
        each(entry, held[i], from + i)
      })
      from += some.length
      size = bytes > SHORT_ROWS ? LOOK_UPS : Math.min(2 * size, LOOK_UPS_MOST)
    }
  }

  /**
   * Returns the stored version of each row, or undefined for one that is absent or unrecoverable.
   */
  private async heldEach(
    keys: readonly Uint8Array[],
  ): Promise<readonly (Uint8Array | undefined)[]> {
    if (keys.length >= LOOK_UPS) {
      // If a corrupt row fails the batched read, the individual lookups below identify it.
      const held = await this.storage.getEach?.(keys).catch(() => undefined)
      if (held !== undefined) return held
    }
    const found: (Uint8Array | undefined)[] = []
    for (let from = 0; from < keys.length; from += LOOK_UPS) {
      const some = keys.slice(from, from + LOOK_UPS).map((key) => this.held(key))
      found.push(...(await Promise.all(some)))
    }
    return found
  }

  /**
   * Visits each entry with its stored version, using one scan. Rejects if any row between the first
   * and last entry is corrupt.
   *
   * @returns false if it gave up because of too many unrelated rows
   */
  private async scanWhole(entries: readonly Entry[], each: Compare): Promise<boolean> {
    let left = Math.max(PASSED * entries.length, PASSED_LEAST)
    const from = at(entries, 0).key
    const to = successor(at(entries, entries.length - 1).key)
    let place = 0
    for await (const batch of this.storage.scan({ from, to })) {
      for (const { key, value } of batch) {
        for (; compareBytes(at(entries, place).key, key) < 0; place++)
          each(at(entries, place), undefined, place)
        if (compareBytes(at(entries, place).key, key) !== 0) left--
        else each(at(entries, place), value, place++)
      }
      if (left < 0) return false
    }
    entries.slice(place).forEach((entry, i) => each(entry, undefined, place + i))
    return true
  }
}

/** Removes the tasks of the next batch from a lane. */
function takeBatch(lane: Waiting[]): readonly Waiting[] {
  const size = fitting(lane, GROUP_BYTES, ({ task }) => task.bytes)
  const alone = lane.findIndex(({ task }, i) => task.alone === true || i >= size)
  return lane.splice(0, alone < 0 ? size : Math.max(1, alone))
}

/**
 * Receives an entry, its stored version (undefined if absent) and its index. It may be called twice
 * for the same entry.
 */
type Compare = (entry: Entry, held: Uint8Array | undefined, place: number) => void

function isSame({ value }: Entry, held: Uint8Array | undefined): boolean {
  return held !== undefined && compareBytes(value, held) === 0
}

function changeOf(key: Uint8Array, { value }: WriteDecision): readonly Change[] {
  return value === undefined ? [] : [{ key, value }]
}

function isGuarded({ value }: Change): boolean {
  return value !== null && hasGuard(value) && readVersion(value) !== undefined
}

/** @param changes sorted by key, and updated in place so that they stay sorted */
function changeLast(changes: Change[], { key, value }: Last): void {
  const place = countFirst(changes, (change) => compareBytes(change.key, key) < 0)
  const found = changes[place]
  const pending = found && compareBytes(found.key, key) === 0 ? found : undefined
  const next = value(pending)
  if (next !== undefined) changes.splice(place, pending ? 1 : 0, { key, value: next })
}

/**
 * Sorts the changes of several tasks, and keeps the newest version of each key. A write beats a
 * deletion, which targeted an older version.
 */
function combined(changes: readonly Change[]): Change[] {
  const sorted = [...changes].sort(
    (a, b) => compareBytes(a.key, b.key) || compareBytes(b.value ?? NOTHING, a.value ?? NOTHING),
  )
  const kept: Change[] = []
  for (const change of sorted) {
    const last = kept.at(-1)
    if (last === undefined || compareBytes(last.key, change.key) !== 0) kept.push(change)
    else if (last.value !== null && change.value !== null && hasGuard(change.value))
      kept[kept.length - 1] = { key: last.key, value: joined(last.value, change.value) }
  }
  return kept
}
