/**
 * The replica side of batches: stores the rows of one request in one group commit, or reads them.
 * Unlike `Replica`, it holds no request back: the coordinator retries what it cannot serve at once.
 */
import { DamagedRow, type Entry, type Storage } from '../../../../base/storage.js'
import type { ServiceClock } from '../../../../base/timers.js'
import type { ClusterView } from '../cluster-view.js'
import type { VersionedStore } from '../store/versioned-store.js'
import type { WriteResult } from '../store/write-rules.js'
import { decodeVersionTime, hasGuardOrToken } from '../version.js'
import type { DataPlane } from './data-plane.js'
import { MAX_STORE_REQUESTS } from './replica.js'
import {
  BATCH_READ_METHOD,
  BATCH_WRITE_METHOD,
  decodeReadBatch,
  decodeWriteBatch,
  encodeBatchReply,
  encodeReadBatchReply,
} from './request-codec.js'
import type {
  ReadBatchReply,
  ReadBatchRequest,
  ReplicaReply,
  ReplicaRowRequest,
  WriteBatchRequest,
} from './request.js'

/**
 * The indexes of the rows that a replica rejected, or undefined if the outcome is unknown. In that
 * case the rows may be stored and already read, so a retry must reuse their timestamps.
 */
export type BatchResponse = ReadonlySet<number> | undefined

export interface BatchReplicaDeps {
  readonly cluster: Pick<ClusterView, 'record'>
  readonly storage: Pick<Storage, 'get' | 'recent'>
  readonly store: Pick<VersionedStore, 'putAll' | 'getLatestTimestamp'>
  readonly time: Pick<ServiceClock, 'now'>
  readonly plane: Pick<DataPlane<never>, 'canServe' | 'observeTimestamp' | 'latestTime'>
}

export class BatchReplica {
  private readonly deps: BatchReplicaDeps
  /** The reads in flight in the store; at most `MAX_STORE_REQUESTS`, even if the disk hangs. */
  private pendingReadCount = 0

  constructor(deps: BatchReplicaDeps) {
    this.deps = deps
  }

  /**
   * Replies to a timestamp query from memory. Returns undefined if `Replica` must handle it: the
   * query has to be held or rejected, or the store has not loaded its latest timestamp yet.
   */
  answerTimestampQuery(request: ReplicaRowRequest): ReplicaReply | undefined {
    const { store, plane } = this.deps
    if (!plane.canServe(request)) return undefined
    const latest = store.getLatestTimestamp()
    if (!(latest instanceof Promise))
      return { moment: plane.latestTime, answer: { kind: 'moment', latest } }
    // `Replica` asks the store again, and handles a failure.
    latest.catch(() => undefined)
    return undefined
  }

  /** Handles a batch of reads from a coordinator on another node. */
  async handleReadRequest(body: Uint8Array): Promise<Uint8Array> {
    const batch = decodeReadBatch(body)
    if (batch === undefined) throw new Error(`malformed ${BATCH_READ_METHOD} request`)
    return encodeReadBatchReply(await this.readBatch(batch))
  }

  /** Reads a batch. Like `applyBatch`, it checks the epoch fence before and after using the disk. */
  async readBatch({ epoch, by, to, keys }: ReadBatchRequest): Promise<ReadBatchReply> {
    const { storage, plane } = this.deps
    const passesFence = (key: Uint8Array): boolean =>
      plane.canServe({ epoch, by, to, ask: { kind: 'read', key } })
    if (!keys.every(passesFence)) return { clockTime: plane.latestTime, versions: [] }
    const cached = keys.map((key) => storage.recent?.(key))
    if (!cached.includes(undefined)) return { clockTime: plane.latestTime, versions: cached }
    const versions = await Promise.all(
      keys.map(async (key, i) => (cached[i] === undefined ? this.readFromDisk(key) : cached[i])),
    )
    return { clockTime: plane.latestTime, versions: keys.every(passesFence) ? versions : [] }
  }

  /** Returns undefined on failure. The single read then reports it, or restores a corrupt row. */
  private async readFromDisk(key: Uint8Array): Promise<Uint8Array | null | undefined> {
    if (this.pendingReadCount >= MAX_STORE_REQUESTS) return undefined
    this.pendingReadCount++
    try {
      return (await this.deps.storage.get(key)) ?? null
    } catch {
      return undefined
    } finally {
      this.pendingReadCount--
    }
  }

  /** Handles a batch of writes from a coordinator on another node. */
  async handleWriteRequest(body: Uint8Array): Promise<Uint8Array> {
    const batch = decodeWriteBatch(body)
    if (batch === undefined) throw new Error(`malformed ${BATCH_WRITE_METHOD} request`)
    const rejected = await this.applyBatch(batch)
    if (rejected === undefined) throw new Error('the outcome of the batch is unknown')
    return encodeBatchReply({ clockTime: this.deps.plane.latestTime, rejected })
  }

  /**
   * Stores a batch. The epoch fence is checked before and after the write, because the ring may
   * change while the write is in flight.
   */
  async applyBatch({ epoch, by, to, entries }: WriteBatchRequest): Promise<BatchResponse> {
    const { store, plane, time, cluster } = this.deps
    const { record } = cluster
    const passesFence = (each: Entry): boolean =>
      plane.canServe({ epoch, by, to, ask: { kind: 'write', entry: each } })
    if (!entries.every(passesFence)) return new Set(entries.keys())
    // The coordinator assigns timestamps in order, so the last one is the highest.
    const last = entries.at(-1)
    if (last !== undefined) plane.observeTimestamp(decodeVersionTime(last.value), time.now())
    let results: readonly WriteResult[]
    try {
      results = await store.putAll(entries)
    } catch (error) {
      // A corrupt row aborts the batch before any write.
      return error instanceof DamagedRow ? new Set(entries.keys()) : undefined
    }
    // The fence needs rechecking only if the ring record has changed.
    if (cluster.record !== record && !entries.every(passesFence)) return undefined
    const rejected = new Set<number>()
    entries.forEach((_, i) => {
      if (!isAccepted(results[i])) rejected.add(i)
    })
    return rejected
  }
}

/**
 * Whether the store has the write, or a version that rightly supersedes it. If coordinators read
 * the latest timestamp first, a newer version comes from a concurrent write. Otherwise it may come
 * from a fast clock. That case and fenced rows are left to the rules for single writes.
 */
function isAccepted(result: WriteResult | undefined): boolean {
  if (result?.kind !== 'written') return false
  return result.instead === undefined || !hasGuardOrToken(result.instead)
}
