/**
 * Reads which replicas the members report as having missed their writes. As in `repair status`, the
 * last report of a member that is down still counts.
 */
import type { Millis } from '../../../../base/machine.ts'
import { MISSED_WRITES_METADATA_KEY, REPAIR_METADATA_KEY } from '../../../../base/metadata-keys.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import { decodeMissedWrites } from '../../../../reports/metadata/missed-writes-metadata.ts'
import { decodeRepairMetadata } from '../../../../reports/metadata/repair-metadata.ts'
import type { ClusterView } from '../cluster-view.ts'

interface ReportedMiss {
  readonly hostId: HostId
  /** When the replica last missed a write that has no hint, in epoch milliseconds; 0 if never. */
  readonly lastUnhintedMissAt: Millis
}

/** Lists the replicas that a holder names. A replica may be listed twice. */
export function listReportedMisses(
  cluster: Pick<ClusterView, 'getLastMetadata'>,
  holder: HostId,
): readonly ReportedMiss[] {
  const missed = cluster.getLastMetadata(holder, MISSED_WRITES_METADATA_KEY)
  const repair = cluster.getLastMetadata(holder, REPAIR_METADATA_KEY)
  const absences = missed ? decodeMissedWrites(missed) : []
  return [
    ...absences.map(({ hostId }) => ({ hostId, lastUnhintedMissAt: 0 })),
    ...(repair ? decodeRepairMetadata(repair).hints : []),
  ]
}

/**
 * Finds the replicas with missed writes that only repair can deliver, because they have no hints or
 * the holder of the hints is down.
 * @returns the latest `lastUnhintedMissAt` of each
 */
export function findReplicasAwaitingRepair(
  cluster: Pick<ClusterView, 'self' | 'record' | 'isPresent' | 'getLastMetadata'>,
): ReadonlyMap<HostId, Millis> {
  const found = new Map<HostId, Millis>()
  for (const { hostId: holder } of cluster.record?.members ?? []) {
    const isDown = holder !== cluster.self && !cluster.isPresent(holder)
    for (const { hostId, lastUnhintedMissAt } of listReportedMisses(cluster, holder))
      if (isDown || lastUnhintedMissAt > 0)
        found.set(hostId, Math.max(lastUnhintedMissAt, found.get(hostId) ?? 0))
  }
  return found
}
