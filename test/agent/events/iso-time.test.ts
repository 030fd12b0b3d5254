import { expect, test } from '@jest/globals'
import fc from 'fast-check'
import { formatIsoTime } from '../../../src/agent/events/iso-time.js'

test('formatIsoTime equals toISOString for every valid time', () => {
  const recent = fc.double({ min: 0, max: 4e12, noNaN: true })
  const anyTime = fc.date({ noInvalidDate: true }).map((date) => date.getTime())
  fc.assert(
    fc.property(fc.oneof(recent, fc.integer({ min: -1e14, max: 3e14 }), anyTime), (time) => {
      expect(formatIsoTime(time)).toBe(new Date(time).toISOString())
    }),
  )
})
