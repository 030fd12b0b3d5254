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
import { LevelStorage } from '../../../src/features/kv/agent/level-storage.js'
import { AdaptiveRateLimiter } from '../../../src/features/kv/core/rate-limiter.js'
import { MemoryStorage } from '../../../src/features/kv/core/memory-storage.js'
import { ALL_ROWS, decodeRowToken } from '../../../src/features/kv/core/row.js'
import { StorageError, type Change, type Entry } from '../../../src/base/storage.js'
import type { RangeStreamTask } from '../../../src/cluster/ring-event.js'
import { rangeContains } from '../../../src/ring/range.js'
import { token } from '../../ring/arbitrary.js'
import type { copyAndDie } from './stream-until-killed.js'
import type { RangeStreamerSettings } from '../../../src/features/kv/core/streaming/range-streamer.js'
import {
  toHex,
  MemoryWal,
  TEST_MOVE_ID,
  createRow,
  createRows,
  StreamingTestCluster,
  mustExist,
} from './streaming-fixtures.js'
import { bundleTestProgram } from '../../bundled.js'
import { sample } from '../../soak.js'
import { awaitWithTimeout, until } from '../../until.js'

let stage = new StreamingTestCluster()

beforeEach(() => {
  stage = new StreamingTestCluster()
})

afterEach(() => stage.close())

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

const streamEffect = (tasks: readonly RangeStreamTask[] = [task]) => {
  return { kind: 'ring.copy', move: TEST_MOVE_ID, epoch: 5, tasks } as const
}

function rowsInRange(entries: readonly Entry[], range = WRAPPING_RANGE): Map<string, string> {
  const inside = entries.filter(({ key }) => rangeContains(range, mustExist(decodeRowToken(key))))
  return new Map(inside.map(({ key, value }) => [toHex(key), toHex(value)]))
}

const totalBytes = (entries: readonly Entry[]): number =>
  entries.reduce((sum, { key, value }) => sum + key.length + value.length, 0)

test('exactly the rows of the range are streamed from the outgoing replica', async () => {
  const [target, source] = [await stage.add('y'), await stage.add('c')]
  await stage.add('a')
  const all = createRows(3000)
  await source.writeRows([...all, createRow('key 1', 1, 'of another keyspace', 'shoe')])
  const mover = target.createStreamer()
  mover.startMove(streamEffect())
  await until(() => target.completedMoves.length === 1, 'copied')
  expect(target.completedMoves).toEqual([TEST_MOVE_ID])
  const wanted = rowsInRange(all)
  expect(wanted.size).toBeGreaterThan(1000)
  expect(await target.readAllRows()).toEqual(wanted)
  expect(mover.progress()).toEqual([])
})

test.each([
  ['the purge watermark of its source', false, 5],
  ['no purge watermark if its disk has lost rows', true, 0],
])('a new replica takes %s', async (_, hasLost, floor) => {
  const [target, source] = [await stage.add('y'), await stage.add('c')]
  const kept = createRow('one', 2, 'x')
  await source.writeRows([kept])
  await source.versions.updateWatermarks([ALL_ROWS], () => ({ writeBarrier: 5, purgeWatermark: 5 }))
  target.hasLostRows = hasLost
  target
    .createStreamer()
    .startMove(streamEffect([{ ...task, range: { left: token(0), right: token(0) } }]))
  await until(() => target.completedMoves.length === 1, 'copied')
  expect((await target.versions.readWatermarks()).at(kept.key)).toEqual({
    writeBarrier: 5,
    purgeWatermark: floor,
  })
})

test('streaming keeps the newer version of each row', async () => {
  const [target, source] = [await stage.add('y'), await stage.add('c')]
  const everything = { ...task, range: { left: token(0), right: token(0) } }
  const old = Array.from({ length: 50 }, (_, i) => createRow(`key ${i}`, 10, `old ${i}`))
  const fresh = Array.from({ length: 50 }, (_, i) =>
    createRow(`key ${i}`, 20, i % 3 === 0 ? null : `new ${i}`),
  )
  await source.writeRows([...old.slice(0, 30), ...fresh.slice(30)])
  await target.writeRows([...fresh.slice(0, 30), ...old.slice(30, 40)])
  target.createStreamer().startMove(streamEffect([everything]))
  await until(() => target.completedMoves.length === 1, 'copied')
  expect(await target.readAllRows()).toEqual(
    new Map(fresh.map(({ key, value }) => [toHex(key), toHex(value)])),
  )
})

describe('when the outgoing replica is dead', () => {
  test('the newest version of each row is merged from a majority of the others', async () => {
    const target = await stage.add('y')
    const [a, b] = [await stage.add('a'), await stage.add('b')]
    stage.down.add('c')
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
    target.createStreamer().startMove(streamEffect([everything]))
    await until(() => target.completedMoves.length === 1, 'copied')
    const wanted = [
      createRow('one', 2, 'new'),
      createRow('two', 2, null),
      createRow('only a', 1, 'x'),
      createRow('only b', 1, 'x'),
    ]
    const found = await target.readAllRows()
    expect(found).toEqual(new Map(wanted.map(({ key, value }) => [toHex(key), toHex(value)])))
  })

  test('streaming waits for a majority, names the missing nodes, and resumes when one returns', async () => {
    const [target, source] = [await stage.add('y'), await stage.add('c')]
    const a = await stage.add('a')
    for (const name of ['c', 'b']) stage.down.add(name)
    const all = createRows(100)
    await source.writeRows(all)
    await a.writeRows(all.slice(0, 50))
    const mover = target.createStreamer()
    mover.startMove(streamEffect())
    await until(() => mover.progress()[0]?.waitsFor[0] === 'c, b to come back', 'it waits')
    expect(target.completedMoves).toEqual([])
    stage.down.delete('c')
    await until(() => target.completedMoves.length === 1, 'copied')
    expect(await target.readAllRows()).toEqual(rowsInRange(all))
  })
})

test('a stream that ends after its move was cancelled and cleaned up leaves no trace', async () => {
  const [target, source] = [await stage.add('y'), await stage.add('c')]
  const everything = { ...task, range: { left: token(0), right: token(0) } }
  const all = createRows(10)
  await source.writeRows(all)
  await source.versions.updateWatermarks([ALL_ROWS], () => ({
    writeBarrier: 10,
    purgeWatermark: 10,
  }))
  // Delays the last journal write of the stream.
  const { journal } = target
  const note = journal.recordProgress.bind(journal)
  let [isNoting, goOn] = [false, (): void => undefined]
  journal.recordProgress = async (...args) => {
    isNoting = true
    await new Promise<void>((resolve) => (goOn = resolve))
    return note(...args)
  }
  const mover = target.createStreamer()
  mover.startMove(streamEffect([everything]))
  await until(() => isNoting, 'the rows are here')
  stage.moves.delete(TEST_MOVE_ID)
  stage.epoch = 6
  const spare = { keyspace: 'shop', range: everything.range, owners: ['c'] }
  target.cleaner.enqueue({ kind: 'ring.drop', epoch: 6, spares: [spare], keyspaces: ['shop'] })
  await until(() => target.cleaner.cleanedEpoch === 6, 'cleaned')
  goOn()
  await until(() => mover.progress().length === 0, 'the copy has ended')
  expect(await target.readAllRows()).toEqual(new Map())
  // If the purge watermark remained without the rows, the next stream of this range would treat
  // them all as deleted.
  await target.versions.merge(all)
  expect((await target.readAllRows()).size).toBe(all.length)
})

test('streaming retries a source that is at an older epoch or does not trust its disk', async () => {
  const [target, source] = [await stage.add('y'), await stage.add('c')]
  await source.writeRows(createRows(10))
  stage.epoch = 4
  const mover = target.createStreamer()
  mover.startMove(streamEffect())
  await until(() => mover.progress()[0]?.waitsFor[0]?.includes('at epoch 4') === true, 'refusal')
  stage.epoch = 5
  stage.trusted = false
  await until(
    () => mover.progress()[0]?.waitsFor[0]?.includes('disk of this node') === true,
    'refusal',
  )
  stage.trusted = true
  await until(() => target.completedMoves.length === 1, 'copied')
})

test('streaming stops when the move no longer exists', async () => {
  const target = await stage.add('y')
  stage.down.add('c')
  const mover = target.createStreamer()
  mover.startMove(streamEffect())
  await until(() => mover.progress()[0]?.waitsFor.length === 1, 'it waits')
  stage.moves.delete(TEST_MOVE_ID)
  await until(() => mover.progress().length === 0, 'given up')
  expect(target.completedMoves).toEqual([])
})

test('streaming resumes from its position after a broken connection', async () => {
  const [target, source] = [await stage.add('y'), await stage.add('c')]
  const all = createRows(8000, 300)
  await source.writeRows(all)
  const mover = target.createStreamer({ rate: 10_000_000 })
  mover.startMove(streamEffect())
  let cuts = 0
  for (const bytes of [3e5, 8e5, 1.4e6]) {
    await until(() => (mover.progress()[0]?.bytes ?? 1e9) > bytes, `${bytes} bytes`)
    source.breakConnections()
    cuts++
  }
  await until(() => target.completedMoves.length === 1, 'copied')
  expect(cuts).toBe(3)
  const wanted = rowsInRange(all)
  expect(await target.readAllRows()).toEqual(wanted)
  const minimum = totalBytes(all.filter(({ key }) => wanted.has(toHex(key))))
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
  const source = await stage.add('c')
  const all = createRows(killPlan.count, 1000)
  await source.writeRows(all)
  const program = await bundleTestProgram('test/agent/data/stream-until-killed.ts')
  const begin = (rate: number): ChildProcess => {
    const args: Parameters<typeof copyAndDie> = [directory, source.address, TEST_MOVE_ID, rate]
    const call = `await copyAndDie(...${JSON.stringify(args)})`
    const code = `import { copyAndDie } from '${program}'\n${call}`
    const options = ['--input-type=module', '--eval', code]
    return spawn(process.execPath, options, { stdio: ['ignore', 'pipe', 'inherit'] })
  }
  for (const batches of killPlan.kills) {
    const child = begin(killPlan.rate)
    const exited = once(child, 'exit')
    let output = 0
    child.stdout?.on('data', (piece: Buffer) => {
      output += piece.length
      if (output >= batches) child.kill('SIGKILL')
    })
    const [, signal] = await awaitWithTimeout<unknown[]>(exited, `${batches} batches`)
    expect(signal).toBe('SIGKILL')
  }
  const last = begin(0)
  let output = ''
  last.stdout?.on('data', (piece: Buffer) => (output += piece.toString()))
  await awaitWithTimeout(once(last, 'exit'), 'a whole copy')
  expect(Number(output.split('\n').at(-2))).toBeLessThan(totalBytes(all) - 7e6)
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
      return Promise.reject(new StorageError('full', 'There is no room left.', 'Free some.'))
    }
  }
  const [target, source] = [await stage.add('y', new FullDiskStorage()), await stage.add('c')]
  const all = createRows(500)
  await source.writeRows(all)
  const mover = target.createStreamer()
  mover.startMove(streamEffect())
  const expectedReason = 'There is no room left. Free some.'
  await until(() => mover.progress()[0]?.waitsFor[0] === expectedReason, 'it tells')
  expect(target.completedMoves).toEqual([])
  full = false
  await until(() => target.completedMoves.length === 1, 'copied')
  expect(await target.readAllRows()).toEqual(rowsInRange(all))
})

test('rows that the disk silently dropped are detected by digest and fetched again', async () => {
  let writesToDrop = 3
  class WriteDroppingStorage extends MemoryStorage {
    override write(changes: readonly Change[]): Promise<void> {
      return super.write(writesToDrop-- > 0 ? changes.slice(1) : changes)
    }
  }
  const [target, source] = [await stage.add('y', new WriteDroppingStorage()), await stage.add('c')]
  const all = createRows(500)
  await source.writeRows(all)
  target.createStreamer().startMove(streamEffect())
  await until(() => target.completedMoves.length === 1, 'copied')
  expect(await target.readAllRows()).toEqual(rowsInRange(all))
})

test('a move of many ranges reports completion exactly once', async () => {
  const [target, source] = [await stage.add('y'), await stage.add('c')]
  const all = createRows(2000)
  await source.writeRows(all)
  const borders = Array.from({ length: 17 }, (_, i) => token(-(2n ** 63n) + BigInt(i) * 2n ** 59n))
  const tasks = borders.slice(1).map((right, i) => {
    return { ...task, range: { left: mustExist(borders[i]), right }, share: 1 / 32 }
  })
  const mover = target.createStreamer({ parallel: 3 })
  mover.startMove(streamEffect(tasks))
  mover.startMove(streamEffect(tasks))
  expect(mover.progress()[0]).toMatchObject({ move: TEST_MOVE_ID, ranges: 16, bytesLeft: null })
  await until(() => target.completedMoves.length > 0, 'copied')
  expect(target.completedMoves).toEqual([TEST_MOVE_ID])
  const range = { left: mustExist(borders[0]), right: mustExist(borders[16]) }
  expect(await target.readAllRows()).toEqual(rowsInRange(all, range))
})

test('ranges whose source is down do not block other ranges', async () => {
  const [target, source] = [await stage.add('y'), await stage.add('c')]
  await source.writeRows(createRows(100))
  stage.moves.add('m2')
  stage.down.add('gone')
  const mover = target.createStreamer({ parallel: 2 })
  const lost = { ...task, source: 'gone', others: [], quorums: [{ of: ['gone'], needed: 1 }] }
  mover.startMove(streamEffect([lost, lost, lost, task]))
  mover.startMove({ ...streamEffect(), move: 'm2' })
  await until(() => target.completedMoves.length > 0, 'copied')
  expect(target.completedMoves).toEqual(['m2'])
  await until(() => mover.progress()[0]?.rangesDone === 1, 'the range that can be copied')
  expect(mover.progress()[0]).toMatchObject({ ranges: 4, waitsFor: ['gone to come back'] })
  mover.close()
})

test('a range completed before a restart stays complete although its source has died', async () => {
  const wal = new MemoryWal()
  const storage = new MemoryStorage()
  const [target, source] = [await stage.add('y', storage, wal), await stage.add('c')]
  await source.writeRows(createRows(100))
  const first = target.createStreamer()
  const rest = { ...task, source: 'gone', others: [], quorums: [{ of: ['gone'], needed: 1 }] }
  stage.down.add('gone')
  first.startMove(streamEffect([task, rest]))
  await until(() => first.progress()[0]?.rangesDone === 1, 'one range')
  first.close()
  for (const name of ['a', 'b', 'c']) stage.down.add(name)
  const again = (await stage.add('y again', storage, wal)).createStreamer()
  again.startMove(streamEffect([task, rest]))
  await until(() => again.progress()[0]?.waitsFor.length === 1, 'it waits')
  expect(again.progress()[0]).toMatchObject({ rangesDone: 1, waitsFor: ['gone to come back'] })
  again.close()
})

/** A clock that advances only through its own methods. */
class VirtualClock {
  /** Extra delay added to every sleep, to simulate a busy event loop. */
  wakeDelayMs = 0
  private nowMs = 0

  now(): number {
    return this.nowMs
  }

  /** Simulates synchronous work of this duration. */
  advance(millis: number): void {
    this.nowMs += millis
  }

  async sleep(millis: number): Promise<void> {
    const due = this.nowMs + millis + this.wakeDelayMs
    await Promise.resolve()
    this.nowMs = Math.max(this.nowMs, due)
  }
}

describe('the rate limiter', () => {
  test('limits concurrent callers to the shared rate', async () => {
    const time = new VirtualClock()
    const limiter = new AdaptiveRateLimiter(1_000_000, time)
    await Promise.all(Array.from({ length: 10 }, () => limiter.acquire(10_000)))
    expect(time.now()).toBe(90)
  })

  test('applies a new rate immediately', async () => {
    const time = new VirtualClock()
    const limiter = new AdaptiveRateLimiter(1_000_000, time)
    await limiter.acquire(10_000)
    limiter.setRate(100_000)
    await limiter.acquire(10_000)
    await limiter.acquire(10_000)
    expect(time.now()).toBe(110)
  })

  test('slows down while clients are active and the event loop lags, then recovers', async () => {
    const time = new VirtualClock()
    let busy = true
    const limiter = new AdaptiveRateLimiter(1_000_000, time, () => busy)
    const millisFor = async (takes: number): Promise<number> => {
      const begun = time.now()
      for (let i = 0; i < takes; i++) await limiter.acquire(10_000)
      return time.now() - begun
    }
    expect(await millisFor(100)).toBeCloseTo(990, 0)
    time.wakeDelayMs = 20
    await millisFor(10)
    // The rate bottoms out at 1/16, so each 10 ms take lasts 160 ms.
    expect(await millisFor(10)).toBeCloseTo(1600, -2)
    time.wakeDelayMs = 0
    await millisFor(40)
    expect(await millisFor(100)).toBeCloseTo(1000, -1)
    time.wakeDelayMs = 20
    busy = false
    expect(await millisFor(10)).toBeLessThan(400)
  })

  test('leaves most of the time to clients while rows are compared', async () => {
    const time = new VirtualClock()
    let busy = true
    const limiter = new AdaptiveRateLimiter(0, time, () => busy)
    const forty = Array.from({ length: 40 }, (_, i) => i)
    const work = (): Promise<void> => limiter.forEachInSlices(forty, () => time.advance(0.5))
    await work()
    expect(time.now()).toBe(200)
    // Two concurrent jobs share the same time budget.
    await Promise.all([work(), work()])
    expect(time.now()).toBeGreaterThan(200 + 9 * 40)
    busy = false
    const begun = time.now()
    await work()
    expect(time.now() - begun).toBe(20)
  })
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
    const time = new VirtualClock()
    const target = await stage.add('y')
    const all = createRows(2000, 500)
    for (const name of sources) await (await stage.add(name)).writeRows(all)
    const tasks = sources.map((source) => ({ ...task, source, others: [] }))
    target.createStreamer(settings, time).startMove(streamEffect(tasks))
    await until(() => target.completedMoves.length === 1, 'copied')
    const bytes = totalBytes(
      all.filter(({ key }) => rangeContains(WRAPPING_RANGE, mustExist(decodeRowToken(key)))),
    )
    return { millis: time.now(), least: (bytes / rate) * 1000 }
  }

  test('rate limits the total over all sources', async () => {
    const { millis, least: minimum } = await measureStreaming({ rate, parallel: 2 }, ['c', 'd'])
    // The last batch is sent before the limiter charges for it.
    expect(millis).toBeGreaterThan(1.5 * minimum)
    expect(millis).toBeLessThan(2.2 * minimum)
  })

  test('linkRate limits each source separately', async () => {
    const { millis, least: minimum } = await measureStreaming({ linkRate: rate, parallel: 2 }, [
      'c',
      'd',
    ])
    expect(millis).toBeGreaterThan(0.6 * minimum)
    expect(millis).toBeLessThan(1.3 * minimum)
  })

  test('parallel limits the number of concurrent ranges', async () => {
    const [target, source] = [await stage.add('y'), await stage.add('c')]
    await source.writeRows(createRows(2000, 500))
    const borders = Array.from({ length: 9 }, (_, i) => token(BigInt(i) * 2n ** 59n))
    const tasks = borders.slice(1).map((right, i) => {
      return { ...task, range: { left: mustExist(borders[i]), right } }
    })
    let [peak, streams] = [0, 0]
    source.onStream = async (change) => {
      peak = Math.max(peak, (streams += change))
      // Holds each stream until three are open, and long enough for a fourth to start.
      await until(() => peak >= 3, 'three ranges at a time')
      await sleep(5)
    }
    target.createStreamer({ parallel: 3 }).startMove(streamEffect(tasks))
    await until(() => target.completedMoves.length === 1, 'copied')
    expect(peak).toBe(3)
  })
})
