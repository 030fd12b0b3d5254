/** Counts the file system calls of periodic work in a store with many tables. */
import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals'
import { mkdtempSync, promises, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DiskReserve } from '../../../../src/agent/disk/free-space.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import {
  LogPreallocator,
  PREALLOCATION_INTERVAL_WRITES,
} from '../../../../src/features/kv/agent/leveldb/log-preallocator.ts'

const TABLES = 400
const TABLE_BYTES = 4 * 2 ** 20

let directory = ''
let storage: LevelStorage

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'murmur-large-'))
  for (let i = 0; i < TABLES; i++) {
    writeFileSync(join(directory, `${i}.sparse`), '')
    truncateSync(join(directory, `${i}.sparse`), TABLE_BYTES)
  }
  storage = await LevelStorage.open(directory, { reserve: 0 })
})

afterEach(() => {
  jest.restoreAllMocks()
  syncBuiltinESMExports()
})

afterAll(async () => {
  await storage.close()
  rmSync(directory, { recursive: true })
})

/** Counts the calls of `stat` from now on: in all, and the most that are pending at once. */
function countStats() {
  const calls = { total: 0, mostPending: 0 }
  const { stat } = promises
  let pending = 0
  const countedStat = (path: string) => {
    calls.total++
    calls.mostPending = Math.max(calls.mostPending, ++pending)
    return stat(path).finally(() => pending--)
  }
  jest.spyOn(promises, 'stat').mockImplementation(countedStat as typeof stat)
  syncBuiltinESMExports()
  return calls
}

test('measuring a store counts all its tables, but only a few at once', async () => {
  const calls = countStats()
  expect(await storage.size()).toBeGreaterThan(TABLES * TABLE_BYTES)
  expect(calls.total).toBeGreaterThan(TABLES)
  expect(calls.mostPending).toBeLessThan(TABLES / 4)
})

test('the reserve of a nearly full disk is found without measuring all tables', async () => {
  const reserve = new DiskReserve(directory, 1, () => Promise.resolve(255 * 2 ** 20))
  const calls = countStats()
  await reserve.checkSpace(0)
  expect(reserve.isLow).toBe(true)
  expect(calls.total).toBeLessThan(TABLES / 4)
})

test('preallocation lists the tables only once for each log', async () => {
  const readdir = jest.spyOn(promises, 'readdir')
  syncBuiltinESMExports()
  const preallocator = new LogPreallocator(directory, () => true)
  for (let i = 0; i < 3 * PREALLOCATION_INTERVAL_WRITES; i++) await preallocator.prepareWrite()
  expect(readdir).toHaveBeenCalledTimes(process.platform === 'linux' ? 1 : 0)
})
