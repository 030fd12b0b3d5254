/**
 * Tests range streaming over a real transport: choice of source, broken connections, crashes, full
 * disks, merging and throttling.
 */
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { ALL_ROWS, decodeRowToken } from '../../../../src/features/kv/core/row.ts'
import { StorageError, type Change, type Entry } from '../../../../src/base/storage.ts'
import type { StreamProgress } from '../../../../src/cluster/changes/wire/streaming-metadata.ts'
import type { RangeStreamTask } from '../../../../src/cluster/ring-event.ts'
import { rangeContains } from '../../../../src/ring/range.ts'
import { token } from '../../../ring/arbitrary.ts'
import type { streamUntilKilled } from './stream-until-killed.ts'
import type { RangeStreamerSettings } from '../../../../src/features/kv/core/streaming/range-streamer.ts'
import { REPLICA_RULES } from '../../../../src/reports/replica-state.ts'
import { MemoryWal, createRow, createRows } from '../core/memory-fixtures.ts'
import { mustExist } from './must-exist.ts'
import { toHex, TEST_MOVE_ID, StreamingTestCluster } from './streaming-fixtures.ts'
import { bundleTestProgram } from '../../../harness/bundled.ts'
import { ManualClock } from '../core/manual-clock.ts'
import { sample } from '../../../harness/soak.ts'
import { awaitWithTimeout, until } from '../../../harness/until.ts'

let cluster = new StreamingTestCluster()

beforeEach(() => {
  cluster = new StreamingTestCluster()
})

afterEach(() => cluster.close())

/** Wraps around the ring and covers most of it. */
const WRAPPING_RANGE = { left: token(2n ** 62n), right: token(2n ** 61n) }

const task: RangeStreamTask = {
  keyspace: 'shop',
  range: WRAPPING_RANGE,
  source: 'c',
  others: ['a', 'b'],
  quorums: [{ of: ['c', 'a', 'b'], needed: 2 }],
  share: 0.8,
}

const createStreamEffect = (tasks: readonly RangeStreamTask[] = [task]) => {
  return { kind: 'ring.copy', move: TEST_MOVE_ID, epoch: 5, tasks } as const
}

function rowsInRange(entries: readonly Entry[], range = WRAPPING_RANGE): Map<string, string> {
  const inside = entries.filter(({ key }) => rangeContains(range, mustExist(decodeRowToken(key))))
  return new Map(inside.map(({ key, value }) => [toHex(key), toHex(value)]))
}

const totalBytes = (entries: readonly Entry[]): number =>
  entries.reduce((sum, { key, value }) => sum + key.length + value.length, 0)

test('exactly the rows of the range are streamed from the outgoing replica', async () => {
  const target = await cluster.add('y')
  const source = await cluster.add('c')
  await cluster.add('a')
  const rows = createRows(3000)
  await source.writeRows([...rows, createRow('key 1', 1, 'of another keyspace', 'shoe')])
  const streamer = target.createStreamer()
  streamer.startMove(createStreamEffect())
  await until(() => target.completedMoves.length === 1, 'streaming to complete')
  expect(target.completedMoves).toEqual([TEST_MOVE_ID])
  const expected = rowsInRange(rows)
  expect(expected.size).toBeGreaterThan(1000)
  expect(await target.readAllRows()).toEqual(expected)
  expect(streamer.progress()).toEqual([])
})

test.each([
  { name: 'the purge watermark of its source', hasLostRows: false, purgeWatermark: 5 },
  { name: 'no purge watermark if its disk has lost rows', hasLostRows: true, purgeWatermark: 0 },
])('a new replica takes $name', async ({ hasLostRows, purgeWatermark }) => {
  const target = await cluster.add('y')
  const source = await cluster.add('c')
  const kept = createRow('one', 2, 'x')
  await source.writeRows([kept])
  await source.store.updateWatermarks([ALL_ROWS], () => ({ writeBarrier: 5, purgeWatermark: 5 }))
  target.hasLostRows = hasLostRows
  target
    .createStreamer()
    .startMove(createStreamEffect([{ ...task, range: { left: token(0), right: token(0) } }]))
  await until(() => target.completedMoves.length === 1, 'streaming to complete')
  expect((await target.store.readWatermarks()).at(kept.key)).toEqual({
    writeBarrier: 5,
    purgeWatermark,
  })
})

test('streaming keeps the newer version of each row', async () => {
  const target = await cluster.add('y')
  const source = await cluster.add('c')
  const everything = { ...task, range: { left: token(0), right: token(0) } }
  const old = Array.from({ length: 50 }, (_, i) => createRow(`key ${i}`, 10, `old ${i}`))
  const fresh = Array.from({ length: 50 }, (_, i) =>
    createRow(`key ${i}`, 20, i % 3 === 0 ? null : `new ${i}`),
  )
  await source.writeRows([...old.slice(0, 30), ...fresh.slice(30)])
  await target.writeRows([...fresh.slice(0, 30), ...old.slice(30, 40)])
  target.createStreamer().startMove(createStreamEffect([everything]))
  await until(() => target.completedMoves.length === 1, 'streaming to complete')
  expect(await target.readAllRows()).toEqual(
    new Map(fresh.map(({ key, value }) => [toHex(key), toHex(value)])),
  )
})

describe('when the outgoing replica is dead', () => {
  test('the newest version of each row is merged from a majority of the others', async () => {
    const target = await cluster.add('y')
    const a = await cluster.add('a')
    const b = await cluster.add('b')
    cluster.down.add('c')
    await a.writeRows([
      createRow('one', 2, 'new'),
      createRow('two', 1, 'old'),
      createRow('only a', 1, 'x'),
    ])
    await b.writeRows([
      createRow('one', 1, 'old'),
      createRow('two', 2, null),
      createRow('only b', 1, 'x'),
    ])
    const everything = { ...task, range: { left: token(0), right: token(0) } }
    target.createStreamer().startMove(createStreamEffect([everything]))
    await until(() => target.completedMoves.length === 1, 'streaming to complete')
    const expected = [
      createRow('one', 2, 'new'),
      createRow('two', 2, null),
      createRow('only a', 1, 'x'),
      createRow('only b', 1, 'x'),
    ]
    const found = await target.readAllRows()
    expect(found).toEqual(new Map(expected.map(({ key, value }) => [toHex(key), toHex(value)])))
  })

  test('streaming waits for a majority, names the missing nodes, and resumes when one returns', async () => {
    const target = await cluster.add('y')
    const source = await cluster.add('c')
    const a = await cluster.add('a')
    for (const name of ['c', 'b']) cluster.down.add(name)
    const rows = createRows(100)
    await source.writeRows(rows)
    await a.writeRows(rows.slice(0, 50))
    const streamer = target.createStreamer()
    streamer.startMove(createStreamEffect())
    await until(
      () => streamer.progress()[0]?.waitsFor[0] === 'c, b to come back',
      'streaming to block',
    )
    expect(target.completedMoves).toEqual([])
    cluster.down.delete('c')
    await until(() => target.completedMoves.length === 1, 'streaming to complete')
    expect(await target.readAllRows()).toEqual(rowsInRange(rows))
  })
})

test('a stream that ends after its move was cancelled and cleaned up leaves no trace', async () => {
  const target = await cluster.add('y')
  const source = await cluster.add('c')
  const everything = { ...task, range: { left: token(0), right: token(0) } }
  const rows = createRows(10)
  await source.writeRows(rows)
  await source.store.updateWatermarks([ALL_ROWS], () => ({
    writeBarrier: 10,
    purgeWatermark: 10,
  }))
  // Delays the last journal write of the stream.
  const { journal } = target
  const recordProgress = journal.recordProgress.bind(journal)
  let isRecording = false
  let resume = (): void => undefined
  journal.recordProgress = async (...args) => {
    isRecording = true
    await new Promise<void>((resolve) => (resume = resolve))
    return recordProgress(...args)
  }
  const streamer = target.createStreamer()
  streamer.startMove(createStreamEffect([everything]))
  await until(() => isRecording, 'the last journal write')
  cluster.moves.delete(TEST_MOVE_ID)
  cluster.epoch = 6
  const obsoleteRange = { keyspace: 'shop', range: everything.range, owners: ['c'] }
  target.cleaner.enqueue({
    kind: 'ring.drop',
    epoch: 6,
    spares: [obsoleteRange],
    keyspaces: ['shop'],
  })
  await until(() => target.cleaner.cleanedEpoch === 6, 'cleanup')
  resume()
  await until(() => streamer.progress().length === 0, 'streaming to end')
  expect(await target.readAllRows()).toEqual(new Map())
  // If the purge watermark remained without the rows, the next stream of this range would treat
  // them all as deleted.
  await target.store.merge(rows)
  expect((await target.readAllRows()).size).toBe(rows.length)
})

test('streaming retries a source that is at an older epoch or does not trust its disk', async () => {
  const target = await cluster.add('y')
  const source = await cluster.add('c')
  await source.writeRows(createRows(10))
  cluster.epoch = 4
  const streamer = target.createStreamer()
  streamer.startMove(createStreamEffect())
  await until(
    () => streamer.progress()[0]?.waitsFor[0]?.includes('at epoch 4') === true,
    'the rejection',
  )
  cluster.epoch = 5
  cluster.trusted = false
  await until(
    () => streamer.progress()[0]?.waitsFor[0]?.includes(REPLICA_RULES.unconfirmed.reason) === true,
    'the rejection',
  )
  cluster.trusted = true
  await until(() => target.completedMoves.length === 1, 'streaming to complete')
})

test('streaming stops when the move no longer exists', async () => {
  const target = await cluster.add('y')
  cluster.down.add('c')
  const streamer = target.createStreamer()
  streamer.startMove(createStreamEffect())
  await until(() => streamer.progress()[0]?.waitsFor.length === 1, 'streaming to block')
  cluster.moves.delete(TEST_MOVE_ID)
  await until(() => streamer.progress().length === 0, 'streaming to stop')
  expect(target.completedMoves).toEqual([])
})

test('streaming resumes from its position after a broken connection', async () => {
  const target = await cluster.add('y')
  const source = await cluster.add('c')
  const rows = createRows(8000, 300)
  await source.writeRows(rows)
  const streamer = target.createStreamer({ rate: 10_000_000 })
  streamer.startMove(createStreamEffect())
  let disconnects = 0
  for (const bytes of [3e5, 8e5, 1.4e6]) {
    await until(() => (streamer.progress()[0]?.bytes ?? 1e9) > bytes, `${bytes} bytes`)
    source.breakConnections()
    disconnects++
  }
  await until(() => target.completedMoves.length === 1, 'streaming to complete')
  expect(disconnects).toBe(3)
  const expected = rowsInRange(rows)
  expect(await target.readAllRows()).toEqual(expected)
  const minimum = totalBytes(rows.filter(({ key }) => expected.has(toHex(key))))
  expect(target.rpc.traffic.bytesIn).toBeLessThan(minimum * 1.5)
})

/**
 * The row count, and the batch counts after which the child is killed: at least once before and
 * once after the first checkpoint at 8 MiB. With fewer rows the rate is lower.
 */
const killPlan = sample(
  { count: 30_000, kills: [1, 30, 45], rate: 30_000_000 },
  { count: 16_000, kills: [1, 40], rate: 10_000_000 },
)

test('streaming resumes from a checkpoint after kill -9 and loses no row', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'murmur-killed-'))
  const source = await cluster.add('c')
  const rows = createRows(killPlan.count, 1000)
  await source.writeRows(rows)
  const program = await bundleTestProgram('test/features/kv/agent/stream-until-killed.ts')
  const spawnStreamer = (rate: number): ChildProcess => {
    const args: Parameters<typeof streamUntilKilled> = [
      directory,
      source.address,
      TEST_MOVE_ID,
      rate,
    ]
    const call = `await streamUntilKilled(...${JSON.stringify(args)})`
    const code = `import { streamUntilKilled } from '${program}'\n${call}`
    const options = ['--input-type=module', '--eval', code]
    return spawn(process.execPath, options, { stdio: ['ignore', 'pipe', 'inherit'] })
  }
  for (const batches of killPlan.kills) {
    const child = spawnStreamer(killPlan.rate)
    const exited = once(child, 'exit')
    let output = 0
    child.stdout?.on('data', (chunk: Buffer) => {
      output += chunk.length
      if (output >= batches) child.kill('SIGKILL')
    })
    const [, signal] = await awaitWithTimeout<unknown[]>(exited, `${batches} batches`)
    expect(signal).toBe('SIGKILL')
  }
  const last = spawnStreamer(0)
  let output = ''
  last.stdout?.on('data', (chunk: Buffer) => (output += chunk.toString()))
  await awaitWithTimeout(once(last, 'exit'), 'streaming to complete')
  expect(Number(output.split('\n').at(-2))).toBeLessThan(totalBytes(rows) - 7e6)
  const storage = await LevelStorage.open(join(directory, 'rows'))
  const everything = { from: new Uint8Array(), to: null }
  expect(await storage.digest(everything)).toEqual(await source.storage.digest(everything))
  await storage.close()
  await rm(directory, { recursive: true })
})

test('streaming reports a full disk, waits, and loses no row', async () => {
  let full = true
  class FullDiskStorage extends MemoryStorage {
    override write(changes: readonly Change[]): Promise<void> {
      if (!full) return super.write(changes)
      return Promise.reject(new StorageError('full', 'The disk is full.', 'Free disk space.'))
    }
  }
  const target = await cluster.add('y', new FullDiskStorage())
  const source = await cluster.add('c')
  const rows = createRows(500)
  await source.writeRows(rows)
  const streamer = target.createStreamer()
  streamer.startMove(createStreamEffect())
  const expectedReason = 'The disk is full. Free disk space.'
  await until(
    () => streamer.progress()[0]?.waitsFor[0] === expectedReason,
    'the full disk to be reported',
  )
  expect(target.completedMoves).toEqual([])
  expect(streamer.progress()).toMatchObject([{ fraction: 0, bytes: 0, secondsLeft: null }])
  full = false
  await until(() => target.completedMoves.length === 1, 'streaming to complete')
  expect(await target.readAllRows()).toEqual(rowsInRange(rows))
})

test('no row is fetched while the disk is known to be full', async () => {
  const target = await cluster.add('y')
  const source = await cluster.add('c')
  const rows = createRows(500)
  await source.writeRows(rows)
  target.diskFullError = new StorageError('full', 'The disk is full.', 'Free disk space.')
  const streamer = target.createStreamer()
  streamer.startMove(createStreamEffect())
  await until(
    () => target.completedMoves.length > 0 || streamer.progress()[0]?.causes?.length === 1,
  )
  expect(streamer.progress()).toMatchObject([{ causes: ['full'], fraction: 0 }])
  expect(target.rpc.traffic.bytesIn).toBe(0)
  target.diskFullError = undefined
  await until(() => target.completedMoves.length === 1, 'streaming to complete')
  expect(await target.readAllRows()).toEqual(rowsInRange(rows))
})

test('rows that the disk silently dropped are detected by digest and fetched again', async () => {
  let writesToDrop = 3
  class WriteDroppingStorage extends MemoryStorage {
    override write(changes: readonly Change[]): Promise<void> {
      return super.write(writesToDrop-- > 0 ? changes.slice(1) : changes)
    }
  }
  const target = await cluster.add('y', new WriteDroppingStorage())
  const source = await cluster.add('c')
  const rows = createRows(500)
  await source.writeRows(rows)
  target.createStreamer().startMove(createStreamEffect())
  await until(() => target.completedMoves.length === 1, 'streaming to complete')
  expect(await target.readAllRows()).toEqual(rowsInRange(rows))
})

test('a move of many ranges reuses its connections, and reports completion exactly once', async () => {
  const target = await cluster.add('y')
  const source = await cluster.add('c')
  const rows = createRows(2000)
  await source.writeRows(rows)
  const boundaries = Array.from({ length: 17 }, (_, i) =>
    token(-(2n ** 63n) + BigInt(i) * 2n ** 59n),
  )
  const tasks = boundaries.slice(1).map((right, i) => {
    return { ...task, range: { left: mustExist(boundaries[i]), right }, share: 1 / 32 }
  })
  const streamer = target.createStreamer({ parallel: 3 })
  streamer.startMove(createStreamEffect(tasks))
  streamer.startMove(createStreamEffect(tasks))
  expect(streamer.progress()[0]).toMatchObject({ move: TEST_MOVE_ID, ranges: 16, bytesLeft: null })
  await until(() => target.completedMoves.length > 0, 'streaming to complete')
  expect(target.completedMoves).toEqual([TEST_MOVE_ID])
  // One connection for requests, and one for each concurrent range.
  expect(source.sockets.size).toBeLessThanOrEqual(4)
  const range = { left: mustExist(boundaries[0]), right: mustExist(boundaries[16]) }
  expect(await target.readAllRows()).toEqual(rowsInRange(rows, range))
})

test.each([
  { first: 2000, second: 0 },
  { first: 0, second: 2000 },
  { first: 2000, second: 2000 },
])('the bytes left are estimated for keyspaces of $first and $second rows', async (counts) => {
  const target = await cluster.add('y')
  const source = await cluster.add('c')
  const keyspaces = Object.entries(counts)
  const rows = keyspaces.flatMap(([keyspace, count]) => createRows(count, 100, 1, keyspace))
  await source.writeRows(rows)
  const getBoundary = (i: number) => token(-(2n ** 63n) + BigInt(i) * 2n ** 60n)
  const ranges = [0, 1, 2, 3].map((i) => ({ left: getBoundary(i), right: getBoundary(i + 1) }))
  const tasks = keyspaces.flatMap(([keyspace]) =>
    ranges.map((range) => ({ ...task, keyspace, range, share: 1 / 16 })),
  )
  const streamer = target.createStreamer({ parallel: 1 })
  const reports: StreamProgress[] = []
  source.onStream = () => Promise.resolve(void reports.push(...streamer.progress()))
  streamer.startMove(createStreamEffect(tasks))
  await until(() => target.completedMoves.length === 1, 'streaming to complete')
  const inRanges = rowsInRange(rows, { left: getBoundary(0), right: getBoundary(4) })
  const total = totalBytes(rows.filter(({ key }) => inRanges.has(toHex(key))))
  const errors = reports
    .filter(({ rangesDone }) => rangesDone >= keyspaces.length)
    .map(({ bytes, bytesLeft }) => Math.abs((bytes + (bytesLeft ?? 0)) / total - 1))
  expect(errors).not.toEqual([])
  expect(Math.max(...errors)).toBeLessThan(0.3)
})

test('ranges whose source is down do not block other ranges', async () => {
  const target = await cluster.add('y')
  const source = await cluster.add('c')
  await source.writeRows(createRows(100))
  cluster.moves.add('m2')
  cluster.down.add('gone')
  const streamer = target.createStreamer({ parallel: 2 })
  const blockedTask = {
    ...task,
    source: 'gone',
    others: [],
    quorums: [{ of: ['gone'], needed: 1 }],
  }
  streamer.startMove(createStreamEffect([blockedTask, blockedTask, blockedTask, task]))
  streamer.startMove({ ...createStreamEffect(), move: 'm2' })
  await until(() => target.completedMoves.length > 0, 'streaming to complete')
  expect(target.completedMoves).toEqual(['m2'])
  await until(() => streamer.progress()[0]?.rangesDone === 1, 'the unblocked range')
  expect(streamer.progress()[0]).toMatchObject({ ranges: 4, waitsFor: ['gone to come back'] })
  streamer.close()
})

test('a range completed before a restart stays complete although its source has died', async () => {
  const wal = new MemoryWal()
  const storage = new MemoryStorage()
  const target = await cluster.add('y', storage, wal)
  const source = await cluster.add('c')
  await source.writeRows(createRows(100))
  const first = target.createStreamer()
  const blockedTask = {
    ...task,
    source: 'gone',
    others: [],
    quorums: [{ of: ['gone'], needed: 1 }],
  }
  cluster.down.add('gone')
  first.startMove(createStreamEffect([task, blockedTask]))
  await until(() => first.progress()[0]?.rangesDone === 1, 'one range')
  first.close()
  for (const name of ['a', 'b', 'c']) cluster.down.add(name)
  const restarted = (await cluster.add('y again', storage, wal)).createStreamer()
  restarted.startMove(createStreamEffect([task, blockedTask]))
  await until(() => restarted.progress()[0]?.waitsFor.length === 1, 'streaming to block')
  expect(restarted.progress()[0]).toMatchObject({ rangesDone: 1, waitsFor: ['gone to come back'] })
  restarted.close()
})

describe('streaming limits', () => {
  const rate = 200_000
  /**
   * Streams from each source. Returns the virtual time taken and the time that one stream needs at
   * the rate limit.
   */
  async function measureStreaming(
    settings: Partial<RangeStreamerSettings>,
    sources: readonly string[],
  ) {
    const time = new ManualClock()
    const target = await cluster.add('y')
    const rows = createRows(2000, 500)
    for (const name of sources) await (await cluster.add(name)).writeRows(rows)
    const tasks = sources.map((source) => ({ ...task, source, others: [] }))
    target.createStreamer(settings, time).startMove(createStreamEffect(tasks))
    await until(() => target.completedMoves.length === 1, 'streaming to complete')
    const bytes = totalBytes(
      rows.filter(({ key }) => rangeContains(WRAPPING_RANGE, mustExist(decodeRowToken(key)))),
    )
    return { millis: time.now(), minimum: (bytes / rate) * 1000 }
  }

  test('rate limits the total over all sources', async () => {
    const { millis, minimum } = await measureStreaming({ rate, parallel: 2 }, ['c', 'd'])
    // The last batch is sent before the limiter charges for it.
    expect(millis).toBeGreaterThan(1.5 * minimum)
    expect(millis).toBeLessThan(2.2 * minimum)
  })

  test('linkRate limits each source separately', async () => {
    const { millis, minimum } = await measureStreaming({ linkRate: rate, parallel: 2 }, ['c', 'd'])
    expect(millis).toBeGreaterThan(0.6 * minimum)
    expect(millis).toBeLessThan(1.3 * minimum)
  })

  test('parallel limits the number of concurrent ranges', async () => {
    const target = await cluster.add('y')
    const source = await cluster.add('c')
    await source.writeRows(createRows(2000, 500))
    const boundaries = Array.from({ length: 9 }, (_, i) => token(BigInt(i) * 2n ** 59n))
    const tasks = boundaries.slice(1).map((right, i) => {
      return { ...task, range: { left: mustExist(boundaries[i]), right } }
    })
    let peak = 0
    let streams = 0
    source.onStream = async (change) => {
      peak = Math.max(peak, (streams += change))
      // Holds each stream until three are open, and long enough for a fourth to start.
      await until(() => peak >= 3, 'three ranges at a time')
      await sleep(5)
    }
    target.createStreamer({ parallel: 3 }).startMove(createStreamEffect(tasks))
    await until(() => target.completedMoves.length === 1, 'streaming to complete')
    expect(peak).toBe(3)
  })
})
