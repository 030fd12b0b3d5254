/** Binary search in sorted arrays. */
import { at } from './assert.js'

/**
 * Returns the number of leading items that satisfy the predicate.
 * @param isFirst must be true for a prefix of the array and false for the rest
 */
export function countFirst<T>(items: readonly T[], isFirst: (item: T) => boolean): number {
  let [low, high] = [0, items.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isFirst(at(items, middle))) low = middle + 1
    else high = middle
  }
  return low
}
