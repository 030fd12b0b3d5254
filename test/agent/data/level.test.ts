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
import { LevelStorage } from '../../../src/agent/data/level-storage.js'
import { LevelWal } from '../../../src/agent/data/level-wal.js'
import type { Make } from '../../../src/rows/contract/case.js'
import { checkBatches } from '../../../src/rows/contract/engine-contract.js'
import { storageContract } from '../../../src/rows/contract/storage-contract.js'
import { walContract } from '../../../src/rows/contract/wal-contract.js'
import { SCAN_BYTES, StorageError } from '../../../src/rows/storage.js'
import type { Change, Storage } from '../../../src/rows/storage.js'
import type { Wal } from '../../../src/rows/wal.js'
import { bundled } from '../../bundled.js'
import { coming, until } from '../../until.js'
import type { writeBatches } from './write-batches.js'

const SEED = 20261126

let directory = ''

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-level-'))
})

afterEach(() => rm(directory, { recursive: true, force: true }))

function inDirectory<Subject extends { close(): Promise<void> }>(
  open: (directory: string) => Promise<Subject>,
): Make<Subject> {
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
  const make = inDirectory<Storage>((place) => LevelStorage.open(place))
  for (const { name, run } of storageContract(make, SEED)) test(name, run)

  test('a scan does not see concurrent writes', async () => {
    const trial = await make()
    const { subject } = trial
    const large = ['a', 'b', 'c'].map((name) => change(name, SCAN_BYTES))
    await subject.write(large)
    const seen: string[] = []
    for await (const batch of subject.scan({ from: new Uint8Array(), to: null })) {
      await subject.write([{ key: Buffer.from('b'), value: null }, change('d')])
      seen.push(...batch.map(({ key }) => Buffer.from(key).toString()))
    }
    expect(seen).toEqual(['a', 'b', 'c'])
    await trial.end()
  })
})

describe('LevelWal', () => {
  const make = inDirectory<Wal>((place) => LevelWal.open(place))
  for (const { name, run } of walContract(make, SEED)) test(name, run)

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
    const slow = inDirectory<Wal>(async (place) => {
      const wal = await LevelWal.open(place)
      const append = wal.append.bind(wal)
      wal.append = (records) => append(records).finally(() => setImmediate())
      return wal
    })
    const closed = walContract(slow).filter(({ name }) => name.startsWith('rejects calls after'))
    expect(closed).toHaveLength(1)
    for (const { run } of closed) await run()
  })
})

const value = (size: number): Uint8Array => new Uint8Array(size).fill(7)
const change = (key: string, size = 1000): Change => ({ key: Buffer.from(key), value: value(size) })

async function troubleOf(promise: Promise<unknown>): Promise<StorageError> {
  const error: unknown = await promise.then(
    () => undefined,
    (thrown: unknown) => thrown,
  )
  if (!(error instanceof StorageError)) throw new Error(`no trouble: ${String(error)}`)
  expect(error.next).not.toBe('')
  return error
}

test('opening a store twice reports that it is locked', async () => {
  const storage = await LevelStorage.open(directory)
  const error = await troubleOf(LevelStorage.open(directory))
  expect(error.trouble).toBe('locked')
  expect(error.message).toContain(directory)
  await storage.close()
})

test.each([
  ['a byte of the log that was changed', '.log', 'change'],
  ['a CURRENT that is gone', 'CURRENT', 'remove'],
  ['a manifest that is gone', 'MANIFEST', 'remove'],
] as const)('%s is reported as corruption, and nothing is overwritten', async (_, name, how) => {
  const storage = await LevelStorage.open(directory)
  for (let i = 0; i < 20; i++) await storage.write([change(`key ${i}`)])
  await storage.close()
  const file = await fileCalled(name)
  if (how === 'remove') await rm(file)
  else {
    const bytes = await readFile(file)
    bytes.writeUInt8(bytes.readUInt8(5000) ^ 1, 5000)
    await writeFile(file, bytes)
  }
  const error = await troubleOf(LevelStorage.open(directory))
  expect([error.trouble, error.next]).toEqual([
    'damaged',
    expect.stringContaining('replace this node'),
  ])
  if (how === 'change') expect(await fileCalled(name)).toBe(file)
})

async function fileCalled(name: string): Promise<string> {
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
  const error = await troubleOf(positionsIn(lost))
  expect([error.trouble, error.message]).toEqual(['damaged', expect.stringContaining('record 4')])
  await lost.close()
  const again = await LevelStorage.open(directory)
  await again.write([
    { key: key(4), value: fourth ?? null },
    { key: key(9), value: null },
  ])
  await again.close()
  const short = await troubleOf(LevelWal.open(directory))
  expect(short.message).toMatch(/\b10\b.* 9\b/)
})

async function positionsIn(wal: Wal): Promise<number[]> {
  const positions: number[] = []
  for await (const { position } of wal.read(0)) positions.push(position)
  return positions
}

test('a store low on disk space rejects writes, serves reads, and recovers when space is freed', async () => {
  let free = 1e9
  const options = { reserve: 1e6, free: () => Promise.resolve(free) }
  const storage = await LevelStorage.open(directory, options)
  await storage.write([change('before')])
  free = 1000
  let error: StorageError | undefined
  for (let i = 0; i < 20 && error === undefined; i++)
    error = await storage.write([change(`more ${i}`, 500_000)]).then(
      () => undefined,
      (thrown: unknown) => (thrown instanceof StorageError ? thrown : undefined),
    )
  expect(error?.trouble).toBe('full')
  expect((await storage.get(Buffer.from('before')))?.length).toBe(1000)
  free = 1e9
  await storage.write([change('after')])
  await storage.close()
})

const program = await bundled('test/agent/data/write-batches.ts')

function writer(limit = ''): ChildProcess {
  const given: Parameters<typeof writeBatches> = [directory]
  const asked = `await writeBatches(...${JSON.stringify(given)})`
  const code = `import { writeBatches } from '${program}'\n${asked}`
  const call = `exec "$0" --input-type=module --eval "$1"`
  return spawn('sh', ['-c', `${limit}${call}`, process.execPath, code])
}

/** Captures the child's output. Drops the last line, which a kill may have truncated. */
function linesOf(child: ChildProcess): () => string[] {
  let said = ''
  child.stdout?.on('data', (piece: Buffer) => (said += piece.toString()))
  return () => said.split('\n').slice(0, -1)
}

/** Returns the number of the last batch that the child reported as durable. */
function lastIn(lines: readonly string[]): number {
  return Number(lines.filter((line) => line !== 'full').at(-1) ?? 0)
}

test('no batch is torn or lost by kill -9 at any moment', async () => {
  for (const count of [1, 4, 17, 60]) {
    const child = writer()
    const lines = linesOf(child)
    const exited = once(child, 'exit')
    await until(() => lines().length >= count || child.exitCode !== null, `${count} batches`)
    child.kill('SIGKILL')
    await exited
    expect(lastIn(lines())).toBeGreaterThan(0)
    const storage = await LevelStorage.open(directory)
    await checkBatches(storage, lastIn(lines()))
    await storage.close()
    await rm(directory, { recursive: true })
  }
})

test('a disk that fills up during a batch is reported, and acknowledged batches survive', async () => {
  // Limits files to 256 blocks of 512 bytes, which acts like a full disk and leaves half a batch in
  // the log. The child hits the limit three times and keeps writing in between.
  const child = writer(`trap '' XFSZ; ulimit -f 256; `)
  const lines = linesOf(child)
  let complaint = ''
  child.stderr?.on('data', (piece: Buffer) => (complaint += piece.toString()))
  await coming(once(child, 'exit'), 'the third time that there is no room')
  expect(complaint).toBe('')
  const first = lastIn(lines().slice(0, lines().indexOf('full')))
  const acknowledged = lastIn(lines())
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
