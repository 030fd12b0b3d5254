/**
 * Settles the rows on which the sources of a stream disagree: one has the row, and another takes it
 * for deleted. A stream reads only as many sources as it needs, so it asks all old replicas about
 * these rows. Following a single source would copy the fault of its disk to every new replica, and
 * those would then outvote the good disks.
 */
import { at } from '../../../../base/assert.ts'
import { successorKey, type Entry, type Span, type Storage } from '../../../../base/storage.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import {
  findWatermarks,
  type RepairWatermarks,
  type WatermarkSpan,
} from '../store/repair-watermarks.ts'
import { mergeVersions } from '../store/row-fence.ts'
import { getTieVerdict, judgeRow, type RowEvidence, type RowVerdict } from '../store/row-verdict.ts'
import type { Removal, VersionedStore } from '../store/versioned-store.ts'
import { getPurgeRemainder, getWatermarkTime } from '../store/write-rules.ts'
import { isTombstoneVersion } from '../version.ts'

/** What one old replica stores for some keys. */
export interface ReplicaRows {
  /** By `key.join()`. */
  readonly versions: ReadonlyMap<string, Uint8Array>
  readonly watermarks: readonly WatermarkSpan[]
}

/** What one old replica stores for one row. */
export interface ReplicaRow {
  readonly hasRow: boolean
  readonly watermarks: RepairWatermarks
}

export interface DisputeDeps {
  readonly store: Pick<VersionedStore, 'remove' | 'restore'>
  /** The old replicas whose evidence counts, and can still be expected. */
  readonly replicas: readonly HostId[]
  /** Whether the range has two old replicas, including any whose evidence does not count. */
  readonly isPair?: boolean
  /** Reads the given keys, which lie in the span. Rejects if the replica cannot be read. */
  readonly read: (replica: HostId, span: Span, keys: ReadonlySet<string>) => Promise<ReplicaRows>
  readonly isMoveActive: () => boolean
}

/** The verdict on a row depends on replicas that cannot be read at present. */
export class UndecidedRowError extends Error {
  readonly replicas: readonly HostId[]

  constructor(replicas: readonly HostId[]) {
    super('the sources disagree on whether a row was deleted')
    this.replicas = replicas
  }
}

/** Returns this node's own evidence. It is one of the old replicas in a refill. */
export async function readLocalRows(
  { storage, store }: { readonly storage: Storage; readonly store: VersionedStore },
  span: Span,
  keys: ReadonlySet<string>,
): Promise<ReplicaRows> {
  const versions = new Map<string, Uint8Array>()
  for await (const batch of storage.scan(span))
    for (const { key, value } of batch) if (keys.has(key.join())) versions.set(key.join(), value)
  return { versions, watermarks: (await store.readWatermarks()).splitSpan(span) }
}

/**
 * Stores the disputed rows that are present, and removes those that were deleted.
 *
 * @param rows at least one, in key order
 * @throws {UndecidedRowError} if the stream must wait for a replica
 */
export async function settleDisputedRows(rows: readonly Entry[], deps: DisputeDeps): Promise<void> {
  const { store, replicas, isPair, read, isMoveActive } = deps
  const span = { from: at(rows, 0).key, to: successorKey(at(rows, rows.length - 1).key) }
  const keys = new Set(rows.map(({ key }) => key.join()))
  const responses = await Promise.all(
    replicas.map((replica) => read(replica, span, keys).catch(() => undefined)),
  )
  const present: Entry[] = []
  const deleted: Removal[] = []
  for (const { key, value } of rows) {
    const versions = responses.map((response) => response?.versions.get(key.join()))
    const newest = versions.reduce<Uint8Array>((a, b) => (b ? mergeVersions(a, b) : a), value)
    const evidence = responses.map((response, i) => {
      const version = versions[i]
      const hasRow = version !== undefined && getWatermarkTime(version) > 0
      return response && { hasRow, watermarks: findWatermarks(response.watermarks, key) }
    })
    // A tombstone is kept like a row that is present, because either verdict means the same.
    const verdict = isTombstoneVersion(newest)
      ? 'present'
      : judgeStreamedRow(getWatermarkTime(newest), evidence, isPair)
    if (verdict === 'unknown') throw new UndecidedRowError(replicas.filter((_, i) => !responses[i]))
    if (verdict === 'present') present.push({ key, value: newest })
    else deleted.push({ key, value, left: getPurgeRemainder(value) })
  }
  // Rows that are stored after the movement has ended would never be cleaned up.
  if (!isMoveActive()) throw new Error('the range movement has ended')
  await store.restore(present)
  await store.remove(deleted, isMoveActive)
}

/**
 * Judges a row by what the old replicas store. Unlike repair, a stream may have to do without a
 * replica that is gone for good, which often leaves a tie. The watermarks break it: a holder that
 * has taken part in the same repairs as the others is no stale disk, so the row was not deleted.
 *
 * @param writtenAt the row's time, as `getWatermarkTime` returns it
 * @param replicas undefined for one that could not be read
 * @param isPair whether the range has no further replica. A tie is then broken as in repair, because
 *   a stale disk raises its own write barrier as soon as it begins a round
 */
export function judgeStreamedRow(
  writtenAt: number,
  replicas: readonly (ReplicaRow | undefined)[],
  isPair = false,
): RowVerdict {
  const evidence = replicas.map((replica): RowEvidence => {
    if (replica === undefined) return 'unknown'
    if (replica.hasRow) return 'has'
    return replica.watermarks.purgeWatermark >= writtenAt ? 'purged' : 'lacks'
  })
  const purgedUpTo = Math.max(...replicas.map((each) => each?.watermarks.purgeWatermark ?? 0))
  const hasCurrentHolder = replicas.some(
    (each) =>
      each?.hasRow === true &&
      each.watermarks.purgeWatermark >= writtenAt &&
      each.watermarks.writeBarrier >= purgedUpTo,
  )
  const isIncomplete = evidence.includes('unknown')
  // Until both sides of the dispute have been read, their watermarks cannot be compared.
  const isOneSided = isIncomplete && !(evidence.includes('has') && evidence.includes('purged'))
  const holder = replicas.find((each) => each?.hasRow === true)?.watermarks.purgeWatermark
  const isKept = isPair
    ? getTieVerdict(2, { holder, other: purgedUpTo }) === 'present'
    : hasCurrentHolder
  const tie = isKept ? 'present' : 'deleted'
  return judgeRow(evidence, {
    // The source that took the row for deleted may be the one that cannot be read now.
    isDisputed: isIncomplete || evidence.includes('purged'),
    tie: isOneSided ? 'unknown' : tie,
  })
}
