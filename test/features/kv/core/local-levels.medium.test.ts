/** LOCAL_QUORUM and LOCAL_ONE neither wait for another datacenter nor are answered by one. */
import { describe, expect, test } from '@jest/globals'
import { MAX_IN_FLIGHT_BYTES_PER_REPLICA } from '../../../../src/features/kv/core/requests/key-value.ts'
import { LOCAL_ROUND_TRIP_MS, REMOTE_ROUND_TRIP_MS } from './data-cluster/conditions.ts'
import { startDatacenters } from './data-cluster/layouts.ts'

const LARGE_VALUE = 'x'.repeat(400_000)
/** Enough large writes to fill the queue of a silent replica, and two more. */
const WRITES_TO_OVERFLOW = Math.ceil(MAX_IN_FLIGHT_BYTES_PER_REPLICA / LARGE_VALUE.length) + 2
const REMOTE_NODES = ['n21', 'n22', 'n23']

describe.each(['LOCAL_QUORUM', 'LOCAL_ONE'] as const)('%s', (level) => {
  test.each([{ kind: 'put' }, { kind: 'batch' }] as const)(
    'a $kind is as fast with a silent datacenter and full queues',
    async ({ kind }) => {
      const cluster = await startDatacenters([3, 3])
      const calm = await cluster.request(kind, level, 'calm', LARGE_VALUE)
      expect(calm.outcome).toBe('written')
      expect(calm.millis).toBeLessThan(REMOTE_ROUND_TRIP_MS / 10)
      await cluster.advance(1000)
      expect(await cluster.listHolders('calm')).toEqual(cluster.names)
      expect(cluster.hints.size).toBe(0)

      // The link between the datacenters fails, and gossip does not notice.
      cluster.network.drops = cluster.network.isRemote
      const keys = Array.from({ length: WRITES_TO_OVERFLOW }, (_, i) => `row${i}`)
      for (const key of keys) {
        await cluster.advance(10)
        expect(await cluster.request(kind, level, key, LARGE_VALUE)).toEqual(calm)
      }
      // A write that finds the queue full is hinted at once, and the others once gossip notices.
      expect(cluster.listHinted(`row${keys.length - 1}`)).toEqual(REMOTE_NODES)
      cluster.markDown(...REMOTE_NODES)
      await cluster.advance(1)
      for (const key of keys) expect(cluster.listHinted(key)).toEqual(REMOTE_NODES)
    },
  )

  test('a batch stores hints for a datacenter that is down', async () => {
    const cluster = await startDatacenters([3, 3])
    cluster.markDown(...REMOTE_NODES)
    expect(await cluster.request('batch', level, 'apple')).toMatchObject({ outcome: 'written' })
    await cluster.advance(LOCAL_ROUND_TRIP_MS)
    expect(await cluster.listHolders('apple')).toEqual(['n11', 'n12', 'n13'])
    expect(cluster.listHinted('apple')).toEqual(REMOTE_NODES)
  })

  test.each(['put', 'batch'] as const)(
    'a %s sends only the write itself to a remote replica',
    async (kind) => {
      const cluster = await startDatacenters([3, 1])
      await cluster.request(kind, level, 'apple')
      await cluster.advance(1000)
      expect(cluster.network.calls.filter(({ isRemote }) => isRemote)).toHaveLength(1)
    },
  )

  test('a read contacts no other datacenter, however slow the local replicas are', async () => {
    const cluster = await startDatacenters([3, 3])
    await cluster.request('put', 'ALL', 'apple', 'red')
    cluster.network.calls.length = 0
    cluster.network.getExtraDelay = (name) => (name.startsWith('n1') ? 1000 : 0)
    expect(await cluster.request('get', level, 'apple')).toMatchObject({ outcome: 'red' })
    expect(cluster.network.calls.filter(({ isRemote }) => isRemote)).toEqual([])
  })

  test.each(['put', 'batch', 'get'] as const)(
    'a %s is unavailable if all local replicas are down',
    async (kind) => {
      const cluster = await startDatacenters([3, 3])
      cluster.markDown('n11', 'n12', 'n13')
      expect(await cluster.request(kind, level, 'apple')).toMatchObject({ outcome: 'unavailable' })
      expect(cluster.network.calls).toEqual([])
    },
  )
})
