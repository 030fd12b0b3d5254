/**
 * Tests the cleanup of ranges that a node no longer owns: rows are deleted only after the owners
 * have them, and only in the epoch that ordered the cleanup.
 */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { createHash } from 'node:crypto'
import { setImmediate as yieldToEventLoop } from 'node:timers/promises'
import { machineClock } from '../../../../src/agent/system/clock.ts'
import type { ObsoleteRange } from '../../../../src/cluster/ring-event.ts'
import { RangeCleaner } from '../../../../src/features/kv/core/streaming/range-cleaner.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { AdaptiveRateLimiter } from '../../../../src/features/kv/core/rate-limiter.ts'
import { getKeyspaceSpan } from '../../../../src/features/kv/core/row.ts'
import { raiseWatermarksTo } from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import {
  ALL_KEYS,
  CorruptRowError,
  StorageError,
  type Entry,
  type Span,
} from '../../../../src/base/storage.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { token } from '../../../ring/arbitrary.ts'
import { createRow, createRows } from '../core/memory-fixtures.ts'
import { mustExist } from './must-exist.ts'
import { toHex, StreamingTestCluster } from './streaming-fixtures.ts'
import { until } from '../../../harness/until.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'

let cluster = new StreamingTestCluster()

beforeEach(() => {
  cluster = new StreamingTestCluster()
})

afterEach(() => cluster.close())

const HALF_RING = { left: token(-(2n ** 63n)), right: token(0) }
const obsoleteRange: ObsoleteRange = { keyspace: 'shop', range: HALF_RING, owners: ['a', 'b'] }
const createDropEffect = (
  obsoleteRanges: readonly ObsoleteRange[],
  dropped: readonly string[] = [],
) => {
  const keyspaces = dropped.includes('shop') ? [] : ['shop']
  return { kind: 'ring.drop', epoch: 5, spares: obsoleteRanges, keyspaces, dropped } as const
}

test('rows that an owner lacks are handed over before they are deleted', async () => {
  const formerOwner = await cluster.add('c')
  const a = await cluster.add('a')
  const b = await cluster.add('b')
  const rows = createRows(2000)
  const orphan = createRow('key 7', 9, 'acknowledged at ONE by c alone')
  await formerOwner.writeRows([...rows, orphan])
  await a.writeRows(rows)
  await b.writeRows([...rows, createRow('key 8', 9, 'newer at b')])
  formerOwner.cleaner.enqueue(
    createDropEffect([
      obsoleteRange,
      { ...obsoleteRange, range: { left: HALF_RING.right, right: HALF_RING.left } },
    ]),
  )
  await until(() => formerOwner.cleaner.counts.dropped === rows.length, 'rows to be dropped')
  expect(await formerOwner.readAllRows()).toEqual(new Map())
  for (const owner of [a, b]) {
    const found = await owner.readAllRows()
    expect(found.size).toBe(rows.length)
    expect(found.get(toHex(orphan.key))).toBe(toHex(orphan.value))
  }
  const newer = createRow('key 8', 9, 'newer at b')
  expect((await b.readAllRows()).get(toHex(newer.key))).toBe(toHex(newer.value))
})

test('writes that were in flight when the range moved are cleaned up too', async () => {
  const formerOwner = await cluster.add('c')
  await cluster.add('a')
  await cluster.add('b')
  const fenceToken = {
    lock: 'till',
    token: 1,
    stamp: { millis: 1, counter: 0, hostId: hostIdFor('n1') },
  }
  // The store handles fencing tokens one at a time, so these writes take many event-loop ticks.
  const writes = createRows(20).flatMap((entry) => [
    formerOwner.store.presentToken(entry.key, fenceToken),
    formerOwner.store.put(entry),
  ])
  formerOwner.cleaner.enqueue(
    createDropEffect([
      obsoleteRange,
      { ...obsoleteRange, range: { left: HALF_RING.right, right: HALF_RING.left } },
    ]),
  )
  await until(() => formerOwner.cleaner.cleanedEpoch === 5, 'cleanup')
  await Promise.all(writes)
  // Only the flag that says that this store has fenced rows remains.
  expect([...(await formerOwner.readAllRows()).keys()]).toEqual([toHex(Buffer.from('!g'))])
})

test('a large span is deleted in chunks, with a compaction after each', async () => {
  const remaining: number[] = []
  const compact = (): Promise<void> =>
    Promise.resolve(void remaining.push(70 - cleaner.counts.dropped))
  const { cleaner, storage } = await cluster.add(
    'c',
    Object.assign(new MemoryStorage(), { compact }),
  )
  const value = new Uint8Array(1024 * 1024)
  await storage.write(createRows(70).map(({ key }) => ({ key, value })))
  cleaner.enqueue(createDropEffect([], ['shop']))
  await until(() => cleaner.cleanedEpoch === 5, 'cleanup')
  expect(remaining).toEqual([38, 6, 0])
})

/** Counts the rows read by scans and digests. */
class ReadCountingStorage extends MemoryStorage {
  rowsRead = 0

  override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
    for await (const batch of super.scan(span)) {
      this.rowsRead += batch.length
      yield batch
    }
  }

  override async digest(span: Span) {
    const digest = await super.digest(span)
    this.rowsRead += digest.entries
    return digest
  }
}

// A cancelled move leaves behind the writes that arrived during it, scattered over a large range.
test.each([
  { strays: 4, maxRowsRead: 0 },
  { strays: 400, maxRowsRead: 5000 },
])(
  'handing over $strays stray rows does not make the owner read its whole range',
  async ({ strays, maxRowsRead }) => {
    const formerOwner = await cluster.add('c')
    const storage = new ReadCountingStorage()
    const owner = await cluster.add('a', storage)
    await owner.writeRows(createRows(20_000))
    const strayRows = Array.from({ length: strays }, (_, i) =>
      createRow(`stray ${i}`, 9, 'x'.repeat(100)),
    )
    await formerOwner.writeRows(strayRows)
    const fullRing = { left: HALF_RING.left, right: HALF_RING.left }
    formerOwner.cleaner.enqueue(
      createDropEffect([{ ...obsoleteRange, range: fullRing, owners: ['a'] }]),
    )
    await until(() => formerOwner.cleaner.cleanedEpoch === 5, 'cleanup')
    expect(storage.rowsRead).toBeLessThanOrEqual(maxRowsRead)
    expect((await formerOwner.readAllRows()).size).toBe(0)
    const found = await owner.readAllRows()
    expect(strayRows.every(({ key, value }) => found.get(toHex(key)) === toHex(value))).toBe(true)
  },
)

test('nothing is sent to owners that already have all rows', async () => {
  const formerOwner = await cluster.add('c')
  const owners = [await cluster.add('a'), await cluster.add('b')]
  for (const each of [formerOwner, ...owners]) await each.writeRows(createRows(1000))
  formerOwner.cleaner.enqueue(createDropEffect([obsoleteRange]))
  await until(() => formerOwner.cleaner.counts.dropped > 0, 'rows to be dropped')
  expect(formerOwner.cleaner.counts.handedOver).toBe(0)
  const remaining = (await formerOwner.readAllRows()).size
  expect(remaining).toBe(1000 - formerOwner.cleaner.counts.dropped)
  expect(remaining).toBeGreaterThan(300)
})

test('a batch is hashed once, however many owners it has', async () => {
  const rows = createRows(1000)
  const formerOwner = await cluster.add('c')
  const owners = [await cluster.add('a'), await cluster.add('b')]
  for (const each of [formerOwner, ...owners]) await each.writeRows(rows)
  const hash = jest.fn(() => createHash('sha256'))
  const { storage, store, rpc } = formerOwner
  const cleaner = new RangeCleaner({
    storage,
    store,
    rpc,
    cluster: formerOwner,
    rateLimiter: new AdaptiveRateLimiter(0, machineClock),
    time: machineClock,
    hash,
  })
  cleaner.enqueue(createDropEffect([obsoleteRange]))
  await until(() => cleaner.cleanedEpoch === 5, 'cleanup')
  await cleaner.close()
  expect(cleaner.counts.handedOver).toBe(0)
  expect(hash).toHaveBeenCalledTimes(1)
})

test("nothing is deleted if another node has taken over an owner's address", async () => {
  const formerOwner = await cluster.add('c')
  await cluster.add('a')
  // If d accepted the rows, b would never get them.
  cluster.nodes.set('b', await cluster.add('d'))
  await formerOwner.writeRows(createRows(100))
  formerOwner.cleaner.enqueue(createDropEffect([{ ...obsoleteRange, owners: ['b'] }]))
  await until(() => formerOwner.rpc.traffic.bytesIn > 0, 'a response')
  await formerOwner.cleaner.close()
  expect((await formerOwner.readAllRows()).size).toBe(100)
  expect((await mustExist(cluster.nodes.get('d')).readAllRows()).size).toBe(0)
})

test('a handover carries its epoch, and rows stay if the owner is at a later epoch', async () => {
  const formerOwner = await cluster.add('c')
  const owner = await cluster.add('a')
  owner.minHandoverEpoch = 6
  await formerOwner.writeRows(createRows(100))
  formerOwner.cleaner.enqueue(createDropEffect([{ ...obsoleteRange, owners: ['a'] }]))
  await until(() => owner.handoverEpochs.length > 0, 'a handover')
  await formerOwner.cleaner.close()
  expect(owner.handoverEpochs).toEqual([5])
  expect((await owner.readAllRows()).size).toBe(0)
  expect((await formerOwner.readAllRows()).size).toBe(100)
})

test('nothing is deleted while an owner is down or after the epoch has changed', async () => {
  const formerOwner = await cluster.add('c')
  await cluster.add('a')
  await formerOwner.writeRows(createRows(100))
  formerOwner.cleaner.enqueue(createDropEffect([obsoleteRange]))
  await until(() => formerOwner.rpc.traffic.bytesIn > 0, 'a response from one owner')
  expect((await formerOwner.readAllRows()).size).toBe(100)
  cluster.epoch = 6
  await cluster.add('b')
  await formerOwner.cleaner.close()
  expect((await formerOwner.readAllRows()).size).toBe(100)
})

test('only rows of keyspaces that are not in the ring record and were dropped are deleted', async () => {
  const formerOwner = await cluster.add('c')
  const kept = [...createRows(20), createRow('key', 1, 'x', 'zoo')]
  const droppedRows = ['a', 'shoe', 'shop2', 'zebra'].map((keyspace) =>
    createRow('key', 1, 'x', keyspace),
  )
  const other = { key: Buffer.from('\x01hint'), value: Buffer.from('no row') }
  await formerOwner.writeRows([...kept, ...droppedRows, other])
  formerOwner.cleaner.enqueue(createDropEffect([], ['a', 'shoe', 'shop2', 'zebra']))
  await until(() => formerOwner.cleaner.counts.dropped === droppedRows.length, 'rows to be dropped')
  const remaining = [...kept, other].map(({ key }) => toHex(key)).sort()
  expect([...(await formerOwner.readAllRows()).keys()].sort()).toEqual(remaining)
})

test('cleanup completes after a transient storage failure', async () => {
  const storage = new MemoryStorage()
  const node = await cluster.add('c')
  const { rpc } = node
  const scan = storage.scan.bind(storage)
  let failures = 2
  storage.scan = (span) => {
    if (failures-- > 0) throw new StorageError('failed', 'The engine is unavailable.', 'Start it.')
    return scan(span)
  }
  const cleaned: number[] = []
  const cleaner = new RangeCleaner({
    storage,
    store: new VersionedStore(storage),
    rpc,
    cluster: node,
    rateLimiter: new AdaptiveRateLimiter(0, machineClock),
    time: { now: () => 0, sleep: () => Promise.resolve() },
    onCleaned: (epoch) => cleaned.push(epoch),
  })
  cleaner.enqueue(createDropEffect([]))
  for (let turns = 0; turns < 100; turns++) await yieldToEventLoop()
  await cleaner.close()
  expect(cleaned).toEqual([5])
})

test('cleanup completes although the first row of a keyspace is corrupt beyond repair', async () => {
  const lost = createRow('key', 1, 'x')
  class CorruptStorage extends MemoryStorage {
    override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
      for await (const batch of super.scan(span)) {
        if (batch.some(({ key }) => toHex(key) === toHex(lost.key)))
          throw new CorruptRowError(lost.key, 'lost')
        yield batch
      }
    }
  }
  const node = await cluster.add('c', new CorruptStorage())
  await node.writeRows([lost, createRow('key', 1, 'x', 'zebra')])
  node.cleaner.enqueue(createDropEffect([], ['zebra']))
  await until(() => node.cleaner.cleanedEpoch === 5, 'cleanup')
  expect(node.cleaner.counts.dropped).toBe(1)
})

test('the repair watermarks of a dropped keyspace are deleted even if it has no local rows', async () => {
  const node = await cluster.add('c')
  const watermarks = raiseWatermarksTo({ writeBarrier: 7, purgeWatermark: 7 })
  await node.store.updateWatermarks(['a', 'shop', 'zebra'].map(getKeyspaceSpan), watermarks)
  node.cleaner.enqueue(createDropEffect([]))
  await until(() => node.cleaner.cleanedEpoch === 5, 'cleanup')
  const remaining = (await node.store.readWatermarks()).splitSpan(ALL_KEYS)
  expect(remaining.filter(({ watermarks }) => watermarks.purgeWatermark > 0)).toMatchObject([
    getKeyspaceSpan('shop'),
  ])
})

test.each([1, 500])(
  'a handover of %i rows does not overwrite a row that the owner has lost',
  async (count) => {
    const rows = createRows(count)
    const { key } = mustExist(rows[0])
    const error = new CorruptRowError(key, 'lost')
    class CorruptStorage extends MemoryStorage {
      override get(requestedKey: Uint8Array): Promise<Uint8Array | undefined> {
        return toHex(requestedKey) === toHex(key) ? Promise.reject(error) : super.get(requestedKey)
      }

      override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
        for await (const batch of super.scan(span)) {
          if (batch.some((each) => toHex(each.key) === toHex(key))) throw error
          yield batch
        }
      }
    }
    const storage = new CorruptStorage()
    const formerOwner = await cluster.add('c')
    const owner = await cluster.add('a', storage)
    await formerOwner.writeRows(rows)
    await storage.write([{ key, value: Uint8Array.of(0) }])
    owner.store.restoreRow = () => Promise.resolve('lost')
    const written = jest.spyOn(storage, 'write')
    const range = { left: HALF_RING.right, right: HALF_RING.right }
    formerOwner.cleaner.enqueue(createDropEffect([{ ...obsoleteRange, range, owners: ['a'] }]))
    await until(() => formerOwner.cleaner.cleanedEpoch === 5, 'cleanup')
    const writtenKeys = written.mock.calls.flat(2).map((change) => toHex(change.key))
    expect(writtenKeys).toHaveLength(count - 1)
    expect(writtenKeys).not.toContain(toHex(key))
  },
)

test.each([
  { store: 'a small store', storedMib: 1, compactions: 2 },
  { store: 'a large store', storedMib: 65, compactions: 0 },
  { store: 'a store of unknown size', storedMib: 0, compactions: 0 },
])(
  'deleting a few rows from two ranges of $store causes $compactions compactions',
  async ({ storedMib, compactions }) => {
    const compacted: { from: Uint8Array; to: Uint8Array }[] = []
    const compact = (from: Uint8Array, to: Uint8Array): Promise<void> =>
      Promise.resolve(void compacted.push({ from, to }))
    const node = await cluster.add('c', Object.assign(new MemoryStorage(), { compact }))
    await cluster.add('a')
    const rows = createRows(20)
    await node.writeRows(rows)
    const calls = { cleaned: 0, reclaimed: 0 }
    const cleaner = new RangeCleaner({
      storage: node.storage,
      store: node.store,
      rpc: node.rpc,
      cluster: node,
      rateLimiter: new AdaptiveRateLimiter(0, machineClock),
      time: machineClock,
      getStoredBytes: () => storedMib * 2 ** 20,
      onCleaned: () => calls.cleaned++,
      onSpaceReclaimed: () => calls.reclaimed++,
    })
    const ranges = [HALF_RING, { left: HALF_RING.right, right: HALF_RING.left }]
    const drop = createDropEffect(
      ranges.map((range) => ({ ...obsoleteRange, range, owners: ['a'] })),
    )
    // The second cleanup finds nothing to delete.
    cleaner.enqueue(drop)
    cleaner.enqueue(drop)
    await until(() => calls.cleaned === 2, 'two cleanups')
    await cleaner.close()
    expect(calls.reclaimed).toBe(1)
    expect(compacted).toHaveLength(compactions)
    // The second compaction rewrites no rows. It deletes the files that readers had kept.
    for (const { from, to } of compacted.slice(1)) expect(from).toEqual(to)
    for (const { from, to } of compacted.slice(0, 1))
      for (const { key } of rows)
        expect(Buffer.compare(from, key) <= 0 && Buffer.compare(key, to) < 0).toBe(true)
  },
)
