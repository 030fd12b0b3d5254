/** How the store library reads a range from the builder's storage. */
import { expect, test } from '@jest/globals'
import { LocalRows, readPages } from '../../src/store/local-rows.js'
import { computeKeyToken, toIntervals, WHOLE_RING } from '../../src/store/token-intervals.js'
import { MemoryStorage } from './memory-storage.js'

const TOKENS = [WHOLE_RING.first, -1n, 0n, 1n, WHOLE_RING.last]

test.each([1, 255, 256, 513])(
  'pages cover each row of every range once, with %d keys per token',
  async (keysPerToken) => {
    const local = new LocalRows(new MemoryStorage())
    const all = TOKENS.flatMap((token) =>
      Array.from({ length: keysPerToken }, (_, i) => ({
        ...{ token, key: `${token} ${i}` },
        ...{ version: '1', value: null },
      })),
    )
    await local.merge('shop@1', all)
    for (const left of TOKENS)
      for (const right of TOKENS) {
        const found: string[] = []
        for (const interval of toIntervals([String(left), String(right)]))
          for await (const rows of readPages(interval, (rest) => local.readPage('shop@1', rest)))
            found.push(...rows.map(({ key }) => key))
        const expected = all.filter(({ token }) =>
          left < right ? left < token && token <= right : left < token || token <= right,
        )
        expect(found.join()).toBe(expected.map(({ key }) => key).join())
      }
  },
)

test('a store keeps its ID as long as it keeps its rows', async () => {
  const storage = new MemoryStorage()
  const id = await new LocalRows(storage).loadId()
  expect(await new LocalRows(storage).loadId()).toBe(id)
  expect(await new LocalRows(new MemoryStorage()).loadId()).not.toBe(id)
})

test('a key without a UTF-8 encoding is rejected', () => {
  expect(() => computeKeyToken('a\ud83d')).toThrow(TypeError)
  expect(typeof computeKeyToken('a😀')).toBe('bigint')
})
