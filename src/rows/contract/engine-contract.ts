/**
 * Contract tests for storage engines: key order, atomic batches, scans during writes, drops and
 * reopening. The oracle is a sorted array. Failures that need a real disk (a kill during a batch, a
 * corrupt file, a full disk) are left to each engine's own tests; `batchesForever` and
 * `checkBatches` are the two halves of a kill test.
 */
import { compareBytes } from '../../base/byte-order.js'
import { Random } from '../../base/random.js'
import { MemoryStorage } from '../memory-storage.js'
import {
  EMPTY_BATCHES,
  KEY_BYTES,
  SCAN_BYTES,
  VALUE_BYTES,
  ALL_KEYS,
  type Change,
  type Engine,
  type Entry,
  type Span,
} from '../storage.js'
import { caseOn, expectSame, expectThat, type Case, type Make } from './case.js'

/** The most key and value bytes that an agent writes in one batch. */
const WRITTEN_BYTES = 4 * 1024 * 1024
/** A streaming batch has thousands of changes if the rows are small. */
const WRITTEN_CHANGES = 10_000
/** More rows than any engine reads in one page. */
const MANY = 2500
/** A page of this many 1 MiB rows exceeds the response limit for an out-of-process engine. */
const LARGE = 66

/**
 * Returns the contract tests that every `Engine` must pass.
 * @param seed the seed of the randomised case
 * @param keyBytes the longest key that the engine must accept
 */
export function engineContract(
  make: Make<Engine>,
  seed = 1,
  keyBytes = KEY_BYTES,
): readonly Case[] {
  const on = (name: string, body: Parameters<typeof caseOn<Engine>>[2]): Case =>
    caseOn(make, name, body)
  return [
    on('returns what was written, and nothing else', givesBack),
    on('preserves arbitrary bytes in keys and values', (engine) => anyBytes(engine, keyBytes)),
    on('applies the last of several changes to one key', lastCounts),
    on('accepts an empty value and a value of 1 MiB', valuesOfAnySize),
    on(`accepts a key of ${keyBytes === KEY_BYTES ? '64 KiB' : `${keyBytes} bytes`}`, (engine) =>
      longKey(engine, keyBytes),
    ),
    on('either stores a longer key intact or rejects its whole batch', (engine) =>
      longerKeys(engine, keyBytes),
    ),
    on('accepts 4 MiB in one write', largeWrite),
    on('accepts 10,000 changes in one write', longWrite),
    on('orders keys bytewise', inOrder),
    on('scans and drops key ranges of thousands of rows', manyRows),
    on('scans adjacent rows of 1 MiB', largeRows),
    on('copies the buffers that it is given', ownCopy),
    on('scans each key exactly once during concurrent writes', besideWrites),
    on('allows a scan to be abandoned early', leftEarly),
    on('serves gets and scans during a write', sideBySide),
    on('drops a key range and nothing outside it', dropsSpan),
    on('keeps all data when it is reopened', async (engine, { reopen }) => {
      if (reopen !== undefined) await reopens(engine, reopen)
    }),
    on(`behaves like a sorted array (seed ${seed})`, (engine) =>
      likeAnArray(engine, Random.from(seed)),
    ),
  ]
}

async function givesBack(engine: Engine): Promise<void> {
  expectSame(text(await engine.get(bytes('a'))), 'nothing', 'an absent key')
  await engine.write([put('a', '1'), put('b', '2')])
  expectSame(text(await engine.get(bytes('a'))), '1', 'a')
  await engine.write([put('a', '3'), { key: bytes('b'), value: null }])
  expectSame(text(await engine.get(bytes('a'))), '3', 'the overwritten key a')
  expectSame(text(await engine.get(bytes('b'))), 'nothing', 'b, deleted')
  await engine.write([{ key: bytes('never'), value: null }])
  await engine.write([])
}

async function anyBytes(engine: Engine, keyBytes: number): Promise<void> {
  const all = Uint8Array.from({ length: 256 }, (_, byte) => byte)
  const key = all.subarray(0, keyBytes)
  await engine.write([{ key, value: all }, ...[...all].map(single)])
  // With `keyBytes` of 1, this key was overwritten by one of the single-byte keys.
  if (keyBytes > 1)
    expectSame(
      [...((await engine.get(key)) ?? [])],
      [...all],
      'the value that contains all 256 bytes',
    )
  for (const byte of all)
    expectSame((await engine.get(Uint8Array.of(byte)))?.[0], byte, `the value of the key ${byte}`)
}

function single(byte: number): Change {
  return { key: Uint8Array.of(byte), value: Uint8Array.of(byte) }
}

async function lastCounts(engine: Engine): Promise<void> {
  await engine.write([put('a', '1'), { key: bytes('a'), value: null }, put('b', '1')])
  await engine.write([{ key: bytes('b'), value: null }, put('b', '2')])
  expectSame(await keysIn(engine, ALL_KEYS), ['b'], 'the keys')
  expectSame(text(await engine.get(bytes('b'))), '2', 'b')
}

async function valuesOfAnySize(engine: Engine): Promise<void> {
  const value = new Uint8Array(VALUE_BYTES).fill(7)
  await engine.write([put('empty', ''), { key: bytes('large'), value }])
  expectSame(text(await engine.get(bytes('empty'))), '', 'the empty value')
  const found = await engine.get(bytes('large'))
  expectThat(isSame(found, value), 'the largest value to be returned by a get')
  const [large] = await entriesIn(engine, { from: bytes('large'), to: null })
  expectThat(isSame(large?.value, value), 'the largest value to be returned by a scan')
}

/** Many engines have a lower key limit. They are still usable if all row keys are short. */
async function longKey(engine: Engine, keyBytes: number): Promise<void> {
  const key = new Uint8Array(keyBytes).fill(255)
  await engine.write([put('a', '1'), { key, value: bytes('value') }])
  expectSame(text(await engine.get(key)), 'value', 'its value')
  const found = await entriesIn(engine, { from: bytes('b'), to: null })
  expectThat(found.length === 1 && isSame(found[0]?.key, key), 'the key to be returned by a scan')
}

/** A silently truncated key could collide with another row's key. */
async function longerKeys(engine: Engine, keyBytes: number): Promise<void> {
  for (let size = keyBytes + 1; ; size = Math.min(2 * size, KEY_BYTES)) {
    const keys = [1, 2].map((last) => new Uint8Array(size).fill(255).fill(last, size - 1))
    for (const key of keys) {
      const beside = bytes(`beside ${key.at(-1)}`)
      const isTaken = await engine
        .write([
          { key, value: key },
          { key: beside, value: key },
        ])
        .then(
          () => true,
          () => false,
        )
      const value = isTaken ? key : undefined
      const found = [await engine.get(beside), isTaken ? await engine.get(key) : undefined]
      const isKept = found.every((each) => (value ? isSame(each, value) : !each))
      expectThat(
        isKept,
        `a key of ${size} bytes to be stored intact, or its write to change nothing`,
      )
      await engine.write([{ key: beside, value: null }])
    }
    for (const { key } of await entriesIn(engine, ALL_KEYS))
      expectThat(key.length === size, `only the keys of ${size} bytes that were written`)
    await engine.drop(ALL_KEYS)
    if (size >= KEY_BYTES) return
  }
}

async function manyRows(engine: Engine): Promise<void> {
  const keys = Array.from({ length: MANY }, (_, i) => String(i).padStart(4, '0'))
  for (let from = 0; from < MANY; from += 500)
    await engine.write(keys.slice(from, from + 500).map((key) => put(key, key)))
  const count = async (span: Span): Promise<number> => (await keysIn(engine, span)).length
  expectSame(await count(ALL_KEYS), MANY, 'the total number of rows')
  const span = { from: bytes('0250'), to: bytes('2250') }
  expectSame(await count(span), 2000, 'the rows in a key range')
  await engine.drop(span)
  const left = keys.filter((key) => key < '0250' || key >= '2250')
  expectSame(await keysIn(engine, ALL_KEYS), left, 'the remaining keys')
  await engine.drop(ALL_KEYS)
  expectSame(await count(ALL_KEYS), 0, 'rows after all were dropped')
}

async function largeRows(engine: Engine): Promise<void> {
  const value = new Uint8Array(VALUE_BYTES).fill(7)
  for (const key of numbered(LARGE)) await engine.write([{ key: bytes(key), value }])
  let found = 0
  for await (const batch of scanned(engine, ALL_KEYS)) found += batch.length
  expectSame(found, LARGE, 'the rows')
}

function isSame(found: Uint8Array | null | undefined, wanted: Uint8Array): boolean {
  return found !== null && found !== undefined && compareBytes(found, wanted) === 0
}

async function largeWrite(engine: Engine): Promise<void> {
  const value = new Uint8Array(WRITTEN_BYTES / 8).fill(7)
  await engine.write(numbered(8).map((key) => ({ key: bytes(key), value })))
  expectSame(await keysIn(engine, ALL_KEYS), numbered(8), 'the keys')
}

async function longWrite(engine: Engine): Promise<void> {
  const value = bytes('x')
  const keyOf = (i: number): Uint8Array => Uint8Array.of(i >> 8, i)
  await engine.write(Array.from({ length: WRITTEN_CHANGES }, (_, i) => ({ key: keyOf(i), value })))
  for (const i of [0, WRITTEN_CHANGES / 2, WRITTEN_CHANGES - 1])
    expectSame(text(await engine.get(keyOf(i))), 'x', `the value of change ${i + 1}`)
}

async function inOrder(engine: Engine): Promise<void> {
  const keys = [[0], [0, 0], [0, 255], [1], [127], [128], [128, 0], [255], [255, 255]]
  const shuffled = [3, 7, 0, 5, 1, 8, 2, 6, 4].map((i) => keys[i] ?? [])
  await engine.write(shuffled.map((key) => ({ key: Uint8Array.from(key), value: bytes('x') })))
  const found = (await entriesIn(engine, ALL_KEYS)).map(({ key }) => [...key])
  expectSame(found, keys, 'the order')
  const span = { from: Uint8Array.of(0, 0), to: Uint8Array.of(128) }
  const within = (await entriesIn(engine, span)).map(({ key }) => [...key])
  expectSame(
    within,
    [[0, 0], [0, 255], [1], [127]],
    'a key range, which includes its start and excludes its end',
  )
  const nothing = { from: Uint8Array.of(9), to: Uint8Array.of(3) }
  expectSame(await entriesIn(engine, nothing), [], 'a key range that ends before it starts')
}

async function ownCopy(engine: Engine): Promise<void> {
  const [key, value] = [bytes('key'), bytes('value')]
  await engine.write([{ key, value }])
  key.fill(0)
  value.fill(0)
  expectSame(text(await engine.get(bytes('key'))), 'value', 'the value')
}

/**
 * A scan needs no snapshot: rows are merged by version, so a concurrently changed row may appear in
 * its old or new state.
 */
async function besideWrites(engine: Engine): Promise<void> {
  const value = new Uint8Array(SCAN_BYTES / 4)
  await engine.write(numbered(20).map((key) => ({ key: bytes(key), value })))
  const seen: string[] = []
  for await (const batch of scanned(engine, ALL_KEYS)) {
    if (seen.length === 0) {
      await engine.write([put('99', 'late'), put('095', 'new'), put('11', 'changed')])
      await engine.write([{ key: bytes('10'), value: null }, ...numbered(3).map(removed)])
      await engine.drop({ from: bytes('15'), to: null })
    }
    seen.push(...batch.map(({ key }) => text(key)))
  }
  expectSame(seen, [...new Set(seen)].sort(), 'the keys in order, each once')
  const lasting = numbered(15).filter((key) => key > '02' && key !== '10')
  expectSame(
    lasting.filter((key) => !seen.includes(key)),
    [],
    'keys that the scan skipped',
  )
  expectSame(
    await keysIn(engine, ALL_KEYS),
    '03 04 05 06 07 08 09 095 11 12 13 14'.split(' '),
    'the result of the next scan',
  )
}

function removed(key: string): Change {
  return { key: bytes(key), value: null }
}

async function sideBySide(engine: Engine): Promise<void> {
  const old = (key: string): Uint8Array => bytes(key.repeat(500))
  await engine.write(numbered(100).map((key) => ({ key: bytes(key), value: old(key) })))
  const writing = engine.write(numbered(100).map((key) => put(key, `new ${key}`)))
  const gets = numbered(100).map((key) => engine.get(bytes(key)))
  const [keys, got] = await Promise.all([keysIn(engine, ALL_KEYS), Promise.all(gets), writing])
  expectSame(keys, numbered(100), 'the keys of a scan during a write')
  for (const [i, key] of numbered(100).entries()) {
    const isRight = isSame(got[i], old(key)) || isSame(got[i], bytes(`new ${key}`))
    expectThat(
      isRight,
      'each get to return the old or the new value of its key, in a buffer that is not reused',
    )
  }
}

async function leftEarly(engine: Engine): Promise<void> {
  const value = new Uint8Array(SCAN_BYTES)
  await engine.write(numbered(8).map((key) => ({ key: bytes(key), value })))
  for (let round = 0; round < 20; round++) {
    const scan = scanned(engine, ALL_KEYS)
    expectThat((await scan.next()).done !== true, 'a first batch')
    await scan.return()
  }
}

async function dropsSpan(engine: Engine): Promise<void> {
  await engine.write(numbered(20).map((key) => put(key, key)))
  await engine.drop({ from: bytes('05'), to: bytes('15') })
  await engine.drop({ from: bytes('18'), to: bytes('17') })
  const left = numbered(20).filter((key) => key < '05' || key >= '15')
  expectSame(await keysIn(engine, ALL_KEYS), left, 'the remaining rows')
  await engine.drop({ from: bytes('17'), to: null })
  const fewer = left.filter((key) => key < '17')
  expectSame(await keysIn(engine, ALL_KEYS), fewer, 'the remaining rows after a second drop')
}

async function reopens(engine: Engine, reopen: () => Promise<Engine>): Promise<void> {
  await engine.write(numbered(50).map((key) => put(key, `value ${key}`)))
  await engine.drop({ from: bytes('20'), to: bytes('30') })
  await engine.write([
    removed('01'),
    put('02', 'again'),
    put('03', ''),
    ...[0, 10, 255].map(single),
  ])
  const before = await shown(engine, ALL_KEYS)
  // Without this check, an engine that stores nothing would pass the comparison below.
  expectThat(before.length > 0, 'the rows that were written, but found none')
  const again = await reopen()
  expectSame(await shown(again, ALL_KEYS), before, 'the rows after reopening')
}

async function likeAnArray(engine: Engine, random: Random): Promise<void> {
  const oracle = new MemoryStorage()
  for (let round = 0; round < 60; round++) {
    await changeBoth(engine, oracle, random)
    const span = someSpan(random)
    expectSame(await shown(engine, span), await shown(oracle, span), `round ${round}, a scan`)
    const { key } = someChange(random)
    expectSame(text(await engine.get(key)), text(await oracle.get(key)), `round ${round}, a get`)
  }
  expectSame(await shown(engine, ALL_KEYS), await shown(oracle, ALL_KEYS), 'all remaining rows')
}

/** Applies the same random write, and sometimes a drop, to both the subject and the oracle. */
export async function changeBoth(engine: Engine, oracle: Engine, random: Random): Promise<void> {
  const dropped = random.int(8) === 0 ? someSpan(random) : undefined
  const changes = Array.from({ length: random.int(20) }, () => someChange(random))
  for (const each of [engine, oracle]) {
    await each.write(changes)
    if (dropped !== undefined) await each.drop(dropped)
  }
}

/** Together with the value size below, makes a batch large enough for a kill to tear it. */
const BATCH = 100
const PADDED = 100

/**
 * Writes batches until the process is killed. All entries of a batch contain its number, which is
 * yielded once the batch is acknowledged.
 */
export async function* batchesForever(engine: Engine, first = 1): AsyncGenerator<number> {
  for (let number = first; ; number++) {
    const value = bytes(String(number).padStart(PADDED, '0'))
    await engine.write(Array.from({ length: BATCH }, (_, i) => ({ key: Uint8Array.of(i), value })))
    yield number
  }
}

/**
 * Checks that no batch written by `batchesForever` is torn, and that no acknowledged batch is lost.
 */
export async function checkBatches(engine: Engine, acknowledged: number): Promise<void> {
  const entries = await entriesIn(engine, ALL_KEYS)
  const numbers = [...new Set(entries.map(({ value }) => text(value)))]
  if (acknowledged === 0 && numbers.length === 0) return
  expectThat(entries.length > 0, `batch ${acknowledged} or a later one, but found no rows`)
  expectThat(numbers.length === 1 && entries.length === BATCH, 'exactly one complete batch')
  expectThat(Number(numbers[0]) >= acknowledged, `batch ${acknowledged} or a later one`)
}

function someChange(random: Random): Change {
  const key = someKey(random)
  if (random.int(4) === 0) return { key, value: null }
  return { key, value: Uint8Array.from({ length: random.int(30) }, () => random.int(256)) }
}

export function someSpan(random: Random): Span {
  return { from: someKey(random), to: random.int(5) === 0 ? null : someKey(random) }
}

/**
 * Keys are short and use few byte values, so that they often collide or are prefixes of each other.
 */
function someKey(random: Random): Uint8Array {
  const parts = [0, 1, 127, 128, 255]
  return Uint8Array.from({ length: 1 + random.int(3) }, () => parts[random.int(5)] ?? 0)
}

/** Yields the non-empty batches of a scan. Fails if the scan repeats a key or would never end. */
async function* scanned(engine: Engine, span: Span): AsyncGenerator<readonly Entry[], void> {
  const seen = new Set<string>()
  let empty = 0
  for await (const batch of engine.scan(span)) {
    for (const { key } of batch) {
      const { size } = seen
      expectThat(
        seen.add(key.join()).size > size,
        'a scan to return each key once, but one was repeated',
      )
    }
    empty = batch.length === 0 ? empty + 1 : 0
    expectThat(empty <= EMPTY_BATCHES, 'a scan to end after its last row')
    if (batch.length > 0) yield batch
  }
}

async function entriesIn(engine: Engine, span: Span): Promise<Entry[]> {
  const entries: Entry[] = []
  for await (const batch of scanned(engine, span)) entries.push(...batch)
  return entries
}

async function keysIn(engine: Engine, span: Span): Promise<string[]> {
  return (await entriesIn(engine, span)).map(({ key }) => text(key))
}

async function shown(engine: Engine, span: Span): Promise<string[]> {
  return (await entriesIn(engine, span)).map(({ key, value }) => `${key.join()}=${value.join()}`)
}

function numbered(count: number): string[] {
  return Array.from({ length: count }, (_, i) => String(i).padStart(2, '0'))
}

function put(key: string, value: string): Change {
  return { key: bytes(key), value: bytes(value) }
}

function bytes(said: string): Uint8Array {
  return Uint8Array.from(said, (letter) => letter.charCodeAt(0))
}

function text(found: Uint8Array | null | undefined): string {
  return found === undefined || found === null ? 'nothing' : String.fromCharCode(...found)
}
