/** Compares the merged scan of several stores with a simple map model. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import { mergeScans } from '../../../../src/features/kv/core/store/merge-scans.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import { encodeRowVersion } from '../../../../src/features/kv/core/version.ts'

const HOST = '00000000-0000-0000-0000-000000000001'

const anyEntry = fc.record({ key: fc.integer({ min: 0, max: 20 }), millis: fc.nat({ max: 5 }) })
const anyStores = fc.array(fc.uniqueArray(anyEntry, { selector: ({ key }) => key }), {
  maxLength: 5,
})

test('a merged scan yields the newest version of each row once, in key order', async () => {
  await fc.assert(
    fc.property(anyStores, fc.integer({ min: 1, max: 4 }), async (storeContents, batchSize) => {
      const newest = new Map<number, number>()
      for (const { key, millis } of storeContents.flat())
        newest.set(key, Math.max(millis, newest.get(key) ?? 0))
      const found: Entry[] = []
      for await (const each of mergeScans(
        storeContents.map((store) => scan(store.map(createEntry), batchSize)),
      ))
        found.push(each)
      const expected = [...newest].sort(([a], [b]) => a - b)
      expect(found).toEqual(expected.map(([key, millis]) => createEntry({ key, millis })))
    }),
  )
})

test('abandoning a merged scan closes the scan of every store', async () => {
  const closed: string[] = []
  async function* store(name: string): AsyncGenerator<readonly Entry[]> {
    try {
      for (let key = 0; ; key++) {
        await Promise.resolve()
        yield [createEntry({ key, millis: 1 })]
      }
    } finally {
      closed.push(name)
    }
  }
  for await (const { key } of mergeScans([store('a'), store('b')])) if (key[0] === 3) break
  expect(closed.sort()).toEqual(['a', 'b'])
})

function createEntry({ key, millis }: { key: number; millis: number }): Entry {
  const stamp = { millis, counter: 0, hostId: HOST }
  return {
    key: Uint8Array.of(key),
    value: encodeRowVersion({ stamp, value: Uint8Array.of(millis) }),
  }
}

async function* scan(entries: Entry[], batchSize: number): AsyncGenerator<readonly Entry[]> {
  const sorted = entries.sort((a, b) => compareBytes(a.key, b.key))
  for (let i = 0; i < sorted.length; i += batchSize) {
    await Promise.resolve()
    yield sorted.slice(i, i + batchSize)
  }
}
