/** Tests that a cleanup which defers its compactions returns the space, however it is interrupted. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { machineClock } from '../../../../src/agent/system/clock.ts'
import type { Span } from '../../../../src/base/storage.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { AdaptiveRateLimiter } from '../../../../src/features/kv/core/rate-limiter.ts'
import { RangeCleaner } from '../../../../src/features/kv/core/streaming/range-cleaner.ts'
import { until } from '../../../harness/until.ts'
import { token } from '../../../ring/arbitrary.ts'
import { createRows } from '../core/memory-fixtures.ts'
import { mustExist } from './must-exist.ts'
import { StreamingTestCluster, type DataNode } from './streaming-fixtures.ts'

const ROW_COUNT = 160
const ROW_BYTES = 100_000
const LOWER_HALF = { left: token(-(2n ** 63n)), right: token(0) }
const UPPER_HALF = { left: LOWER_HALF.right, right: LOWER_HALF.left }

let directory = ''
let cluster: StreamingTestCluster
let storage: LevelStorage
let node: DataNode
let cleaner: RangeCleaner

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-cleanup-'))
  cluster = new StreamingTestCluster()
  storage = await LevelStorage.open(directory, { reserve: 0 })
  node = await cluster.add('a', storage)
  await storage.write(
    createRows(ROW_COUNT).map(({ key }) => ({ key, value: randomBytes(ROW_BYTES) })),
  )
  await storage.compact(Uint8Array.of(0xff), Uint8Array.of(0xff))
})

afterEach(async () => {
  await cleaner.close()
  await cluster.close()
  await storage.close()
  await rm(directory, { recursive: true })
})

/** Starts to clean up the lower half of the ring, and then the upper half. */
function startCleanup(upperOwners: readonly string[], onDeferral?: () => void): void {
  const disk = {
    measureSize: (span: Span) => storage.size(span),
    hasAmpleSpace: () => Promise.resolve(onDeferral?.()).then(() => true),
  }
  const rateLimiter = new AdaptiveRateLimiter(0, machineClock)
  const { store, rpc } = node
  cleaner = new RangeCleaner({
    storage,
    store,
    rpc,
    cluster: node,
    rateLimiter,
    disk,
    time: machineClock,
  })
  const spares = [
    { keyspace: 'shop', range: LOWER_HALF, owners: [] },
    { keyspace: 'shop', range: UPPER_HALF, owners: upperOwners },
  ]
  cleaner.enqueue({ kind: 'ring.drop', epoch: cluster.epoch, spares, keyspaces: ['shop'] })
}

const measureShare = async (): Promise<number> =>
  mustExist(await storage.size()) / (ROW_COUNT * ROW_BYTES)

test('the next cleanup returns the space of rows that were deleted just before a stop', async () => {
  startCleanup([], () => void cleaner.close())
  await until(() => cleaner.counts.dropped > 0, 'deletions')
  await cleaner.close()
  expect(await measureShare()).toBeGreaterThan(1)
  await storage.compact(Uint8Array.of(0xff), Uint8Array.of(0xff))
  startCleanup([])
  await until(() => cleaner.cleanedEpoch === cluster.epoch, 'cleanup')
  expect(await measureShare()).toBeLessThan(0.05)
})

test('a cleanup returns the space of some ranges while the owner of others is down', async () => {
  startCleanup(['unknown'])
  await until(async () => (await measureShare()) < 0.7, 'a compaction')
  expect(cleaner.cleanedEpoch).toBe(0)
})

test('a cleanup returns the space of its deletions if a new epoch interrupts it', async () => {
  const { epoch } = cluster
  startCleanup([], () => (cluster.epoch = epoch + 1))
  await until(async () => (await measureShare()) < 0.7, 'a compaction')
  expect(cleaner.cleanedEpoch).toBe(0)
})
