/** Tests how a store detects lost rows: zeroed blocks in the LevelDB log, or an emptied engine. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { ClassicLevel } from 'classic-level'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { PREALLOCATION_INTERVAL_WRITES } from '../../../../src/features/kv/agent/leveldb/log-preallocator.ts'
import { openStorage } from '../../../../src/features/kv/agent/open-storage.ts'
import { LOG_BLOCK_BYTES } from '../../../../src/agent/disk/leveldb/log-check.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { ALL_ROWS, encodeRowKey } from '../../../../src/features/kv/core/row.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { encodeRowVersion } from '../../../../src/features/kv/core/version.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'
import { ALL_KEYS } from '../../../../src/base/storage.ts'
import { until } from '../../../harness/until.ts'
import { deleteLogFiles, readEntries, zeroLogSector } from './zeroed-log.ts'

let base = ''

beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'murmur-lost-'))
})

afterEach(() => {
  jest.restoreAllMocks()
  rmSync(base, { recursive: true })
})

const getLastBlockOffset = (length: number): number => length - (length % LOG_BLOCK_BYTES)

test.each([
  { name: 'the first block', lastRowBytes: 1000, getOffset: () => 0 },
  { name: 'the last block', lastRowBytes: 1000, getOffset: getLastBlockOffset },
  {
    name: 'the last write',
    lastRowBytes: 3 * LOG_BLOCK_BYTES,
    getOffset: (length: number) => getLastBlockOffset(length) - LOG_BLOCK_BYTES,
  },
])('zeros in $name of the log are reported as a loss', async ({ lastRowBytes, getOffset }) => {
  const storage = await LevelStorage.open(base)
  for (let i = 0; i < 50; i++)
    await storage.write([
      { key: Uint8Array.of(i), value: Buffer.alloc(i < 49 ? 1000 : lastRowBytes, 1) },
    ])
  await storage.close()
  zeroLogSector(base, getOffset)
  const onLoss = jest.fn(() => Promise.resolve())
  const reopened = await LevelStorage.open(base, { onLoss, allowsZeroedRecords: true })
  expect((await readEntries(reopened, ALL_KEYS)).length).toBeLessThan(50)
  await reopened.close()
  expect(onLoss).toHaveBeenCalledTimes(1)
})

test('a cached row that a reopen has lost is stored again when repair sends it', async () => {
  const storage = await LevelStorage.open(base, { onLoss: () => Promise.resolve() })
  const store = new VersionedStore(storage)
  const stamp = { millis: 1000, counter: 0, hostId: hostIdFor('n1') }
  const value = encodeRowVersion({ stamp, value: Uint8Array.of(1) })
  const row = { key: encodeRowKey('shop@2', Uint8Array.of(1)), value }
  await store.put(row)
  deleteLogFiles(base)
  jest.spyOn(ClassicLevel.prototype, 'batch').mockImplementationOnce(() => {
    throw new Error('IO error: Input/output error')
  })
  const other = { key: Uint8Array.of(1), value }
  await expect(storage.write([other])).rejects.toMatchObject({ kind: 'failed' })
  expect(await readEntries(storage, ALL_ROWS)).toEqual([])
  await store.put(row)
  const repaired = await readEntries(storage, ALL_ROWS)
  await storage.close()
  expect(repaired).toHaveLength(1)
})

test('an engine emptied at run time rejects reads and writes until it is restored', async () => {
  const engine = new MemoryStorage()
  const onError = jest.fn()
  const onRestored = jest.fn()
  const storage = await openStorage(
    { directory: base, reserve: 0, heard: onError, onEngineRestored: onRestored, rebuildSteps: [] },
    { name: './own.mjs', open: () => engine },
  )
  const row = { key: Uint8Array.of(0x30), value: Uint8Array.of(1) }
  await storage.write([row])
  const backup = await readEntries(engine, ALL_KEYS)
  const later = { key: Uint8Array.of(0x32), value: Uint8Array.of(2) }
  await storage.write([later])
  await engine.drop(ALL_KEYS)
  const emptyError = { kind: 'damaged', message: expect.stringContaining('now is empty') }
  await expect(readEntries(storage, ALL_ROWS)).rejects.toMatchObject(emptyError)
  await expect(storage.get(Uint8Array.of(0x31))).rejects.toMatchObject(emptyError)
  await expect(storage.write([row])).rejects.toMatchObject(emptyError)
  await storage.probe()
  expect(onError).toHaveBeenLastCalledWith(expect.objectContaining(emptyError))
  expect(await readEntries(engine, ALL_KEYS)).toEqual([])

  expect(onRestored).not.toHaveBeenCalled()
  await engine.write(backup)
  await storage.probe()
  expect(onError).toHaveBeenLastCalledWith(undefined)
  expect(await storage.get(row.key)).toEqual(row.value)
  // The backup lacks this row, so the cache must not return it.
  expect(storage.recent(later.key)).toBeUndefined()
  expect(onRestored).toHaveBeenCalledTimes(1)

  // The probe detects the loss without any scan or write.
  await engine.drop(ALL_KEYS)
  await until(async () => {
    await storage.probe()
    return onError.mock.lastCall?.[0] !== undefined
  })
  await storage.close()
})

test('empty batches to a store that preallocates its log are not reported as a loss', async () => {
  const onLoss = jest.fn(() => Promise.resolve())
  const options = { onLoss, mayPreallocateLog: () => true }
  const storage = await LevelStorage.open(base, options)
  for (let i = 0; i < PREALLOCATION_INTERVAL_WRITES; i++) await storage.write([])
  await storage.close()
  await (await LevelStorage.open(base, options)).close()
  expect(onLoss).not.toHaveBeenCalled()
})
