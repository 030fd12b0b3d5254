/**
 * Simulated clients that read and write rows through random coordinators. Each has one operation in
 * flight at a time, and every response is recorded and checked.
 */
import { assertDefined } from '../../src/base/assert.js'
import type { Millis } from '../../src/base/machine.js'
import type { Random } from '../../src/base/random.js'
import { encodeUtf8 } from '../../src/base/utf8.js'
import { levelWithFence } from '../../src/features/kv/core/store/row-fence.js'
import type { ConsistencyLevel } from '../../src/base/consistency-level.js'
import type { KeyValue, PutResult } from '../../src/features/kv/core/requests/key-value.js'
import { MIN_DIGESTED_VERSION_BYTES } from '../../src/features/kv/core/requests/digest-reads.js'
import type {
  RowErrorCode,
  RowOperationOutcome,
} from '../../src/features/kv/core/requests/coordinator.js'
import {
  compareHlcTimes,
  isTooFarAhead,
  MIN_HLC_TIME,
  type HlcTime,
} from '../../src/features/kv/core/hybrid-clock.js'
import { includesReplica, getReplicaPlan } from '../../src/cluster/plan/replica-plan.js'
import { getKeyspaceLabel } from '../../src/cluster/record/record.js'
import {
  decodeRowEntry,
  encodeRowEntry,
  encodeRowKey,
  decodeRowLocation,
} from '../../src/features/kv/core/row.js'
import {
  decodeRowVersion,
  type Fence,
  type RowTimestamp,
} from '../../src/features/kv/core/version.js'
import type { Exemptions } from '../checks/exemptions.js'
import { getPromisedLevel, GLOBAL_QUORUM_LEVELS } from '../checks/quorums.js'
import type { VirtualHost } from '../host.js'
import type { World } from '../world.js'
import type { CoordinatorInfo, ReadLowerBound, ClientHistory } from './history.js'
import { DataNode } from './data-node.js'
import { decodeClientValue, KEYSPACE } from './keyspace.js'
import type { RingCheckName, RingCount } from './ring-counts.js'
import type { RowStore } from './row-store.js'
import { getWatermarkTime } from '../../src/features/kv/core/store/write-rules.js'
import type { FencingOrderCheck } from './fencing-order.js'
import type { OperationHistory, RecordedOperation } from './operation-history.js'
import type { ObservedPut } from './observed-data-plane.js'

export interface Workload {
  readonly clients: number
  readonly keys: number
  /** The mean pause of a client between two operations. */
  readonly pause: Millis
  /** One in this many writes is a deletion. */
  readonly deletions?: number
  /** Whether most operations are at ONE. */
  readonly atOne?: boolean
  /** Whether rows are written through the batch API, as in an import. */
  readonly batches?: boolean
  /** False to skip the batcher, which merges the concurrent writes of HTTP clients. */
  readonly merged?: boolean
  /** The same for reads. */
  readonly mergedReads?: boolean
  /** False to write no values that are long enough for digest reads. */
  readonly longValues?: boolean
  /**
   * Whether some writes and merged reads come with others at the same coordinator and level.
   * Independent clients almost never share a batch.
   */
  readonly bursts?: boolean
  /**
   * Whether half of the keys are protected by a lock, whose fencing token most of their reads and
   * writes carry.
   */
  readonly fencing?: boolean
  /** Whether one in eight operations uses a key that is too long for the engine. */
  readonly longKeys?: boolean
  /**
   * Whether the only fault is one disk or the long keys. All unaffected operations must then
   * succeed.
   */
  readonly mustSucceed?: boolean
}

/** Receives the counts and violations that the clients observe. */
export interface ClientObserver {
  count(description: string): void
  reportViolation(check: RingCheckName, host: VirtualHost, description: string): void
  readonly exemptions: Exemptions
  readonly operations: OperationHistory
  /** Whether this coordinator's responses are subject to the consistency checks. */
  checkAuthoritative(host: VirtualHost): boolean
  getRowStore(hostId: string): RowStore
  readonly usesExternalStores: boolean
  /** Called when a write is acknowledged by the replicas of the given epoch. */
  onWriteAcknowledged(host: VirtualHost, key: string, version: Uint8Array, epoch: number): void
}

/** Enforced by the coordinator. */
const OPERATION_TIMEOUT_MS: Millis = 2000
/** A client abandons an operation after this time, because a crashed coordinator never responds. */
const CLIENT_TIMEOUT_MS: Millis = 3000
/**
 * The delay between read attempts at the end of a run, and the longest delay before a write is
 * retried.
 */
const RETRY_DELAY_MS: Millis = 500
const MAX_BURST_OPERATIONS = 6
const BURST_DURATION_MS: Millis = 20
/** The consistency levels to draw from: mostly quorums, because the others guarantee little. */
const WEIGHTED_LEVELS: readonly ConsistencyLevel[] = [
  'QUORUM',
  'QUORUM',
  'QUORUM',
  'QUORUM',
  'ONE',
  'TWO',
  'ALL',
  'LOCAL_QUORUM',
  'EACH_QUORUM',
]

const COUNT_BY_ERROR_CODE: Partial<Record<RowErrorCode, RingCount>> = {
  guarded: 'operations fenced',
  unavailable: 'operations unavailable',
  refused: 'operations rejected',
  timeout: 'operations timed out',
}

const LOCK_NAME = 'till'
/** The length of a key that is too long for some engines. */
const LONG_KEY_LENGTH = 80
const LONG_VALUE_ONE_IN = 3

interface Session {
  /** The highest timestamp that the client has observed. */
  latestSeen: HlcTime
  /** The sequence number of the last operation, which is in flight while `busy`. */
  operationNumber: number
  busy: boolean
}

/** A write, including the state of its first attempt if it is a retry. */
interface PendingWrite {
  readonly text: string | null
  readonly fence?: Fence | undefined
  /** Set if the write is retried because its outcome is unknown. */
  readonly firstAttempt?: {
    readonly stamp: RowTimestamp
    readonly lowerBound: ReadLowerBound
    readonly operation: RecordedOperation
  }
}

interface ReadOptions {
  readonly fence?: Fence | undefined
  readonly onOutcome?: (outcome: RowOperationOutcome) => void
}

export class SimulatedClients {
  private readonly world: World
  private readonly history: ClientHistory
  private readonly tokenOrder: FencingOrderCheck
  private readonly observer: ClientObserver
  private readonly random: Random
  private load: Workload
  private values = 0
  /** The fencing token of the latest lock holder. */
  private token = 1
  private stopped = false
  private mayCoordinate: (host: VirtualHost) => boolean = () => true
  /** Sessions with an operation in flight; bounded by the clients. */
  private readonly busySessions = new Set<Session>()

  constructor(
    world: World,
    history: ClientHistory,
    observer: ClientObserver,
    random: Random,
    load: Workload,
  ) {
    this.world = world
    this.history = history
    this.tokenOrder = history.tokenOrder
    this.observer = observer
    this.random = random
    this.load = load
  }

  start(): void {
    for (let i = 0; i < this.load.clients; i++) this.scheduleNextOperation(newSession())
  }

  /**
   * Starts the stopped clients again, with at least this pause. They then use only the coordinators
   * that the predicate accepts at the time.
   */
  resume(minPause: Millis, mayCoordinate: (host: VirtualHost) => boolean): void {
    this.load = { ...this.load, pause: Math.max(this.load.pause, minPause), mustSucceed: false }
    this.mayCoordinate = mayCoordinate
    this.stopped = false
    this.start()
  }

  stop(): void {
    this.stopped = true
  }

  /**
   * Whether no operation is in flight. If so after `stop`, no further write will be acknowledged.
   */
  get isIdle(): boolean {
    return this.busySessions.size === 0
  }

  /**
   * Reads every key that a client has written, retrying until it succeeds.
   * @returns the keys not yet read; the set shrinks as reads succeed
   */
  readAll(level: ConsistencyLevel): { readonly unread: ReadonlySet<string> } {
    const unread = new Set(this.history.keys)
    for (const key of unread) this.readUntilSuccess(key, level, unread)
    return { unread }
  }

  /** Deletes some rows and overwrites others, without a fencing token. */
  mutateRandomRows(): void {
    for (const key of this.history.keys) {
      const text = this.random.int(2) === 0 ? null : this.nextValue()
      if (this.random.int(4) > 0)
        this.put(newSession(), key, 'QUORUM', this.pickCoordinator(isMember), { text })
    }
  }

  /** Returns a value that no client has written before. */
  private nextValue(): string {
    const value = `v${++this.values}`
    const isLong = this.load.longValues !== false && this.values % LONG_VALUE_ONE_IN === 0
    return isLong ? value.padEnd(MIN_DIGESTED_VERSION_BYTES, '.') : value
  }

  private readUntilSuccess(key: string, level: ConsistencyLevel, unread: Set<string>): void {
    let hasEnded = false
    const again = (): void => this.readUntilSuccess(key, level, unread)
    const onOutcome = (outcome: RowOperationOutcome): void => {
      hasEnded = true
      if (outcome.kind === 'row') unread.delete(key)
      else this.world.after(RETRY_DELAY_MS, again)
    }
    this.read(newSession(), key, level, this.pickCoordinator(isMember), { onOutcome })
    this.world.after(CLIENT_TIMEOUT_MS, () => {
      if (!hasEnded) again()
    })
  }

  private scheduleNextOperation(session: Session): void {
    const { random, load, world } = this
    world.after(random.between(0, 2 * load.pause), () => {
      if (this.stopped) return
      if (!session.busy) this.runRandomOperation(session)
      this.scheduleNextOperation(session)
    })
  }

  private runRandomOperation(session: Session): void {
    const { random } = this
    const host = this.pickCoordinator()
    const name = `k${random.int(this.load.keys)}`
    const isLong = this.load.longKeys === true && random.int(8) === 0
    const key = isLong ? name.padEnd(LONG_KEY_LENGTH, '-') : name
    const drawn =
      this.load.atOne === true && random.int(4) > 0 ? 'ONE' : random.pick(WEIGHTED_LEVELS)
    const level = drawn === 'ONE' && session.operationNumber % 4 === 0 ? 'LOCAL_ONE' : drawn
    const isRead = random.int(2) === 0
    const fence = this.drawFence(key)
    if (isRead) this.read(session, key, level, host, { fence })
    else this.write(session, key, level, host, fence)
    const mayBurst = this.load.bursts === true && (!isRead || this.load.mergedReads !== false)
    if (mayBurst && random.int(4) === 0) this.startBurst(isRead, level, host)
  }

  /** Starts operations of further clients, at once or while the first one is in flight. */
  private startBurst(
    isRead: boolean,
    level: ConsistencyLevel,
    host: VirtualHost | undefined,
  ): void {
    const { random, load, world } = this
    for (let left = 1 + random.int(MAX_BURST_OPERATIONS); left > 0; left--) {
      const key = `k${random.int(load.keys)}`
      const start = (): void => {
        if (this.stopped || host === undefined) return
        if (!world.live.includes(host) || !hasRingRecord(host)) return
        const fence = this.drawFence(key)
        if (isRead) this.read(newSession(), key, level, host, { fence })
        else this.write(newSession(), key, level, host, fence)
      }
      if (random.int(2) === 0) start()
      else world.after(random.between(0, BURST_DURATION_MS), start)
    }
  }

  /**
   * Draws the fencing token for an operation. Some are stale, to model holders that are unaware of
   * having lost the lock.
   */
  private drawFence(key: string): Fence | undefined {
    const { random, load } = this
    if (load.fencing !== true || Number(key.slice(1)) % 2 === 1 || random.int(8) === 0)
      return undefined
    if (random.int(12) === 0) this.token++
    return { lock: LOCK_NAME, token: Math.max(1, this.token - random.pick([0, 0, 0, 1, 2])) }
  }

  private pickCoordinator(isEligible = hasRingRecord): VirtualHost | undefined {
    const ready = this.world.live.filter(isEligible).filter(this.mayCoordinate)
    return ready.length === 0 ? undefined : this.random.pick(ready)
  }

  private write(
    session: Session,
    key: string,
    requestedLevel: ConsistencyLevel,
    host: VirtualHost | undefined,
    fence: Fence | undefined,
  ): void {
    const text = this.random.int(this.load.deletions ?? 8) === 0 ? null : this.nextValue()
    this.put(session, key, requestedLevel, host, { text, fence })
  }

  private put(
    session: Session,
    key: string,
    requestedLevel: ConsistencyLevel,
    host: VirtualHost | undefined,
    write: PendingWrite,
  ): void {
    const { text, fence, firstAttempt } = write
    const value = text === null ? null : encodeUtf8(text)
    const level = getPromisedLevel(requestedLevel, fence !== undefined)
    const row = { keyspace: KEYSPACE, key: encodeUtf8(key), value }
    const again = firstAttempt && { again: firstAttempt.stamp }
    const options = toRequestOptions(requestedLevel, fence)
    const request = { ...row, ...options, seen: session.latestSeen, ...again }
    const guard = fence && { ...fence, own: true, free: value === null }
    const { node } = host ?? {}
    if (host === undefined || !(node instanceof DataNode)) return
    const lowerBound =
      firstAttempt?.lowerBound ??
      this.history.getLowerBound(key, level, describeCoordinator(host, node))
    const startedAt = this.world.now
    const { operations } = this.observer
    const requestLevel = { level, dc: host.dc }
    const operation = firstAttempt?.operation ?? operations.startWrite(key, text, requestLevel)
    const versionOf = (stamp: RowTimestamp): Uint8Array =>
      encodeRowEntry({ ...row, stamp, ...(guard && { guard }) }).value
    const onAttempt = (stamp: RowTimestamp): void => {
      this.history.recordAttempt(key, versionOf(stamp))
      this.tokenOrder.recordAttempt(key, text, fence)
    }
    this.runOperation(host, node, session, async (keyValue) => {
      const observed: ObservedPut = { ...request, onAttempt }
      const result = await this.sendWrite(keyValue, observed)
      if (firstAttempt === undefined && isDefiniteFailure(result)) operations.rejectWrite(operation)
      if (result?.kind !== 'ended') return undefined
      const { outcome, stamp } = result
      this.checkAvailability(host, key, level, outcome, startedAt)
      if (stamp === undefined) return outcome
      if (outcome.kind !== 'written') {
        if (this.random.int(2) === 0)
          this.retryWrite(session, key, requestedLevel, {
            text,
            fence,
            firstAttempt: { stamp, lowerBound, operation },
          })
        return outcome
      }
      const mustBeOnLocalDisk =
        !outcome.missed.includes(host.hostId) &&
        this.world.now - startedAt < OPERATION_TIMEOUT_MS - 1
      if (mustBeOnLocalDisk) this.checkOwnDisk(host, node, key, outcome.version)
      session.latestSeen = keyValue.getSessionTimestamp(stamp)
      if (!this.observer.checkAuthoritative(host)) return outcome
      const { version, epoch } = outcome
      if (fence !== undefined) this.tokenOrder.recordResult(fence, key, text)
      const hidden = this.history.checkNotShadowed(key, lowerBound, version)
      if (hidden !== undefined) this.observer.reportViolation('ahead', host, hidden)
      this.history.recordAck(key, level, describeCoordinator(host, node), version)
      operations.acknowledgeWrite(operation, requestLevel)
      operation.version = version
      this.observer.onWriteAcknowledged(host, key, version, epoch)
      return outcome
    })
  }

  private async sendWrite(keyValue: KeyValue, put: ObservedPut): Promise<PutResult | undefined> {
    if (this.load.batches === true) return (await keyValue.putAll([put], OPERATION_TIMEOUT_MS))[0]
    return this.load.merged !== false
      ? await keyValue.putMerged(put, OPERATION_TIMEOUT_MS)
      : await keyValue.put(put, OPERATION_TIMEOUT_MS)
  }

  /** Checks that a hung disk or an oversized key does not make unrelated operations fail. */
  private checkAvailability(
    host: VirtualHost,
    key: string,
    level: ConsistencyLevel,
    outcome: RowOperationOutcome,
    startedAt: Millis,
  ): void {
    if (this.load.mustSucceed !== true || outcome.kind !== 'failed') return
    const { trouble, said } = outcome
    const { exemptions } = this.observer
    const isNeeded =
      level === 'ALL' || this.observer.getRowStore(host.hostId).hangsUntil > startedAt
    if (
      trouble === 'guarded' ||
      (key.length === LONG_KEY_LENGTH && exemptions.allow('a key is too long for some engines')) ||
      (isNeeded && exemptions.allow('an operation needs a hung disk'))
    )
      return
    this.observer.reportViolation(
      'served',
      host,
      `fails with ${key} at ${level}: ${[trouble, ...said].join(', ')}`,
    )
  }

  /** Retries a write, possibly through another coordinator. */
  private retryWrite(
    session: Session,
    key: string,
    level: ConsistencyLevel,
    write: PendingWrite,
  ): void {
    this.observer.count('writes repeated')
    this.world.after(this.random.between(0, RETRY_DELAY_MS), () => {
      if (!this.stopped) this.put(session, key, level, this.pickCoordinator(), write)
    })
  }

  /**
   * Checks that a coordinator that is also a replica has stored a write that it acknowledges before
   * the deadline.
   */
  private checkOwnDisk(host: VirtualHost, node: DataNode, key: string, version: Uint8Array): void {
    const record = node.record?.record
    const keyspace = record?.keyspaces.find(({ name }) => name === KEYSPACE)
    if (record === undefined || keyspace === undefined || this.observer.usesExternalStores) return
    const stored = encodeRowKey(getKeyspaceLabel(keyspace), encodeUtf8(key))
    const [replicaSet, moving] =
      getReplicaPlan(record, assertDefined(decodeRowLocation(stored), 'a place'))?.writes ?? []
    if (
      replicaSet === undefined ||
      moving !== undefined ||
      !includesReplica(replicaSet, host.hostId)
    )
      return
    const rows = this.observer.getRowStore(host.hostId)
    // While a slow disk was writing, repair may have raised the write barrier above this timestamp.
    const isLate = getWatermarkTime(version) <= rows.watermarks.at(stored).writeBarrier
    if (
      rows.diskFullFaults > 0 ||
      isLate ||
      rows.isCorrupt(stored) ||
      rows.hasSeenVersion(stored, version)
    )
      return
    // At a low consistency level, another replica may acknowledge what the local fence rejects.
    const local = rows.get(stored)
    const isFenced = local !== null && hasHigherToken(local, version)
    if (isFenced && this.observer.exemptions.allow("the coordinator's own fence rejects a write"))
      return
    this.observer.reportViolation(
      'own disk',
      host,
      `a write of ${key} is acknowledged, and not on the disk here`,
    )
  }

  private read(
    session: Session,
    key: string,
    requestedLevel: ConsistencyLevel,
    host: VirtualHost | undefined,
    { fence, onOutcome }: ReadOptions,
  ): void {
    const { node } = host ?? {}
    if (host === undefined || !(node instanceof DataNode)) return
    const level = getPromisedLevel(requestedLevel, fence !== undefined)
    const lowerBound = this.history.getLowerBound(key, level, describeCoordinator(host, node))
    const startedAt = this.world.now
    const operation = this.observer.operations.startRead(key, { level, dc: host.dc })
    // Reads at these levels observe everything that was acknowledged or returned to a lock holder.
    const resultsBefore = GLOBAL_QUORUM_LEVELS.has(level) ? this.tokenOrder.countResults(key) : 0
    this.runOperation(host, node, session, async (keyValue) => {
      const row = {
        keyspace: KEYSPACE,
        key: encodeUtf8(key),
        ...toRequestOptions(requestedLevel, fence),
      }
      const result = await (this.load.mergedReads !== false
        ? keyValue.getMerged(row, OPERATION_TIMEOUT_MS)
        : keyValue.get(row, OPERATION_TIMEOUT_MS))
      if (result.kind !== 'ended') return undefined
      const { outcome } = result
      this.checkAvailability(host, key, level, outcome, startedAt)
      if (outcome.kind === 'row') {
        this.checkRead(session, key, lowerBound, outcome.value, host)
        if (this.observer.checkAuthoritative(host)) {
          const text = decodeClientValue(outcome.value)
          this.observer.operations.completeRead(operation, text, level)
          operation.version = outcome.value
          this.checkValue(key, resultsBefore, text, fence, host)
          if (outcome.value !== null)
            this.history.recordRead(key, level, describeCoordinator(host, node), outcome.value)
        }
      }
      onOutcome?.(outcome)
      return outcome
    })
  }

  /** Checks the result of a read against the history. */
  private checkRead(
    session: Session,
    key: string,
    lowerBound: ReadLowerBound,
    value: Uint8Array | null,
    host: VirtualHost,
  ): void {
    const violation = this.history.checkRead(key, lowerBound, value)
    if (violation !== undefined && this.observer.checkAuthoritative(host))
      this.observer.reportViolation('history', host, `${violation}, read by a client`)
    if (value === null) return
    const row = assertDefined(
      decodeRowEntry({ key: encodeRowKey(KEYSPACE, encodeUtf8(key)), value }),
      'a row',
    )
    // Like coordinators, clients ignore a timestamp that is too far in the future.
    const isFollowed = !isTooFarAhead(row.stamp, host.node?.time(this.world.now) ?? 0)
    if (isFollowed && compareHlcTimes(row.stamp, session.latestSeen) > 0)
      session.latestSeen = row.stamp
  }

  /**
   * Checks that a read at any level returns a value that a client wrote, and neither a rejected
   * write nor one whose fencing token is lower than that of an operation that completed earlier.
   */
  private checkValue(
    key: string,
    resultsBefore: number,
    text: string | null,
    fence: Fence | undefined,
    host: VirtualHost,
  ): void {
    const write = text === null ? null : this.observer.operations.findWrite(key, text)
    if (write === undefined)
      this.observer.reportViolation('history', host, `${key} is ${text}, which no client wrote`)
    if (write?.isRejected === true)
      this.observer.reportViolation(
        'undone',
        host,
        `${key} is ${text}, although that write was reported as not applied`,
      )
    const violation = this.tokenOrder.checkRead(key, resultsBefore, text)
    if (violation !== undefined) this.observer.reportViolation('tokens', host, violation)
    if (fence !== undefined) this.tokenOrder.recordResult(fence, key, text)
  }

  /**
   * Runs an operation on a coordinator. The session stays busy until it ends or `CLIENT_TIMEOUT_MS`
   * elapses.
   */
  private runOperation(
    host: VirtualHost,
    node: DataNode,
    session: Session,
    run: (keyValue: KeyValue) => Promise<RowOperationOutcome | undefined>,
  ): void {
    const operationNumber = ++session.operationNumber
    session.busy = true
    this.busySessions.add(session)
    const release = (): void => {
      if (session.operationNumber !== operationNumber) return
      session.busy = false
      this.busySessions.delete(session)
    }
    this.world.after(CLIENT_TIMEOUT_MS, release)
    const onDone = (outcome: RowOperationOutcome | undefined): void => {
      release()
      if (outcome !== undefined) this.countOutcome(outcome)
    }
    this.world.drive(host, (_, now) =>
      node.coordinate((keyValue) => void run(keyValue).then(onDone), now),
    )
  }

  private countOutcome(outcome: RowOperationOutcome): void {
    const { observer } = this
    if (outcome.kind === 'failed') {
      const name = COUNT_BY_ERROR_CODE[outcome.trouble]
      if (name !== undefined) observer.count(name)
      return
    }
    observer.count(outcome.kind === 'row' ? 'reads' : 'writes')
    if (outcome.attempts > 1) observer.count('operations retried')
    if (outcome.kind === 'row' && outcome.repaired.length > 0) observer.count('read repairs')
  }
}

/** Whether a stored version carries a higher fencing token than a written one, which may have none. */
function hasHigherToken(stored: Uint8Array, written: Uint8Array): boolean {
  const { guard, bid } = decodeRowVersion(stored) ?? {}
  const token = decodeRowVersion(written)?.guard?.token ?? 0
  return Math.max(guard?.token ?? 0, bid?.token ?? 0) > token
}

/** Whether the result guarantees that the write was not applied. */
function isDefiniteFailure(result: PutResult | undefined): boolean {
  if (result?.kind !== 'ended') return true
  return result.outcome.kind === 'failed' && result.outcome.trouble === 'unavailable'
}

/** Whether a node has a ring record, even if it has left the ring since. */
function hasRingRecord({ node }: VirtualHost): boolean {
  return node?.record !== undefined
}

/** The datacenter of a coordinator, and the record by which it chooses replicas. */
function describeCoordinator({ dc }: VirtualHost, { servingRecord }: DataNode): CoordinatorInfo {
  return { dc, record: assertDefined(servingRecord, 'a record of its own') }
}

function isMember({ node, hostId }: VirtualHost): boolean {
  return node?.record?.record.members.some((member) => member.hostId === hostId) === true
}

function newSession(): Session {
  return { latestSeen: MIN_HLC_TIME, operationNumber: 0, busy: false }
}

/** What the HTTP API passes to the store. The checks use `getPromisedLevel`, not this level. */
function toRequestOptions(
  level: ConsistencyLevel,
  fence: Fence | undefined,
): { level: ConsistencyLevel; fence?: Fence } {
  return fence === undefined ? { level } : { level: levelWithFence(level), fence }
}
