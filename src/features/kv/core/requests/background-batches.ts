/**
 * Sends batches to replicas that the client does not wait for: those in other datacenters, at a
 * local consistency level. A replica gets hints for the rows that it does not acknowledge.
 */
import type { ByteSemaphore } from '../../../../base/byte-semaphore.js'
import { countEntryBytes } from '../../../../base/storage.js'
import type { HostId } from '../../../../gossip/identity.js'
import type { WriteBatchRequest } from './request.js'

/** Approximate memory per in-flight row, in addition to its key and value. */
const ROW_OVERHEAD_BYTES = 256

export interface BackgroundBatchesDeps {
  readonly isPresent: (hostId: HostId) => boolean
  /** Returns the semaphore that limits the in-flight write bytes of a replica. */
  readonly getWriteSemaphore: (hostId: HostId) => ByteSemaphore
  /** Resolves to the indexes of the rejected rows, or undefined if the replica does not respond. */
  readonly send: (batch: WriteBatchRequest) => Promise<ReadonlySet<number> | undefined>
  readonly onWriteMissed: (hostId: HostId, key: Uint8Array) => void
}

export class BackgroundBatches {
  private readonly deps: BackgroundBatchesDeps
  /** Batches whose outcome is not yet recorded; bounded by the write semaphores. */
  private readonly pending = new Set<WriteBatchRequest>()

  constructor(deps: BackgroundBatchesDeps) {
    this.deps = deps
  }

  /**
   * Sends a batch, or records it as missed at once if its replica is down or has a full queue.
   * @returns whether the batch was sent
   */
  send(batch: WriteBatchRequest): boolean {
    const { isPresent, getWriteSemaphore, send } = this.deps
    const bytes = countEntryBytes(batch.entries) + batch.entries.length * ROW_OVERHEAD_BYTES
    const semaphore = getWriteSemaphore(batch.to)
    this.pending.add(batch)
    if (!isPresent(batch.to) || !semaphore.tryAcquire(bytes)) {
      this.finish(batch, undefined)
      return false
    }
    void send(batch).then((rejected) => {
      semaphore.release(bytes)
      this.finish(batch, rejected)
    })
    return true
  }

  /** Stops waiting for replicas that are down. Call it when a member goes down. */
  tick(): void {
    for (const batch of this.pending)
      if (!this.deps.isPresent(batch.to)) this.finish(batch, undefined)
  }

  /** Records all batches in flight as missed, because their responses will not be handled. */
  close(): void {
    for (const batch of this.pending) this.finish(batch, undefined)
  }

  /** @param rejected the indexes of the rows that the replica missed; undefined for all */
  private finish(batch: WriteBatchRequest, rejected: ReadonlySet<number> | undefined): void {
    if (!this.pending.delete(batch)) return
    batch.entries.forEach(({ key }, index) => {
      if (rejected?.has(index) !== false) this.deps.onWriteMissed(batch.to, key)
    })
  }
}
