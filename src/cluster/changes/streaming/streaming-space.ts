/**
 * The disk space that streaming may use. A node rejects writes below `minFreeDisk`. Streaming pauses
 * earlier, so that a change that does not fit waits while clients continue to write.
 */

/** Limits the headroom, so that a large `minFreeDisk` does not keep a large disk from being used. */
const MAX_CLIENT_HEADROOM_BYTES = 1024 ** 3

/**
 * Returns the free bytes below which streaming pauses. Streaming may use a node's free bytes above
 * this.
 * @param minFreeBytes the node's `minFreeDisk`, in bytes
 */
export function getStreamingReserve(minFreeBytes: number): number {
  return minFreeBytes + Math.min(minFreeBytes, MAX_CLIENT_HEADROOM_BYTES)
}
