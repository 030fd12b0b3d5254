/** Tests that reads which a coordinator merges into batches keep the guarantees of single reads. */
import { expect, jest, test } from '@jest/globals'
import * as fc from 'fast-check'
import { assertDefined } from '../../../../src/base/assert.ts'
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import { MAX_RPC_PAYLOAD_BYTES } from '../../../../src/base/rpc.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { HEDGE_DELAY_MS } from '../../../../src/features/kv/core/requests/attempt-targets.ts'
import { MAX_KEYS_PER_READ_BATCH } from '../../../../src/features/kv/core/requests/request-codec.ts'
import { MAX_ROW_KEY_BYTES, MAX_ROW_VALUE_BYTES } from '../../../../src/features/kv/core/row.ts'
import { LOCAL_ROUND_TRIP_MS } from './data-cluster/conditions.ts'
import type { DataCluster } from './data-cluster/data-cluster.ts'
import { startDatacenters } from './data-cluster/layouts.ts'

const TIMEOUT_MS = 2000

/** Starts a read through n11. */
function getMerged(cluster: DataCluster, key: string, level: ConsistencyLevel = 'QUORUM') {
  return cluster.clients.start({ key, level }, TIMEOUT_MS)
}

/** Reads the keys concurrently, and returns their values or error codes. */
async function readAll(
  cluster: DataCluster,
  keys: readonly string[],
  level?: ConsistencyLevel,
): Promise<(string | null)[]> {
  const outcomes = []
  for (const read of keys.map((key) => getMerged(cluster, key, level)))
    outcomes.push((await cluster.run(read)).outcome)
  return outcomes
}

/** Stores a version directly. Of two versions, the one with the greater text is the newer. */
function store(
  cluster: DataCluster,
  key: string,
  text: string,
  names = cluster.names,
): Promise<void> {
  return cluster.storeVersion(names, key, text)
}

function createKeys(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `row ${i}`)
}

test.each([
  { rows: 20, requests: 1 },
  { rows: MAX_KEYS_PER_READ_BATCH + 1, requests: 2 },
])('$rows concurrent QUORUM reads take $requests requests', async ({ rows, requests }) => {
  const cluster = await startDatacenters([3])
  const keys = createKeys(rows)
  for (const key of keys.slice(1)) await store(cluster, key, key)
  expect(await readAll(cluster, keys)).toEqual([null, ...keys.slice(1)])
  expect(cluster.network.calls).toHaveLength(requests)
})

test('a lone client never waits for more reads', async () => {
  const cluster = await startDatacenters([3])
  const readTwice = getMerged(cluster, 'apple').then(() => getMerged(cluster, 'pear'))
  expect(await cluster.run(readTwice)).toEqual({ outcome: null, millis: 2 * LOCAL_ROUND_TRIP_MS })
})

test('a read returns a write that completed before it, at whatever stage the previous batch is', async () => {
  for (let arrival = 0; arrival <= LOCAL_ROUND_TRIP_MS + 0.5; arrival += 0.25) {
    const cluster = await startDatacenters([3])
    await store(cluster, 'apple', 'v1')
    void getMerged(cluster, 'apple')
    await cluster.advance(arrival)
    await store(cluster, 'apple', 'v2', ['n12', 'n13'])
    expect(await readAll(cluster, ['apple'])).toEqual(['v2'])
  }
})

test('whatever the replicas hold, a read returns at least the version of a majority, and leaves it on a majority', async () => {
  // For each row, the version on each replica; 0 if the replica lacks the row.
  const rows = fc.array(fc.tuple(fc.nat(2), fc.nat(2), fc.nat(2)), { minLength: 1, maxLength: 5 })
  const check = fc.property(rows, fc.nat(2), async (stored, downIndex) => {
    const cluster = await startDatacenters([3])
    const keys = createKeys(stored.length)
    for (const [row, versions] of stored.entries())
      for (const [i, version] of versions.entries())
        if (version > 0) await store(cluster, `row ${row}`, `${version}`, [`n1${i + 1}`])
    const first = (await readAll(cluster, keys)).map(Number)
    // Any other majority must now return the same or a newer version.
    cluster.markDown(assertDefined(cluster.names[downIndex], 'a node'))
    const second = (await readAll(cluster, keys)).map(Number)
    for (const [row, versions] of stored.entries()) {
      const read = assertDefined(first[row], 'a result')
      expect(versions.filter((version) => version > read).length).toBeLessThan(2)
      expect(versions).toContain(read)
      expect(second[row]).toBeGreaterThanOrEqual(read)
    }
  })
  await fc.assert(check, { seed: 1, numRuns: 60 })
})

test('a row that fails to load is read singly, and the rest of its batch is not', async () => {
  const cluster = await startDatacenters([3])
  await store(cluster, 'apple', 'red')
  await store(cluster, 'pear', 'green')
  const get = jest.spyOn(cluster.getNode('n11').storage, 'get')
  get.mockRejectedValueOnce(new Error('I/O error'))
  expect(await readAll(cluster, ['apple', 'pear'])).toEqual(['red', 'green'])
  // Only the local replica is asked again.
  expect([get.mock.calls.length, cluster.network.calls.length]).toEqual([3, 1])
})

test('rows that exceed one RPC message together are all returned', async () => {
  const cluster = await startDatacenters([3])
  const keys = createKeys(3)
  for (const key of keys) await store(cluster, key, key.padEnd(MAX_ROW_VALUE_BYTES))
  const values = await readAll(cluster, keys)
  expect(values.map((value) => value?.trimEnd())).toEqual(keys)
  const longKeys = createKeys(40).map((key) => key.padEnd(MAX_ROW_KEY_BYTES))
  expect(await readAll(cluster, longKeys)).toEqual(longKeys.map(() => null))
  for (const { bytes } of cluster.network.calls) expect(bytes).toBeLessThan(MAX_RPC_PAYLOAD_BYTES)
})

test('a silent replica delays one batch, and later batches avoid it', async () => {
  const cluster = await startDatacenters([3])
  await store(cluster, 'apple', 'red')
  cluster.network.drops = (_, to) => to === cluster.network.calls[0]?.to
  expect(await cluster.run(getMerged(cluster, 'apple'))).toEqual({
    outcome: 'red',
    millis: HEDGE_DELAY_MS + LOCAL_ROUND_TRIP_MS,
  })
  expect(await cluster.run(getMerged(cluster, 'apple'))).toEqual({
    outcome: 'red',
    millis: LOCAL_ROUND_TRIP_MS,
  })
})

test.each([
  { level: 'QUORUM', isMeasured: false },
  { level: 'QUORUM', isMeasured: true },
  { level: 'ALL', isMeasured: true },
] as const)(
  'however slow the replicas are, a merged $level read ends like a single one and no later (latency known: $isMeasured)',
  async ({ level, isMeasured }) => {
    const read = async (method: 'get' | 'getMerged', delays: Record<string, number>) => {
      const cluster = await startDatacenters([3])
      await store(cluster, 'apple', 'red')
      if (isMeasured) await cluster.request('get', 'ALL', 'apple')
      cluster.network.getExtraDelay = (name) => delays[name] ?? 0
      const request = { keyspace: 'shop', key: encodeUtf8('apple'), level }
      return cluster.run(cluster.getNode('n11').kv[method](request, TIMEOUT_MS))
    }
    const delays = [0, 30, 0.6 * TIMEOUT_MS, TIMEOUT_MS - 5, 2 * TIMEOUT_MS]
    for (const n12 of delays)
      for (const n13 of delays) {
        const single = await read('get', { n12, n13 })
        const merged = await read('getMerged', { n12, n13 })
        expect({ n12, n13, outcome: merged.outcome }).toEqual({ n12, n13, outcome: single.outcome })
        expect(merged.millis).toBeLessThanOrEqual(single.millis)
      }
  },
)

test('reads keep succeeding while all replicas need more than half of the timeout', async () => {
  const cluster = await startDatacenters([3])
  await store(cluster, 'apple', 'red')
  cluster.network.getExtraDelay = () => 0.6 * TIMEOUT_MS
  for (let i = 0; i < 4; i++) expect(await readAll(cluster, ['apple'])).toEqual(['red'])
})

test('a read without a quorum fails as a single read would, within its timeout', async () => {
  const cluster = await startDatacenters([3])
  cluster.network.drops = () => true
  expect(await cluster.run(getMerged(cluster, 'apple'))).toEqual({
    outcome: 'timeout',
    millis: TIMEOUT_MS,
  })
  cluster.markDown('n12', 'n13')
  expect(await cluster.run(getMerged(cluster, 'apple'))).toEqual({
    outcome: 'unavailable',
    millis: 0,
  })
})

test.each([
  { unconfirmed: 'n11', errorCode: 'refused' },
  { unconfirmed: 'n12', errorCode: 'timeout' },
])(
  'the unconfirmed disk of $unconfirmed does not count towards the quorum of a batch',
  async ({ unconfirmed, errorCode }) => {
    const cluster = await startDatacenters([3])
    await store(cluster, 'apple', 'v1')
    // The unconfirmed node acknowledged this write too, before its disk was restored from a backup.
    await store(cluster, 'apple', 'v2', ['n13'])
    cluster.getNode(unconfirmed).membership.trusted = false
    cluster.markDown('n13')
    expect(await readAll(cluster, ['apple'])).toEqual([errorCode])
    cluster.gossip.down.clear()
    expect(await readAll(cluster, ['apple'])).toEqual(['v2'])
  },
)

test.each(['before', 'during'])(
  'a replica that learns of the ban of the coordinator %s its disk read returns no row',
  async (when) => {
    const cluster = await startDatacenters([3])
    if (when === 'before') cluster.banAt('n12', 'n11')
    else
      jest.spyOn(cluster.getNode('n12').storage, 'get').mockImplementationOnce(() => {
        cluster.banAt('n12', 'n11')
        return Promise.resolve(undefined)
      })
    expect(await readAll(cluster, ['apple'], 'ALL')).toEqual(['refused'])
  },
)

test('each row of a slow batch gets its own version, or is repaired if the replicas disagree', async () => {
  const cluster = await startDatacenters([3])
  const keys = createKeys(3)
  for (const key of keys) await store(cluster, key, key)
  await store(cluster, 'row 1', 'updated', ['n12', 'n13'])
  cluster.network.getExtraDelay = () => 2 * HEDGE_DELAY_MS
  expect(await readAll(cluster, keys)).toEqual(['row 0', 'updated', 'row 2'])
})

test('reads share their requests within a datacenter, and send digests to the others', async () => {
  const cluster = await startDatacenters([3, 3])
  const value = 'x'.repeat(1000)
  const keys = createKeys(2)
  for (const key of keys) await store(cluster, key, value)
  expect(await readAll(cluster, keys, 'LOCAL_QUORUM')).toEqual([value, value])
  expect(cluster.network.calls).toHaveLength(1)
  expect(await readAll(cluster, keys)).toEqual([value, value])
  expect(cluster.network.linkBytes).toBeLessThan(value.length)
})
