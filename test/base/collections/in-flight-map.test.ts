import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { InFlightMap } from '../../../src/base/collections/in-flight-map.ts'

test('an InFlightMap behaves like a Map under any sequence of changes', async () => {
  const changes = fc.array(fc.tuple(fc.nat(5), fc.option(fc.record({ id: fc.nat() }))))
  const property = fc.property(changes, (steps) => {
    const actual = new InFlightMap<number, object>()
    const expected = new Map<number, object>()
    for (const [key, value] of steps) {
      for (const map of [actual, expected])
        if (value === null) map.delete(key)
        else map.set(key, value)
      expect(actual.get(key)).toBe(expected.get(key))
    }
    expect(actual.size).toBe(expected.size)
    expect(actual.entries()).toEqual([...expected])
    expect(actual.values()).toEqual([...expected.values()])
  })
  await fc.assert(property, { seed: 1, numRuns: 50 })
})
