/**
 * Tests VersionedStore, through which all row writes pass. The newest version must win regardless
 * of arrival order.
 */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { WATERMARK_KEYS_SPAN } from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { MAX_GROUP_COMMIT_BYTES } from '../../../../src/features/kv/core/store/commit-queue.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { encodeRowEntry } from '../../../../src/features/kv/core/row.ts'
import type { WriteResult } from '../../../../src/features/kv/core/store/write-rules.ts'
import { decodeRowVersion } from '../../../../src/features/kv/core/version.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'
import {
  CorruptRowError,
  type Change,
  type Entry,
  type Span,
} from '../../../../src/base/storage.ts'

const ALL = { from: new Uint8Array(), to: null }

async function readContents(storage: MemoryStorage): Promise<Map<string, string>> {
  const found = new Map<string, string>()
  for await (const batch of storage.scan(ALL))
    for (const { key, value } of batch) found.set(key.join(), value.join())
  return found
}

const anyEntry: fc.Arbitrary<Entry> = fc.record({
  key: fc.uint8Array({ maxLength: 2, max: 3 }),
  value: fc.uint8Array({ maxLength: 3 }),
})
/** Batches of entries, each with a flag that selects merging as a sorted run. */
const anyWork = fc.array(fc.tuple(fc.boolean(), fc.array(anyEntry, { maxLength: 24 })), {
  maxLength: 6,
})

test('concurrent merges of batches and sorted runs keep the newest version of each key', async () => {
  await fc.assert(
    fc.property(anyWork, async (work) => {
      const storage = new MemoryStorage()
      const store = new VersionedStore(storage)
      // Reference model: the greatest value written for each key.
      const expected = new Map<string, Uint8Array>()
      const pending = work.map(([isRun, entries]) => {
        for (const { key, value } of entries) {
          const stored = expected.get(key.join())
          if (stored === undefined || compareBytes(stored, value) < 0)
            expected.set(key.join(), value)
        }
        return isRun ? store.mergeSorted(toSortedRun(entries)) : store.merge(entries)
      })
      await Promise.all(pending)
      const values = [...expected].map(([key, value]): [string, string] => [key, value.join()])
      expect(await readContents(storage)).toEqual(new Map(values))
    }),
  )
})

/** Sorts entries by key and keeps the greatest value of each key. */
function toSortedRun(entries: readonly Entry[]): Entry[] {
  const sorted = [...entries].sort(
    (a, b) => compareBytes(a.key, b.key) || compareBytes(b.value, a.value),
  )
  return sorted.filter(({ key }, i) => key.join() !== sorted[i - 1]?.key.join())
}

test('concurrent merges share one disk write, and versions already stored are not rewritten', async () => {
  let writes = 0
  class CountingStorage extends MemoryStorage {
    override write(changes: readonly Change[]): Promise<void> {
      writes++
      return super.write(changes)
    }
  }
  const store = new VersionedStore(new CountingStorage())
  const entry = (n: number): Entry => ({ key: Uint8Array.of(n), value: Uint8Array.of(n) })
  await Promise.all(Array.from({ length: 50 }, (_, n) => store.merge([entry(n)])))
  expect(writes).toBe(2)
  await Promise.all(Array.from({ length: 50 }, (_, n) => store.merge([entry(n)])))
  expect(writes).toBe(2)
})

test('concurrent fencing tokens share one disk write and see the row writes in the same group', async () => {
  let writes = 0
  class CountingStorage extends MemoryStorage {
    override write(changes: readonly Change[]): Promise<void> {
      writes++
      return super.write(changes)
    }
  }
  const store = new VersionedStore(new CountingStorage())
  const stamp = { millis: 5, counter: 0, hostId: hostIdFor('n1') }
  const resultsByRow = Array.from({ length: 50 }, async (_, n) => {
    const guard = { lock: 'a', token: 6, own: true, free: false }
    const row = { keyspace: 'shop', key: Uint8Array.of(n), value: Uint8Array.of(n), stamp, guard }
    const { key, value } = encodeRowEntry(row)
    // Alternate the order of the write and the tokens, since both orders must work.
    const presentTokens = [7, 8].map(
      (token) => () => store.presentToken(key, { lock: 'a', token, stamp }),
    )
    const put = (): Promise<WriteResult> => store.put({ key, value }, 'client')
    const all: readonly (() => Promise<WriteResult | Uint8Array>)[] =
      n % 2 === 0 ? [put, ...presentTokens] : [...presentTokens, put]
    return Promise.all(all.map((each) => each()))
  })
  for (const results of await Promise.all(resultsByRow)) {
    const writeResult = results.find((each) => 'kind' in each)
    const returnedVersions = results.flatMap((each) =>
      each instanceof Uint8Array ? [decodeRowVersion(each)] : [],
    )
    const isAccepted = writeResult?.kind === 'written' && writeResult.instead === undefined
    expect(returnedVersions.map((version) => version?.bid?.token)).toEqual([7, 8])
    expect(returnedVersions.every((version) => (version?.guard !== undefined) === isAccepted)).toBe(
      true,
    )
  }
  expect(writes).toBe(2)
})

test('group commits are bounded in bytes, and concurrent lookups in number', async () => {
  const written: number[] = []
  const lookups = { active: 0, peak: 0 }
  class RecordingStorage extends MemoryStorage {
    override async get(key: Uint8Array): Promise<Uint8Array | undefined> {
      lookups.peak = Math.max(lookups.peak, ++lookups.active)
      await Promise.resolve()
      lookups.active--
      return super.get(key)
    }
    override write(changes: readonly Change[]): Promise<void> {
      written.push(changes.reduce((sum, { value }) => sum + (value?.length ?? 0), 0))
      return super.write(changes)
    }
  }
  const storage = new RecordingStorage()
  const store = new VersionedStore(storage)
  const value = new Uint8Array(MAX_GROUP_COMMIT_BYTES / 64)
  const entries = Array.from({ length: 300 }, (_, n) => ({ key: Uint8Array.of(n >> 8, n), value }))
  await Promise.all(entries.map((entry) => store.put(entry)))
  expect(written.reduce((sum, bytes) => sum + bytes, 0)).toBe(300 * value.length)
  expect(Math.max(...written)).toBeLessThanOrEqual(MAX_GROUP_COMMIT_BYTES)
  expect(written.length).toBeLessThan(10)
  await store.merge(entries)
  expect(lookups.peak).toBeLessThanOrEqual(16)
})

test('lookups are batched, and fall back to single gets if a batch fails', async () => {
  const batchSizes: number[] = []
  let isCorrupt = false
  let gets = 0
  class RecordingStorage extends MemoryStorage {
    override get(key: Uint8Array): Promise<Uint8Array | undefined> {
      gets++
      return super.get(key)
    }

    override getEach(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
      if (isCorrupt) return Promise.reject(new Error('a damaged block'))
      batchSizes.push(keys.length)
      return super.getEach(keys)
    }
  }
  const storage = new RecordingStorage()
  const store = new VersionedStore(storage)
  const rows = (count: number, value: Uint8Array): Entry[] =>
    Array.from({ length: count }, (_, n) => ({ key: Uint8Array.of(n), value }))
  await store.merge(rows(200, Uint8Array.of(1)))
  expect(batchSizes.splice(0)).toEqual([16, 32, 64, 88])
  // Large rows keep lookup batches small, to bound memory.
  await store.merge(rows(48, new Uint8Array(64 * 1024).fill(2)))
  expect(batchSizes.splice(0)).toEqual([16, 32])
  await store.merge(rows(48, Uint8Array.of(1)))
  expect(batchSizes.splice(0)).toEqual([16, 16, 16])
  isCorrupt = true
  gets = 0
  await store.merge(rows(50, Uint8Array.of(3)))
  expect([batchSizes.length, gets]).toEqual([0, 50])
  expect([...(await readContents(storage)).values()].filter((value) => value === '3')).toHaveLength(
    50,
  )
})

test('streaming waits for one batch of client writes to other ranges, not the whole queue', async () => {
  const written: Change[][] = []
  class RecordingStorage extends MemoryStorage {
    override write(changes: readonly Change[]): Promise<void> {
      written.push([...changes])
      return super.write(changes)
    }
  }
  const store = new VersionedStore(new RecordingStorage())
  const value = new Uint8Array(MAX_GROUP_COMMIT_BYTES / 8)
  const rows = Array.from({ length: 80 }, (_, n) => ({ key: Uint8Array.of(1, n), value }))
  const pending = rows.map((entry) => store.put(entry, 'client'))
  const span = { from: Uint8Array.of(2), to: Uint8Array.of(3) }
  await store.updateWatermarks([span], (stored) => ({ ...stored, writeBarrier: 1 }))
  await store.mergeSorted([{ key: Uint8Array.of(2, 1), value }])
  // The batch in flight, the watermarks, one more client batch, and the streamed rows.
  expect(written.length).toBeLessThanOrEqual(4)
  await Promise.all(pending)
  expect(written.flat().filter(({ key }) => key[0] === 1)).toHaveLength(80)
})

test('a failed disk write rejects all its callers, and later writes succeed', async () => {
  let isFull = true
  class FullStorage extends MemoryStorage {
    override write(changes: readonly Change[]): Promise<void> {
      return isFull ? Promise.reject(new Error('full')) : super.write(changes)
    }
  }
  const store = new VersionedStore(new FullStorage())
  const entry = { key: Uint8Array.of(1), value: Uint8Array.of(1) }
  const [first, second] = await Promise.allSettled([store.merge([entry]), store.merge([entry])])
  expect([first.status, second.status]).toEqual(['rejected', 'rejected'])
  isFull = false
  await store.merge([entry])
})

test('a lost row that was overwritten is repaired if it becomes corrupt again', async () => {
  const key = Uint8Array.of(2)
  let isCorrupt = true
  class CorruptibleStorage extends MemoryStorage {
    override get(requestedKey: Uint8Array): Promise<Uint8Array | undefined> {
      return isCorrupt
        ? Promise.reject(new CorruptRowError(requestedKey, 'damaged'))
        : super.get(requestedKey)
    }

    override async write(changes: readonly Change[]): Promise<void> {
      await super.write(changes)
      isCorrupt = false
    }
  }
  const storage = new CorruptibleStorage()
  const store = new VersionedStore(storage)
  store.restoreRow = () => Promise.resolve('lost')
  await store.put({ key, value: Uint8Array.of(5) })
  isCorrupt = true
  store.restoreRow = async (corruptKey) => {
    await store.replace(corruptKey, Uint8Array.of(5))
    return 'restored'
  }
  await store.put({ key, value: Uint8Array.of(3) })
  expect(await readContents(storage)).toEqual(new Map([['2', '5']]))
})

test('corrupt watermarks are discarded only once, so newer ones survive', async () => {
  class CorruptWatermarkStorage extends MemoryStorage {
    /** Resumes the second `drop` call, which blocks. */
    resumeDrop = (): void => undefined
    private isCorrupt = true
    private drops = 0
    override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
      if (this.isCorrupt && compareBytes(span.from, WATERMARK_KEYS_SPAN.from) === 0)
        throw new CorruptRowError(span.from, 'The checksum is wrong.')
      yield* super.scan(span)
    }
    override async drop(span: Span): Promise<void> {
      if (++this.drops > 1) await new Promise<void>((resolve) => (this.resumeDrop = resolve))
      this.isCorrupt = false
      await super.drop(span)
    }
  }
  const storage = new CorruptWatermarkStorage()
  const store = new VersionedStore(storage)
  const updating = store.updateWatermarks([ALL], () => ({ writeBarrier: 7, purgeWatermark: 7 }))
  const read = store.readWatermarks()
  await updating
  storage.resumeDrop()
  await read
  const reloaded = await new VersionedStore(storage).readWatermarks()
  expect(reloaded.at(Uint8Array.of(1))).toEqual({ writeBarrier: 7, purgeWatermark: 7 })
})
