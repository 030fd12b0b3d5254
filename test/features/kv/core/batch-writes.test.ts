/** Tests that writes which a coordinator merges into batches keep the guarantees of single writes. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.ts'
import type { PutResult } from '../../../../src/features/kv/core/requests/key-value.ts'
import { decodeRowVersion } from '../../../../src/features/kv/core/version.ts'
import { LOCAL_ROUND_TRIP_MS } from './data-cluster/conditions.ts'
import { type DataCluster, TIMESTAMP } from './data-cluster/data-cluster.ts'
import { START_TIME } from './data-cluster/gossip.ts'
import { startDatacenters } from './data-cluster/layouts.ts'

const KEYS = Array.from({ length: 20 }, (_, i) => `row ${i}`)
/** The replicas other than the coordinator. */
const OTHERS = ['n12', 'n13']
/** A timestamp query and a write. */
const WRITE_MS = 2 * LOCAL_ROUND_TRIP_MS

/** Starts a QUORUM write through n11. */
function putMerged(cluster: DataCluster, key: string, timeoutMs = 2000): Promise<PutResult> {
  return cluster.clients.start({ key, value: 'new' }, timeoutMs)
}

test('concurrent writes need no more requests than one write', async () => {
  const countRequests = async (keys: readonly string[]): Promise<number> => {
    const cluster = await startDatacenters([3])
    const writes = keys.map((key) => putMerged(cluster, key))
    await cluster.advance(WRITE_MS)
    for (const write of writes) expect(await write).toMatchObject({ outcome: { kind: 'written' } })
    for (const key of keys) expect(await cluster.listHolders(key)).toEqual(cluster.names)
    return cluster.network.calls.length
  }
  expect(await countRequests(KEYS)).toBe(await countRequests(['apple']))
})

test('clients that start at different times end up sharing their batches', async () => {
  const writesPerClient = 10
  const cluster = await startDatacenters([3])
  const writeRepeatedly = async (key: string): Promise<void> => {
    for (let i = 0; i < writesPerClient; i++) {
      expect(await putMerged(cluster, key)).toMatchObject({ outcome: { kind: 'written' } })
      await new Promise<void>((resolve) => void cluster.time.after(0.5, resolve))
    }
  }
  const first = writeRepeatedly('apple')
  await cluster.advance(1)
  const second = writeRepeatedly('pear')
  await cluster.advance(3 * writesPerClient * WRITE_MS)
  await Promise.all([first, second])
  // Each client writes once alone. A batch takes a timestamp query and two write requests.
  expect(cluster.network.calls).toHaveLength(3 * (writesPerClient + 1))
})

test('a lone client never waits for more rows', async () => {
  const cluster = await startDatacenters([3])
  const writeTwice = putMerged(cluster, 'apple').then(() => putMerged(cluster, 'pear'))
  expect(await cluster.run(writeTwice)).toEqual({ outcome: 'written', millis: 2 * WRITE_MS })
})

test('a write supersedes one from a fast clock at whatever stage the previous batch is', async () => {
  for (let arrival = 0; arrival <= WRITE_MS + 1; arrival += 0.5) {
    const cluster = await startDatacenters([3])
    void putMerged(cluster, 'pear')
    await cluster.advance(arrival)
    const stamp = { ...TIMESTAMP, millis: START_TIME + 30_000 }
    await cluster.storeVersion(OTHERS, 'apple', 'old', { stamp })
    // A lost reply keeps the coordinator's clock from learning the timestamp by chance.
    cluster.network.losesReply = (method) => method === 'kv/batch'
    expect(await cluster.run(putMerged(cluster, 'apple'))).toMatchObject({ outcome: 'written' })
    expect(await cluster.request('get', 'ALL', 'apple')).toMatchObject({ outcome: 'new' })
  }
})

test('a batch does not wait for a silent replica, which gets hints once it is down', async () => {
  const cluster = await startDatacenters([3])
  cluster.network.drops = (_, to) => to === 'n13'
  const { outcome, millis } = await cluster.run(putMerged(cluster, 'apple'))
  expect([outcome, millis < 100, cluster.listHinted('apple')]).toEqual(['written', true, []])
  cluster.markDown('n13')
  expect(cluster.listHinted('apple')).toEqual(['n13'])
})

test('a write with a short timeout does not spend it waiting for the previous batch', async () => {
  const cluster = await startDatacenters([3])
  const timeoutMs = 2 * WRITE_MS
  cluster.network.drops = () => true
  void putMerged(cluster, 'pear', timeoutMs)
  await cluster.advance(0.1)
  const startedAt = cluster.time.now
  await cluster.run(putMerged(cluster, 'apple', timeoutMs))
  expect(cluster.time.now - startedAt).toBeLessThanOrEqual(timeoutMs + 1)
})

test('a batch without a quorum fails with an unknown outcome', async () => {
  const cluster = await startDatacenters([3])
  const write = putMerged(cluster, 'apple')
  await cluster.advance(LOCAL_ROUND_TRIP_MS - 0.5)
  cluster.network.drops = (from) => from === 'n11'
  expect(await cluster.run(write)).toMatchObject({ outcome: 'timeout' })
  expect(await write).toHaveProperty('stamp')
})

test('a fenced row fails alone, and the rest of its batch is written', async () => {
  const cluster = await startDatacenters([3])
  await cluster.storeVersion(OTHERS, 'apple', 'old', {
    guard: { lock: 'till', token: 7, own: true, free: false },
  })
  const fenced = putMerged(cluster, 'apple')
  const plain = putMerged(cluster, 'pear')
  expect(await cluster.run(plain)).toEqual({ outcome: 'written', millis: WRITE_MS })
  expect(await cluster.run(fenced)).toMatchObject({ outcome: 'guarded' })
})

test('a replica that lacks the ring record of an acknowledged write stores it once it has the record', async () => {
  const cluster = await startDatacenters([3])
  const { membership } = cluster.getNode('n13')
  const { records } = membership
  const current = assertDefined(records.at(-1), 'a record')
  membership.records = [
    { ...current, record: { ...current.record, epoch: current.record.epoch - 1 } },
  ]
  cluster.network.getExtraDelay = (name) => (name === 'n13' ? 200 : 0)
  expect(await cluster.run(putMerged(cluster, 'apple'))).toMatchObject({ outcome: 'written' })
  await cluster.advance(10)
  expect(await cluster.listHolders('apple')).toEqual(['n11', 'n12'])
  membership.records = records
  await cluster.advance(1000)
  expect(await cluster.listHolders('apple')).toEqual(cluster.names)
  expect(cluster.listHinted('apple')).toEqual([])
})

test('each write of a batch waits for a hanging local disk until its own timeout', async () => {
  const timeoutMs = 2000
  const cluster = await startDatacenters([3])
  cluster.getNode('n11').storage.write = () => new Promise(() => undefined)
  const measureWrite = async (key: string): Promise<number> => {
    const startedAt = cluster.time.now
    expect(await putMerged(cluster, key, timeoutMs)).toMatchObject({ outcome: { kind: 'written' } })
    return cluster.time.now - startedAt
  }
  // While the first batch runs, the other two writes collect in the next one.
  const writes = []
  for (const key of ['plum', 'apple', 'pear']) {
    writes.push(measureWrite(key))
    await cluster.advance(1)
  }
  await cluster.advance(2 * timeoutMs)
  expect(await Promise.all(writes)).toEqual([timeoutMs, timeoutMs, timeoutMs])
})

test.each([0, 1, 2, 3, 50])(
  "a lock holder's write waits for a local disk that takes %i ms and lacks the row's fence",
  async (diskMs) => {
    const cluster = await startDatacenters([3])
    const fence = { lock: 'till', token: 7 }
    await cluster.storeVersion(OTHERS, 'apple', 'old', {
      guard: { ...fence, own: true, free: false },
    })
    const { kv, storage } = cluster.getNode('n11')
    const write = storage.write.bind(storage)
    storage.write = async (changes) => {
      await new Promise<void>((resolve) => void cluster.time.after(diskMs, resolve))
      return write(changes)
    }
    // The local replica first records only the token, before or after the others store the write.
    const row = { keyspace: 'shop', key: encodeUtf8('apple'), value: encodeUtf8('new'), fence }
    const put = kv.putMerged({ ...row, level: 'QUORUM', seen: MIN_HLC_TIME }, 2000)
    const storedAtResponse = put.then(() => storage.get(cluster.getStorageKey('apple')))
    expect(await cluster.run(put)).toMatchObject({ outcome: 'written' })
    const stored = assertDefined(await storedAtResponse, 'the local row')
    expect(decodeRowVersion(stored)?.value).toEqual(row.value)
  },
)
