/**
 * One node's metadata as an immutable list in version order. Each key appears once, with the
 * version that last set it. Versions missing between two entries were overwritten, so they are not
 * gaps (Scuttlebutt; van Renesse et al., LADIS 2008).
 */
import { utf8Length } from '../../base/utf8.ts'
import type { MetadataUpdate } from './member-update.ts'
import type { InstanceId } from '../identity.ts'

export interface MetadataEntry {
  readonly key: string
  readonly version: number
  /** Null for a deleted key, which is kept so that the deletion propagates. */
  readonly value: Uint8Array | null
}

/** In ascending version order; bounded by the limits of `dissemination/node-metadata.ts`. */
export type MetadataSet = readonly MetadataEntry[]

export const NO_METADATA: MetadataSet = []

/** Counted against the quota for each entry, in addition to its key and value. */
const QUOTA_OVERHEAD_BYTES = 16

/** Returns a copy with the entry added or replaced. The entry must have the highest version. */
export function withMetadataEntry(entries: MetadataSet, entry: MetadataEntry): MetadataSet {
  return [...entries.filter((other) => other.key !== entry.key), entry]
}

/** Keeps the last entry even if it is deleted, because peers reach a version only with its entry. */
export function withoutDeletedEntries(entries: MetadataSet): MetadataSet {
  return entries.filter((entry) => entry.value !== null || entry === entries.at(-1))
}

export function findMetadataEntry(entries: MetadataSet, key: string): MetadataEntry | undefined {
  return entries.find((entry) => entry.key === key)
}

/** Returns the updates that bring a peer from the given version to the latest, oldest first. */
export function metadataUpdatesAfter(
  about: InstanceId,
  entries: MetadataSet,
  version: number,
): MetadataUpdate[] {
  const updates: MetadataUpdate[] = []
  let previousVersion = 0
  for (const entry of entries) {
    const { key, value } = entry
    if (entry.version > version)
      updates.push({ kind: 'metadata', about, previousVersion, version: entry.version, key, value })
    previousVersion = entry.version
  }
  return updates
}

/** The number of bytes that the entries count against the quota. */
export function metadataSize(entries: MetadataSet): number {
  return entries.reduce((sum, entry) => sum + metadataEntrySize(entry), 0)
}

/** The size that the entries would have after `withMetadataEntry`. */
export function metadataSizeWith(entries: MetadataSet, entry: MetadataEntry): number {
  let size = metadataEntrySize(entry)
  for (const other of entries) if (other.key !== entry.key) size += metadataEntrySize(other)
  return size
}

export function metadataEntrySize(entry: MetadataEntry): number {
  return QUOTA_OVERHEAD_BYTES + utf8Length(entry.key) + (entry.value?.length ?? 0)
}
