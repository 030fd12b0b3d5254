/**
 * Tests user-supplied storage engines: the storage contract, identity checks, invalid results,
 * failures and timeouts.
 */
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { once } from 'node:events'
import { mkdir, mkdtemp, open, readdir, rm, writeFile } from 'node:fs/promises'
import { createServer, type AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent } from '../../../../src/compose/agent.ts'
import { configurationOf } from '../../../../src/agent/configuration/configuration.ts'
import { addValueChecksum } from '../../../../src/features/kv/agent/checksummed-storage.ts'
import { EngineStorage } from '../../../../src/features/kv/agent/supervised-engine.ts'
import { loadEngine } from '../../../../src/features/kv/agent/load-engine.ts'
import type { OpenEngine } from '../../../../src/base/storage.ts'
import { openStorage } from '../../../../src/features/kv/agent/open-storage.ts'
import { DiskReserve } from '../../../../src/agent/disk/free-space.ts'
import { MAX_SERVICES } from '../../../../src/reports/metadata/service-codecs.ts'
import { storageContract } from '../../../../src/features/kv/core/contract/storage-contract.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import {
  CorruptRowError,
  ALL_KEYS,
  type Change,
  type Engine,
  type Entry,
  type Span,
} from '../../../../src/base/storage.ts'
import { TEST_TIMEOUT_MS, until } from '../../../harness/until.ts'
import { withFakeTimers } from '../../../harness/fake-timers.ts'

let directory = ''

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-engine-'))
})

afterEach(() => rm(directory, { recursive: true }))

/** Keeps its contents after close, like a disk. */
class DurableMemoryStorage extends MemoryStorage {
  override close(): Promise<void> {
    return Promise.resolve()
  }
}

const reportedErrors: (string | undefined)[] = []

function wrapEngine(engine: Engine, reserve = 0): EngineStorage {
  reportedErrors.length = 0
  return new EngineStorage(engine, {
    name: './own.mjs',
    diskReserve: new DiskReserve(directory, reserve),
    onWriteResult: (failure) => reportedErrors.push(failure?.message),
    timeoutMs: TEST_TIMEOUT_MS,
  })
}

const entry = { key: Uint8Array.of(0x30, 1), value: Uint8Array.of(1, 2, 3) }

describe('EngineStorage over a custom engine', () => {
  const cases = storageContract(() => {
    const engine = new DurableMemoryStorage()
    let subject = wrapEngine(engine)
    return Promise.resolve({
      subject,
      reopen: async () => {
        await subject.close()
        return (subject = wrapEngine(engine))
      },
      end: () => subject.close(),
    })
  })
  for (const { name, run } of cases) test(name, run)
})

test('a value changed by the engine fails its checksum, and size counts the stored bytes', async () => {
  const engine = new MemoryStorage()
  const storage = wrapEngine(engine)
  await storage.write([entry])
  expect(await storage.size()).toBe(2 + 3 + 8)
  const stored = (await engine.get(entry.key)) ?? new Uint8Array()
  await engine.write([{ ...entry, value: stored.map((byte, i) => (i === 9 ? byte ^ 1 : byte)) }])
  await expect(storage.get(entry.key)).rejects.toBeInstanceOf(CorruptRowError)
})

/** Yields any value, as an untyped JavaScript engine might. */
async function* yieldOnce(batch: unknown): AsyncGenerator {
  yield await Promise.resolve(batch)
}

test.each<{ call: string; overrides: object; expectedMessage: string }>([
  {
    call: 'get',
    overrides: { get: () => Promise.resolve('text') },
    expectedMessage: '`get` returned a string',
  },
  {
    call: 'scan',
    overrides: { scan: () => Promise.resolve([]) },
    expectedMessage: '`async *scan`',
  },
  {
    call: 'scan',
    overrides: { scan: () => yieldOnce(entry) },
    expectedMessage: '`scan` yielded an object',
  },
  {
    call: 'scan',
    overrides: { scan: () => yieldOnce([{ ...entry, key: 'a' }]) },
    expectedMessage: '`scan` returned a string',
  },
])(
  'a result of the wrong type from `$call` is rejected with $expectedMessage',
  async ({ call, overrides, expectedMessage }) => {
    const storage = wrapEngine(Object.assign(new MemoryStorage(), overrides))
    const result =
      call === 'get'
        ? storage.get(entry.key)
        : storage.scan(ALL_KEYS)[Symbol.asyncIterator]().next()
    const message = expect.stringContaining(expectedMessage)
    await expect(result).rejects.toMatchObject({ kind: 'failed', message })
  },
)

test('a truncated scan or drop is continued and reported', async () => {
  const PAGE_SIZE = 100
  const readFirstPage = async (engine: Engine, span: Span): Promise<Entry[]> => {
    const all: Entry[] = []
    for await (const batch of engine.scan(span)) all.push(...batch)
    return all.slice(0, PAGE_SIZE)
  }
  class TruncatingStorage extends MemoryStorage {
    private readonly rows = new MemoryStorage()
    override write = this.rows.write.bind(this.rows)
    override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
      const found = await readFirstPage(this.rows, span)
      if (found.length > 0) yield found
    }
    override async drop(span: Span): Promise<void> {
      const found = await readFirstPage(this.rows, span)
      await this.rows.write(found.map(({ key }) => ({ key, value: null })))
    }
  }
  let truncations = 0
  const engineOptions = {
    name: './own.mjs',
    diskReserve: new DiskReserve(directory, 0),
    onTruncatedRange: () => truncations++,
  }
  const storage = new EngineStorage(new TruncatingStorage(), engineOptions)
  const rows = Array.from({ length: 350 }, (_, i) => ({
    key: Buffer.from(`0${1000 + i}`),
    value: Buffer.from('x'),
  }))
  await storage.write(rows.slice(0, 90))
  expect(await storage.digest(ALL_KEYS)).toMatchObject({ entries: 90 })
  expect(truncations).toBe(0)
  await storage.write(rows)
  expect(await storage.digest(ALL_KEYS)).toMatchObject({ entries: 350 })
  expect(truncations).toBeGreaterThan(0)
  await storage.drop(ALL_KEYS)
  expect(await storage.digest(ALL_KEYS)).toMatchObject({ entries: 0 })
})

test('engine errors are reported with the module name, and so is recovery', async () => {
  let failure: Error | undefined
  const storage = wrapEngine(
    new (class extends MemoryStorage {
      override write(changes: readonly Change[]): Promise<void> {
        if (failure !== undefined) throw failure
        return super.write(changes)
      }
    })(),
  )
  failure = new Error('engine failure')
  await expect(storage.write([entry])).rejects.toMatchObject({ kind: 'failed' })
  failure = Object.assign(new Error('quota'), { trouble: 'full' })
  await expect(storage.write([entry])).rejects.toMatchObject({ kind: 'full' })
  failure = undefined
  await storage.write([entry])
  expect(reportedErrors).toEqual([
    expect.stringMatching(/\.\/own\.mjs.*\(engine failure\)/),
    expect.stringMatching(/\.\/own\.mjs.*\(quota\)/),
    undefined,
  ])
  await expect(wrapEngine(new MemoryStorage(), 2 ** 60).write([entry])).rejects.toMatchObject({
    kind: 'full',
  })
})

test('a hung engine gets no further calls, and queued writes are not applied late', () =>
  withFakeTimers(async () => {
    const calls: string[] = []
    let respond = (): void => undefined
    const storage = wrapEngine(
      new (class extends MemoryStorage {
        override async write(changes: readonly Change[]): Promise<void> {
          calls.push('asked')
          await new Promise<void>((resolve) => (respond = resolve))
          await super.write(changes)
        }
      })(),
    )
    const timeoutMessage = `./own.mjs has not responded for ${TEST_TIMEOUT_MS / 1000} s`
    const writes = [storage.write([entry]), storage.write([entry])]
    const rejected = Promise.all(
      writes.map((write) => expect(write).rejects.toThrow(timeoutMessage)),
    )
    await until(() => calls.length > 0)
    await jest.advanceTimersByTimeAsync(TEST_TIMEOUT_MS)
    await rejected
    await expect(storage.get(entry.key)).rejects.toThrow(timeoutMessage)
    expect(calls).toEqual(['asked'])
    respond()
    await new Promise((resolve) => setImmediate(resolve))
    expect(await storage.get(entry.key)).toEqual(entry.value)
  }))

describe('a data directory', () => {
  const createOptions = () => ({
    directory: join(directory, 'rows'),
    reserve: 0,
    heard: () => undefined,
    rebuildSteps: [],
  })
  const createEngineModule = (engine: Engine) => ({ name: './own.mjs', open: () => engine })

  beforeEach(() => mkdir(join(directory, 'rows')))

  test('accepts the engine that it was created with and rejects any other', async () => {
    const engine = new DurableMemoryStorage()
    for (let start = 0; start < 2; start++)
      await (await openStorage(createOptions(), createEngineModule(engine))).close()
    await expect(
      openStorage(createOptions(), createEngineModule(new DurableMemoryStorage())),
    ).rejects.toMatchObject({
      code: 'rows.missing',
    })
    await expect(openStorage(createOptions())).rejects.toMatchObject({
      code: 'rows.other-engine',
      message: expect.stringContaining('./own.mjs'),
    })
    const other = { ...createOptions(), directory: join(directory, 'other') }
    await expect(openStorage(other, createEngineModule(engine))).rejects.toThrow(/does not belong/)
    const used = new DurableMemoryStorage()
    await used.write([entry])
    await expect(openStorage(other, createEngineModule(used))).rejects.toThrow(/does not belong/)
  })

  test('created with LevelDB rejects a custom engine', async () => {
    await (await openStorage(createOptions())).close()
    await expect(
      openStorage(createOptions(), createEngineModule(new DurableMemoryStorage())),
    ).rejects.toMatchObject({
      code: 'rows.other-engine',
      message: expect.stringContaining('LevelDB'),
    })
  })

  test('recovers from a crash between writing the engine ID to the engine and to disk', async () => {
    const engine = new DurableMemoryStorage()
    let crashes = true
    const crashing = new (class extends DurableMemoryStorage {
      override async write(changes: readonly Change[]): Promise<void> {
        await engine.write(changes)
        if (crashes) throw new Error('killed')
      }
      override get = engine.get.bind(engine)
      override scan = engine.scan.bind(engine)
    })()
    await expect(openStorage(createOptions(), createEngineModule(crashing))).rejects.toThrow(
      /killed/,
    )
    crashes = false
    await (await openStorage(createOptions(), createEngineModule(engine))).close()
  })

  test('syncs its marker file before the ID is written to the engine', async () => {
    const rowsDir = createOptions().directory
    const handle = await open(rowsDir)
    const { ino } = await handle.stat()
    const syncedListings: string[][] = []
    const sync = jest.spyOn(Object.getPrototypeOf(handle) as typeof handle, 'sync')
    sync.mockImplementation(async function (this: typeof handle) {
      if ((await this.stat()).ino === ino) syncedListings.push(await readdir(rowsDir))
    })
    class MarkerCheckingStorage extends DurableMemoryStorage {
      override write(changes: readonly Change[]): Promise<void> {
        expect(syncedListings.at(-1)).toContain('engine.begun.json')
        return super.write(changes)
      }
    }
    try {
      await (
        await openStorage(createOptions(), createEngineModule(new MarkerCheckingStorage()))
      ).close()
    } finally {
      sync.mockRestore()
      await handle.close()
    }
  })

  test('rejects an object that lacks the engine methods', async () => {
    const open = (() => ({ get: 1 })) as unknown as OpenEngine
    const opened = openStorage(createOptions(), { name: './own.mjs', open })
    await expect(opened).rejects.toThrow(/get, write, scan, drop, close/)
  })

  test('can still use LevelDB if the custom engine never opened', async () => {
    const open = (): Promise<Engine> => Promise.reject(new Error('no such table'))
    await expect(openStorage(createOptions(), { name: './own.mjs', open })).rejects.toThrow(
      /no such/,
    )
    await (await openStorage(createOptions())).close()
  })
})

test('an agent whose engine fails at startup can be restarted in the same process', async () => {
  const engine = new DurableMemoryStorage()
  const start = () => {
    const settings = { bind: '127.0.0.1:0', api: 'off', dataDir: join(directory, 'data') }
    return runAgent(configurationOf({ ...settings, kv: true }), { storage: () => engine })
  }
  await (await start()).stop('now')
  const scan = jest.spyOn(engine, 'scan').mockImplementation(() => {
    throw new Error('engine failure')
  })
  await expect(start()).rejects.toThrow(/engine failure/)
  scan.mockRestore()
  await (await start()).stop('now')
})

test('an agent whose engine fails on close still stops and can be restarted', async () => {
  const engine = new DurableMemoryStorage()
  const start = () => {
    const settings = { bind: '127.0.0.1:0', api: 'off', dataDir: join(directory, 'data') }
    return runAgent(configurationOf({ ...settings, kv: true }), { storage: () => engine })
  }
  jest.spyOn(engine, 'close').mockRejectedValueOnce(new Error('still busy'))
  const agent = await start()
  await agent.stop('now')
  await agent.ended
  await (await start()).stop('now')
})

test('an invalid engine module, or an engine without kv, gives a clear error', async () => {
  const file = join(directory, 'none.mjs')
  await writeFile(file, 'export default 1\n')
  await expect(loadEngine(file)).rejects.toThrow(/default export/)
  const brokenModule = join(directory, 'lacking.mjs')
  await writeFile(brokenModule, "import 'no-such-package'\n")
  await expect(loadEngine(brokenModule)).rejects.toMatchObject({
    message: expect.stringContaining('no-such-package'),
    next: expect.stringContaining('install the packages'),
  })
  const settings = { bind: '127.0.0.1:0', api: 'off', dataDir: join(directory, 'data') }
  await expect(runAgent(configurationOf({ ...settings, storage: file }))).rejects.toThrow(
    /`storage`/,
  )
})

test('a first start that fails late leaks no timers, and the engine stays usable', async () => {
  const engine = new DurableMemoryStorage()
  const overrides = { bind: '127.0.0.1:0', api: 'off', dataDir: join(directory, 'new'), kv: true }
  const start = (service: string[]) =>
    runAgent(configurationOf({ ...overrides, service }), { storage: () => engine })
  // One service more than the limit, all on a port that this test owns.
  const server = createServer((socket) => socket.destroy())
    .listen(0, '127.0.0.1')
    .unref()
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const tooManyServices = Array.from({ length: MAX_SERVICES + 1 }, (_, i) => `web${i}:${port}`)
  const set = jest.spyOn(globalThis, 'setInterval')
  const clear = jest.spyOn(globalThis, 'clearInterval')
  await expect(start(tooManyServices)).rejects.toMatchObject({ code: 'services.full' })
  const leakedTimers = set.mock.results.filter(
    ({ value }) => !clear.mock.calls.flat().some((each) => each === value),
  )
  jest.restoreAllMocks()
  expect(leakedTimers).toHaveLength(0)
  await (await start([])).stop('now')
  server.close()
})

test('the engine stays usable if the write of its ID succeeds but reports an error', async () => {
  const engine = new DurableMemoryStorage()
  const overrides = { bind: '127.0.0.1:0', api: 'off', dataDir: join(directory, 'new'), kv: true }
  const start = () => runAgent(configurationOf(overrides), { storage: () => engine })
  jest.spyOn(engine, 'write').mockImplementationOnce(async (changes) => {
    await engine.write(changes)
    throw new Error('connection reset')
  })
  await expect(start()).rejects.toThrow(/connection reset/)
  await expect(runAgent(configurationOf(overrides))).rejects.toMatchObject({
    code: 'rows.other-engine',
  })
  await (await start()).stop('now')
})

test('a scan aborted by an engine timeout is closed once the engine responds', () =>
  withFakeTimers(async () => {
    const engine = new MemoryStorage()
    let cursors = 0
    let respond = (): void => undefined
    engine.get = () => new Promise((resolve) => (respond = () => resolve(undefined)))
    engine.scan = async function* () {
      cursors++
      try {
        for (;;)
          yield await Promise.resolve([
            { key: entry.key, value: addValueChecksum(entry.key, entry.value) },
          ])
      } finally {
        cursors--
      }
    }
    const storage = wrapEngine(engine)
    const scan = storage.scan(ALL_KEYS)[Symbol.asyncIterator]()
    await scan.next()
    const rejected = expect(storage.get(entry.key)).rejects.toThrow('has not responded')
    await jest.advanceTimersByTimeAsync(TEST_TIMEOUT_MS)
    await rejected
    await expect(scan.next()).rejects.toThrow('has not responded')
    expect(cursors).toBe(1)
    respond()
    await new Promise(setImmediate)
    expect(cursors).toBe(0)
  }))

test('a scan that keeps yielding empty arrays fails', async () => {
  const engine = new (class extends MemoryStorage {
    override async *scan(): AsyncIterable<readonly Entry[]> {
      for (let i = 0; i < 2000; i++) yield await Promise.resolve([])
    }
  })()
  const engineOptions = { name: './own.mjs', diskReserve: new DiskReserve(directory, 0) }
  const digest = new EngineStorage(engine, engineOptions).digest(ALL_KEYS)
  await expect(digest).rejects.toThrow('empty arrays')
})
