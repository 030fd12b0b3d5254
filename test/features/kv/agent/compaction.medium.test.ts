/** Tests that the space of deleted rows returns to the disk. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { deferred } from '../../../../src/agent/system/deferred.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import { until } from '../../../harness/until.ts'
import { createRows } from '../core/memory-fixtures.ts'
import { StreamingTestCluster } from './streaming-fixtures.ts'

let directory = ''

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-compaction-'))
})

afterEach(() => rm(directory, { recursive: true, force: true }))

const DROP_SHOP = { spares: [], keyspaces: [], dropped: ['shop'] }

test('cleanup returns the space of deleted rows to the disk', async () => {
  await using storage = await LevelStorage.open(directory, { reserve: 0 })
  await using cluster = new StreamingTestCluster()
  const { cleaner } = await cluster.add('a', storage)
  // Random bytes, so that LevelDB cannot compress them.
  await storage.write(createRows(10).map(({ key }) => ({ key, value: randomBytes(500_000) })))
  cleaner.enqueue({ kind: 'ring.drop', epoch: cluster.epoch, ...DROP_SHOP })
  await until(() => cleaner.cleanedEpoch === cluster.epoch, 'cleanup')
  expect(await storage.size()).toBeLessThan(500_000)
})

test.each([0, 4, 8])(
  'a compaction frees deleted rows, of which %i have left the write buffer, and keeps its bounds',
  async (flushedCount) => {
    await using storage = await LevelStorage.open(directory, { reserve: 0 })
    const keys = Array.from({ length: 8 }, (_, i) => Uint8Array.of(0x31, i))
    const rows = keys.map((key) => ({ key, value: randomBytes(100_000) }))
    const from = Uint8Array.of(0x30)
    const to = Uint8Array.of(0x32)
    await storage.write(rows.slice(0, flushedCount))
    await storage.compact(Uint8Array.of(255), Uint8Array.of(255))
    await storage.write([...rows.slice(flushedCount), { key: to, value: Uint8Array.of(7) }])
    await storage.write(keys.map((key) => ({ key, value: null })))
    await storage.compact(from, to)
    expect(await storage.size()).toBeLessThan(100_000)
    expect(await storage.get(from)).toBeUndefined()
    expect([...((await storage.get(to)) ?? [])]).toEqual([7])
  },
)

test('space held by an open scan is reclaimed after the scan ends', async () => {
  await using storage = await LevelStorage.open(directory, { reserve: 0 })
  await storage.write(createRows(10).map(({ key }) => ({ key, value: randomBytes(100_000) })))
  // Flushes the memtable to table files.
  await storage.compact(ALL_ROWS.from, ALL_ROWS.from)
  const scan = storage.scan(ALL_ROWS)[Symbol.asyncIterator]()
  await scan.next()
  await storage.drop(ALL_ROWS)
  await storage.compact(ALL_ROWS.from, Uint8Array.of(255))
  await scan.return?.()
  // An empty compaction, only to wait for the previous one.
  await storage.compact(Uint8Array.of(255), Uint8Array.of(255))
  expect(await storage.size()).toBeLessThan(100_000)
})

test('cleanup compacts early if its deletions fill the disk', async () => {
  const storage = new MemoryStorage()
  await using cluster = new StreamingTestCluster()
  const compacted = deferred<Uint8Array>()
  const compact = (_: Uint8Array, to: Uint8Array): Promise<void> => {
    compacted.resolve(to)
    return Promise.resolve()
  }
  const { cleaner } = await cluster.add('a', Object.assign(storage, { compact }))
  await storage.write(createRows(10, 100_000))
  const write = storage.write.bind(storage)
  storage.write = (changes) =>
    cleaner.counts.dropped === 0 ? write(changes) : Promise.reject(new Error('full'))
  cleaner.enqueue({ kind: 'ring.drop', epoch: cluster.epoch, ...DROP_SHOP })
  expect((await storage.digest({ ...ALL_ROWS, to: await compacted.promise })).entries).toBe(0)
  expect(cleaner.counts.dropped).toBeLessThan(10)
})
