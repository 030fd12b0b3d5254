import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { BoundedMap } from '../../../src/base/collections/bounded-map.ts'

test('a BoundedMap keeps the most recently added keys, up to its capacity, with their latest values', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 4 }), fc.array(fc.nat(7)), (capacity, keys) => {
      const map = new BoundedMap<number, number>(capacity)
      let expectedKeys: number[] = []
      for (const [index, key] of keys.entries()) {
        map.set(key, index)
        if (!expectedKeys.includes(key)) expectedKeys = [...expectedKeys, key].slice(-capacity)
      }
      expect([...map]).toEqual(expectedKeys.map((key) => [key, keys.lastIndexOf(key)]))
    }),
  )
})
