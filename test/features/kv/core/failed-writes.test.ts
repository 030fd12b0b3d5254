/**
 * Tests failed storage writes: their effect on other rows in the same batch, and writes that reach
 * the disk despite the error.
 */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { Hints } from '../../../../src/features/kv/core/repair/hints.ts'
import {
  encodeRowEntry,
  encodeRowKey,
  getKeyspaceSpan,
} from '../../../../src/features/kv/core/row.ts'
import { CorruptRowError, type Change, type Entry } from '../../../../src/base/storage.ts'
import {
  NO_WATERMARKS,
  raiseWatermarksTo,
} from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'
import { FullDiskStorage } from './full-disk-storage.ts'

const SHOP = 'shop@2'
const MAX_KEY_BYTES = 255
const immediateOptions = { pause: () => Promise.resolve(), time: () => 1000 }

/** An engine that rejects keys longer than `MAX_KEY_BYTES`, as the storage contract allows. */
class KeyLimitedEngine extends MemoryStorage {
  rejections = 0

  override write(changes: readonly Change[]): Promise<void> {
    if (changes.every(({ key }) => key.length <= MAX_KEY_BYTES)) return super.write(changes)
    this.rejections++
    return Promise.reject(new Error('Data too long for column key'))
  }
}

function createRow(key: string): Entry {
  const stamp = { millis: 1000, counter: 0, hostId: hostIdFor('n1') }
  return encodeRowEntry({ keyspace: SHOP, key: encodeUtf8(key), value: encodeUtf8('v'), stamp })
}

test('a row whose key is too long for the engine fails without affecting other rows', async () => {
  const storage = new KeyLimitedEngine()
  const store = new VersionedStore(storage)
  const rows = Array.from({ length: 500 }, (_, i) =>
    createRow(i % 100 === 7 ? `${i}`.repeat(150) : `${i}`),
  )
  const results = await Promise.allSettled(rows.map((row) => store.put(row, 'client')))
  const rejectedIndexes = results.flatMap(({ status }, i) => (status === 'rejected' ? [i] : []))
  expect(rejectedIndexes).toEqual([107, 207, 307, 407])
})

test('a store that fails every write is not retried row by row', async () => {
  class FailingEngine extends KeyLimitedEngine {
    override write(): Promise<void> {
      this.rejections++
      return Promise.reject(new Error('the server is gone'))
    }
  }
  const storage = new FailingEngine()
  const store = new VersionedStore(storage)
  const rows = Array.from({ length: 1000 }, (_, i) => createRow(`${i}`))
  const results = await Promise.allSettled(rows.map((row) => store.put(row, 'client')))
  expect(results.every(({ status }) => status === 'rejected')).toBe(true)
  expect(storage.rejections).toBeLessThan(50)
})

test("hints for long row keys fit within the engine's key limit", async () => {
  const storage = new KeyLimitedEngine()
  const hints = await Hints.open(storage, immediateOptions)
  const keys = [100, 200, MAX_KEY_BYTES - 15, 5000].map((length) =>
    encodeRowKey(SHOP, encodeUtf8('x'.repeat(length))),
  )
  for (let i = 0; i < 50; i++) keys.push(encodeRowKey(SHOP, encodeUtf8(`row ${i}`)))
  for (const key of keys) hints.add(hostIdFor('n2'), key)
  await hints.close()
  expect(hints.getPending(hostIdFor('n2'))).toEqual({ count: keys.length, lastUnhintedMissAt: 0 })
  const reopened = await Hints.open(storage, immediateOptions)
  const found = await reopened.readBatch(hostIdFor('n2'))
  expect(found.map(String).sort()).toEqual(keys.map(String).sort())
  await reopened.markDelivered(hostIdFor('n2'), found)
  expect(reopened.getPending(hostIdFor('n2'))).toEqual({ count: 0, lastUnhintedMissAt: 0 })
  expect(await storage.digest({ from: new Uint8Array(), to: null })).toMatchObject({ entries: 0 })
})

test('a corrupt hint whose row key is lost is dropped, and the replica is marked for repair', async () => {
  class CorruptStorage extends KeyLimitedEngine {
    corruptKey: Uint8Array | undefined
    override async *scan(
      ...span: Parameters<MemoryStorage['scan']>
    ): AsyncIterable<readonly Entry[]> {
      for await (const batch of super.scan(...span))
        for (const entry of batch) {
          if (entry.key.join() === this.corruptKey?.join())
            throw new CorruptRowError(entry.key, 'A row is damaged.')
          yield [entry]
        }
    }
  }
  const storage = new CorruptStorage()
  const hints = await Hints.open(storage, immediateOptions)
  for (const name of ['a', 'b'])
    hints.add(hostIdFor('n2'), encodeRowKey(SHOP, encodeUtf8(name.repeat(100))))
  await hints.close()
  for await (const [entry] of storage.scan({ from: Uint8Array.of(0x21, 0x68), to: null })) {
    storage.corruptKey = entry?.key
    break
  }
  expect(await hints.readBatch(hostIdFor('n2'))).toHaveLength(1)
  expect(hints.getPending(hostIdFor('n2'))).toEqual({ count: 1, lastUnhintedMissAt: 1000 })
})

test('a purge watermark that persisted despite a write error is removed with its range', async () => {
  const disk = new FullDiskStorage()
  const store = new VersionedStore(disk)
  const span = getKeyspaceSpan(SHOP)
  const row = createRow('apple')
  await store.merge([row])
  disk.isFull = true
  await expect(
    store.updateWatermarks([span], raiseWatermarksTo({ writeBarrier: 5000, purgeWatermark: 5000 })),
  ).rejects.toThrow('space')
  await store.readWatermarks()
  // Disk space is free again and the movement is cancelled, so the range is deleted: first its
  // watermarks, then its rows.
  disk.isFull = false
  await store.updateWatermarks([span], () => NO_WATERMARKS)
  await store.remove([row], () => true)
  // The agent restarts and the range is streamed back.
  const restarted = new VersionedStore(disk)
  await restarted.mergeSorted([row])
  expect(await disk.get(row.key)).toEqual(row.value)
})

test('hints that persisted despite a write error are counted', async () => {
  const disk = new FullDiskStorage()
  const hints = await Hints.open(disk, immediateOptions)
  disk.isFull = true
  hints.add(hostIdFor('n2'), encodeRowKey(SHOP, encodeUtf8('a')))
  await hints.close()
  disk.isFull = false
  hints.add(hostIdFor('n2'), encodeRowKey(SHOP, encodeUtf8('b')))
  await hints.close()
  expect(hints.getPending(hostIdFor('n2')).count).toBe(2)
  expect(await hints.readBatch(hostIdFor('n2'))).toHaveLength(2)
})
