/**
 * Tests the cleanup of ranges that a node no longer owns: rows are deleted only after the owners
 * have them, and only in the epoch that ordered the cleanup.
 */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { setImmediate as turn } from 'node:timers/promises'
import { machineClock } from '../../../src/agent/system/clock.js'
import type { Spare } from '../../../src/cluster/ring-event.js'
import { Cleaner } from '../../../src/rows/copying/cleaner.js'
import { MemoryStorage } from '../../../src/rows/memory-storage.js'
import { Pace } from '../../../src/rows/pace.js'
import { spanOfKeyspace } from '../../../src/rows/row.js'
import { raised } from '../../../src/rows/store/bounds.js'
import {
  ALL_KEYS,
  DamagedRow,
  StorageError,
  type Entry,
  type Span,
} from '../../../src/rows/storage.js'
import { VersionedStore } from '../../../src/rows/store/versioned-store.js'
import { token } from '../../ring/arbitrary.js'
import { hex, row, rows, Stage, the } from './rig.js'
import { until } from '../../until.js'
import { idOf } from '../../cluster/fixture.js'

let stage = new Stage()

beforeEach(() => {
  stage = new Stage()
})

afterEach(() => stage.end())

const HALF = { left: token(-(2n ** 63n)), right: token(0) }
const spare: Spare = { keyspace: 'shop', range: HALF, owners: ['a', 'b'] }
const drop = (spares: readonly Spare[], keyspaces = ['shop']) => {
  return { kind: 'ring.drop', epoch: 5, spares, keyspaces } as const
}

test('rows that an owner lacks are handed off before they are deleted', async () => {
  const old = await stage.add('c')
  const [a, b] = [await stage.add('a'), await stage.add('b')]
  const all = rows(2000)
  const orphan = row('key 7', 9, 'acknowledged at ONE by c alone')
  await old.keep([...all, orphan])
  await a.keep(all)
  await b.keep([...all, row('key 8', 9, 'newer at b')])
  old.cleaner.begin(drop([spare, { ...spare, range: { left: HALF.right, right: HALF.left } }]))
  await until(() => old.cleaner.counts.dropped === all.length, 'dropped')
  expect(await old.rows()).toEqual(new Map())
  for (const owner of [a, b]) {
    const found = await owner.rows()
    expect(found.size).toBe(all.length)
    expect(found.get(hex(orphan.key))).toBe(hex(orphan.value))
  }
  const newer = row('key 8', 9, 'newer at b')
  expect((await b.rows()).get(hex(newer.key))).toBe(hex(newer.value))
})

test('writes that were in flight when the range moved are cleaned up too', async () => {
  const old = await stage.add('c')
  await stage.add('a')
  await stage.add('b')
  const bid = { lock: 'till', token: 1, stamp: { millis: 1, counter: 0, hostId: idOf('n1') } }
  // The store handles fencing tokens one at a time, so these writes take many event-loop ticks.
  const writes = rows(20).flatMap((entry) => [
    old.versions.bid(entry.key, bid),
    old.versions.put(entry),
  ])
  old.cleaner.begin(drop([spare, { ...spare, range: { left: HALF.right, right: HALF.left } }]))
  await until(() => old.cleaner.cleaned === 5, 'cleaned')
  await Promise.all(writes)
  // Only the flag that says that this store has fenced rows remains.
  expect([...(await old.rows()).keys()]).toEqual([hex(Buffer.from('!g'))])
})

test('a large span is deleted in chunks, with a compaction after each', async () => {
  const left: number[] = []
  const compact = (): Promise<void> => Promise.resolve(void left.push(70 - cleaner.counts.dropped))
  const { cleaner, storage } = await stage.add('c', Object.assign(new MemoryStorage(), { compact }))
  const value = new Uint8Array(1024 * 1024)
  await storage.write(rows(70).map(({ key }) => ({ key, value })))
  cleaner.begin(drop([], []))
  await until(() => cleaner.cleaned === 5, 'cleaned')
  expect(left).toEqual([38, 6, 0])
})

/** Counts the rows read by scans and digests. */
class Counting extends MemoryStorage {
  read = 0

  override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
    for await (const batch of super.scan(span)) {
      this.read += batch.length
      yield batch
    }
  }

  override async digest(span: Span) {
    const digest = await super.digest(span)
    this.read += digest.entries
    return digest
  }
}

// A cancelled move leaves behind the writes that arrived during it, scattered over a large range.
test.each([
  { strays: 4, most: 0 },
  { strays: 400, most: 5000 },
])(
  'handing off $strays stray rows does not make the owner read its whole range',
  async ({ strays, most }) => {
    const old = await stage.add('c')
    const storage = new Counting()
    const owner = await stage.add('a', storage)
    await owner.keep(rows(20_000))
    const left = Array.from({ length: strays }, (_, i) => row(`stray ${i}`, 9, 'x'.repeat(100)))
    await old.keep(left)
    const whole = { left: HALF.left, right: HALF.left }
    old.cleaner.begin(drop([{ ...spare, range: whole, owners: ['a'] }]))
    await until(() => old.cleaner.cleaned === 5, 'cleaned')
    expect(storage.read).toBeLessThanOrEqual(most)
    expect((await old.rows()).size).toBe(0)
    const found = await owner.rows()
    expect(left.every(({ key, value }) => found.get(hex(key)) === hex(value))).toBe(true)
  },
)

test('nothing is sent to owners that already have all rows', async () => {
  const old = await stage.add('c')
  const owners = [await stage.add('a'), await stage.add('b')]
  for (const each of [old, ...owners]) await each.keep(rows(1000))
  old.cleaner.begin(drop([spare]))
  await until(() => old.cleaner.counts.dropped > 0, 'dropped')
  expect(old.cleaner.counts.handed).toBe(0)
  const left = (await old.rows()).size
  expect(left).toBe(1000 - old.cleaner.counts.dropped)
  expect(left).toBeGreaterThan(300)
})

test("nothing is deleted if another node has taken over an owner's address", async () => {
  const old = await stage.add('c')
  await stage.add('a')
  // If d accepted the rows, b would never get them.
  stage.nodes.set('b', await stage.add('d'))
  await old.keep(rows(100))
  old.cleaner.begin(drop([{ ...spare, owners: ['b'] }]))
  await until(() => old.rpc.traffic.bytesIn > 0, 'somebody answered')
  await old.cleaner.close()
  expect((await old.rows()).size).toBe(100)
  expect((await the(stage.nodes.get('d')).rows()).size).toBe(0)
})

test('a handoff carries its epoch, and rows stay if the owner is at a later epoch', async () => {
  const old = await stage.add('c')
  const owner = await stage.add('a')
  owner.knows = 6
  await old.keep(rows(100))
  old.cleaner.begin(drop([{ ...spare, owners: ['a'] }]))
  await until(() => owner.handedBy.length > 0, 'handed over')
  await old.cleaner.close()
  expect(owner.handedBy).toEqual([5])
  expect((await owner.rows()).size).toBe(0)
  expect((await old.rows()).size).toBe(100)
})

test('rows can be handed off to an owner that runs a released build', async () => {
  const old = await stage.add('c')
  const owner = await stage.add('a')
  owner.isReleased = true
  await old.keep(rows(100))
  old.cleaner.begin(drop([{ ...spare, owners: ['a'] }]))
  await until(() => old.cleaner.counts.dropped > 0, 'dropped')
  expect((await owner.rows()).size).toBe(old.cleaner.counts.dropped)
})

test('nothing is deleted while an owner is down or after the epoch has changed', async () => {
  const old = await stage.add('c')
  await stage.add('a')
  await old.keep(rows(100))
  old.cleaner.begin(drop([spare]))
  await until(() => old.rpc.traffic.bytesIn > 0, 'one owner answered')
  expect((await old.rows()).size).toBe(100)
  stage.epoch = 6
  await stage.add('b')
  await old.cleaner.close()
  expect((await old.rows()).size).toBe(100)
})

test('only rows of keyspaces that are not in the ring record are deleted', async () => {
  const old = await stage.add('c')
  const kept = [...rows(20), row('key', 1, 'x', 'zoo')]
  const gone = ['a', 'shoe', 'shop2', 'zebra'].map((keyspace) => row('key', 1, 'x', keyspace))
  const other = { key: Buffer.from('\x01hint'), value: Buffer.from('no row') }
  await old.keep([...kept, ...gone, other])
  old.cleaner.begin(drop([], ['shop', 'zoo']))
  await until(() => old.cleaner.counts.dropped === gone.length, 'dropped')
  const left = [...kept, other].map(({ key }) => hex(key)).sort()
  expect([...(await old.rows()).keys()].sort()).toEqual(left)
})

test('cleanup completes after a transient storage failure', async () => {
  const storage = new MemoryStorage()
  const node = await stage.add('c')
  const { rpc } = node
  const scan = storage.scan.bind(storage)
  let failures = 2
  storage.scan = (span) => {
    if (failures-- > 0) throw new StorageError('failed', 'The engine is away.', 'Start it.')
    return scan(span)
  }
  const cleaned: number[] = []
  const cleaner = new Cleaner({
    ...{ storage, versions: new VersionedStore(storage), rpc, sight: node },
    pace: new Pace(0, machineClock),
    time: { now: () => 0, sleep: () => Promise.resolve() },
    onCleaned: (epoch) => cleaned.push(epoch),
  })
  cleaner.begin(drop([]))
  for (let turns = 0; turns < 100; turns++) await turn()
  await cleaner.close()
  expect(cleaned).toEqual([5])
})

test('cleanup completes although the first row of a keyspace is corrupt beyond repair', async () => {
  const lost = row('key', 1, 'x')
  class Damaged extends MemoryStorage {
    override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
      for await (const batch of super.scan(span)) {
        if (batch.some(({ key }) => hex(key) === hex(lost.key)))
          throw new DamagedRow(lost.key, 'lost')
        yield batch
      }
    }
  }
  const node = await stage.add('c', new Damaged())
  await node.keep([lost, row('key', 1, 'x', 'zebra')])
  node.cleaner.begin(drop([]))
  await until(() => node.cleaner.cleaned === 5, 'cleaned')
  expect(node.cleaner.counts.dropped).toBe(1)
})

test('the repair watermarks of a dropped keyspace are deleted even if it has no local rows', async () => {
  const node = await stage.add('c')
  const proved = raised({ promise: 7, floor: 7 })
  await node.versions.bind(['a', 'shop', 'zebra'].map(spanOfKeyspace), proved)
  node.cleaner.begin(drop([]))
  await until(() => node.cleaner.cleaned === 5, 'cleaned')
  const left = (await node.versions.boundsNow()).within(ALL_KEYS)
  expect(left.filter(({ bounds }) => bounds.floor > 0)).toMatchObject([spanOfKeyspace('shop')])
})

test.each([1, 500])(
  'a handoff of %i rows does not overwrite a row that the owner has lost',
  async (count) => {
    const old = rows(count)
    const { key } = the(old[0])
    const damage = new DamagedRow(key, 'lost')
    class Damaged extends MemoryStorage {
      override get(asked: Uint8Array): Promise<Uint8Array | undefined> {
        return hex(asked) === hex(key) ? Promise.reject(damage) : super.get(asked)
      }

      override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
        for await (const batch of super.scan(span)) {
          if (batch.some((each) => hex(each.key) === hex(key))) throw damage
          yield batch
        }
      }
    }
    const storage = new Damaged()
    const [former, owner] = [await stage.add('c'), await stage.add('a', storage)]
    await former.keep(old)
    await storage.write([{ key, value: Uint8Array.of(0) }])
    owner.versions.mend = () => Promise.resolve('lost')
    const written = jest.spyOn(storage, 'write')
    const range = { left: HALF.right, right: HALF.right }
    former.cleaner.begin(drop([{ ...spare, range, owners: ['a'] }]))
    await until(() => former.cleaner.cleaned === 5, 'cleaned')
    const taken = written.mock.calls.flat(2).map((change) => hex(change.key))
    expect(taken).toHaveLength(count - 1)
    expect(taken).not.toContain(hex(key))
  },
)
