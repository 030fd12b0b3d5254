/**
 * Tests the state store against a fake database: batching, order of acknowledgements, failures and
 * the checksum.
 */
import { expect, test } from '@jest/globals'
import { setImmediate as turn } from 'node:timers/promises'
import { StateChecksum } from '../../../src/agent/disk/state-database.ts'
import {
  MAX_STATE_BATCH_BYTES,
  StateStore,
  type StateEntry,
} from '../../../src/agent/disk/state-store.ts'
import { until } from '../../harness/until.ts'

class FakeDatabase {
  readonly batches: (readonly StateEntry[])[] = []
  closed = false
  private completeWrite: ((ok: boolean) => void) | undefined

  write(entries: readonly StateEntry[]): Promise<void> {
    this.batches.push(entries)
    return new Promise((resolve, reject) => {
      this.completeWrite = (ok) => (ok ? resolve() : reject(new Error('disk full')))
    })
  }

  close(): Promise<void> {
    this.closed = true
    return Promise.resolve()
  }

  /** Completes the write in flight, with success or failure. */
  async finish(ok: boolean): Promise<void> {
    this.completeWrite?.(ok)
    await turn()
  }

  keys(batch: number): readonly string[] {
    return (this.batches[batch] ?? []).map(({ key }) => key)
  }
}

function createStore() {
  const database = new FakeDatabase()
  const results: (readonly [number, boolean])[] = []
  const store = new StateStore(database, (writeId, ok) => results.push([writeId, ok]))
  return { database, results, store }
}

const bytes = new Uint8Array([1, 2, 3])

test('writes in one tick form one batch and are acknowledged in order', async () => {
  const { database, results, store } = createStore()
  store.persist(1, 'a', bytes)
  store.persist(2, 'b', null)
  expect(database.batches).toHaveLength(0)
  await turn()
  expect(database.keys(0)).toEqual(['a', 'b'])
  expect(results).toEqual([])
  await database.finish(true)
  expect(results).toEqual([
    [1, true],
    [2, true],
  ])
})

test('writes that arrive during a batch form the next batch', async () => {
  const { database, results, store } = createStore()
  store.persist(1, 'a', bytes)
  await turn()
  store.persist(2, 'b', bytes)
  await turn()
  store.persist(3, 'c', bytes)
  await turn()
  expect(database.batches).toHaveLength(1)
  await database.finish(true)
  await turn()
  expect(database.keys(1)).toEqual(['b', 'c'])
  await database.finish(true)
  expect(results.map(([writeId]) => writeId)).toEqual([1, 2, 3])
})

test('large writes in one tick are split into several batches, in order', async () => {
  const { database, results, store } = createStore()
  const half = new Uint8Array(MAX_STATE_BATCH_BYTES / 2 - 1)
  const sizes = [half, half, half, new Uint8Array(2 * MAX_STATE_BATCH_BYTES), null, half]
  sizes.forEach((each, i) => store.persist(i, String(i), each))
  for (let batch = 0; batch < 4; batch++) {
    await turn()
    await database.finish(true)
  }
  await store.flush()
  expect(database.batches.map((_, i) => database.keys(i))).toEqual([['0', '1'], ['2'], ['3'], ['4', '5']]) // oxfmt-ignore
  expect(results.map(([writeId, ok]) => [writeId, ok])).toEqual(sizes.map((_, i) => [i, true]))
})

test('a failed batch is reported, and the next batch is still written', async () => {
  const { database, results, store } = createStore()
  store.persist(1, 'a', bytes)
  await turn()
  await database.finish(false)
  store.persist(2, 'b', bytes)
  await turn()
  await database.finish(true)
  expect(results).toEqual([
    [1, false],
    [2, true],
  ])
  expect(store.failures).toBe(1)
})

test('a write that overflows the queue of a hung disk fails in order', async () => {
  const { database, results, store } = createStore()
  store.persist(1, 'a', bytes)
  await turn()
  store.persist(2, 'b', new Uint8Array(16 * 1024 * 1024))
  store.persist(3, 'c', bytes)
  await database.finish(true)
  await turn()
  await database.finish(true)
  expect(results).toEqual([
    [1, true],
    [2, false],
    [3, true],
  ])
})

test('a write that overflowed during a failed batch can be retried', async () => {
  const { database, results, store } = createStore()
  store.persist(1, 'a', bytes)
  store.persist(2, 'b', new Uint8Array(16 * 1024 * 1024))
  await turn()
  await database.finish(false)
  // The ring retries a failed write with the same write ID.
  store.persist(2, 'b', bytes)
  await turn()
  expect(database.keys(1)).toEqual(['b'])
  await database.finish(true)
  expect(results).toEqual([
    [1, false],
    [2, false],
    [2, true],
  ])
})

test('closing waits until everything is written', async () => {
  const { database, store } = createStore()
  store.persist(1, 'a', bytes)
  const closing = store.close()
  await turn()
  expect(database.closed).toBe(false)
  await database.finish(true)
  await closing
  expect(database.closed).toBe(true)
})

test('an incrementally updated checksum equals a freshly computed one', () => {
  const incremental = StateChecksum.fromEntries(new Map([['a', bytes]]))
  incremental.set('b', new Uint8Array([9]))
  incremental.set('a', null)
  expect(incremental.encode()).toEqual(
    StateChecksum.fromEntries(new Map([['b', new Uint8Array([9])]])).encode(),
  )
})

test('the checksum detects a changed value, a lost entry and swapped values', () => {
  const entries = new Map([
    ['a', new Uint8Array([1])],
    ['b', new Uint8Array([2])],
  ])
  const checksum = StateChecksum.fromEntries(entries).encode()
  expect(StateChecksum.fromEntries(entries).matches(checksum)).toBe(true)
  for (const other of [
    [['a', [1]]],
    [
      ['a', [1]],
      ['b', [3]],
    ],
    [
      ['a', [2]],
      ['b', [1]],
    ],
  ] as const) {
    const changed = new Map(other.map(([key, value]) => [key, new Uint8Array(value)]))
    expect(StateChecksum.fromEntries(changed).matches(checksum)).toBe(false)
  }
})

test('a hung disk is reported once, and its late acknowledgement still counts', async () => {
  const database = new FakeDatabase()
  const results: boolean[] = []
  let hangReports = 0
  const store = new StateStore(
    database,
    (_, ok) => results.push(ok),
    () => hangReports++,
    5,
  )
  store.persist(1, 'a', bytes)
  await until(() => hangReports > 0, 'the report of the hung disk')
  expect(results).toEqual([])
  await database.finish(true)
  expect(results).toEqual([true])
  expect(hangReports).toBe(1)
})

test('the checksum of an empty value does not depend on its backing buffer', () => {
  const computeChecksum = (bytes: Uint8Array) =>
    StateChecksum.fromEntries(new Map([['a', bytes]])).encode()
  expect(computeChecksum(new Uint8Array(new ArrayBuffer(0)))).toEqual(
    computeChecksum(new Uint8Array(4).subarray(4)),
  )
})
