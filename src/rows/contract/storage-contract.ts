/**
 * Contract tests for stores: the engine contract, plus digests, batch limits and behaviour after
 * close.
 */
import { Random } from '../../base/random.js'
import { MemoryStorage } from '../memory-storage.js'
import { SCAN_BYTES, ALL_KEYS, type Storage } from '../storage.js'
import { caseOn, expectClosed, expectSame, expectThat, type Case, type Make } from './case.js'
import { changeBoth, engineContract, someSpan } from './engine-contract.js'

/**
 * Returns the contract tests that every `Storage` must pass.
 * @param seed the seed of the randomised cases
 */
export function storageContract(make: Make<Storage>, seed = 1): readonly Case[] {
  return [
    ...engineContract(make, seed),
    caseOn(make, `computes the same digests as a sorted array (seed ${seed})`, (storage) =>
      digests(storage, Random.from(seed)),
    ),
    caseOn(make, 'returns many values in one call, if it implements `getEach`', (storage) =>
      many(storage, Random.from(seed)),
    ),
    caseOn(make, 'accepts an empty key', emptyKey),
    caseOn(make, 'scans in bounded batches, none of them empty', boundedBatches),
    caseOn(make, 'rejects calls after it is closed', closed),
  ]
}

async function emptyKey(storage: Storage): Promise<void> {
  const entry = { key: new Uint8Array(), value: Uint8Array.of(1) }
  await storage.write([entry])
  expectSame([...((await storage.get(entry.key)) ?? [])], [1], 'its value')
}

async function boundedBatches(storage: Storage): Promise<void> {
  const sizes = [1, SCAN_BYTES * 2, 10, 10, SCAN_BYTES - 2, SCAN_BYTES / 2, SCAN_BYTES / 2, 3]
  const changes = sizes.map((size, i) => ({
    key: Uint8Array.of(i),
    value: new Uint8Array(size),
  }))
  for (const change of changes) await storage.write([change])
  const found: number[] = []
  for await (const batch of storage.scan(ALL_KEYS)) {
    const size = batch.reduce((sum, { key, value }) => sum + key.length + value.length, 0)
    expectThat(batch.length > 0, 'no empty batch')
    expectThat(batch.length === 1 || size <= SCAN_BYTES, `a batch of at most ${SCAN_BYTES} bytes`)
    found.push(...batch.map(({ value }) => value.length))
    expectThat(found.length <= sizes.length, 'no more rows than were written')
  }
  expectSame(found, sizes, 'the sizes of all values')
}

async function digests(storage: Storage, random: Random): Promise<void> {
  const oracle = new MemoryStorage()
  for (let round = 0; round < 20; round++) {
    await changeBoth(storage, oracle, random)
    for (const span of [someSpan(random), ALL_KEYS])
      expectSame(await storage.digest(span), await oracle.digest(span), `round ${round}, a digest`)
  }
}

async function many(storage: Storage, random: Random): Promise<void> {
  const keys = Array.from({ length: 200 }, (_, i) => Uint8Array.of(i))
  const held = keys.map((key) => (random.int(2) === 1 ? key : undefined))
  await storage.write(held.flatMap((key) => (key ? [{ key, value: key }] : [])))
  const said = await storage.getEach?.(keys)
  const texts = (all: readonly (Uint8Array | undefined)[]) => all.map((value) => value?.join())
  if (said !== undefined) expectSame(texts(said), texts(held), 'the values of all keys')
}

async function closed(storage: Storage): Promise<void> {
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
