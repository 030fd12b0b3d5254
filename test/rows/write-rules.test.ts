/**
 * Tests which writes a replica accepts given its write barrier (`writeBarrier`) and tombstone purge
 * watermark (`floor`), and which rows are exempt from both.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import { MemoryStorage } from '../../src/features/kv/core/memory-storage.js'
import { VersionedStore } from '../../src/features/kv/core/store/versioned-store.js'
import { encodeRowEntry } from '../../src/features/kv/core/row.js'
import type { Change, Entry } from '../../src/base/storage.js'
import { decodeRowVersion, type Version } from '../../src/features/kv/core/version.js'
import {
  NO_WATERMARKS,
  raiseWatermarksTo,
} from '../../src/features/kv/core/store/repair-watermarks.js'
import { purgeIfBelowWatermark } from '../../src/features/kv/core/store/write-rules.js'

const HOST = '00000000-0000-0000-0000-000000000007'
const ALL = { from: Uint8Array.of(0x30), to: null }
const LOCK = 'till'

function row(millis: number, text: string | null, more: Partial<Version> = {}): Entry {
  return encodeRowEntry({
    keyspace: 'shop@1',
    key: Uint8Array.of(1),
    stamp: { millis, counter: 0, hostId: HOST },
    value: text === null ? null : new TextEncoder().encode(text),
    ...more,
  })
}

/** Creates a replica with write barrier 20 and purge watermark 10. */
async function createReplica(
  stored?: Entry,
): Promise<{ versions: VersionedStore; storage: MemoryStorage }> {
  const storage = new MemoryStorage()
  const versions = new VersionedStore(storage)
  if (stored !== undefined) await versions.put(stored)
  await versions.updateWatermarks(
    [ALL],
    raiseWatermarksTo({ writeBarrier: 20, purgeWatermark: 10 }),
  )
  return { versions, storage }
}

test('client writes must be above the write barrier, and replicated rows above the purge watermark', async () => {
  const { versions, storage } = await createReplica()
  const { key } = row(0, null)
  expect(await versions.put(row(20, 'new'), 'client')).toEqual({ kind: 'late', upTo: 20 })
  expect(await versions.put(row(10, 'old'))).toEqual({ kind: 'gone' })
  await versions.merge([row(10, 'old')])
  await versions.mergeSorted([row(10, 'old')])
  expect(await versions.containsAll([row(10, 'old')])).toBe(true)
  expect(await storage.get(key)).toBeUndefined()
  expect(await versions.put(row(11, 'copy'))).toEqual({ kind: 'written' })
  expect(await storage.get(key)).toEqual(row(11, 'copy').value)
  expect(await versions.put(row(21, 'new'), 'client')).toEqual({ kind: 'written' })
  expect(await storage.get(key)).toEqual(row(21, 'new').value)
})

test('an old write is acknowledged if the replica already has that version or a newer one', async () => {
  const { versions } = await createReplica(row(5, 'held'))
  expect(await versions.put(row(5, 'held'), 'client')).toEqual({ kind: 'written' })
  const instead = row(5, 'held').value
  expect(await versions.put(row(4, 'older'), 'client')).toEqual({ kind: 'written', instead })
  expect(await versions.put(row(4, 'older'))).toEqual({ kind: 'written', instead })
})

test('a replicated row below the purge watermark is accepted if an older version is stored', async () => {
  const { versions, storage } = await createReplica(row(5, 'held'))
  expect(await versions.put(row(6, 'came late elsewhere'))).toEqual({ kind: 'written' })
  expect(await storage.get(row(0, null).key)).toEqual(row(6, 'came late elsewhere').value)
})

test('a tombstone below the purge watermark deletes older versions and is not stored', async () => {
  const { versions, storage } = await createReplica(row(5, 'held'))
  expect(await versions.put(row(6, null))).toEqual({ kind: 'written' })
  expect(await storage.get(row(0, null).key)).toBeUndefined()
  const other = await createReplica(row(7, 'newer'))
  await other.versions.put(row(6, null))
  expect(await other.storage.get(row(0, null).key)).toEqual(row(7, 'newer').value)
})

test('a tombstone is kept until the purge watermark reaches it', () => {
  const tombstone = assertDefined(row(5, null).value, 'a mark')
  for (const floor of [0, 4]) expect(purgeIfBelowWatermark(tombstone, floor)).toBe(tombstone)
  expect(purgeIfBelowWatermark(tombstone, 5)).toBeNull()
})

test('a guarded row is exempt from both watermarks, and its tombstone is kept', async () => {
  const guard = { lock: LOCK, token: 3, own: true, free: false }
  const { versions, storage } = await createReplica()
  const tombstone = row(5, null, { guard: { ...guard, free: true } })
  expect(await versions.put(row(4, 'kept', { guard }))).toEqual({ kind: 'written' })
  expect(await versions.put(tombstone, 'client')).toEqual({ kind: 'written' })
  expect(await storage.get(tombstone.key)).toEqual(tombstone.value)
  expect(purgeIfBelowWatermark(tombstone.value, 10)).toBe(tombstone.value)
  // The kept tombstone supersedes a write from a paused former lock holder.
  const paused = row(30, 'stale', { guard: { ...guard, token: 2 } })
  expect(await versions.put(paused, 'client')).toEqual({
    kind: 'written',
    instead: tombstone.value,
  })
})

test('a purged row is dropped but its fencing token is kept', async () => {
  const bid = { lock: LOCK, token: 3, stamp: { millis: 5, counter: 0, hostId: HOST } }
  const { versions, storage } = await createReplica()
  const { key, value } = row(4, 'old', { bid })
  expect(await versions.put({ key, value })).toEqual({ kind: 'gone' })
  const alone = await storage.get(key)
  expect(alone).toEqual(purgeIfBelowWatermark(row(4, null, { bid }).value, 10))
  expect(await versions.put({ key, value: alone ?? value })).toEqual({ kind: 'written' })
  expect(await storage.get(key)).toEqual(alone)
})

test('watermarks survive a restart until they are cleared', async () => {
  const { versions, storage } = await createReplica()
  expect(await new VersionedStore(storage).put(row(10, 'old'))).toEqual({ kind: 'gone' })
  await versions.updateWatermarks([ALL], () => NO_WATERMARKS)
  expect(await new VersionedStore(storage).put(row(10, 'old'))).toEqual({ kind: 'written' })
})

test('a write in flight completes before a new write barrier takes effect', async () => {
  const storage = new MemoryStorage()
  const versions = new VersionedStore(storage)
  const first = versions.put(row(5, 'first'), 'client')
  const bound = versions.updateWatermarks([ALL], raiseWatermarksTo({ writeBarrier: 20 }))
  const second = versions.put(row(6, 'second'), 'client')
  expect(await first).toEqual({ kind: 'written' })
  await bound
  expect(await second).toEqual({ kind: 'late', upTo: 20 })
  expect(await storage.get(row(0, null).key)).toEqual(row(5, 'first').value)
})

test('after a failed watermark write, the cached watermarks match the disk', async () => {
  let answers = true
  /** Applies a write but can then report a failure. */
  class LostAckStorage extends MemoryStorage {
    override async write(changes: readonly Change[]): Promise<void> {
      await super.write(changes)
      if (!answers) throw new Error('the connection broke')
    }
  }
  const storage = new LostAckStorage()
  const versions = new VersionedStore(storage)
  const part = { from: Uint8Array.of(0x40), to: Uint8Array.of(0x50) }
  await versions.updateWatermarks([ALL], raiseWatermarksTo({ writeBarrier: 20 }))
  answers = false
  await expect(
    versions.updateWatermarks([part], raiseWatermarksTo({ writeBarrier: 30 })),
  ).rejects.toThrow('broke')
  answers = true
  await versions.updateWatermarks([{ ...part, to: null }], raiseWatermarksTo({ writeBarrier: 25 }))
  const stored = await versions.readWatermarks()
  expect(stored.splitSpan(ALL)).toEqual(
    (await new VersionedStore(storage).readWatermarks()).splitSpan(ALL),
  )
  expect(stored.at(part.from).writeBarrier).toBe(30)
})

test('a purged tombstone counts as stored once its fencing token is, so streaming can finish', async () => {
  const bid = { lock: LOCK, token: 3, stamp: { millis: 30, counter: 0, hostId: HOST } }
  const { versions } = await createReplica()
  await versions.mergeSorted([row(5, null, { bid })])
  expect(await versions.containsAll([row(5, null, { bid })])).toBe(true)
  expect(await versions.containsAll([row(5, null)])).toBe(true)
})

// Streaming verifies each batch with `containsAll`, and would stall on a false negative because it
// assumes a faulty disk.
test('a merged row always counts as stored, whatever the replica had before', async () => {
  const bid = { lock: LOCK, token: 1, stamp: { millis: 15, counter: 0, hostId: HOST } }
  const guard = { lock: LOCK, token: 1, own: true, free: false }
  const rows = [5, 10, 15].flatMap((millis) =>
    ['value', null].flatMap((text) =>
      [{}, { bid }, { guard }].map((more) => row(millis, text, more)),
    ),
  )
  const lacking: (Version | undefined)[] = []
  for (const stored of [undefined, ...rows])
    for (const copy of rows) {
      const { versions } = await createReplica(stored)
      await versions.mergeSorted([copy])
      if (!(await versions.containsAll([copy]))) lacking.push(decodeRowVersion(copy.value))
    }
  expect(lacking).toEqual([])
})

test("a row counts as stored if a competing lock's token won, so streaming can finish", async () => {
  const stamp = { millis: 30, counter: 0, hostId: HOST }
  const rowWithTokenOf = (lock: string): Entry =>
    row(25, 'apple', { bid: { lock, token: 3, stamp } })
  // 'till' wins by name, but 'stock' sorts higher when encoded because it is longer.
  const { versions } = await createReplica(rowWithTokenOf('till'))
  await versions.mergeSorted([rowWithTokenOf('stock')])
  expect(await versions.containsAll([rowWithTokenOf('stock')])).toBe(true)
})
