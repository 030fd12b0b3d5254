/**
 * The only way for rows into a store, which in an agent is `agent/data/summed-storage.ts` over LevelDB or
 * another engine. Of two versions of a row it keeps the newer one, so a client's write, a read repair and a
 * copy may arrive in any order.
 *
 * Small writes that wait are stored together in the next batch (group commit): a store that takes a
 * millisecond to sync a batch thus takes thousands of rows a second from clients that each wait for
 * their own. Batches of rows, for clients, take turns with batches of ranges, for movements and
 * repair, so neither kind waits for more than one batch of the other.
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
/** `!g`, below all keys of rows: in the store from the first row on that a lock guards. */
const GUARDS: Entry = { key: Uint8Array.of(0x21, 0x67), value: Uint8Array.of(1) }

/**
 * Bytes of keys and values in one batch, unless a single call has more. The store copies a batch as
 * a whole, so this bounds its memory.
 */
export const GROUP_BYTES = 4 * 1024 * 1024
/**
 * Rows looked up at the same time. The stored values are in memory then, and may each have
 * VALUE_BYTES though the versions to be merged are short.
 */
const LOOK_UPS = 16
/** The same for many rows of which the last ones were short or new, as those of an import are. */
const LOOK_UPS_MOST = 256
/** Bytes of stored values that were looked up together, up to which they count as short. */
const SHORT_ROWS = 256 * 1024
/** Other rows that a scan passes for each row that it looks for, and at least, before look-ups take its place. */
const PASSED = 4
const PASSED_LEAST = 1000
/** Tasks in a row that the store has refused one by one: from then on the store is at fault, and not a task. */
const REFUSED_MAX = 8

/** An entry to be deleted, as the store holds it. */
export interface Removal extends Entry {
  /** The value that takes its place, such as the bid of a lock; absent or null: none. */
  readonly left?: Uint8Array | null
}

/** One call of a writer. */
interface Task {
  /** Which kind of batch it goes into. */
  readonly lane: 'rows' | 'ranges'
  /** Keys and values that the task may write at most. */
  readonly bytes: number
  /** Reads the store, and says what is to be changed in it: at once where it has the rows in memory. */
  readonly changes: () => readonly Change[] | Promise<readonly Change[]>
  /** Has a batch of its own, for its changes build on those of all tasks before. */
  readonly alone?: true
  /** Changes a row after the other tasks of the batch, by what they leave of it. */
  readonly last?: Last
  /** Called once the batch is on the disk, before the next one reads the store. */
  readonly stored?: () => void
}

interface Last {
  readonly key: Uint8Array
  /**
   * @param pending what the batch makes of the row; undefined: it leaves the row as the store has it
   * @returns undefined where nothing is to be changed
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
 * Restores a damaged row from other replicas; rejects where that fails for now. lost: too many
 * copies are damaged to know what the row was, so the next write takes its place.
 */
export type Mend = (key: Uint8Array) => Promise<'mended' | 'lost'>

/**
 * Lost rows remembered at most. Beyond that the oldest is dropped: its next write asks the replicas
 * again, and finds once more that the row is lost.
 */
const LOST_MAX = 1000

/** Writes rows to a store so that of two versions the newer stays, and the deleted stay away. */
export class VersionedStore {
  /** Restores a damaged row that a task needs; only that task waits. Absent: the task fails. */
  mend: Mend | undefined
  /** Told of each lost row that was written again. */
  overwritten: ((key: Uint8Array) => void) | undefined
  private readonly storage: Storage
  private readonly gather: (() => Promise<unknown>) | undefined
  /** Tasks that no batch has taken yet; bounded by their callers, for each waits for its own. */
  private readonly lanes: Record<Task['lane'], Waiting[]> = { rows: [], ranges: [] }
  private writing = false
  /** Whether GUARDS is known to be in the store. */
  private hasGuards = false
  /** The promises and floors of the store; undefined before they were read. */
  private bounds: BoundsMap | undefined
  /**
   * A write of bounds failed, but may reach the disk with the next one that succeeds: until then they are read from there
   * each time.
   */
  private inDoubt = false
  private readonly latest = new LatestStamp()
  /** Whether all rows are being read for their stamps. */
  private measuring = false
  /** The reading of the bounds that is under way. */
  private loading: Promise<BoundsMap> | undefined
  /** Keys of damaged rows that no replica could restore; bounded: LOST_MAX. */
  private readonly lost = new Set<string>()

  /** @param gather waits for rows that are about to arrive, so that they go to the disk in one batch */
  constructor(storage: Storage, gather?: () => Promise<unknown>) {
    this.storage = storage
    this.gather = gather
  }

  /**
   * Merges copies from other replicas. Resolves when each of them, or a newer version, is on the
   * disk; copies of rows that were deleted since are left out.
   */
  merge(entries: readonly Entry[]): Promise<void> {
    const changes: Task['changes'] = () => this.changesOf((each) => this.lookUp(entries, each))
    return this.enter({ lane: 'ranges', bytes: sizeOf(entries), changes })
  }

  /**
   * Merges one row.
   *
   * @param origin a client's new write is refused where it is stamped below the promise, or a lock
   *   guards the row; a copy of another replica is not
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
        // Nothing is returned: the batch must not wait for another try.
        void this.again(task, error).then(done, fail)
      }
      this.add({ task, resolve: done, reject })
    })
  }

  /** Merges new writes of clients, each as `put` does. Rejects where one of these rows is damaged for good. */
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
   * A moment as late as every stamp that the store has taken, and every promise. LAST_MOMENT while that is not known: a
   * store from an earlier release is then read through once.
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
   * Changes the bounds of parts of the store. When this resolves, every row that was judged by the
   * old bounds is on the disk; rows that come later, or wait in a lane, are judged by the new ones.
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

  /** Resolves when all writes of rows that wait now are on the disk, or have failed. */
  flush(): Promise<void> {
    const last: Task = { lane: 'rows', bytes: 0, changes: () => [] }
    return this.queue(last).catch(() => undefined)
  }

  /** Whether a lock guards any row, or did: then a damaged row may have been a guarded one. */
  async knowsGuards(): Promise<boolean> {
    try {
      this.hasGuards ||= (await this.storage.get(GUARDS.key)) !== undefined
      return this.hasGuards
    } catch (error) {
      // A note that is damaged was written, and is written anew with the next guarded row.
      if (error instanceof DamagedRow) return true
      throw error
    }
  }

  /**
   * Keeps the token that a client shows for a row, unless the guard of the row refuses it. Rejects where the row is
   * lost: the token alone in its place would say that it was never written.
   *
   * @returns the version in the store afterwards
   */
  async bid(key: Uint8Array, bid: FenceToken): Promise<Uint8Array> {
    let value: Uint8Array = NOTHING
    let stored: Uint8Array | undefined
    const changes = async (): Promise<readonly Change[]> => {
      stored = await this.storage.get(key)
      return []
    }
    // Who bids reads the row too: a write that is acknowledged with this batch must be in what is read.
    const shown: Last['value'] = (pending) => {
      const held = pending === undefined ? stored : (pending.value ?? undefined)
      const isRefused = held !== undefined && refusal(held, bid) !== undefined
      value = isRefused ? held : withBid(held ?? null, bid)
      return value === held ? undefined : value
    }
    const last = { key, value: shown }
    const task: Task = { lane: 'rows', bytes: key.length, changes, last }
    await this.queue(task).catch(async (error: unknown) => {
      // The token cannot be stored with a corrupt row. The note makes this replica ask a global
      // quorum, which has the token, before it lets any write replace the row.
      if (error instanceof DamagedRow) await this.noteGuards()
      return this.again(task, error)
    })
    return value
  }

  /**
   * Does the same as `merge` for entries in order, with one scan instead of a look-up for each row where this store has
   * few others between them.
   *
   * @param areFormer whether they are a former owner's. Rows that are lost here stay so then: they may have been written
   *   or deleted since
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
   * Puts another version in the place of a damaged row. If the row is readable by now, the version
   * is merged with it as usual.
   *
   * @param value null: no replica has the row
   * @param origin a client's new write is refused where it is stamped below the promise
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
        // No promise or floor applies: this copy is lost, so only the other replicas know the row.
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
   * Deletes entries that the store still holds as they are given; rows written since stay.
   *
   * @param entries in order of key
   * @param may asked at the turn of the task, while nothing else is written
   * @returns what `may` said: false if nothing was deleted for that reason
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
   * Drops tombstones at or below the floor, which all replicas had, if the store still holds them
   * as they are given.
   *
   * @returns how many were dropped
   */
  async settle(marks: readonly Entry[]): Promise<number> {
    let forgotten: Change[] = []
    const changes = async (): Promise<readonly Change[]> => {
      // One by one: many rows may lie between two tombstones, and a scan would read them all.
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
   * Whether merging these entries would change nothing: of each the store has this or a newer
   * version, or knows that the row was deleted.
   *
   * @param entries in order of key, at least one
   */
  async holds(entries: readonly Entry[]): Promise<boolean> {
    await this.loaded()
    const lacking = await this.changesOf((each) => this.scan(entries, each))
    return lacking.length === 0
  }

  /**
   * Queues a task, and again after each damaged row that was restored for it. If it fails on the
   * same row once more, restoring does not help, and the caller gets the error.
   */
  private enter(task: Task): Promise<void> {
    return this.queue(task).catch((error: unknown) => this.again(task, error))
  }

  /** @param last the error with which the task has failed */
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
   * Asks the other replicas again for those of the rows that were found lost. A lock may have
   * fenced one since, and a write must not replace it without being checked against that token.
   */
  private async retryRestore(entries: readonly Entry[]): Promise<void> {
    for (const { key } of entries) if (this.lost.has(key.join())) await this.mend?.(key)
  }

  private giveUp(key: Uint8Array): void {
    const [oldest] = this.lost
    if (oldest !== undefined && this.lost.size >= LOST_MAX) this.lost.delete(oldest)
    this.lost.add(key.join())
  }

  /** The stored version of a row; undefined also where that is lost. */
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
   * Stores what a group of tasks changes, in one batch if possible. An engine may refuse a batch for one row, such as
   * one whose key is too long: then halves are tried, until only the tasks with such rows are left, and fail.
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

  /** Stores what some tasks change in one batch. @returns the tasks that the store has refused, and its error */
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
      // The rows are whole again: a new damage is mended like any other.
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

  /** Has refused bounds appear now if they ever do, so that what follows is judged by those on the disk. */
  private async settleDoubt(): Promise<void> {
    if (!this.inDoubt) return
    await this.storage.write([NO_CHANGE])
    this.bounds = undefined
    this.inDoubt = false
  }

  /** What the tasks of a batch change, and those of them that could tell: a damaged row fails only its own. */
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

  /** The bounds, read from the store when they are not known. */
  private async loaded(): Promise<BoundsMap> {
    if (this.bounds !== undefined && !this.inDoubt) return this.bounds
    // Once for all callers: a second reading could give up, or overlook, bounds that were written after the first.
    this.loading ??= this.load().finally(() => (this.loading = undefined))
    return this.loading
  }

  /**
   * Reads the bounds. If the disk has damaged them the store starts without any, and until the next round of repair
   * takes rows that other replicas refuse as late or deleted.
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
    // After a failed write the one in memory is at least as late.
    if (this.bounds === undefined) this.latest.read(latest)
    return this.hold(BoundsMap.of(entries))
  }

  private hold(bounds: BoundsMap): BoundsMap {
    this.latest.saw({ millis: bounds.latest, counter: LAST_MOMENT.counter })
    this.bounds = bounds
    return bounds
  }

  /** Reads the stamps of all rows. If the store fails, or a row is damaged and cannot be mended now, the next question begins anew. */
  private async measure(): Promise<void> {
    this.measuring = true
    try {
      let rest: Span | undefined = ALL_ROWS
      while (rest !== undefined) rest = await this.measured(rest)
      this.latest.sawAll()
      // The bound goes to the disk with this batch, though it has no rows.
      await this.flush()
    } catch {
      // The coordinators go on asking for single rows meanwhile.
    } finally {
      this.measuring = false
    }
  }

  /** @returns what is left to be read behind a damaged row */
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
   * What copies change in the store.
   *
   * @param compare hands each entry over with its version in the store
   */
  private async changesOf(compare: (each: Compare) => Promise<void>): Promise<readonly Change[]> {
    const changes: (readonly Change[])[] = []
    await compare(({ key, value }, held, place) => {
      changes[place] = changeOf(key, decideWrite(value, held, this.boundsAt(key), 'copy'))
    })
    return changes.flat()
  }

  /**
   * Hands each entry over with its version in the store, found with one scan unless the entries are few, or far between.
   *
   * @param entries in order of key, at least one
   */
  private async scan(entries: readonly Entry[], each: Compare): Promise<void> {
    try {
      if (entries.length > LOOK_UPS && (await this.scanWhole(entries, each))) return
    } catch (error) {
      if (!(error instanceof StorageError) || error.trouble !== 'damaged') throw error
    }
    // The damaged row may lie between these entries, which look-ups do not touch.
    await this.lookUp(entries, each)
  }

  /** Hands each entry over with its version in the store, found by look-ups. */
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

  /** The stored versions of some rows; undefined also where a row is lost. */
  private async heldEach(
    keys: readonly Uint8Array[],
  ): Promise<readonly (Uint8Array | undefined)[]> {
    if (keys.length >= LOOK_UPS) {
      // Where a damaged row fails the question, its own look-up says so.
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
   * As `scan`; rejects if any row between the first and the last entry is damaged.
   *
   * @returns false if there are too many others between them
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

/** Takes the tasks of the next batch out of a lane. */
function takeBatch(lane: Waiting[]): readonly Waiting[] {
  const size = fitting(lane, GROUP_BYTES, ({ task }) => task.bytes)
  const alone = lane.findIndex(({ task }, i) => task.alone === true || i >= size)
  return lane.splice(0, alone < 0 ? size : Math.max(1, alone))
}

/**
 * Takes an entry at its place among those that are compared, and the version in the store; undefined: there is none.
 * It may be told of an entry twice.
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

/** @param changes in order of key, as they are afterwards */
function changeLast(changes: Change[], { key, value }: Last): void {
  const place = countFirst(changes, (change) => compareBytes(change.key, key) < 0)
  const found = changes[place]
  const pending = found && compareBytes(found.key, key) === 0 ? found : undefined
  const next = value(pending)
  if (next !== undefined) changes.splice(place, pending ? 1 : 0, { key, value: next })
}

/**
 * The changes of several tasks, in order of key and with one for each: the newest version. A write
 * wins over a deletion, which was meant for an older version.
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
