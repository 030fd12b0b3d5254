import { expect, test } from '@jest/globals'
import { integerParser } from '../../src/cli/numbers.ts'

test('integer flags accept every notation that the released --key-bytes accepted', () => {
  expect(['512', '  512', '512.0', '1e3', '0x200'].map(integerParser(0, 1000))).toEqual([
    512, 512, 512, 1000, 512,
  ])
  for (const text of ['', ' ', '1.5', '-1', '1001', 'many'])
    expect(() => integerParser(0, 1000)(text)).toThrow('an integer from 0 to 1000.')
})
