/** Tests that a fault affects only the rows of a batch that it concerns. */
import { beforeAll, describe, expect, test } from '@jest/globals'
import { StorageError } from '../../../../src/base/storage.ts'
import { MAX_IN_FLIGHT_ROW_BYTES } from '../../../../src/features/kv/core/row.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { getWriteCost } from '../../../../src/features/kv/agent/write-admission.ts'
import { MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.ts'
import type { PutResult } from '../../../../src/features/kv/core/requests/key-value.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'
import { describeResult } from './data-cluster/clients.ts'
import { type DataCluster, TIMESTAMP } from './data-cluster/data-cluster.ts'
import { START_TIME } from './data-cluster/gossip.ts'
import { startDatacenters } from './data-cluster/layouts.ts'

const KEYS = Array.from({ length: 500 }, (_, i) => `row ${i}`)
const TIMEOUT_MS = 5000
const MAX_REQUESTS = 30
const DAY_MS = 86_400_000

function storeFromFuture(cluster: DataCluster, key: string): Promise<void> {
  const stamp = { ...TIMESTAMP, millis: START_TIME + DAY_MS }
  return cluster.storeVersion(cluster.names, key, 'old', { stamp })
}

function fillDisk(cluster: DataCluster, name: string): void {
  cluster.getNode(name).storage.write = () =>
    Promise.reject(new StorageError('full', 'The disk is full.', 'Free disk space.'))
}

/** Writes all keys through n11, and returns each row's outcome or error code. */
async function writeAll(cluster: DataCluster, method: 'putAll' | 'putMerged') {
  const { kv } = cluster.getNode('n11')
  const common = { keyspace: 'shop', value: encodeUtf8('new'), seen: MIN_HLC_TIME }
  const puts = KEYS.map((key) => ({ ...common, key: encodeUtf8(key), level: 'QUORUM' as const }))
  const writing: Promise<readonly PutResult[]> =
    method === 'putAll'
      ? kv.putAll(puts, TIMEOUT_MS)
      : Promise.all(puts.map((put) => kv.putMerged(put, TIMEOUT_MS)))
  // Long enough to count the requests that follow the responses, too.
  await cluster.advance(60_000)
  return (await writing).map(describeResult)
}

interface Situation {
  readonly name: string
  readonly prepare: (cluster: DataCluster) => unknown
  /** The replicas that must get a hint for every row. */
  readonly hinted?: readonly string[]
}

const SITUATIONS: readonly Situation[] = [
  { name: 'all replicas are healthy', prepare: () => undefined },
  { name: 'a replica is down', prepare: (cluster) => cluster.markDown('n12'), hinted: ['n12'] },
  {
    name: 'a replica takes 2.5 s to respond',
    prepare: (cluster) => (cluster.network.getExtraDelay = (name) => (name === 'n12' ? 2500 : 0)),
  },
  {
    name: 'a replica is silent',
    prepare: (cluster) => (cluster.network.drops = (_, to) => to === 'n12'),
    hinted: ['n12'],
  },
  {
    name: 'a replica refuses connections',
    prepare: (cluster) => (cluster.network.refuses = (_, to) => to === 'n12'),
    hinted: ['n12'],
  },
  {
    name: "a replica's disk is unconfirmed",
    prepare: (cluster) => (cluster.getNode('n12').membership.trusted = false),
    hinted: ['n12'],
  },
  {
    name: "a replica's disk is full",
    prepare: (cluster) => fillDisk(cluster, 'n12'),
    hinted: ['n12'],
  },
  {
    name: 'another row was written with clocks a day ahead',
    prepare: (cluster) => storeFromFuture(cluster, 'other'),
  },
  {
    name: 'one of the rows was written with clocks a day ahead',
    prepare: (cluster) => storeFromFuture(cluster, 'row 7'),
  },
]

const METHODS = ['putAll', 'putMerged'] as const

test.each(SITUATIONS.flatMap((each) => METHODS.map((method) => ({ ...each, method }))))(
  `$method writes 500 rows with at most ${MAX_REQUESTS} requests if $name`,
  async ({ prepare, method, hinted = [] }) => {
    const cluster = await startDatacenters([3])
    await prepare(cluster)
    expect(await writeAll(cluster, method)).toEqual(KEYS.map(() => 'written'))
    expect(cluster.network.calls.length).toBeLessThanOrEqual(MAX_REQUESTS)
    expect(cluster.hints.size).toBe(hinted.length * KEYS.length)
    expect(cluster.listHinted('row 7')).toEqual(hinted)
    expect(await cluster.request('get', 'QUORUM', 'row 7')).toMatchObject({ outcome: 'new' })
  },
)

/** Imports 60 large rows one after another, and returns the virtual time that this took. */
async function measureImport(prepare?: Situation['prepare']): Promise<number> {
  const cluster = await startDatacenters([3])
  await prepare?.(cluster)
  const value = new Uint8Array(400_000)
  const row = { keyspace: 'shop', value, level: 'QUORUM', seen: MIN_HLC_TIME } as const
  const { kv } = cluster.getNode('n11')
  // The first write finds out which replicas answer timestamp queries quickly.
  await cluster.request('batch', 'QUORUM', 'first')
  const startedAt = cluster.time.now
  const importRows = async (): Promise<void> => {
    for (const key of KEYS.slice(0, 60)) {
      const [result] = await kv.putAll([{ ...row, key: encodeUtf8(key) }], TIMEOUT_MS)
      expect(result).toMatchObject({ outcome: { kind: 'written' } })
    }
  }
  let hasEnded = false
  const importing = importRows().finally(() => (hasEnded = true))
  await cluster.runUntil(() => hasEnded, Infinity)
  await importing
  return cluster.time.now - startedAt
}

describe('an import of more rows than a replica can queue', () => {
  let healthyMs = 0
  beforeAll(async () => {
    healthyMs = await measureImport()
  })

  test.each(SITUATIONS.filter(({ name }) => name.startsWith('a replica')))(
    'keeps its rate if $name',
    async ({ prepare }) => {
      expect(healthyMs / (await measureImport(prepare))).toBeGreaterThanOrEqual(0.8)
    },
  )
})

test.each([
  { full: ['n12', 'n13'], down: [] },
  { full: ['n11', 'n12'], down: [] },
  { full: ['n12'], down: ['n13'] },
])(
  `500 rows are refused with at most ${MAX_REQUESTS} requests if $full are full and $down down`,
  async ({ full, down }) => {
    const cluster = await startDatacenters([3])
    for (const name of full) fillDisk(cluster, name)
    cluster.markDown(...down)
    expect(await writeAll(cluster, 'putAll')).toEqual(KEYS.map(() => 'refused'))
    expect(cluster.listHinted('row 7')).toEqual(full)
    expect(cluster.network.calls.length).toBeLessThanOrEqual(MAX_REQUESTS)
  },
)

test('a replica that refuses a batch for another reason than a full disk gets each row alone', async () => {
  const cluster = await startDatacenters([3])
  fillDisk(cluster, 'n12')
  cluster.getNode('n13').store.putAll = () => Promise.reject(new Error('one row is unreadable'))
  expect(await writeAll(cluster, 'putAll')).toEqual(KEYS.map(() => 'written'))
})

test.each(['QUORUM', 'ALL'] as const)(
  'healthy replicas take all the large rows that the API admits at once, at %s',
  async (level) => {
    const cluster = await startDatacenters([3])
    const value = new Uint8Array(500_000)
    const keys = KEYS.slice(0, Math.floor(MAX_IN_FLIGHT_ROW_BYTES / getWriteCost(value.length, 1)))
    const row = { keyspace: 'shop', value, level, seen: MIN_HLC_TIME }
    const puts = keys.map((key) => ({ ...row, key: encodeUtf8(key) }))
    cluster.network.getExtraDelay = () => 100
    const writing = cluster.getNode('n11').kv.putAll(puts, TIMEOUT_MS)
    await cluster.advance(TIMEOUT_MS)
    expect((await writing).map(describeResult)).toEqual(keys.map(() => 'written'))
    expect(cluster.hints.size).toBe(0)
  },
)

test.each(METHODS)('with %s, only the fenced row of a batch is sent again', async (method) => {
  const cluster = await startDatacenters([3])
  await cluster.storeVersion(cluster.names, 'row 7', 'old', {
    guard: { lock: 'till', token: 7, own: true, free: false },
  })
  const expected = KEYS.map((key) => (key === 'row 7' ? 'guarded' : 'written'))
  expect(await writeAll(cluster, method)).toEqual(expected)
  expect(cluster.network.calls.length).toBeLessThanOrEqual(MAX_REQUESTS)
  expect(cluster.hints.size).toBe(0)
})

test('a replica that rejects one row after the batch is acknowledged gets a hint for only that row', async () => {
  const cluster = await startDatacenters([3])
  const guard = { lock: 'till', token: 7, own: true, free: false }
  await cluster.storeVersion(['n13'], 'row 7', 'old', { guard })
  cluster.network.getExtraDelay = (name) => (name === 'n13' ? 200 : 0)
  expect(await writeAll(cluster, 'putMerged')).toEqual(KEYS.map(() => 'written'))
  expect([cluster.hints.size, cluster.listHinted('row 7')]).toEqual([1, ['n13']])
})

test('a coordinator that stops stores hints for the acknowledged rows that are still in flight', async () => {
  const cluster = await startDatacenters([3])
  cluster.network.drops = (_, to) => to === 'n13'
  const { kv } = cluster.getNode('n11')
  const row = { keyspace: 'shop', value: null, level: 'QUORUM', seen: MIN_HLC_TIME } as const
  const writes = ['apple', 'pear'].map((key) =>
    kv.putMerged({ ...row, key: encodeUtf8(key) }, TIMEOUT_MS),
  )
  for (const write of writes) expect(await cluster.run(write)).toMatchObject({ outcome: 'written' })
  kv.close()
  expect([cluster.listHinted('apple'), cluster.listHinted('pear')]).toEqual([['n13'], ['n13']])
})

test.each([1, 3])(
  'a coordinator whose disk fails after the quorum is reached reports that it missed each of %i rows',
  async (count) => {
    const cluster = await startDatacenters([3])
    const { kv, storage } = cluster.getNode('n11')
    const row = { keyspace: 'shop', value: null, level: 'QUORUM', seen: MIN_HLC_TIME } as const
    await cluster.run(kv.putMerged({ ...row, key: encodeUtf8('first') }, TIMEOUT_MS))
    let failWrite = (): void => undefined
    const failure = new Promise<void>((_, reject) => {
      failWrite = () => reject(new StorageError('full', 'The disk is full.', 'Free disk space.'))
    })
    storage.write = () => failure
    const puts = KEYS.slice(0, count).map((key) => ({ ...row, key: encodeUtf8(key) }))
    const writing = kv.putAll(puts, TIMEOUT_MS)
    await cluster.advance(1000)
    failWrite()
    await cluster.advance(100)
    const outcome = { kind: 'written', missed: [hostIdFor('n11')] }
    expect(await writing).toMatchObject(puts.map(() => ({ outcome })))
  },
)
