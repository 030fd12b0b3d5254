/** Enforces the limit of `cluster/changes/streaming/streaming-space.ts` on the disk of the row store. */
import { DiskReserve, getFreeBytes } from '../../../agent/disk/free-space.ts'
import { StorageError } from '../../../base/storage.ts'
import { getStreamingReserve } from '../../../cluster/changes/streaming/streaming-space.ts'
import type { SpaceCheck } from '../core/streaming/span-transfer.ts'

/** @param minFreeBytes the free space below which the store rejects all writes */
export function createStreamingSpaceCheck(
  directory: string,
  minFreeBytes: number,
  getFree = getFreeBytes,
): SpaceCheck {
  const reserve = new DiskReserve(directory, minFreeBytes, getFree, getStreamingReserve)
  return async (bytes) => {
    const shortage = await reserve.checkSpace(bytes)
    if (shortage !== undefined)
      throw new StorageError(
        'full',
        `The disk has no space left for streaming (${shortage}).`,
        'The rest is kept for clients.',
      )
  }
}
