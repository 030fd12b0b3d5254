/**
 * Tests disks that fail one write and accept the next. Acknowledged data must survive a restart,
 * even if a released build appended after a partial record.
 */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { ClassicLevel } from 'classic-level'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { link, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { LevelStorage } from '../../../src/features/kv/agent/leveldb/level-storage.ts'
import { LevelWal } from '../../../src/features/kv/agent/leveldb/level-wal.ts'
import { openDataDirectory } from '../../../src/agent/disk/data-directory.ts'
import type { LevelDatabase } from '../../../src/agent/disk/leveldb/level-binding.ts'
import { StateDatabase } from '../../../src/agent/disk/state-database.ts'
import { StateStore } from '../../../src/agent/disk/state-store.ts'
import { bundleTestProgram } from '../../harness/bundled.ts'
import { awaitWithTimeout } from '../../harness/until.ts'
import type { writeOnFullDisk } from './full-disk.ts'
import { tornState, writeTornState } from './torn-state.ts'

const program = await bundleTestProgram('test/agent/disk/full-disk.ts')

let directory = ''

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-refused-'))
})

afterEach(async () => {
  jest.restoreAllMocks()
  await rm(directory, { recursive: true, force: true })
})

/** Writes one entry and returns whether it was stored. */
async function persist(
  store: StateStore,
  results: boolean[],
  key: string,
  size = 10,
): Promise<boolean> {
  store.persist(1, key, Buffer.alloc(size, key))
  await store.flush()
  return results.at(-1) ?? false
}

test('the state database loses only the failed writes when the disk is briefly full', async () => {
  const args: Parameters<typeof writeOnFullDisk> = [join(directory, 'full')]
  const code = `import { writeOnFullDisk } from '${program}'
    await writeOnFullDisk(...${JSON.stringify(args)})`
  const options = ['--input-type=module', '--eval', code]
  const child = spawn(process.execPath, options, { stdio: ['pipe', 'pipe', 'inherit'] })
  const exited = once(child, 'exit')
  const [output] = await awaitWithTimeout<unknown[]>(once(child.stdout, 'data'), 'what was stored')
  expect(JSON.parse(String(output))).toEqual(['before', 'after', 'later'])
  await expectLockedLogUntouched(join(directory, 'full/LOCK'))
  child.stdin.end()
  await awaitWithTimeout(exited, 'the end of the writer')
  const { database, stored } = await StateDatabase.open(join(directory, 'full'))
  await database.close()
  expect([...stored.keys()]).toEqual(['after', 'before', 'later'])
})

/** Checks that a torn log is not repaired while another process holds the database lock. */
async function expectLockedLogUntouched(lock: string): Promise<void> {
  const torn = join(directory, 'torn')
  await writeTornState(torn)
  await rm(join(torn, 'state/LOCK'))
  await link(lock, join(torn, 'state/LOCK'))
  const log = await readFile(join(torn, 'state/000003.log'))
  const opening = openDataDirectory(torn, tornState.cluster)
  await expect(opening).rejects.toMatchObject({ code: 'data.locked' })
  expect((await readFile(join(torn, 'state/000003.log'))).equals(log)).toBe(true)
}

/** Makes the next batch report failure although it reaches the disk. */
function failNextWriteAfterPersisting(): void {
  const createBatch = Reflect.get(ClassicLevel.prototype, 'batch') as () => ReturnType<
    LevelDatabase['batch']
  >
  const createFailingBatch = function (this: LevelDatabase): ReturnType<LevelDatabase['batch']> {
    const batch = Reflect.apply(createBatch, this, [])
    const write = batch.write.bind(batch)
    batch.write = async () => {
      await write({ sync: true })
      throw new Error('IO error: the disk failed')
    }
    return batch
  }
  jest.spyOn(ClassicLevel.prototype, 'batch').mockImplementationOnce(createFailingBatch as never)
}

test('the state database stays valid if a write that reported failure reached the disk', async () => {
  const { database } = await StateDatabase.open(directory)
  const results: boolean[] = []
  const store = new StateStore(database, (_, ok) => results.push(ok))
  failNextWriteAfterPersisting()
  expect(await persist(store, results, 'refused')).toBe(false)
  expect(await persist(store, results, 'after')).toBe(true)
  await store.close()
  const { database: reopened, stored } = await StateDatabase.open(directory)
  await reopened.close()
  expect(stored.has('after')).toBe(true)
})

test('the write-ahead log drops a failed append and keeps later ones', async () => {
  const wal = await LevelWal.open(directory)
  failNextWriteAfterPersisting()
  await expect(wal.append([1, 2, 3].map((n) => Uint8Array.of(n)))).rejects.toThrow(/disk failed/)
  expect(await wal.append([Uint8Array.of(9)])).toBe(0)
  await wal.close()
  const reopened = await LevelWal.open(directory)
  const records: number[][] = []
  for await (const { record } of reopened.read(0)) records.push([...record])
  await reopened.close()
  expect(records).toEqual([[9]])
})

/**
 * Makes the sync of the next batch fail. The batch is in LevelDB's log and appears when the
 * database is reopened.
 */
function failNextSync(errorText = 'Input/output error'): void {
  const createBatch = Reflect.get(ClassicLevel.prototype, 'batch') as () => ReturnType<
    LevelDatabase['batch']
  >
  const createUnsyncedBatch = function (this: LevelDatabase): ReturnType<LevelDatabase['batch']> {
    const batch = Reflect.apply(createBatch, this, [])
    const write = batch.write.bind(batch)
    const close = this.close.bind(this)
    this.close = async () => {
      await write({ sync: true })
      await close()
    }
    batch.write = () => Promise.reject(new Error(`IO error: 000003.log: ${errorText}`))
    return batch
  }
  jest.spyOn(ClassicLevel.prototype, 'batch').mockImplementationOnce(createUnsyncedBatch as never)
}

test('a row whose sync failed is visible immediately or never', async () => {
  const storage = await LevelStorage.open(directory)
  const failedKey = Buffer.from('refused')
  const nextKey = Buffer.from('next')
  failNextSync()
  await expect(storage.write([{ key: failedKey, value: failedKey }])).rejects.toThrow(
    /output error/,
  )
  const valueAfterFailure = await storage.get(failedKey)
  await storage.write([{ key: nextKey, value: nextKey }])
  const keys: string[] = []
  for await (const batch of storage.scan({ from: new Uint8Array(), to: null }))
    keys.push(...batch.map(({ key }) => Buffer.from(key).toString()))
  await storage.close()
  expect(keys).toEqual(valueAfterFailure === undefined ? ['next'] : ['next', 'refused'])
})

test('rows stay readable while the disk is too full to reopen the store', async () => {
  let freeBytes = 1e9
  const storage = await LevelStorage.open(directory, { free: () => Promise.resolve(freeBytes) })
  const key = Buffer.from('key')
  await storage.write([{ key, value: key }])
  freeBytes = 0
  const errorText = 'No space left on device'
  failNextSync(errorText)
  const opening = jest.spyOn(ClassicLevel.prototype, 'open').mockRejectedValue(new Error(errorText))
  for (let i = 0; i < 2; i++) {
    await expect(storage.write([{ key, value: null }])).rejects.toMatchObject({ kind: 'full' })
    expect(await storage.get(key)).toEqual(new Uint8Array(key))
  }
  opening.mockRestore()
  await storage.close()
})

test('a state log that da68b56 continued after a partial record opens with all its data', async () => {
  await writeTornState(directory)
  const output: unknown[] = []
  const opened = await openDataDirectory(directory, tornState.cluster, (text) => output.push(text))
  await opened.database.close()
  expect(opened.restored?.hostId).toBe(tornState.hostId)
  expect(opened.restoredRing).toMatchObject({
    hasStaleDisk: false,
    record: { record: { epoch: 1 } },
  })
  // The disk rejected two of the four change requests. The last write, made when space was free
  // again, contains all four.
  expect(opened.restoredRing.requests).toHaveLength(4)
  expect(output).toEqual([expect.stringContaining('state/000003.log')])
  const reopened = await openDataDirectory(directory, tornState.cluster, (text) =>
    output.push(text),
  )
  await reopened.database.close()
  expect(output).toHaveLength(1)
})

test('a corrupt acknowledged record is reported, never skipped', async () => {
  const { database } = await StateDatabase.open(join(directory, 'state'))
  const store = new StateStore(database, () => undefined)
  for (const key of ['a', 'b', 'c', 'd']) await persist(store, [], key, 100)
  await store.close()
  const log = join(directory, 'state/000003.log')
  const original = await readFile(log)
  for (let offset = 0; offset < original.length; offset += 83) {
    const changed = Buffer.from(original)
    changed.writeUInt8(changed.readUInt8(offset) ^ 0x10, offset)
    await writeFile(log, changed)
    const opening = openDataDirectory(directory, 'blue')
    await expect(opening).rejects.toMatchObject({ code: 'data.damaged' })
    expect((await readFile(log)).equals(changed)).toBe(true)
  }
})
