/**
 * The receiving side of range streaming. The node specifies which ranges to fetch from which
 * replicas, and is notified when all ranges of a movement have arrived. Ownership is not decided
 * here. `streaming-source.ts` is the source side.
 *
 * - A movement streams a few of its ranges at a time.
 * - A range is copied once, and then compared with one source after another, until the data amounts
 *   to a complete replica. After an error, it reports what it is waiting for and is retried later.
 * - The copy comes from the first source, or from another new replica: see `prefill-peers.ts`.
 * - `span-transfer.ts` streams one span of a range from one source.
 */
import type { Address, Millis } from '../../../../base/machine.js'
import { RpcError, unknownMethodError, type Service } from '../../../../base/rpc.js'
import { errorMessage } from '../../../../base/error-details.js'
import { StopSignal, type WorkerClock } from '../../../../base/timers.js'
import type {
  StreamStallCause,
  StreamProgress,
} from '../../../../cluster/changes/streaming-metadata.js'
import {
  getTaskKey,
  type RangeStreamTask,
  type PendingStream,
} from '../../../../cluster/ring-event.js'
import type { HostId } from '../../../../gossip/identity.js'
import { formatRange, rangeFraction, type Range } from '../../../../ring/range.js'
import { MIN_TOKEN, fractionBetween } from '../../../../ring/token.js'
import type { StreamingView } from '../cluster-view.js'
import { AdaptiveRateLimiter } from '../rate-limiter.js'
import { getRangeSpans, decodeRowToken } from '../row.js'
import { CorruptRowError, StorageError, type Span } from '../../../../base/storage.js'
import type { WatermarkSpan } from '../store/repair-watermarks.js'
import { PREFILL_POLL_INTERVAL_MS, PREFILL_STATUS_METHOD, PrefillPeers } from './prefill-peers.js'
import {
  createWatermarkAdoption,
  fetchWatermarks,
  SOURCE_TIMEOUT_MS,
  SpanReceiver,
  type SpanTransferDeps,
  type TransferDeps,
} from './span-transfer.js'
import { PrefillQuery, PrefillStatus } from './streaming-codec.js'
import type { SpanTransfer } from './streaming-journal.js'

// ---- A movement ----

export interface RangeStreamerSettings {
  /** The total inbound limit in bytes per second; 0 for no limit. */
  readonly rate: number
  /** The limit per source in bytes per second; 0 for no limit. */
  readonly linkRate: number
  /** The inbound limit for all sources in other datacenters; 0 or absent for no limit. */
  readonly interDcRate?: number
  /**
   * How many ranges are streamed concurrently. With an `interDcRate`, as many again are streamed
   * from other datacenters, so that local sources do not wait for the throttled ones.
   */
  readonly parallel: number
}

export interface RangeStreamerDeps extends TransferDeps {
  readonly cluster: StreamingView
  readonly settings: RangeStreamerSettings
  /** Whether client requests are being served, in which case streaming backs off. */
  readonly isBusy?: () => boolean
  /**
   * Whether the disk has lost rows, possibly ones that the journal counts as streamed. Adopting a
   * purge watermark would make those rows look deleted.
   */
  readonly hasLostRows?: () => boolean
  /** Returns an error while the local disk is known to be full. No rows are fetched meanwhile. */
  readonly getDiskFullError?: () => StorageError | undefined
  readonly time: WorkerClock
  /** Called when all rows of a movement are durable on this node. */
  readonly onMoveStreamed: (move: string) => void
}

interface MoveJob {
  readonly move: string
  readonly transfers: readonly RangeTransfer[]
  readonly startedAt: number
  /** The fraction that had already been streamed when this process started the job. */
  readonly initialFraction: number
}

export class RangeStreamer implements Pick<Service, 'answer'> {
  private readonly deps: RangeStreamerDeps
  private readonly rateLimiter: AdaptiveRateLimiter
  private readonly interDcLimiter: AdaptiveRateLimiter
  /** The rate limiter of each source. */
  private readonly linkLimiters: Map<HostId, AdaptiveRateLimiter>
  /** Active movements by ID; bounded by the movements in the ring record. */
  private readonly jobs = new Map<string, MoveJob>()
  private readonly slots: Readonly<Record<SlotPool, TransferSlots>>
  /** Counts the batches received and the transfers finished, so that peers can see progress. */
  private receivedChunks = 0
  private readonly shutdown = new StopSignal()

  constructor(deps: RangeStreamerDeps) {
    this.deps = deps
    const { rate, interDcRate = 0, parallel } = deps.settings
    this.rateLimiter = this.createLimiter(rate)
    this.linkLimiters = deps.cluster.untilLeavesRing.createMap()
    this.interDcLimiter = this.createLimiter(interDcRate)
    this.slots = { default: new TransferSlots(parallel), interDc: new TransferSlots(parallel) }
  }

  /** Starts a stream. If it is running already, drops the ranges that are no longer listed. */
  startMove({ move, epoch, tasks }: PendingStream): void {
    const job = this.jobs.get(move)
    if (job !== undefined) return this.narrowJob(job, tasks)
    if (tasks.length === 0 || this.shutdown.isStopped) return
    const peers = new PrefillPeers(this.deps)
    const transfers = tasks.map((task) => this.createTransfer(move, epoch, task, peers))
    const fraction = computeDoneFraction(transfers)
    this.jobs.set(move, {
      move,
      transfers,
      startedAt: this.deps.time.now(),
      initialFraction: fraction,
    })
    void this.runMove(move, transfers)
  }

  setRate(rate: number): void {
    this.rateLimiter.setRate(rate)
  }

  progress(): readonly StreamProgress[] {
    const now = this.deps.time.now()
    return [...this.jobs.values()].map((job) => computeProgress(job, now))
  }

  close(): void {
    this.shutdown.stop()
    for (const slots of Object.values(this.slots)) slots.releaseWaiters()
  }

  /** Tells another new replica whether this node has its first copy of a span. */
  answer(method: string, body: Uint8Array): Promise<Uint8Array> {
    if (method !== PREFILL_STATUS_METHOD) return Promise.reject(unknownMethodError(method))
    const query = PrefillQuery.decode(body)
    if (query === undefined) return Promise.reject(new Error('malformed prefill query'))
    const progress = this.deps.journal.getProgress({ ...query, source: ANY_PREFILL_SOURCE })
    const hasSpan = progress?.kind === 'complete'
    return Promise.resolve(PrefillStatus.encode({ hasSpan, receivedChunks: this.receivedChunks }))
  }

  private narrowJob(job: MoveJob, tasks: readonly RangeStreamTask[]): void {
    const needed = new Set(tasks.map(getTaskKey))
    for (const transfer of job.transfers)
      transfer.isDropped ||= !needed.has(getTaskKey(transfer.task))
    const transfers = job.transfers.filter(({ isDropped }) => !isDropped)
    if (transfers.length === 0) this.jobs.delete(job.move)
    else this.jobs.set(job.move, { ...job, transfers })
  }

  private async runMove(move: string, transfers: readonly RangeTransfer[]): Promise<void> {
    const done = await Promise.all(transfers.map((transfer) => this.streamWithRetries(transfer)))
    this.jobs.delete(move)
    if (this.shutdown.isStopped) return
    if (done.every(Boolean)) this.deps.onMoveStreamed(move)
    await this.deps.journal
      .forgetFinishedMoves((each) => this.deps.cluster.isMoveInProgress(each))
      // If the journal cannot be pruned now, that happens after the next movement.
      .catch(() => undefined)
  }

  /**
   * Streams a range, retrying after failures.
   * @returns true once the range is complete or dropped, false if the movement ended first
   */
  private async streamWithRetries(transfer: RangeTransfer): Promise<boolean> {
    for (;;) {
      const next = await this.slots[transfer.slotPool].run(() => transfer.run())
      if (typeof next === 'boolean') return next || transfer.isDropped
      // Wait outside the slot, so that other ranges proceed: this range's source may be down for
      // days.
      await this.deps.time.sleep(next, this.shutdown)
    }
  }

  private createTransfer(
    move: string,
    epoch: number,
    task: RangeStreamTask,
    peers: PrefillPeers,
  ): RangeTransfer {
    const { cluster, settings } = this.deps
    const isThrottled = (source: HostId): boolean =>
      (settings.interDcRate ?? 0) > 0 && cluster.isInOtherDatacenter(source)
    return new RangeTransfer(move, epoch, task, {
      ...this.deps,
      peers,
      stop: this.shutdown,
      getSlotPool: (source) => (isThrottled(source) ? 'interDc' : 'default'),
      rateLimiters: (source) => [
        ...(isThrottled(source) ? [this.interDcLimiter] : []),
        this.rateLimiter,
        this.getLinkLimiter(source),
      ],
      onChunk: () => this.receivedChunks++,
    })
  }

  private getLinkLimiter(source: HostId): AdaptiveRateLimiter {
    const current = this.linkLimiters.get(source)
    if (current !== undefined) return current
    const rateLimiter = this.createLimiter(this.deps.settings.linkRate)
    this.linkLimiters.set(source, rateLimiter)
    return rateLimiter
  }

  private createLimiter(rate: number): AdaptiveRateLimiter {
    return new AdaptiveRateLimiter(rate, this.deps.time, this.deps.isBusy)
  }
}

type SlotPool = 'default' | 'interDc'

/** Runs a limited number of transfers at a time. The rest wait in FIFO order. */
class TransferSlots {
  private readonly limit: number
  /** Callbacks of the ranges waiting for a free slot; bounded by the ranges of the jobs. */
  private readonly waiting: (() => void)[] = []
  private running = 0

  constructor(limit: number) {
    this.limit = limit
  }

  releaseWaiters(): void {
    for (const resume of this.waiting.splice(0)) resume()
  }

  async run<T>(run: () => Promise<T>): Promise<T> {
    if (this.running < this.limit) this.running++
    else await new Promise<void>((resolve) => this.waiting.push(resolve))
    try {
      return await run()
    } finally {
      // Pass the slot directly to the next waiter, so that a new arrival cannot also take it.
      const next = this.waiting.shift()
      if (next === undefined) this.running--
      else next()
    }
  }
}

function computeProgress(
  { move, transfers, startedAt, initialFraction }: MoveJob,
  now: Millis,
): StreamProgress {
  const fraction = computeDoneFraction(transfers)
  const bytes = transfers.reduce((sum, transfer) => sum + transfer.bytes, 0)
  const gained = fraction - initialFraction
  const bytesLeft = gained > 0 ? Math.round((bytes * (1 - fraction)) / gained) : null
  const seconds = (now - startedAt) / 1000
  // Deduplicate, because several ranges often wait for the same reason.
  const causes = new Map(
    transfers.flatMap(({ waitReason }) =>
      waitReason ? [[waitReason.description, waitReason.cause] as const] : [],
    ),
  )
  return {
    move,
    ranges: transfers.length,
    rangesDone: transfers.filter((transfer) => transfer.fraction === 1).length,
    fraction,
    bytes,
    bytesLeft,
    secondsLeft: gained > 0 ? Math.round((seconds * (1 - fraction)) / gained) : null,
    waitsFor: [...causes.keys()],
    causes: [...causes.values()],
  }
}

function computeDoneFraction(transfers: readonly RangeTransfer[]): number {
  const share = transfers.reduce((sum, { task }) => sum + task.share, 0)
  return transfers.reduce((sum, { task, fraction }) => sum + task.share * fraction, 0) / share
}

// ---- A range ----

/** The source timeout doubles after each expiry, up to this limit. */
const MAX_SOURCE_TIMEOUT_MS = 240_000
/** The part of a transfer's progress that comparing accounts for, if it follows a separate copy. */
const COMPARISON_WEIGHT = 0.1
/** The source under which the journal records a prefill, which may come from several nodes. */
const ANY_PREFILL_SOURCE = 'prefill'

/** A span of which this node needs a first copy. */
interface Prefill {
  readonly span: Span
  readonly id: SpanTransfer
  /** The other new replicas that it may come from. One that fails to send it is removed. */
  peers: readonly HostId[]
}

interface RangeTransferDeps extends RangeStreamerDeps {
  readonly peers: PrefillPeers
  readonly getSlotPool: (source: HostId) => SlotPool
  readonly onChunk: () => void
  readonly rateLimiters: (source: HostId) => readonly AdaptiveRateLimiter[]
  readonly stop: StopSignal
}

interface WaitReason {
  readonly description: string
  readonly cause: StreamStallCause
}

class RangeTransfer {
  readonly task: RangeStreamTask
  /** Bytes of rows stored since this process started. */
  bytes = 0
  /** Why the transfer is blocked; undefined while it is making progress. */
  waitReason: WaitReason | undefined
  /** The pool in which `run` must hold a slot. */
  slotPool: SlotPool = 'default'
  /** Whether the stream no longer includes this range. */
  isDropped = false
  private readonly move: string
  private readonly epoch: number
  private readonly deps: RangeTransferDeps
  /** The range as key spans: two if it wraps around the ring, otherwise one. */
  private readonly spans: readonly Span[]
  private readonly sources: SourceSelector
  private readonly prefills: readonly Prefill[]
  private readonly pendingPrefills: Set<Prefill>
  /** The fraction that the first pass has stored from the current source, 0..1. */
  private fetchedFraction = 0
  /** The fraction that has been compared with the current source, 0..1. */
  private comparedFraction = 0
  private isComplete = false
  private timeoutMs = SOURCE_TIMEOUT_MS

  constructor(move: string, epoch: number, task: RangeStreamTask, deps: RangeTransferDeps) {
    this.move = move
    this.epoch = epoch
    this.task = task
    this.deps = deps
    this.sources = new SourceSelector(task)
    this.spans = getRangeSpans(task.keyspace, task.range)
    // A source that was fully streamed before a restart still counts, even if it is down now.
    const isStreamed = (source: HostId): boolean =>
      this.spans.every(
        (_, i) => deps.journal.getProgress(this.identifyTransfer(i, source))?.kind === 'complete',
      )
    const { source, others } = task
    for (const each of source === null ? others : [source, ...others])
      if (isStreamed(each)) this.sources.markCompleted(each)
    this.prefills = (task.prefills ?? []).flatMap(({ range, peers }) =>
      getRangeSpans(task.keyspace, range).map((span, i) => {
        return { span, peers, id: this.identifyTransfer(i, ANY_PREFILL_SOURCE, range) }
      }),
    )
    this.pendingPrefills = new Set(
      this.prefills.filter(({ id }) => deps.journal.getProgress(id)?.kind !== 'complete'),
    )
  }

  /**
   * The completed fraction, 0..1. It is estimated from the last token stored, since keys are
   * spread evenly over tokens.
   */
  get fraction(): number {
    if (this.isComplete) return 1
    const { task, prefills, pendingPrefills } = this
    const { completedCount } = this.sources
    const needed = task.quorums.reduce((sum, quorum) => sum + quorum.needed, 0)
    const expected = task.source === null || completedCount > 0 ? needed : 1
    const compared =
      (completedCount + this.comparedFraction) / Math.max(completedCount + 1, expected)
    if (task.refills === true) return Math.min(compared, 1)
    const fetched = completedCount > 0 ? 1 : this.fetchedFraction
    if (prefills.length === 0 && expected <= 1) return Math.min(fetched, 1)
    const copied = prefills.length === 0 ? fetched : 1 - pendingPrefills.size / prefills.length
    return Math.min((1 - COMPARISON_WEIGHT) * copied + COMPARISON_WEIGHT * compared, 1)
  }

  /**
   * Streams as much as is currently possible.
   *
   * @returns true if the range is complete, false if the movement has ended, or else the delay
   *   before the next attempt
   */
  async run(): Promise<boolean | Millis> {
    const { cluster, stop } = this.deps
    while (this.isMoveActive() && !stop.isStopped) {
      const next = this.sources.next(cluster)
      if (next.kind === 'complete') {
        this.isComplete = true
        return true
      }
      const delay = await (this.pendingPrefills.size > 0
        ? this.prefillNextSpan(next)
        : this.streamFromOldReplica(next, (source) => this.streamFrom(source)))
      if (delay !== undefined) return delay
    }
    return false
  }

  /**
   * Fetches the first pending prefill that need not wait for a peer.
   * @returns the delay before the next step; undefined if it can follow at once
   */
  private async prefillNextSpan(oldReplica: PendingSource): Promise<Millis | undefined> {
    for (const prefill of this.pendingPrefills) {
      const selected = await this.deps.peers.selectSource(prefill.peers, prefill.id)
      if (selected.kind === 'wait') continue
      const fetch = (source: HostId): Promise<boolean> => this.prefillFrom(source, prefill)
      return selected.kind === 'peer'
        ? this.runStep(selected.hostId, fetch)
        : this.streamFromOldReplica(oldReplica, fetch)
    }
    this.waitReason = undefined
    return PREFILL_POLL_INTERVAL_MS
  }

  private async streamFromOldReplica(
    next: PendingSource,
    step: (source: HostId) => Promise<boolean>,
  ): Promise<Millis | undefined> {
    if (next.kind === 'stream') return this.runStep(next.hostId, step)
    this.waitReason = { description: `${this.formatNames(next.for)} to come back`, cause: '' }
    return this.sources.recordFailure()
  }

  /**
   * Runs a step, unless its source needs a slot in the other pool.
   * @param step returns whether it succeeded
   */
  private async runStep(
    source: HostId,
    step: (source: HostId) => Promise<boolean>,
  ): Promise<Millis | undefined> {
    const slotPool = this.deps.getSlotPool(source)
    if (slotPool === this.slotPool)
      return (await step(source)) ? undefined : this.sources.recordFailure()
    this.slotPool = slotPool
    return 0
  }

  private prefillFrom(source: HostId, prefill: Prefill): Promise<boolean> {
    const request = this.createRequest(prefill.span, source)
    return this.tryWithSource(source, async (address) => {
      try {
        await new SpanReceiver(address, this.createSpanDeps(source)).prefill(request, prefill.id)
        this.pendingPrefills.delete(prefill)
      } catch (error) {
        // A failure of the local disk is no reason to fetch the rows over the link instead.
        if (!(error instanceof StorageError))
          prefill.peers = prefill.peers.filter((hostId) => hostId !== source)
        throw error
      }
    })
  }

  private streamFrom(source: HostId): Promise<boolean> {
    const { task, sources, prefills } = this
    const hasCopy = task.refills === true || prefills.length > 0 || sources.completedCount > 0
    return this.tryWithSource(source, async (address) => {
      this.fetchedFraction = this.comparedFraction = 0
      for (const [i, span] of this.spans.entries()) {
        const request = this.createRequest(span, source)
        const watermarks = await fetchWatermarks(address, request, this.deps.rpc)
        await this.adoptWatermarks(watermarks, false)
        const receiver = new SpanReceiver(address, {
          ...this.createSpanDeps(source),
          hasCopy,
          // A refill streams a range that this node already owns. It must not delete local rows,
          // because the source may have lost some.
          watermarks: task.refills === true ? [] : watermarks,
          onComplete: () => this.adoptWatermarks(watermarks, true),
        })
        await receiver.stream(request, this.identifyTransfer(i, source))
      }
      sources.markCompleted(source)
      this.comparedFraction = 0
    })
  }

  /**
   * Runs a transfer from a source, and records why it failed, if it does.
   * @returns whether it succeeded
   */
  private async tryWithSource(
    source: HostId,
    transfer: (address: Address) => Promise<void>,
  ): Promise<boolean> {
    const address = this.deps.cluster.addressOf(source)
    if (address === undefined) {
      this.waitReason = { description: `the address of ${this.formatNames([source])}`, cause: '' }
      return false
    }
    try {
      const diskFullError = this.deps.getDiskFullError?.()
      if (diskFullError !== undefined) throw diskFullError
      await transfer(address)
      this.deps.onChunk()
      this.waitReason = undefined
      return true
    } catch (error) {
      this.waitReason = this.toWaitReason(error, source)
      // A source sends no keepalives while it waits for its disk, so allow more time on the next
      // attempt.
      if (error instanceof RpcError && error.kind === 'timeout')
        this.timeoutMs = Math.min(2 * this.timeoutMs, MAX_SOURCE_TIMEOUT_MS)
      return false
    }
  }

  /**
   * Adopts the source's repair watermarks, unless the movement has ended by the time the store
   * applies the change. This node may have deleted the rows by then, and a leftover purge watermark
   * would make the next transfer of the range discard them.
   */
  private async adoptWatermarks(
    watermarks: readonly WatermarkSpan[],
    isComplete: boolean,
  ): Promise<void> {
    const { store, hasLostRows } = this.deps
    for (const each of watermarks)
      await store.updateWatermarks([each], (current) => {
        const adopt = createWatermarkAdoption(
          each.watermarks,
          isComplete && hasLostRows?.() !== true,
        )
        return this.isMoveActive() ? adopt(current) : current
      })
  }

  private readonly isMoveActive = (): boolean =>
    !this.isDropped && this.deps.cluster.isMoveInProgress(this.move)

  private createRequest(span: Span, source: HostId) {
    return { source, move: this.move, epoch: this.epoch, ...span }
  }

  private identifyTransfer(
    span: number,
    source: HostId,
    range: Range = this.task.range,
  ): SpanTransfer {
    const spanId = `${this.task.keyspace} ${formatRange(range)} ${span}`
    return { move: this.move, spanId, source }
  }

  private createSpanDeps(source: HostId): SpanTransferDeps {
    const { deps, isMoveActive, timeoutMs } = this
    const countChunk = (bytes: number): void => {
      this.bytes += bytes
      this.waitReason = undefined
      deps.onChunk()
    }
    return {
      ...deps,
      timeoutMs,
      isMoveActive,
      rateLimiters: deps.rateLimiters(source),
      onRows: (bytes, key) => {
        countChunk(bytes)
        this.fetchedFraction = Math.max(this.fetchedFraction, this.fractionAt(key))
      },
      onCompared: (bytes, key) => {
        countChunk(bytes)
        this.comparedFraction = Math.max(this.comparedFraction, this.fractionAt(key))
      },
    }
  }

  private fractionAt(key: Uint8Array): number {
    const { range } = this.task
    const share = rangeFraction(range)
    // A range that wraps around the ring is streamed starting from the minimum token.
    const first = decodeRowToken(this.spans[0]?.from ?? key) ?? MIN_TOKEN
    const since =
      fractionBetween(range.left, decodeRowToken(key) ?? first) - fractionBetween(range.left, first)
    return (since < 0 ? since + share : since) / share
  }

  private toWaitReason(error: unknown, source: HostId): WaitReason {
    if (error instanceof StorageError)
      return { description: `${error.message} ${error.next}`, cause: classifyStorageError(error) }
    const name = this.formatNames([source])
    if (!(error instanceof RpcError))
      return { description: `${name}: ${errorMessage(error)}`, cause: '' }
    const cause = CAUSE_BY_ERROR_CODE[error.code] ?? ''
    return { description: `${name}: ${error.kind}, ${error.message}`, cause }
  }

  private formatNames(hostIds: readonly HostId[]): string {
    return hostIds.map((hostId) => this.deps.cluster.nameOf(hostId)).join(', ')
  }
}

/** Maps the error codes of a source's rejection to causes. */
const CAUSE_BY_ERROR_CODE: Readonly<Record<string, StreamStallCause>> = {
  'row.damaged': 'row',
  'storage.damaged': 'damaged',
  'storage.full': 'full',
}

function classifyStorageError(error: StorageError): StreamStallCause {
  if (error instanceof CorruptRowError) return 'row'
  return error.kind === 'full' || error.kind === 'damaged' ? error.kind : ''
}

// ---- Source selection ----

/**
 * The retry delay doubles after each failure. The maximum is low, so that a recovered source is
 * soon noticed.
 */
const INITIAL_RETRY_DELAY_MS: Millis = 200
const MAX_RETRY_DELAY_MS: Millis = 5000

/**
 * Decides which replica to stream a range from next, when to retry, and when the range is complete.
 */
export class SourceSelector {
  private readonly task: RangeStreamTask
  /** The sources from which the whole range has been streamed; bounded by the replicas. */
  private readonly done = new Set<HostId>()
  private retryDelayMs = INITIAL_RETRY_DELAY_MS

  constructor(task: RangeStreamTask) {
    this.task = task
  }

  get completedCount(): number {
    return this.done.size
  }

  /** Returns the next step. If the keyspace has been dropped, the range counts as complete. */
  next(cluster: Pick<StreamingView, 'isDown' | 'canServeRows' | 'hasKeyspace'>): NextSource {
    const { task, done } = this
    if (!cluster.hasKeyspace(task.keyspace)) return { kind: 'complete' }
    const next = selectNextSource(task, done, (hostId) => !cluster.canServeRows(hostId))
    // As a last resort, try replicas whose disk is stale or failing. Their rejection explains what
    // the transfer is waiting for.
    return next.kind === 'wait'
      ? selectNextSource(task, done, (hostId) => cluster.isDown(hostId))
      : next
  }

  markCompleted(from: HostId): void {
    this.done.add(from)
    this.retryDelayMs = INITIAL_RETRY_DELAY_MS
  }

  /**
   * Records a failed attempt.
   * @returns the delay before the next attempt
   */
  recordFailure(): Millis {
    const { retryDelayMs } = this
    this.retryDelayMs = Math.min(retryDelayMs * 2, MAX_RETRY_DELAY_MS)
    return retryDelayMs
  }
}

/**
 * The next step in streaming a range. The replica that gives up the range is preferred, because
 * every acknowledged write then keeps its number of replicas. If that replica is down, enough of
 * the others are merged to include every write acknowledged at QUORUM, since any single one may
 * have missed a write.
 */
type NextSource =
  | { readonly kind: 'complete' }
  | { readonly kind: 'stream'; readonly hostId: HostId }
  | { readonly kind: 'wait'; readonly for: readonly HostId[] }

type PendingSource = Exclude<NextSource, { kind: 'complete' }>

// ANCHOR: next-source
/**
 * Chooses the next source for a range.
 * @param done the sources that have been fully streamed
 * @param isDown whether a member is unusable as a source
 */
export function selectNextSource(
  task: Pick<RangeStreamTask, 'source' | 'others' | 'quorums'>,
  done: ReadonlySet<HostId>,
  isDown: (hostId: HostId) => boolean,
): NextSource {
  const { source, others, quorums } = task
  if (source !== null && done.has(source)) return { kind: 'complete' }
  if (source !== null && !isDown(source)) return { kind: 'stream', hostId: source }
  const unmet = quorums.filter(
    ({ of, needed }) => of.filter((hostId) => done.has(hostId)).length < needed,
  )
  if (unmet.length === 0) return { kind: 'complete' }
  const wanted = new Set(unmet.flatMap(({ of }) => of))
  const candidates = others.filter((hostId) => wanted.has(hostId) && !done.has(hostId))
  const next = candidates.find((hostId) => !isDown(hostId))
  if (next !== undefined) return { kind: 'stream', hostId: next }
  return { kind: 'wait', for: source === null ? candidates : [source, ...candidates] }
}
// ANCHOR_END: next-source
