/** Takes a snapshot of the cluster at a simulated node, as `murmur snapshot save` does, for the checks of its rows. */
import { readUtf8 } from '../../src/base/utf8.js'
import type { Snapshots } from '../../src/rows/copying/snapshots.js'
import { decodeRowEntry } from '../../src/rows/row.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import { KEYSPACE } from './keyspace.js'

/** The stored versions by the key of the client; undefined: no snapshot could be taken. */
export type Saved = ReadonlyMap<string, Uint8Array> | undefined

/** Resolves with undefined where too few nodes can be asked, or one breaks off. */
export async function savedRows(snapshots: Snapshots, record: RingRecord): Promise<Saved> {
  const { there, short } = snapshots.checkCoverage(record, false)
  if (short.length > 0) return undefined
  const saved = new Map<string, Uint8Array>()
  try {
    for await (const entry of snapshots.mergeRows(there)) {
      const row = decodeRowEntry(entry)
      const key = row?.keyspace.startsWith(`${KEYSPACE}@`) === true ? readUtf8(row.key) : undefined
      if (key !== undefined) saved.set(key, entry.value)
    }
    return saved
  } catch {
    return undefined
  }
}
