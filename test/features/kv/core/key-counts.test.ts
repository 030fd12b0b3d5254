import { expect, test } from '@jest/globals'
import { KEY_MEASURES, type KeyMeasure } from '../../../../src/base/settings/key-sample-limits.ts'
import { Random } from '../../../../src/base/random.ts'
import { encodeUtf8, readUtf8 } from '../../../../src/base/utf8.ts'
import {
  addUsage,
  KeyCounts,
  MAX_COUNTED_BYTES,
  MAX_COUNTED_KEYS,
  NO_USAGE,
  type Usage,
} from '../../../../src/features/kv/core/key-counts.ts'
import { MAX_ROW_KEY_BYTES } from '../../../../src/features/kv/core/row.ts'

function createUsage(reads: 0 | 1, bytes: number): Usage {
  return { requests: 1, reads, writes: 1 - reads, bytes }
}

test.each(KEY_MEASURES.flatMap((by) => [0, 0.01, 0.3].map((share) => [by, share] as const)))(
  'merged counts of %s are at most 0.2 points too low, and none is too high, if one key has a share of %d',
  (by, share) => {
    const random = Random.from(1)
    const exact = new Map<string, Usage>()
    const merged = new KeyCounts(by)
    for (let agent = 0; agent < 3; agent++) {
      const counts = new KeyCounts(by)
      for (let i = 0; i < 3000; i++) {
        const key = random.between(0, 1) < share ? 'hot/é' : `k${random.int(5000)}`
        const usage = createUsage(random.int(4) === 0 ? 0 : 1, 1 << random.int(20))
        exact.set(key, addUsage(exact.get(key) ?? NO_USAGE, usage))
        counts.add('shop', encodeUtf8(key), usage)
      }
      for (const { keyspace, key, usage } of counts.list()) merged.add(keyspace, key, usage)
    }
    const found = new Map(merged.list().map(({ key, usage }) => [readUtf8(key), usage]))
    const getErrors = (measure: KeyMeasure) =>
      [...exact].map(([key, usage]) => usage[measure] - (found.get(key)?.[measure] ?? 0))
    const total = [...exact.values()].reduce(addUsage)
    const ranked = [...found.values()].map((usage) => usage[by])
    expect(found.size).toBeLessThanOrEqual(MAX_COUNTED_KEYS)
    expect(ranked).toEqual(ranked.filter((each) => each > 0).sort((a, b) => b - a))
    expect(Math.min(...KEY_MEASURES.flatMap(getErrors))).toBeGreaterThanOrEqual(0)
    expect(Math.max(...getErrors(by))).toBeLessThanOrEqual(0.002 * total[by])
  },
)

test('a key that becomes busy late displaces those that filled the table', () => {
  const counts = new KeyCounts('bytes')
  const add = (key: string, bytes: number) =>
    counts.add('shop', encodeUtf8(key), createUsage(1, bytes))
  for (let i = 0; i < MAX_COUNTED_KEYS; i++) add(`early${i}`, 3)
  for (let round = 0; round < 8; round++) {
    add('late', 2)
    for (let i = 0; i < 2 * MAX_COUNTED_KEYS; i++) add(`k${round}/${i}`, 1)
  }
  expect(
    counts
      .list()
      .slice(0, 1)
      .map(({ key }) => readUtf8(key)),
  ).toEqual(['late'])
})

test('the longest keys stay within the limit on bytes', () => {
  const counts = new KeyCounts('bytes')
  for (let i = 0; i < 40; i++)
    counts.add('shop', new Uint8Array(MAX_ROW_KEY_BYTES).fill(i), createUsage(1, i + 1))
  const keys = counts.list().map(({ key }) => key)
  expect(keys.length * MAX_ROW_KEY_BYTES).toBeLessThanOrEqual(MAX_COUNTED_BYTES)
  expect(keys[0]?.[0]).toBe(39)
})
