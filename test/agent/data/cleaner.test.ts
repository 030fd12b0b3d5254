/**
 * Tests the cleanup of ranges that a node no longer owns: rows are deleted only after the owners
 * have them, and only in the epoch that ordered the cleanup.
 */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { setImmediate as turn } from 'node:timers/promises'
import { machineClock } from '../../../src/agent/system/clock.js'
import type { ObsoleteRange } from '../../../src/cluster/ring-event.js'
import { RangeCleaner } from '../../../src/features/kv/core/streaming/range-cleaner.js'
import { MemoryStorage } from '../../../src/features/kv/core/memory-storage.js'
import { AdaptiveRateLimiter } from '../../../src/features/kv/core/rate-limiter.js'
import { getKeyspaceSpan } from '../../../src/features/kv/core/row.js'
import { raiseWatermarksTo } from '../../../src/features/kv/core/store/repair-watermarks.js'
import {
  ALL_KEYS,
  DamagedRow,
  StorageError,
  type Entry,
  type Span,
} from '../../../src/base/storage.js'
import { VersionedStore } from '../../../src/features/kv/core/store/versioned-store.js'
import { token } from '../../ring/arbitrary.js'
import {
  toHex,
  createRow,
  createRows,
  StreamingTestCluster,
  mustExist,
} from './streaming-fixtures.js'
import { until } from '../../until.js'
import { hostIdFor } from '../../cluster/fixture.js'

let stage = new StreamingTestCluster()

beforeEach(() => {
  stage = new StreamingTestCluster()
})

afterEach(() => stage.close())

const HALF_RING = { left: token(-(2n ** 63n)), right: token(0) }
const obsoleteRange: ObsoleteRange = { keyspace: 'shop', range: HALF_RING, owners: ['a', 'b'] }
const dropEffect = (spares: readonly ObsoleteRange[], keyspaces = ['shop']) => {
  return { kind: 'ring.drop', epoch: 5, spares, keyspaces } as const
}

test('rows that an owner lacks are handed off before they are deleted', async () => {
  const old = await stage.add('c')
  const [a, b] = [await stage.add('a'), await stage.add('b')]
  const all = createRows(2000)
  const orphan = createRow('key 7', 9, 'acknowledged at ONE by c alone')
  await old.writeRows([...all, orphan])
  await a.writeRows(all)
  await b.writeRows([...all, createRow('key 8', 9, 'newer at b')])
  old.cleaner.enqueue(
    dropEffect([
      obsoleteRange,
      { ...obsoleteRange, range: { left: HALF_RING.right, right: HALF_RING.left } },
    ]),
  )
  await until(() => old.cleaner.counts.dropped === all.length, 'dropped')
  expect(await old.readAllRows()).toEqual(new Map())
  for (const owner of [a, b]) {
    const found = await owner.readAllRows()
    expect(found.size).toBe(all.length)
    expect(found.get(toHex(orphan.key))).toBe(toHex(orphan.value))
  }
  const newer = createRow('key 8', 9, 'newer at b')
  expect((await b.readAllRows()).get(toHex(newer.key))).toBe(toHex(newer.value))
})

test('writes that were in flight when the range moved are cleaned up too', async () => {
  const old = await stage.add('c')
  await stage.add('a')
  await stage.add('b')
  const bid = { lock: 'till', token: 1, stamp: { millis: 1, counter: 0, hostId: hostIdFor('n1') } }
  // The store handles fencing tokens one at a time, so these writes take many event-loop ticks.
  const writes = createRows(20).flatMap((entry) => [
    old.versions.presentToken(entry.key, bid),
    old.versions.put(entry),
  ])
  old.cleaner.enqueue(
    dropEffect([
      obsoleteRange,
      { ...obsoleteRange, range: { left: HALF_RING.right, right: HALF_RING.left } },
    ]),
  )
  await until(() => old.cleaner.cleanedEpoch === 5, 'cleaned')
  await Promise.all(writes)
  // Only the flag that says that this store has fenced rows remains.
  expect([...(await old.readAllRows()).keys()]).toEqual([toHex(Buffer.from('!g'))])
})

test('a large span is deleted in chunks, with a compaction after each', async () => {
  const left: number[] = []
  const compact = (): Promise<void> => Promise.resolve(void left.push(70 - cleaner.counts.dropped))
  const { cleaner, storage } = await stage.add('c', Object.assign(new MemoryStorage(), { compact }))
  const value = new Uint8Array(1024 * 1024)
  await storage.write(createRows(70).map(({ key }) => ({ key, value })))
  cleaner.enqueue(dropEffect([], []))
  await until(() => cleaner.cleanedEpoch === 5, 'cleaned')
  expect(left).toEqual([38, 6, 0])
})

/** Counts the rows read by scans and digests. */
class ReadCountingStorage extends MemoryStorage {
  read = 0

  override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
    for await (const batch of super.scan(span)) {
      this.read += batch.length
      yield batch
    }
  }

  override async digest(span: Span) {
    const digest = await super.digest(span)
    this.read += digest.entries
    return digest
  }
}

// A cancelled move leaves behind the writes that arrived during it, scattered over a large range.
test.each([
  { strays: 4, most: 0 },
  { strays: 400, most: 5000 },
])(
  'handing off $strays stray rows does not make the owner read its whole range',
  async ({ strays, most }) => {
    const old = await stage.add('c')
    const storage = new ReadCountingStorage()
    const owner = await stage.add('a', storage)
    await owner.writeRows(createRows(20_000))
    const left = Array.from({ length: strays }, (_, i) =>
      createRow(`stray ${i}`, 9, 'x'.repeat(100)),
    )
    await old.writeRows(left)
    const fullRing = { left: HALF_RING.left, right: HALF_RING.left }
    old.cleaner.enqueue(dropEffect([{ ...obsoleteRange, range: fullRing, owners: ['a'] }]))
    await until(() => old.cleaner.cleanedEpoch === 5, 'cleaned')
    expect(storage.read).toBeLessThanOrEqual(most)
    expect((await old.readAllRows()).size).toBe(0)
    const found = await owner.readAllRows()
    expect(left.every(({ key, value }) => found.get(toHex(key)) === toHex(value))).toBe(true)
  },
)

test('nothing is sent to owners that already have all rows', async () => {
  const old = await stage.add('c')
  const owners = [await stage.add('a'), await stage.add('b')]
  for (const each of [old, ...owners]) await each.writeRows(createRows(1000))
  old.cleaner.enqueue(dropEffect([obsoleteRange]))
  await until(() => old.cleaner.counts.dropped > 0, 'dropped')
  expect(old.cleaner.counts.handedOver).toBe(0)
  const left = (await old.readAllRows()).size
  expect(left).toBe(1000 - old.cleaner.counts.dropped)
  expect(left).toBeGreaterThan(300)
})

test("nothing is deleted if another node has taken over an owner's address", async () => {
  const old = await stage.add('c')
  await stage.add('a')
  // If d accepted the rows, b would never get them.
  stage.nodes.set('b', await stage.add('d'))
  await old.writeRows(createRows(100))
  old.cleaner.enqueue(dropEffect([{ ...obsoleteRange, owners: ['b'] }]))
  await until(() => old.rpc.traffic.bytesIn > 0, 'somebody answered')
  await old.cleaner.close()
  expect((await old.readAllRows()).size).toBe(100)
  expect((await mustExist(stage.nodes.get('d')).readAllRows()).size).toBe(0)
})

test('a handoff carries its epoch, and rows stay if the owner is at a later epoch', async () => {
  const old = await stage.add('c')
  const owner = await stage.add('a')
  owner.minHandoffEpoch = 6
  await old.writeRows(createRows(100))
  old.cleaner.enqueue(dropEffect([{ ...obsoleteRange, owners: ['a'] }]))
  await until(() => owner.handoffEpochs.length > 0, 'handed over')
  await old.cleaner.close()
  expect(owner.handoffEpochs).toEqual([5])
  expect((await owner.readAllRows()).size).toBe(0)
  expect((await old.readAllRows()).size).toBe(100)
})

test('rows can be handed off to an owner that runs a released build', async () => {
  const old = await stage.add('c')
  const owner = await stage.add('a')
  owner.isOldVersion = true
  await old.writeRows(createRows(100))
  old.cleaner.enqueue(dropEffect([{ ...obsoleteRange, owners: ['a'] }]))
  await until(() => old.cleaner.counts.dropped > 0, 'dropped')
  expect((await owner.readAllRows()).size).toBe(old.cleaner.counts.dropped)
})

test('nothing is deleted while an owner is down or after the epoch has changed', async () => {
  const old = await stage.add('c')
  await stage.add('a')
  await old.writeRows(createRows(100))
  old.cleaner.enqueue(dropEffect([obsoleteRange]))
  await until(() => old.rpc.traffic.bytesIn > 0, 'one owner answered')
  expect((await old.readAllRows()).size).toBe(100)
  stage.epoch = 6
  await stage.add('b')
  await old.cleaner.close()
  expect((await old.readAllRows()).size).toBe(100)
})

test('only rows of keyspaces that are not in the ring record are deleted', async () => {
  const old = await stage.add('c')
  const kept = [...createRows(20), createRow('key', 1, 'x', 'zoo')]
  const gone = ['a', 'shoe', 'shop2', 'zebra'].map((keyspace) => createRow('key', 1, 'x', keyspace))
  const other = { key: Buffer.from('\x01hint'), value: Buffer.from('no row') }
  await old.writeRows([...kept, ...gone, other])
  old.cleaner.enqueue(dropEffect([], ['shop', 'zoo']))
  await until(() => old.cleaner.counts.dropped === gone.length, 'dropped')
  const left = [...kept, other].map(({ key }) => toHex(key)).sort()
  expect([...(await old.readAllRows()).keys()].sort()).toEqual(left)
})

test('cleanup completes after a transient storage failure', async () => {
  const storage = new MemoryStorage()
  const node = await stage.add('c')
  const { rpc } = node
  const scan = storage.scan.bind(storage)
  let failures = 2
  storage.scan = (span) => {
    if (failures-- > 0) throw new StorageError('failed', 'The engine is away.', 'Start it.')
    return scan(span)
  }
  const cleaned: number[] = []
  const cleaner = new RangeCleaner({
    ...{ storage, store: new VersionedStore(storage), rpc, cluster: node },
    rateLimiter: new AdaptiveRateLimiter(0, machineClock),
    time: { now: () => 0, sleep: () => Promise.resolve() },
    onCleaned: (epoch) => cleaned.push(epoch),
  })
  cleaner.enqueue(dropEffect([]))
  for (let turns = 0; turns < 100; turns++) await turn()
  await cleaner.close()
  expect(cleaned).toEqual([5])
})

test('cleanup completes although the first row of a keyspace is corrupt beyond repair', async () => {
  const lost = createRow('key', 1, 'x')
  class CorruptStorage extends MemoryStorage {
    override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
      for await (const batch of super.scan(span)) {
        if (batch.some(({ key }) => toHex(key) === toHex(lost.key)))
          throw new DamagedRow(lost.key, 'lost')
        yield batch
      }
    }
  }
  const node = await stage.add('c', new CorruptStorage())
  await node.writeRows([lost, createRow('key', 1, 'x', 'zebra')])
  node.cleaner.enqueue(dropEffect([]))
  await until(() => node.cleaner.cleanedEpoch === 5, 'cleaned')
  expect(node.cleaner.counts.dropped).toBe(1)
})

test('the repair watermarks of a dropped keyspace are deleted even if it has no local rows', async () => {
  const node = await stage.add('c')
  const watermarks = raiseWatermarksTo({ writeBarrier: 7, purgeWatermark: 7 })
  await node.versions.updateWatermarks(['a', 'shop', 'zebra'].map(getKeyspaceSpan), watermarks)
  node.cleaner.enqueue(dropEffect([]))
  await until(() => node.cleaner.cleanedEpoch === 5, 'cleaned')
  const left = (await node.versions.readWatermarks()).splitSpan(ALL_KEYS)
  expect(left.filter(({ watermarks }) => watermarks.purgeWatermark > 0)).toMatchObject([
    getKeyspaceSpan('shop'),
  ])
})

test.each([1, 500])(
  'a handoff of %i rows does not overwrite a row that the owner has lost',
  async (count) => {
    const old = createRows(count)
    const { key } = mustExist(old[0])
    const damage = new DamagedRow(key, 'lost')
    class CorruptStorage extends MemoryStorage {
      override get(requestedKey: Uint8Array): Promise<Uint8Array | undefined> {
        return toHex(requestedKey) === toHex(key) ? Promise.reject(damage) : super.get(requestedKey)
      }

      override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
        for await (const batch of super.scan(span)) {
          if (batch.some((each) => toHex(each.key) === toHex(key))) throw damage
          yield batch
        }
      }
    }
    const storage = new CorruptStorage()
    const [former, owner] = [await stage.add('c'), await stage.add('a', storage)]
    await former.writeRows(old)
    await storage.write([{ key, value: Uint8Array.of(0) }])
    owner.versions.restoreRow = () => Promise.resolve('lost')
    const written = jest.spyOn(storage, 'write')
    const range = { left: HALF_RING.right, right: HALF_RING.right }
    former.cleaner.enqueue(dropEffect([{ ...obsoleteRange, range, owners: ['a'] }]))
    await until(() => former.cleaner.cleanedEpoch === 5, 'cleaned')
    const writtenKeys = written.mock.calls.flat(2).map((change) => toHex(change.key))
    expect(writtenKeys).toHaveLength(count - 1)
    expect(writtenKeys).not.toContain(toHex(key))
  },
)
