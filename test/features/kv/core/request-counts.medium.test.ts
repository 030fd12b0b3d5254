/** Tests that the requests between nodes grow with the nodes, not with their replica sets. */
import { expect, test } from '@jest/globals'
import { bootstrapRing } from '../../../cluster/fixture.ts'
import { NO_LOSS, RandomConditions } from './data-cluster/conditions.ts'
import { DataCluster } from './data-cluster/data-cluster.ts'
import { withReplication } from './data-cluster/layouts.ts'
import { countRequests } from './request-counts.ts'

test.each([
  { nodes: 3, isJoining: false, maxRequests: 6 },
  { nodes: 3, isJoining: true, maxRequests: 12 },
  { nodes: 6, isJoining: false, maxRequests: 30 },
  { nodes: 12, isJoining: false, maxRequests: 60 },
])(
  'with $nodes nodes (one more joining: $isJoining), 100 writes take at most $maxRequests requests, and 100 reads no more',
  async ({ maxRequests, ...cluster }) => {
    const writes = await countRequests(cluster, 'write')
    const reads = await countRequests(cluster, 'read')
    expect(writes.requests).toBeLessThanOrEqual(maxRequests)
    expect(writes.syncs).toBeLessThanOrEqual(maxRequests)
    expect(reads.requests).toBeLessThanOrEqual(writes.requests)
  },
)

test('each row of a batch crosses the link to six remote nodes once, in one request', async () => {
  const remote = ['n2', 'n3', 'n4', 'n5', 'n6', 'n7']
  const members = bootstrapRing('n1', ...remote.map((name) => `${name}@dc2/rack1`))
  const ring = withReplication(members, { dc1: 1, dc2: 3 })
  const cluster = new DataCluster(ring, new RandomConditions(1, NO_LOSS))
  cluster.network.getDelay = () => 1
  const keys = Array.from({ length: 100 }, (_, i) => `row ${i}`)
  const valueOf = (key: string): string => key.padEnd(1000)
  for (const key of keys)
    cluster.clients.submit({ key, value: valueOf(key), level: 'LOCAL_QUORUM', via: 'n1' })
  await cluster.advance(1000)
  const crossings = cluster.network.calls.filter(({ from }) => from === 'n1')
  expect(crossings).toHaveLength(1)
  expect(crossings.reduce((sum, { bytes }) => sum + bytes, 0)).toBeLessThan(keys.length * 1200)
  // Reads at ALL would send repairs if any replica lacked its row.
  const reads = keys.map((key) => cluster.clients.submit({ key, level: 'ALL', via: 'n2' }))
  await cluster.clients.runUntilIdle()
  expect(reads).toMatchObject(
    keys.map((key) => ({ valueRead: valueOf(key), outcome: { repaired: [] } })),
  )
})
