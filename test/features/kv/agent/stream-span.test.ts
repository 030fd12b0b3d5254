/** Tests streaming one key span: write failures, purged rows, throttling and cancellation. */
import { expect, test } from '@jest/globals'
import { setImmediate as yieldToEventLoop } from 'node:timers/promises'
import {
  STREAM_DIFFERENCES_METHOD,
  STREAM_ROWS_METHOD,
} from '../../../../src/features/kv/core/streaming/streaming-source.ts'
import {
  encodeKeepaliveRequest,
  RowDifferences,
  SpanDigest,
  encodeRowBatch,
} from '../../../../src/features/kv/core/streaming/streaming-codec.ts'
import { StreamingJournal } from '../../../../src/features/kv/core/streaming/streaming-journal.ts'
import { AdaptiveRateLimiter } from '../../../../src/features/kv/core/rate-limiter.ts'
import { SpanReceiver } from '../../../../src/features/kv/core/streaming/span-transfer.ts'
import { settleDisputedRows } from '../../../../src/features/kv/core/streaming/disputed-rows.ts'
import { Digester } from '../../../../src/features/kv/core/digester.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { withPresentedToken } from '../../../../src/features/kv/core/store/row-fence.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import type { StreamChunk, Rpc } from '../../../../src/base/rpc.ts'
import { StorageError, type Entry } from '../../../../src/base/storage.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'
import { MemoryWal, createRow } from '../core/memory-fixtures.ts'

const IDLE_TICKS = 20

class FullDiskStorage extends MemoryStorage {
  override write(): Promise<void> {
    return Promise.reject(new StorageError('full', 'The disk is full.', 'Free disk space.'))
  }
}

/** A source that sends one batch and then stays idle for some event-loop ticks. */
const idleSource: Rpc = {
  serve: () => undefined,
  ask: () => Promise.reject(new Error('unexpected request')),
  close: () => Promise.resolve(),
  async *open(): AsyncIterable<StreamChunk> {
    const entry = createRow('key', 1, 'value')
    yield { position: entry.key, bytes: encodeRowBatch([entry]) }
    for (let left = IDLE_TICKS; left > 0; left--) await yieldToEventLoop()
  },
}

test('a write that fails while the source is idle fails the stream without an unhandled rejection', async () => {
  const unhandled: unknown[] = []
  const onUnhandled = (error: unknown): unknown => unhandled.push(error)
  process.on('unhandledRejection', onUnhandled)
  const storage = new FullDiskStorage()
  const deps = {
    storage,
    store: new VersionedStore(storage),
    rpc: idleSource,
    rateLimiters: [],
    journal: await StreamingJournal.open(new MemoryWal()),
    onRows: () => undefined,
    isMoveActive: () => true,
  }
  const span = { from: new Uint8Array(), to: null }
  const request = { source: 'c', move: 'm1', epoch: 5, ...span }
  const streaming = new SpanReceiver('c', deps).stream(request, {
    move: 'm1',
    spanId: 'all',
    source: 'c',
  })
  await expect(streaming).rejects.toMatchObject({ kind: 'full' })
  expect(unhandled).toEqual([])
  process.off('unhandledRejection', onUnhandled)
})

test("old local rows below the source's purge watermark are deleted", async () => {
  const kept = createRow('kept', 5, 'same as on the source')
  const written = createRow('written', 20, 'meanwhile')
  const deleted = Array.from({ length: 9 }, (_, i) => createRow(`deleted ${i}`, 5, 'long ago'))
  const digester = new Digester()
  digester.add(kept)
  const digest = SpanDigest.encode(digester.digest())
  const singleRowSource: Rpc = {
    ...idleSource,
    async *open(_, method): AsyncIterable<StreamChunk> {
      await yieldToEventLoop()
      yield {
        position: kept.key,
        bytes: method === STREAM_ROWS_METHOD ? encodeRowBatch([kept]) : digest,
      }
    },
  }
  const storage = new MemoryStorage()
  const store = new VersionedStore(storage)
  await store.merge([...deleted, written])
  const fenced = createRow('guarded', 5, 'long ago')
  const stamp = { millis: 6, counter: 0, hostId: hostIdFor('n1') }
  const fenceToken = { lock: 'a', token: 2, stamp }
  await store.merge([fenced])
  await store.presentToken(fenced.key, fenceToken)
  const span = { from: ALL_ROWS.from, to: null }
  const watermarks = [{ ...span, watermarks: { writeBarrier: 10, purgeWatermark: 10 } }]
  const deps = {
    storage,
    store,
    rpc: singleRowSource,
    rateLimiters: [],
    watermarks,
    settleDisputes: (rows: readonly Entry[]) =>
      settleDisputedRows(rows, {
        store,
        replicas: ['c'],
        read: () => Promise.resolve({ versions: new Map(), watermarks }),
        isMoveActive: () => true,
      }),
    journal: await StreamingJournal.open(new MemoryWal()),
    onRows: () => undefined,
    isMoveActive: () => true,
  }
  const request = { source: 'c', move: 'm1', epoch: 5, ...span }
  await new SpanReceiver('c', deps).stream(request, { move: 'm1', spanId: 'all', source: 'c' })
  expect(await store.containsAll([kept])).toBe(true)
  expect((await storage.digest(ALL_ROWS)).entries).toBe(3)
  expect(await storage.get(written.key)).toEqual(written.value)
  // The row's fence stays, so lower fencing tokens are still rejected.
  expect(await storage.get(fenced.key)).toEqual(withPresentedToken(null, fenceToken))
})

test('rows that are fetched again are throttled too', async () => {
  const large = createRow('large', 5, 'x'.repeat(10_000))
  const bytes = encodeRowBatch([large])
  const changingSource: Rpc = {
    ...idleSource,
    async *open(_, method): AsyncIterable<StreamChunk> {
      await yieldToEventLoop()
      const position = large.key
      if (method === STREAM_ROWS_METHOD) yield { position, bytes }
      else if (method === STREAM_DIFFERENCES_METHOD)
        yield { position, bytes: RowDifferences.encode({ kind: 'tooLarge' }) }
      else yield { position, bytes: SpanDigest.encode(new Digester().digest()) }
    },
  }
  let now = 0
  const sleep = (span: number): Promise<void> => {
    now += span
    return Promise.resolve()
  }
  const storage = new MemoryStorage()
  const deps = {
    storage,
    store: new VersionedStore(storage),
    rpc: changingSource,
    // One byte a millisecond.
    rateLimiters: [new AdaptiveRateLimiter(1000, { now: () => now, sleep })],
    journal: await StreamingJournal.open(new MemoryWal()),
    onRows: () => undefined,
    isMoveActive: () => true,
  }
  const request = { source: 'c', move: 'm1', epoch: 5, from: ALL_ROWS.from, to: null }
  await new SpanReceiver('c', deps).stream(request, { move: 'm1', spanId: 'all', source: 'c' })
  // The digest differs, so the rows are fetched again. The second fetch waits until the rate limit
  // has allowed the first one's bytes.
  expect(now).toBeGreaterThanOrEqual(bytes.length)
})

test('throttled rows are not stored if the move is cancelled while they wait', async () => {
  let isMoveActive = true
  const sleep = (): Promise<void> => {
    isMoveActive = false
    return Promise.resolve()
  }
  const large = createRow('large', 5, 'x'.repeat(10_000))
  const slowSource: Rpc = {
    ...idleSource,
    async *open(): AsyncIterable<StreamChunk> {
      yield await Promise.resolve({ position: large.key, bytes: encodeRowBatch([large]) })
    },
  }
  const storage = new MemoryStorage()
  const deps = {
    storage,
    store: new VersionedStore(storage),
    rpc: slowSource,
    rateLimiters: [new AdaptiveRateLimiter(1000, { now: () => 0, sleep })],
    journal: await StreamingJournal.open(new MemoryWal()),
    onRows: () => undefined,
    isMoveActive: () => isMoveActive,
  }
  const request = { source: 'c', move: 'm1', epoch: 5, from: ALL_ROWS.from, to: null }
  const streaming = new SpanReceiver('c', deps).stream(request, {
    move: 'm1',
    spanId: 'all',
    source: 'c',
  })
  await expect(streaming).rejects.toThrow('movement has ended')
  expect((await storage.digest(ALL_ROWS)).entries).toBe(0)
})

test('a request that opens a stream ends with the keepalive flag that c9db32be reads', () => {
  const request = { source: 'c', move: 'm', epoch: 5, from: Uint8Array.of(7), to: null }
  expect([...encodeKeepaliveRequest(request)]).toEqual([1, 99, 1, 109, 5, 1, 7, 0, 1])
})
