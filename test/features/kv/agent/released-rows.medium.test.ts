/**
 * Tests the upgrade of stores written by released builds: rows stay intact, get checksums, and
 * older builds are locked out.
 */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { LevelFile } from '../../../../src/agent/disk/leveldb/level-file.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { DOWNGRADE_BLOCKER_FILE, readLog } from '../../../../src/agent/disk/leveldb/log-check.ts'
import { ALL_ROWS, decodeRowEntry } from '../../../../src/features/kv/core/row.ts'
import { CorruptRowError, type Storage } from '../../../../src/base/storage.ts'
import { createRows } from '../core/memory-fixtures.ts'
import { mustExist } from './must-exist.ts'

let directory = ''

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'murmur-released-'))
})

afterEach(() => rmSync(directory, { recursive: true, force: true }))

async function readAllRows(storage: Storage): Promise<Map<string, string | null>> {
  const found = new Map<string, string | null>()
  for await (const batch of storage.scan(ALL_ROWS))
    for (const entry of batch) {
      const { key, value } = mustExist(decodeRowEntry(entry))
      found.set(Buffer.from(key).toString(), value && Buffer.from(value).toString())
    }
  return found
}

test.each(['data-da68b56.tgz'])(
  '%s is intact before and after checksums are added',
  async (file) => {
    execFileSync('tar', ['xzf', join(process.cwd(), 'test/released', file), '-C', directory])
    const lines = readFileSync(join(directory, 'rows.csv'), 'utf8').trim().split('\n')
    const deleted = ['key-1', 'key-2', 'key-3', 'key-4', 'key-5']
    for (const name of ['n1', 'n3', 'n4']) {
      const rowsDir = join(directory, '.murmur', name, 'data/rows')
      const storage = await LevelStorage.open(rowsDir)
      const before = await storage.digest(ALL_ROWS)
      const found = await readAllRows(storage)
      for (const line of lines) {
        const [key = '', value = ''] = line.split(',')
        expect([key, found.get(key)]).toEqual([key, deleted.includes(key) ? null : value])
      }
      expect(found.size).toBe(before.entries)
      expect(await storage.addChecksums()).toBe(before.entries)
      expect(await storage.digest(ALL_ROWS)).toEqual(before)
      await storage.close()
      const reopened = await LevelStorage.open(rowsDir)
      expect(await reopened.digest(ALL_ROWS)).toEqual(before)
      expect(await reopened.addChecksums()).toBe(0)
      await reopened.close()
      // A released build validates every log file before it opens a store, so this invalid one
      // locks it out.
      expect(readLog(readFileSync(join(rowsDir, DOWNGRADE_BLOCKER_FILE))).isCorrupt).toBe(true)
    }
  },
)

test('the file that locks out older builds is synced before the first row is written', async () => {
  const handle = await open(directory)
  const synced = new Set<number>()
  const sync = jest.spyOn(Object.getPrototypeOf(handle) as typeof handle, 'sync')
  sync.mockImplementation(async function (this: typeof handle) {
    synced.add((await this.stat()).ino)
  })
  try {
    await (await LevelStorage.open(directory)).close()
  } finally {
    sync.mockRestore()
    await handle.close()
  }
  for (const path of [directory, join(directory, DOWNGRADE_BLOCKER_FILE)])
    expect(synced).toContain(statSync(path).ino)
})

test('adding checksums can be interrupted and resumed, with concurrent writes', async () => {
  const rows = createRows(3000, 100)
  const legacyFile = await LevelFile.open(directory)
  await legacyFile.write(0, (commit) => commit(rows))
  await legacyFile.close()
  const first = await LevelStorage.open(directory)
  const expectedDigest = await first.digest(ALL_ROWS)
  const upgradedCount = await first.addChecksums(AbortSignal.abort())
  expect(upgradedCount).toBeGreaterThan(0)
  expect(upgradedCount).toBeLessThan(rows.length)
  expect(await first.digest(ALL_ROWS)).toEqual(expectedDigest)
  await first.close()
  const second = await LevelStorage.open(directory)
  const changed = { key: mustExist(rows[2999]).key, value: Buffer.from('written meanwhile') }
  const upgrading = second.addChecksums()
  await second.write([changed])
  expect(await upgrading).toBeGreaterThanOrEqual(rows.length - upgradedCount - 1)
  expect(await second.get(changed.key)).toEqual(changed.value)
  expect((await second.digest(ALL_ROWS)).entries).toBe(rows.length)
  await second.close()
})

test('a scan that started before checksums were added reports no false corruption', async () => {
  const rows = createRows(3000, 1000)
  const legacyFile = await LevelFile.open(directory)
  await legacyFile.write(0, (commit) => commit(rows))
  await legacyFile.close()
  const storage = await LevelStorage.open(directory)
  let found = 0
  for await (const batch of storage.scan(ALL_ROWS)) {
    if (found === 0) expect(await storage.addChecksums()).toBe(rows.length)
    found += batch.length
  }
  expect(found).toBe(rows.length)
  await storage.close()
})

test('bit flips in a table file never yield a wrong value', async () => {
  const rows = createRows(400, 2000)
  const storage = await LevelStorage.open(directory)
  await storage.write(rows)
  await storage.close()
  // Reopening turns the log into a single table file.
  await (await LevelStorage.open(directory)).close()
  for (const name of readdirSync(directory).filter((each) => each.endsWith('.ldb'))) {
    const bytes = readFileSync(join(directory, name))
    // Spares the index at the end of the file, without which LevelDB cannot read the table at all.
    for (let at = 700; at < bytes.length - 4000; at += 20_011)
      bytes.writeUInt8(bytes.readUInt8(at) ^ 4, at)
    writeFileSync(join(directory, name), bytes)
  }
  const reopened = await LevelStorage.open(directory)
  let corruptCount = 0
  for (const { key, value } of rows) {
    const found = await reopened.get(key).catch((error: unknown) => error)
    if (found instanceof CorruptRowError) corruptCount++
    else if (found !== undefined) expect(found).toEqual(Buffer.from(value))
  }
  expect(corruptCount).toBeGreaterThan(0)
  await reopened.close()
})
