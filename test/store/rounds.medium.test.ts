/** What a round of catching up costs. `go/store/round_cache_test.go` does the same. */
import { expect, jest, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { StoreCatchUp } from '../../src/store/catch-up.ts'
import { PageTransfer } from '../../src/store/page-transfer.ts'
import type { PeerCall } from '../../src/store/peer-messages.ts'
import { serveRequest } from '../../src/store/replica.ts'
import { MAX_CACHED_BYTES, RoundCache } from '../../src/store/round-cache.ts'
import type { StoreRow } from '../../src/store/row-storage.ts'
import { systemRuntime } from '../../src/store/runtime.ts'
import { getRowBytes } from '../../src/store/throttle.ts'
import { computeKeyToken, WHOLE_RING } from '../../src/store/token-intervals.ts'
import { createServedStore, PEER } from './served-store.ts'

const { keyspace, epoch } = PEER
const { signal } = new AbortController()
const HOST_IDS = ['n1', 'n2', 'n3']

function createReplicas() {
  const call: PeerCall = (request) =>
    serveRequest(request, assertDefined(replicas[HOST_IDS.indexOf(request.to)], request.to))
  const replicas: ReturnType<typeof createReplica>[] = HOST_IDS.map((id) => createReplica(id, call))
  const runRound = (upTo: string) => Promise.all(replicas.map(({ compare }) => compare(upTo)))
  return { replicas, runRound }
}

function createReplica(self: string, call: PeerCall) {
  const store = createServedStore()
  const { routing, local, storage, throttle } = store
  routing.servingHostId = self
  const transfer = new PageTransfer(local, call, throttle, systemRuntime)
  const catchUp = new StoreCatchUp({ ...store, transfer, call })
  const counts = { scannedBytes: 0, mergedRows: 0, chargedBytes: 0 }
  const scan = storage.scan.bind(storage)
  const merge = storage.merge.bind(storage)
  storage.scan = (...args) => {
    const rows = scan(...args)
    counts.scannedBytes += getRowBytes(rows)
    return rows
  }
  storage.merge = (name, rows) => {
    if (name === keyspace) counts.mergedRows += rows.length
    merge(name, rows)
  }
  jest.spyOn(throttle, 'charge').mockImplementation((bytes) => {
    counts.chargedBytes += bytes
    return 0
  })
  const replicas = HOST_IDS.filter((hostId) => hostId !== self).map((hostId) => {
    return { hostId, name: hostId, address: null, liveness: 'up' as const }
  })
  const compare = (upTo: string) =>
    catchUp.compare(
      { kind: 'promise', round: self, epoch, keyspace, range: ['0', '0'], replicas, upTo },
      signal,
    )
  return { ...store, rows: storage.getRows(keyspace), counts, compare }
}

function createRow(key: string, version: string, value: Uint8Array): StoreRow {
  return { token: computeKeyToken(key), key, version, value }
}

test.each([
  { rowCount: 900, valueBytes: 2000, maxTimes: 1.1 },
  { rowCount: 24, valueBytes: 200_000, maxTimes: 1.4 },
])(
  'a round makes the replicas equal, and each scans values of $valueBytes bytes about once and pays for that',
  async ({ rowCount, valueBytes, maxTimes }) => {
    const value = Buffer.alloc(valueBytes)
    const all = Array.from({ length: rowCount }, (_, i) => createRow(`key ${i}`, '2', value))
    const missedShares = [
      [0, 0, 0],
      [0, 0, 0.05],
      [0, 0.3, 1],
    ]
    for (const [seed, shares] of [...missedShares, ...missedShares].entries()) {
      const random = Random.from(seed)
      const { replicas, runRound } = createReplicas()
      const lacking = replicas.map(({ rows }, i) => {
        const missed = all.filter(() => random.between(0, 1) < (shares[i] ?? 0))
        for (const row of all) rows.set(row.key, row)
        for (const row of missed)
          if (seed < missedShares.length) rows.delete(row.key)
          else rows.set(row.key, { ...row, version: '1' })
        return missed.length
      })
      const results = await runRound('now')
      expect(results.map(({ reached }) => reached.length)).toEqual([2, 2, 2])
      expect(replicas.map(({ counts }) => counts.mergedRows)).toEqual(lacking)
      for (const { rows, counts } of replicas) {
        expect(all.filter(({ key }) => rows.get(key)?.version !== '2')).toEqual([])
        expect(counts.scannedBytes).toBeLessThan(maxTimes * getRowBytes(all))
        expect(counts.chargedBytes * maxTimes).toBeGreaterThanOrEqual(counts.scannedBytes)
      }
    }
  },
)

test('a round sees the writes since the previous one', async () => {
  const { replicas, runRound } = createReplicas()
  await runRound('first')
  replicas[0]?.rows.set('apple', createRow('apple', '1', Buffer.from('0.80')))
  await runRound('second')
  expect(replicas.map(({ rows }) => rows.size)).toEqual([1, 1, 1])
})

test('the cache of rounds is bounded in size and age, and keeps no failure', async () => {
  const cache = new RoundCache(systemRuntime)
  const rows = [createRow('large', '1', Buffer.allocUnsafe(8 * 2 ** 20))]
  const scanned: string[] = []
  const read = (round: string) =>
    cache.read(round, WHOLE_RING, () => {
      scanned.push(round)
      return Promise.resolve({ ...WHOLE_RING, rows })
    })
  const failure = cache.read('a', WHOLE_RING, () => Promise.reject(new Error('disk failure')))
  await expect(failure).rejects.toThrow('disk failure')
  for (const round of ['a', 'b', 'a', 'c', 'b', 'a']) await read(round)
  cache.expire(performance.now() + 120_000)
  await read('a')
  expect(scanned).toEqual(['a', 'b', 'c', 'a', 'a'])
})

test('an older version that a replica sends does not hide the local one from the others', async () => {
  const cache = new RoundCache(systemRuntime)
  const row = createRow('apple', '2', Buffer.from('0.80'))
  const read = () =>
    cache.read('a', WHOLE_RING, () => Promise.resolve({ ...WHOLE_RING, rows: [row] }))
  await read()
  cache.update('a', [{ ...row, version: '1' }])
  expect((await read()).rows).toEqual([row])
})

test.each([0, 1, 2])(
  'a full cache keeps its newest pages if page %i and the next grow',
  async (at) => {
    const cache = new RoundCache(systemRuntime)
    const createSizedRow = (token: number, version: string, mebibytes: number): StoreRow => ({
      ...createRow(`k${token}`, version, Buffer.allocUnsafe(mebibytes * 2 ** 20)),
      token: BigInt(token),
    })
    const scanned: number[] = []
    const read = (token: number) => {
      const interval = { first: BigInt(token), last: BigInt(token) }
      return cache.read('a', interval, () => {
        scanned.push(token)
        return Promise.resolve({ ...interval, rows: [createSizedRow(token, '1', 3)] })
      })
    }
    // In base64, each page takes 4 MiB.
    const tokens = Array.from({ length: MAX_CACHED_BYTES / 2 ** 22 - 1 }, (_, token) => token)
    for (const token of tokens) await read(token)
    cache.update('a', [createSizedRow(at, '2', 6), createSizedRow(at + 1, '2', 3)])
    const pages = await Promise.all([at, at + 1, tokens.length - 1].map(read))
    expect(pages.map(({ rows }) => rows[0]?.version)).toEqual(['2', '2', '1'])
    expect(scanned).toEqual(tokens)
  },
)
