/**
 * Tests failed storage writes: their effect on other rows in the same batch, and writes that reach
 * the disk despite the error.
 */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../src/base/utf8.js'
import { MemoryStorage } from '../../src/rows/memory-storage.js'
import { Hints } from '../../src/rows/repair/hints.js'
import { encodeRowEntry, encodeRowKey, getKeyspaceSpan } from '../../src/rows/row.js'
import { DamagedRow, type Change, type Entry } from '../../src/rows/storage.js'
import { NO_WATERMARKS, raiseWatermarksTo } from '../../src/rows/store/repair-watermarks.js'
import { VersionedStore } from '../../src/rows/store/versioned-store.js'
import { idOf } from '../cluster/fixture.js'
import { Unsynced } from './unsynced.js'

const SHOP = 'shop@2'
const LONGEST = 255
const atOnce = { pause: () => Promise.resolve(), time: () => 1000 }

/** An engine that rejects keys longer than `LONGEST`, as the storage contract allows. */
class ShortKeys extends MemoryStorage {
  refusals = 0

  override write(changes: readonly Change[]): Promise<void> {
    if (changes.every(({ key }) => key.length <= LONGEST)) return super.write(changes)
    this.refusals++
    return Promise.reject(new Error('Data too long for column key'))
  }
}

function rowOf(key: string): Entry {
  const stamp = { millis: 1000, counter: 0, hostId: idOf('n1') }
  return encodeRowEntry({ keyspace: SHOP, key: encodeUtf8(key), value: encodeUtf8('v'), stamp })
}

test('a row whose key is too long for the engine fails without affecting other rows', async () => {
  const storage = new ShortKeys()
  const versions = new VersionedStore(storage)
  const rows = Array.from({ length: 500 }, (_, i) =>
    rowOf(i % 100 === 7 ? `${i}`.repeat(150) : `${i}`),
  )
  const done = await Promise.allSettled(rows.map((row) => versions.put(row, 'client')))
  const refused = done.flatMap(({ status }, i) => (status === 'rejected' ? [i] : []))
  expect(refused).toEqual([107, 207, 307, 407])
})

test('a store that fails every write is not retried row by row', async () => {
  class Broken extends ShortKeys {
    override write(): Promise<void> {
      this.refusals++
      return Promise.reject(new Error('the server is gone'))
    }
  }
  const storage = new Broken()
  const versions = new VersionedStore(storage)
  const rows = Array.from({ length: 1000 }, (_, i) => rowOf(`${i}`))
  const done = await Promise.allSettled(rows.map((row) => versions.put(row, 'client')))
  expect(done.every(({ status }) => status === 'rejected')).toBe(true)
  expect(storage.refusals).toBeLessThan(50)
})

test("hints for long row keys fit within the engine's key limit", async () => {
  const storage = new ShortKeys()
  const hints = await Hints.open(storage, atOnce)
  const keys = [100, 200, LONGEST - 15, 5000].map((length) =>
    encodeRowKey(SHOP, encodeUtf8('x'.repeat(length))),
  )
  for (let i = 0; i < 50; i++) keys.push(encodeRowKey(SHOP, encodeUtf8(`row ${i}`)))
  for (const key of keys) hints.add(idOf('n2'), key)
  await hints.close()
  expect(hints.getPending(idOf('n2'))).toEqual({ count: keys.length, more: 0 })
  const again = await Hints.open(storage, atOnce)
  const found = await again.readBatch(idOf('n2'))
  expect(found.map(String).sort()).toEqual(keys.map(String).sort())
  await again.markDelivered(idOf('n2'), found)
  expect(again.getPending(idOf('n2'))).toEqual({ count: 0, more: 0 })
  expect(await storage.digest({ from: new Uint8Array(), to: null })).toMatchObject({ entries: 0 })
})

test('a corrupt hint whose row key is lost is dropped, and the replica is marked for repair', async () => {
  class Rotten extends ShortKeys {
    bad: Uint8Array | undefined
    override async *scan(
      ...span: Parameters<MemoryStorage['scan']>
    ): AsyncIterable<readonly Entry[]> {
      for await (const batch of super.scan(...span))
        for (const entry of batch) {
          if (entry.key.join() === this.bad?.join())
            throw new DamagedRow(entry.key, 'A row is damaged.')
          yield [entry]
        }
    }
  }
  const storage = new Rotten()
  const hints = await Hints.open(storage, atOnce)
  for (const name of ['a', 'b'])
    hints.add(idOf('n2'), encodeRowKey(SHOP, encodeUtf8(name.repeat(100))))
  await hints.close()
  for await (const [entry] of storage.scan({ from: Uint8Array.of(0x21, 0x68), to: null })) {
    storage.bad = entry?.key
    break
  }
  expect(await hints.readBatch(idOf('n2'))).toHaveLength(1)
  expect(hints.getPending(idOf('n2'))).toEqual({ count: 1, more: 1000 })
})

test('a purge watermark that persisted despite a write error is removed with its range', async () => {
  const disk = new Unsynced()
  const versions = new VersionedStore(disk)
  const span = getKeyspaceSpan(SHOP)
  const row = rowOf('apple')
  await versions.merge([row])
  disk.isFull = true
  await expect(
    versions.bind([span], raiseWatermarksTo({ promise: 5000, floor: 5000 })),
  ).rejects.toThrow('space')
  await versions.boundsNow()
  // Disk space is free again and the movement is cancelled, so the range is deleted: first its
  // watermarks, then its rows.
  disk.isFull = false
  await versions.bind([span], () => NO_WATERMARKS)
  await versions.remove([row], () => true)
  // The agent restarts and the range is streamed back.
  const next = new VersionedStore(disk)
  await next.mergeRun([row])
  expect(await disk.get(row.key)).toEqual(row.value)
})

test('hints that persisted despite a write error are counted', async () => {
  const disk = new Unsynced()
  const hints = await Hints.open(disk, atOnce)
  disk.isFull = true
  hints.add(idOf('n2'), encodeRowKey(SHOP, encodeUtf8('a')))
  await hints.close()
  disk.isFull = false
  hints.add(idOf('n2'), encodeRowKey(SHOP, encodeUtf8('b')))
  await hints.close()
  expect(hints.getPending(idOf('n2')).count).toBe(2)
  expect(await hints.readBatch(idOf('n2'))).toHaveLength(2)
})
