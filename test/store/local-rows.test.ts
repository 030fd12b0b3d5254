/** How the store library reads a range from the builder's storage. */
import { expect, jest, test } from '@jest/globals'
import { LocalRows } from '../../src/store/local-rows.ts'
import { systemRuntime } from '../../src/store/runtime.ts'
import { computeKeyToken, toIntervals, WHOLE_RING } from '../../src/store/token-intervals.ts'
import { MemoryStorage } from './memory-storage.ts'

const TOKENS = [WHOLE_RING.first, -1n, 0n, 1n, WHOLE_RING.last]

test.each([1, 255, 256, 513])(
  'pages cover each row of every range once, with %d keys per token',
  async (keysPerToken) => {
    const local = new LocalRows(new MemoryStorage(), systemRuntime)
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
          for await (const { rows } of local.readPages({ keyspace: 'shop@1' }, interval))
            found.push(...rows.map(({ key }) => key))
        const expected = all.filter(({ token }) =>
          left < right ? left < token && token <= right : left < token || token <= right,
        )
        expect(found.join()).toBe(expected.map(({ key }) => key).join())
      }
  },
)

test('storage is asked for few rows at a time while values are large', async () => {
  const storage = new MemoryStorage()
  const value = Buffer.alloc(2 ** 20)
  const tokens = Array.from({ length: 300 }, (_, i) => BigInt(i))
  storage.merge(
    'shop@1',
    tokens.map((token) => ({ token, key: String(token), version: '1', value })),
  )
  const scan = jest.spyOn(storage, 'scan')
  for await (const { rows } of new LocalRows(storage, systemRuntime).readPages(
    { keyspace: 'shop@1' },
    WHOLE_RING,
  ))
    expect(rows.length).toBe(1)
  expect(new Set(scan.mock.calls.slice(1).map(([, , limit]) => limit))).toEqual(new Set([4]))
})

test('a store keeps its ID as long as it keeps its rows', async () => {
  const storage = new MemoryStorage()
  const id = await new LocalRows(storage, systemRuntime).loadId()
  expect(await new LocalRows(storage, systemRuntime).loadId()).toBe(id)
  expect(await new LocalRows(new MemoryStorage(), systemRuntime).loadId()).not.toBe(id)
})

test('a key without a UTF-8 encoding is rejected', () => {
  expect(() => computeKeyToken('a\ud83d')).toThrow(TypeError)
  expect(typeof computeKeyToken('a😀')).toBe('bigint')
})
