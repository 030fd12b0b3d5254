/** Copies a keyspace from the storages of a lost ring into a new one. See docs/recovery.md. */
import type { RowStorage, StoreKeyspace, StoreRow } from 'murmuration-cluster/store'

/** A 256th of the ring is in memory at a time. */
const SLICE_TOKENS = 2n ** 56n
const NO_LIMIT = 2 ** 31 - 1

/**
 * It only reads the old storages, so it can be repeated.
 * @param label the keyspace's name in the old storages: NAME@EPOCH
 */
export async function copyRows(
  oldStorages: readonly RowStorage[],
  label: string,
  target: StoreKeyspace,
): Promise<void> {
  for (let first = -(2n ** 63n); first < 2n ** 63n; first += SLICE_TOKENS) {
    const slice = { first, last: first + SLICE_TOKENS - 1n }
    // A replica may have missed a write or a delete, so only the newest version counts.
    const newest = new Map<string, StoreRow>()
    for (const storage of oldStorages)
      for (const row of await storage.scan(label, slice, NO_LIMIT))
        if (row.version > (newest.get(row.key)?.version ?? '')) newest.set(row.key, row)
    for (const { key, value } of newest.values()) if (value !== null) await target.put(key, value)
  }
}
