/**
 * Tests the LevelDB store and write-ahead log on a real directory: their contracts, kill -9,
 * corruption, locking and a full disk.
 */
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { LevelWal } from '../../../../src/features/kv/agent/leveldb/level-wal.ts'
import type { ContractFixtureFactory } from '../../../../src/features/kv/core/contract/case.ts'
import { checkBatches } from '../../../../src/features/kv/core/contract/engine-contract.ts'
import { storageContract } from '../../../../src/features/kv/core/contract/storage-contract.ts'
import { walContract } from '../../../../src/features/kv/core/contract/wal-contract.ts'
import { MAX_SCAN_BATCH_BYTES, StorageError } from '../../../../src/base/storage.ts'
import type { Change, Storage } from '../../../../src/base/storage.ts'
import type { Wal } from '../../../../src/features/kv/core/wal.ts'
import { bundleTestProgram } from '../../../harness/bundled.ts'
import { awaitWithTimeout, until } from '../../../harness/until.ts'
import type { writeBatches } from './write-batches.ts'

const SEED = 20261126

let directory = ''

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-level-'))
})

afterEach(() => rm(directory, { recursive: true, force: true }))

function contractFactory<Subject extends { close(): Promise<void> }>(
  open: (directory: string) => Promise<Subject>,
): ContractFixtureFactory<Subject> {
  return async () => {
    let subject = await open(directory)
    return {
      subject,
      reopen: async () => {
        await subject.close()
        subject = await open(directory)
        return subject
      },
      end: () => subject.close(),
    }
  }
}

describe('LevelStorage', () => {
  const createFixture = contractFactory<Storage>((path) => LevelStorage.open(path))
  for (const { name, run } of storageContract(createFixture, SEED)) test(name, run)

  test('a scan does not see concurrent writes', async () => {
    const fixture = await createFixture()
    const { subject } = fixture
    const large = ['a', 'b', 'c'].map((name) => createChange(name, MAX_SCAN_BATCH_BYTES))
    await subject.write(large)
    const keys: string[] = []
    for await (const batch of subject.scan({ from: new Uint8Array(), to: null })) {
      await subject.write([{ key: Buffer.from('b'), value: null }, createChange('d')])
      keys.push(...batch.map(({ key }) => Buffer.from(key).toString()))
    }
    expect(keys).toEqual(['a', 'b', 'c'])
    await fixture.end()
  })
})

describe('LevelWal', () => {
  const createFixture = contractFactory<Wal>((path) => LevelWal.open(path))
  for (const { name, run } of walContract(createFixture, SEED)) test(name, run)

  test('a reader sees no gaps while the whole log is trimmed', async () => {
    const wal = await LevelWal.open(directory)
    await wal.append(Array.from({ length: 600 }, () => Uint8Array.of(1)))
    let read = 0
    for await (const { position } of wal.read(0)) {
      expect(position).toBe(read++)
      if (read === 1) await wal.trim(600)
    }
    expect(read).toBeLessThan(600)
    await wal.close()
  })

  test('the contract tolerates a closed log that rejects an append later than a trim', async () => {
    const slow = contractFactory<Wal>(async (path) => {
      const wal = await LevelWal.open(path)
      const append = wal.append.bind(wal)
      wal.append = (records) => append(records).finally(() => setImmediate())
      return wal
    })
    const closed = walContract(slow).filter(({ name }) => name.startsWith('rejects calls after'))
    expect(closed).toHaveLength(1)
    for (const { run } of closed) await run()
  })
})

const createValue = (size: number): Uint8Array => new Uint8Array(size).fill(7)
const createChange = (key: string, size = 1000): Change => ({
  key: Buffer.from(key),
  value: createValue(size),
})

async function expectStorageError(promise: Promise<unknown>): Promise<StorageError> {
  const error: unknown = await promise.then(
    () => undefined,
    (thrown: unknown) => thrown,
  )
  if (!(error instanceof StorageError))
    throw new Error(`expected a StorageError, got: ${String(error)}`)
  expect(error.next).not.toBe('')
  return error
}

test('opening a store twice reports that it is locked', async () => {
  const storage = await LevelStorage.open(directory)
  const error = await expectStorageError(LevelStorage.open(directory))
  expect(error.kind).toBe('locked')
  expect(error.message).toContain(directory)
  await storage.close()
})

test.each([
  { name: 'a flipped bit in the log', fileName: '.log', damage: 'change' },
  { name: 'a missing CURRENT file', fileName: 'CURRENT', damage: 'remove' },
  { name: 'a missing manifest', fileName: 'MANIFEST', damage: 'remove' },
] as const)(
  '$name is reported as corruption, and nothing is overwritten',
  async ({ fileName, damage }) => {
    const storage = await LevelStorage.open(directory)
    for (let i = 0; i < 20; i++) await storage.write([createChange(`key ${i}`)])
    await storage.close()
    const file = await findFile(fileName)
    if (damage === 'remove') await rm(file)
    else {
      const bytes = await readFile(file)
      bytes.writeUInt8(bytes.readUInt8(5000) ^ 1, 5000)
      await writeFile(file, bytes)
    }
    const error = await expectStorageError(LevelStorage.open(directory))
    expect([error.kind, error.next]).toEqual([
      'damaged',
      expect.stringContaining('replace this node'),
    ])
    if (damage === 'change') expect(await findFile(fileName)).toBe(file)
  },
)

async function findFile(name: string): Promise<string> {
  const found = (await readdir(directory)).find((each) => each.includes(name))
  if (found === undefined) throw new Error(`no file ${name}`)
  return join(directory, found)
}

test('a log with a missing record reports its position', async () => {
  const wal = await LevelWal.open(directory)
  await wal.append(Array.from({ length: 10 }, (_, i) => Uint8Array.of(i)))
  await wal.close()
  const key = (position: number): Buffer => Buffer.from([0, 0, 0, 0, 0, 0, 0, position])
  const storage = await LevelStorage.open(directory)
  const fourth = await storage.get(key(4))
  await storage.write([{ key: key(4), value: null }])
  await storage.close()
  const lost = await LevelWal.open(directory)
  const error = await expectStorageError(readPositions(lost))
  expect([error.kind, error.message]).toEqual(['damaged', expect.stringContaining('record 4')])
  await lost.close()
  const reopened = await LevelStorage.open(directory)
  await reopened.write([
    { key: key(4), value: fourth ?? null },
    { key: key(9), value: null },
  ])
  await reopened.close()
  const truncatedError = await expectStorageError(LevelWal.open(directory))
  expect(truncatedError.message).toMatch(/\b10\b.* 9\b/)
})

async function readPositions(wal: Wal): Promise<number[]> {
  const positions: number[] = []
  for await (const { position } of wal.read(0)) positions.push(position)
  return positions
}

test('a store low on disk space rejects writes, serves reads, and recovers when space is freed', async () => {
  let free = 1e9
  const options = { reserve: 1e6, free: () => Promise.resolve(free) }
  const storage = await LevelStorage.open(directory, options)
  await storage.write([createChange('before')])
  free = 1000
  let error: StorageError | undefined
  for (let i = 0; i < 20 && error === undefined; i++)
    error = await storage.write([createChange(`more ${i}`, 500_000)]).then(
      () => undefined,
      (thrown: unknown) => (thrown instanceof StorageError ? thrown : undefined),
    )
  expect(error?.kind).toBe('full')
  expect((await storage.get(Buffer.from('before')))?.length).toBe(1000)
  free = 1e9
  await storage.write([createChange('after')])
  await storage.close()
})

const program = await bundleTestProgram('test/features/kv/agent/write-batches.ts')

function spawnWriter(limit = ''): ChildProcess {
  const args: Parameters<typeof writeBatches> = [directory]
  const invocation = `await writeBatches(...${JSON.stringify(args)})`
  const code = `import { writeBatches } from '${program}'\n${invocation}`
  const call = `exec "$0" --input-type=module --eval "$1"`
  return spawn('sh', ['-c', `${limit}${call}`, process.execPath, code])
}

/** Captures the child's output. Drops the last line, which a kill may have truncated. */
function captureLines(child: ChildProcess): () => string[] {
  let output = ''
  child.stdout?.on('data', (chunk: Buffer) => (output += chunk.toString()))
  return () => output.split('\n').slice(0, -1)
}

/** Returns the number of the last batch that the child reported as durable. */
function lastAcknowledgedBatch(lines: readonly string[]): number {
  return Number(lines.filter((line) => line !== 'full').at(-1) ?? 0)
}

test('no batch is torn or lost by kill -9 at any moment', async () => {
  for (const count of [1, 4, 17, 60]) {
    const child = spawnWriter()
    const lines = captureLines(child)
    const exited = once(child, 'exit')
    await until(() => lines().length >= count || child.exitCode !== null, `${count} batches`)
    child.kill('SIGKILL')
    await exited
    expect(lastAcknowledgedBatch(lines())).toBeGreaterThan(0)
    const storage = await LevelStorage.open(directory)
    await checkBatches(storage, lastAcknowledgedBatch(lines()))
    await storage.close()
    await rm(directory, { recursive: true })
  }
})

test('a disk that fills up during a batch is reported, and acknowledged batches survive', async () => {
  // Limits files to 256 blocks of 512 bytes, which acts like a full disk and leaves half a batch in
  // the log. The child hits the limit three times and keeps writing in between.
  const child = spawnWriter(`trap '' XFSZ; ulimit -f 256; `)
  const lines = captureLines(child)
  let stderr = ''
  child.stderr?.on('data', (chunk: Buffer) => (stderr += chunk.toString()))
  await awaitWithTimeout(once(child, 'exit'), 'the third full-disk error')
  expect(stderr).toBe('')
  const first = lastAcknowledgedBatch(lines().slice(0, lines().indexOf('full')))
  const acknowledged = lastAcknowledgedBatch(lines())
  expect(first).toBeGreaterThan(0)
  expect(acknowledged).toBeGreaterThan(first)
  const storage = await LevelStorage.open(directory)
  await checkBatches(storage, acknowledged)
  await storage.close()
})

test('an empty value round-trips regardless of its backing buffer', async () => {
  const storage = await LevelStorage.open(directory)
  const key = Buffer.from('k')
  for (const value of [new Uint8Array(), new Uint8Array(new ArrayBuffer(0))]) {
    await storage.write([{ key, value }])
    expect(await storage.get(key)).toHaveLength(0)
  }
  await storage.close()
})
