/** Tests that a read of a part of a range reports what LevelDB's iterator has skipped. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { ClassicLevel } from 'classic-level'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { at } from '../../../src/base/assert.ts'
import { UNUSED_KEY } from '../../../src/agent/disk/leveldb/guarded-level.ts'
import { writeBatch, type LevelDatabase } from '../../../src/agent/disk/leveldb/level-binding.ts'
import { MAX_RANGE_READ_BYTES, readRange } from '../../../src/agent/disk/leveldb/level-range.ts'
import { ALL_KEYS } from '../../../src/base/storage.ts'

const LARGE = MAX_RANGE_READ_BYTES + 1
const HALF = MAX_RANGE_READ_BYTES / 2

let directory = ''
let level: LevelDatabase

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-range-'))
  level = new ClassicLevel(directory, { keyEncoding: 'view', valueEncoding: 'view' })
  await level.open()
})

afterEach(async () => {
  await level.close()
  await rm(directory, { recursive: true })
})

test.each([
  { end: 'the end of the range', sizes: [1, 1], limit: 4, count: 2 },
  { end: 'its limit', sizes: [1, 1, 1, 1], limit: 3, count: 3 },
  { end: 'its size limit', sizes: [HALF, HALF, HALF, HALF, 1], limit: 5, count: 2 },
  { end: 'a large first entry', sizes: [LARGE, 1, 1, 1], limit: 4, count: 2 },
  { end: 'a large last entry', sizes: [1, LARGE, 1], limit: 2, count: 2 },
])('a read that stops at $end fails if it has skipped a table', async ({ sizes, limit, count }) => {
  const rows = sizes.map((size, i) => ({ key: Uint8Array.of(1 + i), value: new Uint8Array(size) }))
  await writeBatch(level, [{ key: Uint8Array.of(0), value: Uint8Array.of(0) }])
  await level.compactRange(UNUSED_KEY, UNUSED_KEY)
  const firstTable = at(
    (await readdir(directory)).filter((name) => name.endsWith('.ldb')),
    0,
  )
  await writeBatch(level, rows)
  const { entries, isLast } = await readRange(level, { from: Uint8Array.of(1), to: null, limit })
  expect(entries.map(({ value }) => value.length)).toEqual(sizes.slice(0, count))
  expect(isLast).toBe(count === sizes.length)

  // LevelDB keeps the tables that it has written open.
  await level.close()
  await level.open()
  await rm(join(directory, firstTable))
  await expect(readRange(level, { ...ALL_KEYS, limit })).rejects.toMatchObject({
    code: 'LEVEL_IO_ERROR',
  })
})
