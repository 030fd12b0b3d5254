/**
 * Tests which rows a snapshot contains: every row that a majority acknowledged, and none whose
 * deletion was fully repaired.
 */
import { expect, jest, test } from '@jest/globals'
import { serveSnapshot } from '../../../../src/features/kv/agent/snapshot-handlers.ts'
import { deferred } from '../../../../src/agent/system/deferred.ts'
import type { KvSources } from '../../../../src/features/kv/agent/kv-sources.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import type { Rpc } from '../../../../src/base/rpc.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { getKeyspaceLabel } from '../../../../src/cluster/record/record.ts'
import { MIN_TOKEN } from '../../../../src/ring/token.ts'
import { RangeCleaner } from '../../../../src/features/kv/core/streaming/range-cleaner.ts'
import { machineClock } from '../../../../src/agent/system/clock.ts'
import { scanPastCorruptRows } from '../../../../src/features/kv/core/corrupt-row-scan.ts'
import { AckGate } from '../../../../src/features/kv/core/requests/ack-gate.ts'
import { SnapshotScans } from '../../../../src/features/kv/core/streaming/snapshot-scans.ts'
import { Snapshots } from '../../../../src/features/kv/core/streaming/snapshots.ts'
import { BarrierResponse } from '../../../../src/features/kv/core/streaming/streaming-codec.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { ClusterView } from '../../../../src/features/kv/core/cluster-view.ts'
import { AdaptiveRateLimiter } from '../../../../src/features/kv/core/rate-limiter.ts'
import { encodeRowEntry, getKeyspaceSpan } from '../../../../src/features/kv/core/row.ts'
import {
  CorruptRowError,
  type Entry,
  type OnScanYield,
  type PointInTimeScan,
  type Span,
} from '../../../../src/base/storage.ts'
import {
  NO_WATERMARKS,
  raiseWatermarksTo,
  WatermarkMap,
} from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.ts'
import { VirtualTime } from '../../../harness/virtual-time.ts'

const ring = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
const SHOP = getKeyspaceLabel(assertDefined(ring.record.keyspaces[0], 'a keyspace'))
const ids = ['n1', 'n2', 'n3'].map(hostIdFor)
const rateLimiter = new AdaptiveRateLimiter(0, { now: () => 0, sleep: () => Promise.resolve() })

function createRow(key: string, millis = 1000): Entry {
  const stamp = { millis, counter: 0, hostId: hostIdFor('n1') }
  return encodeRowEntry({ keyspace: SHOP, key: encodeUtf8(key), value: encodeUtf8('x'), stamp })
}

/**
 * A store in which one row can be made corrupt, with no repair available. Scans read each row
 * lazily, so they see concurrent changes.
 */
class CorruptibleStorage extends MemoryStorage {
  readonly versionedStore: VersionedStore = new VersionedStore(this)
  corruptKey: Uint8Array | undefined
  /** Called after each row. */
  onRow: () => Promise<void> = () => Promise.resolve()

  mustYield = false
  /** What the node of this store has logged. */
  readonly warnings: string[] = []

  openPointInTimeScan(span: Span, onYield: OnScanYield): Promise<PointInTimeScan> {
    if (this.mustYield) onYield('the disk is nearly full')
    const batches = scanPastCorruptRows(this, span)
    return Promise.resolve({ batches, close: () => Promise.resolve() })
  }

  override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
    for await (const batch of super.scan(span))
      for (const { key } of batch) {
        if (key.join() === this.corruptKey?.join())
          throw new CorruptRowError(key, 'The row is damaged.')
        const value = await this.get(key)
        if (value === undefined) continue
        yield [{ key, value }]
        await this.onRow()
      }
  }
}

const readFirst = (count: number) => ({ record: ring.record, readable: ids.slice(0, count) })

function createScans(storage: CorruptibleStorage, cluster: ClusterView): SnapshotScans {
  return new SnapshotScans({
    storage,
    rawStorage: storage,
    restoreRow: () => Promise.resolve('lost'),
    store: storage.versionedStore,
    ackGate: new AckGate(machineClock),
    cluster,
    rateLimiter,
    time: machineClock,
    sessionId: 0,
    warn: (text) => storage.warnings.push(text),
  })
}

/** Creates the snapshot service of the first of three live nodes. */
function createSnapshotService(stores: readonly CorruptibleStorage[]): Snapshots {
  const node = {
    records: [ring],
    trusted: true,
    isPresent: () => true,
    addressOf: (hostId: string) => hostId,
    time: () => 0,
  }
  const createView = (self: string): ClusterView => new ClusterView(node, self, 'dc1')
  const createNode = (self: string): SnapshotScans =>
    createScans(assertDefined(stores[ids.indexOf(self)], 'a store'), createView(self))
  const rpc: Rpc = {
    serve: () => undefined,
    // The barrier has its own tests, so the peers decline it.
    ask: () => Promise.resolve(BarrierResponse.encode({ kind: 'unsupported' })),
    open: (to, method, body) => createNode(to).stream(method, body, new Uint8Array()),
    close: () => Promise.resolve(),
  }
  const self = hostIdFor('n1')
  const localScans = createNode(self)
  return new Snapshots({ localScans, rpc, cluster: createView(self), time: machineClock })
}

function createSources(snapshots: object): KvSources {
  const status = { ring: () => ({ clusterId: 'ab' }), view: () => ({ cluster: 'blue' }) }
  const locks = { fetchHighestToken: () => Promise.resolve(0) }
  return { snapshots, record: () => ring, ...status, ...locks } as unknown as KvSources
}

/** Returns the snapshot's sorted row keys, concatenated, and its trailer lines. */
async function takeSnapshot(
  stores: readonly CorruptibleStorage[],
  partial = false,
  listsYielded = true,
): Promise<[string, string]> {
  const snapshots = createSnapshotService(stores)
  const response = await serveSnapshot(createSources(snapshots), {
    partial,
    listsIncomplete: true,
    listsYielded,
  })
  let text = ''
  for await (const chunk of response.body as AsyncIterable<Uint8Array>)
    text += Buffer.from(chunk).toString()
  const lines = text.trim().split('\n').slice(1)
  const end = lines.findIndex((line) => line.startsWith('{'))
  const keys = lines.slice(0, end).map((line) => (JSON.parse(line) as string[])[1])
  return [keys.sort().join(''), lines.slice(end).join('\n')]
}

async function createThreeStores(
  names: string,
): Promise<[CorruptibleStorage, CorruptibleStorage, CorruptibleStorage]> {
  const stores: [CorruptibleStorage, CorruptibleStorage, CorruptibleStorage] = [
    new CorruptibleStorage(),
    new CorruptibleStorage(),
    new CorruptibleStorage(),
  ]
  for (const store of stores) await store.write(names.split('').map((name) => createRow(name)))
  return stores
}

test('a row that is corrupt on one node is saved from the other replicas', async () => {
  const stores = await createThreeStores('abcd')
  stores[2].corruptKey = createRow('b').key
  expect(await takeSnapshot(stores)).toEqual(['abcd', '{"rows":4}'])
  stores[2].corruptKey = undefined
  stores[0].corruptKey = createRow('c').key
  expect(await takeSnapshot(stores, true)).toEqual(['abcd', '{"rows":4}'])
  expect(await takeSnapshot(stores)).toEqual(['abcd', '{"rows":4}'])
})

test('if a row is corrupt on a majority, the snapshot fails unless it is partial', async () => {
  const stores = await createThreeStores('abcd')
  stores[0].corruptKey = stores[2].corruptKey = createRow('b').key
  const [, end] = await takeSnapshot(stores)
  expect(end).toMatch(/"error":".*shop.* corrupt on n1, .* --partial /)
  expect(await takeSnapshot(stores, true)).toEqual(['abcd', '{"rows":4}\n{"short":["shop"]}'])
  stores[1].corruptKey = createRow('b').key
  expect((await takeSnapshot(stores))[1]).toContain('error')
  expect(await takeSnapshot(stores, true)).toEqual(['acd', '{"rows":3}\n{"short":["shop"]}'])
})

test('each node that yields logs that once, makes all keyspaces incomplete, and is named last to a client that asks', async () => {
  const stores = await createThreeStores('abcd')
  stores[0].mustYield = stores[2].mustYield = true
  const lines = '{"rows":4}\n{"short":["shop"]}'
  expect(await takeSnapshot(stores, true)).toEqual(['abcd', `${lines}\n{"yielded":["n1","n3"]}`])
  expect(stores.map(({ warnings }) => warnings.length)).toEqual([1, 0, 1])
  expect(await takeSnapshot(stores, true, false)).toEqual(['abcd', lines])
})

test.each([0, 2])(
  'without partial, a snapshot ends before any row if store %i yields',
  async (i) => {
    const stores = await createThreeStores('abcd')
    assertDefined(stores[i], 'a store').mustYield = true
    const [keys, end] = await takeSnapshot(stores)
    expect([keys, JSON.parse(end)]).toEqual(['', { error: expect.stringContaining(`n${i + 1}`) }])
  },
)

test('a snapshot does not silently omit a lost row that an unreadable replica could confirm', async () => {
  const stores = await createThreeStores('ab')
  await stores[0].versionedStore.updateWatermarks(
    [getKeyspaceSpan(SHOP)],
    raiseWatermarksTo({ writeBarrier: 5000, purgeWatermark: 5000 }),
  )
  await stores[0].write([{ key: createRow('a').key, value: null }])
  const countRows = async (readable: number, onUnreadableRow?: (keyspace: string) => void) => {
    const rows: Entry[] = []
    const gaps = onUnreadableRow && { onUnreadableRow, onYield: () => undefined }
    const merged = createSnapshotService(stores).mergeRows(readFirst(readable), gaps)
    for await (const row of merged) rows.push(row)
    return rows.length
  }
  await expect(countRows(2)).rejects.toThrow('--partial')
  const partialKeyspaces: string[] = []
  expect(await countRows(2, (keyspace) => void partialKeyspaces.push(keyspace))).toBe(1)
  expect(partialKeyspaces).toEqual([SHOP])
  expect(await countRows(3)).toBe(2)
})

test('a snapshot of two replicas succeeds if only one of them has purged a tombstone', async () => {
  const stores = await createThreeStores('b')
  const stamp = { millis: 1000, counter: 0, hostId: hostIdFor('n1') }
  await stores[1].write([
    encodeRowEntry({ keyspace: SHOP, key: encodeUtf8('a'), value: null, stamp }),
  ])
  await stores[0].versionedStore.updateWatermarks(
    [getKeyspaceSpan(SHOP)],
    raiseWatermarksTo({ writeBarrier: 5000, purgeWatermark: 5000 }),
  )
  const rows: Entry[] = []
  for await (const row of createSnapshotService(stores).mergeRows(readFirst(2))) rows.push(row)
  expect(rows).toEqual([createRow('b')])
})

test('a purged row on a stale disk is not saved', async () => {
  const stores = await createThreeStores('ab')
  for (const store of stores.slice(0, 2)) {
    await store.versionedStore.updateWatermarks(
      [getKeyspaceSpan(SHOP)],
      raiseWatermarksTo({ writeBarrier: 5000, purgeWatermark: 5000 }),
    )
    await store.write([{ key: createRow('a').key, value: null }])
  }
  // The third store is a stale disk. Row c is above the purge watermark, so the other two may
  // simply have missed it.
  await stores[2].write([createRow('c', 6000)])
  expect(await takeSnapshot(stores)).toEqual(['bc', '{"rows":2}'])
  // A majority now has row a, so the second store must have lost it.
  await stores[0].write([createRow('a')])
  expect(await takeSnapshot(stores)).toEqual(['abc', '{"rows":3}'])
})

test('rows that two nodes drop during the scan are not treated as deleted', async () => {
  const stores = await createThreeStores('abcdefgh')
  for (const store of stores.slice(0, 2)) {
    const { versionedStore } = store
    await versionedStore.updateWatermarks(
      [getKeyspaceSpan(SHOP)],
      raiseWatermarksTo({ writeBarrier: 5000, purgeWatermark: 5000 }),
    )
    store.onRow = async () => {
      store.onRow = () => Promise.resolve()
      await versionedStore.updateWatermarks([getKeyspaceSpan(SHOP)], () => NO_WATERMARKS)
      await store.drop(getKeyspaceSpan(SHOP))
    }
  }
  expect(await takeSnapshot(stores)).toEqual(['abcdefgh', '{"rows":8}'])
})

test('cleanup of moved rows waits for a running snapshot', async () => {
  const [storage] = await createThreeStores('abcdefgh')
  const node = { records: [ring], trusted: true, isPresent: () => true, time: () => 0 }
  const self = hostIdFor('n1')
  const cluster = new ClusterView({ ...node, addressOf: () => 'there' }, self, 'dc1')
  const rpc = { ask: () => Promise.resolve(new Uint8Array()) } as Partial<Rpc> as Rpc
  const deps = { storage, store: storage.versionedStore, rpc, rateLimiter, cluster }
  const localScans = createScans(storage, cluster)
  const snapshots = new Snapshots({ ...deps, localScans, time: machineClock })
  const time = new VirtualTime()
  const cleaner = new RangeCleaner({
    ...deps,
    time: time.clock(),
    isSnapshotActive: () => localScans.isBeingRead,
  })
  const { epoch } = ring.record
  // The range moves to n2, which the snapshot read before it had any rows.
  const range = { left: MIN_TOKEN, right: MIN_TOKEN }
  const spares = [{ keyspace: SHOP, range, owners: [hostIdFor('n2')] }]
  const found: Entry[] = []
  for await (const entry of snapshots.mergeRows(readFirst(1))) {
    if (found.push(entry) > 1) continue
    cleaner.enqueue({ kind: 'ring.drop', epoch, spares, keyspaces: [SHOP] })
    await time.until(() => cleaner.cleanedEpoch === epoch || time.now > 20_000, 60_000)
  }
  expect(found).toHaveLength(8)
  await time.until(() => cleaner.cleanedEpoch === epoch, 60_000)
  expect(cleaner.counts.dropped).toBe(8)
})

test('the snapshot stream sends keepalives while it scans only tombstones', async () => {
  const stamp = { millis: 1000, counter: 0, hostId: hostIdFor('n1') }
  const stores = await createThreeStores('')
  const tombstones = Array.from({ length: 40 }, (_, i) =>
    encodeRowEntry({ keyspace: SHOP, key: encodeUtf8(`${i}`), value: null, stamp }),
  )
  await stores[0].write(tombstones)
  let now = 0
  stores[0].onRow = () => Promise.resolve(void (now += 3000))
  const clock = jest.spyOn(performance, 'now').mockImplementation(() => now)
  const snapshots = createSnapshotService(stores)
  const { body } = await serveSnapshot(createSources(snapshots), {})
  let text = ''
  let lastOutputAt = 0
  let longestGapMs = 0
  for await (const chunk of body as AsyncIterable<Uint8Array>) {
    text += Buffer.from(chunk).toString()
    longestGapMs = Math.max(longestGapMs, now - lastOutputAt)
    lastOutputAt = now
  }
  clock.mockRestore()
  expect(longestGapMs).toBeLessThan(30_000)
  const lines = text.trimEnd().split('\n')
  expect(lines.map((line): unknown => JSON.parse(line))).toMatchObject([{}, { rows: 0 }])
})

test('the snapshot stream sends keepalives while it waits for the next row', async () => {
  const nextRow = deferred<undefined>()
  const snapshots = {
    open: () => Promise.resolve({ ...readFirst(0), unreadable: [], incompleteKeyspaces: [] }),
    async *mergeRows() {
      await nextRow.promise
      yield createRow('a')
    },
  }
  const { body } = await serveSnapshot(createSources(snapshots), {})
  let text = ''
  const read = async (): Promise<void> => {
    for await (const chunk of body as AsyncIterable<Uint8Array>)
      text += Buffer.from(chunk).toString()
  }
  jest.useFakeTimers()
  try {
    const reading = read()
    await jest.advanceTimersByTimeAsync(30_000)
    expect(text).toMatch(/^\{.*\}\n +$/)
    nextRow.resolve(undefined)
    await reading
  } finally {
    jest.useRealTimers()
  }
  expect(text).toMatch(/\n\{"rows":1\}\n$/)
})

test('a snapshot merges the watermarks once for each change, and not for each batch', async () => {
  const stores = await createThreeStores('abcdefgh')
  const raise = raiseWatermarksTo({ writeBarrier: 1, purgeWatermark: 1 })
  stores[0].onRow = async () => {
    await stores[0].versionedStore.updateWatermarks([getKeyspaceSpan(SHOP)], raise)
  }
  const merge = jest.spyOn(WatermarkMap.prototype, 'minWith')
  try {
    expect((await takeSnapshot(stores))[0]).toBe('abcdefgh')
    expect(merge).toHaveBeenCalledTimes(1)
  } finally {
    merge.mockRestore()
  }
})
