/**
 * Runs the storage contract against the in-memory store, and checks that the contract suites detect
 * faulty implementations.
 */
import { describe, expect, test } from '@jest/globals'
import { RpcError, type Rpc } from '../../../../src/base/rpc.ts'
import type { ContractCase } from '../../../../src/features/kv/core/contract/case.ts'
import {
  checkBatches,
  engineContract,
} from '../../../../src/features/kv/core/contract/engine-contract.ts'
import { rpcContract } from '../../../../src/features/kv/core/contract/rpc-contract.ts'
import { storageContract } from '../../../../src/features/kv/core/contract/storage-contract.ts'
import { walContract } from '../../../../src/features/kv/core/contract/wal-contract.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import type { Change, Digest, Engine, Entry, Span, Storage } from '../../../../src/base/storage.ts'
import { sample } from '../../../harness/soak.ts'
import type { Wal } from '../../../../src/features/kv/core/wal.ts'

function createStorageCases(create: () => Storage): readonly ContractCase[] {
  return storageContract(() => {
    const subject = create()
    return Promise.resolve({ subject, end: () => subject.close() })
  })
}

describe('MemoryStorage', () => {
  for (const { name, run } of createStorageCases(() => new MemoryStorage())) test(name, run)
})

/** Runs all contract cases and rejects at the first failure. */
async function runStorageContract(create: () => Storage): Promise<void> {
  for (const { run } of createStorageCases(create)) await run()
}

/** Stores that are correct except for one planted fault. */
const faultyStores: Record<string, () => Storage> = {
  'scans by offset, so that each concurrent deletion skips a row': () =>
    new (class extends MemoryStorage {
      override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
        for (let skipped = 0; ; skipped++) {
          const all: Entry[] = []
          for await (const batch of super.scan(span)) all.push(...batch)
          const next = all[skipped]
          if (next === undefined) return
          yield [next]
        }
      }
    })(),
  'converts binary values to text': () =>
    new (class extends MemoryStorage {
      override write(changes: readonly Change[]): Promise<void> {
        const asText = (bytes: Uint8Array): Uint8Array => Buffer.from(Buffer.from(bytes).toString())
        return super.write(
          changes.map(({ key, value }) => ({ key, value: value && asText(value) })),
        )
      }
    })(),
  'returns a whole scan in one batch': () =>
    new (class extends MemoryStorage {
      override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
        const all: Entry[] = []
        for await (const batch of super.scan(span)) all.push(...batch)
        yield all
      }
    })(),
  'applies the first of several changes to a key': () =>
    new (class extends MemoryStorage {
      override write(changes: readonly Change[]): Promise<void> {
        return super.write([...changes].reverse())
      }
    })(),
  'includes the end of a span': () =>
    new (class extends MemoryStorage {
      override drop({ from, to }: Span): Promise<void> {
        return super.drop({ from, to: to && Uint8Array.of(...to, 0) })
      }
    })(),
  'returns an empty digest hash': () =>
    new (class extends MemoryStorage {
      override async digest(span: Span): Promise<Digest> {
        return { ...(await super.digest(span)), hash: '' }
      }
    })(),
  'keeps working after it is closed': () =>
    new (class extends MemoryStorage {
      override close(): Promise<void> {
        return Promise.resolve()
      }
    })(),
}

test('the contract allows a scan to see concurrent writes', async () => {
  const createNonIsolatedStore = (): Storage =>
    new (class extends MemoryStorage {
      override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
        for (let { from } = span; ;) {
          let found: Entry | undefined
          for await (const [entry] of super.scan({ ...span, from })) {
            found = entry
            break
          }
          if (found === undefined) return
          yield [found]
          from = Uint8Array.of(...found.key, 0)
        }
      }
    })()
  await expect(runStorageContract(createNonIsolatedStore)).resolves.toBeUndefined()
})

describe('the contract fails a store that', () => {
  for (const [fault, create] of Object.entries(faultyStores))
    test(fault, () => expect(runStorageContract(create)).rejects.toThrow('expected'))
})

test('the contract fails an engine that stores nothing, on reopening and in the batch check', async () => {
  const noop = (): Promise<void> => Promise.resolve()
  const engine: Engine = {
    get: () => Promise.resolve(undefined),
    write: noop,
    scan: async function* () {
      // Yields no rows.
    },
    drop: noop,
    close: noop,
  }
  const reopen = (): Promise<Engine> => Promise.resolve(engine)
  const cases = engineContract(() => Promise.resolve({ subject: engine, reopen, end: noop }))
  const reopenCase = cases.find(({ name }) => name === 'keeps all data when it is reopened')
  await expect(reopenCase?.run()).rejects.toThrow(
    'expected the rows that were written, but found none',
  )
  await expect(checkBatches(engine, 3)).rejects.toThrow('batch 3 or a later one, but found no rows')
})

describe('the engine contract', () => {
  /** Returns the names of the contract cases that the engine fails. */
  async function findFailingCases(create: () => Engine, keyBytes?: number): Promise<string[]> {
    const all: string[] = []
    const createFixture = () => {
      const subject = create()
      return Promise.resolve({ subject, end: () => subject.close() })
    }
    for (const { name, run } of engineContract(createFixture, 1, keyBytes))
      await run().catch(() => all.push(name))
    return all
  }

  class FirstPageOnlyEngine extends MemoryStorage {
    override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
      const all: Entry[] = []
      for await (const batch of super.scan(span)) all.push(...batch)
      if (all.length > 0) yield all.slice(0, 1000)
    }
  }

  class KeyLimitedEngine extends MemoryStorage {
    override write(changes: readonly Change[]): Promise<void> {
      if (changes.every(({ key }) => key.length <= 255)) return super.write(changes)
      return Promise.reject(new Error('Data too long'))
    }
  }

  class KeyTruncatingEngine extends MemoryStorage {
    override get(key: Uint8Array): Promise<Uint8Array | undefined> {
      return super.get(key.subarray(0, 700))
    }

    override write(changes: readonly Change[]): Promise<void> {
      return super.write(changes.map(({ key, value }) => ({ key: key.subarray(0, 700), value })))
    }
  }

  class BatchLimitedEngine extends MemoryStorage {
    override write(changes: readonly Change[]): Promise<void> {
      if (changes.length <= 1000) return super.write(changes)
      return Promise.reject(new Error('Too many rows in one statement'))
    }
  }

  /** Runs the contract case whose name starts with the given prefix. */
  function runCase(subject: Engine, namePrefix: string): Promise<void> | undefined {
    const cases = engineContract(() => Promise.resolve({ subject, end: () => subject.close() }))
    return cases.find(({ name }) => name.startsWith(namePrefix))?.run()
  }

  /**
   * Creates a store whose scans yield 2000 extra batches after the last row, more than any case
   * tolerates.
   */
  function createEndlessScanStore(
    getExtraBatch: (last: readonly Entry[]) => readonly Entry[],
  ): Storage {
    return new (class extends MemoryStorage {
      override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
        let last: readonly Entry[] = []
        for await (const batch of super.scan(span)) yield (last = batch)
        for (let i = 0; i < 2000; i++) yield getExtraBatch(last)
      }
    })()
  }

  test('fails an engine whose scans never end', async () => {
    const repeating = createEndlessScanStore((last) => last.slice(-1))
    const idle = createEndlessScanStore(() => [])
    await expect(runCase(repeating, 'applies the last')).rejects.toThrow('each key once')
    await expect(runCase(idle, 'applies the last')).rejects.toThrow('a scan to end')
  })

  test('fails an engine whose scans truncate long values', async () => {
    const engine = new (class extends MemoryStorage {
      override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
        for await (const batch of super.scan(span))
          yield batch.map(({ key, value }) => ({ key, value: value.subarray(0, 65_535) }))
      }
    })()
    await expect(runCase(engine, 'accepts an empty value')).rejects.toThrow('by a scan')
  })

  test('stops reading an endless scan in the batch size case', async () => {
    const cases = createStorageCases(() => createEndlessScanStore((last) => last))
    const batchSizeCase = cases.find(({ name }) => name.startsWith('scans in bounded'))
    await expect(batchSizeCase?.run()).rejects.toThrow('no more rows than were written')
  })

  test.each<{ name: string; toPersisted: (change: Change) => readonly Change[] }>([
    {
      name: 'writes but not deletions',
      toPersisted: (change) => (change.value === null ? [] : [change]),
    },
    {
      name: 'binary values as text',
      toPersisted: ({ key, value }) => [
        { key, value: value && Buffer.from(Buffer.from(value).toString()) },
      ],
    },
  ])('fails an engine that persists $name', async ({ toPersisted }) => {
    const disk = new MemoryStorage()
    const subject = new (class extends MemoryStorage {
      override async write(changes: readonly Change[]): Promise<void> {
        await Promise.all([super.write(changes), disk.write(changes.flatMap(toPersisted))])
      }

      override async drop(span: Span): Promise<void> {
        await Promise.all([super.drop(span), disk.drop(span)])
      }
    })()
    const fixture = { subject, reopen: () => Promise.resolve(disk), end: () => disk.close() }
    const cases = engineContract(() => Promise.resolve(fixture))
    const reopenCase = cases.find(({ name }) => name.endsWith('is reopened'))
    await expect(reopenCase?.run()).rejects.toThrow('the rows after reopening')
  })

  test('accepts a scan whose first batch is empty', async () => {
    const engine = new (class extends MemoryStorage {
      override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
        yield []
        yield* super.scan(span)
      }
    })()
    await expect(runCase(engine, 'allows a scan to be abandoned')).resolves.toBeUndefined()
  })

  test('fails an engine that reuses one buffer for all values', async () => {
    const buffer = new Uint8Array(1000)
    const engine = new (class extends MemoryStorage {
      override async get(key: Uint8Array): Promise<Uint8Array | undefined> {
        const value = await super.get(key)
        buffer.set(value ?? [])
        return value && buffer.subarray(0, value.length)
      }
    })()
    await expect(runCase(engine, 'serves gets')).rejects.toThrow('each get')
  })

  test('fails an engine that accepts only 1000 changes per write', async () => {
    expect(await findFailingCases(() => new BatchLimitedEngine())).toEqual([
      'accepts 10,000 changes in one write',
    ])
  })

  test('fails an engine that scans only the first page of a range', async () => {
    const name = 'scans and drops key ranges of thousands of rows'
    expect(await findFailingCases(() => new FirstPageOnlyEngine())).toEqual([name])
  })

  test('fails an engine that truncates long keys, whatever key limit it declares', async () => {
    const name = 'either stores a longer key intact or rejects its whole batch'
    for (const keyBytes of sample([100, 700], [700]))
      expect(await findFailingCases(() => new KeyTruncatingEngine(), keyBytes)).toEqual([name])
  })

  test('accepts an engine with a 255-byte key limit unless it declares a higher one', async () => {
    for (const keyBytes of sample([254, 255], [255]))
      expect(await findFailingCases(() => new KeyLimitedEngine(), keyBytes)).toEqual([])
    expect(await findFailingCases(() => new KeyLimitedEngine(), 256)).toContain(
      'accepts a key of 256 bytes',
    )
  })
})

test('MemoryStorage copies its input, so the caller may reuse the buffer', async () => {
  const storage = new MemoryStorage()
  const bytes = Buffer.from('a')
  await storage.write([{ key: bytes, value: bytes }])
  bytes.write('b')
  expect([...((await storage.get(Buffer.from('a'))) ?? [])]).toEqual([0x61])
})

test('the WAL contract fails a log whose reads include concurrent appends', async () => {
  const all: Uint8Array[] = []
  const noop = (): Promise<void> => Promise.resolve()
  const subject: Wal = {
    first: 0,
    next: 0,
    trim: noop,
    close: noop,
    append: (records) => Promise.resolve(all.push(...records) - records.length),
    read: async function* () {
      for (const [position, record] of all.entries()) {
        if (position > 100) throw new Error('it is still being read')
        yield await Promise.resolve({ position, record })
      }
    },
  }
  const cases = walContract(() => Promise.resolve({ subject, end: noop }))
  const readCase = cases.find(({ name }) => name.startsWith('reads only'))
  await expect(readCase?.run()).rejects.toThrow('the records read during an append')
})

test('the RPC contract fails a transport that does not notify the producer when the consumer leaves', async () => {
  const noop = (): Promise<void> => Promise.resolve()
  const rpc: Rpc = {
    serve: () => undefined,
    close: noop,
    ask: () => Promise.reject(new RpcError('timeout', 'timed out')),
    open: async function* () {
      yield await Promise.resolve({ position: new Uint8Array(), bytes: Uint8Array.of(0, 0, 0, 3) })
    },
  }
  const subject = { asker: rpc, answerer: rpc, there: '', nowhere: '', cut: () => undefined }
  const cases = rpcContract(() => Promise.resolve({ subject, end: noop }))
  const consumerLeavesCase = cases.find(({ name }) => name.startsWith('notifies the producer'))
  await expect(consumerLeavesCase?.run()).rejects.toThrow('to be notified')
})

test('the WAL contract fails a log that repeats a record', async () => {
  const noop = (): Promise<void> => Promise.resolve()
  const subject: Wal = {
    first: 0,
    next: 0,
    trim: noop,
    close: noop,
    append: () => Promise.resolve(0),
    read: async function* () {
      for (let i = 0; i < 100; i++) yield { position: 0, record: Uint8Array.of(1) }
      await Promise.reject(new Error('it is still being read'))
    },
  }
  const cases = walContract(() => Promise.resolve({ subject, end: noop }))
  const readCase = cases.find(({ name }) => name.startsWith('accepts an empty record'))
  await expect(readCase?.run()).rejects.toThrow('each record once')
})
