/**
 * Tests the store's upper bound on the timestamps that it has accepted. The bound must never be too
 * low.
 */
import { expect, test } from '@jest/globals'
import { MAX_HLC_TIME, type HlcTime } from '../../src/features/kv/core/hybrid-clock.js'
import { MemoryStorage } from '../../src/features/kv/core/memory-storage.js'
import { encodeRowEntry } from '../../src/features/kv/core/row.js'
import type { Entry } from '../../src/base/storage.js'
import { raiseWatermarksTo } from '../../src/features/kv/core/store/repair-watermarks.js'
import { VersionedStore } from '../../src/features/kv/core/store/versioned-store.js'
import { hostIdFor } from '../cluster/fixture.js'

const NOON = 1_800_000_000_000

function row(name: string, millis: number): Entry {
  const key = Buffer.from(name)
  const stamp = { millis, counter: 7, hostId: hostIdFor('n1') }
  return encodeRowEntry({ keyspace: 'shop', key, value: key, stamp })
}

/** Polls until the store has scanned the rows written by an older release. */
async function waitForLatestTimestamp(versions: VersionedStore): Promise<HlcTime> {
  for (let tries = 0; tries < 100; tries++) {
    const moment = await versions.getLatestTimestamp()
    if (moment.millis < MAX_HLC_TIME.millis) return moment
  }
  throw new Error('the store never knows')
}

test('rows from an older release are scanned once, and a restart uses the persisted bound', async () => {
  const storage = new MemoryStorage()
  await storage.write([row('a', NOON), row('b', 5)])
  const versions = new VersionedStore(storage)
  expect(await versions.getLatestTimestamp()).toEqual(MAX_HLC_TIME)
  expect(await waitForLatestTimestamp(versions)).toEqual({ millis: NOON, counter: 7 })

  for (const millis of [NOON + 10, NOON + 90_000, 9]) await versions.merge([row('c', millis)])
  expect(versions.getLatestTimestamp()).toEqual({ millis: NOON + 90_000, counter: 7 })

  const { millis } = await new VersionedStore(storage).getLatestTimestamp()
  expect(millis).toBeGreaterThan(NOON + 90_000)
  expect(millis).toBeLessThanOrEqual(NOON + 91_000)
})

test('the latest timestamp includes the write barrier set by repair', async () => {
  const versions = new VersionedStore(new MemoryStorage())
  await waitForLatestTimestamp(versions)
  await versions.updateWatermarks(
    [{ from: Buffer.from('shop'), to: null }],
    raiseWatermarksTo({ writeBarrier: NOON }),
  )
  expect(versions.getLatestTimestamp()).toMatchObject({ millis: NOON })
})

test('a bound whose write failed is persisted with the next row', async () => {
  class Failing extends MemoryStorage {
    fails = false
    override write(...what: Parameters<MemoryStorage['write']>): Promise<void> {
      return this.fails ? Promise.reject(new Error('the disk fails')) : super.write(...what)
    }
  }
  const storage = new Failing()
  const versions = new VersionedStore(storage)
  await waitForLatestTimestamp(versions)
  storage.fails = true
  await expect(versions.merge([row('a', NOON)])).rejects.toThrow('the disk fails')
  storage.fails = false
  await versions.merge([row('a', NOON)])
  expect((await new VersionedStore(storage).getLatestTimestamp()).millis).toBeGreaterThan(NOON)
})
