/** Identifies the one check of the course that tests run sparingly. */
import type { AnyCheck } from '../../book/course/chapter.ts'

/**
 * Chapter 31 runs one scenario with 3, 8 and 64 nodes. The largest takes a quarter of the time of all
 * checks of the course, so only the complete solution runs it.
 */
export function isLargeClusterCheck({ promise }: AnyCheck): boolean {
  return promise.startsWith('one of 64 nodes')
}
