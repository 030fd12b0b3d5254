/**
 * Simulated clients that read and write rows through random coordinators. Each has one operation in
 * flight at a time, apart from retried writes. `WorkloadGenerator` chooses the operations, and
 * `ClientChecks` checks the responses.
 */
import { assertDefined } from '../../../../src/base/assert.ts'
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import {
  compareHlcTimes,
  isTooFarAhead,
  MIN_HLC_TIME,
  type HlcTime,
} from '../../../../src/features/kv/core/hybrid-clock.ts'
import type { RowOperationOutcome } from '../../../../src/features/kv/core/requests/coordinator.ts'
import type { GetResult, PutResult } from '../../../../src/features/kv/core/requests/key-value.ts'
import { levelWithFence } from '../../../../src/features/kv/core/store/row-fence.ts'
import { decodeRowVersion, type RowTimestamp } from '../../../../src/features/kv/core/version.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { World } from '../../../engine/world.ts'
import {
  ClientChecks,
  type ClientCall,
  type ClientObserver,
  type ClientRequest,
  type ClientWrite,
  type TrackedOperation,
} from '../checkers/client-checks.ts'
import { findDataAgent, type RowCoordinator } from './data-agent.ts'
import { KEYSPACE } from '../keyspace.ts'
import type { ObservedPut } from './observed-data-plane.ts'
import { StoreClient } from './store-client.ts'
import { WorkloadGenerator, type Workload } from './workload.ts'

/** Enforced by the coordinator. */
const OPERATION_TIMEOUT_MS: Millis = 2000
/** A client abandons an operation after this time, because a crashed coordinator never responds. */
export const CLIENT_TIMEOUT_MS: Millis = 3000
/** The delay between the read attempts of `readAll`, and the longest before a write is retried. */
const RETRY_DELAY_MS: Millis = 500
/**
 * The store library retries for seconds where the built-in store fails at once. Its clients start
 * their next operation after this time, so that one unavailable range does not stop the load.
 */
const MAX_STORE_WAIT_MS: Millis = 500
const BURST_ONE_IN = 4
const MAX_BURST_OPERATIONS = 6
const BURST_DURATION_MS: Millis = 20
/** Enough rows for a batch to span ranges that a ring change affects differently. */
const RING_CHANGE_BURST_OPERATIONS = 8

export type OperationKind = 'read' | 'write'

/** The state of one client. */
interface Session {
  /** The highest timestamp that the client has observed. */
  latestSeen: HlcTime
  /** The sequence number of the client's last operation. */
  operationNumber: number
}

/** The first attempt of a write whose outcome is unknown. A retry reuses its timestamp. */
interface FirstAttempt {
  readonly stamp: RowTimestamp
  readonly tracked: TrackedOperation
}

export class SimulatedClients {
  private readonly world: World
  private readonly observer: ClientObserver
  private readonly checks: ClientChecks
  private readonly generator: WorkloadGenerator
  private readonly random: Random
  private load: Workload
  private isStopped = true
  private mayCoordinate: (host: VirtualHost) => boolean = () => true
  /** Sessions with an operation in flight; bounded by the clients. */
  private readonly busySessions = new Set<Session>()
  /** All operations in flight. A retried write may overlap the next operation of its session. */
  private readonly operations = new Set<ClientCall>()

  constructor(world: World, observer: ClientObserver, random: Random, load: Workload) {
    this.world = world
    this.observer = observer
    this.checks = new ClientChecks(observer)
    this.generator = new WorkloadGenerator(load, random)
    this.random = random
    this.load = load
  }

  start(): void {
    this.isStopped = false
    for (let i = 0; i < this.load.clients; i++) this.scheduleNextOperation(createSession())
  }

  stop(): void {
    this.isStopped = true
  }

  /**
   * Starts the stopped clients again, with at least this pause. They then use only the coordinators
   * that the predicate accepts at the time.
   */
  resume(minPause: Millis, mayCoordinate: (host: VirtualHost) => boolean): void {
    this.load = { ...this.load, pause: Math.max(this.load.pause, minPause), mustSucceed: false }
    this.mayCoordinate = mayCoordinate
    this.start()
  }

  /** Whether no operation is in flight. After `stop`, no further write is then acknowledged. */
  get isIdle(): boolean {
    return this.operations.size === 0
  }

  /**
   * Reads every key that a client has written, retrying until it succeeds.
   * @returns the keys not yet read; the set shrinks as reads succeed
   */
  readAll(level: ConsistencyLevel): { readonly unread: ReadonlySet<string> } {
    const unread = new Set(this.observer.history.keys)
    for (const key of unread) this.readUntilSuccess({ key, level }, () => unread.delete(key))
    return { unread }
  }

  /** Sends one request. There is no outcome if the coordinator rejects it or does not respond. */
  sendOnce(
    host: VirtualHost,
    kind: OperationKind,
    { key, level, valueBytes = 0 }: ClientRequest & { readonly valueBytes?: number },
    onOutcome: (outcome: RowOperationOutcome) => void,
  ): void {
    if (kind === 'read') return this.read(createSession(), host, { key, level }, onOutcome)
    const write = { key, level, value: this.generator.createUniqueValue().padEnd(valueBytes, '.') }
    this.write(createSession(), host, write, undefined, onOutcome)
  }

  /**
   * Called when the first node has applied a ring record. Starts a batch at a coordinator that
   * still has the previous one, so that its replicas are at different epochs.
   */
  onRingChanged(epoch: number): void {
    const { random } = this
    if (this.load.burstsAtRingChanges !== true || this.isStopped) return
    const host = this.pickCoordinator(({ node }) => node?.record?.record.epoch === epoch - 1)
    const kind = random.int(4) === 0 ? 'read' : 'write'
    // The node that applied the record is still in that step.
    this.world.after(0, () => {
      if (this.isStopped || host === undefined || !hasRingRecord(host)) return
      for (let i = 0; i < RING_CHANGE_BURST_OPERATIONS; i++) {
        const request = { key: this.generator.drawShortKey(), level: 'QUORUM' } as const
        this.startOperation(createSession(), host, kind, request)
      }
    })
  }

  /** Deletes some rows and overwrites others, without a fencing token. */
  mutateRandomRows(): void {
    for (const key of this.observer.history.keys) {
      const value = this.random.int(2) === 0 ? null : this.generator.createUniqueValue()
      if (this.random.int(4) === 0) continue
      this.write(createSession(), this.pickCoordinator(isMember), { key, level: 'QUORUM', value })
    }
  }

  private scheduleNextOperation(session: Session): void {
    this.world.after(this.random.between(0, 2 * this.load.pause), () => {
      if (this.isStopped) return
      if (!this.busySessions.has(session)) this.startRandomOperation(session)
      this.scheduleNextOperation(session)
    })
  }

  private startRandomOperation(session: Session): void {
    const { random, generator, load } = this
    const host = this.pickCoordinator()
    const key = generator.drawKey()
    const level = generator.drawLevel(session.operationNumber)
    const kind = random.int(2) === 0 ? 'read' : 'write'
    this.startOperation(session, host, kind, { key, level })
    const mayBurst = load.bursts === true && (kind === 'write' || load.mergedReads !== false)
    if (mayBurst && random.int(BURST_ONE_IN) === 0) this.startBurst(host, kind, level)
  }

  /** Starts operations of further clients, at once or while the first one is in flight. */
  private startBurst(
    host: VirtualHost | undefined,
    kind: OperationKind,
    level: ConsistencyLevel,
  ): void {
    const { random } = this
    const count = 1 + random.int(MAX_BURST_OPERATIONS)
    for (let i = 0; i < count; i++) {
      const key = this.generator.drawShortKey()
      const start = (): void => {
        if (this.isStopped || host === undefined || !hasRingRecord(host)) return
        this.startOperation(createSession(), host, kind, { key, level })
      }
      if (random.int(2) === 0) start()
      else this.world.after(random.between(0, BURST_DURATION_MS), start)
    }
  }

  /** Draws a fencing token, and for a write a value, and sends the request. */
  private startOperation(
    session: Session,
    host: VirtualHost | undefined,
    kind: OperationKind,
    { key, level }: ClientRequest,
  ): void {
    const request = { key, level, fence: this.generator.drawFence(key) }
    if (kind === 'read') this.read(session, host, request)
    else this.write(session, host, { ...request, value: this.generator.drawValue() })
  }

  private pickCoordinator(isEligible = hasRingRecord): VirtualHost | undefined {
    const candidates = this.world.live.filter(isEligible).filter(this.mayCoordinate)
    return candidates.length === 0 ? undefined : this.random.pick(candidates)
  }

  private write(
    session: Session,
    host: VirtualHost | undefined,
    wanted: ClientWrite,
    firstAttempt?: FirstAttempt,
    onOutcome?: (outcome: RowOperationOutcome) => void,
  ): void {
    const call = this.createCall(host, wanted)
    if (call === undefined) return
    const write = call.request
    const tracked = firstAttempt?.tracked ?? this.checks.startWrite(call)
    const put: ObservedPut = {
      ...toRowRequest(write),
      value: write.value === null ? null : encodeUtf8(write.value),
      seen: session.latestSeen,
      ...(firstAttempt && { again: firstAttempt.stamp }),
      onAttempt: (stamp) => this.checks.recordWriteAttempt(write, stamp),
    }
    this.runOnCoordinator(session, call, async (coordinator) => {
      const result = await this.sendWrite(coordinator, put)
      // The failure of a retry does not undo the first attempt.
      if (firstAttempt === undefined && isDefiniteFailure(result))
        this.checks.recordRejectedWrite(tracked)
      if (result?.kind !== 'ended') return undefined
      const { outcome, stamp } = result
      if (this.load.mustSucceed === true) this.checks.checkAvailability(call, outcome)
      onOutcome?.(outcome)
      if (outcome.kind === 'written') this.handleWritten(call, tracked, outcome)
      // The store library has no sessions, and no way to repeat a write with its timestamp.
      if (stamp === undefined || coordinator instanceof StoreClient) return outcome
      if (outcome.kind === 'written') session.latestSeen = coordinator.getSessionTimestamp(stamp)
      else if (this.random.int(2) === 0) this.retryWrite(session, write, { stamp, tracked })
      return outcome
    })
  }

  private async sendWrite(to: RowCoordinator, put: ObservedPut): Promise<PutResult | undefined> {
    if (to instanceof StoreClient) return await to.put(put, OPERATION_TIMEOUT_MS)
    if (this.load.batches === true) return (await to.putAll([put], OPERATION_TIMEOUT_MS))[0]
    return this.load.merged === false
      ? await to.put(put, OPERATION_TIMEOUT_MS)
      : await to.putMerged(put, OPERATION_TIMEOUT_MS)
  }

  private sendRead(to: RowCoordinator, request: ClientRequest): Promise<GetResult> {
    return to instanceof StoreClient || this.load.mergedReads === false
      ? to.get(toRowRequest(request), OPERATION_TIMEOUT_MS)
      : to.getMerged(toRowRequest(request), OPERATION_TIMEOUT_MS)
  }

  private handleWritten(
    call: ClientCall<ClientWrite>,
    tracked: TrackedOperation,
    outcome: Extract<RowOperationOutcome, { kind: 'written' }>,
  ): void {
    // A coordinator waits for its own disk only until the deadline.
    const isBeforeDeadline = this.world.now - call.startedAt < OPERATION_TIMEOUT_MS - 1
    if (isBeforeDeadline && !outcome.missed.includes(call.host.hostId))
      this.checks.checkStoredLocally(call, outcome)
    this.checks.completeWrite(call, tracked, outcome)
  }

  /** Retries a write, possibly through another coordinator. */
  private retryWrite(session: Session, write: ClientWrite, firstAttempt: FirstAttempt): void {
    this.observer.count('writes repeated')
    this.world.after(this.random.between(0, RETRY_DELAY_MS), () => {
      if (!this.isStopped) this.write(session, this.pickCoordinator(), write, firstAttempt)
    })
  }

  private read(
    session: Session,
    host: VirtualHost | undefined,
    request: ClientRequest,
    onOutcome?: (outcome: RowOperationOutcome) => void,
  ): void {
    const call = this.createCall(host, request)
    if (call === undefined) return
    const tracked = this.checks.startRead(call)
    this.runOnCoordinator(session, call, async (coordinator) => {
      const result = await this.sendRead(coordinator, call.request)
      if (result.kind !== 'ended') return undefined
      const { outcome } = result
      if (this.load.mustSucceed === true) this.checks.checkAvailability(call, outcome)
      if (outcome.kind === 'row') {
        this.checks.completeRead(call, tracked, outcome.value)
        if (outcome.value !== null) this.observeVersion(session, call.host, outcome.value)
      }
      onOutcome?.(outcome)
      return outcome
    })
  }

  private readUntilSuccess(request: ClientRequest, onSuccess: () => void): void {
    let hasOutcome = false
    const retry = (): void => this.readUntilSuccess(request, onSuccess)
    this.read(createSession(), this.pickCoordinator(isMember), request, (outcome) => {
      hasOutcome = true
      if (outcome.kind === 'row') onSuccess()
      else this.world.after(RETRY_DELAY_MS, retry)
    })
    this.world.after(CLIENT_TIMEOUT_MS, () => {
      if (!hasOutcome) retry()
    })
  }

  /** Advances the session's timestamp. Like coordinators, clients ignore one far in the future. */
  private observeVersion(session: Session, host: VirtualHost, version: Uint8Array): void {
    const { stamp } = assertDefined(decodeRowVersion(version), 'a valid row version')
    if (isTooFarAhead(stamp, host.node?.time(this.world.now) ?? 0)) return
    if (compareHlcTimes(stamp, session.latestSeen) > 0) session.latestSeen = stamp
  }

  /** @returns undefined if there is no running coordinator */
  private createCall<R extends ClientRequest>(
    host: VirtualHost | undefined,
    wanted: R,
  ): ClientCall<R> | undefined {
    const agent = host && findDataAgent(host)
    if (host === undefined || agent === undefined) return undefined
    // The store library has one consistency level, and no fencing tokens.
    const request = this.observer.usesExternalStores
      ? { ...wanted, level: 'QUORUM', fence: undefined }
      : wanted
    return { request, host, agent, startedAt: this.world.now }
  }

  /** The session stays busy until the operation ends or `CLIENT_TIMEOUT_MS` elapses. */
  private runOnCoordinator(
    session: Session,
    call: ClientCall,
    operate: (coordinator: RowCoordinator) => Promise<RowOperationOutcome | undefined>,
  ): void {
    const operationNumber = ++session.operationNumber
    this.busySessions.add(session)
    this.operations.add(call)
    const releaseSession = (): void => {
      if (session.operationNumber === operationNumber) this.busySessions.delete(session)
    }
    const release = (): void => {
      this.operations.delete(call)
      releaseSession()
    }
    if (this.observer.usesExternalStores) this.world.after(MAX_STORE_WAIT_MS, releaseSession)
    this.world.after(CLIENT_TIMEOUT_MS, release)
    const onDone = (outcome: RowOperationOutcome | undefined): void => {
      release()
      if (outcome !== undefined) this.checks.countOutcome(outcome)
    }
    call.agent.coordinate((coordinator) => void operate(coordinator).then(onDone))
  }
}

function createSession(): Session {
  return { latestSeen: MIN_HLC_TIME, operationNumber: 0 }
}

/** Returns what the HTTP API passes to the store for this request. */
function toRowRequest({ key, level, fence }: ClientRequest) {
  const row = { keyspace: KEYSPACE, key: encodeUtf8(key) }
  return fence === undefined ? { ...row, level } : { ...row, level: levelWithFence(level), fence }
}

/** Whether the result guarantees that the write was not applied. */
function isDefiniteFailure(result: PutResult | undefined): boolean {
  if (result?.kind !== 'ended') return true
  return result.outcome.kind === 'failed' && result.outcome.trouble === 'unavailable'
}

/** Whether a node is running and has a ring record, even if it has left the ring since. */
function hasRingRecord({ node }: VirtualHost): boolean {
  return node?.record !== undefined
}

function isMember({ node, hostId }: VirtualHost): boolean {
  return node?.record?.record.members.some((member) => member.hostId === hostId) === true
}
