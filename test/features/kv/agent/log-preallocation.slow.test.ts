/**
 * Tests the preallocated log of the row store. A crash may leave any part of its last batch
 * unwritten, which must not be mistaken for corruption, and must not hide any.
 */
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import { ClassicLevel } from 'classic-level'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { COMMIT_COUNTER_FILE } from '../../../../src/agent/disk/leveldb/commit-counter.ts'
import {
  LOG_BLOCK_BYTES,
  PREALLOCATED_LOG_BYTES,
  SECTOR_BYTES,
} from '../../../../src/agent/disk/leveldb/log-check.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { Random } from '../../../../src/base/random.ts'
import { ALL_KEYS, type Entry } from '../../../../src/base/storage.ts'
import { MAX_READ_AHEAD_ENTRIES } from '../../../../src/features/kv/agent/leveldb/level-engine.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { PREALLOCATION_INTERVAL_WRITES } from '../../../../src/features/kv/agent/leveldb/log-preallocator.ts'
import { readEntries } from './zeroed-log.ts'

const testOnLinux = process.platform === 'linux' ? test : test.skip

let base = ''
let directoryCount = 0

beforeAll(() => {
  base = mkdtempSync(join(tmpdir(), 'murmur-preallocation-'))
})

afterAll(() => rmSync(base, { recursive: true }))

const nameDirectory = (): string => join(base, String(directoryCount++))

function findLog(directory: string): string {
  const names = readdirSync(directory).filter((each) => /^\d+\.log$/.test(each))
  return join(directory, assertDefined(names.sort().at(-1), 'a log'))
}

function createEntry(index: number, valueBytes: number): Entry {
  return { key: Uint8Array.of(index >> 8, index), value: new Uint8Array(valueBytes).fill(7) }
}

function createSmallEntries(count: number): Entry[] {
  return Array.from({ length: count }, (_, index) => createEntry(index, 100))
}

async function writeSingly(storage: LevelStorage, entries: readonly Entry[]): Promise<void> {
  for (const entry of entries) await storage.write([entry])
}

/** A closed store, whose log holds acknowledged batches and then one that is still in flight. */
interface Fixture {
  readonly directory: string
  readonly log: Buffer
  readonly lastBatchOffset: number
  readonly acknowledged: readonly Entry[]
}

const getCounterPath = (directory: string): string => join(directory, COMMIT_COUNTER_FILE)

/** @param last the size of the last batch's first value, or a function that makes it from the log */
async function createFixture(
  acknowledgedBytes: number,
  last: number | ((log: Buffer) => Uint8Array),
): Promise<Fixture> {
  const directory = nameDirectory()
  const storage = await LevelStorage.open(directory)
  const acknowledged = [createEntry(0, 100), createEntry(1, acknowledgedBytes)]
  await writeSingly(storage, acknowledged)
  const lastBatchOffset = statSync(findLog(directory)).size
  const counter = readFileSync(getCounterPath(directory))
  const first =
    typeof last === 'number'
      ? createEntry(2, last)
      : { key: Uint8Array.of(2), value: last(readFileSync(findLog(directory))) }
  await storage.write([first, createEntry(3, 10)])
  await storage.close()
  writeFileSync(getCounterPath(directory), counter)
  return { directory, log: readFileSync(findLog(directory)), lastBatchOffset, acknowledged }
}

/** Opens a copy of the store with a damaged log, and returns its rows or the kind of damage. */
async function recover(
  fixture: Pick<Fixture, 'directory'>,
  log: Buffer,
  fileBytes = PREALLOCATED_LOG_BYTES,
): Promise<Entry[] | 'lost' | 'damaged'> {
  const directory = nameDirectory()
  cpSync(fixture.directory, directory, { recursive: true })
  writeFileSync(findLog(directory), log)
  truncateSync(findLog(directory), fileBytes)
  const onLoss = jest.fn(() => Promise.resolve())
  const opening = LevelStorage.open(directory, { onLoss, allowsZeroedRecords: true })
  const storage = await opening.catch(() => undefined)
  if (storage === undefined) {
    await expect(opening).rejects.toMatchObject({ kind: 'damaged' })
    return 'damaged'
  }
  const entries = await readEntries(storage, ALL_KEYS)
  await storage.close()
  return onLoss.mock.calls.length > 0 ? 'lost' : entries.map(toPlainEntry)
}

function toPlainEntry({ key, value }: Entry): Entry {
  return { key: Uint8Array.from(key), value: Uint8Array.from(value) }
}

testOnLinux('a busy store preallocates each new log, and keeps all rows', async () => {
  const directory = nameDirectory()
  const storage = await LevelStorage.open(directory, { mayPreallocateLog: () => true })
  const count = PREALLOCATION_INTERVAL_WRITES
  const entries = createSmallEntries(2 * count + 1)
  await writeSingly(storage, entries.slice(0, count))
  const firstLog = findLog(directory)
  expect(statSync(firstLog).size).toBe(PREALLOCATED_LOG_BYTES)
  expect(await storage.size()).toBeLessThan(PREALLOCATED_LOG_BYTES / 16)

  await storage.compact(Uint8Array.of(0), Uint8Array.of(255))
  await writeSingly(storage, entries.slice(count))
  expect(findLog(directory)).not.toBe(firstLog)
  expect(statSync(findLog(directory)).size).toBe(PREALLOCATED_LOG_BYTES)
  await storage.close()

  const onLoss = jest.fn(() => Promise.resolve())
  const reopened = await LevelStorage.open(directory, { onLoss })
  expect((await readEntries(reopened, ALL_KEYS)).map(toPlainEntry)).toEqual(entries)
  await reopened.close()
  expect(onLoss).not.toHaveBeenCalled()
})

test('a store does not preallocate its log without permission, so that a rollback stays possible', async () => {
  const directory = nameDirectory()
  const storage = await LevelStorage.open(directory, { mayPreallocateLog: () => false })
  await writeSingly(storage, createSmallEntries(PREALLOCATION_INTERVAL_WRITES))
  await storage.close()
  expect(readFileSync(findLog(directory)).at(-1)).not.toBe(0)
})

testOnLinux(
  'a log that has outgrown its preallocation is extended again, and keeps all rows',
  async () => {
    const directory = nameDirectory()
    const storage = await LevelStorage.open(directory, { mayPreallocateLog: () => true })
    await storage.write(Array.from({ length: 9 }, (_, i) => createEntry(1000 + i, 1024 * 1024)))
    const small = createSmallEntries(PREALLOCATION_INTERVAL_WRITES)
    await writeSingly(storage, small)
    expect(statSync(findLog(directory)).size).toBe(2 * PREALLOCATED_LOG_BYTES)
    await storage.close()
    const reopened = await LevelStorage.open(directory)
    expect(await readEntries(reopened, ALL_KEYS)).toHaveLength(9 + small.length)
    await reopened.close()
  },
)

test('a preallocated log opens without its last batch, whichever parts of it a crash left unwritten', async () => {
  const random = Random.from(78)
  const { lastBatchOffset } = await createFixture(200, 1)
  // The header of the last batch straddles a sector boundary at each of its bytes.
  for (let headerBytes = 0; headerBytes <= 7; headerBytes++) {
    const padding = SECTOR_BYTES - headerBytes - lastBatchOffset
    const lastBytes = headerBytes % 2 === 0 ? 700 : 2 * LOG_BLOCK_BYTES
    const fixture = await createFixture(200 + padding, lastBytes)
    expect(fixture.lastBatchOffset).toBe(SECTOR_BYTES - headerBytes)
    for (let run = 0; run < 6; run++) {
      const log = tearLastBatch(fixture, random)
      if (!log.equals(fixture.log))
        expect(await recover(fixture, log)).toEqual(fixture.acknowledged)
    }
  }
})

/**
 * A killed process cuts the batch at any byte. After a power loss, each sector holds all of its part
 * of the batch, a prefix of that, or nothing.
 */
function tearLastBatch({ log, lastBatchOffset }: Fixture, random: Random): Buffer {
  const torn = Buffer.from(log)
  const pickOffset = (from: number, to: number): number => from + random.int(to - from)
  if (random.int(3) === 0) return torn.fill(0, pickOffset(lastBatchOffset, log.length))
  for (let from = lastBatchOffset; from < log.length;) {
    const to = Math.min(from - (from % SECTOR_BYTES) + SECTOR_BYTES, log.length)
    const state = random.int(4)
    if (state < 2) torn.fill(0, state === 0 ? from : pickOffset(from, to), to)
    from = to
  }
  return torn
}

test('a preallocated log opens after a power loss during the drop of a large span', async () => {
  const directory = nameDirectory()
  const storage = await LevelStorage.open(directory)
  const entries = Array.from({ length: 2 * MAX_READ_AHEAD_ENTRIES + 1000 }, (_, i) =>
    createEntry(i, 1),
  )
  await storage.write(entries)
  // The store syncs every batch that it creates, so the log is durable up to the start of the last.
  let syncedBytes = statSync(findLog(directory)).size
  let counter = Buffer.alloc(0)
  const createBatch: () => unknown = Reflect.get(ClassicLevel.prototype, 'batch')
  const spy = jest.spyOn(ClassicLevel.prototype, 'batch')
  spy.mockImplementation(function (this: ClassicLevel) {
    syncedBytes = statSync(findLog(directory)).size
    counter = readFileSync(getCounterPath(directory))
    return createBatch.call(this) as ReturnType<ClassicLevel['batch']>
  })
  await storage.drop(ALL_KEYS).finally(() => spy.mockRestore())
  expect(await readEntries(storage, ALL_KEYS)).toEqual([])
  await storage.close()

  writeFileSync(getCounterPath(directory), counter)
  // The disk wrote everything except one sector that had not been synced.
  const log = readFileSync(findLog(directory))
  const from = Math.ceil(syncedBytes / SECTOR_BYTES) * SECTOR_BYTES
  const recovered = await recover({ directory }, log.fill(0, from, from + SECTOR_BYTES))
  expect(recovered).toEqual(entries.slice(2 * MAX_READ_AHEAD_ENTRIES))
})

test('a zeroed sector before the last batch of a preallocated log is detected', async () => {
  const fixture = await createFixture(3 * SECTOR_BYTES, 100)
  const results = []
  for (let from = 0; from + SECTOR_BYTES <= fixture.lastBatchOffset; from += SECTOR_BYTES)
    results.push(
      await recover(fixture, Buffer.from(fixture.log).fill(0, from, from + SECTOR_BYTES)),
    )
  expect(results).toEqual(['lost', 'lost', 'lost'])
})

test('a flipped bit in a preallocated log is detected, even in the last batch', async () => {
  const fixture = await createFixture(100, 100)
  const { log, lastBatchOffset } = fixture
  const headerOffsets = [0, 4, 5, 6].flatMap((offset) => [offset, lastBatchOffset + offset])
  for (const offset of [...headerOffsets, lastBatchOffset - 1, log.length - 1]) {
    const flipped = Buffer.from(log)
    flipped.writeUInt8(log.readUInt8(offset) ^ 16, offset)
    expect([offset, await recover(fixture, flipped)]).toEqual([offset, 'damaged'])
  }
})

test('a torn write of a value that contains log records is no loss', async () => {
  const fixture = await createFixture(100, (log) => Buffer.concat(Array(20).fill(log)))
  const torn = Buffer.from(fixture.log).fill(0, 4 * SECTOR_BYTES)
  expect(await recover(fixture, torn)).toEqual(fixture.acknowledged)
})

test('zeros in the last record of a plain log are a loss only without a commit counter', async () => {
  const fixture = await createFixture(100, 100)
  const log = Buffer.from(fixture.log).fill(0, fixture.log.length - 20)
  expect(await recover(fixture, log, log.length)).toEqual(fixture.acknowledged)
  rmSync(getCounterPath(fixture.directory))
  expect(await recover(fixture, log, log.length)).toBe('lost')
})

test('zeros at the end of a preallocated log are a loss if they cover an acknowledged batch', async () => {
  const fixture = await createFixture(100, 100)
  const log = Buffer.from(fixture.log).fill(0, fixture.lastBatchOffset - 20)
  expect(await recover(fixture, log)).toBe('lost')
})
