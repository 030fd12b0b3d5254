/** The clients of a `DataCluster`. They enter where the HTTP API does, and keep a history. */
import type { ConsistencyLevel } from '../../../../../src/base/settings/consistency-level.ts'
import type { Millis } from '../../../../../src/base/machine.ts'
import { assertDefined } from '../../../../../src/base/assert.ts'
import { encodeUtf8, readUtf8 } from '../../../../../src/base/utf8.ts'
import { MIN_HLC_TIME } from '../../../../../src/features/kv/core/hybrid-clock.ts'
import type { RowOperationOutcome } from '../../../../../src/features/kv/core/requests/coordinator.ts'
import type { KeyValue, PutResult } from '../../../../../src/features/kv/core/requests/key-value.ts'
import {
  decodeRowVersion,
  type Fence,
  type RowTimestamp,
} from '../../../../../src/features/kv/core/version.ts'
import type { DataCluster } from './data-cluster.ts'

const TIMEOUT_MS: Millis = 400
export const DEFAULT_KEY = 'row'

export interface ClientRequest {
  /** The value to write, null for a delete, or undefined for a read. */
  readonly value?: string | null | undefined
  readonly fence?: Fence | undefined
  readonly key?: string
  /** QUORUM by default. */
  readonly level?: ConsistencyLevel
  /** The name of the coordinator. By default, the cluster's conditions choose it. */
  readonly via?: string
  /** Whether a write uses the route for many rows, as an import does. */
  readonly isBulk?: boolean
  /** Whether the request shares no batch with others. */
  readonly isSingle?: boolean
  /** The timestamp with which a write is retried. */
  stamp?: RowTimestamp | undefined
}

/** A client's read or write, pending or completed. */
export interface ClientOperation extends ClientRequest {
  readonly key: string
  readonly startedAt: Millis
  /** When the operation succeeded. Unset if it is pending or failed. */
  completedAt?: Millis
  valueRead?: string | null
  outcome?: RowOperationOutcome
}

export class Clients {
  readonly operations: ClientOperation[] = []
  private readonly cluster: DataCluster
  private pendingCount = 0

  constructor(cluster: DataCluster) {
    this.cluster = cluster
  }

  submit(request: ClientRequest = {}): ClientOperation {
    const operation = { key: DEFAULT_KEY, ...request, startedAt: this.cluster.time.now }
    this.operations.push(operation)
    void this.send(operation)
    return operation
  }

  /** Sends a write again, with the timestamp that its last attempt returned. */
  retry(operation: ClientOperation): void {
    delete operation.outcome
    void this.send(operation)
  }

  /** Submits an operation, and runs until all operations have ended. */
  async run(request?: ClientRequest): Promise<ClientOperation> {
    const operation = this.submit(request)
    await this.runUntilIdle()
    return operation
  }

  /** Runs until all operations have ended, or their coordinators have restarted. */
  async runUntilIdle(): Promise<void> {
    await this.cluster.runUntil(() => this.pendingCount === 0, 2 * TIMEOUT_MS)
    // The next operation then starts strictly later.
    await this.cluster.advance(1)
  }

  /** Starts a request without adding it to the history. */
  start(request: ClientRequest, timeoutMs = TIMEOUT_MS): Promise<PutResult> {
    const { cluster } = this
    const { kv } = cluster.getNode(request.via ?? cluster.conditions.pickNode(cluster.names))
    return callKeyValue(kv, request, timeoutMs)
  }

  private async send(operation: ClientOperation): Promise<void> {
    this.pendingCount++
    const result = await this.start(operation)
    this.pendingCount--
    if (result.kind !== 'ended') throw new Error(`the request was not started: ${result.kind}`)
    operation.outcome = result.outcome
    operation.stamp = result.stamp
    if (result.outcome.kind !== 'failed') operation.completedAt = this.cluster.time.now
    if (result.outcome.kind === 'row') operation.valueRead = describeResult(result)
  }
}

/** Returns the value read, the kind of the outcome, or the error code. */
export function describeResult(result: PutResult): string | null {
  if (result.kind !== 'ended') return result.kind
  const { outcome } = result
  if (outcome.kind !== 'row') return outcome.kind === 'failed' ? outcome.trouble : outcome.kind
  const value = outcome.value && decodeRowVersion(outcome.value)?.value
  return value ? assertDefined(readUtf8(value), 'text') : null
}

async function callKeyValue(
  kv: KeyValue,
  { key = DEFAULT_KEY, value, fence, level = 'QUORUM', stamp, isBulk, isSingle }: ClientRequest,
  timeoutMs: Millis,
): Promise<PutResult> {
  const row = { keyspace: 'shop', key: encodeUtf8(key), level, ...(fence && { fence }) }
  if (value === undefined) return kv[isSingle ? 'get' : 'getMerged'](row, timeoutMs)
  const bytes = value === null ? null : encodeUtf8(value)
  const put = { ...row, value: bytes, seen: MIN_HLC_TIME, ...(stamp && { again: stamp }) }
  if (isBulk) return assertDefined((await kv.putAll([put], timeoutMs))[0], 'a result')
  return kv[isSingle ? 'put' : 'putMerged'](put, timeoutMs)
}
