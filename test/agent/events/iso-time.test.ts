import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { formatIsoTime } from '../../../src/agent/events/iso-time.ts'

test('formatIsoTime equals toISOString for every valid time', async () => {
  const recent = fc.double({ min: 0, max: 4e12, noNaN: true })
  const anyTime = fc.date({ noInvalidDate: true }).map((date) => date.getTime())
  await fc.assert(
    fc.property(fc.oneof(recent, fc.integer({ min: -1e14, max: 3e14 }), anyTime), (time) => {
      expect(formatIsoTime(time)).toBe(new Date(time).toISOString())
    }),
  )
})

test('a time beyond the range of a Date is formatted as the nearest end of that range', () => {
  expect(formatIsoTime(Number.MAX_SAFE_INTEGER)).toBe('+275760-09-13T00:00:00.000Z')
  expect(formatIsoTime(-Infinity)).toBe('-271821-04-20T00:00:00.000Z')
})
