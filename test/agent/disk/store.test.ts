/**
 * Tests the state store against a fake database: batching, order of acknowledgements, failures and
 * the checksum.
 */
import { expect, test } from '@jest/globals'
import { setImmediate as turn } from 'node:timers/promises'
import { Checksum } from '../../../src/agent/disk/state-database.js'
import { BATCH_BYTES, Store, type StateEntry } from '../../../src/agent/disk/store.js'
import { until } from '../../until.js'

class FakeDatabase {
  readonly batches: (readonly StateEntry[])[] = []
  closed = false
  private settle: ((ok: boolean) => void) | undefined

  write(entries: readonly StateEntry[]): Promise<void> {
    this.batches.push(entries)
    return new Promise((resolve, reject) => {
      this.settle = (ok) => (ok ? resolve() : reject(new Error('disk full')))
    })
  }

  close(): Promise<void> {
    this.closed = true
    return Promise.resolve()
  }

  /** Completes the write in flight, with success or failure. */
  async finish(ok: boolean): Promise<void> {
    this.settle?.(ok)
    await turn()
  }

  keys(batch: number): readonly string[] {
    return (this.batches[batch] ?? []).map(({ key }) => key)
  }
}

function scene() {
  const database = new FakeDatabase()
  const answers: (readonly [number, boolean])[] = []
  const store = new Store(database, (ticket, ok) => answers.push([ticket, ok]))
  return { database, answers, store }
}

const bytes = new Uint8Array([1, 2, 3])

test('writes in one tick form one batch and are acknowledged in order', async () => {
  const { database, answers, store } = scene()
  store.persist(1, 'a', bytes)
  store.persist(2, 'b', null)
  expect(database.batches).toHaveLength(0)
  await turn()
  expect(database.keys(0)).toEqual(['a', 'b'])
  expect(answers).toEqual([])
  await database.finish(true)
  expect(answers).toEqual([
    [1, true],
    [2, true],
  ])
})

test('writes that arrive during a batch form the next batch', async () => {
  const { database, answers, store } = scene()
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
  expect(answers.map(([ticket]) => ticket)).toEqual([1, 2, 3])
})

test('large writes in one tick are split into several batches, in order', async () => {
  const { database, answers, store } = scene()
  const half = new Uint8Array(BATCH_BYTES / 2 - 1)
  const sizes = [half, half, half, new Uint8Array(2 * BATCH_BYTES), null, half]
  sizes.forEach((each, i) => store.persist(i, String(i), each))
  for (let batch = 0; batch < 4; batch++) {
    await turn()
    await database.finish(true)
  }
  await store.flush()
  expect(database.batches.map((_, i) => database.keys(i))).toEqual([['0', '1'], ['2'], ['3'], ['4', '5']]) // prettier-ignore
  expect(answers.map(([ticket, ok]) => [ticket, ok])).toEqual(sizes.map((_, i) => [i, true]))
})

test('a failed batch is reported, and the next batch is still written', async () => {
  const { database, answers, store } = scene()
  store.persist(1, 'a', bytes)
  await turn()
  await database.finish(false)
  store.persist(2, 'b', bytes)
  await turn()
  await database.finish(true)
  expect(answers).toEqual([
    [1, false],
    [2, true],
  ])
  expect(store.failures).toBe(1)
})

test('a write that overflows the queue of a hung disk fails in order', async () => {
  const { database, answers, store } = scene()
  store.persist(1, 'a', bytes)
  await turn()
  store.persist(2, 'b', new Uint8Array(16 * 1024 * 1024))
  store.persist(3, 'c', bytes)
  await database.finish(true)
  await turn()
  await database.finish(true)
  expect(answers).toEqual([
    [1, true],
    [2, false],
    [3, true],
  ])
})

test('a write that overflowed during a failed batch can be retried', async () => {
  const { database, answers, store } = scene()
  store.persist(1, 'a', bytes)
  store.persist(2, 'b', new Uint8Array(16 * 1024 * 1024))
  await turn()
  await database.finish(false)
  // The ring retries a failed write with the same ticket.
  store.persist(2, 'b', bytes)
  await turn()
  expect(database.keys(1)).toEqual(['b'])
  await database.finish(true)
  expect(answers).toEqual([
    [1, false],
    [2, false],
    [2, true],
  ])
})

test('closing waits until everything is written', async () => {
  const { database, store } = scene()
  store.persist(1, 'a', bytes)
  const closing = store.close()
  await turn()
  expect(database.closed).toBe(false)
  await database.finish(true)
  await closing
  expect(database.closed).toBe(true)
})

test('an incrementally updated checksum equals a freshly computed one', () => {
  const grown = Checksum.over(new Map([['a', bytes]]))
  grown.set('b', new Uint8Array([9]))
  grown.set('a', null)
  expect(grown.bytes()).toEqual(Checksum.over(new Map([['b', new Uint8Array([9])]])).bytes())
})

test('the checksum detects a changed value, a lost entry and swapped values', () => {
  const whole = new Map([
    ['a', new Uint8Array([1])],
    ['b', new Uint8Array([2])],
  ])
  const sum = Checksum.over(whole).bytes()
  expect(Checksum.over(whole).matches(sum)).toBe(true)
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
    expect(Checksum.over(changed).matches(sum)).toBe(false)
  }
})

test('a hung disk is reported once, and its late acknowledgement still counts', async () => {
  const database = new FakeDatabase()
  const answers: boolean[] = []
  let hung = 0
  const store = new Store(
    database,
    (_, ok) => answers.push(ok),
    () => hung++,
    5,
  )
  store.persist(1, 'a', bytes)
  await until(() => hung > 0, 'told')
  expect(answers).toEqual([])
  await database.finish(true)
  expect(answers).toEqual([true])
  expect(hung).toBe(1)
})

test('the checksum of an empty value does not depend on its backing buffer', () => {
  const sumOf = (bytes: Uint8Array) => Checksum.over(new Map([['a', bytes]])).bytes()
  expect(sumOf(new Uint8Array(new ArrayBuffer(0)))).toEqual(sumOf(new Uint8Array(4).subarray(4)))
})
