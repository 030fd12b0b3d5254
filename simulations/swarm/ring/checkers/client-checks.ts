/**
 * Records the operations of the simulated clients in the histories, and checks each response
 * against them.
 */
import { assertDefined } from '../../../../src/base/assert.ts'
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { includesReplica, getReplicaPlan } from '../../../../src/cluster/plan/replica-plan.ts'
import { getKeyspaceLabel, type RingRecord } from '../../../../src/cluster/record/record.ts'
import type {
  RowErrorCode,
  RowOperationOutcome,
} from '../../../../src/features/kv/core/requests/coordinator.ts'
import {
  decodeRowLocation,
  encodeRowEntry,
  encodeRowKey,
} from '../../../../src/features/kv/core/row.ts'
import { getWatermarkTime } from '../../../../src/features/kv/core/store/write-rules.ts'
import {
  decodeRowVersion,
  type Fence,
  type RowTimestamp,
} from '../../../../src/features/kv/core/version.ts'
import type { Exemptions } from '../../../checkers/exemptions.ts'
import { countNeededReplicas, getPromisedLevel, GLOBAL_QUORUM_LEVELS } from './quorums.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { locateRow } from './data-loss.ts'
import type { DataAgent } from '../simulated-parts/data-agent.ts'
import type { CombinationTracker } from '../drills/combinations.ts'
import type { ClientHistory, CoordinatorInfo, ReadLowerBound } from './history.ts'
import { decodeClientValue, KEYSPACE } from '../keyspace.ts'
import type { OperationHistory, RecordedOperation } from './operation-history.ts'
import type { RingCheckName, RingCount } from '../ring-counts.ts'
import type { RowStore } from '../simulated-parts/row-store.ts'
import { LONG_KEY_LENGTH } from '../simulated-parts/workload.ts'

/** Holds the histories, and receives the counts and violations that the clients observe. */
export interface ClientObserver {
  readonly history: ClientHistory
  readonly operations: OperationHistory
  readonly exemptions: Exemptions
  readonly usesExternalStores: boolean
  readonly combinations: CombinationTracker
  count(name: RingCount): void
  reportViolation(check: RingCheckName, host: VirtualHost, description: string): void
  /** Whether this coordinator's responses are subject to the consistency checks. */
  checkAuthoritative(host: VirtualHost): boolean
  getRowStore(hostId: string): RowStore
  findAncestor(descendant: RingRecord, epoch: number): RingRecord | undefined
  /** Called when a write is acknowledged by the replicas of the given epoch. */
  onWriteAcknowledged(host: VirtualHost, key: string, version: Uint8Array, epoch: number): void
}

/** What a client asks for. */
export interface ClientRequest {
  readonly key: string
  readonly level: ConsistencyLevel
  readonly fence?: Fence | undefined
}

export interface ClientWrite extends ClientRequest {
  /** null for a deletion. */
  readonly value: string | null
}

/** One transmission of a request to a coordinator. */
export interface ClientCall<R extends ClientRequest = ClientRequest> {
  readonly request: R
  readonly host: VirtualHost
  /** The coordinator's process when the call started. */
  readonly agent: DataAgent
  readonly startedAt: Millis
}

/** What the histories held when an operation started. The retries of a write share it. */
export interface TrackedOperation {
  readonly operation: RecordedOperation
  readonly lowerBound: ReadLowerBound
}

export interface TrackedRead extends TrackedOperation {
  /** The number of fenced operations on the key that the read must observe. */
  readonly fencedResultCount: number
}

type WrittenOutcome = Extract<RowOperationOutcome, { kind: 'written' }>

const COUNT_BY_ERROR_CODE: Partial<Record<RowErrorCode, RingCount>> = {
  guarded: 'operations fenced',
  unavailable: 'operations unavailable',
  refused: 'operations rejected',
  timeout: 'operations timed out',
}

export class ClientChecks {
  private readonly observer: ClientObserver
  private readonly history: ClientHistory

  constructor(observer: ClientObserver) {
    this.observer = observer
    this.history = observer.history
  }

  startWrite(call: ClientCall<ClientWrite>): TrackedOperation {
    const { key, value } = call.request
    const level = getCheckedLevel(call)
    this.observer.combinations.record('write')
    return {
      lowerBound: this.history.getLowerBound(key, level, this.describeCoordinator(call)),
      operation: this.observer.operations.startWrite(key, value, { level, dc: call.host.dc }),
    }
  }

  /** Records that a coordinator is sending a write to the replicas, any of which may apply it. */
  recordWriteAttempt(write: ClientWrite, stamp: RowTimestamp): void {
    this.history.recordAttempt(write.key, encodeExpectedVersion(write, stamp))
    this.history.tokenOrder.recordAttempt(write.key, write.value, write.fence)
  }

  /** Records that a write was reported as not applied. No read may return it. */
  recordRejectedWrite({ operation }: TrackedOperation): void {
    this.observer.operations.rejectWrite(operation)
  }

  /** Records an acknowledged write, and checks that no earlier write hides it. */
  completeWrite(
    call: ClientCall<ClientWrite>,
    { operation, lowerBound }: TrackedOperation,
    { version, epoch }: WrittenOutcome,
  ): void {
    const { observer, history } = this
    const { host } = call
    const { key, value, fence } = call.request
    if (!observer.checkAuthoritative(host)) return
    const level = getCheckedLevel(call)
    if (fence !== undefined) history.tokenOrder.recordResult(fence, key, value)
    const violation = history.checkNotShadowed(key, lowerBound, version)
    if (violation !== undefined) observer.reportViolation('ahead', host, violation)
    history.recordAck(key, level, this.describeCoordinator(call), version)
    observer.operations.acknowledgeWrite(operation, { level, dc: host.dc })
    operation.version = version
    observer.onWriteAcknowledged(host, key, version, epoch)
  }

  startRead(call: ClientCall): TrackedRead {
    const { history } = this
    const { key } = call.request
    const level = getCheckedLevel(call)
    this.observer.combinations.record('read')
    return {
      lowerBound: history.getLowerBound(key, level, this.describeCoordinator(call)),
      operation: this.observer.operations.startRead(key, { level, dc: call.host.dc }),
      // Only these levels observe everything that was acknowledged or returned to a lock holder.
      fencedResultCount: GLOBAL_QUORUM_LEVELS.has(level) ? history.tokenOrder.countResults(key) : 0,
    }
  }

  /**
   * Checks and records the result of a read.
   * @param version null if the row was not found
   */
  completeRead(call: ClientCall, read: TrackedRead, version: Uint8Array | null): void {
    const { observer, history } = this
    const { host } = call
    const { key } = call.request
    const violation = history.checkRead(key, read.lowerBound, version)
    if (!observer.checkAuthoritative(host)) return
    if (violation !== undefined)
      observer.reportViolation('history', host, `${violation}, read by a client`)
    const level = getCheckedLevel(call)
    const value = decodeClientValue(version)
    observer.operations.completeRead(read.operation, value, level)
    read.operation.version = version
    if (value !== null) this.checkValueWasWritten(call, value)
    this.checkFencingOrder(call, read, value)
    if (version !== null) history.recordRead(key, level, this.describeCoordinator(call), version)
  }

  /**
   * Checks that a write of an overlong key is refused, and that any other request succeeds if the
   * replicas whose disks work are enough for its level.
   */
  checkAvailability(call: ClientCall, outcome: RowOperationOutcome): void {
    const { key } = call.request
    const level = getCheckedLevel(call)
    const errors = outcome.kind === 'failed' ? [outcome.trouble, ...outcome.said] : []
    const report = (what: string): void =>
      this.observer.reportViolation(
        'served',
        call.host,
        `${what} ${key} at ${level}: ${errors.join(', ')}`,
      )
    const isWrite = 'value' in call.request
    if (isWrite && key.length === LONG_KEY_LENGTH) {
      if (errors[0] !== 'refused') report('does not refuse')
    } else if (errors.length > 0 && errors[0] !== 'guarded' && this.hasEnoughDisks(call, isWrite))
      report('fails with')
  }

  /** Checks that a coordinator that is also a replica has stored a write that it acknowledges. */
  checkStoredLocally({ request, host, agent }: ClientCall, { version }: WrittenOutcome): void {
    const { observer } = this
    const record = agent.node.record?.record
    if (record === undefined || observer.usesExternalStores) return
    const rowKey = toRowKey(record, request.key)
    if (rowKey === undefined || !isStableReplica(record, rowKey, host)) return
    const store = observer.getRowStore(host.hostId)
    if (store.hasStored(rowKey, version)) return
    // While a slow disk was writing, repair may have raised the write barrier above this timestamp.
    const isLate = getWatermarkTime(version) <= store.watermarks.at(rowKey).writeBarrier
    if (isLate && observer.exemptions.allow("the coordinator's own barrier rejects a write")) return
    // At a low consistency level, another replica may acknowledge what the local fence rejects.
    const stored = store.get(rowKey)
    const isFenced = stored !== null && hasHigherFencingToken(stored, version)
    if (isFenced && observer.exemptions.allow("the coordinator's own fence rejects a write")) return
    const violation = `a write of ${request.key} is acknowledged, and not on the disk here`
    observer.reportViolation('own disk', host, violation)
  }

  countOutcome(outcome: RowOperationOutcome): void {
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

  /**
   * The datacenter of a coordinator, and the record by which it chooses replicas. An external store
   * may still use a record that its agent no longer has.
   */
  private describeCoordinator({ host, agent }: ClientCall): CoordinatorInfo {
    const record =
      agent.servingRecord ??
      (agent.node.record &&
        this.observer.findAncestor(agent.node.record.record, agent.servingEpoch))
    return { dc: host.dc, record: assertDefined(record, 'the record of a coordinator') }
  }

  /** Whether each replica set of a call has had as many working disks as its level needs. */
  private hasEnoughDisks(call: ClientCall, isWrite: boolean): boolean {
    const { agent, request, startedAt } = call
    const record = agent.node.record?.record
    const sets = (record && locateRow(record, request.key)?.plan.writes) ?? []
    return sets.every(({ members }) => {
      const working = members
        .map(({ id }) => this.observer.getRowStore(id))
        .filter(
          ({ hangsUntil, fullUntil }) => Math.max(hangsUntil, isWrite ? fullUntil : 0) <= startedAt,
        )
      return working.length >= countNeededReplicas(getCheckedLevel(call), members.length)
    })
  }

  /** Checks that a client wrote the value, and that its write was not rejected. */
  private checkValueWasWritten({ request: { key }, host }: ClientCall, value: string): void {
    const { observer } = this
    const write = observer.operations.findWrite(key, value)
    if (write === undefined)
      observer.reportViolation('history', host, `${key} is ${value}, which no client wrote`)
    else if (write.isRejected) {
      const violation = `${key} is ${value}, although that write was reported as not applied`
      observer.reportViolation('undone', host, violation)
    }
  }

  /** Checks that a value's fencing token is not lower than that of an earlier operation. */
  private checkFencingOrder(call: ClientCall, read: TrackedRead, value: string | null): void {
    const { tokenOrder } = this.history
    const { key, fence } = call.request
    const violation = tokenOrder.checkRead(key, read.fencedResultCount, value)
    if (violation !== undefined) this.observer.reportViolation('tokens', call.host, violation)
    if (fence !== undefined) tokenOrder.recordResult(fence, key, value)
  }
}

/** The level whose guarantees apply. A fencing token may raise it above the requested one. */
function getCheckedLevel({ request }: ClientCall): ConsistencyLevel {
  return getPromisedLevel(request.level, request.fence !== undefined)
}

/** Returns the version that replicas store for a write with this timestamp. */
function encodeExpectedVersion(
  { key, value, fence }: ClientWrite,
  stamp: RowTimestamp,
): Uint8Array {
  const bytes = value === null ? null : encodeUtf8(value)
  const row = { keyspace: KEYSPACE, key: encodeUtf8(key), value: bytes, stamp }
  if (fence === undefined) return encodeRowEntry(row).value
  return encodeRowEntry({ ...row, guard: { ...fence, own: true, free: value === null } }).value
}

/** Returns the key under which a row is stored; undefined if the record lacks the keyspace. */
function toRowKey({ keyspaces }: RingRecord, key: string): Uint8Array | undefined {
  const keyspace = keyspaces.find(({ name }) => name === KEYSPACE)
  return keyspace && encodeRowKey(getKeyspaceLabel(keyspace), encodeUtf8(key))
}

/** Whether a host is a replica of a row whose range is not moving. */
function isStableReplica(record: RingRecord, rowKey: Uint8Array, host: VirtualHost): boolean {
  const location = assertDefined(decodeRowLocation(rowKey), 'the location of a row')
  const [replicas, pendingReplicas] = getReplicaPlan(record, location)?.writes ?? []
  if (replicas === undefined || pendingReplicas !== undefined) return false
  return includesReplica(replicas, host.hostId)
}

/** Whether a stored version has a higher fencing token than a written one, which may have none. */
function hasHigherFencingToken(stored: Uint8Array, written: Uint8Array): boolean {
  const { guard, bid } = decodeRowVersion(stored) ?? {}
  const writtenToken = decodeRowVersion(written)?.guard?.token ?? 0
  return Math.max(guard?.token ?? 0, bid?.token ?? 0) > writtenToken
}
