/**
 * Simulates an external store that follows the manual: it streams ranges, hands over rows that it
 * no longer owns, compares its rows with other stores, and reports to its agent. It is also slow,
 * reports late or twice, loses its connection, and crashes independently of its agent.
 */
import type { Millis } from '../../src/base/machine.js'
import type { Random } from '../../src/base/random.js'
import { raiseWatermarksTo, type RepairWatermarks } from '../../src/rows/store/repair-watermarks.js'
import { selectNextSource } from '../../src/rows/copying/range-streamer.js'
import { getRangeSpans } from '../../src/rows/row.js'
import type { Entry } from '../../src/rows/storage.js'
import type { MoveNotification } from '../../src/cluster/changes/stream-tasks.js'
import type { StoreRepairOrder } from '../../src/rows/repair/store-replica.js'
import type {
  RangeStreamTask,
  CleanupPermission,
  PendingStream,
  ObsoleteRange,
} from '../../src/cluster/ring-event.js'
import type { HostId } from '../../src/gossip/identity.js'
import type { Range } from '../../src/ring/range.js'
import { formatToken } from '../../src/ring/token.js'
import type { StoreRing, ToldRanges } from './store-ring.js'
import type { RowStore } from './row-store.js'

const AGAIN: Millis = 200
/** The maximum delay of a late or duplicated report to the agent. */
const LATE: Millis = 5000
/** The possible delays of notifications from the agent to the store. */
const HEARING: readonly Millis[] = [1, 20, 500]
/** During the fault phase, one in this many requests gets no response. */
const BUSY = 4
/** After one in this many failed requests, a store switches to another streaming source. */
const PATIENCE = 4
const AWAY: readonly Millis[] = [1, 300, 2000, 8000]

interface Part {
  /** The label of the keyspace in the record. */
  readonly keyspace: string
  readonly range: Range
}

/** A request to another store for its rows in a range. */
export interface Exchange extends Part {
  /** The other store responds only if it knows this epoch. */
  readonly epoch: number
  /** The write barrier: the other store must reject new writes with timestamps up to this. */
  readonly promise: Millis
  /** Rows that the other store merges before it responds. */
  readonly given: readonly Entry[]
}

export interface Exchanged extends RepairWatermarks {
  readonly entries: readonly Entry[]
}

/** A notification from the agent. `record` signals a new ring record, as `GET /v1/watch` does. */
export type Heard = MoveNotification | StoreRepairOrder | { readonly kind: 'record' }

/** The part of the agent's API that a store uses. */
export interface AgentOfStore {
  /** The epoch of the agent's ring record. */
  readonly epoch: number
  isDown(hostId: HostId): boolean
  /** @returns undefined while there is no ring */
  ranges(): ToldRanges | undefined
  /**
   * Reports that the store serves under this epoch.
   * @param then called with whether the agent accepted the report
   */
  serve(epoch: number, then: (isTaken: boolean) => void): void
  /**
   * Subscribes to notifications.
   * @returns a function that unsubscribes
   */
  follow(listener: (told: Heard) => void): () => void
  copied(move: string): void
  dropped(epoch: number): void
  compared(round: string, reached: readonly HostId[]): void
}

export interface StoreHost {
  readonly agent: AgentOfStore
  readonly rows: RowStore
  readonly storeRing: StoreRing
  readonly random: Random
  /** Returns the mean time between connection failures; undefined once faults have ended. */
  readonly breaks: () => Millis | undefined
  /** Returns the maximum latency of the disk. */
  readonly latency: () => Millis
  after(span: Millis, act: () => void): void
  /** Called when the store learns of a new ring, for which requests may be waiting. */
  ringChanged(): void
  /**
   * Sends a request to another store.
   * @param then called with the response, or without one on timeout
   */
  ask(to: HostId, exchange: Exchange, then: (answer?: Exchanged) => void): void
  /** Called when rows of ranges that the store no longer owns are deleted. */
  onDropped(spare: ObsoleteRange, gone: readonly Entry[]): void
  count(what: 'stores broken off' | 'stores compared' | 'marks forgotten', more?: number): void
}

/**
 * What a coroutine can wait for: another store's response, a delay, or the end of other coroutines.
 */
type Wait = { readonly to: HostId; readonly exchange: Exchange } | Millis | readonly Work[]
type Work<T = void> = Generator<Wait, T, Exchanged | undefined>

export class StoreProcess {
  /** Whether the store's process has exited. */
  isAway = false
  private readonly host: StoreHost
  /** Used to abandon coroutines that started before a crash. */
  private life = 0
  private leave: () => void = () => undefined
  /** Queued streaming and cleanup tasks; bounded by the movements of a run. */
  private orders: (() => Work)[] = []
  private isWorking = false
  private isConnected = false
  /** The last epoch confirmed on the current connection. */
  private said = 0
  /** The ranges to stream, by movement; bounded by the movements of the record. */
  private readonly copies = new Map<string, readonly RangeStreamTask[]>()

  constructor(host: StoreHost) {
    this.host = host
    this.connect()
    this.plan()
  }

  /**
   * Handles a request from another store.
   * @returns undefined if no response is sent
   */
  asked({ keyspace, range, promise, given, epoch }: Exchange): Exchanged | undefined {
    const { rows, storeRing } = this.host
    if (!storeRing.trusted || storeRing.epoch < epoch) return undefined
    const isBusy = this.host.breaks() !== undefined && this.host.random.int(BUSY) === 0
    if (this.isAway || isBusy || (given.length > 0 && rows.fills > 0)) return undefined
    // Raise the write barrier first: the comparing store relies on no older write being accepted
    // after the response.
    this.bind({ keyspace, range }, { promise })
    for (const entry of given) rows.merge(entry)
    return this.within({ keyspace, range })
  }

  /**
   * Fetches the ring from the agent and confirms its epoch. After a start, the store serves only
   * once the agent accepts that.
   */
  look(): void {
    const { host, life } = this
    const { storeRing, agent } = host
    const told = this.isAway ? undefined : agent.ranges()
    if (told === undefined) return
    if (storeRing.follow(told)) host.ringChanged()
    const { epoch } = storeRing
    if (epoch === this.said) return
    this.said = epoch
    this.say(() =>
      agent.serve(epoch, (isTaken) => {
        if (this.life !== life || this.said !== epoch) return
        if (isTaken && !storeRing.trusted) {
          storeRing.trusted = true
          host.ringChanged()
        }
        if (isTaken) return
        this.said = 0
        host.after(AGAIN, () => this.look())
      }),
    )
  }

  private connect(): void {
    const { host, life } = this
    this.isConnected = true
    this.said = 0
    // All notifications of a connection have the same delay, so that they arrive in order.
    const span = host.random.pick(HEARING)
    this.leave = host.agent.follow((told) => {
      host.after(span, () => {
        if (this.life === life) this.hear(told)
      })
    })
  }

  private plan(): void {
    const { host } = this
    const mean = host.breaks()
    if (mean === undefined) return
    host.after(host.random.between(0, 2 * mean), () => {
      if (host.breaks() !== undefined) this.breakOff()
      this.plan()
    })
  }

  /**
   * Breaks the connection, and in half of the cases also crashes the process, which loses all
   * in-memory state.
   */
  private breakOff(): void {
    const { host } = this
    if (!this.isConnected) return
    this.isConnected = false
    host.count('stores broken off')
    this.leave()
    this.isAway = host.random.int(2) === 0
    if (this.isAway) {
      this.life++
      host.storeRing.trusted = false
      this.orders = []
      this.isWorking = false
    }
    this.copies.clear()
    host.after(host.random.pick(AWAY), () => {
      this.isAway = false
      this.connect()
    })
  }

  private hear(told: Heard): void {
    switch (told.kind) {
      case 'copy':
        this.copies.set(told.copy.move, told.copy.tasks)
        return this.enqueue(() => this.copy(told.copy))
      case 'over':
        return void this.copies.delete(told.move)
      case 'record':
        return this.look()
      case 'drop':
        return this.enqueue(() => this.drop(told.drop))
      case 'promise':
        // Bypass the queue, because the queued tasks may take a long time.
        return this.run(this.compare(told))
      case 'raise':
        return this.settle(told)
    }
  }

  private enqueue(work: () => Work): void {
    this.orders.push(work)
    if (!this.isWorking) this.run(this.obey())
  }

  private *obey(): Work {
    this.isWorking = true
    for (let next = this.orders.shift(); next !== undefined; next = this.orders.shift())
      yield* next()
    this.isWorking = false
  }

  private *copy({ move, epoch, tasks }: PendingStream): Work {
    const { agent, rows } = this.host
    yield tasks.map((task) => this.copyRange(move, epoch, task))
    const isHere = (task: RangeStreamTask): boolean => rows.copied.has(nameOf(move, task))
    // If the connection broke, the agent requests streaming again, which then skips the completed
    // ranges.
    if (this.copies.get(move)?.every(isHere) !== true) return
    rows.filledAt = Math.max(rows.filledAt, epoch)
    this.say(() => agent.copied(move))
  }

  private *copyRange(move: string, epoch: number, task: RangeStreamTask): Work {
    const { rows } = this.host
    const { keyspace, range } = task
    const floors = new Map<HostId, Millis>()
    const entries: Entry[] = []
    const silent = new Set<HostId>()
    const isDown = (hostId: HostId): boolean => silent.has(hostId) || this.host.agent.isDown(hostId)
    const next = () => selectNextSource(task, new Set(floors.keys()), isDown)
    if (rows.copied.has(nameOf(move, task))) return
    for (let from = next(); from.kind !== 'copied'; from = next()) {
      if (this.copies.get(move)?.includes(task) !== true) return
      if (from.kind === 'waits') {
        silent.clear()
        yield AGAIN
        continue
      }
      const of = from.hostId
      const theirs = yield* this.ask(of, { epoch, keyspace, range, promise: 0, given: [] })
      if (theirs === undefined) {
        if (this.host.random.int(PATIENCE) === 0) silent.add(of)
        yield AGAIN
      } else if (yield* this.take(task, theirs)) {
        floors.set(of, theirs.floor)
        entries.push(...theirs.entries)
      }
    }
    if (floors.size > 0) {
      const bounds = { promise: 0, floor: Math.min(...floors.values()) }
      const spans = getRangeSpans(keyspace, range).map((span) => ({ ...span, bounds }))
      if (task.refills !== true) rows.shed(entries, spans)
      // Raise the watermark only once all rows are here, because a row that is missing below it
      // counts as deleted.
      this.bind(task, bounds)
    }
    rows.copied.add(nameOf(move, task))
  }

  private *drop(drop: CleanupPermission): Work {
    const { host } = this
    const isOver = (): boolean => host.agent.epoch !== drop.epoch
    for (const spare of drop.spares) {
      const { keyspace, range, owners } = spare
      const given = this.within(spare).entries
      const exchange = { epoch: drop.epoch, keyspace, range, promise: 0, given }
      // The owners merge these rows first, because this store may have the only copy.
      for (const owner of given.length === 0 ? [] : owners)
        while ((yield* this.ask(owner, exchange)) === undefined) {
          if (isOver()) return
          yield AGAIN
        }
      if (isOver()) return
      // Reset the watermarks: without the rows, they would imply that all rows were deleted.
      for (const span of getRangeSpans(keyspace, range))
        host.rows.bounds = host.rows.bounds.with(span, () => ({ promise: 0, floor: 0 }))
      host.onDropped(spare, host.rows.drop(given))
    }
    this.say(() => host.agent.dropped(drop.epoch))
  }

  /** Merges the rows of the other replicas, and reports to the agent which of them responded. */
  private *compare(order: Extract<StoreRepairOrder, { kind: 'promise' }>): Work {
    const { round, epoch, upTo, replicas, keyspace, range } = order
    this.bind(order, { promise: upTo })
    const reached: HostId[] = []
    for (const hostId of replicas) {
      const theirs = yield* this.ask(hostId, { epoch, keyspace, range, promise: upTo, given: [] })
      if (theirs !== undefined && (yield* this.take(order, theirs))) reached.push(hostId)
    }
    this.host.count('stores compared')
    this.say(() => this.host.agent.compared(round, reached))
  }

  /**
   * Raises the purge watermark to the time up to which all replicas are equal, and purges the
   * tombstones below it.
   */
  private settle(order: Extract<StoreRepairOrder, { kind: 'raise' }>): void {
    this.bind(order, { floor: order.upTo })
    const forgotten = this.host.rows.settle(this.within(order).entries)
    this.host.count('marks forgotten', forgotten)
  }

  /** @returns undefined if the other store is down or does not respond */
  private *ask(to: HostId, exchange: Exchange): Work<Exchanged | undefined> {
    return this.host.agent.isDown(to) ? undefined : yield { to, exchange }
  }

  /** @returns false if the disk is full */
  private *take(part: Part, { promise, entries }: Exchanged): Work<boolean> {
    const { rows, random, latency } = this.host
    yield random.between(0, latency())
    if (rows.fills > 0) return false
    this.bind(part, { promise })
    for (const entry of entries) rows.merge(entry)
    return true
  }

  /** Sends a report to the agent, sometimes late or twice. */
  private say(post: () => void): void {
    const { host } = this
    const isLate = host.random.int(4) === 0
    host.after(isLate ? host.random.between(0, LATE) : 0, post)
    if (host.random.int(4) === 0) host.after(host.random.between(0, LATE), post)
  }

  private within({ keyspace, range }: Part): Exchanged {
    const { rows } = this.host
    const bounds = getRangeSpans(keyspace, range).flatMap((span) => rows.bounds.within(span))
    return {
      promise: Math.max(...bounds.map((each) => each.bounds.promise)),
      floor: Math.min(...bounds.map((each) => each.bounds.floor)),
      entries: rows.inOrder(keyspace, range),
    }
  }

  private bind({ keyspace, range }: Part, by: Partial<RepairWatermarks>): void {
    const { rows } = this.host
    for (const span of getRangeSpans(keyspace, range))
      rows.bounds = rows.bounds.with(span, raiseWatermarksTo(by))
  }

  /** Advances a coroutine. It is not resumed after a crash. */
  private run(work: Work, ended = (): void => undefined, answer?: Exchanged): void {
    const { life, host } = this
    const { done, value } = work.next(answer)
    if (done === true) return ended()
    const then = (heard?: Exchanged): void => {
      if (this.life === life) this.run(work, ended, heard)
    }
    if (typeof value === 'number') host.after(value, then)
    else if ('to' in value) host.ask(value.to, value.exchange, then)
    else {
      let left = value.length + 1
      const end = (): void => {
        if (--left === 0) then()
      }
      for (const each of value) this.run(each, end)
      end()
    }
  }
}

function nameOf(move: string, { keyspace, range }: Part): string {
  return [move, keyspace, formatToken(range.left), formatToken(range.right)].join(' ')
}
