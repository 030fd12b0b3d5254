/** Adapts an external store's rows to the storage interfaces that its coordinator uses. */
import type { KeyValueDeps } from '../../../../src/features/kv/core/requests/key-value.js'
import { MAX_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.js'
import { StorageError } from '../../../../src/base/storage.js'
import type { HostId } from '../../../../src/gossip/identity.js'
import type { RowStore } from './row-store.js'
import type { DiskDelay } from './virtual-storage.js'

/**
 * @param self the store's host ID
 * @param diskDelay resolves after the disk latency
 * @param onDiskFull called when the disk is full
 */
export function createStoreAdapters(
  rows: RowStore,
  self: HostId,
  diskDelay: DiskDelay,
  onDiskFull: () => void,
): Pick<KeyValueDeps, 'storage' | 'store'> {
  const afterDiskDelay = async <T>(action: () => T): Promise<T> => {
    await diskDelay()
    if (rows.diskFullFaults === 0) return action()
    onDiskFull()
    throw new StorageError('full', 'The disk is full.', 'Free some space.')
  }
  const put: KeyValueDeps['store']['put'] = (entry, origin) => {
    const result = afterDiskDelay(() => rows.merge(entry, origin))
    return origin === 'client' ? rows.missedWrites.trackWrite(self, result) : result
  }
  return {
    storage: { get: (key) => afterDiskDelay(() => rows.get(key) ?? undefined) },
    store: {
      restoreRow: undefined,
      onLostRowOverwritten: undefined,
      put,
      putAll: (entries) => Promise.all(entries.map((entry) => put(entry, 'client'))),
      replace: () => Promise.reject(new Error('an external store reports no damaged rows')),
      verifyRow: () => Promise.resolve(),
      presentToken: (key, token) => afterDiskDelay(() => rows.presentFencingToken(key, token)),
      mayHaveFencedRows: () => Promise.resolve(true),
      getLatestTimestamp: () => MAX_HLC_TIME,
    },
  }
}
