/** Tests who waits for whom around a flush, and what `GuardedLevel` assumes about LevelDB. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { ClassicLevel } from 'classic-level'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { UNUSED_KEY } from '../../../src/agent/disk/leveldb/guarded-level.ts'
import { writeBatch, type LevelDatabase } from '../../../src/agent/disk/leveldb/level-binding.ts'
import { LevelFile } from '../../../src/agent/disk/leveldb/level-file.ts'
import { listLogs } from '../../../src/agent/disk/leveldb/level-logs.ts'
import { deferred } from '../../../src/agent/system/deferred.ts'
import { Random } from '../../../src/base/random.ts'
import { ALL_KEYS } from '../../../src/base/storage.ts'

const BUFFER_BYTES = 64 * 1024
const key = Uint8Array.of(1)

let directory = ''
let file: LevelFile

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-guard-'))
  file = await LevelFile.open(directory, { reserve: 0, writeBuffer: BUFFER_BYTES })
})

afterEach(async () => {
  jest.restoreAllMocks()
  await file.close()
  await rm(directory, { recursive: true })
})

const findNewestLog = async () => listLogs(await readdir(directory)).at(-1)?.number
const put = (bytes: number): Promise<void> =>
  file.write(bytes, (commit) => commit([{ key, value: new Uint8Array(bytes) }]))

/** Begins a read that lasts until the returned function is called. */
async function holdSnapshot(): Promise<() => void> {
  const began = deferred<undefined>()
  const end = deferred<undefined>()
  void file.read((level) =>
    level.withSnapshot(() => {
      began.resolve(undefined)
      return end.promise
    }),
  )
  await began.promise
  return () => end.resolve(undefined)
}

/** Also gives anything that was not held back the time to reach LevelDB. */
async function expectReadsToSucceed(valueBytes: number): Promise<void> {
  for (let i = 0; i < 20; i++) {
    expect(await file.read((level) => level.get(key))).toHaveLength(valueBytes)
    const { entries } = await file.read((level) => level.readRange({ ...ALL_KEYS, limit: 2 }))
    expect(entries).toHaveLength(1)
  }
}

const FLUSHES = [
  { cause: 'a write to a full buffer', flush: () => put(1) },
  { cause: 'a compaction', flush: () => file.compact(UNUSED_KEY, UNUSED_KEY) },
]

test.each(FLUSHES)(
  'the flush of $cause waits for a read that is older than the last write, and new reads do not wait',
  async ({ flush }) => {
    const log = await findNewestLog()
    const endRead = await holdSnapshot()
    await put(BUFFER_BYTES)
    const flushed = flush()
    await expectReadsToSucceed(BUFFER_BYTES)
    expect(await findNewestLog()).toBe(log)
    endRead()
    await flushed
    expect(await findNewestLog()).not.toBe(log)
  },
)

test.each(FLUSHES)(
  'the flush of $cause does not wait for a read that sees the last write',
  async ({ flush }) => {
    const log = await findNewestLog()
    await put(BUFFER_BYTES)
    const endRead = await holdSnapshot()
    await flush()
    expect(await findNewestLog()).not.toBe(log)
    endRead()
  },
)

test('a write waits until a requested compaction has begun its flush, but not for its end', async () => {
  await put(1)
  const mayBegin = deferred<undefined>()
  const mayEnd = deferred<undefined>()
  const compactRange = Reflect.get(ClassicLevel.prototype, 'compactRange')
  const delayedCompactRange = async function (this: unknown, ...args: unknown[]): Promise<void> {
    await mayBegin.promise
    await Reflect.apply(compactRange, this, args)
    await mayEnd.promise
  }
  jest.spyOn(ClassicLevel.prototype, 'compactRange').mockImplementation(delayedCompactRange)
  const compacted = file.compact(key, key)
  const written = put(2)
  await expectReadsToSucceed(1)
  mayBegin.resolve(undefined)
  await written
  await expectReadsToSucceed(2)
  mayEnd.resolve(undefined)
  await compacted
})

test("no write begins a flush unless LevelDB's memory usage exceeded the buffer size before it", async () => {
  await file.close()
  const level: LevelDatabase = new ClassicLevel(directory, {
    keyEncoding: 'view',
    valueEncoding: 'view',
    writeBufferSize: BUFFER_BYTES,
  })
  await level.open()
  const random = Random.from(1)
  const outcomes = new Set<string>()
  for (let i = 0; i < 100; i++) {
    const log = await findNewestLog()
    const usedBytes = Number(level.getProperty('leveldb.approximate-memory-usage'))
    const value = new Uint8Array(random.pick([0, 500, 5000, 2 * BUFFER_BYTES]))
    await writeBatch(level, [{ key, value }])
    const hasFlushed = (await findNewestLog()) !== log
    outcomes.add(`${usedBytes <= BUFFER_BYTES ? 'below' : 'above'}, ${hasFlushed}`)
    // Empties both buffers, so that the usage also falls below the size.
    if (i % 20 === 0) await level.compactRange(UNUSED_KEY, UNUSED_KEY)
  }
  await level.close()
  expect([...outcomes]).toEqual(expect.arrayContaining(['below, false', 'above, true']))
  expect([...outcomes]).not.toContain('below, true')
})
