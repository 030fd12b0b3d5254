/** Tests that every open of a database keeps each acknowledged write, or reports its loss. */
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { ClassicLevel } from 'classic-level'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync } from 'node:fs'
import { rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { openDataDirectory } from '../../../src/agent/disk/data-directory.ts'
import { writeBatch, type LevelDatabase } from '../../../src/agent/disk/leveldb/level-binding.ts'
import { LevelFile } from '../../../src/agent/disk/leveldb/level-file.ts'
import { readSpan } from '../../../src/agent/disk/leveldb/span-reader.ts'
import { ALL_KEYS } from '../../../src/base/storage.ts'
import { writeNodeManifest } from '../../../src/agent/disk/node-manifest.ts'
import { StateLostError } from '../../../src/agent/disk/state-database.ts'
import { at } from '../../../src/base/assert.ts'
import { ringKeys } from '../../../src/cluster/changes/wire/durable-ring.ts'
import {
  GOSSIP_STORAGE_KEYS,
  encodeNodeHeader,
  encodeStoredNumber,
} from '../../../src/gossip/table/persisted-state.ts'
import { bootstrapRing, hostIdFor } from '../../cluster/fixture.ts'
import { until } from '../../harness/until.ts'

const WRITE_BUFFER_BYTES = 65_536

let base = ''
let directory = ''
const onLoss = jest.fn((_: string) => Promise.resolve())

beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'murmur-verified-'))
  directory = join(base, 'store')
  onLoss.mockClear()
})

afterEach(() => {
  jest.restoreAllMocks()
  rmSync(base, { recursive: true })
})

const open = (): Promise<LevelFile> =>
  LevelFile.open(directory, { onLoss, reserve: 0, writeBuffer: WRITE_BUFFER_BYTES })

const put = (file: LevelFile, key: string, value = key): Promise<void> =>
  file.write(0, (commit) => commit([{ key: Buffer.from(key), value: Buffer.from(value) }]))

async function store(...keys: readonly string[]): Promise<void> {
  const file = await open()
  for (const key of keys) await put(file, key)
  await file.close()
}

async function readAll(file: LevelFile): Promise<Record<string, string>> {
  const entries = await file.read((level) => readSpan(level, ALL_KEYS))
  const decode = (bytes: Uint8Array): string => Buffer.from(bytes).toString()
  return Object.fromEntries(entries.map(({ key, value }) => [decode(key), decode(value)]))
}

async function openAndRead(): Promise<Record<string, string>> {
  const file = await open()
  return readAll(file).finally(() => file.close())
}

function listLogs(folder = directory): string[] {
  const names = readdirSync(folder).filter((name) => /^\d+\.log$/.test(name))
  return names.sort().map((name) => join(folder, name))
}

const findLog = (folder = directory): string => at(listLogs(folder), 0)

/** Writes as a version does that knows neither the commit counter nor kept logs. */
async function writeAsOlderVersion(entries: Record<string, string>): Promise<void> {
  const level = new ClassicLevel(directory)
  for (const [key, value] of Object.entries(entries)) await level.put(key, value)
  await level.close()
}

/** Fails the next batch, so that the database reopens. */
function failNextBatch(): void {
  jest.spyOn(ClassicLevel.prototype, 'batch').mockImplementationOnce(() => {
    throw new Error('IO error: Input/output error')
  })
}

/** Makes LevelDB miss a log at its next open, as it does if it cannot read it. */
function hideFromLevelDb(log: string): void {
  const openLevel: () => Promise<void> = Reflect.get(ClassicLevel.prototype, 'open')
  jest.spyOn(ClassicLevel.prototype, 'open').mockImplementation(function (this: ClassicLevel) {
    const isKept = readdirSync(directory).some((name) => name.includes('.kept-'))
    if (isKept && this.location === directory) rmSync(log, { force: true })
    return openLevel.call(this)
  })
}

const DAMAGE = {
  deleted: (log: string) => rmSync(log),
  emptied: (log: string) => truncateSync(log, 0),
  'cut short': (log: string) => truncateSync(log, statSync(log).size - 1),
  zeroed: (log: string) => writeFileSync(log, readFileSync(log).fill(0)),
}

describe.each(Object.entries(DAMAGE))('a log that was %s', (_, damage) => {
  test('is reported once', async () => {
    await store('a')
    await store('b')
    damage(findLog())
    expect(await openAndRead()).toEqual({ a: 'a' })
    await store('c')
    expect(await openAndRead()).toEqual({ a: 'a', c: 'c' })
    expect(onLoss).toHaveBeenCalledTimes(1)
  })

  test('is reported by a reopen, before the next read', async () => {
    const file = await open()
    await put(file, 'a')
    damage(findLog())
    failNextBatch()
    await expect(put(file, 'b')).rejects.toMatchObject({ kind: 'failed' })
    expect(await readAll(file)).toEqual({})
    expect(onLoss).toHaveBeenCalledTimes(1)
    await file.close()
  })

  test('is reported if its only write rotated the log', async () => {
    const file = await open()
    await put(file, 'a', 'x'.repeat(WRITE_BUFFER_BYTES))
    await put(file, 'b')
    await until(() => listLogs().length === 1, 'the end of the flush')
    await file.close()
    damage(findLog())
    expect(Object.keys(await openAndRead())).toEqual(['a'])
    expect(onLoss).toHaveBeenCalledTimes(1)
  })

  test('is reported if a later log is intact', async () => {
    await store('a')
    const crashed = join(base, 'crashed')
    cpSync(directory, crashed, { recursive: true })
    await store('b')
    // A crash soon after a rotation leaves two logs.
    renameSync(findLog(), join(crashed, '000099.log'))
    directory = crashed
    damage(findLog())
    expect(await openAndRead()).toEqual({ b: 'b' })
    expect(onLoss).toHaveBeenCalledTimes(1)
  })
})

test('a loss that cannot be recorded stops the open, and is reported again', async () => {
  await store('a')
  DAMAGE.emptied(findLog())
  onLoss.mockRejectedValueOnce(new Error('ENOSPC'))
  await expect(open()).rejects.toMatchObject({ kind: 'full' })
  await openAndRead()
  expect(onLoss).toHaveBeenCalledTimes(2)
})

test('a loss is a process warning if the caller has no handler', async () => {
  await store('a')
  DAMAGE.deleted(findLog())
  const emitWarning = jest.spyOn(process, 'emitWarning').mockReturnValue()
  await (await LevelFile.open(directory)).close()
  expect(emitWarning.mock.calls).toMatchObject([[expect.any(String), { code: 'rows.lost' }]])
})

test('a log that cannot be read stops the open, and is kept', async () => {
  await store('a')
  const log = findLog()
  renameSync(log, join(base, 'log'))
  mkdirSync(log)
  await expect(open()).rejects.toMatchObject({ kind: 'failed' })
  rmSync(log, { recursive: true })
  renameSync(join(base, 'log'), log)
  expect(await openAndRead()).toEqual({ a: 'a' })
  expect(onLoss).not.toHaveBeenCalled()
})

describe('a log that LevelDB skips', () => {
  async function skipAndFail(): Promise<void> {
    await store('a', 'b')
    hideFromLevelDb(findLog())
    failNextBatch()
    await expect(open()).rejects.toMatchObject({ kind: 'failed' })
    jest.restoreAllMocks()
  }

  test('is applied again, with its deletions', async () => {
    await store('a', 'b')
    const file = await open()
    await put(file, 'c')
    await file.write(0, (commit) => commit([{ key: Buffer.from('a'), value: null }]))
    await file.close()
    hideFromLevelDb(findLog())
    expect(await openAndRead()).toEqual({ b: 'b', c: 'c' })
    jest.restoreAllMocks()
    expect(await openAndRead()).toEqual({ b: 'b', c: 'c' })
    expect(onLoss).not.toHaveBeenCalled()
    expect(readdirSync(directory).filter((name) => name.includes('kept'))).toEqual([])
  })

  test('is kept for the next open if this one fails', async () => {
    await skipAndFail()
    expect(await openAndRead()).toEqual({ a: 'a', b: 'b' })
    expect(onLoss).not.toHaveBeenCalled()
  })

  test.each([
    ['its log', 0],
    ['a table', 1],
  ])('does not undo what an older version has since written to %s', async (_, restarts) => {
    await skipAndFail()
    await writeAsOlderVersion({ a: 'newer', b: 'newer', c: 'newer' })
    for (let i = 0; i < restarts; i++) await writeAsOlderVersion({})
    expect(await openAndRead()).toEqual({ a: 'newer', b: 'newer', c: 'newer' })
  })
})

test('neither a compaction nor the runs of an older version cause a report', async () => {
  const file = await open()
  await put(file, 'a')
  await file.compact(Uint8Array.of(0), Uint8Array.of(255))
  await file.close()
  await store('b')
  await writeAsOlderVersion({})
  await store('c')
  await writeAsOlderVersion({ d: 'd' })
  expect(Object.keys(await openAndRead())).toEqual(['a', 'b', 'c', 'd'])
  expect(onLoss).not.toHaveBeenCalled()
})

test('a voter whose reopen finds a loss stores nothing more, and restarts without a vote', async () => {
  const hostId = hostIdFor('n1')
  const first = await openDataDirectory(directory, 'blue')
  await first.database.write([
    { key: GOSSIP_STORAGE_KEYS.node, bytes: encodeNodeHeader('blue', hostId) },
    { key: GOSSIP_STORAGE_KEYS.generation, bytes: encodeStoredNumber(1) },
    { key: ringKeys.record, bytes: bootstrapRing('n1', 'n2', 'n3').bytes },
  ])
  await first.database.close()
  await writeNodeManifest(directory, { cluster: 'blue', hostId, generation: 1, keepsRows: false })
  const { database } = await openDataDirectory(directory, 'blue')
  const vote = [{ key: 'x/vote', bytes: Uint8Array.of(1) }]
  await database.write(vote)
  DAMAGE.deleted(findLog(join(directory, 'state')))
  failNextBatch()
  await expect(database.write(vote)).rejects.toMatchObject({ kind: 'failed' })
  for (let i = 0; i < 2; i++) await expect(database.write(vote)).rejects.toThrow(StateLostError)
  await database.close()
  const restarted = await openDataDirectory(directory, 'blue')
  await restarted.database.close()
  expect(restarted).toMatchObject({ hasLostWrites: true, restoredRing: { hasStaleDisk: true } })
})

test('a loss that only the counter of version 0.2.0 shows is reported after the upgrade', async () => {
  const { database } = await openDataDirectory(directory, 'blue')
  await database.close()
  const state = join(directory, 'state')
  // That version's summary of no entries at batch 1, and its counter at batch 2.
  const level: LevelDatabase = new ClassicLevel(state, {
    keyEncoding: 'view',
    valueEncoding: 'view',
  })
  await level.open()
  const summary = Buffer.from('0000000000000000000000000001ff', 'hex')
  await writeBatch(level, [{ key: Buffer.from('~sum'), value: summary }])
  await level.close()
  const counter = Buffer.from('000000000002000000000000000000000000', 'hex')
  counter.writeUInt32BE(crc32(counter.subarray(0, 14)), 14)
  writeFileSync(join(state, 'COMMITTED'), counter)
  const opened = await openDataDirectory(directory, 'blue')
  await opened.database.close()
  expect(opened.hasLostWrites).toBe(true)
})
