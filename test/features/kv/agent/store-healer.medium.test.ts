/** Tests that stores of version 0.9.0 heal, and that healing does no harm. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { ClassicLevel } from 'classic-level'
import { execFileSync } from 'node:child_process'
import { readFileSync, statSync } from 'node:fs'
import { mkdtemp, readdir, rm, truncate } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { LevelDatabase } from '../../../../src/agent/disk/leveldb/level-binding.ts'
import { listLogs } from '../../../../src/agent/disk/leveldb/level-logs.ts'
import { deferred } from '../../../../src/agent/system/deferred.ts'
import { ALL_KEYS } from '../../../../src/base/storage.ts'
import { stripValueChecksum } from '../../../../src/features/kv/agent/checksummed-storage.ts'
import {
  readHealingProgress,
  writeHealingProgress,
} from '../../../../src/features/kv/agent/leveldb/healing-record.ts'
import { planHealing } from '../../../../src/features/kv/agent/leveldb/healing-steps.ts'
import {
  LevelStorage,
  type LevelStorageOptions,
} from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { until } from '../../../harness/until.ts'
import { FIXTURES, getArchivePath, KEY, type Fixture } from './hidden-rows/fixtures.ts'
import { mustExist } from './must-exist.ts'

/** Compacting this key moves the table that ends with the newer version, and not the next one. */
const FIRST_KEY = Buffer.from('b0')

let directory = ''
let storage: LevelStorage | undefined

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-healing-'))
})

afterEach(async () => {
  jest.restoreAllMocks()
  await storage?.close()
  await rm(directory, { recursive: true })
})

const unpack = (fixture: Fixture) =>
  execFileSync('tar', ['-xzf', getArchivePath(fixture), '-C', directory])
const toText = (value?: Uint8Array) => value && Buffer.from(value).toString()

async function open(options: LevelStorageOptions = { reserve: 0 }): Promise<LevelStorage> {
  await storage?.close()
  return (storage = await LevelStorage.open(directory, options))
}

async function openAndHeal(): Promise<LevelStorage> {
  const opened = await open()
  await until(() => opened.isHealed, 'healing')
  return opened
}

/** Opens the database as an earlier build does, without healing it. */
async function useLevel<T>(use: (level: LevelDatabase) => Promise<T>): Promise<T> {
  await storage?.close()
  const encodings = { keyEncoding: 'view', valueEncoding: 'view' }
  const level: LevelDatabase = new ClassicLevel(directory, encodings)
  await level.open()
  return use(level).finally(() => level.close())
}

async function readKey(level: LevelDatabase) {
  const decode = (stored?: Uint8Array) => toText(stored && stripValueChecksum(KEY, stored, false))
  const [scanned] = await level.values({ gte: KEY, lte: KEY }).all()
  return { lookup: decode(await level.get(KEY)), scan: decode(scanned) }
}

async function compactAndReadKey(level: LevelDatabase) {
  await level.compactRange(FIRST_KEY, FIRST_KEY)
  return readKey(level)
}

/** Returns a store that cannot heal until its disk gets space. */
async function openOnFullDisk() {
  const disk = { freeBytes: 0 }
  const wasRefused = deferred<undefined>()
  const opened = await open({
    free: () => Promise.resolve(disk.freeBytes),
    heard: (failure) => failure && wasRefused.resolve(undefined),
  })
  await wasRefused.promise
  return { opened, disk }
}

test.each([
  { fixture: 'hidden-value', read: readKey, scan: 'new' },
  { fixture: 'hidden-deletion', read: readKey, scan: undefined },
  { fixture: 'split-deletion', read: compactAndReadKey, scan: 'old' },
] as const)('without healing, the $fixture yields its old value', async (each) => {
  unpack(each.fixture)
  expect(await useLevel(each.read)).toEqual({ lookup: 'old', scan: each.scan })
})

test.each(FIXTURES)('the %s heals for good, and its scan stays the same', async (fixture) => {
  unpack(fixture)
  const newest = fixture === 'hidden-value' ? 'new' : undefined
  const { opened, disk } = await openOnFullDisk()
  const digest = await opened.digest(ALL_KEYS)
  // Puts the lookup's result into the row cache.
  await opened.get(KEY)
  expect(opened.isHealed).toBe(false)
  disk.freeBytes = 1e9
  await until(() => opened.isHealed, 'healing')
  expect(toText(await opened.get(KEY))).toBe(newest)
  expect(await opened.digest(ALL_KEYS)).toEqual(digest)
  expect(await useLevel(compactAndReadKey)).toEqual({ lookup: newest, scan: newest })
})

test('a compaction whose bound is a hidden row does not make the old value permanent', async () => {
  unpack('hidden-value')
  const { opened, disk } = await openOnFullDisk()
  // Enough for a write that frees space, but not for healing.
  disk.freeBytes = 48 * 2 ** 20
  await opened.compact(KEY, KEY)
  expect((await useLevel(readKey)).scan).toBe('new')
})

test('healing does not overwrite a row that is written meanwhile', async () => {
  unpack('hidden-value')
  const opened = await open()
  for (let version = 0; !opened.isHealed; version++) {
    await opened.write([{ key: KEY, value: Buffer.from(String(version)) }])
    expect(toText((await opened.getEach([KEY]))?.[0])).toBe(String(version))
  }
})

test('healing continues after a stop, and starts over only after an earlier build has run', async () => {
  unpack('hidden-value')
  await writeHealingProgress(directory, { phase: 'rows', from: '', crashes: 1 })
  await (await openOnFullDisk()).opened.close()
  // The last table bound before the hidden row.
  const from = Buffer.from('j').toString('hex')
  expect(await readHealingProgress(directory)).toEqual({ phase: 'rows', from, crashes: 0 })
  expect(toText(await (await openAndHeal()).get(KEY))).toBe('new')
  expect((await open()).isHealed).toBe(true)
  await useLevel(readKey)
  expect((await open()).isHealed).toBe(false)
})

test.each(FIXTURES)(
  'healing of the %s resumes at any step with that step and all later ones',
  async (fixture) => {
    unpack(fixture)
    const steps = await planHealing(directory, { phase: 'split-keys', from: '', crashes: 0 })
    expect(steps.map(({ phase }) => phase)).toEqual(
      expect.arrayContaining(['table-bounds', 'rows']),
    )
    for (const [i, { phase, from }] of steps.entries())
      expect(await planHealing(directory, { phase, from, crashes: 0 })).toEqual(steps.slice(i))
  },
)

test('a new store needs no healing', async () => {
  expect((await open()).isHealed).toBe(true)
})

test('healing skips, with a warning, a step during which the process has ended twice', async () => {
  unpack('hidden-deletion')
  const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  await writeHealingProgress(directory, { phase: 'table-bounds', from: '', crashes: 2 })
  expect(toText(await (await openAndHeal()).get(KEY))).toBe('old')
  expect(warn.mock.calls).toMatchObject([[expect.any(String), { code: 'rows.damaged' }]])
})

test('healing writes nothing for a key whose newest version is in an unreadable table', async () => {
  unpack('split-deletion')
  const heard = jest.fn()
  const tables = (await readdir(directory)).sort().map((name) => join(directory, name))
  await truncate(mustExist(tables.findLast((path) => statSync(path).size > 4e6)), 0)
  const opened = await open({ reserve: 0, heard })
  await until(() => opened.isHealed, 'healing')
  const log = mustExist(listLogs(await readdir(directory)).at(-1))
  expect(readFileSync(join(directory, log.name)).includes(KEY)).toBe(false)
  expect(heard.mock.calls.flat().filter(Boolean)).toEqual([])
})
