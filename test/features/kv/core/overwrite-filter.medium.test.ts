/** Tests that a store skips the read before a write only if the read could change nothing. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { setImmediate } from 'node:timers/promises'
import type { Change, Entry } from '../../../../src/base/storage.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { ALL_ROWS, encodeRowEntry } from '../../../../src/features/kv/core/row.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import type { RowGuard } from '../../../../src/features/kv/core/version.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'

const NOON = 1_800_000_000_000
const FENCE = { lock: 'leader', token: 1 }
const METADATA = { from: new Uint8Array(), to: ALL_ROWS.from }

class ObservedStorage extends MemoryStorage {
  readCount = 0
  /** Whether writes report a failure although they are stored. */
  isFailing = false

  override get(key: Uint8Array): Promise<Uint8Array | undefined> {
    this.readCount++
    return super.get(key)
  }

  override async write(changes: readonly Change[]): Promise<void> {
    await super.write(changes)
    if (this.isFailing) throw new Error('the disk fails')
  }
}

class ExclusiveStorage extends ObservedStorage {
  readonly hasNoOtherWriter = true
}

function createStamp(millis: number, counter = 0) {
  return { millis: NOON + millis, counter, hostId: hostIdFor('n1') }
}

function createTombstone(name: string, millis: number, counter: number): Entry {
  const stamp = createStamp(millis, counter)
  return encodeRowEntry({ keyspace: 'shop', key: Buffer.from(name), value: null, stamp })
}

function createRow(name: string, millis: number, counter = 0, guard?: RowGuard): Entry {
  const key = Buffer.from(name)
  const stamp = createStamp(millis, counter)
  return encodeRowEntry({ keyspace: 'shop', key, value: key, stamp, ...(guard && { guard }) })
}

/** Resolves when a first write has made the store scan its rows. */
async function openStore(storage: ObservedStorage): Promise<VersionedStore> {
  const store = new VersionedStore(storage)
  await store.put(createRow('first', 0), 'client')
  await setImmediate()
  return store
}

test('new writes cause no reads, even if their batches arrive out of timestamp order', async () => {
  const storage = new ExclusiveStorage()
  const store = await openStore(storage)
  await store.presentToken(createRow('fenced', 0).key, { ...FENCE, stamp: createStamp(0) })
  storage.readCount = 0
  await store.putAll([createRow('a', 20), createRow('b', 21)])
  await store.putAll([createRow('c', 10), createRow('d', 11)])
  await store.put(createRow('a', 30), 'client')
  expect(storage.readCount).toBe(0)

  const result = await store.put(createRow('a', 25), 'client')
  expect(result).toEqual({ kind: 'written', instead: createRow('a', 30).value })
})

test('the scan of a large store takes many writes, and misses no row', async () => {
  const storage = new ExclusiveStorage()
  const names = Array.from({ length: 20_000 }, (_, i) => `row ${i}`)
  await storage.write(names.map((name) => createRow(name, 100)))
  const store = new VersionedStore(storage)
  await store.flush()
  storage.readCount = 0
  for (let i = 0; i < 200; i++) {
    await store.put(createRow('new', 200 + i), 'client')
    await setImmediate()
  }
  expect(storage.readCount).toBeGreaterThan(20)
  expect(storage.readCount).toBeLessThan(200)

  const results = await store.putAll(names.map((name) => createRow(name, 50)))
  expect(results.filter((result) => !('instead' in result))).toEqual([])
})

const anyStep = fc.record({
  operation: fc.oneof(
    { arbitrary: fc.constantFrom('put', 'putAll', 'copy', 'merge'), weight: 8 },
    { arbitrary: fc.constantFrom('restart', 'loseMetadata', 'raiseWatermarks'), weight: 3 },
    fc.constantFrom('guard', 'presentToken'),
  ),
  name: fc.constantFrom('a', 'b'),
  millis: fc.constantFrom(1, 2, 3, 5000, 5001, 10_000),
  counter: fc.nat(1),
  isDelete: fc.nat(2).map((draw) => draw === 0),
  isFailing: fc.nat(4).map((draw) => draw === 0),
})
type Step = typeof anyStep extends fc.Arbitrary<infer T> ? T : never

function runStep(store: VersionedStore, step: Step): Promise<unknown> {
  const { operation, name, millis, counter, isDelete } = step
  const row = (isDelete ? createTombstone : createRow)(name, millis, counter)
  if (operation === 'put') return store.put(row, 'client')
  if (operation === 'putAll') return store.putAll([row])
  if (operation === 'copy') return store.put(row, 'copy')
  if (operation === 'raiseWatermarks') return raiseWatermarks(store, NOON + millis)
  if (operation === 'merge') return store.merge([row])
  if (operation === 'presentToken')
    return store.presentToken(row.key, { ...FENCE, stamp: createStamp(millis) })
  return store.merge([createRow(name, millis, counter, { ...FENCE, own: true, free: false })])
}

function raiseWatermarks(store: VersionedStore, time: number): Promise<void> {
  return store.updateWatermarks([ALL_ROWS], (current) => {
    const raised = Math.max(time, current.writeBarrier)
    return { ...current, writeBarrier: raised, purgeWatermark: raised }
  })
}

/** Returns the result of each step, followed by the stored rows. */
async function runSteps(steps: readonly Step[], storage: ObservedStorage): Promise<unknown[]> {
  let store = await openStore(storage)
  const results: unknown[] = []
  for (const step of steps) {
    const restarts = step.operation === 'restart' || step.operation === 'loseMetadata'
    storage.isFailing = step.isFailing && !restarts
    if (step.operation === 'loseMetadata') await storage.drop(METADATA)
    if (restarts) store = await openStore(storage)
    else results.push(await runStep(store, step).catch(() => 'failed'))
  }
  for await (const batch of storage.scan(ALL_ROWS)) results.push(...batch)
  return results
}

test('skipping reads changes no result and no row, with deletes, fences, watermarks, failed writes, restarts and lost metadata', async () => {
  await fc.assert(
    fc.property(fc.array(anyStep, { maxLength: 12, size: 'max' }), async (steps) => {
      const withReads = await runSteps(steps, new ObservedStorage())
      expect(await runSteps(steps, new ExclusiveStorage())).toEqual(withReads)
    }),
    { numRuns: 1000 },
  )
})
