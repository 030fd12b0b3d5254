/**
 * Tests the store's upper bound on the timestamps that it has accepted. The bound must never be too
 * low.
 */
import { expect, test } from '@jest/globals'
import { MAX_HLC_TIME, type HlcTime } from '../../../../src/features/kv/core/hybrid-clock.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { encodeRowEntry } from '../../../../src/features/kv/core/row.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import { raiseWatermarksTo } from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'

const NOON = 1_800_000_000_000

function createRow(name: string, millis: number): Entry {
  const key = Buffer.from(name)
  const stamp = { millis, counter: 7, hostId: hostIdFor('n1') }
  return encodeRowEntry({ keyspace: 'shop', key, value: key, stamp })
}

/** Polls until the store has scanned the rows written by an older release. */
async function waitForLatestTimestamp(store: VersionedStore): Promise<HlcTime> {
  for (let attempts = 0; attempts < 100; attempts++) {
    const latest = await store.getLatestTimestamp()
    if (latest.millis < MAX_HLC_TIME.millis) return latest
  }
  throw new Error('the latest timestamp stayed unknown')
}

test('rows from an older release are scanned once, and a restart uses the persisted bound', async () => {
  const storage = new MemoryStorage()
  await storage.write([createRow('a', NOON), createRow('b', 5)])
  const store = new VersionedStore(storage)
  expect(await store.getLatestTimestamp()).toEqual(MAX_HLC_TIME)
  expect(await waitForLatestTimestamp(store)).toEqual({ millis: NOON, counter: 7 })

  for (const millis of [NOON + 10, NOON + 90_000, 9]) await store.merge([createRow('c', millis)])
  expect(store.getLatestTimestamp()).toEqual({ millis: NOON + 90_000, counter: 7 })

  const { millis } = await new VersionedStore(storage).getLatestTimestamp()
  expect(millis).toBeGreaterThan(NOON + 90_000)
  expect(millis).toBeLessThanOrEqual(NOON + 91_000)
})

test('the latest timestamp includes the write barrier set by repair', async () => {
  const store = new VersionedStore(new MemoryStorage())
  await waitForLatestTimestamp(store)
  await store.updateWatermarks(
    [{ from: Buffer.from('shop'), to: null }],
    raiseWatermarksTo({ writeBarrier: NOON }),
  )
  expect(store.getLatestTimestamp()).toMatchObject({ millis: NOON })
})

test('a bound whose write failed is persisted with the next row', async () => {
  class FailingStorage extends MemoryStorage {
    isFailing = false
    override write(...args: Parameters<MemoryStorage['write']>): Promise<void> {
      return this.isFailing ? Promise.reject(new Error('the disk fails')) : super.write(...args)
    }
  }
  const storage = new FailingStorage()
  const store = new VersionedStore(storage)
  await waitForLatestTimestamp(store)
  storage.isFailing = true
  await expect(store.merge([createRow('a', NOON)])).rejects.toThrow('the disk fails')
  storage.isFailing = false
  await store.merge([createRow('a', NOON)])
  expect((await new VersionedStore(storage).getLatestTimestamp()).millis).toBeGreaterThan(NOON)
})
