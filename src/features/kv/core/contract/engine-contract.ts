/**
 * Contract tests for storage engines: key order, atomic batches, scans during writes, drops and
 * reopening. The oracle is a sorted array. Failures that need a real disk (a kill during a batch, a
 * corrupt file, a full disk) are left to each engine's own tests; `batchesForever` and
 * `checkBatches` are the two halves of a kill test.
 */
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import { Random } from '../../../../base/random.ts'
import { MemoryStorage } from '../memory-storage.ts'
import {
  MAX_CONSECUTIVE_EMPTY_BATCHES,
  MAX_STORAGE_KEY_BYTES,
  MAX_SCAN_BATCH_BYTES,
  MAX_STORAGE_VALUE_BYTES,
  ALL_KEYS,
  type Change,
  type Engine,
  type Entry,
  type Span,
} from '../../../../base/storage.ts'
import {
  defineCases,
  expectSame,
  expectThat,
  type ContractCase,
  type ContractFixture,
  type ContractFixtureFactory,
} from './case.ts'

/** The most key and value bytes that an agent writes in one batch. */
const MAX_WRITE_BYTES = 4 * 1024 * 1024
/** A streaming batch has thousands of changes if the rows are small. */
const MAX_WRITE_CHANGES = 10_000
/** More rows than any engine reads in one page. */
const MULTI_PAGE_ROWS = 2500
/** A page of this many 1 MiB rows exceeds the response limit for an out-of-process engine. */
const LARGE_ROW_COUNT = 66

/**
 * Returns the contract tests that every `Engine` must pass.
 * @param seed the seed of the randomised case
 * @param keyBytes the longest key that the engine must accept
 */
export function engineContract(
  createFixture: ContractFixtureFactory<Engine>,
  seed = 1,
  keyBytes = MAX_STORAGE_KEY_BYTES,
): readonly ContractCase[] {
  const keySize = keyBytes === MAX_STORAGE_KEY_BYTES ? '64 KiB' : `${keyBytes} bytes`
  return defineCases(createFixture, {
    'returns what was written, and nothing else': testReadAfterWrite,
    'preserves arbitrary bytes in keys and values': (engine) =>
      testArbitraryBytes(engine, keyBytes),
    'applies the last of several changes to one key': testLastChangeWins,
    'accepts an empty value and a value of 1 MiB': testValueSizes,
    [`accepts a key of ${keySize}`]: (engine) => testLongestKey(engine, keyBytes),
    'either stores a longer key intact or rejects its whole batch': (engine) =>
      testOversizedKeys(engine, keyBytes),
    'accepts 4 MiB in one write': testLargeWrite,
    'accepts 10,000 changes in one write': testManyChanges,
    'orders keys bytewise': testKeyOrder,
    'scans and drops key ranges of thousands of rows': testManyRows,
    'scans adjacent rows of 1 MiB': testLargeRows,
    'copies the buffers that it is given': testCopiesBuffers,
    'scans each key exactly once during concurrent writes': testScanDuringWrites,
    'allows a scan to be abandoned early': testAbandonedScan,
    'serves gets and scans during a write': testReadsDuringWrite,
    'drops a key range and nothing outside it': testDropRange,
    'keeps all data when it is reopened': testReopen,
    [`behaves like a sorted array (seed ${seed})`]: (engine) =>
      testAgainstOracle(engine, Random.from(seed)),
  })
}

async function testReadAfterWrite(engine: Engine): Promise<void> {
  expectSame(toText(await engine.get(toBytes('a'))), 'nothing', 'an absent key')
  await engine.write([put('a', '1'), put('b', '2')])
  expectSame(toText(await engine.get(toBytes('a'))), '1', 'a')
  await engine.write([put('a', '3'), { key: toBytes('b'), value: null }])
  expectSame(toText(await engine.get(toBytes('a'))), '3', 'the overwritten key a')
  expectSame(toText(await engine.get(toBytes('b'))), 'nothing', 'b, deleted')
  await engine.write([{ key: toBytes('never'), value: null }])
  await engine.write([])
}

async function testArbitraryBytes(engine: Engine, keyBytes: number): Promise<void> {
  const all = Uint8Array.from({ length: 256 }, (_, byte) => byte)
  const key = all.subarray(0, keyBytes)
  await engine.write([{ key, value: all }, ...[...all].map(putSingleByte)])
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

function putSingleByte(byte: number): Change {
  return { key: Uint8Array.of(byte), value: Uint8Array.of(byte) }
}

async function testLastChangeWins(engine: Engine): Promise<void> {
  await engine.write([put('a', '1'), { key: toBytes('a'), value: null }, put('b', '1')])
  await engine.write([{ key: toBytes('b'), value: null }, put('b', '2')])
  expectSame(await readKeys(engine, ALL_KEYS), ['b'], 'the keys')
  expectSame(toText(await engine.get(toBytes('b'))), '2', 'b')
}

async function testValueSizes(engine: Engine): Promise<void> {
  const value = new Uint8Array(MAX_STORAGE_VALUE_BYTES).fill(7)
  await engine.write([put('empty', ''), { key: toBytes('large'), value }])
  expectSame(toText(await engine.get(toBytes('empty'))), '', 'the empty value')
  const found = await engine.get(toBytes('large'))
  expectThat(isSameBytes(found, value), 'the largest value to be returned by a get')
  const [large] = await readEntries(engine, { from: toBytes('large'), to: null })
  expectThat(isSameBytes(large?.value, value), 'the largest value to be returned by a scan')
}

/** Many engines have a lower key limit. They are still usable if all row keys are short. */
async function testLongestKey(engine: Engine, keyBytes: number): Promise<void> {
  const key = new Uint8Array(keyBytes).fill(255)
  await engine.write([put('a', '1'), { key, value: toBytes('value') }])
  expectSame(toText(await engine.get(key)), 'value', 'its value')
  const found = await readEntries(engine, { from: toBytes('b'), to: null })
  expectThat(
    found.length === 1 && isSameBytes(found[0]?.key, key),
    'the key to be returned by a scan',
  )
}

/** A silently truncated key could collide with another row's key. */
async function testOversizedKeys(engine: Engine, keyBytes: number): Promise<void> {
  for (let size = keyBytes + 1; ; size = Math.min(2 * size, MAX_STORAGE_KEY_BYTES)) {
    const keys = [1, 2].map((last) => new Uint8Array(size).fill(255).fill(last, size - 1))
    for (const key of keys) {
      const companionKey = toBytes(`beside ${key.at(-1)}`)
      const isAccepted = await engine
        .write([
          { key, value: key },
          { key: companionKey, value: key },
        ])
        .then(
          () => true,
          () => false,
        )
      const value = isAccepted ? key : undefined
      const found = [await engine.get(companionKey), isAccepted ? await engine.get(key) : undefined]
      const isConsistent = found.every((each) => (value ? isSameBytes(each, value) : !each))
      expectThat(
        isConsistent,
        `a key of ${size} bytes to be stored intact, or its write to change nothing`,
      )
      await engine.write([{ key: companionKey, value: null }])
    }
    for (const { key } of await readEntries(engine, ALL_KEYS))
      expectThat(key.length === size, `only the keys of ${size} bytes that were written`)
    await engine.drop(ALL_KEYS)
    if (size >= MAX_STORAGE_KEY_BYTES) return
  }
}

async function testManyRows(engine: Engine): Promise<void> {
  const keys = Array.from({ length: MULTI_PAGE_ROWS }, (_, i) => String(i).padStart(4, '0'))
  for (let from = 0; from < MULTI_PAGE_ROWS; from += 500)
    await engine.write(keys.slice(from, from + 500).map((key) => put(key, key)))
  const count = async (span: Span): Promise<number> => (await readKeys(engine, span)).length
  expectSame(await count(ALL_KEYS), MULTI_PAGE_ROWS, 'the total number of rows')
  const span = { from: toBytes('0250'), to: toBytes('2250') }
  expectSame(await count(span), 2000, 'the rows in a key range')
  await engine.drop(span)
  const remaining = keys.filter((key) => key < '0250' || key >= '2250')
  expectSame(await readKeys(engine, ALL_KEYS), remaining, 'the remaining keys')
  await engine.drop(ALL_KEYS)
  expectSame(await count(ALL_KEYS), 0, 'rows after all were dropped')
}

async function testLargeRows(engine: Engine): Promise<void> {
  const value = new Uint8Array(MAX_STORAGE_VALUE_BYTES).fill(7)
  for (const key of numberedKeys(LARGE_ROW_COUNT))
    await engine.write([{ key: toBytes(key), value }])
  let found = 0
  for await (const batch of checkedScan(engine, ALL_KEYS)) found += batch.length
  expectSame(found, LARGE_ROW_COUNT, 'the rows')
}

function isSameBytes(found: Uint8Array | null | undefined, expected: Uint8Array): boolean {
  return found !== null && found !== undefined && compareBytes(found, expected) === 0
}

async function testLargeWrite(engine: Engine): Promise<void> {
  const value = new Uint8Array(MAX_WRITE_BYTES / 8).fill(7)
  await engine.write(numberedKeys(8).map((key) => ({ key: toBytes(key), value })))
  expectSame(await readKeys(engine, ALL_KEYS), numberedKeys(8), 'the keys')
}

async function testManyChanges(engine: Engine): Promise<void> {
  const value = toBytes('x')
  const encodeKey = (i: number): Uint8Array => Uint8Array.of(i >> 8, i)
  await engine.write(
    Array.from({ length: MAX_WRITE_CHANGES }, (_, i) => ({ key: encodeKey(i), value })),
  )
  for (const i of [0, MAX_WRITE_CHANGES / 2, MAX_WRITE_CHANGES - 1])
    expectSame(toText(await engine.get(encodeKey(i))), 'x', `the value of change ${i + 1}`)
}

async function testKeyOrder(engine: Engine): Promise<void> {
  const keys = [[0], [0, 0], [0, 255], [1], [127], [128], [128, 0], [255], [255, 255]]
  const shuffled = [3, 7, 0, 5, 1, 8, 2, 6, 4].map((i) => keys[i] ?? [])
  await engine.write(shuffled.map((key) => ({ key: Uint8Array.from(key), value: toBytes('x') })))
  const found = (await readEntries(engine, ALL_KEYS)).map(({ key }) => [...key])
  expectSame(found, keys, 'the order')
  const span = { from: Uint8Array.of(0, 0), to: Uint8Array.of(128) }
  const within = (await readEntries(engine, span)).map(({ key }) => [...key])
  expectSame(
    within,
    [[0, 0], [0, 255], [1], [127]],
    'a key range, which includes its start and excludes its end',
  )
  const nothing = { from: Uint8Array.of(9), to: Uint8Array.of(3) }
  expectSame(await readEntries(engine, nothing), [], 'a key range that ends before it starts')
}

async function testCopiesBuffers(engine: Engine): Promise<void> {
  const key = toBytes('key')
  const value = toBytes('value')
  await engine.write([{ key, value }])
  key.fill(0)
  value.fill(0)
  expectSame(toText(await engine.get(toBytes('key'))), 'value', 'the value')
}

/**
 * A scan needs no snapshot: rows are merged by version, so a concurrently changed row may appear in
 * its old or new state.
 */
async function testScanDuringWrites(engine: Engine): Promise<void> {
  const value = new Uint8Array(MAX_SCAN_BATCH_BYTES / 4)
  await engine.write(numberedKeys(20).map((key) => ({ key: toBytes(key), value })))
  const seen: string[] = []
  for await (const batch of checkedScan(engine, ALL_KEYS)) {
    if (seen.length === 0) {
      await engine.write([put('99', 'late'), put('095', 'new'), put('11', 'changed')])
      await engine.write([{ key: toBytes('10'), value: null }, ...numberedKeys(3).map(deletion)])
      await engine.drop({ from: toBytes('15'), to: null })
    }
    seen.push(...batch.map(({ key }) => toText(key)))
  }
  expectSame(seen, [...new Set(seen)].sort(), 'the keys in order, each once')
  const untouched = numberedKeys(15).filter((key) => key > '02' && key !== '10')
  expectSame(
    untouched.filter((key) => !seen.includes(key)),
    [],
    'keys that the scan skipped',
  )
  expectSame(
    await readKeys(engine, ALL_KEYS),
    '03 04 05 06 07 08 09 095 11 12 13 14'.split(' '),
    'the result of the next scan',
  )
}

function deletion(key: string): Change {
  return { key: toBytes(key), value: null }
}

async function testReadsDuringWrite(engine: Engine): Promise<void> {
  const old = (key: string): Uint8Array => toBytes(key.repeat(500))
  await engine.write(numberedKeys(100).map((key) => ({ key: toBytes(key), value: old(key) })))
  const writing = engine.write(numberedKeys(100).map((key) => put(key, `new ${key}`)))
  const gets = numberedKeys(100).map((key) => engine.get(toBytes(key)))
  const [keys, got] = await Promise.all([readKeys(engine, ALL_KEYS), Promise.all(gets), writing])
  expectSame(keys, numberedKeys(100), 'the keys of a scan during a write')
  for (const [i, key] of numberedKeys(100).entries()) {
    const isRight = isSameBytes(got[i], old(key)) || isSameBytes(got[i], toBytes(`new ${key}`))
    expectThat(
      isRight,
      'each get to return the old or the new value of its key, in a buffer that is not reused',
    )
  }
}

async function testAbandonedScan(engine: Engine): Promise<void> {
  const value = new Uint8Array(MAX_SCAN_BATCH_BYTES)
  await engine.write(numberedKeys(8).map((key) => ({ key: toBytes(key), value })))
  for (let round = 0; round < 20; round++) {
    const scan = checkedScan(engine, ALL_KEYS)
    expectThat((await scan.next()).done !== true, 'a first batch')
    await scan.return()
  }
}

async function testDropRange(engine: Engine): Promise<void> {
  await engine.write(numberedKeys(20).map((key) => put(key, key)))
  await engine.drop({ from: toBytes('05'), to: toBytes('15') })
  await engine.drop({ from: toBytes('18'), to: toBytes('17') })
  const remaining = numberedKeys(20).filter((key) => key < '05' || key >= '15')
  expectSame(await readKeys(engine, ALL_KEYS), remaining, 'the remaining rows')
  await engine.drop({ from: toBytes('17'), to: null })
  const fewer = remaining.filter((key) => key < '17')
  expectSame(await readKeys(engine, ALL_KEYS), fewer, 'the remaining rows after a second drop')
}

async function testReopen(engine: Engine, { reopen }: ContractFixture<Engine>): Promise<void> {
  if (reopen === undefined) return
  await engine.write(numberedKeys(50).map((key) => put(key, `value ${key}`)))
  await engine.drop({ from: toBytes('20'), to: toBytes('30') })
  await engine.write([
    deletion('01'),
    put('02', 'again'),
    put('03', ''),
    ...[0, 10, 255].map(putSingleByte),
  ])
  const before = await dumpEntries(engine, ALL_KEYS)
  // Without this check, an engine that stores nothing would pass the comparison below.
  expectThat(before.length > 0, 'the rows that were written, but found none')
  const again = await reopen()
  expectSame(await dumpEntries(again, ALL_KEYS), before, 'the rows after reopening')
}

async function testAgainstOracle(engine: Engine, random: Random): Promise<void> {
  const oracle = new MemoryStorage()
  const expectSameRows = async (span: Span, what: string): Promise<void> =>
    expectSame(await dumpEntries(engine, span), await dumpEntries(oracle, span), what)
  for (let round = 0; round < 60; round++) {
    await applyRandomStep(engine, oracle, random)
    await expectSameRows(randomSpan(random), `round ${round}, a scan`)
    const { key } = randomChange(random)
    expectSame(
      toText(await engine.get(key)),
      toText(await oracle.get(key)),
      `round ${round}, a get`,
    )
  }
  await expectSameRows(ALL_KEYS, 'all remaining rows')
}

/** Applies the same random write, and sometimes a drop, to both the subject and the oracle. */
export async function applyRandomStep(
  engine: Engine,
  oracle: Engine,
  random: Random,
): Promise<void> {
  const dropped = random.int(8) === 0 ? randomSpan(random) : undefined
  const changes = Array.from({ length: random.int(20) }, () => randomChange(random))
  for (const each of [engine, oracle]) {
    await each.write(changes)
    if (dropped !== undefined) await each.drop(dropped)
  }
}

/** Together with the value size below, makes a batch large enough for a kill to tear it. */
const CRASH_BATCH_ENTRIES = 100
const CRASH_VALUE_DIGITS = 100

/**
 * Writes batches until the process is killed. All entries of a batch contain its number, which is
 * yielded once the batch is acknowledged. To test a crash, run this in a process, kill that
 * process, and call `checkBatches` on the reopened engine.
 */
export async function* batchesForever(engine: Engine, first = 1): AsyncGenerator<number> {
  for (let number = first; ; number++) {
    const value = toBytes(String(number).padStart(CRASH_VALUE_DIGITS, '0'))
    await engine.write(
      Array.from({ length: CRASH_BATCH_ENTRIES }, (_, i) => ({ key: Uint8Array.of(i), value })),
    )
    yield number
  }
}

/**
 * Checks that no batch written by `batchesForever` is torn, and that no acknowledged batch is lost.
 */
export async function checkBatches(engine: Engine, acknowledged: number): Promise<void> {
  const entries = await readEntries(engine, ALL_KEYS)
  const numbers = [...new Set(entries.map(({ value }) => toText(value)))]
  if (acknowledged === 0 && numbers.length === 0) return
  expectThat(entries.length > 0, `batch ${acknowledged} or a later one, but found no rows`)
  expectThat(
    numbers.length === 1 && entries.length === CRASH_BATCH_ENTRIES,
    'exactly one complete batch',
  )
  expectThat(Number(numbers[0]) >= acknowledged, `batch ${acknowledged} or a later one`)
}

function randomChange(random: Random): Change {
  const key = randomKey(random)
  if (random.int(4) === 0) return { key, value: null }
  return { key, value: Uint8Array.from({ length: random.int(30) }, () => random.int(256)) }
}

export function randomSpan(random: Random): Span {
  return { from: randomKey(random), to: random.int(5) === 0 ? null : randomKey(random) }
}

/**
 * Keys are short and use few byte values, so that they often collide or are prefixes of each other.
 */
function randomKey(random: Random): Uint8Array {
  const parts = [0, 1, 127, 128, 255]
  return Uint8Array.from({ length: 1 + random.int(3) }, () => parts[random.int(5)] ?? 0)
}

/** Yields the non-empty batches of a scan. Fails if the scan repeats a key or would never end. */
async function* checkedScan(engine: Engine, span: Span): AsyncGenerator<readonly Entry[], void> {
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
    expectThat(empty <= MAX_CONSECUTIVE_EMPTY_BATCHES, 'a scan to end after its last row')
    if (batch.length > 0) yield batch
  }
}

async function readEntries(engine: Engine, span: Span): Promise<Entry[]> {
  const entries: Entry[] = []
  for await (const batch of checkedScan(engine, span)) entries.push(...batch)
  return entries
}

async function readKeys(engine: Engine, span: Span): Promise<string[]> {
  return (await readEntries(engine, span)).map(({ key }) => toText(key))
}

async function dumpEntries(engine: Engine, span: Span): Promise<string[]> {
  return (await readEntries(engine, span)).map(({ key, value }) => `${key.join()}=${value.join()}`)
}

function numberedKeys(count: number): string[] {
  return Array.from({ length: count }, (_, i) => String(i).padStart(2, '0'))
}

function put(key: string, value: string): Change {
  return { key: toBytes(key), value: toBytes(value) }
}

function toBytes(value: string): Uint8Array {
  return Uint8Array.from(value, (letter) => letter.charCodeAt(0))
}

function toText(found: Uint8Array | null | undefined): string {
  return found === undefined || found === null ? 'nothing' : String.fromCharCode(...found)
}
