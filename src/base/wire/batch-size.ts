/** Sizes batches for messages with a byte limit. */

/**
 * Counts the leading items whose total size is within the limit. The first item always counts, even
 * if it alone exceeds the limit.
 */
export function countItemsThatFit<T>(
  items: readonly T[],
  maxBytes: number,
  sizeOf: (item: T) => number,
): number {
  let bytes = 0
  const end = items.findIndex((item, i) => {
    bytes += sizeOf(item)
    return i > 0 && bytes > maxBytes
  })
  return end < 0 ? items.length : end
}
