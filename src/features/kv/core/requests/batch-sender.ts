/**
 * Sends a batch of timestamped rows to all of its replicas, and decides which rows are written. As
 * with a single write, the decision waits for the replicas that the consistency level needs, for
 * the local disk, and until the batch has been sent to every replica that counts towards the level.
 * A replica that fails gets hints.
 */
import { InFlightMap } from '../../../../base/in-flight-map.js'
import type { ByteSemaphore } from '../../../../base/byte-semaphore.js'
import type { Millis } from '../../../../base/machine.js'
import { countEntryBytes, type Entry } from '../../../../base/storage.js'
import type { ServiceClock } from '../../../../base/timers.js'
import type { RingRecord } from '../../../../cluster/record/record.js'
import type { HostId } from '../../../../gossip/identity.js'
import type { ClusterView } from '../cluster-view.js'
import type { BatchReplica, BatchResponse } from './batch-replica.js'
import { AckTally, type AckRequirement } from './consistency.js'
import type { DataPlane } from './data-plane.js'
import type { ReplicaTransport } from './replica-transport.js'
import type { WriteBatchRequest } from './request.js'

/** Approximate memory per row of an in-flight batch, in addition to its key and value. */
const ROW_OVERHEAD_BYTES = 256

export interface BatchSenderDeps {
  readonly cluster: Pick<ClusterView, 'record' | 'self' | 'isPresent'>
  readonly transport: Pick<ReplicaTransport, 'send' | 'sendBatch'>
  readonly time: Pick<ServiceClock, 'now' | 'after'>
  readonly plane: Pick<DataPlane<never>, 'observeTimestamp'>
  readonly localReplica: Pick<BatchReplica, 'applyBatch'>
  /** How long to wait for a replica, including after the client has its response. */
  readonly replicaTimeoutMs: Millis
  /** Returns the limit on the write bytes in flight to a replica. */
  readonly getWriteSemaphore: (hostId: HostId) => ByteSemaphore
  readonly onReplicaAccepted: (hostId: HostId) => void
  /** Called for each acknowledged row that a replica may lack. */
  readonly onWriteMissed: (hostId: HostId, key: Uint8Array) => void
}

/** The replicas of a batch under one ring record, and the acknowledgements that it needs. */
export interface BatchTarget {
  readonly record: RingRecord
  readonly replicas: readonly HostId[]
  readonly requirements: readonly AckRequirement[]
  /** Whether to wait until the requirements are met, or for all replicas that count towards them. */
  readonly waitsFor: 'quorum' | 'all'
}

/** A row that some replicas may have stored. */
export interface BatchWriteAttempt {
  readonly entry: Entry
  /** Whether the write has met its consistency level. */
  readonly isWritten: boolean
  /** The replicas that failed before that. */
  readonly missed: readonly HostId[]
  readonly epoch: number
}

/** The attempt for each row of a batch; undefined for a row that no replica has stored. */
export type BatchAttempts = readonly (BatchWriteAttempt | undefined)[]

export class BatchSender {
  private readonly deps: BatchSenderDeps
  /** Batches that some replica has not responded to; bounded by the write semaphores. */
  private readonly inFlight = new InFlightMap<number, InFlightBatch>()
  private lastBatchId = 0

  constructor(deps: BatchSenderDeps) {
    this.deps = deps
  }

  send(target: BatchTarget, entries: readonly Entry[], timeoutMs: Millis): Promise<BatchAttempts> {
    return new Promise((resolve) => {
      const id = ++this.lastBatchId
      const batch = new InFlightBatch(this.deps, target, entries, timeoutMs, {
        onDecided: resolve,
        onAllResponded: () => this.inFlight.delete(id),
      })
      this.inFlight.set(id, batch)
      batch.start()
    })
  }

  /** Stops waiting for replicas that have gone down. */
  failDownReplicas(): void {
    for (const batch of this.inFlight.values())
      batch.failReplicas((id) => !this.deps.cluster.isPresent(id))
  }

  /** Records the batches in flight as missed, because their responses will not be handled. */
  close(): void {
    for (const batch of this.inFlight.values()) batch.failReplicas(() => true)
  }
}

interface BatchListener {
  /** Called once, when the clients need not wait any longer. */
  readonly onDecided: (attempts: BatchAttempts) => void
  readonly onAllResponded: () => void
}

class InFlightBatch {
  private readonly deps: BatchSenderDeps
  private readonly target: BatchTarget
  private readonly entries: readonly Entry[]
  private readonly listener: BatchListener
  /** Counts the replicas that have responded, even if they rejected some rows. */
  private readonly tally: AckTally
  /** Bounded by the replicas. */
  private readonly responses = new Map<HostId, BatchResponse>()
  /**
   * The replicas that hold back the decision: those that must respond, and others while the batch
   * is queued for them. Without that, clients would write at the speed of the fastest replicas, and
   * the queues of the others would grow. Bounded by the replicas.
   */
  private readonly blockers = new Set<HostId>()
  private readonly cancelTimer: () => void
  /** Set by the decision. */
  private attempts: BatchAttempts | undefined

  constructor(
    deps: BatchSenderDeps,
    target: BatchTarget,
    entries: readonly Entry[],
    timeoutMs: Millis,
    listener: BatchListener,
  ) {
    this.deps = deps
    this.target = target
    this.entries = entries
    this.listener = listener
    this.tally = new AckTally(target.requirements)
    this.cancelTimer = deps.time.after(timeoutMs, () => this.decide(false))
  }

  start(): void {
    const bytes = countEntryBytes(this.entries) + this.entries.length * ROW_OVERHEAD_BYTES
    const { replicas } = this.target
    for (const id of replicas) if (this.mustRespond(id)) this.blockers.add(id)
    for (const to of replicas) void this.replicate(to, bytes)
  }

  /** Stops waiting for the replicas that match the predicate. */
  failReplicas(hasFailed: (hostId: HostId) => boolean): void {
    for (const id of this.target.replicas)
      if (hasFailed(id)) void this.handleResponse(id, undefined)
  }

  private mustRespond(id: HostId): boolean {
    return (
      id === this.deps.cluster.self || (this.target.waitsFor === 'all' && this.tally.counts(id))
    )
  }

  private async replicate(to: HostId, bytes: number): Promise<void> {
    const { cluster, getWriteSemaphore } = this.deps
    if (!cluster.isPresent(to)) return this.handleResponse(to, undefined)
    const semaphore = getWriteSemaphore(to)
    if (!semaphore.tryAcquire(bytes)) {
      if (!this.tally.counts(to)) return this.handleResponse(to, undefined)
      this.blockers.add(to)
      if (!(await semaphore.acquire(bytes))) return this.handleResponse(to, undefined)
      if (!this.mustRespond(to)) this.blockers.delete(to)
      this.decideIfReady()
    }
    const { record } = this.target
    const request = { epoch: record.epoch, by: cluster.self, to, entries: this.entries }
    try {
      const resending = this.handleResponse(to, await this.sendRequest(request))
      if (resending !== undefined) await resending
    } finally {
      semaphore.release(bytes)
    }
  }

  private async sendRequest(request: WriteBatchRequest): Promise<BatchResponse> {
    const { cluster, transport, plane, time, localReplica, replicaTimeoutMs } = this.deps
    if (request.to === cluster.self) return await localReplica.applyBatch(request)
    const isBackground = !this.tally.counts(request.to)
    const reply = await transport.sendBatch(request, replicaTimeoutMs, isBackground)
    if (reply !== undefined) plane.observeTimestamp(reply.clockTime, time.now())
    return reply?.rejected
  }

  /** @returns a promise if rows are being resent to the replica */
  private handleResponse(from: HostId, rejected: BatchResponse): Promise<void> | undefined {
    if (this.responses.has(from)) return undefined
    this.responses.set(from, rejected)
    if (this.responses.size === this.target.replicas.length) this.listener.onAllResponded()
    if (rejected !== undefined && rejected.size < this.entries.length)
      this.deps.onReplicaAccepted(from)
    if (this.attempts === undefined) {
      if (rejected === undefined) this.tally.reject(from)
      else this.tally.accept(from)
      this.blockers.delete(from)
      this.decideIfReady()
    } else if (rejected === undefined) this.reportMissedRows(from)
    else if (rejected.size > 0) return this.resendRejectedRows(from, rejected)
    return undefined
  }

  private decideIfReady(): void {
    if (this.attempts !== undefined) return
    if (this.tally.isImpossible) this.decide(false)
    // Under another ring record, these replicas may no longer be a quorum.
    else if (this.tally.isMet && this.blockers.size === 0)
      this.decide(this.deps.cluster.record === this.target.record)
  }

  /** @param hasQuorum whether the rows that no replica has rejected count as written */
  private decide(hasQuorum: boolean): void {
    this.cancelTimer()
    const { record, replicas } = this.target
    const missed = this.tally.failedReplicas
    const responses = [...this.responses.values()]
    this.attempts = this.entries.map((entry, i) => {
      let rejections = 0
      for (const rejected of responses) if (rejected?.has(i) === true) rejections++
      if (rejections === replicas.length) return undefined
      return { entry, isWritten: hasQuorum && rejections === 0, missed, epoch: record.epoch }
    })
    this.listener.onDecided(this.attempts)
    for (const hostId of missed) this.reportMissedRows(hostId)
  }

  private reportMissedRows(hostId: HostId): void {
    for (const attempt of this.attempts ?? [])
      if (attempt?.isWritten === true) this.deps.onWriteMissed(hostId, attempt.entry.key)
  }

  /**
   * Resends acknowledged rows as single writes. A replica rejects a batch at once if it lacks the
   * coordinator's ring record, for example, but holds a single write until it has fetched that.
   */
  private async resendRejectedRows(to: HostId, rejected: ReadonlySet<number>): Promise<void> {
    const { cluster, transport, replicaTimeoutMs, onWriteMissed } = this.deps
    const resending = [...rejected].map(async (index) => {
      const attempt = this.attempts?.[index]
      if (attempt?.isWritten !== true) return
      const { entry, epoch } = attempt
      const request = { epoch, by: cluster.self, to, ask: { kind: 'write', entry } } as const
      const reply = await transport.send(request, replicaTimeoutMs, { isBackground: true })
      if (reply?.answer.kind !== 'written') onWriteMissed(to, entry.key)
    })
    await Promise.all(resending)
  }
}
