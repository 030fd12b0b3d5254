/**
 * Passes the operations of simulated clients to the store library, and returns its results in the
 * form of the built-in store. The library returns no versions, so they are observed on their way to
 * and from the disks.
 */
import { assertDefined } from '../../../../src/base/assert.ts'
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { ScheduleTimer } from '../../../../src/base/timers.ts'
import { readUtf8 } from '../../../../src/base/utf8.ts'
import type { RowOperationOutcome } from '../../../../src/features/kv/core/requests/coordinator.ts'
import type { GetResult, PutResult } from '../../../../src/features/kv/core/requests/key-value.ts'
import { NoQuorumError } from '../../../../src/store/coordinator.ts'
import type { StoreRow } from '../../../../src/store/row-storage.ts'
import type { StoreNode } from '../../../../src/store/store-node.ts'
import type { ObservedPut } from './observed-data-plane.ts'
import { toEntry, toTimestamp } from './store-storage.ts'

/** The write may still take effect. */
const TIMED_OUT: RowOperationOutcome = {
  kind: 'failed',
  trouble: 'timeout',
  epoch: 0,
  short: [],
  said: [],
}

interface PendingWrite {
  readonly key: string
  readonly put: ObservedPut
  attempt?: { readonly version: Uint8Array; readonly epoch: number }
}

/** The version of each value that any store has read. Values are unique in a run. */
export type VersionsByValue = Map<string, Uint8Array>

export class StoreClient {
  private readonly library: StoreNode
  private readonly versions: VersionsByValue
  /** Bounded by the operations in flight. */
  private readonly writes = new Set<PendingWrite>()
  /** The timers of the agent's current process, with which the clients' connections end. */
  after: ScheduleTimer

  constructor(library: StoreNode, versions: VersionsByValue, after: ScheduleTimer) {
    this.library = library
    this.versions = versions
    this.after = after
  }

  async get(row: Pick<ObservedPut, 'keyspace' | 'key'>, timeout: Millis): Promise<GetResult> {
    const read = async (): Promise<RowOperationOutcome> => {
      const found = await this.library.keyspace(row.keyspace).get(toText(row.key))
      const value = found && assertDefined(this.versions.get(toText(found)), 'a stored value')
      return { kind: 'row', value, repaired: [], epoch: 0, attempts: 1 }
    }
    return { kind: 'ended', outcome: await this.awaitOutcome(read(), timeout) }
  }

  async put(put: ObservedPut, timeout: Millis): Promise<PutResult> {
    const key = toText(put.key)
    // The versions of two deletions of one key could not be told apart.
    if (this.findWrite(key, put.value) !== undefined) return { kind: 'busy' }
    const pending: PendingWrite = { key, put }
    const write = async (): Promise<RowOperationOutcome> => {
      const keyspace = this.library.keyspace(put.keyspace)
      this.writes.add(pending)
      const written = put.value === null ? keyspace.delete(key) : keyspace.put(key, put.value)
      await written.finally(() => this.writes.delete(pending))
      const attempt = assertDefined(pending.attempt, 'the version of an acknowledged write')
      return { kind: 'written', ...attempt, missed: [], attempts: 1 }
    }
    return { kind: 'ended', outcome: await this.awaitOutcome(write(), timeout) }
  }

  onVersionCreated(keyspace: string, row: StoreRow, epoch: number): void {
    const pending = assertDefined(this.findWrite(row.key, row.value), 'the write of a new version')
    pending.attempt = { version: toEntry(keyspace, row).value, epoch }
    pending.put.onAttempt?.(toTimestamp(row.version))
  }

  private findWrite(key: string, value: Uint8Array | null): PendingWrite | undefined {
    const hasValue = (other: Uint8Array | null): boolean =>
      value === null || other === null ? value === other : compareBytes(value, other) === 0
    return [...this.writes].find((write) => write.key === key && hasValue(write.put.value))
  }

  private awaitOutcome(
    operation: Promise<RowOperationOutcome>,
    timeout: Millis,
  ): Promise<RowOperationOutcome> {
    const { after } = this
    return new Promise((resolve, reject) => {
      const cancelTimeout = after(timeout, () => resolve(TIMED_OUT))
      const respond = (outcome: RowOperationOutcome): void => {
        cancelTimeout()
        after(0, () => resolve(outcome))
      }
      const onError = (error: unknown): void => {
        if (!(error instanceof NoQuorumError)) throw error
        respond(TIMED_OUT)
      }
      operation.then(respond, onError).catch(reject)
    })
  }
}

function toText(bytes: Uint8Array): string {
  return assertDefined(readUtf8(bytes), 'text')
}
