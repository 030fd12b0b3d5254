/** Backoffs and the codec for measurements stay meaningful for any duration or count. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { MAX_VARINT } from '../../src/base/wire/bytes.ts'
import { decodeBytes, encodeToBytes, roundedVarint } from '../../src/base/wire/codec.ts'
import { formatSeconds } from '../../src/base/text/quantity.ts'
import { getBackoffFactor } from '../../src/base/timers.ts'
import { anyCount, anySpan, ascending, forAll } from '../harness/spans.ts'

const roundTrip = (value: number): number | undefined =>
  decodeBytes(roundedVarint, encodeToBytes(roundedVarint, value, 8))

test('a measurement is encoded as the nearest number that a varint can hold', async () => {
  await forAll(anySpan, (span) => expect(roundTrip(span)).toBe(Math.round(span)))
  await forAll(fc.double({ max: 0 }), (value) => expect(roundTrip(value)).toBe(0))
  await forAll(fc.double({ min: MAX_VARINT, noNaN: true }), (value) =>
    expect(roundTrip(value)).toBe(MAX_VARINT),
  )
  expect(roundTrip(NaN)).toBe(0)
})

test('the backoff factor rises from 1 to at most 8, however many requests went unanswered', async () => {
  await forAll(ascending(anyCount), ([fewer, more]) => {
    expect(getBackoffFactor(fewer)).toBeGreaterThanOrEqual(1)
    expect(getBackoffFactor(more)).toBeGreaterThanOrEqual(getBackoffFactor(fewer))
    expect(getBackoffFactor(more)).toBeLessThanOrEqual(8)
  })
})

test('any duration is formatted as whole numbers with units', async () => {
  await forAll(anySpan, (span) =>
    expect(formatSeconds(span / 1000)).toMatch(/^\d+ \w+( \d+ \w+)?$/),
  )
})
