/** Reads many keys from a store with few calls. */
import type { Storage } from '../../../../base/storage.ts'

/** Applies to stores that cannot read many keys in one call, so that clients' reads do not queue. */
const MAX_CONCURRENT_LOOKUPS = 16

export type LookupResult = PromiseSettledResult<Uint8Array | undefined>

/**
 * Returns the value or the error of each key. Each call to the store waits for another thread or
 * process, which takes many milliseconds on a busy host.
 */
export async function readEach(
  storage: Pick<Storage, 'get' | 'getEach'>,
  keys: readonly Uint8Array[],
): Promise<LookupResult[]> {
  // If a corrupt row fails this call, the single lookups identify it.
  const values = await storage.getEach?.(keys).catch(() => undefined)
  if (values !== undefined) return values.map((value) => ({ status: 'fulfilled', value }))
  const results: LookupResult[] = []
  for (let from = 0; from < keys.length; from += MAX_CONCURRENT_LOOKUPS) {
    const lookups = keys.slice(from, from + MAX_CONCURRENT_LOOKUPS).map((key) => storage.get(key))
    results.push(...(await Promise.allSettled(lookups)))
  }
  return results
}
