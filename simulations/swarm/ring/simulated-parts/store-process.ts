/**
 * Simulates an external store that follows the manual: it streams ranges, hands over rows that it
 * no longer owns, compares its rows with other stores, and reports to its agent. It is also slow,
 * reports late or twice, loses its connection, and crashes independently of its agent.
 */
import type { Millis } from '../../../../src/base/machine.js'
import type { Random } from '../../../../src/base/random.js'
import {
  raiseWatermarksTo,
  type RepairWatermarks,
} from '../../../../src/features/kv/core/store/repair-watermarks.js'
import { selectNextSource } from '../../../../src/features/kv/core/streaming/source-selection.js'
import { getRangeSpans } from '../../../../src/features/kv/core/row.js'
import type { Entry } from '../../../../src/base/storage.js'
import type { StoreRepairOrder } from '../../../../src/features/kv/core/repair/store-replica.js'
import type {
  RangeStreamTask,
  CleanupPermission,
  PendingStream,
  ObsoleteRange,
} from '../../../../src/cluster/ring-event.js'
import type { HostId } from '../../../../src/gossip/identity.js'
import { formatToken } from '../../../../src/ring/token.js'
import type {
  AgentNotification,
  ExchangeRequest,
  ExchangeResponse,
  ExchangeRange,
  StoreAgentApi,
} from './store-protocol.js'
import type { StoreRing } from './store-ring.js'
import type { RowStore } from './row-store.js'

const RETRY_DELAY_MS: Millis = 200
/** The maximum delay of a late or duplicated report to the agent. */
const MAX_REPORT_DELAY_MS: Millis = 5000
/** The possible delays of notifications from the agent to the store. */
const NOTIFICATION_DELAYS_MS: readonly Millis[] = [1, 20, 500]
/** During the fault phase, one in this many requests gets no response. */
const IGNORE_REQUEST_ONE_IN = 4
/** After one in this many failed requests, a store switches to another streaming source. */
const SWITCH_SOURCE_ONE_IN = 4
const DISCONNECT_DURATIONS_MS: readonly Millis[] = [1, 300, 2000, 8000]

export interface StoreProcessDeps {
  readonly agent: StoreAgentApi
  readonly rows: RowStore
  readonly storeRing: StoreRing
  readonly random: Random
  /** Returns the mean time between connection failures; undefined once faults have ended. */
  readonly failureInterval: () => Millis | undefined
  /** Returns the maximum latency of the disk. */
  readonly latency: () => Millis
  after(span: Millis, action: () => void): void
  /** Called when the store learns of a new ring, for which requests may be waiting. */
  onRingChanged(): void
  /**
   * Sends a request to another store.
   * @param onResult called with the response, or without one on timeout
   */
  sendRequest(
    to: HostId,
    exchange: ExchangeRequest,
    onResult: (response?: ExchangeResponse) => void,
  ): void
  /** Called when rows of ranges that the store no longer owns are deleted. */
  onRangeCleaned(obsolete: ObsoleteRange, deleted: readonly Entry[]): void
  count(
    what: 'stores disconnected' | 'stores compared' | 'tombstones purged',
    amount?: number,
  ): void
}

/**
 * What a coroutine can wait for: another store's response, a delay, or the end of other coroutines.
 */
type CoroutineWait =
  { readonly to: HostId; readonly exchange: ExchangeRequest } | Millis | readonly Coroutine[]
type Coroutine<T = void> = Generator<CoroutineWait, T, ExchangeResponse | undefined>

export class StoreProcess {
  /** Whether the store's process has exited. */
  isDown = false
  isConnected = false
  private readonly deps: StoreProcessDeps
  /** Used to abandon coroutines that started before a crash. */
  private crashCount = 0
  private unsubscribe: () => void = () => undefined
  /** Queued streaming and cleanup tasks; bounded by the movements of a run. */
  private taskQueue: (() => Coroutine)[] = []
  private isWorking = false
  /** The last epoch confirmed on the current connection. */
  private confirmedEpoch = 0
  /** The ranges to stream, by movement; bounded by the movements of the record. */
  private readonly streamTasks = new Map<string, readonly RangeStreamTask[]>()

  constructor(deps: StoreProcessDeps) {
    this.deps = deps
    this.connect()
    this.scheduleFailure()
  }

  /**
   * Handles a request from another store.
   * @returns undefined if no response is sent
   */
  handleExchange({
    keyspace,
    range,
    writeBarrier,
    entries,
    epoch,
  }: ExchangeRequest): ExchangeResponse | undefined {
    const { rows, storeRing } = this.deps
    if (!storeRing.trusted || storeRing.epoch < epoch) return undefined
    const isBusy =
      this.deps.failureInterval() !== undefined && this.deps.random.int(IGNORE_REQUEST_ONE_IN) === 0
    if (this.isDown || isBusy || (entries.length > 0 && rows.diskFullFaults > 0)) return undefined
    // Raise the write barrier first: the comparing store relies on no older write being accepted
    // after the response.
    this.raiseWatermarks({ keyspace, range }, { writeBarrier })
    for (const entry of entries) rows.merge(entry)
    return this.readRange({ keyspace, range })
  }

  /**
   * Fetches the ring from the agent and confirms its epoch. After a start, the store serves only
   * once the agent accepts that.
   */
  refreshRing(): void {
    const { deps, crashCount } = this
    const { storeRing, agent } = deps
    const ranges = this.isDown ? undefined : agent.getRanges()
    if (ranges === undefined) return
    if (storeRing.update(ranges)) deps.onRingChanged()
    const { epoch } = storeRing
    if (epoch === this.confirmedEpoch) return
    this.confirmedEpoch = epoch
    this.reportUnreliably(() =>
      agent.confirmEpoch(epoch, (isAccepted) => {
        if (this.crashCount !== crashCount || this.confirmedEpoch !== epoch) return
        if (!isAccepted) {
          this.confirmedEpoch = 0
          deps.after(RETRY_DELAY_MS, () => this.refreshRing())
        } else if (!storeRing.trusted) {
          storeRing.trusted = true
          deps.onRingChanged()
        }
      }),
    )
  }

  stop(): void {
    if (this.isConnected) this.disconnect(true)
  }

  private connect(): void {
    const { deps, crashCount } = this
    this.isDown = deps.rows.storeOutage !== undefined
    if (this.isDown) return deps.after(RETRY_DELAY_MS, () => this.connect())
    this.isConnected = true
    this.confirmedEpoch = 0
    // All notifications of a connection have the same delay, so that they arrive in order.
    const delay = deps.random.pick(NOTIFICATION_DELAYS_MS)
    this.unsubscribe = deps.agent.subscribe((notification) => {
      deps.after(delay, () => {
        if (this.crashCount === crashCount) this.handleNotification(notification)
      })
    })
  }

  private scheduleFailure(): void {
    const { deps } = this
    const mean = deps.failureInterval()
    if (mean === undefined) return
    deps.after(deps.random.between(0, 2 * mean), () => {
      if (deps.failureInterval() !== undefined) this.injectFailure()
      this.scheduleFailure()
    })
  }

  /**
   * Breaks the connection, and in half of the cases also crashes the process, which loses all
   * in-memory state.
   */
  private injectFailure(): void {
    if (this.isConnected) this.disconnect(this.deps.random.int(2) === 0)
  }

  private disconnect(crashes: boolean): void {
    const { deps } = this
    this.isConnected = false
    deps.count('stores disconnected')
    this.unsubscribe()
    this.isDown = crashes
    if (this.isDown) {
      this.crashCount++
      deps.storeRing.trusted = false
      this.taskQueue = []
      this.isWorking = false
    }
    this.streamTasks.clear()
    deps.after(deps.random.pick(DISCONNECT_DURATIONS_MS), () => this.connect())
  }

  private handleNotification(notification: AgentNotification): void {
    switch (notification.kind) {
      case 'copy':
        this.streamTasks.set(notification.copy.move, notification.copy.tasks)
        return this.enqueue(() => this.streamRanges(notification.copy))
      case 'over':
        return void this.streamTasks.delete(notification.move)
      case 'record':
        return this.refreshRing()
      case 'drop':
        return this.enqueue(() => this.handOverAndDrop(notification.drop))
      case 'promise':
        // Bypass the queue, because the queued tasks may take a long time.
        return this.run(this.compare(notification))
      case 'raise':
        return this.purgeTombstones(notification)
    }
  }

  private enqueue(work: () => Coroutine): void {
    this.taskQueue.push(work)
    if (!this.isWorking) this.run(this.drainQueue())
  }

  private *drainQueue(): Coroutine {
    this.isWorking = true
    for (let next = this.taskQueue.shift(); next !== undefined; next = this.taskQueue.shift())
      yield* next()
    this.isWorking = false
  }

  private *streamRanges({ move, epoch, tasks }: PendingStream): Coroutine {
    const { agent, rows } = this.deps
    yield tasks.map((task) => this.streamRange(move, epoch, task))
    const isStreamed = (task: RangeStreamTask): boolean =>
      rows.streamedRanges.has(formatRangeKey(move, task))
    // If the connection broke, the agent requests streaming again, which then skips the completed
    // ranges.
    if (this.streamTasks.get(move)?.every(isStreamed) !== true) return
    rows.streamedAtEpoch = Math.max(rows.streamedAtEpoch, epoch)
    this.reportUnreliably(() => agent.reportStreamed(move))
  }

  private *streamRange(move: string, epoch: number, task: RangeStreamTask): Coroutine {
    const { rows } = this.deps
    const { keyspace, range } = task
    const purgeWatermarks = new Map<HostId, Millis>()
    const entries: Entry[] = []
    const unresponsive = new Set<HostId>()
    const isDown = (hostId: HostId): boolean =>
      unresponsive.has(hostId) || this.deps.agent.isDown(hostId)
    const next = () => selectNextSource(task, new Set(purgeWatermarks.keys()), isDown)
    if (rows.streamedRanges.has(formatRangeKey(move, task))) return
    for (let from = next(); from.kind !== 'complete'; from = next()) {
      if (this.streamTasks.get(move)?.includes(task) !== true) return
      if (from.kind === 'wait') {
        unresponsive.clear()
        yield RETRY_DELAY_MS
        continue
      }
      const source = from.hostId
      const response = yield* this.request(source, {
        epoch,
        keyspace,
        range,
        writeBarrier: 0,
        entries: [],
      })
      if (response === undefined) {
        if (this.deps.random.int(SWITCH_SOURCE_ONE_IN) === 0) unresponsive.add(source)
        yield RETRY_DELAY_MS
      } else if (yield* this.mergeResponse(task, response)) {
        purgeWatermarks.set(source, response.purgeWatermark)
        entries.push(...response.entries)
      }
    }
    if (purgeWatermarks.size > 0) {
      const watermarks = { writeBarrier: 0, purgeWatermark: Math.min(...purgeWatermarks.values()) }
      const spans = getRangeSpans(keyspace, range).map((span) => ({ ...span, watermarks }))
      if (task.refills !== true) rows.dropRowsDeletedAtSource(entries, spans)
      // Raise the watermark only once all rows are here, because a row that is missing below it
      // counts as deleted.
      this.raiseWatermarks(task, watermarks)
    }
    rows.streamedRanges.add(formatRangeKey(move, task))
  }

  private *handOverAndDrop(drop: CleanupPermission): Coroutine {
    const { deps } = this
    const isSuperseded = (): boolean => deps.agent.epoch !== drop.epoch
    for (const obsolete of drop.spares) {
      const { keyspace, range, owners } = obsolete
      const entries = this.readRange(obsolete).entries
      const exchange = { epoch: drop.epoch, keyspace, range, writeBarrier: 0, entries }
      // The owners merge these rows first, because this store may have the only copy.
      for (const owner of entries.length === 0 ? [] : owners)
        while ((yield* this.request(owner, exchange)) === undefined) {
          if (isSuperseded()) return
          yield RETRY_DELAY_MS
        }
      if (isSuperseded()) return
      // Reset the watermarks: without the rows, they would imply that all rows were deleted.
      for (const span of getRangeSpans(keyspace, range))
        deps.rows.watermarks = deps.rows.watermarks.withUpdate(span, () => ({
          writeBarrier: 0,
          purgeWatermark: 0,
        }))
      deps.onRangeCleaned(obsolete, deps.rows.drop(entries))
    }
    this.reportUnreliably(() => deps.agent.reportCleaned(drop.epoch))
  }

  /** Merges the rows of the other replicas, and reports to the agent which of them responded. */
  private *compare(order: Extract<StoreRepairOrder, { kind: 'promise' }>): Coroutine {
    const { round, epoch, upTo, replicas, keyspace, range } = order
    this.raiseWatermarks(order, { writeBarrier: upTo })
    const reached: HostId[] = []
    for (const hostId of replicas) {
      const response = yield* this.request(hostId, {
        epoch,
        keyspace,
        range,
        writeBarrier: upTo,
        entries: [],
      })
      if (response !== undefined && (yield* this.mergeResponse(order, response)))
        reached.push(hostId)
    }
    this.deps.count('stores compared')
    this.reportUnreliably(() => this.deps.agent.reportCompared(round, reached))
  }

  /**
   * Raises the purge watermark to the time up to which all replicas are equal, and purges the
   * tombstones below it.
   */
  private purgeTombstones(order: Extract<StoreRepairOrder, { kind: 'raise' }>): void {
    this.raiseWatermarks(order, { purgeWatermark: order.upTo })
    const purged = this.deps.rows.purgeTombstones(this.readRange(order).entries)
    this.deps.count('tombstones purged', purged)
  }

  /** @returns undefined if the other store is down or does not respond */
  private *request(to: HostId, exchange: ExchangeRequest): Coroutine<ExchangeResponse | undefined> {
    return this.deps.agent.isDown(to) ? undefined : yield { to, exchange }
  }

  /** @returns false if the disk is full */
  private *mergeResponse(
    target: ExchangeRange,
    { writeBarrier, entries }: ExchangeResponse,
  ): Coroutine<boolean> {
    const { rows, random, latency } = this.deps
    yield random.between(0, latency())
    if (rows.diskFullFaults > 0) return false
    this.raiseWatermarks(target, { writeBarrier })
    for (const entry of entries) rows.merge(entry)
    return true
  }

  /** Sends a report to the agent, sometimes late or twice. */
  private reportUnreliably(report: () => void): void {
    const { deps } = this
    const isLate = deps.random.int(4) === 0
    deps.after(isLate ? deps.random.between(0, MAX_REPORT_DELAY_MS) : 0, report)
    if (deps.random.int(4) === 0) deps.after(deps.random.between(0, MAX_REPORT_DELAY_MS), report)
  }

  private readRange({ keyspace, range }: ExchangeRange): ExchangeResponse {
    const { rows } = this.deps
    const watermarks = getRangeSpans(keyspace, range).flatMap((span) =>
      rows.watermarks.splitSpan(span),
    )
    return {
      writeBarrier: Math.max(...watermarks.map((each) => each.watermarks.writeBarrier)),
      purgeWatermark: Math.min(...watermarks.map((each) => each.watermarks.purgeWatermark)),
      entries: rows.listRangeSorted(keyspace, range),
    }
  }

  private raiseWatermarks(
    { keyspace, range }: ExchangeRange,
    minimum: Partial<RepairWatermarks>,
  ): void {
    const { rows } = this.deps
    for (const span of getRangeSpans(keyspace, range))
      rows.watermarks = rows.watermarks.withUpdate(span, raiseWatermarksTo(minimum))
  }

  /** Advances a coroutine. It is not resumed after a crash. */
  private run(work: Coroutine, onEnd = (): void => undefined, response?: ExchangeResponse): void {
    const { crashCount, deps } = this
    const { done, value } = work.next(response)
    if (done === true) return onEnd()
    const onResult = (response?: ExchangeResponse): void => {
      if (this.crashCount === crashCount) this.run(work, onEnd, response)
    }
    if (typeof value === 'number') deps.after(value, onResult)
    else if ('to' in value) deps.sendRequest(value.to, value.exchange, onResult)
    else this.runAll(value, onResult)
  }

  /** Runs coroutines concurrently, and calls `onEnd` once all have ended. */
  private runAll(coroutines: readonly Coroutine[], onEnd: () => void): void {
    if (coroutines.length === 0) return onEnd()
    let running = coroutines.length
    for (const coroutine of coroutines)
      this.run(coroutine, () => {
        if (--running === 0) onEnd()
      })
  }
}

function formatRangeKey(move: string, { keyspace, range }: ExchangeRange): string {
  return [move, keyspace, formatToken(range.left), formatToken(range.right)].join(' ')
}
