/**
 * The receiving side of range streaming. The node specifies which ranges to fetch from which
 * replicas, and is notified when all ranges of a movement have arrived. Ownership is not decided
 * here. A few ranges are streamed at a time, each by a `RangeTransfer`. `streaming-source.ts` is the
 * source side.
 */
import type { Millis } from '../../../../base/machine.ts'
import { unknownMethodError, type Service } from '../../../../base/rpc.ts'
import { StopSignal } from '../../../../base/timers.ts'
import type { StreamProgress } from '../../../../cluster/changes/wire/streaming-metadata.ts'
import {
  getTaskKey,
  type RangeStreamTask,
  type PendingStream,
} from '../../../../cluster/ring-event.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import { AdaptiveRateLimiter } from '../rate-limiter.ts'
import { PREFILL_STATUS_METHOD, PrefillPeers } from './prefill-peers.ts'
import {
  ANY_PREFILL_SOURCE,
  RangeTransfer,
  type SharedTransferDeps,
  type SlotPool,
} from './range-transfer.ts'
import { PrefillQuery, PrefillStatus } from './streaming-codec.ts'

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

export interface RangeStreamerDeps extends SharedTransferDeps {
  readonly settings: RangeStreamerSettings
  /** The rate of client requests, to which streaming yields. */
  readonly getRequestsPerMs?: () => number
  /**
   * Called when all rows of a movement are durable on this node, with the bytes that each source
   * has sent since this process started.
   */
  readonly onMoveStreamed: (move: string, bytesBySource: ReadonlyMap<HostId, number>) => void
}

interface MoveJob {
  readonly move: string
  readonly transfers: readonly RangeTransfer[]
  readonly startedAt: number
  /** The fraction of each transfer that had already been streamed when this process started the job. */
  readonly initialFractions: ReadonlyMap<RangeTransfer, number>
}

export class RangeStreamer implements Pick<Service, 'answer'> {
  private readonly deps: RangeStreamerDeps
  private readonly rateLimiter: AdaptiveRateLimiter
  /** Has the same rate, but apart, so that a node with enough sources receives at its full limit. */
  private readonly digestLimiter: AdaptiveRateLimiter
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
    this.digestLimiter = this.createLimiter(rate)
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
    this.jobs.set(move, {
      move,
      transfers,
      startedAt: this.deps.time.now(),
      initialFractions: new Map(transfers.map((transfer) => [transfer, transfer.fraction])),
    })
    void this.runMove(move, putSamplesFirst(transfers))
  }

  setRate(rate: number): void {
    this.rateLimiter.setRate(rate)
    this.digestLimiter.setRate(rate)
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
    if (done.every(Boolean)) this.deps.onMoveStreamed(move, sumBytesBySource(transfers))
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
      const outcome = await this.slots[transfer.slotPool].run(() => transfer.run())
      if (outcome.kind !== 'retry') return outcome.kind === 'complete' || transfer.isDropped
      // Wait outside the slot, so that other ranges proceed: this range's source may be down for
      // days.
      await this.deps.time.sleep(outcome.delayMs, this.shutdown)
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
      digestLimiter: this.digestLimiter,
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
    return new AdaptiveRateLimiter(rate, this.deps.time, this.deps.getRequestsPerMs)
  }
}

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

/** Moves one range of each keyspace to the front, so that the size of each is soon known. */
function putSamplesFirst(transfers: readonly RangeTransfer[]): RangeTransfer[] {
  const samples = groupByKeyspace(transfers).flatMap(
    (group) => group.find(({ fraction }) => fraction < 1) ?? [],
  )
  return [...new Set([...samples, ...transfers])]
}

function groupByKeyspace(transfers: readonly RangeTransfer[]): RangeTransfer[][] {
  return [...Map.groupBy(transfers, ({ task }) => task.keyspace).values()]
}

/** Returns what this process has streamed and what is left, as shares of the ring, and the bytes so far. */
function measureTransfers(transfers: readonly RangeTransfer[], { initialFractions }: MoveJob) {
  const sums = { gained: 0, left: 0, bytes: 0 }
  for (const transfer of transfers) {
    const { task, fraction, bytesBySource } = transfer
    sums.gained += task.share * (fraction - (initialFractions.get(transfer) ?? 0))
    sums.left += task.share * (1 - fraction)
    for (const bytes of bytesBySource.values()) sums.bytes += bytes
  }
  return sums
}

function computeProgress(job: MoveJob, now: Millis): StreamProgress {
  const { move, transfers, startedAt } = job
  const all = measureTransfers(transfers, job)
  // Keyspaces differ in size. One that has not begun is assumed to be average.
  const bytesLeft = groupByKeyspace(transfers).reduce((sum, group) => {
    const own = measureTransfers(group, job)
    const { bytes, gained } = own.gained > 0 ? own : all
    return sum + (own.left * bytes) / gained
  }, 0)
  const seconds = (now - startedAt) / 1000
  const secondsLeft = seconds * (all.bytes > 0 ? bytesLeft / all.bytes : all.left / all.gained)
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
    fraction: computeDoneFraction(transfers),
    bytes: all.bytes,
    bytesLeft: all.gained > 0 ? Math.round(bytesLeft) : null,
    secondsLeft: all.gained > 0 ? Math.round(secondsLeft) : null,
    waitsFor: [...causes.keys()],
    causes: [...causes.values()],
  }
}

function sumBytesBySource(transfers: readonly RangeTransfer[]): Map<HostId, number> {
  const sums = new Map<HostId, number>()
  for (const { bytesBySource } of transfers)
    for (const [source, bytes] of bytesBySource) sums.set(source, (sums.get(source) ?? 0) + bytes)
  return sums
}

function computeDoneFraction(transfers: readonly RangeTransfer[]): number {
  const share = transfers.reduce((sum, { task }) => sum + task.share, 0)
  return transfers.reduce((sum, { task, fraction }) => sum + task.share * fraction, 0) / share
}
