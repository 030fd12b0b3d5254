/** Tests that no request waits for a slow replica that others can stand in for, and what that costs. */
import { expect, test } from '@jest/globals'
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import { describeResult } from './data-cluster/clients.ts'
import type { DataCluster } from './data-cluster/data-cluster.ts'
import { startDatacenters } from './data-cluster/layouts.ts'

const SLOW_MS: Millis = 300
const PAUSE_MS: Millis = 800
const NOISE_MS: Millis = 140
const PERIOD_MS: Millis = 1000
const REQUEST_INTERVAL_MS: Millis = 70
/** Long enough for the measurements of an unused replica to expire. */
const RUN_MS: Millis = 15_000

/** The one-way delay from dc1 to each datacenter. */
function setDelays(cluster: DataCluster, delays: readonly Millis[]): void {
  const getDelay = (name: string): Millis => delays[Number(name[1]) - 1] ?? 0
  cluster.network.getDelay = (from, to) =>
    from[1] === to[1] ? 0.5 : Math.max(getDelay(from), getDelay(to))
}

/** A few messages are late, as on busy hosts. That raises the 99th percentile of every replica. */
function addNoise({ network }: DataCluster): void {
  const { getDelay } = network
  const random = Random.from(2)
  network.getDelay = (from, to) => getDelay(from, to) + (random.int(100) === 0 ? NOISE_MS : 0)
}

/** The node neither receives nor sends a message during most of each second. */
function pause({ network, time }: DataCluster, name: string): void {
  const { getDelay } = network
  network.getDelay = (from, to) => {
    const rest = [from, to].includes(name) ? PAUSE_MS - (time.now % PERIOD_MS) : 0
    return getDelay(from, to) + Math.max(0, rest)
  }
}

/** Reads and writes a few rows through n11 at a steady rate. Returns each request's latency. */
async function runLoad(
  cluster: DataCluster,
  level: ConsistencyLevel,
  duration: Millis,
): Promise<Millis[]> {
  const { time, clients } = cluster
  const random = Random.from(1)
  const latencies: Millis[] = []
  const send = async (): Promise<void> => {
    const startedAt = time.now
    const value = random.int(2) === 0 ? 'value' : undefined
    const result = await clients.start({ key: `row ${random.int(5)}`, value, level }, 2000)
    const hasSucceeded = ['value', 'written', null].includes(describeResult(result))
    latencies.push(hasSucceeded ? time.now - startedAt : Infinity)
  }
  for (let at = 0; at < duration; at += REQUEST_INTERVAL_MS) time.after(at, () => void send())
  await cluster.advance(duration + 2000)
  return latencies
}

test.each([
  { sizes: [3], level: 'QUORUM', slow: 'n12' },
  { sizes: [3, 3], level: 'QUORUM', slow: 'n12' },
  { sizes: [3, 3], level: 'QUORUM', slow: 'n21' },
  { sizes: [3, 3], level: 'EACH_QUORUM', slow: 'n22' },
  { sizes: [2, 1], level: 'QUORUM', slow: 'n12' },
  { sizes: [2, 2], level: 'TWO', slow: 'n12' },
  { sizes: [2, 2, 1], level: 'QUORUM', slow: 'n12' },
] as const)(
  'at most 2 % of $level requests to $sizes replicas are slow while $slow pauses',
  async ({ sizes, level, slow }) => {
    const cluster = await startDatacenters(sizes)
    setDelays(cluster, [0, 10, 20])
    addNoise(cluster)
    await runLoad(cluster, level, 1000)
    pause(cluster, slow)
    const latencies = await runLoad(cluster, level, RUN_MS)
    const slowShare = latencies.filter((each) => each > SLOW_MS).length / latencies.length
    expect(slowShare).toBeLessThanOrEqual(0.02)
  },
)

/** Returns the messages between datacenters of a read and a write, once all are measured. */
async function countCrossings(cluster: DataCluster): Promise<number> {
  for (let i = 0; i < 10; i++) {
    if (i === 5) cluster.network.calls.length = 0
    await cluster.request('get', 'QUORUM', 'row')
    await cluster.request('put', 'QUORUM', 'row', 'value')
  }
  return cluster.network.calls.filter(({ isRemote }) => isRemote).length / 5
}

test.each([
  { what: 'near', sizes: [3, 3], delays: [0, 1], localLoadMs: 0, crossings: 3 },
  { what: 'far apart', sizes: [3, 3], delays: [0, 75], localLoadMs: 0, crossings: 3 },
  {
    what: 'at unequal distances',
    sizes: [2, 1, 2],
    delays: [0, 40, 75],
    localLoadMs: 0,
    crossings: 4,
  },
  { what: 'loaded unequally', sizes: [3, 3], delays: [0, 1], localLoadMs: 120, crossings: 3 },
])(
  'datacenters that are $what exchange only the messages that a quorum needs',
  async ({ sizes, delays, localLoadMs, crossings }) => {
    const cluster = await startDatacenters(sizes)
    setDelays(cluster, delays)
    cluster.network.getExtraDelay = (name) => (name.startsWith('n1') ? localLoadMs : 0)
    expect(await countCrossings(cluster)).toBe(crossings)
  },
)

test('a replica that is behind does not stand in for a slow one sooner than that is overdue', async () => {
  const cluster = await startDatacenters([2, 1])
  cluster.network.getExtraDelay = (name) => (name === 'n12' ? 400 : 0)
  await cluster.request('get', 'ALL', 'row')
  cluster.gossip.behind.add('n21')
  cluster.network.calls.length = 0
  await cluster.request('get', 'QUORUM', 'row')
  expect(cluster.network.calls.map(({ to }) => to)).toEqual(['n12'])
})

test.each([
  { localMs: 60, roundTripMs: 20 },
  { localMs: 90, roundTripMs: 300 },
  { localMs: 400, roundTripMs: 600 },
])(
  'a substitute $roundTripMs ms away, too far to beat a replica of $localMs ms, is only probed',
  async ({ localMs, roundTripMs }) => {
    const cluster = await startDatacenters([2, 1])
    setDelays(cluster, [0, roundTripMs / 2])
    cluster.network.getExtraDelay = (name) => (name === 'n12' ? localMs : 0)
    cluster.network.calls.length = 0
    for (let i = 0; i < 20; i++) await cluster.request('get', 'QUORUM', 'row')
    expect(cluster.network.calls.filter(({ isRemote }) => isRemote)).toHaveLength(1)
  },
)

test.each([
  { sizes: [2, 1], localMs: 100, needed: 0 },
  { sizes: [3, 3], localMs: 85, needed: 1 },
  { sizes: [3, 3], localMs: 115, needed: 1 },
])(
  'a substitute of 40 ms, which would lose to a replica of $localMs ms after the wait, is not asked among $sizes',
  async ({ sizes, localMs, needed }) => {
    const cluster = await startDatacenters(sizes)
    setDelays(cluster, [0, 20])
    cluster.network.getExtraDelay = (name) => (name === 'n12' ? localMs : 0)
    await cluster.request('get', 'ALL', 'row')
    cluster.network.calls.length = 0
    for (let i = 0; i < 20; i++) await cluster.request('get', 'QUORUM', 'row')
    expect(cluster.network.calls.filter(({ isRemote }) => isRemote)).toHaveLength(20 * needed)
  },
)

test('rare delays do not make a healthy replica an outlier', async () => {
  const cluster = await startDatacenters([2, 1])
  setDelays(cluster, [0, 10])
  let lateMs = 0
  cluster.network.getExtraDelay = (name) => (name === 'n12' ? lateMs : 0)
  for (let i = 0; i < 60; i++) {
    lateMs = i % 20 === 19 ? NOISE_MS : 0
    await cluster.request('get', i < 20 ? 'ALL' : 'QUORUM', 'row')
    if (i === 19) cluster.network.calls.length = 0
  }
  expect(cluster.network.calls.filter(({ isRemote }) => isRemote)).toEqual([])
})

test('a replica of another datacenter is no substitute at EACH_QUORUM', async () => {
  const cluster = await startDatacenters([2, 3])
  cluster.network.getExtraDelay = (name) => (name === 'n12' ? 400 : 0)
  await cluster.request('get', 'ALL', 'row')
  cluster.network.calls.length = 0
  await cluster.request('get', 'EACH_QUORUM', 'row')
  expect(cluster.network.calls.filter(({ isRemote }) => isRemote)).toHaveLength(2)
})
