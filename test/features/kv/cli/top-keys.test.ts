/** Tests the text of `murmur kv top`. */
import { expect, test } from '@jest/globals'
import { formatTopKeys } from '../../../../src/features/kv/cli/top-keys.ts'

test('the reason for a missing sample ends with one punctuation mark', () => {
  const missing = [
    { name: 'n2', why: 'a' },
    { name: 'n3', why: 'b?' },
  ]
  const lines = formatTopKeys({
    seconds: 1,
    requests: 0,
    reads: 0,
    writes: 0,
    bytes: 0,
    keys: [],
    missing,
  })
  expect(lines.slice(1).map((line) => line.slice(-2))).toEqual(['a.', 'b?'])
})
