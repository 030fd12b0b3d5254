/**
 * Contract tests for stores: the engine contract, plus digests, batch limits and behaviour after
 * close.
 */
import { Random } from '../../../../base/random.ts'
import { MemoryStorage } from '../memory-storage.ts'
import {
  MAX_SCAN_BATCH_BYTES,
  ALL_KEYS,
  countEntryBytes,
  type Storage,
} from '../../../../base/storage.ts'
import {
  defineCases,
  expectClosed,
  expectSame,
  expectThat,
  type ContractCase,
  type ContractFixtureFactory,
} from './case.ts'
import { applyRandomStep, engineContract, randomSpan } from './engine-contract.ts'

/**
 * Returns the contract tests that every `Storage` must pass.
 * @param seed the seed of the randomised cases
 */
export function storageContract(
  createFixture: ContractFixtureFactory<Storage>,
  seed = 1,
): readonly ContractCase[] {
  return [
    ...engineContract(createFixture, seed),
    ...defineCases(createFixture, {
      [`computes the same digests as a sorted array (seed ${seed})`]: (storage) =>
        testDigests(storage, Random.from(seed)),
      'returns many values in one call, if it implements `getEach`': (storage) =>
        testGetEach(storage, Random.from(seed)),
      'accepts an empty key': testEmptyKey,
      'scans in bounded batches, none of them empty': testBoundedBatches,
      'rejects calls after it is closed': testRejectsAfterClose,
    }),
  ]
}

async function testEmptyKey(storage: Storage): Promise<void> {
  const entry = { key: new Uint8Array(), value: Uint8Array.of(1) }
  await storage.write([entry])
  expectSame([...((await storage.get(entry.key)) ?? [])], [1], 'its value')
}

async function testBoundedBatches(storage: Storage): Promise<void> {
  const sizes = [
    1,
    MAX_SCAN_BATCH_BYTES * 2,
    10,
    10,
    MAX_SCAN_BATCH_BYTES - 2,
    MAX_SCAN_BATCH_BYTES / 2,
    MAX_SCAN_BATCH_BYTES / 2,
    3,
  ]
  const changes = sizes.map((size, i) => ({
    key: Uint8Array.of(i),
    value: new Uint8Array(size),
  }))
  for (const change of changes) await storage.write([change])
  const found: number[] = []
  for await (const batch of storage.scan(ALL_KEYS)) {
    expectThat(batch.length > 0, 'no empty batch')
    expectThat(
      batch.length === 1 || countEntryBytes(batch) <= MAX_SCAN_BATCH_BYTES,
      `a batch of at most ${MAX_SCAN_BATCH_BYTES} bytes`,
    )
    found.push(...batch.map(({ value }) => value.length))
    expectThat(found.length <= sizes.length, 'no more rows than were written')
  }
  expectSame(found, sizes, 'the sizes of all values')
}

async function testDigests(storage: Storage, random: Random): Promise<void> {
  const oracle = new MemoryStorage()
  for (let round = 0; round < 20; round++) {
    await applyRandomStep(storage, oracle, random)
    for (const span of [randomSpan(random), ALL_KEYS])
      expectSame(await storage.digest(span), await oracle.digest(span), `round ${round}, a digest`)
  }
}

async function testGetEach(storage: Storage, random: Random): Promise<void> {
  const keys = Array.from({ length: 200 }, (_, i) => Uint8Array.of(i))
  const expected = keys.map((key) => (random.int(2) === 1 ? key : undefined))
  await storage.write(expected.flatMap((key) => (key ? [{ key, value: key }] : [])))
  const actual = await storage.getEach?.(keys)
  const texts = (all: readonly (Uint8Array | undefined)[]) => all.map((value) => value?.join())
  if (actual !== undefined) expectSame(texts(actual), texts(expected), 'the values of all keys')
}

async function testRejectsAfterClose(storage: Storage): Promise<void> {
  const key = Uint8Array.of(1)
  await storage.close()
  await expectClosed({
    get: () => storage.get(key),
    write: () => storage.write([{ key, value: key }]),
    digest: () => storage.digest(ALL_KEYS),
    drop: () => storage.drop(ALL_KEYS),
    scan: async () => {
      for await (const batch of storage.scan(ALL_KEYS)) expectThat(batch.length === 0, 'no batch')
    },
  })
}
