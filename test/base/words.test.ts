/** Tests human-readable formatting of durations, name lists and errors. */
import { expect, test } from '@jest/globals'
import { formatList } from '../../src/base/text/format-list.ts'
import { formatSeconds } from '../../src/base/text/quantity.ts'
import { errorCodes, errorMessage } from '../../src/base/text/error-details.ts'

test('durations are formatted in two units, and negative durations as 0 s', () => {
  expect([-3700, -0.4, 0, 59.2, 7500].map(formatSeconds)).toEqual([
    '0 s',
    '0 s',
    '0 s',
    '1 min 0 s',
    '2 h 5 min',
  ])
})

test('a long list of names ends with "1 other" or "N others"', () => {
  const names = Array.from({ length: 8 }, (_, i) => `n${i + 1}`)
  expect(formatList(names.slice(0, 2))).toBe('n1 and n2')
  expect(formatList(names.slice(0, 7))).toBe('n1, n2, n3, n4, n5, n6 and 1 other')
  expect(formatList(names)).toBe('n1, n2, n3, n4, n5, n6 and 2 others')
})

test('an AggregateError from a failed connection yields the first message and its code', () => {
  const refused = ['127.0.0.1:1', '::1:1'].map((address) =>
    Object.assign(new Error(`connect ECONNREFUSED ${address}`), { code: 'ECONNREFUSED' }),
  )
  // `net.connect` throws this for `localhost`, which has two addresses.
  const both = Object.assign(new AggregateError(refused), { code: 'ECONNREFUSED' })
  const fetched = new TypeError('fetch failed', { cause: both })
  expect(errorMessage(both)).toBe('connect ECONNREFUSED 127.0.0.1:1')
  expect(errorMessage(fetched)).toBe('connect ECONNREFUSED 127.0.0.1:1')
  expect(errorCodes(fetched)[0]).toBe('ECONNREFUSED')
  expect(errorMessage(new Error(''))).toBe('Error')
})
