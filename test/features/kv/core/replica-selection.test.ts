/** Which replicas a read contacts, when it retries, and what crosses the link. */
import { expect, test } from '@jest/globals'
import fc from 'fast-check'
import { assertDefined } from '../../../../src/base/assert.js'
import { encodeUtf8 } from '../../../../src/base/utf8.js'
import { ReplicaLatencies } from '../../../../src/features/kv/core/requests/replica-latencies.js'
import { encodeRowVersion } from '../../../../src/features/kv/core/version.js'
import {
  DatacenterCluster,
  LOCAL_ROUND_TRIP_MS,
  REMOTE_ROUND_TRIP_MS,
} from './datacenter-cluster.js'

const VALUE = 'x'.repeat(1000)

/** Starts a cluster in which all replicas have the row `a`, and n11 has measured them. */
async function startWarmCluster(
  sizes: readonly number[],
  features?: number,
): Promise<DatacenterCluster> {
  const cluster = await DatacenterCluster.start(sizes, features)
  await cluster.request('put', 'ALL', 'a', VALUE)
  await cluster.request('get', 'ALL', 'a')
  cluster.calls.length = 0
  return cluster
}

test('a QUORUM read sends one digest to another datacenter, and no value crosses the link', async () => {
  const cluster = await startWarmCluster([3, 3])
  const { outcome, millis } = await cluster.request('get', 'QUORUM', 'a')
  expect(outcome).toBe(VALUE)
  expect(millis).toBeLessThanOrEqual(REMOTE_ROUND_TRIP_MS + LOCAL_ROUND_TRIP_MS)
  expect(cluster.calls.filter(({ isRemote }) => isRemote)).toHaveLength(1)
  expect(cluster.linkBytes).toBeLessThan(150)
})

test('a read with digests returns and repairs the newest version, wherever it is', async () => {
  // Versions may share a timestamp and differ only in their last byte.
  const version = fc.option(fc.record({ counter: fc.nat(1), last: fc.constantFrom('a', 'b') }))
  const versions = fc.array(version, { minLength: 4, maxLength: 4 })
  const check = fc.asyncProperty(versions, async (stored) => {
    const cluster = await DatacenterCluster.start([2, 2])
    const key = cluster.getStorageKey('a')
    for (const [i, each] of stored.entries()) {
      if (each === null) continue
      const stamp = { ...cluster.timestamp, counter: each.counter }
      const value = encodeRowVersion({ stamp, value: encodeUtf8(VALUE + each.last) })
      await cluster.getNode(assertDefined(cluster.names[i], 'a node')).store.put({ key, value })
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
  cluster.drops = (_, to) => to === 'n12'
  const { outcome, millis } = await cluster.request('get', 'QUORUM', 'a')
  expect(outcome).toBe(VALUE)
  expect(millis).toBeLessThan(3 * REMOTE_ROUND_TRIP_MS)
})

test('reads settle on the nearer of two remote datacenters', async () => {
  for (const far of ['n2', 'n3']) {
    const cluster = await DatacenterCluster.start([3, 3, 3])
    cluster.getExtraDelay = (name) => (name.startsWith(far) ? 80 : 0)
    for (let i = 0; i < 8; i++) await cluster.request('get', 'QUORUM', `row${i}`)
    cluster.calls.length = 0
    for (let i = 0; i < 8; i++) await cluster.request('get', 'QUORUM', `row${i}`)
    const remote = cluster.calls.filter(({ isRemote }) => isRemote)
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
      cluster.drops = (_, to) => to === silent
      const latencies: number[] = []
      for (let i = 0; i < 4; i++)
        latencies.push((await cluster.request(kind, 'QUORUM', 'a', VALUE)).millis)
      expect(Math.max(...latencies)).toBeLessThan(25)
      expect(latencies.at(-1)).toBe(calm.millis)
    }
  },
)

test('a replica that was avoided is tried again later', async () => {
  const cluster = await DatacenterCluster.start([3])
  await cluster.request('get', 'QUORUM', 'a')
  const preferred = cluster.calls[0]?.to
  cluster.getExtraDelay = (name) => (name === preferred ? 1000 : 0)
  for (let i = 0; i < 4; i++) await cluster.request('get', 'QUORUM', 'a')
  expect(cluster.calls.at(-1)?.to).not.toBe(preferred)
  cluster.getExtraDelay = () => 0
  await cluster.advance(20_000)
  await cluster.request('get', 'QUORUM', 'a')
  expect(cluster.calls.at(-1)?.to).toBe(preferred)
})

test('the percentile ignores one outlier in a full window, but not three', () => {
  const measure = (outliers: number): number | undefined => {
    const latencies = new ReplicaLatencies()
    for (let i = 0; i < 128; i++) latencies.record('a', i < outliers ? 900 : 4, i)
    return latencies.getPercentile('a', 128)
  }
  expect([measure(1), measure(3)]).toEqual([4, 900])
})
