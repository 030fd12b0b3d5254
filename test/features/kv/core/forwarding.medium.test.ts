/** Writes that cross the link between datacenters once, and requests around a broken link. */
import { describe, expect, test } from '@jest/globals'
import { MemberLifetime } from '../../../../src/base/member-lifetime.ts'
import {
  Forwarder,
  MAX_FORWARDED_BYTES_PER_REPLICA,
} from '../../../../src/features/kv/core/requests/forwarder.ts'
import {
  decodeForwardReply,
  decodeForwardRequest,
  encodeForwardRequest,
} from '../../../../src/features/kv/core/requests/forwarding-codec.ts'
import { encodeWriteBatch } from '../../../../src/features/kv/core/requests/request-codec.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'
import { VirtualTime } from '../../../harness/virtual-time.ts'
import { REMOTE_ROUND_TRIP_MS } from './data-cluster/conditions.ts'
import type { DataCluster } from './data-cluster/data-cluster.ts'
import { START_TIME } from './data-cluster/gossip.ts'
import { startDatacenters } from './data-cluster/layouts.ts'

const VALUE = 'x'.repeat(1000)
const REMOTE_NODES = ['n21', 'n22', 'n23']
/** Longer than any timeout of a call. */
const SETTLE_MS = 70_000

describe.each(['put', 'batch'] as const)('a %s', (kind) => {
  test.each(['LOCAL_QUORUM', 'QUORUM', 'ALL'] as const)(
    'at %s sends its value once to each other datacenter',
    async (level) => {
      const cluster = await startDatacenters([3, 3, 3])
      expect(await cluster.request(kind, level, 'a', VALUE)).toMatchObject({ outcome: 'written' })
      await cluster.advance(SETTLE_MS)
      expect(await cluster.listHolders('a')).toEqual(cluster.names)
      expect(cluster.hints.size).toBe(0)
      const crossings = cluster.network.calls.filter(
        ({ isRemote, bytes }) => isRemote && bytes > 1000,
      )
      expect(crossings.map(({ to }) => to.slice(0, 2)).sort()).toEqual(['n2', 'n3'])
      for (const { bytes } of crossings) expect(bytes).toBeLessThan(VALUE.length + 250)
    },
  )

  // Each remote node fails in turn, so one of the cases hits the forwarder.
  const faults = REMOTE_NODES.flatMap((node) =>
    (['silent', 'refusing', 'mute'] as const).flatMap((fault) =>
      (['LOCAL_QUORUM', 'EACH_QUORUM'] as const).map((level) => ({ node, fault, level })),
    ),
  )
  test.each(faults)(
    'at $level reaches the other replicas if $node is $fault, and only it gets a hint',
    async ({ node, fault, level }) => {
      const cluster = await startDatacenters([3, 3])
      if (fault === 'refusing') cluster.network.refuses = (_, to) => to === node
      else
        cluster.network.drops = (from, to) => from === node || (fault === 'silent' && to === node)
      const { outcome, millis } = await cluster.request(kind, level, 'a', VALUE)
      expect(outcome).toBe('written')
      // A batch waits for all replicas that count, until it is retried row by row.
      if (kind === 'put') expect(millis).toBeLessThan(10 * REMOTE_ROUND_TRIP_MS)
      await cluster.advance(2000)
      const others = cluster.names.filter((name) => name !== node)
      expect(await cluster.listHolders('a')).toEqual(expect.arrayContaining(others))
      await cluster.advance(SETTLE_MS)
      expect(cluster.listHinted('a')).toEqual([node])
    },
  )

  test('at ALL is not acknowledged on the word of the forwarder alone', async () => {
    for (const node of REMOTE_NODES) {
      const cluster = await startDatacenters([3, 3])
      cluster.getNode(node).store.put = () => Promise.reject(new Error('disk failure'))
      cluster.getNode(node).store.putAll = () => Promise.reject(new Error('disk failure'))
      expect(await cluster.request(kind, 'ALL', 'a', VALUE)).toMatchObject({ outcome: 'refused' })
    }
  })

  test('is rejected by a replica whose ring record has banned the coordinator', async () => {
    for (const node of REMOTE_NODES) {
      const cluster = await startDatacenters([3, 3])
      cluster.banAt(node, 'n11')
      await cluster.request(kind, 'LOCAL_QUORUM', 'a', VALUE)
      await cluster.advance(SETTLE_MS)
      expect(await cluster.listHolders('a')).toEqual(cluster.names.filter((name) => name !== node))
      expect(cluster.listHinted('a')).toEqual([node])
    }
  })
})

test('later writes avoid a forwarder that has been silent', async () => {
  for (const node of REMOTE_NODES) {
    const cluster = await startDatacenters([3, 3])
    cluster.network.drops = (_, to) => to === node
    // Each of the three replicas is tried as the forwarder at most once.
    for (let i = 0; i < 3; i++) await cluster.request('put', 'QUORUM', 'a', VALUE)
    const { millis } = await cluster.request('put', 'QUORUM', 'a', VALUE)
    expect(millis).toBeLessThan(4 * REMOTE_ROUND_TRIP_MS)
  }
})

test('a write keeps its timestamp if replicas store it once and reject it the second time', async () => {
  // With a new timestamp, it could overwrite what a client has written after reading the first.
  const cluster = await startDatacenters([1, 2])
  const versions = new Set<string>()
  for (const name of cluster.names) {
    const { store } = cluster.getNode(name)
    const put = store.put.bind(store)
    let isBelowBarrier = name === 'n11'
    store.put = (entry, origin) => {
      versions.add(entry.value.join())
      const isLate = isBelowBarrier && origin === 'client' && versions.size === 1
      isBelowBarrier = true
      return isLate
        ? Promise.resolve({ kind: 'late', upTo: START_TIME + 1000 })
        : put(entry, origin)
    }
  }
  cluster.network.losesReply = (method) => method === 'kv/forward'
  await cluster.request('put', 'QUORUM', 'a', VALUE)
  expect(versions.size).toBe(1)
})

describe('with the link between n11 and n13 broken', () => {
  const startCluster = async (size: number): Promise<DataCluster> => {
    const cluster = await startDatacenters([size])
    const isBroken = (from: string, to: string): boolean => [from, to].sort().join() === 'n11,n13'
    cluster.network.drops = isBroken
    cluster.gossip.usesRelays = isBroken
    return cluster
  }

  test.each(['put', 'batch'] as const)('a %s and a read at ALL go through n12', async (kind) => {
    const cluster = await startCluster(3)
    expect(await cluster.request(kind, 'ALL', 'a', 'red')).toEqual({
      outcome: 'written',
      millis: 8,
    })
    expect(await cluster.request('get', 'ALL', 'a')).toEqual({ outcome: 'red', millis: 4 })
    expect(cluster.hints.size).toBe(0)
  })

  test('a write goes through the next relay if the first is silent', async () => {
    const cluster = await startCluster(4)
    const { drops } = cluster.network
    cluster.network.drops = (from, to) => drops(from, to) || to === 'n12'
    expect(await cluster.request('put', 'QUORUM', 'a')).toMatchObject({ outcome: 'written' })
    expect(await cluster.listHolders('a')).toEqual(['n11', 'n13', 'n14'])
  })
})

test('a forwarder limits the bytes in flight to a silent replica, and still serves the others', async () => {
  const time = new VirtualTime()
  const healthy = hostIdFor('n21')
  const silent = hostIdFor('n22')
  const acknowledgement = Uint8Array.of(1)
  let silentBytes = 0
  const forwarder = new Forwarder({
    untilLeavesRing: new MemberLifetime<string>(),
    isPresent: () => true,
    after: time.after.bind(time),
    call: (to, _method, body) => {
      if (to === healthy) return Promise.resolve(acknowledgement)
      silentBytes += body.length
      return new Promise(() => undefined)
    },
  })
  const entries = [{ key: Uint8Array.of(1), value: new Uint8Array(500_000) }]
  const body = encodeWriteBatch({ epoch: 1, by: hostIdFor('n11'), to: healthy, entries })
  const targets = [healthy, silent]
  const request = encodeForwardRequest({ method: 'kv/batch', graceMs: 50, targets, body })
  for (let sent = 0; sent < 2 * MAX_FORWARDED_BYTES_PER_REPLICA; sent += body.length) {
    const reply = forwarder.handleRequest(request)
    await time.until(() => false, time.now + 100)
    expect(decodeForwardReply(await reply)).toEqual([acknowledgement, null])
  }
  expect(silentBytes).toBeGreaterThan(MAX_FORWARDED_BYTES_PER_REPLICA / 2)
  expect(silentBytes).toBeLessThanOrEqual(MAX_FORWARDED_BYTES_PER_REPLICA)
})

test('a node rejects a malformed request to forward', async () => {
  const cluster = await startDatacenters([1])
  const body = Uint8Array.of(9, 9, 9)
  expect(decodeForwardRequest(body)).toBeUndefined()
  await expect(cluster.getNode('n11').kv.answer('kv/forward', body)).rejects.toThrow()
})
