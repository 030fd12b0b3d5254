/** Which replicas a read contacts, when it retries, and what crosses the link. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { assertDefined } from '../../../../src/base/assert.ts'
import { ReplicaLatencies } from '../../../../src/features/kv/core/requests/replica-latencies.ts'
import { LOCAL_ROUND_TRIP_MS, REMOTE_ROUND_TRIP_MS } from './data-cluster/conditions.ts'
import { type DataCluster, TIMESTAMP } from './data-cluster/data-cluster.ts'
import { startDatacenters } from './data-cluster/layouts.ts'

const VALUE = 'x'.repeat(1000)

/** Starts a cluster in which all replicas have the row `a`, and n11 has measured them. */
async function startWarmCluster(sizes: readonly number[]): Promise<DataCluster> {
  const cluster = await startDatacenters(sizes)
  await cluster.request('put', 'ALL', 'a', VALUE)
  await cluster.request('get', 'ALL', 'a')
  cluster.network.calls.length = 0
  return cluster
}

test('a QUORUM read sends one digest to another datacenter, and no value crosses the link', async () => {
  const cluster = await startWarmCluster([3, 3])
  const { outcome, millis } = await cluster.request('get', 'QUORUM', 'a')
  expect(outcome).toBe(VALUE)
  expect(millis).toBeLessThanOrEqual(REMOTE_ROUND_TRIP_MS + LOCAL_ROUND_TRIP_MS)
  expect(cluster.network.calls.filter(({ isRemote }) => isRemote)).toHaveLength(1)
  expect(cluster.network.linkBytes).toBeLessThan(150)
})

test('a read with digests returns and repairs the newest version, wherever it is', async () => {
  // Versions may share a timestamp and differ only in their last byte.
  const version = fc.option(fc.record({ counter: fc.nat(1), last: fc.constantFrom('a', 'b') }))
  const versions = fc.array(version, { minLength: 4, maxLength: 4 })
  const check = fc.property(versions, async (stored) => {
    const cluster = await startDatacenters([2, 2])
    const key = cluster.getStorageKey('a')
    for (const [i, each] of stored.entries()) {
      if (each === null) continue
      const stamp = { ...TIMESTAMP, counter: each.counter }
      const name = assertDefined(cluster.names[i], 'a node')
      await cluster.storeVersion([name], 'a', VALUE + each.last, { stamp })
    }
    const newest = stored
      .flatMap((each) => (each ? [`${each.counter}${each.last}`] : []))
      .sort()
      .at(-1)
    const { outcome } = await cluster.request('get', 'ALL', 'a')
    expect(outcome).toBe(newest === undefined ? null : VALUE + newest.slice(1))
    const rows = await Promise.all(
      cluster.names.map((name) => cluster.getNode(name).storage.get(key)),
    )
    expect(new Set(rows.map((row) => row?.join())).size).toBe(1)
  })
  await fc.assert(check, { seed: 1, numRuns: 40 })
})

test('a read goes on to the remote replicas if the local ones are silent', async () => {
  const cluster = await startWarmCluster([2, 3])
  cluster.getNode('n11').storage.get = () => new Promise(() => undefined)
  cluster.network.drops = (_, to) => to === 'n12'
  const { outcome, millis } = await cluster.request('get', 'QUORUM', 'a')
  expect(outcome).toBe(VALUE)
  expect(millis).toBeLessThan(3 * REMOTE_ROUND_TRIP_MS)
})

test('reads settle on the nearer of two remote datacenters', async () => {
  for (const far of ['n2', 'n3']) {
    const cluster = await startDatacenters([3, 3, 3])
    cluster.network.getExtraDelay = (name) => (name.startsWith(far) ? 80 : 0)
    for (let i = 0; i < 8; i++) await cluster.request('get', 'QUORUM', `row${i}`)
    cluster.network.calls.length = 0
    for (let i = 0; i < 8; i++) await cluster.request('get', 'QUORUM', `row${i}`)
    const remote = cluster.network.calls.filter(({ isRemote }) => isRemote)
    expect(remote.filter(({ to }) => to.startsWith(far))).toEqual([])
    expect(remote).toHaveLength(2 * 8)
  }
})

test.each(['get', 'put'] as const)(
  'a %s retries after about the usual latency of a silent replica, and then avoids it',
  async (kind) => {
    for (const silent of ['n12', 'n13']) {
      const cluster = await startWarmCluster([3])
      const calm = await cluster.request(kind, 'QUORUM', 'a', VALUE)
      cluster.network.drops = (_, to) => to === silent
      const latencies: number[] = []
      for (let i = 0; i < 4; i++)
        latencies.push((await cluster.request(kind, 'QUORUM', 'a', VALUE)).millis)
      expect(Math.max(...latencies)).toBeLessThan(25)
      expect(latencies.at(-1)).toBe(calm.millis)
    }
  },
)

test('a replica that was avoided is tried again later', async () => {
  const cluster = await startDatacenters([3])
  await cluster.request('get', 'QUORUM', 'a')
  const preferred = cluster.network.calls[0]?.to
  cluster.network.getExtraDelay = (name) => (name === preferred ? 1000 : 0)
  for (let i = 0; i < 4; i++) await cluster.request('get', 'QUORUM', 'a')
  expect(cluster.network.calls.at(-1)?.to).not.toBe(preferred)
  cluster.network.getExtraDelay = () => 0
  await cluster.advance(20_000)
  await cluster.request('get', 'QUORUM', 'a')
  expect(cluster.network.calls.at(-1)?.to).toBe(preferred)
})

test('the percentile ignores one outlier in a full window, but not three', () => {
  const measure = (outliers: number): number | undefined => {
    const latencies = new ReplicaLatencies()
    for (let i = 0; i < 128; i++) latencies.record('a', i < outliers ? 900 : 4, i)
    return latencies.getPercentile('a', 128)
  }
  expect([measure(1), measure(3)]).toEqual([4, 900])
})
