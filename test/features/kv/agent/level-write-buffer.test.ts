/** Counts the flushes of the row store, after each of which reads can make LevelDB rewrite it. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { ClassicLevel } from 'classic-level'
import { mkdtemp, readdir, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { listLogs } from '../../../../src/agent/disk/leveldb/level-logs.ts'
import { deferred } from '../../../../src/agent/system/deferred.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'

const MIB = 2 ** 20
const ROW = { key: Uint8Array.of(1), value: new Uint8Array(6 * MIB) }

let directory = ''

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-buffer-'))
})

afterEach(async () => {
  jest.restoreAllMocks()
  await rm(directory, { recursive: true, force: true })
})

const findNewestLog = async () => listLogs(await readdir(directory)).at(-1)?.number

async function padStore(sizeMib: number): Promise<void> {
  await writeFile(join(directory, 'sparse'), '')
  await truncate(join(directory, 'sparse'), sizeMib * MIB)
}

test.each([
  { store: 'a large store', sizeMib: 256, freeMib: [4000, 4000], flushes: false },
  { store: 'a small store', sizeMib: 200, freeMib: [4000, 4000], flushes: true },
  { store: 'a store on a tight disk', sizeMib: 256, freeMib: [1000, 1000], flushes: true },
  { store: 'a store whose disk fills up', sizeMib: 256, freeMib: [4000, 1000], flushes: true },
])('$store flushes within 24 MiB of writes: $flushes', async ({ sizeMib, freeMib, flushes }) => {
  await padStore(sizeMib)
  let phase = 0
  const free = () => Promise.resolve((freeMib[phase] ?? 0) * MIB)
  const storage = await LevelStorage.open(directory, { free })
  phase++
  const firstLog = await findNewestLog()
  for (let i = 0; i < 4; i++) await storage.write([ROW])
  await storage.close()
  expect((await findNewestLog()) !== firstLog).toBe(flushes)
})

test.each([
  { buffer: 'with 18 MiB', writes: 3, freeMib: 4000, flushes: true },
  { buffer: 'with 6 MiB', writes: 1, freeMib: 4000, flushes: false },
  { buffer: 'on a tight disk', writes: 3, freeMib: 1000, flushes: false },
])('a stop flushes a large buffer $buffer: $flushes', async ({ writes, freeMib, flushes }) => {
  await padStore(256)
  let freeBytes = 4000 * MIB
  const storage = await LevelStorage.open(directory, { free: () => Promise.resolve(freeBytes) })
  const firstLog = await findNewestLog()
  for (let i = 0; i < writes; i++) await storage.write([ROW])
  freeBytes = freeMib * MIB
  await storage.flushLargeBuffer()
  await storage.close()
  expect((await findNewestLog()) !== firstLog).toBe(flushes)

  const onLoss = () => Promise.reject(new Error('a loss was reported'))
  const reopened = await LevelStorage.open(directory, { onLoss })
  expect((await reopened.get(ROW.key))?.length).toBe(ROW.value.length)
  await reopened.close()
})

test('a stop does not flush a large buffer on a stalled disk', async () => {
  await padStore(256)
  const stall = { isReported: deferred<undefined>(), hasEnded: deferred<number>() }
  let isStalled = false
  const storage = await LevelStorage.open(directory, {
    free: () => (isStalled ? stall.hasEnded.promise : Promise.resolve(4000 * MIB)),
    patience: 1,
    heard: (failure) => isStalled && failure && stall.isReported.resolve(undefined),
  })
  for (let i = 0; i < 3; i++) await storage.write([ROW])
  const compactRange = jest.spyOn(ClassicLevel.prototype, 'compactRange')
  isStalled = true
  const written = storage.write([ROW])
  await stall.isReported.promise
  await storage.flushLargeBuffer()
  stall.hasEnded.resolve(4000 * MIB)
  await written
  await storage.close()
  expect(compactRange).not.toHaveBeenCalled()
})
