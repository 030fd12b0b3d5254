/** Tests streaming one key span: write failures, purged rows, throttling and cancellation. */
import { expect, test } from '@jest/globals'
import { setImmediate as turn } from 'node:timers/promises'
import { ROWS } from '../../../src/rows/copying/copy-answers.js'
import { digestBytes, packed } from '../../../src/rows/copying/copy-bytes.js'
import { CopyJournal } from '../../../src/rows/copying/copy-journal.js'
import { Pace } from '../../../src/rows/pace.js'
import { copySpan } from '../../../src/rows/copying/mover.js'
import { Digester } from '../../../src/rows/digester.js'
import { MemoryStorage } from '../../../src/rows/memory-storage.js'
import { withBid } from '../../../src/rows/store/guard.js'
import { VersionedStore } from '../../../src/rows/store/versioned-store.js'
import { ALL_ROWS } from '../../../src/rows/row.js'
import type { Piece, Rpc } from '../../../src/base/rpc.js'
import { StorageError } from '../../../src/rows/storage.js'
import { idOf } from '../../cluster/fixture.js'
import { MemoryWal, row } from './rig.js'

const SILENT_TURNS = 20

class Full extends MemoryStorage {
  override write(): Promise<void> {
    return Promise.reject(new StorageError('full', 'There is no room left.', 'Free some.'))
  }
}

/** A source that sends one batch and then stays idle for some event-loop ticks. */
const source: Rpc = {
  serve: () => undefined,
  ask: () => Promise.reject(new Error('nothing is asked')),
  close: () => Promise.resolve(),
  async *open(): AsyncIterable<Piece> {
    const entry = row('key', 1, 'value')
    yield { position: entry.key, bytes: packed([entry]) }
    for (let left = SILENT_TURNS; left > 0; left--) await turn()
  },
}

test('a write that fails while the source is idle fails the stream without an unhandled rejection', async () => {
  const unheard: unknown[] = []
  const hear = (error: unknown): unknown => unheard.push(error)
  process.on('unhandledRejection', hear)
  const storage = new Full()
  const parts = {
    ...{ storage, versions: new VersionedStore(storage), rpc: source, paces: [] },
    ...{ journal: await CopyJournal.open(new MemoryWal()), onRows: () => undefined },
    isWanted: () => true,
  }
  const span = { from: new Uint8Array(), to: null }
  const request = { of: 'c', move: 'm1', epoch: 5, ...span }
  const copied = copySpan('c', request, { move: 'm1', part: 'all', source: 'c' }, parts)
  await expect(copied).rejects.toMatchObject({ trouble: 'full' })
  expect(unheard).toEqual([])
  process.off('unhandledRejection', hear)
})

test("old local rows below the source's purge watermark are deleted", async () => {
  const [kept, written] = [row('kept', 5, 'as there'), row('written', 20, 'meanwhile')]
  const deleted = Array.from({ length: 9 }, (_, i) => row(`deleted ${i}`, 5, 'long ago'))
  const digester = new Digester()
  digester.add(kept)
  const digest = digestBytes(digester.digest())
  const alone: Rpc = {
    ...source,
    async *open(_, method): AsyncIterable<Piece> {
      await turn()
      yield { position: kept.key, bytes: method === ROWS ? packed([kept]) : digest }
    },
  }
  const storage = new MemoryStorage()
  const versions = new VersionedStore(storage)
  await versions.merge([...deleted, written])
  const guarded = row('guarded', 5, 'long ago')
  const stamp = { millis: 6, counter: 0, hostId: idOf('n1') }
  const bid = { lock: 'a', token: 2, stamp }
  await versions.merge([guarded])
  await versions.bid(guarded.key, bid)
  const span = { from: ALL_ROWS.from, to: null }
  const bounds = [{ ...span, bounds: { promise: 10, floor: 10 } }]
  const parts = {
    ...{ storage, versions, rpc: alone, paces: [], bounds },
    ...{ journal: await CopyJournal.open(new MemoryWal()), onRows: () => undefined },
    isWanted: () => true,
  }
  const request = { of: 'c', move: 'm1', epoch: 5, ...span }
  await copySpan('c', request, { move: 'm1', part: 'all', source: 'c' }, parts)
  expect(await versions.holds([kept])).toBe(true)
  expect((await storage.digest(ALL_ROWS)).entries).toBe(3)
  expect(await storage.get(written.key)).toEqual(written.value)
  // The row's fence stays, so lower fencing tokens are still rejected.
  expect(await storage.get(guarded.key)).toEqual(withBid(null, bid))
})

test('rows that are fetched again are throttled too', async () => {
  const large = row('large', 5, 'x'.repeat(10_000))
  const bytes = packed([large])
  const changing: Rpc = {
    ...source,
    async *open(_, method): AsyncIterable<Piece> {
      await turn()
      const other = digestBytes(new Digester().digest())
      yield { position: large.key, bytes: method === ROWS ? bytes : other }
    },
  }
  let now = 0
  const sleep = (span: number): Promise<void> => {
    now += span
    return Promise.resolve()
  }
  const storage = new MemoryStorage()
  const parts = {
    ...{ storage, versions: new VersionedStore(storage), rpc: changing },
    // One byte a millisecond.
    paces: [new Pace(1000, { now: () => now, sleep })],
    ...{ journal: await CopyJournal.open(new MemoryWal()), onRows: () => undefined },
    isWanted: () => true,
  }
  const request = { of: 'c', move: 'm1', epoch: 5, from: ALL_ROWS.from, to: null }
  await copySpan('c', request, { move: 'm1', part: 'all', source: 'c' }, parts)
  // The second pass waits until the limiter has charged for the first.
  expect(now).toBeGreaterThanOrEqual(bytes.length)
})

test('throttled rows are not stored if the move is cancelled while they wait', async () => {
  let isWanted = true
  const sleep = (): Promise<void> => {
    isWanted = false
    return Promise.resolve()
  }
  const large = row('large', 5, 'x'.repeat(10_000))
  const slow: Rpc = {
    ...source,
    async *open(): AsyncIterable<Piece> {
      yield await Promise.resolve({ position: large.key, bytes: packed([large]) })
    },
  }
  const storage = new MemoryStorage()
  const parts = {
    ...{ storage, versions: new VersionedStore(storage), rpc: slow },
    paces: [new Pace(1000, { now: () => 0, sleep })],
    ...{ journal: await CopyJournal.open(new MemoryWal()), onRows: () => undefined },
    isWanted: () => isWanted,
  }
  const request = { of: 'c', move: 'm1', epoch: 5, from: ALL_ROWS.from, to: null }
  const copied = copySpan('c', request, { move: 'm1', part: 'all', source: 'c' }, parts)
  await expect(copied).rejects.toThrow('movement has ended')
  expect((await storage.digest(ALL_ROWS)).entries).toBe(0)
})
