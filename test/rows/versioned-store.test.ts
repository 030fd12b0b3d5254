/**
 * Tests VersionedStore, through which all row writes pass. The newest version must win regardless
 * of arrival order.
 */
import { expect, test } from '@jest/globals'
import fc from 'fast-check'
import { compareBytes } from '../../src/base/byte-order.js'
import { MemoryStorage } from '../../src/features/kv/core/memory-storage.js'
import { WATERMARK_KEYS_SPAN } from '../../src/features/kv/core/store/repair-watermarks.js'
import {
  MAX_GROUP_COMMIT_BYTES,
  VersionedStore,
} from '../../src/features/kv/core/store/versioned-store.js'
import { encodeRowEntry } from '../../src/features/kv/core/row.js'
import type { WriteResult } from '../../src/features/kv/core/store/write-rules.js'
import { decodeRowVersion } from '../../src/features/kv/core/version.js'
import { hostIdFor } from '../cluster/fixture.js'
import { DamagedRow, type Change, type Entry, type Span } from '../../src/base/storage.js'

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
    fc.asyncProperty(anyWork, async (work) => {
      const storage = new MemoryStorage()
      const versions = new VersionedStore(storage)
      // Reference model: the greatest value written for each key.
      const expected = new Map<string, Uint8Array>()
      const done = work.map(([isRun, entries]) => {
        for (const { key, value } of entries) {
          const stored = expected.get(key.join())
          if (stored === undefined || compareBytes(stored, value) < 0)
            expected.set(key.join(), value)
        }
        return isRun ? versions.mergeSorted(toSortedRun(entries)) : versions.merge(entries)
      })
      await Promise.all(done)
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
  class Counted extends MemoryStorage {
    override write(changes: readonly Change[]): Promise<void> {
      writes++
      return super.write(changes)
    }
  }
  const versions = new VersionedStore(new Counted())
  const entry = (n: number): Entry => ({ key: Uint8Array.of(n), value: Uint8Array.of(n) })
  await Promise.all(Array.from({ length: 50 }, (_, n) => versions.merge([entry(n)])))
  expect(writes).toBe(2)
  await Promise.all(Array.from({ length: 50 }, (_, n) => versions.merge([entry(n)])))
  expect(writes).toBe(2)
})

test('concurrent fencing tokens share one disk write and see the row writes in the same group', async () => {
  let writes = 0
  class Counted extends MemoryStorage {
    override write(changes: readonly Change[]): Promise<void> {
      writes++
      return super.write(changes)
    }
  }
  const versions = new VersionedStore(new Counted())
  const stamp = { millis: 5, counter: 0, hostId: hostIdFor('n1') }
  const shown = Array.from({ length: 50 }, async (_, n) => {
    const guard = { lock: 'a', token: 6, own: true, free: false }
    const row = { keyspace: 'shop', key: Uint8Array.of(n), value: Uint8Array.of(n), stamp, guard }
    const { key, value } = encodeRowEntry(row)
    // Alternate the order of the write and the tokens, since both orders must work.
    const bids = [7, 8].map(
      (token) => () => versions.presentToken(key, { lock: 'a', token, stamp }),
    )
    const put = (): Promise<WriteResult> => versions.put({ key, value }, 'client')
    const all: readonly (() => Promise<WriteResult | Uint8Array>)[] =
      n % 2 === 0 ? [put, ...bids] : [...bids, put]
    return Promise.all(all.map((each) => each()))
  })
  for (const answers of await Promise.all(shown)) {
    const taken = answers.find((each) => 'kind' in each)
    const seen = answers.flatMap((each) =>
      each instanceof Uint8Array ? [decodeRowVersion(each)] : [],
    )
    const isAccepted = taken?.kind === 'written' && taken.instead === undefined
    expect(seen.map((version) => version?.bid?.token)).toEqual([7, 8])
    expect(seen.every((version) => (version?.guard !== undefined) === isAccepted)).toBe(true)
  }
  expect(writes).toBe(2)
})

test('group commits are bounded in bytes, and concurrent lookups in number', async () => {
  const written: number[] = []
  const lookups = { now: 0, most: 0 }
  class Watched extends MemoryStorage {
    override async get(key: Uint8Array): Promise<Uint8Array | undefined> {
      lookups.most = Math.max(lookups.most, ++lookups.now)
      await Promise.resolve()
      lookups.now--
      return super.get(key)
    }
    override write(changes: readonly Change[]): Promise<void> {
      written.push(changes.reduce((sum, { value }) => sum + (value?.length ?? 0), 0))
      return super.write(changes)
    }
  }
  const storage = new Watched()
  const versions = new VersionedStore(storage)
  const value = new Uint8Array(MAX_GROUP_COMMIT_BYTES / 64)
  const entries = Array.from({ length: 300 }, (_, n) => ({ key: Uint8Array.of(n >> 8, n), value }))
  await Promise.all(entries.map((entry) => versions.put(entry)))
  expect(written.reduce((sum, bytes) => sum + bytes, 0)).toBe(300 * value.length)
  expect(Math.max(...written)).toBeLessThanOrEqual(MAX_GROUP_COMMIT_BYTES)
  expect(written.length).toBeLessThan(10)
  await versions.merge(entries)
  expect(lookups.most).toBeLessThanOrEqual(16)
})

test('lookups are batched, and fall back to single gets if a batch fails', async () => {
  const batchSizes: number[] = []
  let [isDamaged, gets] = [false, 0]
  class Watched extends MemoryStorage {
    override get(key: Uint8Array): Promise<Uint8Array | undefined> {
      gets++
      return super.get(key)
    }

    override getEach(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
      if (isDamaged) return Promise.reject(new Error('a damaged block'))
      batchSizes.push(keys.length)
      return super.getEach(keys)
    }
  }
  const storage = new Watched()
  const versions = new VersionedStore(storage)
  const rows = (count: number, value: Uint8Array): Entry[] =>
    Array.from({ length: count }, (_, n) => ({ key: Uint8Array.of(n), value }))
  await versions.merge(rows(200, Uint8Array.of(1)))
  expect(batchSizes.splice(0)).toEqual([16, 32, 64, 88])
  // Large rows keep lookup batches small, to bound memory.
  await versions.merge(rows(48, new Uint8Array(64 * 1024).fill(2)))
  expect(batchSizes.splice(0)).toEqual([16, 32])
  await versions.merge(rows(48, Uint8Array.of(1)))
  expect(batchSizes.splice(0)).toEqual([16, 16, 16])
  ;[isDamaged, gets] = [true, 0]
  await versions.merge(rows(50, Uint8Array.of(3)))
  expect([batchSizes.length, gets]).toEqual([0, 50])
  expect([...(await readContents(storage)).values()].filter((value) => value === '3')).toHaveLength(
    50,
  )
})

test('streaming waits for one batch of client writes to other ranges, not the whole queue', async () => {
  const written: Change[][] = []
  class Noted extends MemoryStorage {
    override write(changes: readonly Change[]): Promise<void> {
      written.push([...changes])
      return super.write(changes)
    }
  }
  const versions = new VersionedStore(new Noted())
  const value = new Uint8Array(MAX_GROUP_COMMIT_BYTES / 8)
  const rows = Array.from({ length: 80 }, (_, n) => ({ key: Uint8Array.of(1, n), value }))
  const done = rows.map((entry) => versions.put(entry, 'client'))
  const span = { from: Uint8Array.of(2), to: Uint8Array.of(3) }
  await versions.updateWatermarks([span], (stored) => ({ ...stored, writeBarrier: 1 }))
  await versions.mergeSorted([{ key: Uint8Array.of(2, 1), value }])
  // The batch in flight, the watermarks, one more client batch, and the streamed rows.
  expect(written.length).toBeLessThanOrEqual(4)
  await Promise.all(done)
  expect(written.flat().filter(({ key }) => key[0] === 1)).toHaveLength(80)
})

test('a failed disk write rejects all its callers, and later writes succeed', async () => {
  let fails = true
  class Full extends MemoryStorage {
    override write(changes: readonly Change[]): Promise<void> {
      return fails ? Promise.reject(new Error('full')) : super.write(changes)
    }
  }
  const versions = new VersionedStore(new Full())
  const entry = { key: Uint8Array.of(1), value: Uint8Array.of(1) }
  const [first, second] = await Promise.allSettled([
    versions.merge([entry]),
    versions.merge([entry]),
  ])
  expect([first.status, second.status]).toEqual(['rejected', 'rejected'])
  fails = false
  await versions.merge([entry])
})

test('a lost row that was overwritten is repaired if it becomes corrupt again', async () => {
  const key = Uint8Array.of(2)
  let isDamaged = true
  class Rotting extends MemoryStorage {
    override get(wanted: Uint8Array): Promise<Uint8Array | undefined> {
      return isDamaged ? Promise.reject(new DamagedRow(wanted, 'damaged')) : super.get(wanted)
    }

    override async write(changes: readonly Change[]): Promise<void> {
      await super.write(changes)
      isDamaged = false
    }
  }
  const storage = new Rotting()
  const versions = new VersionedStore(storage)
  versions.restoreRow = () => Promise.resolve('lost')
  await versions.put({ key, value: Uint8Array.of(5) })
  isDamaged = true
  versions.restoreRow = async (damaged) => {
    await versions.replace(damaged, Uint8Array.of(5))
    return 'restored'
  }
  await versions.put({ key, value: Uint8Array.of(3) })
  expect(await readContents(storage)).toEqual(new Map([['2', '5']]))
})

test('corrupt watermarks are discarded only once, so newer ones survive', async () => {
  class Damaged extends MemoryStorage {
    /** Resumes the second `drop` call, which blocks. */
    goOn = (): void => undefined
    private isDamaged = true
    private drops = 0
    override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
      if (this.isDamaged && compareBytes(span.from, WATERMARK_KEYS_SPAN.from) === 0)
        throw new DamagedRow(span.from, 'The checksum does not fit.')
      yield* super.scan(span)
    }
    override async drop(span: Span): Promise<void> {
      if (++this.drops > 1) await new Promise<void>((resolve) => (this.goOn = resolve))
      this.isDamaged = false
      await super.drop(span)
    }
  }
  const storage = new Damaged()
  const versions = new VersionedStore(storage)
  const bound = versions.updateWatermarks([ALL], () => ({ writeBarrier: 7, purgeWatermark: 7 }))
  const read = versions.readWatermarks()
  await bound
  storage.goOn()
  await read
  const again = await new VersionedStore(storage).readWatermarks()
  expect(again.at(Uint8Array.of(1))).toEqual({ writeBarrier: 7, purgeWatermark: 7 })
})
