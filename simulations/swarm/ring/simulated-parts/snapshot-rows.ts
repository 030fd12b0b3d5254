/**
 * Takes a cluster snapshot at a simulated node, as `murmur snapshot save` does, so that its rows
 * can be checked.
 */
import { readUtf8 } from '../../../../src/base/utf8.ts'
import type { Snapshots } from '../../../../src/features/kv/core/streaming/snapshots.ts'
import { decodeRowEntry } from '../../../../src/features/kv/core/row.ts'
import { KEYSPACE } from '../keyspace.ts'

interface SavedSnapshot {
  /** The stored versions by client key. */
  readonly versions: ReadonlyMap<string, Uint8Array>
  /** Whether the snapshot says that it shows one point in time. */
  readonly isPointInTime: boolean
}

/** Undefined if the snapshot failed. */
export type SnapshotRows = SavedSnapshot | undefined

/** Resolves to undefined if too few nodes are available, or if one fails midway. */
export async function collectSnapshotRows(snapshots: Snapshots): Promise<SnapshotRows> {
  const plan = await snapshots.open(false)
  if (plan.incompleteKeyspaces.length > 0) return undefined
  const saved = new Map<string, Uint8Array>()
  try {
    for await (const entry of snapshots.mergeRows(plan)) {
      const row = decodeRowEntry(entry)
      const key = row?.keyspace.startsWith(`${KEYSPACE}@`) === true ? readUtf8(row.key) : undefined
      if (key !== undefined) saved.set(key, entry.value)
    }
    return { versions: saved, isPointInTime: plan.scanIds !== undefined }
  } catch {
    return undefined
  }
}
