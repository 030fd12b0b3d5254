/**
 * A replica's access to single rows of its own store. It restores or replaces corrupt rows where
 * that is safe, and turns store errors into the results that `Replica` expects.
 */
import { CorruptRowError, StorageError, type Storage } from '../../../../base/storage.ts'
import { MAX_HLC_TIME } from '../hybrid-clock.ts'
import type { VersionedStore } from '../store/versioned-store.ts'
import type { WriteResult } from '../store/write-rules.ts'
import { decodeVersionMillis, type FenceToken } from '../version.ts'
import type { CorruptRowRepairer } from './corrupt-row-repair.ts'
import type { StoreReadResult, StoreWrite } from './replica.ts'
import { DISK_FULL_REASON, REPLICA_TIMEOUT_MS, type BatchResults } from './request.ts'

export interface LocalRowAccessDeps {
  readonly storage: Pick<Storage, 'get' | 'recent'>
  readonly store: Pick<
    VersionedStore,
    'replace' | 'presentToken' | 'mayHaveFencedRows' | 'getLatestTimestamp'
  >
  readonly corruptRows: CorruptRowRepairer
  readonly plane: { readonly canQueryTimestamps: boolean }
}

export class LocalRowAccess {
  private readonly deps: LocalRowAccessDeps

  constructor(deps: LocalRowAccessDeps) {
    this.deps = deps
  }

  /** Reads a row. A corrupt one is first restored from the other replicas. */
  async read(key: Uint8Array): Promise<StoreReadResult> {
    const { corruptRows } = this.deps
    const value = await this.readStored(key)
    // Do not wait for a restore that is already running: replicas on which the same row is corrupt
    // would deadlock.
    if (value !== 'damaged' || corruptRows.isRestoring(key)) return value
    const restoreResult = await corruptRows.restore(key).catch(() => 'lost')
    return restoreResult === 'restored' ? this.readStored(key) : value
  }

  /**
   * Reads the rows of a batch, synchronously if all are cached. A row that fails to load has no
   * result. Its own read then reports or restores it.
   */
  readBatch(keys: readonly Uint8Array[]): BatchResults | Promise<BatchResults> {
    const cached = keys.map((key) => this.deps.storage.recent?.(key))
    if (!cached.includes(undefined)) return cached
    return Promise.all(
      keys.map(async (key, index) => {
        const value = cached[index] === undefined ? await this.readStored(key) : cached[index]
        return typeof value === 'string' ? undefined : value
      }),
    )
  }

  /** Records a fencing token, and returns the resulting row. */
  presentToken(key: Uint8Array, token: FenceToken): Promise<StoreReadResult> {
    const { store, corruptRows } = this.deps
    return store
      .presentToken(key, token)
      .catch((error: unknown) =>
        error instanceof CorruptRowError && corruptRows.isLost(key)
          ? 'damaged'
          : toReadFailure(error),
      )
  }

  /**
   * Overwrites a corrupt row with a write that is known to be newer.
   * @throws the original error otherwise
   */
  async replaceCorruptRow({ entry, origin }: StoreWrite, error: unknown): Promise<WriteResult> {
    const { store, corruptRows, plane } = this.deps
    if (!(error instanceof CorruptRowError) || !corruptRows.isNewerThanCorruption(entry))
      throw error
    // The corrupt row may have had a fencing token, in which case a newer timestamp does not
    // decide.
    if (await store.mayHaveFencedRows()) throw error
    // The corrupt row may also have had a timestamp from a fast clock, which would hide this write
    // on replicas that are now down.
    const { millis } = plane.canQueryTimestamps ? await store.getLatestTimestamp() : MAX_HLC_TIME
    if (
      millis < MAX_HLC_TIME.millis &&
      millis > decodeVersionMillis(entry.value) + REPLICA_TIMEOUT_MS
    )
      throw error
    const result = await store.replace(entry.key, entry.value, origin)
    if (result.kind === 'written') corruptRows.onOverwritten(entry.key)
    return result
  }

  private readStored(key: Uint8Array): Promise<StoreReadResult> {
    return this.deps.storage.get(key).then(
      (found) => found ?? null,
      (error: unknown) => (error instanceof CorruptRowError ? 'damaged' : toReadFailure(error)),
    )
  }
}

function isDiskFull(error: unknown): boolean {
  return error instanceof StorageError && error.kind === 'full'
}

/** Returns the reason to show for a failed write, if more is known than a generic storage error. */
export function describeStoreError(error: unknown): string | undefined {
  return isDiskFull(error) ? DISK_FULL_REASON : undefined
}

/** Maps a store error to the failure value that the replica state machine expects. */
function toReadFailure(error: unknown): 'full' | undefined {
  return isDiskFull(error) ? 'full' : undefined
}
