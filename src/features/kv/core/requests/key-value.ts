/**
 * An agent's key-value service. The `DataPlane` state machine decides which replicas to contact and
 * when enough have responded. This service performs its effects on the network and in the store,
 * and feeds back the results.
 */
import { InFlightMap } from '../../../../base/in-flight-map.js'
import type { Millis, Ticket } from '../../../../base/machine.js'
import { createRowFailure, type ReplicaOperation, type RowOperationOutcome } from './coordinator.js'
import { DataPlane, toClientOutcome } from './data-plane.js'
import type { GetRequest, PlaneEffect, PutRequest, Serial, StartedRequest } from './data-plane.js'
import { isTooFarAhead, MAX_HLC_TIME, type HlcTime } from '../hybrid-clock.js'
import type { VersionedStore } from '../store/versioned-store.js'
import { isWriteAccepted } from './missed-write-tracker.js'
import type { ClusterView } from '../cluster-view.js'
import {
  BATCH_READ_METHOD,
  BATCH_WRITE_METHOD,
  decodeReplicaRequest,
  encodeReplicaReply,
  REPLICA_REQUEST_METHOD,
} from './request-codec.js'
import { getCommandKey } from './request.js'
import type { ReplicaResponse, ReplicaCommand, ReplicaReply } from './request.js'
import { getReplicaPlan } from '../../../../cluster/plan/replica-plan.js'
import {
  decodeRowLocation,
  decodeRowKeyspace,
  encodeRowKey,
  decodeVersionTimestamp,
} from '../row.js'
import { decodeVersionMillis, type RowTimestamp } from '../version.js'
import type { Rpc, Service } from '../../../../base/rpc.js'
import type { StoreReadResult } from './replica.js'
import { DamagedRow, StorageError, type Entry, type Storage } from '../../../../base/storage.js'
import type { NodeCommand } from '../../../../cluster/node.js'
import type { WriteResult } from '../store/write-rules.js'
import { getKeyspaceLabel, type RingRecord } from '../../../../cluster/record/record.js'
import type { HostId } from '../../../../gossip/identity.js'
import { ByteSemaphore } from '../../../../base/byte-semaphore.js'
import { BatchReads, type OverdueRead } from './batch-reads.js'
import { BatchReplica } from './batch-replica.js'
import { BatchSender, type BatchTarget } from './batch-sender.js'
import { BatchWrites } from './batch-writes.js'
import { RequestCoalescer } from './request-coalescer.js'
import { assertDefined } from '../../../../base/assert.js'
import { forEachDeferringErrors } from '../../../../base/for-all.js'
import { isRestorableRemotely } from './datacenter-fencing.js'
import { CorruptRowRepairer } from './corrupt-row-repair.js'
import type { MissedLog } from './missed-log.js'
import { ReplicaTransport } from './replica-transport.js'
import type { Hash } from '../digester.js'
import type { ScheduleTimer, ServiceClock } from '../../../../base/timers.js'

/** Further operations are rejected as busy. */
const MAX_IN_FLIGHT_OPERATIONS = 4096
/** As long as the longest client operation. */
const REPLICA_TIMEOUT_MS: Millis = 30_000
/**
 * For this long after a request the node counts as busy with clients, and background work backs
 * off.
 */
const BUSY_WINDOW_MS: Millis = 500
/**
 * The timeout for fetching a corrupt row from other replicas. It is shorter than the timeout of a
 * client waiting for that row.
 */
const RESTORE_TIMEOUT_MS: Millis = 1500
const HINT_DELIVERY_TIMEOUT_MS: Millis = 5000
/**
 * After this time, or half of their timeout, the rows of a batch are written individually. A single
 * write follows ring changes, and reports which replicas are to blame.
 */
const BATCH_TIMEOUT_MS: Millis = 2000
/**
 * Further writes to the replica wait, and so do their clients. If the replica does not count
 * towards a write's consistency level, it gets a hint instead.
 */
export const MAX_IN_FLIGHT_BYTES_PER_REPLICA = 4 * 1024 * 1024
/** Approximate memory per in-flight write, in addition to its row. */
const WRITE_OVERHEAD_BYTES = 1024
/**
 * How often to recheck requests that are waiting for a newer ring record or for replicas to appear.
 */
const POLL_INTERVAL_MS: Millis = 50
/**
 * A timer that is due within this time stays set when no operation is left. A client that sends one
 * request after another would otherwise set and cancel a timer for each.
 */
const MAX_IDLE_TIMER_MS: Millis = 50
/**
 * For this long after the start, operations that find too few live replicas are retried, because
 * gossip may not have discovered them yet.
 */
const STARTUP_GRACE_MS: Millis = 3000

export interface KeyValueDeps {
  readonly cluster: ClusterView
  readonly storage: Pick<Storage, 'get' | 'recent'>
  readonly store: Pick<
    VersionedStore,
    | 'restoreRow'
    | 'onLostRowOverwritten'
    | 'put'
    | 'putAll'
    | 'replace'
    | 'presentToken'
    | 'mayHaveFencedRows'
    | 'getLatestTimestamp'
  >
  readonly rpc: Pick<Rpc, 'ask'>
  readonly time: ServiceClock
  /** Creates a SHA-256 that is faster than the default one. */
  readonly hash?: () => Hash
  /** Overrides the default data plane, which is built on `cluster`. */
  readonly plane?: DataPlane<ReplyCallback>
  readonly sendCommand: (command: NodeCommand) => void
  /** Records which replicas accepted or missed writes. */
  readonly missedLog: Pick<
    MissedLog,
    'recordMissWhileDown' | 'recordMissWhileUp' | 'onWriteAccepted'
  >
  /**
   * Called for a row that another replica still has, although this replica knows that it was
   * deleted.
   */
  readonly onDeletionDisputed?: (key: Uint8Array) => void
  /** Stores a hint for each row that a replica missed. */
  readonly hints?: { add(hostId: HostId, key: Uint8Array): void }
  readonly warn?: (text: string) => void
  /** Defaults to `STARTUP_GRACE_MS`. */
  readonly startupGraceMs?: Millis
}

export type PutResult =
  | {
      readonly kind: 'ended'
      readonly outcome: RowOperationOutcome
      /** The write's timestamp, if any replica has or may have stored it. */
      readonly stamp?: RowTimestamp
    }
  | { readonly kind: 'too far ahead' }
  | { readonly kind: 'busy' }

export type GetResult =
  { readonly kind: 'ended'; readonly outcome: RowOperationOutcome } | { readonly kind: 'busy' }

/** One replica's response to a direct read of a row. */
export interface ReplicaReadResult {
  readonly hostId: HostId
  /** undefined if the replica did not respond in time. */
  readonly response: ReplicaResponse | undefined
}

/** Receives the encoded reply to another node's request. */
export type ReplyCallback = (reply: Uint8Array) => void

type Effects = readonly PlaneEffect<ReplyCallback>[]
type DoneEffect = EffectOf<'done'>

type CallEffect = EffectOf<'call'>
type WriteEffect = EffectOf<'write'>
type EffectOf<Kind> = Extract<PlaneEffect<ReplyCallback>, { readonly kind: Kind }>

export class KeyValue implements Pick<Service, 'answer'> {
  readonly corruptRows: CorruptRowRepairer
  private readonly deps: KeyValueDeps
  private readonly plane: DataPlane<ReplyCallback>
  private readonly transport: ReplicaTransport
  private readonly batchReads: BatchReads
  private readonly batchWrites: BatchWrites
  private readonly batchSender: BatchSender
  private readonly batchReplica: BatchReplica
  private readonly time: ServiceClock
  /** The completion callback of each in-flight operation; at most `MAX_IN_FLIGHT_OPERATIONS`. */
  private readonly doneCallbacks = new InFlightMap<Serial, (done: DoneEffect) => void>()
  /**
   * The backpressure state of each client write, by operation; bounded by the in-flight operations.
   */
  private readonly backpressure = new InFlightMap<Serial, WriteBackpressure>()
  private readonly timestampRequests: RequestCoalescer
  /** Limits the in-flight write bytes per replica. */
  private readonly writeSemaphores: Map<HostId, ByteSemaphore>
  /** The number of acknowledged writes that replicas have missed, counted once per replica. */
  missedWrites = 0
  private lastRequestAt: Millis = -BUSY_WINDOW_MS
  private readonly startedAt: Millis
  private cancelTimer: () => void = () => undefined
  /** When the timer fires; Infinity if it is not set. */
  private timerAt: Millis = Infinity
  private isTimerUpdateScheduled = false
  private closed = false

  constructor(deps: KeyValueDeps) {
    this.deps = deps
    const { store, cluster, warn = () => undefined, time } = deps
    this.time = time
    this.startedAt = time.now()
    this.writeSemaphores = cluster.untilLeavesRing.createMap()
    this.plane = deps.plane ?? new DataPlane(cluster, { at: (now) => cluster.time(now) })
    this.transport = new ReplicaTransport({ ...deps, answer: (...call) => this.answer(...call) })
    this.timestampRequests = new RequestCoalescer(
      (request) => this.transport.send(request, REPLICA_TIMEOUT_MS),
      time.after,
      cluster.untilLeavesRing,
    )
    this.batchReplica = new BatchReplica({ ...deps, plane: this.plane })
    const batchDeps = {
      ...deps,
      plane: this.plane,
      transport: this.transport,
      localReplica: this.batchReplica,
      replicaTimeoutMs: REPLICA_TIMEOUT_MS,
    }
    this.batchReads = new BatchReads(batchDeps)
    this.batchSender = new BatchSender({
      ...batchDeps,
      getWriteSemaphore: (hostId) => this.getWriteSemaphore(hostId),
      onReplicaAccepted: (hostId) => deps.missedLog.onWriteAccepted(hostId),
      onWriteMissed: (hostId, key) => this.recordMissedWrite(hostId, key),
    })
    this.batchWrites = new BatchWrites({
      ...batchDeps,
      sender: this.batchSender,
      timestampRequests: this.timestampRequests,
    })
    this.corruptRows = new CorruptRowRepairer({
      store,
      warn,
      fetchFromReplicas: (key) => this.fetchCorruptRow(key),
      time: () => Math.max(this.plane.latestTime.millis, cluster.time(time.now())),
    })
    store.restoreRow = (key) => this.corruptRows.restore(key)
    store.onLostRowOverwritten = (key) => this.corruptRows.onOverwritten(key)
  }

  /** This node's datacenter. */
  get dc(): string {
    return this.deps.cluster.dc
  }

  /** Whether a member is up, but runs without this node's kind of store. */
  lacksStore(hostId: HostId): boolean {
    const { cluster } = this.deps
    return (
      cluster.isPresent(hostId) && cluster.storesRows(cluster.self) && !cluster.storesRows(hostId)
    )
  }

  /** The ring record with the current node names, for display. */
  get record(): RingRecord | undefined {
    return this.deps.cluster.namedRecord
  }

  /** Whether this node has recently served clients, as a coordinator or as a replica. */
  get isBusy(): boolean {
    return this.time.now() - this.lastRequestAt < BUSY_WINDOW_MS
  }

  /**
   * Returns the timestamp that a session's writes must follow after it has read `stamp`: `stamp`
   * itself, or the clock's time if `stamp` is too far ahead.
   */
  getSessionTimestamp(stamp: HlcTime): HlcTime {
    const isAhead = isTooFarAhead(stamp, this.deps.cluster.time(this.time.now()))
    return isAhead ? this.clockTime : stamp
  }

  /** The current time of the clock that timestamps writes. */
  get clockTime(): HlcTime {
    return this.plane.readClock(this.time.now())
  }

  /**
   * Writes or deletes a row.
   * @param attemptedEntry the already timestamped write, if replicas may have stored it
   */
  async put(request: PutRequest, timeoutMs: Millis, attemptedEntry?: Entry): Promise<PutResult> {
    if (this.isFull)
      return attemptedEntry === undefined
        ? { kind: 'busy' }
        : this.createOverloadResult(attemptedEntry)
    const now = (this.lastRequestAt = this.time.now())
    const started = this.plane.put(request, now + timeoutMs, now, attemptedEntry)
    if ('kind' in started) return started
    const backpressure = new WriteBackpressure()
    this.backpressure.set(started.operation, backpressure)
    const done = await this.runOperation(started)
    const { outcome } = done
    if (outcome.kind === 'written' && !backpressure.isDrained)
      await backpressure.waitUntilDrained(now + timeoutMs - this.time.now(), this.time.after)
    this.backpressure.delete(started.operation)
    if (this.shouldRetryDuringStartup(outcome, timeoutMs)) {
      await this.time.sleep(POLL_INTERVAL_MS)
      return this.put(request, now + timeoutMs - this.time.now(), done.tried)
    }
    const stamp = done.tried && decodeVersionTimestamp(done.tried.value)
    return { kind: 'ended', outcome: toClientOutcome(done), ...(stamp && { stamp }) }
  }

  /**
   * Like `put`, but merges the write into a batch with concurrent ones if possible. That needs
   * timestamp queries: without them, a batch does not supersede rows from a fast clock.
   */
  putMerged(request: PutRequest, timeoutMs: Millis): Promise<PutResult> {
    return this.plane.canQueryTimestamps
      ? this.putInBatch(request, timeoutMs, 'quorum')
      : this.put(request, timeoutMs)
  }

  /**
   * Writes many rows, in batches if possible and individually otherwise. A batch waits for slow
   * replicas too, so that an import does not outrun them, and can report those that missed rows.
   */
  putAll(puts: readonly PutRequest[], timeoutMs: Millis): Promise<readonly PutResult[]> {
    return Promise.all(puts.map((put) => this.putInBatch(put, timeoutMs, 'all')))
  }

  private async putInBatch(
    request: PutRequest,
    timeoutMs: Millis,
    waitsFor: BatchTarget['waitsFor'],
  ): Promise<PutResult> {
    if (this.closed) return { kind: 'busy' }
    const deadline = (this.lastRequestAt = this.time.now()) + timeoutMs
    const batchTimeoutMs = Math.min(BATCH_TIMEOUT_MS, timeoutMs / 2)
    const attempt = await this.batchWrites.write(request, batchTimeoutMs, waitsFor)
    if (attempt?.isWritten !== true)
      return this.put(request, deadline - this.time.now(), attempt?.entry)
    const { entry, missed, epoch } = attempt
    return {
      kind: 'ended',
      outcome: { kind: 'written', missed, attempts: 1, version: entry.value, epoch },
      stamp: assertDefined(decodeVersionTimestamp(entry.value), 'the timestamp of a write'),
    }
  }

  /**
   * Returns the failure for a write that some replicas may have stored, but that this node is too
   * busy to continue.
   */
  private createOverloadResult({ value }: Entry): PutResult {
    const reason = `${this.deps.cluster.self}: too many operations in flight`
    return {
      kind: 'ended',
      outcome: createRowFailure('refused', this.record?.epoch ?? 0, reason),
      stamp: assertDefined(decodeVersionTimestamp(value), 'the timestamp of a write'),
    }
  }

  async get(request: GetRequest, timeoutMs: Millis): Promise<GetResult> {
    if (this.isFull) return { kind: 'busy' }
    const now = (this.lastRequestAt = this.time.now())
    const { outcome } = await this.runOperation(this.plane.get(request, now + timeoutMs, now))
    if (this.shouldRetryDuringStartup(outcome, timeoutMs)) {
      await this.time.sleep(POLL_INTERVAL_MS)
      return this.get(request, now + timeoutMs - this.time.now())
    }
    return { kind: 'ended', outcome }
  }

  /** Like `get`, but merges the read into a batch with concurrent ones if possible. */
  async getMerged(request: GetRequest, timeoutMs: Millis): Promise<GetResult> {
    if (this.isFull) return { kind: 'busy' }
    const deadline = (this.lastRequestAt = this.time.now()) + timeoutMs
    const outcome = await this.batchReads.read(request, timeoutMs)
    if (outcome === undefined) return this.get(request, deadline - this.time.now())
    if (outcome.kind !== 'overdue') return { kind: 'ended', outcome }
    // The batch keeps waiting, because a read that starts over may not end before the deadline.
    const retry = this.retryOverdueRead(request, outcome, deadline - this.time.now())
    const late = outcome.lateOutcome.then<GetResult>((lateOutcome) =>
      lateOutcome === undefined ? retry : { kind: 'ended', outcome: lateOutcome },
    )
    return Promise.race([retry, late])
  }

  private async retryOverdueRead(
    request: GetRequest,
    { slowReplicas }: OverdueRead,
    timeoutMs: Millis,
  ): Promise<GetResult> {
    if (this.isFull) return { kind: 'busy' }
    const command = { kind: 'read', key: this.plane.getStorageKey(request) } as const
    const read = { level: request.level, command, slowReplicas }
    return { kind: 'ended', outcome: await this.runInternal(read, timeoutMs) }
  }

  /**
   * Reads a row from each replica separately. There is no read repair, which would hide their
   * differences.
   *
   * @returns undefined if the keyspace does not exist
   */
  async readFromEachReplica(
    { keyspace, key }: Pick<PutRequest, 'keyspace' | 'key'>,
    timeoutMs: Millis,
  ): Promise<readonly ReplicaReadResult[] | undefined> {
    const { record, self } = this.deps.cluster
    const keyspaceRecord = record?.keyspaces.find(({ name }) => name === keyspace)
    if (record === undefined || keyspaceRecord === undefined) return undefined
    const storageKey = encodeRowKey(getKeyspaceLabel(keyspaceRecord), key)
    const location = decodeRowLocation(storageKey)
    const replicaSets = (location && getReplicaPlan(record, location)?.writes) ?? []
    const replicaIds = new Set(replicaSets.flatMap(({ members }) => members.map(({ id }) => id)))
    const request = {
      epoch: record.epoch,
      by: self,
      ask: { kind: 'read', key: storageKey },
    } as const
    return Promise.all(
      [...replicaIds].map(async (to) => {
        const isUp = this.deps.cluster.isPresent(to)
        const reply = isUp ? await this.transport.send({ ...request, to }, timeoutMs) : undefined
        return { hostId: to, response: reply?.answer }
      }),
    )
  }

  /**
   * Delivers a row to a replica that missed a write of it.
   * @returns whether the hint can be deleted
   */
  async deliverHintedRow(hostId: HostId, key: Uint8Array): Promise<boolean> {
    if (this.isFull) return false
    const read = { level: 'QUORUM', command: { kind: 'read', key }, hintedReplica: hostId } as const
    return isHintResolved(await this.runInternal(read, HINT_DELIVERY_TIMEOUT_MS))
  }

  /** Handles a replica request from a coordinator on this or another node. */
  answer(method: string, body: Uint8Array): Promise<Uint8Array> {
    if (method === BATCH_READ_METHOD || method === BATCH_WRITE_METHOD) {
      this.lastRequestAt = this.time.now()
      return method === BATCH_READ_METHOD
        ? this.batchReplica.handleReadRequest(body)
        : this.batchReplica.handleWriteRequest(body)
    }
    const request = method === REPLICA_REQUEST_METHOD ? decodeReplicaRequest(body) : undefined
    if (request === undefined)
      return (
        this.transport.handleRequest(method, body) ??
        Promise.reject(new Error(`malformed ${method} request`))
      )
    const now = (this.lastRequestAt = this.time.now())
    const reply =
      request.ask.kind === 'moment' ? this.batchReplica.answerTimestampQuery(request) : undefined
    if (reply !== undefined) return Promise.resolve(encodeReplicaReply(reply))
    return new Promise((resolve) =>
      this.performEffects(this.plane.handleRequest(resolve, request, now)),
    )
  }

  /** Advances waiting requests. Call it when the ring record may have changed. */
  tick(): void {
    if (this.closed) return
    this.batchSender.failDownReplicas()
    this.performEffects(this.plane.tick(this.time.now()))
  }

  close(): void {
    this.closed = true
    this.batchSender.close()
    this.cancelTimer()
  }

  /**
   * Whether to retry an operation that found too few live replicas, because this agent has just
   * started and may not have discovered them yet.
   */
  private shouldRetryDuringStartup(outcome: RowOperationOutcome, timeoutMs: Millis): boolean {
    const isUnavailable = outcome.kind === 'failed' && outcome.trouble === 'unavailable'
    return (
      isUnavailable &&
      timeoutMs > POLL_INTERVAL_MS &&
      this.time.now() - this.startedAt < (this.deps.startupGraceMs ?? STARTUP_GRACE_MS)
    )
  }

  private get isFull(): boolean {
    return this.closed || this.plane.operationCount >= MAX_IN_FLIGHT_OPERATIONS
  }

  /** Runs a single operation, without the further steps of a client's request. */
  private async runInternal(
    operation: ReplicaOperation,
    timeoutMs: Millis,
  ): Promise<RowOperationOutcome> {
    const now = this.time.now()
    const started = this.plane.startInternal(operation, now + timeoutMs, now)
    return (await this.runOperation(started)).outcome
  }

  private runOperation({
    operation,
    effects,
  }: StartedRequest<PlaneEffect<ReplyCallback>>): Promise<DoneEffect> {
    return new Promise((resolve) => {
      this.doneCallbacks.set(operation, resolve)
      this.performEffects(effects)
    })
  }

  /** Performs the data plane's effects. Feeding back their results may cause further effects. */
  private performEffects(effects: Effects): void {
    try {
      forEachDeferringErrors(effects, (effect) => this.perform(effect))
    } finally {
      this.scheduleTimerUpdate()
    }
  }

  private perform(effect: PlaneEffect<ReplyCallback>): void {
    switch (effect.kind) {
      case 'call':
        this.performCall(effect)
        break
      case 'reply':
        effect.to(encodeReplicaReply(effect.reply))
        break
      case 'write':
        this.write(effect)
        break
      case 'read': {
        const value = this.deps.storage.recent?.(effect.key)
        if (value === undefined) void this.read(effect.ticket, effect.key)
        else this.performEffects(this.plane.handleReadResult(effect.ticket, value, this.time.now()))
        break
      }
      case 'bid':
        void this.presentToken(effect)
        break
      case 'moment':
        this.reportLatestTimestamp(effect.ticket)
        break
      case 'behind':
        this.deps.sendCommand(effect)
        break
      case 'missed':
        this.recordMissedWrite(effect.by, effect.key)
        break
      case 'done':
        this.doneCallbacks.get(effect.operation)?.(effect)
        this.doneCallbacks.delete(effect.operation)
    }
  }

  /** Records that a replica missed an acknowledged write, and stores a hint. */
  private recordMissedWrite(hostId: HostId, key: Uint8Array): void {
    const { cluster, missedLog, hints } = this.deps
    this.missedWrites++
    const keyspace = decodeRowKeyspace(key) ?? ''
    if (cluster.isPresent(hostId)) missedLog.recordMissWhileUp(hostId, keyspace)
    else missedLog.recordMissWhileDown(hostId, keyspace)
    hints?.add(hostId, key)
  }

  /** Records whether a replica accepted a write, and stores a hint if it did not. */
  private recordWriteResult(
    hostId: HostId,
    key: Uint8Array,
    response: ReplicaResponse | undefined,
  ): void {
    const accepted = isWriteAccepted(response)
    // During shutdown the store and connections are closed, so failures say nothing about the
    // replica.
    if (accepted === undefined || this.closed) return
    const { missedLog, hints } = this.deps
    if (accepted) return missedLog.onWriteAccepted(hostId)
    missedLog.recordMissWhileDown(hostId, decodeRowKeyspace(key) ?? '')
    hints?.add(hostId, key)
  }

  private getWriteSemaphore(to: HostId): ByteSemaphore {
    const existing = this.writeSemaphores.get(to)
    if (existing !== undefined) return existing
    const semaphore = new ByteSemaphore(MAX_IN_FLIGHT_BYTES_PER_REPLICA, this.time.after)
    this.writeSemaphores.set(to, semaphore)
    return semaphore
  }

  /**
   * Reports the store's latest timestamp to the data plane. This is synchronous except on first
   * use.
   */
  private reportLatestTimestamp(ticket: Ticket): void {
    const report = (latest: HlcTime): void =>
      this.performEffects(this.plane.handleLatestTimestamp(ticket, latest, this.time.now()))
    const latest = this.deps.store.getLatestTimestamp()
    if (latest instanceof Promise) void latest.then(report, () => report(MAX_HLC_TIME))
    else report(latest)
  }

  private performCall(effect: CallEffect): void {
    const { to, request, operation } = effect
    if (request.ask.kind === 'moment') {
      void this.timestampRequests.request(request).then((reply) => this.handleReply(effect, reply))
      return
    }
    const backpressure = this.backpressure.get(operation)
    const bytes = estimateWriteMemory(request.ask)
    const semaphore = bytes === 0 ? undefined : this.getWriteSemaphore(to)
    const send = (): void => {
      void this.transport.send(request, REPLICA_TIMEOUT_MS, effect).then((reply) => {
        semaphore?.release(bytes)
        this.handleReply(effect, reply)
      })
    }
    if (semaphore === undefined || semaphore.tryAcquire(bytes)) return send()
    if (effect.isBackground === true) return this.skipCall(effect)
    backpressure?.begin()
    void semaphore.acquire(bytes).then((acquired) => {
      backpressure?.end()
      if (acquired) send()
      // Waiting for capacity timed out, so the replica misses the write.
      else this.handleReply(effect, undefined)
    })
  }

  /** Stores a hint instead of sending a write to a replica whose queue is full. */
  private skipCall({ call, to, request }: CallEffect): void {
    this.deps.hints?.add(to, getCommandKey(request.ask))
    this.performEffects(this.plane.handleCallFailure(call, this.time.now()))
  }

  /** @param reply undefined if no reply arrived */
  private handleReply(
    { call, to, request: { ask } }: CallEffect,
    reply: ReplicaReply | undefined,
  ): void {
    const { plane } = this
    const now = this.time.now()
    this.performEffects(
      reply === undefined
        ? plane.handleCallFailure(call, now)
        : plane.handleReply(call, reply, now),
    )
    if (ask.kind === 'write') this.recordWriteResult(to, ask.entry.key, reply?.answer)
  }

  private write(effect: WriteEffect): void {
    const { ticket, entry, origin, operation = 0 } = effect
    const backpressure = this.backpressure.get(operation)
    backpressure?.begin()
    /** @param result undefined if the store failed */
    const complete = (result: WriteResult | undefined, reason?: string): void => {
      this.performEffects(
        this.plane.handleWriteResult(ticket, result !== undefined, this.time.now(), reason, result),
      )
      backpressure?.end()
      this.recordWriteResult(this.deps.cluster.self, entry.key, result)
      if (result?.kind === 'gone') this.deps.onDeletionDisputed?.(entry.key)
    }
    const failed = (error: unknown): void =>
      complete(undefined, isDiskFull(error) ? 'disk is full' : undefined)
    void this.deps.store
      .put(entry, origin)
      .then(complete, (error: unknown) =>
        this.replaceCorruptRow(effect, error).then(complete, failed),
      )
  }

  /**
   * Overwrites a corrupt row with a write that is known to be newer.
   * @throws the original error otherwise
   */
  private async replaceCorruptRow(effect: WriteEffect, error: unknown): Promise<WriteResult> {
    const { entry } = effect
    const { store } = this.deps
    if (!(error instanceof DamagedRow) || !this.corruptRows.isNewerThanCorruption(entry))
      throw error
    // The corrupt row may have had a fencing token, in which case a newer timestamp does not
    // decide.
    if (await store.mayHaveFencedRows()) throw error
    // The corrupt row may also have had a timestamp from a fast clock, which would hide this write
    // on replicas that are now down.
    const { millis } = this.plane.canQueryTimestamps
      ? await store.getLatestTimestamp()
      : MAX_HLC_TIME
    if (
      millis < MAX_HLC_TIME.millis &&
      millis > decodeVersionMillis(entry.value) + REPLICA_TIMEOUT_MS
    )
      throw error
    const result = await store.replace(entry.key, entry.value, effect.origin)
    if (result.kind === 'written') this.corruptRows.onOverwritten(entry.key)
    return result
  }

  private async presentToken({ ticket, key, bid }: EffectOf<'bid'>): Promise<void> {
    const failed = (error: unknown): StoreReadResult =>
      error instanceof DamagedRow && this.corruptRows.isLost(key) ? 'damaged' : toReadFailure(error)
    const existing = await this.deps.store.presentToken(key, bid).catch(failed)
    this.performEffects(this.plane.handleReadResult(ticket, existing, this.time.now()))
  }

  private async read(ticket: Ticket, key: Uint8Array): Promise<void> {
    let value = await this.readLocal(key)
    // Do not wait for a restore that is already running: replicas on which the same row is corrupt
    // would deadlock.
    if (value === 'damaged' && !this.corruptRows.isRestoring(key)) {
      const restoreResult = await this.corruptRows.restore(key).catch(() => 'lost')
      if (restoreResult === 'restored') value = await this.readLocal(key)
    }
    this.performEffects(this.plane.handleReadResult(ticket, value, this.time.now()))
  }

  private readLocal(key: Uint8Array): Promise<StoreReadResult> {
    return this.deps.storage.get(key).then(
      (found) => found ?? null,
      (error: unknown) => (error instanceof DamagedRow ? 'damaged' : toReadFailure(error)),
    )
  }

  /**
   * Reads a row that is corrupt here from the other replicas. If this datacenter has lost a fenced
   * row, the other datacenters restore it: a former lock holder could otherwise overwrite it.
   */
  private async fetchCorruptRow(key: Uint8Array): Promise<RowOperationOutcome> {
    const until = this.time.now() + RESTORE_TIMEOUT_MS
    const read = {
      level: 'QUORUM',
      command: { kind: 'read', key },
      restoresLocalRow: true,
    } as const
    const first = await this.runInternal(read, RESTORE_TIMEOUT_MS)
    const isLost = first.kind === 'failed' && first.trouble === 'lost'
    if (!isLost || !(await this.deps.store.mayHaveFencedRows())) return first
    const second = await this.runInternal(
      { ...read, globalQuorumOnly: true },
      until - this.time.now(),
    )
    if (second.kind !== 'row') return second
    return isRestorableRemotely(second.value) ? second : first
  }

  /** Updates the timer at most once per event-loop tick, because that scans all operations. */
  private scheduleTimerUpdate(): void {
    if (this.isTimerUpdateScheduled) return
    this.isTimerUpdateScheduled = true
    this.time.after(0, () => this.updateTimer())
  }

  private updateTimer(): void {
    this.isTimerUpdateScheduled = false
    const { plane, time } = this
    const now = time.now()
    const at = Math.min(plane.wakeAt, plane.hasHeldRequests ? now + POLL_INTERVAL_MS : Infinity)
    // Keep an earlier timer. Firing early is harmless, and most operations finish long before their
    // deadline.
    const isSoonEnough =
      at < Infinity ? this.timerAt <= at : this.timerAt <= now + MAX_IDLE_TIMER_MS
    if (this.closed || isSoonEnough) return
    this.cancelTimer()
    this.timerAt = at
    if (at === Infinity) return
    this.cancelTimer = time.after(Math.max(1, at - now), () => {
      this.timerAt = Infinity
      this.tick()
    })
  }
}

/**
 * Delays a write's response until the row is on the local disk and has been sent to all other
 * replicas. Otherwise clients would write at the speed of the fastest replicas, and the queues of
 * the others would grow.
 */
class WriteBackpressure {
  private pending = 0
  private wake = (): void => undefined

  get isDrained(): boolean {
    return this.pending === 0
  }

  begin(): void {
    this.pending++
  }

  end(): void {
    if (--this.pending === 0) this.wake()
  }

  /**
   * Resolves when nothing is pending, or after the timeout. Call it at most once, and only while
   * work is pending.
   */
  waitUntilDrained(millis: Millis, after: ScheduleTimer): Promise<void> {
    return new Promise((resolve) => {
      const cancelTimer = after(millis, resolve)
      this.wake = () => {
        cancelTimer()
        resolve()
      }
    })
  }
}

/** Returns the approximate memory of an in-flight write; 0 for other commands. */
function estimateWriteMemory(command: ReplicaCommand): number {
  return command.kind === 'write'
    ? command.entry.value.length + command.entry.key.length + WRITE_OVERHEAD_BYTES
    : 0
}

/**
 * Whether a hinted replica no longer needs the row: it was delivered, or the keyspace was dropped.
 */
function isHintResolved(outcome: RowOperationOutcome): boolean {
  if (outcome.kind !== 'failed') return true
  return outcome.trouble === 'no keyspace' && outcome.epoch > 0
}

function isDiskFull(error: unknown): boolean {
  return error instanceof StorageError && error.trouble === 'full'
}

/** Maps a store error to the failure value that the replica state machine expects. */
function toReadFailure(error: unknown): 'full' | undefined {
  return isDiskFull(error) ? 'full' : undefined
}
