/**
 * Records what clients sent and received, and when, and checks that each key is linearizable. It
 * knows nothing of timestamps. Linearizability holds only among operations whose quorums overlap,
 * so the history of a key is checked once for each quorum scope.
 */
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import {
  findLinearizabilityViolation,
  type RegisterOperation,
} from '../../../checkers/linearizability.ts'

/** A majority of all replicas, or of those in one datacenter. */
export type QuorumScope = 'quorum' | `dc ${string}`

/** Whether a version of a key is lost to the reads of a scope; to all reads if there is none. */
export type IsLost = (key: string, version: Uint8Array, scope?: QuorumScope) => boolean

/** The consistency level of a request, and the datacenter of its coordinator. */
export interface RequestLevel {
  readonly level: ConsistencyLevel
  readonly dc: string
}

/** A read or a write. A write and its retries with the same timestamp are one operation. */
export interface RecordedOperation {
  readonly kind: 'read' | 'write'
  readonly key: string
  readonly start: Millis
  /** null for a delete, or for a read that found nothing. */
  value: string | null
  /** Infinity until the operation succeeds. */
  end: Millis
  /** The scopes in which it follows all operations that ended before its start. */
  follows: readonly QuorumScope[]
  /** The scopes in which it precedes all operations that start after its end. */
  precedes: readonly QuorumScope[]
  /** Whether it is a write that was reported as not applied. */
  isRejected: boolean
  /** The stored version that it wrote or read. Used only to tell whether a data loss took it. */
  version?: Uint8Array | null
}

export class OperationHistory {
  /** All writes and all successful reads, by key; bounded by the run. */
  private readonly operations = new Map<string, RecordedOperation[]>()
  /** Keys with operations that have ended since the last check; bounded by the keys. */
  private readonly uncheckedKeys = new Set<string>()
  /** Keys that are not checked again, because they have a violation; bounded by the keys. */
  private readonly failedKeys = new Set<string>()
  private readonly dcs: readonly string[] // bounded by the scenario
  private readonly now: () => Millis
  private dataLostAt: Millis = -Infinity

  constructor(dcs: readonly string[], now: () => Millis) {
    this.dcs = dcs
    this.now = now
  }

  /**
   * Records the start of a write. Its outcome is unknown until it is acknowledged or rejected.
   * @param value unique, or null for a delete
   */
  startWrite(key: string, value: string | null, request: RequestLevel): RecordedOperation {
    const write = this.createOperation('write', key, value, request)
    this.getOperations(key).push(write)
    return write
  }

  /** @param request that of the attempt which succeeded */
  acknowledgeWrite(write: RecordedOperation, request: RequestLevel): void {
    const scopes = getQuorumScopes(request, this.dcs)
    write.end = this.now()
    write.precedes = write.follows.filter((scope) => scopes.includes(scope))
    this.uncheckedKeys.add(write.key)
  }

  /** Records that a write was reported as not applied. */
  rejectWrite(write: RecordedOperation): void {
    write.isRejected = true
    this.uncheckedKeys.add(write.key)
  }

  /** Starts a read, which is recorded only if it completes. */
  startRead(key: string, request: RequestLevel): RecordedOperation {
    return this.createOperation('read', key, null, request)
  }

  /** @param level that of the read; ONE if the read repairs nothing, so that later ones can miss its value */
  completeRead(read: RecordedOperation, value: string | null, level: ConsistencyLevel): void {
    if (read.start <= this.dataLostAt) return
    read.value = value
    read.end = this.now()
    // While a range moves, a read at ALL needs only a majority of the replicas that are not read
    // from.
    read.precedes = level === 'ALL' ? ['quorum'] : level === 'ONE' ? [] : read.follows
    this.getOperations(read.key).push(read)
    this.uncheckedKeys.add(read.key)
  }

  /** Finds the write of a value. A read at any level must return a value that has one. */
  findWrite(key: string, value: string): RecordedOperation | undefined {
    return this.getOperations(key).findLast((each) => each.kind === 'write' && each.value === value)
  }

  listWrites(): RecordedOperation[] {
    return [...this.operations.values()].flat().filter(({ kind }) => kind === 'write')
  }

  /**
   * Withdraws the guarantees of the operations whose version was lost with consent, and of the
   * reads in flight. Such a write may still take effect, and such a read says nothing.
   */
  acceptDataLoss(isLost: IsLost): void {
    this.dataLostAt = this.now()
    for (const operation of [...this.operations.values()].flat()) {
      const { key, version } = operation
      if (version === undefined || version === null) continue
      operation.follows = operation.follows.filter((scope) => !isLost(key, version, scope))
      operation.precedes = operation.precedes.filter((scope) => operation.follows.includes(scope))
    }
  }

  /** Checks the keys that have changed since the last call. */
  takeViolations(): string[] {
    const keys = [...this.uncheckedKeys].filter((key) => !this.failedKeys.has(key))
    this.uncheckedKeys.clear()
    return keys.flatMap((key) => {
      for (const scope of getQuorumScopes({ level: 'ALL', dc: '' }, this.dcs)) {
        const violation = findLinearizabilityViolation(project(this.getOperations(key), scope))
        if (violation === undefined) continue
        this.failedKeys.add(key)
        return `${key} is not linearizable (${scope}): ${violation}`
      }
      return []
    })
  }

  private createOperation(
    kind: RecordedOperation['kind'],
    key: string,
    value: string | null,
    request: RequestLevel,
  ): RecordedOperation {
    const follows = getQuorumScopes(request, this.dcs)
    const start = this.now()
    return { kind, key, value, start, end: Infinity, follows, precedes: [], isRejected: false }
  }

  private getOperations(key: string): RecordedOperation[] {
    const operations = this.operations.get(key) ?? []
    this.operations.set(key, operations)
    return operations
  }
}

/** Returns the quorums that a request includes. Two requests overlap if they share one. */
export function getQuorumScopes(
  { level, dc }: RequestLevel,
  dcs: readonly string[],
): QuorumScope[] {
  switch (level) {
    case 'ONE':
    case 'LOCAL_ONE':
    case 'TWO':
      return []
    case 'QUORUM':
      return ['quorum']
    case 'LOCAL_QUORUM':
      return [`dc ${dc}`]
    case 'EACH_QUORUM':
    case 'ALL':
      return ['quorum', ...dcs.map((each): QuorumScope => `dc ${each}`)]
  }
}

/**
 * Returns the history that must be linearizable in one scope. Reads outside the scope are left out.
 * A write outside it may take effect late or never, like one of unknown outcome. It may also be
 * ordered before an earlier write. Only a read that was running at its start can show that, so the
 * write starts with the first such read.
 */
function project(all: readonly RecordedOperation[], scope: QuorumScope): RegisterOperation[] {
  const reads = all.filter(({ kind, follows }) => kind === 'read' && follows.includes(scope))
  const writes = all.filter(({ kind, isRejected }) => kind === 'write' && !isRejected)
  const getStart = ({ start, follows }: RecordedOperation): Millis =>
    follows.includes(scope)
      ? start
      : reads.reduce(
          (first, read) => (read.end < start ? first : Math.min(first, read.start)),
          start,
        )
  return [...writes, ...reads].map((operation) => ({
    kind: operation.kind,
    value: operation.value,
    start: getStart(operation),
    end: operation.precedes.includes(scope) ? operation.end : Infinity,
  }))
}
