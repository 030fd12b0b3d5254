/** Tests scans of the row store beside writes, on a real LevelDB. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { ClassicLevel } from 'classic-level'
import { randomBytes } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { cp, mkdtemp, readdir, readFile, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { LevelDatabase } from '../../../../src/agent/disk/leveldb/level-binding.ts'
import { deferred } from '../../../../src/agent/system/deferred.ts'
import { ManifestGrowth } from '../../../../src/features/kv/agent/leveldb/manifest-growth.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { createRows } from '../core/memory-fixtures.ts'
import { ALL_KEYS, CorruptRowError, type Entry, type Span } from '../../../../src/base/storage.ts'
import { OVERWRITTEN_ROWS_PREFIX } from '../../../../src/features/kv/agent/leveldb/overwritten-rows.ts'
import { MAX_UNSAVED_KEYS } from '../../../../src/features/kv/agent/leveldb/level-scan.ts'
import {
  LevelStorage,
  type LevelStorageOptions,
} from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { openStorage } from '../../../../src/features/kv/agent/open-storage.ts'
import { until } from '../../../harness/until.ts'
import { mustExist } from './must-exist.ts'

/** A scan reads these in several parts, and cannot keep the former values of all in memory. */
const ROWS = Array.from({ length: 60 }, (_, i) => ({
  key: Uint8Array.of(i),
  value: randomBytes(100_000),
}))
const BULK_DELETES = Array.from({ length: MAX_UNSAVED_KEYS }, (_, i) => ({
  key: Uint8Array.of(59, i >> 8, i),
  value: null,
}))
const END = Uint8Array.of(0xff)
const MIB = 1024 * 1024
/** No scan yields just because the machine is slow. */
const OPTIONS = { reserve: 0, maxHoldMs: Infinity }

let base = ''
let directory = ''
let storage: LevelStorage
let warnings: unknown[] = []

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-scan-'))
  directory = join(base, 'rows')
  storage = await LevelStorage.open(directory, OPTIONS)
  warnings = []
  jest.spyOn(process, 'emitWarning').mockImplementation((_, options) => void warnings.push(options))
})

afterEach(async () => {
  jest.restoreAllMocks()
  await storage.close()
  await rm(base, { recursive: true, force: true })
})

async function reopen(options: LevelStorageOptions): Promise<void> {
  await storage.close()
  storage = await LevelStorage.open(directory, { ...OPTIONS, ...options })
}

async function reopenAsAgent(): Promise<void> {
  await storage.close()
  const options = { directory, reserve: 0, rebuildSteps: [], heard: () => undefined }
  storage = (await openStorage(options)) as LevelStorage
}

/** Runs `before` ahead of each lookup in a temporary database. */
function interceptTemporaryLookups(before: () => Promise<unknown>): void {
  const getMany = Reflect.get(ClassicLevel.prototype, 'getMany') as (...args: unknown[]) => never
  jest.spyOn(ClassicLevel.prototype, 'getMany').mockImplementation(async function (
    this: LevelDatabase,
    keys,
    options,
  ) {
    if (this.location !== directory) await before()
    return getMany.call(this, keys, options)
  })
}

/** Stalls the copying of overwritten rows to the disk, until the returned function is called. */
function stallCopying(): () => void {
  const mayCopy = deferred<undefined>()
  interceptTemporaryLookups(() => mayCopy.promise)
  return () => mayCopy.resolve(undefined)
}

const deleteRows = (from: number, to?: number): Promise<void> =>
  storage.write(ROWS.slice(from, to).map(({ key }) => ({ key, value: null })))

async function listTables(): Promise<string[]> {
  return (await readdir(directory)).filter((name) => name.endsWith('.ldb')).sort()
}

async function listTemporaryFolders(store = directory): Promise<string[]> {
  return (await readdir(store)).filter((name) => name.startsWith(OVERWRITTEN_ROWS_PREFIX))
}

/** Whether a scan has created its database. The folder alone can appear before `mkdtemp` returns. */
async function hasTemporaryDatabase(): Promise<boolean> {
  return (await listTemporaryFolders()).some((name) => existsSync(join(directory, name, 'CURRENT')))
}

const summarize = ({ key, value }: Entry) => [...key, value.length]

/** @param afterFirstBatch runs while the scan pauses */
async function scanRows(span: Span, afterFirstBatch?: () => Promise<void>): Promise<number[][]> {
  const rows: Entry[] = []
  for await (const batch of storage.scan(span)) {
    if (rows.length === 0) await afterFirstBatch?.()
    rows.push(...batch)
  }
  return rows.map(summarize)
}

/** Returns a paused scan whose overwritten rows are on the disk. */
async function pauseScanAndDropRows(): Promise<AsyncIterator<readonly Entry[]>> {
  await storage.write(ROWS)
  const scan = storage.scan(ALL_KEYS)[Symbol.asyncIterator]()
  await scan.next()
  await storage.drop(ALL_KEYS)
  await storage.compact(ALL_KEYS.from, END)
  return scan
}

test('a scan returns each row of its span once', async () => {
  await storage.write(ROWS)
  const span = { from: Uint8Array.of(1), to: Uint8Array.of(49) }
  expect(await scanRows(ALL_KEYS)).toEqual(ROWS.map(summarize))
  expect(await scanRows(span)).toEqual(ROWS.slice(1, 49).map(summarize))
})

test.each([1, 50])(
  'a scan returns the rows as they were at its start, if %i of them are overwritten twice',
  async (count) => {
    await storage.write(ROWS)
    const rows = await scanRows(ALL_KEYS, async () => {
      for (const value of [Uint8Array.of(1), Uint8Array.of(1, 2)])
        await storage.write([
          ...ROWS.slice(-count - 2, -2).map(({ key }) => ({ key, value })),
          { key: Uint8Array.of(58, 0), value },
          { key: Uint8Array.of(59), value: null },
        ])
    })
    expect(rows).toEqual(ROWS.map(summarize))
  },
)

test('a scan that starts during a write neither waits for it nor sees a part of it', async () => {
  await storage.write(ROWS)
  const isStalled = deferred<undefined>()
  const mayWrite = deferred<undefined>()
  const createBatch = Reflect.get(ClassicLevel.prototype, 'batch') as () => unknown
  jest.spyOn(ClassicLevel.prototype, 'batch').mockImplementationOnce(function (this: unknown) {
    const batch = createBatch.call(this) as ReturnType<LevelDatabase['batch']>
    const write = batch.write.bind(batch)
    batch.write = () => {
      isStalled.resolve(undefined)
      return mayWrite.promise.then(() => write({ sync: true }))
    }
    return batch as never
  })
  const { key, value } = mustExist(ROWS.at(-1))
  const moved = storage.write([
    { key: Uint8Array.of(0, 0), value },
    { key, value: null },
  ])
  await isStalled.promise
  const rows = await scanRows(ALL_KEYS, () => {
    mayWrite.resolve(undefined)
    return moved
  })
  expect(rows).toEqual(ROWS.map(summarize))
})

test('a scan is not affected if a writer reuses the buffer of a key after its write', async () => {
  await storage.write(ROWS)
  const rows = await scanRows(ALL_KEYS, async () => {
    const key = new Uint8Array(1)
    for (const i of [57, 58, 59]) await storage.write([{ key: key.fill(i), value: null }])
    key.fill(0)
  })
  expect(rows).toEqual(ROWS.map(summarize))
})

test('writes do not outrun the saving of overwritten rows, for all of which a flush would wait', async () => {
  await storage.write(ROWS)
  let unsavedKeys = 0
  const getMany = Reflect.get(ClassicLevel.prototype, 'getMany') as (...args: unknown[]) => never
  jest.spyOn(ClassicLevel.prototype, 'getMany').mockImplementation(async function (
    this: LevelDatabase,
    keys,
    options,
  ) {
    await sleep(1)
    if (this.location === directory) unsavedKeys -= keys.length
    return getMany.call(this, keys, options)
  })
  await scanRows(ALL_KEYS, async () => {
    for (let i = 0; i < 4; i++) {
      unsavedKeys += BULK_DELETES.length
      await storage.write(BULK_DELETES)
      expect(unsavedKeys).toBeLessThanOrEqual(MAX_UNSAVED_KEYS + BULK_DELETES.length)
    }
  })
})

test('the overwritten rows of a scan count as used space until it is closed', async () => {
  const scan = await pauseScanAndDropRows()
  expect(await storage.size()).toBeGreaterThan(2_000_000)
  await scan.return?.()
  await storage.compact(END, END)
  expect(await storage.size()).toBeLessThan(100_000)
})

test('the overwritten rows of a scan are deleted by a close, and by the first open after a crash', async () => {
  const scan = await pauseScanAndDropRows()
  const [folder = ''] = await listTemporaryFolders()
  const crashed = join(base, 'crashed')
  await cp(join(directory, folder, 'CURRENT'), join(crashed, folder, 'CURRENT'))
  await (await LevelStorage.open(crashed)).close()
  await storage.close()
  expect([await listTemporaryFolders(), await listTemporaryFolders(crashed)]).toEqual([[], []])
  await scan.return?.()
})

test.each([
  {
    waiter: 'a write behind many unsaved keys',
    write: () => storage.write(BULK_DELETES).then(() => storage.write(BULK_DELETES)),
  },
  {
    waiter: 'a write to a full buffer',
    write: async () => {
      for (let i = 0; i < 3; i++) await storage.write([{ key: END, value: randomBytes(MIB) }])
      await storage.write([{ key: END, value: null }])
    },
    writeBuffer: MIB,
  },
  { waiter: 'a compaction', write: () => storage.compact(END, END) },
])(
  'a scan yields with one warning if its stalled copying holds up $waiter',
  async ({ write, writeBuffer = 16 * MIB }) => {
    await reopen({ maxHoldMs: 10, writeBuffer })
    await storage.write(ROWS)
    const resumeCopying = stallCopying()
    const scan = storage.scan(ALL_KEYS)[Symbol.asyncIterator]()
    const readBatch = async () => (await scan.next()).value as readonly Entry[]
    const rows = [...(await readBatch())]
    await deleteRows(30)
    await write()
    while (rows.length < 30) rows.push(...(await readBatch()))
    resumeCopying()
    expect(await scan.next()).toMatchObject({ done: true })
    expect(rows.map(summarize)).toEqual(ROWS.slice(0, 30).map(summarize))
    expect([warnings, await listTemporaryFolders()]).toMatchObject([[{ code: 'scan.yielded' }], []])
  },
)

test('a scan does not yield to slow copying for which no write waits', async () => {
  await reopen({ maxHoldMs: 1, writeBuffer: 64 * MIB })
  await storage.write(ROWS)
  interceptTemporaryLookups(() => sleep(20))
  const rows = await scanRows(ALL_KEYS, () => deleteRows(30).then(() => deleteRows(20)))
  expect([rows, warnings]).toEqual([ROWS.map(summarize), []])
})

test('a scan yields if its copying fails, and the write succeeds', async () => {
  await storage.write(ROWS)
  interceptTemporaryLookups(() => Promise.reject(new Error('EIO')))
  expect(await scanRows(ALL_KEYS, () => deleteRows(30))).toEqual(ROWS.slice(0, 30).map(summarize))
  expect([warnings.length, await listTemporaryFolders()]).toEqual([1, []])
})

test.each([
  { cause: 'its own copying', write: () => deleteRows(5, 48), remaining: 5 },
  {
    cause: 'writes that it need not copy',
    write: () => storage.write(ROWS.map(({ value }) => ({ key: Uint8Array.of(0), value }))),
    remaining: 48,
  },
])(
  'a paused scan frees its space before $cause can reach the reserve of the disk',
  async ({ write, remaining }) => {
    const reserve = 256 * MIB
    let freeBytes = 2 * reserve
    await reopen({ reserve, free: () => Promise.resolve(freeBytes) })
    await storage.write(ROWS)
    const rows = await scanRows(ALL_KEYS, async () => {
      await deleteRows(48)
      await until(hasTemporaryDatabase, 'the database of overwritten rows')
      freeBytes = reserve + MIB
      await write()
      await until(async () => (await listTemporaryFolders()).length === 0, 'their deletion')
    })
    expect([rows, warnings.length]).toEqual([ROWS.slice(0, remaining).map(summarize), 1])
  },
)

test("an agent's scan copies nothing, and returns the current rows", async () => {
  await reopenAsAgent()
  await storage.write(ROWS)
  const rows = await scanRows(ALL_KEYS, async () => {
    await deleteRows(30)
    // A flush waits for all copying.
    await storage.compact(END, END)
    expect(await listTemporaryFolders()).toEqual([])
  })
  expect([rows, warnings]).toEqual([ROWS.slice(0, 30).map(summarize), []])
})

test.each([
  { kind: "an agent's scan", start: () => storage.scan(ALL_KEYS) },
  { kind: "a backup's scan", start: () => storage.scanAsOfStart(ALL_KEYS, () => undefined) },
])('$kind postpones a reopen until it is abandoned, and fails after a close', async ({ start }) => {
  await reopenAsAgent()
  await storage.write(ROWS)
  jest.spyOn(ManifestGrowth.prototype, 'isReopenDue').mockResolvedValue(true)
  const readManifestName = () => readFile(join(directory, 'CURRENT'), 'utf8')
  const manifest = await readManifestName()
  const abandoned = start()[Symbol.asyncIterator]()
  await abandoned.next()
  await storage.probe()
  expect(await readManifestName()).toBe(manifest)
  await abandoned.return?.()
  await storage.probe()
  expect(await readManifestName()).not.toBe(manifest)

  const scan = start()[Symbol.asyncIterator]()
  await scan.next()
  await storage.close()
  const readRest = async () => {
    while ((await scan.next()).done !== true);
  }
  await expect(readRest()).rejects.toMatchObject({ kind: 'closed' })
})

test.each([0, 1, 2])('a scan fails if table %i is unreadable', async (index) => {
  for (const from of [0, 20, 40]) {
    await storage.write(ROWS.slice(from, from + 20))
    await storage.compact(END, END)
  }
  const largeTables = (await listTables()).filter(
    (name) => statSync(join(directory, name)).size > 1e6,
  )
  // LevelDB keeps the tables that it has written open.
  await reopen({})
  await rename(join(directory, largeTables[index] ?? ''), join(directory, 'moved'))
  await expect(scanRows(ALL_KEYS)).rejects.toMatchObject({ cause: { code: 'LEVEL_IO_ERROR' } })
})

test('a paused scan does not keep the tables that compaction has replaced', async () => {
  await reopen({ writeBuffer: 65_536 })
  for (const rows of [ROWS.slice(0, 12), [...ROWS.slice(0, 1), ...ROWS.slice(11, 12)]]) {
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
})

test("a backup's scan keeps the rows from before its first read, also after a corrupt one", async () => {
  await storage.write(ROWS)
  await storage.close()
  const level = new ClassicLevel<Uint8Array, Uint8Array>(directory, {
    keyEncoding: 'view',
    valueEncoding: 'view',
  })
  await level.put(Uint8Array.of(1), randomBytes(100))
  await level.close()
  storage = await LevelStorage.open(directory, OPTIONS)
  const scan = await storage.openPointInTimeScan(ALL_KEYS, (reason) => warnings.push(reason))
  await deleteRows(0)
  const found: unknown[] = []
  for await (const batch of scan.batches)
    found.push(...(batch instanceof CorruptRowError ? [batch.kind] : batch.map(summarize)))
  await scan.close()
  expect([found, warnings]).toEqual([
    ROWS.map((row, i) => (i === 1 ? 'damaged' : summarize(row))),
    [],
  ])
  expect([storage.awaitFormerValues(), await listTemporaryFolders()]).toEqual([undefined, []])
})

test("streamed rows wait for a backup's copying instead of making it yield, and never for its reader", async () => {
  await reopen({ maxHoldMs: 0, writeBuffer: 64 * MIB })
  const store = new VersionedStore(storage)
  const rows = createRows(4 * MAX_UNSAVED_KEYS, 1).sort((a, b) => Buffer.compare(a.key, b.key))
  const scan = await storage.openPointInTimeScan(ALL_ROWS, (reason) => warnings.push(reason))
  const halves = [rows.slice(0, rows.length / 2), rows.slice(rows.length / 2)]
  await Promise.all(halves.map((half) => store.mergeSorted(half)))
  await store.probeDisk()
  const found: unknown[] = []
  for await (const batch of scan.batches) found.push(batch)
  await scan.close()
  expect([found, warnings, (await storage.digest(ALL_ROWS)).entries]).toEqual([[], [], rows.length])
})
