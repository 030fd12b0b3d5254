/**
 * The store against a database that the test holds in its hand: batches, tickets in order,
 * failures, the sum.
 */
import { expect, test } from '@jest/globals'
import { setImmediate as turn } from 'node:timers/promises'
import { Checksum } from '../../../src/agent/disk/state-database.js'
import { BATCH_BYTES, Store, type StateEntry } from '../../../src/agent/disk/store.js'
import { until } from '../../until.js'

class FakeDatabase {
  /** Batches given so far; bounded by the test. */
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

  /** Ends the batch that is being written. */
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

test('what is persisted in one turn is one batch, answered in the order of tickets', async () => {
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

test('what comes while a batch is written waits and goes out together', async () => {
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

test('many bytes of one turn go out as several batches, in order', async () => {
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

test('a batch that fails is answered so, and the next one is written', async () => {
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

test('what a hanging disk cannot take is refused in its turn', async () => {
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

test('what was refused beside a batch that failed is written once it is given again', async () => {
  const { database, answers, store } = scene()
  store.persist(1, 'a', bytes)
  store.persist(2, 'b', new Uint8Array(16 * 1024 * 1024))
  await turn()
  await database.finish(false)
  // The ring repeats a refused write under the same ticket.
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

test('the sum of a changed set is the sum of the set as it is now', () => {
  const grown = Checksum.over(new Map([['a', bytes]]))
  grown.set('b', new Uint8Array([9]))
  grown.set('a', null)
  expect(grown.bytes()).toEqual(Checksum.over(new Map([['b', new Uint8Array([9])]])).bytes())
})

test('the sum notices a changed value, a lost entry and two values changed over', () => {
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

test('a disk that does not answer is told of, and answers count once they come', async () => {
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

test('an empty value has one sum, whatever memory it is a part of', () => {
  const sumOf = (bytes: Uint8Array) => Checksum.over(new Map([['a', bytes]])).bytes()
  expect(sumOf(new Uint8Array(new ArrayBuffer(0)))).toEqual(sumOf(new Uint8Array(4).subarray(4)))
})
