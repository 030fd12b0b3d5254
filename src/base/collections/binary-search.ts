/** Binary search in sorted arrays. */
import { at } from '../assert.ts'

/**
 * Returns the number of leading items that satisfy the predicate.
 * @param predicate must be true for a prefix of the array and false for the rest
 */
export function partitionPoint<T>(items: readonly T[], predicate: (item: T) => boolean): number {
  let low = 0
  let high = items.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (predicate(at(items, middle))) low = middle + 1
    else high = middle
  }
  return low
}
