/** Adapts an external store's rows to the storage interfaces that its coordinator uses. */
import type { KeyValueDeps } from '../../src/rows/requests/key-value.js'
import { MAX_HLC_TIME } from '../../src/rows/hybrid-clock.js'
import { StorageError } from '../../src/rows/storage.js'
import type { HostId } from '../../src/gossip/identity.js'
import type { RowStore } from './row-store.js'
import type { Turn } from './virtual-storage.js'

/**
 * @param self the store's host ID
 * @param turn resolves after the disk latency
 * @param refused called when the disk is full
 */
export function storeRows(
  rows: RowStore,
  self: HostId,
  turn: Turn,
  refused: () => void,
): Pick<KeyValueDeps, 'storage' | 'versions'> {
  const inTurn = async <T>(act: () => T): Promise<T> => {
    await turn()
    if (rows.fills === 0) return act()
    refused()
    throw new StorageError('full', 'The disk is full.', 'Free some space.')
  }
  const put: KeyValueDeps['versions']['put'] = (entry, origin) => {
    const taken = inTurn(() => rows.merge(entry, origin))
    return origin === 'client' ? rows.notes.until(self, taken) : taken
  }
  return {
    storage: { get: (key) => inTurn(() => rows.get(key) ?? undefined) },
    versions: {
      mend: undefined,
      overwritten: undefined,
      put,
      putAll: (entries) => Promise.all(entries.map((entry) => put(entry, 'client'))),
      replace: () => Promise.reject(new Error('an external store reports no damaged rows')),
      bid: (key, bid) => inTurn(() => rows.bid(key, bid)),
      knowsGuards: () => Promise.resolve(true),
      moment: () => MAX_HLC_TIME,
    },
  }
}
