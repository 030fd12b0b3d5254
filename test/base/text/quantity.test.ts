import { expect, test } from '@jest/globals'
import { parseQuantity } from '../../../src/base/text/quantity.ts'

test.each([
  ['250', 'ms', 250],
  ['1.1 s', 'ms', 1100],
  ['-2min', 'ms', -120_000],
  ['500ms', 's', 0.5],
  ['0.5%', '%', 0.5],
  ['0.7 %', 'fraction', 0.007],
  ['2TiB', 'B', 2 ** 41],
  ['500 GB', 'B', 5e11],
  ['3k', 'B', 3000],
  ['1 KiB', 'bytes', 1024],
  ['32MiB/s', 'B/s', 2 ** 25],
  ['32mib', 'B/s', 2 ** 25],
  ['1 GiB/s', 'MiB/s', 1024],
])('%s in the unit %s is %d', (text, unit, value) => {
  expect(parseQuantity(text, unit)).toBe(value)
})

test.each([
  ['', 'ms'],
  ['s', 'ms'],
  ['5m', 'ms'],
  ['5%', 'ms'],
  ['1 s 2', 'ms'],
  ['1 MiB/s', 'B'],
  ['1 s', 'B/s'],
  ['5 s', 'nodes'],
  ['5k', ''],
])('"%s" is no quantity in the unit "%s"', (text, unit) => {
  expect(parseQuantity(text, unit)).toBeUndefined()
})
