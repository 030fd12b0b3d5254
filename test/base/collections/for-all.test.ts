/**
 * Tests that an exception from one callback does not prevent the remaining callbacks from running.
 */
import { expect, test } from '@jest/globals'
import { forEachDeferringErrors } from '../../../src/base/collections/for-all.ts'

test('every item is processed even if a callback throws, and the first error is rethrown', () => {
  const processed: number[] = []
  const callback = (n: number): void => {
    processed.push(n)
    if (n > 1) throw new Error(String(n))
  }
  expect(() => forEachDeferringErrors([1, 2, 3, 4], callback)).toThrow('2')
  expect(processed).toEqual([1, 2, 3, 4])
})
