/**
 * The metadata entry with a node's repair progress: up to what time its replicas are known to be
 * consistent, and for which members it stores hints. It lets any agent show the repair status of
 * the whole cluster.
 */
import { memoize } from '../../base/collections/cache.ts'
import {
  mapCodec,
  decodePrefix,
  encodeToBytes,
  truncatedList,
  struct,
  text,
  roundedVarint,
  type Codec,
  type Infer,
} from '../../base/wire/codec.ts'
import type { Millis } from '../../base/machine.ts'
import { hostId } from '../../cluster/record/fields.ts'
import type { RepairProgress } from '../repair-progress.ts'

// Every member stores this entry for every node, so its lists are short. Items beyond the limits
// are omitted.
/** The keyspaces with the oldest repairs are reported first. */
export const MAX_REPORTED_KEYSPACES = 16
/** Maximum number of members for which hints are reported. */
const MAX_HINTED_MEMBERS = 32
/** Maximum number of members per keyspace that are reported as blocking its repair. */
const MAX_AWAITED_MEMBERS = 4
/** Maximum length of a keyspace label. */
const MAX_LABEL_BYTES = 65
/** Upper bound on the encoded size, at 16 bytes per host ID. */
const MAX_ENTRY_BYTES =
  8 +
  MAX_REPORTED_KEYSPACES * (MAX_LABEL_BYTES + 20 + MAX_AWAITED_MEMBERS * 16) +
  MAX_HINTED_MEMBERS * 32

/**
 * Times are rounded down to the minute, so that a rising watermark does not republish the entry
 * constantly.
 */
const MINUTE_MS: Millis = 60_000
const minutes = mapCodec(
  roundedVarint,
  (time: Millis) => Math.floor(time / MINUTE_MS),
  (count) => count * MINUTE_MS,
)

/**
 * Codec for a keyspace's repair watermark. `since` is written only if `upTo` is null, meaning that
 * no repair has completed yet.
 */
const watermarkCodec: Codec<Pick<RepairProgress, 'upTo' | 'since'>> = {
  write: (out, { upTo, since }) => {
    minutes.write(out, upTo ?? 0)
    if ((upTo ?? 0) < MINUTE_MS) minutes.write(out, since)
  },
  read: (from) => {
    const upTo = minutes.read(from)
    return upTo === 0 ? { upTo: null, since: minutes.read(from) } : { upTo, since: 0 }
  },
}
const KeyspaceProgress = struct({
  keyspace: text(MAX_LABEL_BYTES),
  watermark: watermarkCodec,
  /** The number of tombstones that are still stored. */
  marks: roundedVarint,
  /** The members that hold back the watermark. */
  waitsFor: truncatedList(hostId, MAX_AWAITED_MEMBERS),
})

const RepairMetadata = struct({
  keyspaces: truncatedList(
    mapCodec(
      KeyspaceProgress,
      ({ upTo, since, ...progress }: RepairProgress) => ({
        ...progress,
        watermark: { upTo, since },
      }),
      ({ watermark: times, ...progress }) => ({ ...progress, ...times }),
    ),
    MAX_REPORTED_KEYSPACES,
  ),
  /**
   * The number of hints stored for each member. `lastUnhintedMissAt` is when the member last missed
   * a row for which there was no space for a hint.
   */
  hints: truncatedList(
    struct({ hostId, count: roundedVarint, lastUnhintedMissAt: minutes }),
    MAX_HINTED_MEMBERS,
  ),
})
export type RepairMetadata = Infer<typeof RepairMetadata>

/** Returns null if there is nothing to report. */
export function encodeRepairMetadata({ keyspaces, hints }: RepairMetadata): Uint8Array | null {
  if (keyspaces.length + hints.length === 0) return null
  const oldestFirst = [...keyspaces].sort((a, b) => (a.upTo ?? 0) - (b.upTo ?? 0))
  return encodeToBytes(RepairMetadata, { keyspaces: oldestFirst, hints }, MAX_ENTRY_BYTES)
}

/** Cached, because repair polls the entries of all members, which rarely change. */
export const decodeRepairMetadata = memoize(
  (bytes: Uint8Array): RepairMetadata =>
    decodePrefix(RepairMetadata, bytes) ?? { keyspaces: [], hints: [] },
)
