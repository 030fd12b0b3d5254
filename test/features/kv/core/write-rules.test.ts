/**
 * Tests which writes a replica accepts given its write barrier and tombstone purge watermark, and
 * which rows are exempt from both.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { encodeRowEntry } from '../../../../src/features/kv/core/row.ts'
import type { Change, Entry } from '../../../../src/base/storage.ts'
import { decodeRowVersion, type Version } from '../../../../src/features/kv/core/version.ts'
import {
  NO_WATERMARKS,
  raiseWatermarksTo,
} from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { purgeIfBelowWatermark } from '../../../../src/features/kv/core/store/write-rules.ts'

const HOST = '00000000-0000-0000-0000-000000000007'
const ALL = { from: Uint8Array.of(0x30), to: null }
const LOCK = 'till'

function createRow(millis: number, text: string | null, overrides: Partial<Version> = {}): Entry {
  return encodeRowEntry({
    keyspace: 'shop@1',
    key: Uint8Array.of(1),
    stamp: { millis, counter: 0, hostId: HOST },
    value: text === null ? null : new TextEncoder().encode(text),
    ...overrides,
  })
}

/** Creates a replica with write barrier 20 and purge watermark 10. */
async function createReplica(
  stored?: Entry,
): Promise<{ store: VersionedStore; storage: MemoryStorage }> {
  const storage = new MemoryStorage()
  const store = new VersionedStore(storage)
  if (stored !== undefined) await store.put(stored)
  await store.updateWatermarks([ALL], raiseWatermarksTo({ writeBarrier: 20, purgeWatermark: 10 }))
  return { store, storage }
}

test('client writes must be above the write barrier, and replicated rows above the purge watermark', async () => {
  const { store, storage } = await createReplica()
  const { key } = createRow(0, null)
  expect(await store.put(createRow(20, 'new'), 'client')).toEqual({ kind: 'late', upTo: 20 })
  expect(await store.put(createRow(10, 'old'))).toEqual({ kind: 'gone' })
  await store.merge([createRow(10, 'old')])
  await store.mergeSorted([createRow(10, 'old')])
  expect(await store.containsAll([createRow(10, 'old')])).toBe(true)
  expect(await storage.get(key)).toBeUndefined()
  expect(await store.put(createRow(11, 'copy'))).toEqual({ kind: 'written' })
  expect(await storage.get(key)).toEqual(createRow(11, 'copy').value)
  expect(await store.put(createRow(21, 'new'), 'client')).toEqual({ kind: 'written' })
  expect(await storage.get(key)).toEqual(createRow(21, 'new').value)
})

test('an old write is acknowledged if the replica already has that version or a newer one', async () => {
  const { store } = await createReplica(createRow(5, 'held'))
  expect(await store.put(createRow(5, 'held'), 'client')).toEqual({ kind: 'written' })
  const instead = createRow(5, 'held').value
  expect(await store.put(createRow(4, 'older'), 'client')).toEqual({ kind: 'written', instead })
  expect(await store.put(createRow(4, 'older'))).toEqual({ kind: 'written', instead })
})

test('a replicated row below the purge watermark is accepted if an older version is stored', async () => {
  const { store, storage } = await createReplica(createRow(5, 'held'))
  expect(await store.put(createRow(6, 'came late elsewhere'))).toEqual({ kind: 'written' })
  expect(await storage.get(createRow(0, null).key)).toEqual(
    createRow(6, 'came late elsewhere').value,
  )
})

test('a tombstone below the purge watermark deletes older versions and is not stored', async () => {
  const { store, storage } = await createReplica(createRow(5, 'held'))
  expect(await store.put(createRow(6, null))).toEqual({ kind: 'written' })
  expect(await storage.get(createRow(0, null).key)).toBeUndefined()
  const other = await createReplica(createRow(7, 'newer'))
  await other.store.put(createRow(6, null))
  expect(await other.storage.get(createRow(0, null).key)).toEqual(createRow(7, 'newer').value)
})

test('a tombstone is kept until the purge watermark reaches it', () => {
  const tombstone = assertDefined(createRow(5, null).value, 'a tombstone')
  for (const purgeWatermark of [0, 4])
    expect(purgeIfBelowWatermark(tombstone, purgeWatermark)).toBe(tombstone)
  expect(purgeIfBelowWatermark(tombstone, 5)).toBeNull()
})

test('a guarded row is exempt from both watermarks, and its tombstone is kept', async () => {
  const guard = { lock: LOCK, token: 3, own: true, free: false }
  const { store, storage } = await createReplica()
  const tombstone = createRow(5, null, { guard: { ...guard, free: true } })
  expect(await store.put(createRow(4, 'kept', { guard }))).toEqual({ kind: 'written' })
  expect(await store.put(tombstone, 'client')).toEqual({ kind: 'written' })
  expect(await storage.get(tombstone.key)).toEqual(tombstone.value)
  expect(purgeIfBelowWatermark(tombstone.value, 10)).toBe(tombstone.value)
  // The kept tombstone supersedes a write from a paused former lock holder.
  const paused = createRow(30, 'stale', { guard: { ...guard, token: 2 } })
  expect(await store.put(paused, 'client')).toEqual({
    kind: 'written',
    instead: tombstone.value,
  })
})

test('a purged row is dropped but its fencing token is kept', async () => {
  const fenceToken = { lock: LOCK, token: 3, stamp: { millis: 5, counter: 0, hostId: HOST } }
  const { store, storage } = await createReplica()
  const { key, value } = createRow(4, 'old', { bid: fenceToken })
  expect(await store.put({ key, value })).toEqual({ kind: 'gone' })
  const tokenOnly = await storage.get(key)
  expect(tokenOnly).toEqual(
    purgeIfBelowWatermark(createRow(4, null, { bid: fenceToken }).value, 10),
  )
  expect(await store.put({ key, value: tokenOnly ?? value })).toEqual({ kind: 'written' })
  expect(await storage.get(key)).toEqual(tokenOnly)
})

test('watermarks survive a restart until they are cleared', async () => {
  const { store, storage } = await createReplica()
  expect(await new VersionedStore(storage).put(createRow(10, 'old'))).toEqual({ kind: 'gone' })
  await store.updateWatermarks([ALL], () => NO_WATERMARKS)
  expect(await new VersionedStore(storage).put(createRow(10, 'old'))).toEqual({ kind: 'written' })
})

test('a write in flight completes before a new write barrier takes effect', async () => {
  const storage = new MemoryStorage()
  const store = new VersionedStore(storage)
  const first = store.put(createRow(5, 'first'), 'client')
  const updating = store.updateWatermarks([ALL], raiseWatermarksTo({ writeBarrier: 20 }))
  const second = store.put(createRow(6, 'second'), 'client')
  expect(await first).toEqual({ kind: 'written' })
  await updating
  expect(await second).toEqual({ kind: 'late', upTo: 20 })
  expect(await storage.get(createRow(0, null).key)).toEqual(createRow(5, 'first').value)
})

test('after a failed watermark write, the cached watermarks match the disk', async () => {
  let shouldAcknowledge = true
  /** Applies a write but can then report a failure. */
  class LostAckStorage extends MemoryStorage {
    override async write(changes: readonly Change[]): Promise<void> {
      await super.write(changes)
      if (!shouldAcknowledge) throw new Error('the connection broke')
    }
  }
  const storage = new LostAckStorage()
  const store = new VersionedStore(storage)
  const subrange = { from: Uint8Array.of(0x40), to: Uint8Array.of(0x50) }
  await store.updateWatermarks([ALL], raiseWatermarksTo({ writeBarrier: 20 }))
  shouldAcknowledge = false
  await expect(
    store.updateWatermarks([subrange], raiseWatermarksTo({ writeBarrier: 30 })),
  ).rejects.toThrow('broke')
  shouldAcknowledge = true
  await store.updateWatermarks([{ ...subrange, to: null }], raiseWatermarksTo({ writeBarrier: 25 }))
  const stored = await store.readWatermarks()
  expect(stored.splitSpan(ALL)).toEqual(
    (await new VersionedStore(storage).readWatermarks()).splitSpan(ALL),
  )
  expect(stored.at(subrange.from).writeBarrier).toBe(30)
})

test('a purged tombstone counts as stored once its fencing token is, so streaming can finish', async () => {
  const fenceToken = { lock: LOCK, token: 3, stamp: { millis: 30, counter: 0, hostId: HOST } }
  const { store } = await createReplica()
  await store.mergeSorted([createRow(5, null, { bid: fenceToken })])
  expect(await store.containsAll([createRow(5, null, { bid: fenceToken })])).toBe(true)
  expect(await store.containsAll([createRow(5, null)])).toBe(true)
})

// Streaming verifies each batch with `containsAll`, and would stall on a false negative because it
// assumes a faulty disk.
test('a merged row always counts as stored, whatever the replica had before', async () => {
  const fenceToken = { lock: LOCK, token: 1, stamp: { millis: 15, counter: 0, hostId: HOST } }
  const guard = { lock: LOCK, token: 1, own: true, free: false }
  const rows = [5, 10, 15].flatMap((millis) =>
    ['value', null].flatMap((text) =>
      [{}, { bid: fenceToken }, { guard }].map((overrides) => createRow(millis, text, overrides)),
    ),
  )
  const lacking: (Version | undefined)[] = []
  for (const stored of [undefined, ...rows])
    for (const streamed of rows) {
      const { store } = await createReplica(stored)
      await store.mergeSorted([streamed])
      if (!(await store.containsAll([streamed]))) lacking.push(decodeRowVersion(streamed.value))
    }
  expect(lacking).toEqual([])
})

test("a row counts as stored if a competing lock's token won, so streaming can finish", async () => {
  const stamp = { millis: 30, counter: 0, hostId: HOST }
  const rowWithTokenOf = (lock: string): Entry =>
    createRow(25, 'apple', { bid: { lock, token: 3, stamp } })
  // 'till' wins by name, but 'stock' sorts higher when encoded because it is longer.
  const { store } = await createReplica(rowWithTokenOf('till'))
  await store.mergeSorted([rowWithTokenOf('stock')])
  expect(await store.containsAll([rowWithTokenOf('stock')])).toBe(true)
})
