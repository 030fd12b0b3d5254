/** Tests streaming one key span: write failures, purged rows, throttling and cancellation. */
import { expect, test } from '@jest/globals'
import { setImmediate as turn } from 'node:timers/promises'
import { STREAM_ROWS_METHOD } from '../../../src/features/kv/core/streaming/streaming-source.js'
import {
  encodeSpanDigest,
  encodeRowBatch,
} from '../../../src/features/kv/core/streaming/streaming-codec.js'
import { StreamingJournal } from '../../../src/features/kv/core/streaming/streaming-journal.js'
import { AdaptiveRateLimiter } from '../../../src/features/kv/core/rate-limiter.js'
import { streamSpan } from '../../../src/features/kv/core/streaming/range-streamer.js'
import { Digester } from '../../../src/features/kv/core/digester.js'
import { MemoryStorage } from '../../../src/features/kv/core/memory-storage.js'
import { withPresentedToken } from '../../../src/features/kv/core/store/row-fence.js'
import { VersionedStore } from '../../../src/features/kv/core/store/versioned-store.js'
import { ALL_ROWS } from '../../../src/features/kv/core/row.js'
import type { StreamChunk, Rpc } from '../../../src/base/rpc.js'
import { StorageError } from '../../../src/base/storage.js'
import { hostIdFor } from '../../cluster/fixture.js'
import { MemoryWal, createRow } from './streaming-fixtures.js'

const IDLE_TICKS = 20

class FullDiskStorage extends MemoryStorage {
  override write(): Promise<void> {
    return Promise.reject(new StorageError('full', 'There is no room left.', 'Free some.'))
  }
}

/** A source that sends one batch and then stays idle for some event-loop ticks. */
const source: Rpc = {
  serve: () => undefined,
  ask: () => Promise.reject(new Error('nothing is asked')),
  close: () => Promise.resolve(),
  async *open(): AsyncIterable<StreamChunk> {
    const entry = createRow('key', 1, 'value')
    yield { position: entry.key, bytes: encodeRowBatch([entry]) }
    for (let left = IDLE_TICKS; left > 0; left--) await turn()
  },
}

test('a write that fails while the source is idle fails the stream without an unhandled rejection', async () => {
  const unhandled: unknown[] = []
  const onUnhandled = (error: unknown): unknown => unhandled.push(error)
  process.on('unhandledRejection', onUnhandled)
  const storage = new FullDiskStorage()
  const deps = {
    ...{ storage, store: new VersionedStore(storage), rpc: source, rateLimiters: [] },
    ...{ journal: await StreamingJournal.open(new MemoryWal()), onRows: () => undefined },
    isMoveActive: () => true,
  }
  const span = { from: new Uint8Array(), to: null }
  const request = { source: 'c', move: 'm1', epoch: 5, ...span }
  const copied = streamSpan('c', request, { move: 'm1', spanId: 'all', source: 'c' }, deps)
  await expect(copied).rejects.toMatchObject({ trouble: 'full' })
  expect(unhandled).toEqual([])
  process.off('unhandledRejection', onUnhandled)
})

test("old local rows below the source's purge watermark are deleted", async () => {
  const [kept, written] = [createRow('kept', 5, 'as there'), createRow('written', 20, 'meanwhile')]
  const deleted = Array.from({ length: 9 }, (_, i) => createRow(`deleted ${i}`, 5, 'long ago'))
  const digester = new Digester()
  digester.add(kept)
  const digest = encodeSpanDigest(digester.digest())
  const singleRowSource: Rpc = {
    ...source,
    async *open(_, method): AsyncIterable<StreamChunk> {
      await turn()
      yield {
        position: kept.key,
        bytes: method === STREAM_ROWS_METHOD ? encodeRowBatch([kept]) : digest,
      }
    },
  }
  const storage = new MemoryStorage()
  const versions = new VersionedStore(storage)
  await versions.merge([...deleted, written])
  const fenced = createRow('guarded', 5, 'long ago')
  const stamp = { millis: 6, counter: 0, hostId: hostIdFor('n1') }
  const bid = { lock: 'a', token: 2, stamp }
  await versions.merge([fenced])
  await versions.presentToken(fenced.key, bid)
  const span = { from: ALL_ROWS.from, to: null }
  const bounds = [{ ...span, watermarks: { writeBarrier: 10, purgeWatermark: 10 } }]
  const deps = {
    ...{ storage, store: versions, rpc: singleRowSource, rateLimiters: [], watermarks: bounds },
    ...{ journal: await StreamingJournal.open(new MemoryWal()), onRows: () => undefined },
    isMoveActive: () => true,
  }
  const request = { source: 'c', move: 'm1', epoch: 5, ...span }
  await streamSpan('c', request, { move: 'm1', spanId: 'all', source: 'c' }, deps)
  expect(await versions.containsAll([kept])).toBe(true)
  expect((await storage.digest(ALL_ROWS)).entries).toBe(3)
  expect(await storage.get(written.key)).toEqual(written.value)
  // The row's fence stays, so lower fencing tokens are still rejected.
  expect(await storage.get(fenced.key)).toEqual(withPresentedToken(null, bid))
})

test('rows that are fetched again are throttled too', async () => {
  const large = createRow('large', 5, 'x'.repeat(10_000))
  const bytes = encodeRowBatch([large])
  const changing: Rpc = {
    ...source,
    async *open(_, method): AsyncIterable<StreamChunk> {
      await turn()
      const other = encodeSpanDigest(new Digester().digest())
      yield { position: large.key, bytes: method === STREAM_ROWS_METHOD ? bytes : other }
    },
  }
  let now = 0
  const sleep = (span: number): Promise<void> => {
    now += span
    return Promise.resolve()
  }
  const storage = new MemoryStorage()
  const deps = {
    ...{ storage, store: new VersionedStore(storage), rpc: changing },
    // One byte a millisecond.
    rateLimiters: [new AdaptiveRateLimiter(1000, { now: () => now, sleep })],
    ...{ journal: await StreamingJournal.open(new MemoryWal()), onRows: () => undefined },
    isMoveActive: () => true,
  }
  const request = { source: 'c', move: 'm1', epoch: 5, from: ALL_ROWS.from, to: null }
  await streamSpan('c', request, { move: 'm1', spanId: 'all', source: 'c' }, deps)
  // The digest differs, so the rows are fetched again. The second fetch waits until the rate limit
  // has allowed the first one's bytes.
  expect(now).toBeGreaterThanOrEqual(bytes.length)
})

test('throttled rows are not stored if the move is cancelled while they wait', async () => {
  let isWanted = true
  const sleep = (): Promise<void> => {
    isWanted = false
    return Promise.resolve()
  }
  const large = createRow('large', 5, 'x'.repeat(10_000))
  const slow: Rpc = {
    ...source,
    async *open(): AsyncIterable<StreamChunk> {
      yield await Promise.resolve({ position: large.key, bytes: encodeRowBatch([large]) })
    },
  }
  const storage = new MemoryStorage()
  const deps = {
    ...{ storage, store: new VersionedStore(storage), rpc: slow },
    rateLimiters: [new AdaptiveRateLimiter(1000, { now: () => 0, sleep })],
    ...{ journal: await StreamingJournal.open(new MemoryWal()), onRows: () => undefined },
    isMoveActive: () => isWanted,
  }
  const request = { source: 'c', move: 'm1', epoch: 5, from: ALL_ROWS.from, to: null }
  const copied = streamSpan('c', request, { move: 'm1', spanId: 'all', source: 'c' }, deps)
  await expect(copied).rejects.toThrow('movement has ended')
  expect((await storage.digest(ALL_ROWS)).entries).toBe(0)
})
