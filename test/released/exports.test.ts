/** Every value in the last release's library reference is still exported. The type check covers the types. */
import { expect, test } from '@jest/globals'
import * as released from './exports-a9143df81.ts'

test('the package defines every value that the last release documented', () => {
  const entries = Object.entries<unknown>(released)
  expect(entries.length).toBeGreaterThan(40)
  expect(entries.filter(([, value]) => value === undefined)).toEqual([])
})
