/** Rows enter a store by one door: whatever the order, the newest version is what is left. */
import { expect, test } from '@jest/globals'
import fc from 'fast-check'
import { compareBytes } from '../../src/base/byte-order.js'
import { MemoryStorage } from '../../src/rows/memory-storage.js'
import { WATERMARK_KEYS_SPAN } from '../../src/rows/store/repair-watermarks.js'
import { MAX_GROUP_COMMIT_BYTES, VersionedStore } from '../../src/rows/store/versioned-store.js'
import { encodeRowEntry } from '../../src/rows/row.js'
import type { WriteResult } from '../../src/rows/store/write-rules.js'
import { decodeRowVersion } from '../../src/rows/version.js'
import { idOf } from '../cluster/fixture.js'
import { DamagedRow, type Change, type Entry, type Span } from '../../src/rows/storage.js'

const ALL = { from: new Uint8Array(), to: null }

async function contents(storage: MemoryStorage): Promise<Map<string, string>> {
  const found = new Map<string, string>()
  for await (const batch of storage.scan(ALL))
    for (const { key, value } of batch) found.set(key.join(), value.join())
  return found
}

const anyEntry: fc.Arbitrary<Entry> = fc.record({
  key: fc.uint8Array({ maxLength: 2, max: 3 }),
  value: fc.uint8Array({ maxLength: 3 }),
})
/** As sets of entries, some of them sorted runs of distinct keys. */
const anyWork = fc.array(fc.tuple(fc.boolean(), fc.array(anyEntry, { maxLength: 24 })), {
  maxLength: 6,
})

test('what is merged at the same time in sets and runs leaves the newest of each key', async () => {
  await fc.assert(
    fc.asyncProperty(anyWork, async (work) => {
      const storage = new MemoryStorage()
      const versions = new VersionedStore(storage)
      // The dumb one: the greatest value ever given, key by key.
      const expected = new Map<string, Uint8Array>()
      const done = work.map(([isRun, entries]) => {
        for (const { key, value } of entries) {
          const held = expected.get(key.join())
          if (held === undefined || compareBytes(held, value) < 0) expected.set(key.join(), value)
        }
        return isRun ? versions.mergeRun(run(entries)) : versions.merge(entries)
      })
      await Promise.all(done)
      const values = [...expected].map(([key, value]): [string, string] => [key, value.join()])
      expect(await contents(storage)).toEqual(new Map(values))
    }),
  )
})

/** Sorted, of each key the greatest. */
function run(entries: readonly Entry[]): Entry[] {
  const sorted = [...entries].sort(
    (a, b) => compareBytes(a.key, b.key) || compareBytes(b.value, a.value),
  )
  return sorted.filter(({ key }, i) => key.join() !== sorted[i - 1]?.key.join())
}

test('those who wait share one write, and nothing is written that is held already', async () => {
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

test('tokens that are shown at the same time share a write, and each sees the writes beside it', async () => {
  let writes = 0
  class Counted extends MemoryStorage {
    override write(changes: readonly Change[]): Promise<void> {
      writes++
      return super.write(changes)
    }
  }
  const versions = new VersionedStore(new Counted())
  const stamp = { millis: 5, counter: 0, hostId: idOf('n1') }
  const shown = Array.from({ length: 50 }, async (_, n) => {
    const guard = { lock: 'a', token: 6, own: true, free: false }
    const row = { keyspace: 'shop', key: Uint8Array.of(n), value: Uint8Array.of(n), stamp, guard }
    const { key, value } = encodeRowEntry(row)
    // The order in which they come must not matter.
    const bids = [7, 8].map((token) => () => versions.bid(key, { lock: 'a', token, stamp }))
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
    const isTaken = taken?.kind === 'written' && taken.instead === undefined
    expect(seen.map((version) => version?.bid?.token)).toEqual([7, 8])
    expect(seen.every((version) => (version?.guard !== undefined) === isTaken)).toBe(true)
  }
  expect(writes).toBe(2)
})

test('what goes out together is bounded in bytes, and what is looked up for it in number', async () => {
  const written: number[] = []
  const looking = { now: 0, most: 0 }
  class Watched extends MemoryStorage {
    override async get(key: Uint8Array): Promise<Uint8Array | undefined> {
      looking.most = Math.max(looking.most, ++looking.now)
      await Promise.resolve()
      looking.now--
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
  expect(looking.most).toBeLessThanOrEqual(16)
})

test('many rows are looked up by few questions, and one by one where a damaged one fails these', async () => {
  const asked: number[] = []
  let [isDamaged, gets] = [false, 0]
  class Watched extends MemoryStorage {
    override get(key: Uint8Array): Promise<Uint8Array | undefined> {
      gets++
      return super.get(key)
    }

    override getEach(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
      if (isDamaged) return Promise.reject(new Error('a damaged block'))
      asked.push(keys.length)
      return super.getEach(keys)
    }
  }
  const storage = new Watched()
  const versions = new VersionedStore(storage)
  const rows = (count: number, value: Uint8Array): Entry[] =>
    Array.from({ length: count }, (_, n) => ({ key: Uint8Array.of(n), value }))
  await versions.merge(rows(200, Uint8Array.of(1)))
  expect(asked.splice(0)).toEqual([16, 32, 64, 88])
  // Long rows are not all to be in memory.
  await versions.merge(rows(48, new Uint8Array(64 * 1024).fill(2)))
  expect(asked.splice(0)).toEqual([16, 32])
  await versions.merge(rows(48, Uint8Array.of(1)))
  expect(asked.splice(0)).toEqual([16, 16, 16])
  ;[isDamaged, gets] = [true, 0]
  await versions.merge(rows(50, Uint8Array.of(3)))
  expect([asked.length, gets]).toEqual([0, 50])
  expect([...(await contents(storage)).values()].filter((value) => value === '3')).toHaveLength(50)
})

test('a movement waits for one batch of the rows that clients write elsewhere, not for all', async () => {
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
  await versions.bind([span], (held) => ({ ...held, promise: 1 }))
  await versions.mergeRun([{ key: Uint8Array.of(2, 1), value }])
  // The batch that was being written, the numbers, one batch more, the copies.
  expect(written.length).toBeLessThanOrEqual(4)
  await Promise.all(done)
  expect(written.flat().filter(({ key }) => key[0] === 1)).toHaveLength(80)
})

test('a write that fails is told to all who waited for it, and the next one goes on', async () => {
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

test('a lost row that was written again is mended once the disk damages it again', async () => {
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
  versions.mend = () => Promise.resolve('lost')
  await versions.put({ key, value: Uint8Array.of(5) })
  isDamaged = true
  versions.mend = async (damaged) => {
    await versions.replace(damaged, Uint8Array.of(5))
    return 'mended'
  }
  await versions.put({ key, value: Uint8Array.of(3) })
  expect(await contents(storage)).toEqual(new Map([['2', '5']]))
})

test('bounds that the disk has damaged are given up once, and those made since stay', async () => {
  class Damaged extends MemoryStorage {
    /** Lets the second deletion go on. */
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
  const bound = versions.bind([ALL], () => ({ promise: 7, floor: 7 }))
  const read = versions.boundsNow()
  await bound
  storage.goOn()
  await read
  const again = await new VersionedStore(storage).boundsNow()
  expect(again.at(Uint8Array.of(1))).toEqual({ promise: 7, floor: 7 })
})
