/** Tests scans whose iterators expire, on a real LevelDB. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { ClassicLevel } from 'classic-level'
import { randomBytes } from 'node:crypto'
import { mkdtemp, readdir, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { writeBatch, type LevelDatabase } from '../../../../src/agent/disk/level-binding.js'
import { ALL_KEYS, type Entry, type Span } from '../../../../src/base/storage.js'
import { LevelScan } from '../../../../src/features/kv/agent/level-scan.js'
import { LevelStorage } from '../../../../src/features/kv/agent/level-storage.js'
import { until } from '../../../harness/until.js'

/** Three rows fill a batch. */
const ROWS = Array.from({ length: 12 }, (_, i) => ({
  key: Uint8Array.of(i),
  value: randomBytes(100_000),
}))
const END = Uint8Array.of(0xff)

let directory = ''
let level: LevelDatabase

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-scan-'))
  level = new ClassicLevel(directory, { keyEncoding: 'view', valueEncoding: 'view' })
  await level.open()
})

afterEach(async () => {
  await level.close()
  await rm(directory, { recursive: true, force: true })
})

async function listTables(): Promise<string[]> {
  return (await readdir(directory)).filter((name) => name.endsWith('.ldb')).sort()
}

/**
 * @param expiries has a bit set for each read after which the iterator expires
 * @param afterRead runs after each read, once the iterator's expiry has begun
 */
async function scanRows(
  span: Span,
  expiries: number,
  afterRead?: () => Promise<void>,
): Promise<Entry[]> {
  const timers = new Set<() => void>()
  const scan = new LevelScan(level, span, (_, callback) => {
    timers.add(callback)
    return () => void timers.delete(callback)
  })
  const rows: Entry[] = []
  try {
    for (let bit = 1; ; bit *= 2) {
      const entries = await scan.read()
      if (entries.length === 0) return rows
      rows.push(...entries)
      if ((expiries & bit) !== 0) {
        for (const expire of timers) expire()
        timers.clear()
      }
      await afterRead?.()
    }
  } finally {
    await scan.close()
  }
}

async function scanKeys(span: Span, expiries: number): Promise<number[]> {
  return (await scanRows(span, expiries)).flatMap(({ key }) => [...key])
}

test('a scan returns each row of its span once, whenever its iterators expire', async () => {
  await writeBatch(level, ROWS)
  const span = { from: Uint8Array.of(1), to: Uint8Array.of(9) }
  for (let expiries = 0; expiries < 16; expiries++) {
    expect(await scanKeys(ALL_KEYS, expiries)).toEqual([...ROWS.keys()])
    expect(await scanKeys(span, expiries)).toEqual([1, 2, 3, 4, 5, 6, 7, 8])
  }
})

test('a scan returns the rows as they were at its start, whenever its iterators expire', async () => {
  const inserted = Uint8Array.of(10, 0)
  const changes = [
    { key: Uint8Array.of(9), value: Uint8Array.of(1) },
    { key: inserted, value: Uint8Array.of(1) },
    { key: Uint8Array.of(11), value: null },
  ]
  const summarize = ({ key, value }: Entry) => [...key, value.length]
  for (let expiries = 0; expiries < 8; expiries++) {
    await writeBatch(level, [...ROWS, { key: inserted, value: null }])
    const rows = await scanRows(ALL_KEYS, expiries, () => writeBatch(level, changes))
    expect(rows.map(summarize)).toEqual(ROWS.map(summarize))
  }
})

test('a closed scan does not keep deleted rows on the disk', async () => {
  await writeBatch(level, ROWS)
  await level.compactRange(END, END)
  await scanRows(ALL_KEYS, 1)
  const deletions = ROWS.map(({ key }) => ({ key, value: null }))
  await writeBatch(level, deletions)
  await level.compactRange(Uint8Array.of(0), END)
  expect(await level.approximateSize(Uint8Array.of(0), END)).toBe(0)
})

test.each([0, 1, 2])(
  'a scan fails if table %i is unreadable, whenever its iterators expire',
  async (index) => {
    for (const from of [0, 4, 8]) {
      await writeBatch(level, ROWS.slice(from, from + 4))
      await level.compactRange(END, END)
    }
    // LevelDB keeps the tables that it has written open.
    await level.close()
    await level.open()
    await rename(join(directory, (await listTables())[index] ?? ''), join(directory, 'moved'))
    for (let expiries = 0; expiries < 8; expiries++)
      await expect(scanKeys(ALL_KEYS, expiries)).rejects.toMatchObject({ code: 'LEVEL_IO_ERROR' })
  },
)

test('a paused scan does not keep the tables that compaction has replaced', async () => {
  await level.close()
  const storage = await LevelStorage.open(directory, { reserve: 0, writeBuffer: 65_536 })
  for (const rows of [ROWS, [...ROWS.slice(0, 1), ...ROWS.slice(-1)]]) {
    await storage.write(rows)
    await storage.compact(END, END)
  }
  const replaced = await listTables()
  const scan = storage.scan(ALL_KEYS)[Symbol.asyncIterator]()
  await scan.next()
  await until(async () => {
    // Lookups that pass through the second table make LevelDB merge it with the first.
    await storage.getEach(Array.from({ length: 200 }, () => Uint8Array.of(5, 5)))
    // A flush deletes unused tables. Its own table must lie elsewhere, or it would take the lookups.
    await storage.write([{ key: Uint8Array.of(200), value: randomBytes(100_000) }])
    return !(await listTables()).includes(replaced[0] ?? '')
  }, 'the deletion of the first table')
  expect(replaced).not.toEqual([])
  expect(await scan.next()).toMatchObject({ done: false })
  await scan.return?.()
  await storage.close()
})

test('an iterator lives longer only if the previous one was slow to end', async () => {
  await writeBatch(level, ROWS)
  const timers: { ms: number; expire: () => void }[] = []
  const setTimer = (ms: number, expire: () => void) => {
    timers.push({ ms, expire })
    return () => undefined
  }
  let now = 0
  let expiryMs = 0
  const scan = new LevelScan(level, ALL_KEYS, setTimer, () => (now += expiryMs))
  await scan.read()
  for (expiryMs of [500, 60_000, 1]) {
    timers.at(-1)?.expire()
    await scan.read()
  }
  await scan.close()
  expect(timers.map(({ ms }) => ms)).toEqual([1000, 10_000, 30_000, 1000])
})
