/**
 * Checks the guarantees of repair: all replicas of a row are equal, and no tombstone remains. There
 * are two exceptions: rows with a far-future timestamp are not repaired until that time, and
 * tombstones of fenced rows are retained.
 */
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import { getOrCompute, memoize } from '../../../../src/base/collections/cache.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { getWatermarkTime } from '../../../../src/features/kv/core/store/write-rules.ts'
import {
  includesReplica,
  getReplicaPlan,
  type ReplicaPlan,
  type RowLocation,
} from '../../../../src/cluster/plan/replica-plan.ts'
import {
  compareVersions,
  hasGuardOrToken,
  isUnguardedTombstone,
  decodeVersionMillis,
} from '../../../../src/features/kv/core/version.ts'
import { getKeyspaceLabel, type RingRecord } from '../../../../src/cluster/record/record.ts'
import { majority } from './quorums.ts'
import type { RunningDisks } from './missed-write-checks.ts'
import type { PlacedRow, RowStore } from '../simulated-parts/row-store.ts'

/**
 * Checks the purge watermarks of replicas. For every version at or below its watermark that any
 * other replica holds, a replica must have that version or a later one, or have purged its
 * tombstone. A superseded version that only a minority holds is exempt, because a repair round may
 * have copied it just after another replica was compared.
 *
 * @param includeFormerReplicas whether to include former replicas, which must hand over their rows
 *   before any watermark rises
 * @param isExcused asked for each row that violates the rule
 */
export function findWatermarkViolations(
  record: RingRecord,
  { getRowStore }: Pick<RunningDisks, 'getRowStore'>,
  includeFormerReplicas: boolean,
  isExcused: (key: Uint8Array) => boolean,
): readonly string[] {
  const stores = record.members.map(({ hostId }) => getRowStore(hostId))
  const violations: string[] = []
  for (const [row, { key, location }] of collectRows(record, stores)) {
    const replicaPlan = getCachedReplicaPlan(record, row, location)
    // While a range moves, some replicas have not streamed its rows yet.
    if (replicaPlan === undefined || replicaPlan.writes.length > 1) continue
    const owners = replicaPlan.reads.members.map(({ id }) => getRowStore(id))
    const versions = listComparedVersions(row, includeFormerReplicas ? stores : owners)
    if (isRowMissingBelowWatermark(row, key, versions, owners) && !isExcused(key))
      violations.push(`${decodeClientKey(key)} is unknown to a replica whose floor lies above it`)
  }
  return violations
}

/** Returns the versions of a row on these disks that the purge watermarks apply to. */
function listComparedVersions(row: string, stores: readonly RowStore[]): Uint8Array[] {
  const versions: Uint8Array[] = []
  for (const rows of stores) {
    // A stale disk has rows that all other replicas have deleted.
    const version = rows.isStale ? null : rows.getByKeyString(row)
    // Fenced rows are ordered by fencing token, not by timestamp.
    if (version !== null && !hasGuardOrToken(version)) versions.push(version)
  }
  return versions
}

/** Whether any owner lacks a required version of a row that its purge watermark covers. */
function isRowMissingBelowWatermark(
  row: string,
  key: Uint8Array,
  versions: readonly Uint8Array[],
  owners: readonly RowStore[],
): boolean {
  const latest = findLatestVersion(versions)
  return owners.some((rows) => {
    const stored = rows.getByKeyString(row)
    if (compareVersions(latest, stored) <= 0) return false
    const { purgeWatermark } = rows.watermarks.at(key)
    return selectRequiredVersions(versions, owners.length).some((version) =>
      isMissingBelowWatermark(version, stored, purgeWatermark),
    )
  })
}

function findLatestVersion(versions: readonly Uint8Array[]): Uint8Array | null {
  if (versions.length === 0) return null
  return versions.reduce((latest, each) => (compareBytes(each, latest) > 0 ? each : latest))
}

/** Selects the latest version of a row, and those that a majority of its replicas holds. */
function selectRequiredVersions(
  versions: readonly Uint8Array[],
  replicaCount: number,
): Uint8Array[] {
  const latest = findLatestVersion(versions)
  return versions.filter((version) => {
    const copies = versions.filter((other) => compareBytes(other, version) === 0)
    return compareVersions(version, latest) === 0 || copies.length >= majority(replicaCount)
  })
}

/** Whether a replica that has `stored` lacks a version that its purge watermark covers. */
function isMissingBelowWatermark(
  version: Uint8Array,
  stored: Uint8Array | null,
  purgeWatermark: number,
): boolean {
  // A replica without the tombstone may have purged it, and a write that replaces an older row may
  // still be in flight.
  const isExplained = (stored === null || isTokenOnly(stored)) === isUnguardedTombstone(version)
  return (
    getWatermarkTime(version) <= purgeWatermark &&
    !isExplained &&
    compareVersions(version, stored) > 0
  )
}

/** An entry without a timestamp is no row and no tombstone: it holds only a fencing token. */
function isTokenOnly(stored: Uint8Array): boolean {
  return decodeVersionMillis(stored) === 0
}

/**
 * Describes the rows that differ between replicas or still have a tombstone that is to be purged.
 * @param upTo leaves out the rows with later timestamps, in epoch milliseconds
 */
export function findUnrepairedRows(
  record: RingRecord,
  { live, getRowStore }: RunningDisks,
  upTo: Millis,
  tombstones: 'purged' | 'kept',
): readonly string[] {
  const found = new Set<string>()
  for (const [row, { key, location }] of collectRows(record, live.map(getRowStore))) {
    const replicaPlan = getCachedReplicaPlan(record, row, location)
    const stored = (replicaPlan?.reads.members ?? []).map(({ id }) =>
      getRowStore(id).getByKeyString(row),
    )
    if (stored.some((value) => value !== null && decodeVersionMillis(value) > upTo)) continue
    const name = decodeClientKey(key)
    const [first = null] = stored
    const isTombstone = first !== null && isUnguardedTombstone(first) && !isTokenOnly(first)
    if (stored.some((value) => !isSameValue(value, first)))
      found.add(`the replicas of ${name} differ`)
    else if (isTombstone && tombstones === 'purged') found.add(`the tombstone of ${name} remains`)
  }
  return [...found]
}

/**
 * Describes the rows still stored by members that no longer own them. Until it is handed over, such
 * a row may be the only copy of a write at ONE.
 */
export function findRowsAtFormerReplicas(
  record: RingRecord,
  { live, getRowStore }: RunningDisks,
): readonly string[] {
  const members = record.members.map(({ hostId }) => hostId).filter((id) => live.includes(id))
  const found = members.flatMap((hostId) =>
    [...collectRows(record, [getRowStore(hostId)])].flatMap(([row, { key, location }]) => {
      const replicaPlan = getCachedReplicaPlan(record, row, location)
      return replicaPlan === undefined || includesReplica(replicaPlan.reads, hostId)
        ? []
        : [decodeClientKey(key)]
    }),
  )
  return [...new Set(found)].map((name) => `a former replica has ${name}`)
}

function isSameValue(a: Uint8Array | null, b: Uint8Array | null): boolean {
  return a === b || (a !== null && b !== null && compareBytes(a, b) === 0)
}

/** Returns all rows in these stores, by their key as a string. */
function collectRows(
  record: RingRecord,
  stores: readonly RowStore[],
): ReadonlyMap<string, PlacedRow> {
  const rows = new Map<string, PlacedRow>()
  for (const keyspace of record.keyspaces)
    for (const store of stores) store.addTo(rows, getKeyspaceLabel(keyspace))
  return rows
}

/** Caches the replicas of each row under each ring record, because every check needs them. */
const getReplicaPlanCache = memoize((_: RingRecord) => new Map<string, ReplicaPlan | undefined>())

function getCachedReplicaPlan(
  record: RingRecord,
  row: string,
  location: RowLocation,
): ReplicaPlan | undefined {
  return getOrCompute(getReplicaPlanCache(record), row, () => getReplicaPlan(record, location))
}

/** Extracts the client's key from a storage key. */
export function decodeClientKey(key: Uint8Array): string {
  return new TextDecoder().decode(key.subarray(key.indexOf(0) + 9))
}
