import { expect, test } from '@jest/globals'
import { Random } from '../../../../src/base/random.js'
import { encodeUtf8, readUtf8 } from '../../../../src/base/utf8.js'
import {
  KeyCounts,
  MAX_COUNTED_BYTES,
  MAX_COUNTED_KEYS,
} from '../../../../src/features/kv/core/key-counts.js'
import { MAX_ROW_KEY_BYTES } from '../../../../src/features/kv/core/row.js'

test.each([0, 0.01, 0.3])(
  'merged counts are at most 0.2 points too low, if one key has a share of %d',
  (share) => {
    const random = Random.from(1)
    const exact = new Map<string, number>()
    const merged = new KeyCounts()
    for (let agent = 0; agent < 3; agent++) {
      const counts = new KeyCounts()
      for (let i = 0; i < 5000; i++) {
        const key = random.between(0, 1) < share ? 'hot/é' : `k${random.int(5000)}`
        exact.set(key, (exact.get(key) ?? 0) + 1)
        counts.add('shop', encodeUtf8(key))
      }
      for (const { keyspace, key, count } of counts.list()) merged.add(keyspace, key, count)
    }
    const found = new Map(merged.list().map(({ key, count }) => [readUtf8(key), count]))
    const errors = [...exact].map(([key, count]) => count - (found.get(key) ?? 0))
    expect(found.size).toBeLessThanOrEqual(MAX_COUNTED_KEYS)
    expect(Math.min(...errors)).toBeGreaterThanOrEqual(0)
    expect(Math.max(...errors)).toBeLessThanOrEqual(0.002 * 15_000)
  },
)

test('the longest keys stay within the limit on bytes', () => {
  const counts = new KeyCounts()
  for (let i = 0; i < 40; i++) counts.add('shop', new Uint8Array(MAX_ROW_KEY_BYTES).fill(i), i + 1)
  const keys = counts.list().map(({ key }) => key)
  expect(keys.length * MAX_ROW_KEY_BYTES).toBeLessThanOrEqual(MAX_COUNTED_BYTES)
  expect(keys[0]?.[0]).toBe(39)
})
