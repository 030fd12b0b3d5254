/** Warns of a disk that is filling up, from the point at which streaming to it pauses. */
import { DiskReserve, getFreeBytes } from '../../../agent/disk/free-space.ts'
import type { FindingReporter } from '../../../agent/health/local-findings.ts'
import { getStreamingReserve } from '../../../cluster/changes/streaming/streaming-space.ts'
import { createFinding } from '../../../reports/finding.ts'

export const LOW_DISK_CHECK_INTERVAL_MS = 10_000

/**
 * Returns a check that reports or clears `disk.low`.
 * @param minFreeBytes the node's `minFreeDisk`, in bytes
 */
export function createLowDiskCheck(
  directory: string,
  minFreeBytes: number,
  findings: FindingReporter,
  getFree = getFreeBytes,
): () => Promise<void> {
  const reserve = new DiskReserve(directory, minFreeBytes, getFree, getStreamingReserve)
  return async () => {
    reserve.forceNextCheck()
    // A disk that cannot be measured fails its writes too, which `StorageHealth` reports.
    const shortage = await reserve.checkSpace(0).catch(() => undefined)
    if (shortage === undefined) findings.clear('disk.low')
    else findings.report(createFinding('disk.low', {}))
  }
}
