/** Streaming leaves clients their disk space, and a cleanup returns the space that streaming took. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { machineClock } from '../../../../src/agent/system/clock.ts'
import { countEntryBytes, type Entry } from '../../../../src/base/storage.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { createStreamingSpaceCheck } from '../../../../src/features/kv/agent/streaming-space-check.ts'
import type { RangeStreamer } from '../../../../src/features/kv/core/streaming/range-streamer.ts'
import { until } from '../../../harness/until.ts'
import { token } from '../../../ring/arbitrary.ts'
import { createRow } from '../core/memory-fixtures.ts'
import { mustExist } from './must-exist.ts'
import { StreamingTestCluster, TEST_MOVE_ID, type DataNode } from './streaming-fixtures.ts'

const MIB = 1024 * 1024
const MIN_FREE_BYTES = 16 * MIB
/** The whole ring, in ranges that each hold far less than a table of LevelDB. */
const RANGES = Array.from({ length: 16 }, (_, i) => {
  const boundary = (n: number) => token(-(2n ** 63n) + BigInt(n % 16) * 2n ** 60n)
  return { left: boundary(i), right: boundary(i + 1) }
})
const eagerClock = { ...machineClock, sleep: () => machineClock.sleep(20) }

let cluster = new StreamingTestCluster()
let directory = ''
let storage: LevelStorage
let diskBytes = 0
let source: DataNode
let target: DataNode
let streamer: RangeStreamer

const measureUsedBytes = async (): Promise<number> => mustExist(await storage.size())
const measureFreeBytes = async (): Promise<number> => diskBytes - (await measureUsedBytes())

beforeEach(async () => {
  cluster = new StreamingTestCluster()
  directory = await mkdtemp(join(tmpdir(), 'murmur-space-'))
  diskBytes = 1024 * MIB
  storage = await LevelStorage.open(directory, { reserve: MIN_FREE_BYTES, free: measureFreeBytes })
  source = await cluster.add('source')
  target = await cluster.add('target', storage)
  target.checkSpace = createStreamingSpaceCheck(directory, MIN_FREE_BYTES, measureFreeBytes)
  streamer = target.createStreamer({}, eagerClock)
})

afterEach(async () => {
  streamer.close()
  await cluster.close()
  await storage.close()
  await rm(directory, { recursive: true })
})

function createIncompressibleRows(mebibytes: number): Entry[] {
  return Array.from({ length: 16 * mebibytes }, (_, i) =>
    createRow(`key ${i}`, 1, randomBytes(48 * 1024).toString('base64')),
  )
}

function startStreaming(refills?: true): void {
  const quorums = [{ of: ['source'], needed: 1 }]
  const task = { keyspace: 'shop', source: 'source', others: [], quorums, share: 1 / 16 }
  const tasks = RANGES.map((range) => ({ ...task, range, ...(refills && { refills }) }))
  streamer.startMove({ move: TEST_MOVE_ID, epoch: 5, tasks })
}

const isPaused = (): boolean => streamer.progress()[0]?.causes?.includes('full') === true

const hasAllRows = (rows: readonly Entry[]): Promise<boolean> =>
  target.store.containsAll(rows.toSorted((a, b) => Buffer.compare(a.key, b.key)))

async function cleanUp(node: DataNode, owner: string): Promise<void> {
  const spares = RANGES.map((range) => ({ keyspace: 'shop', range, owners: [owner] }))
  node.cleaner.enqueue({ kind: 'ring.drop', epoch: 5, spares, keyspaces: ['shop'] })
  await until(() => node.cleaner.cleanedEpoch === 5, 'cleanup')
}

test.each([
  ['a first copy', undefined],
  ['a comparison', true],
] as const)(
  'streaming by %s pauses while clients can still write, and resumes once there is space',
  async (_, refills) => {
    const rows = createIncompressibleRows(8)
    await source.writeRows(rows)
    diskBytes = 2 * MIN_FREE_BYTES + 2 * MIB
    startStreaming(refills)
    await until(() => isPaused() || target.completedMoves.length > 0)
    expect(target.completedMoves).toEqual([])
    await target.store.put(createRow('of a client', 2, 'x'.repeat(MIB / 2)))
    expect(await measureFreeBytes()).toBeGreaterThan(1.5 * MIN_FREE_BYTES)

    diskBytes = 1024 * MIB
    await until(() => target.completedMoves.length > 0)
    expect(await hasAllRows(rows)).toBe(true)
  },
)

test('a paused range is not fetched again until there is space', async () => {
  await source.writeRows(createIncompressibleRows(4))
  diskBytes = 1.5 * MIN_FREE_BYTES
  let openedStreams = 0
  source.onStream = (change) => Promise.resolve(void (openedStreams += Math.max(change, 0)))
  let checks = 0
  const { checkSpace } = target
  target.checkSpace = (bytes) => checkSpace(bytes).finally(() => checks++)
  startStreaming()
  await until(() => checks > 3 * RANGES.length)
  openedStreams = 0
  await until(() => checks > 6 * RANGES.length)
  expect(openedStreams).toBe(0)
})

test('ranges without rows need no space', async () => {
  diskBytes = 1.5 * MIN_FREE_BYTES
  startStreaming()
  await until(() => isPaused() || target.completedMoves.length > 0)
  expect(target.completedMoves).toEqual([TEST_MOVE_ID])
})

test('an owner without space for streaming accepts a handover, so that others can free theirs', async () => {
  const rows = createIncompressibleRows(1)
  await source.writeRows(rows)
  diskBytes = 1.5 * MIN_FREE_BYTES
  await cleanUp(source, 'target')
  expect(await hasAllRows(rows)).toBe(true)
})

test('the cleanup of many small ranges returns their space', async () => {
  const rows = createIncompressibleRows(9)
  await source.writeRows(rows)
  startStreaming()
  await until(() => target.completedMoves.length > 0)
  expect(await measureUsedBytes()).toBeGreaterThan(0.9 * countEntryBytes(rows))
  await cleanUp(target, 'source')
  expect(await measureUsedBytes()).toBeLessThan(4.5 * MIB)
})
