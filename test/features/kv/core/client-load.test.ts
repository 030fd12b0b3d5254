/** Tests the rate of requests by which background work yields. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import { ClientLoad } from '../../../../src/features/kv/core/client-load.ts'
import { startWithRowServices } from './data-cluster/layouts.ts'

test('the client load follows the rate of requests, and ends soon after the last', () => {
  const load = new ClientLoad()
  for (let now = 0; now <= 5000; now += 10) load.recordRequests(3, now)
  expect(load.getRequestsPerMs(5000)).toBeCloseTo(0.3, 3)
  expect(load.getRequestsPerMs(5499)).toBeGreaterThan(0)
  expect(load.getRequestsPerMs(5500)).toBe(0)
})

test('a request counts on its coordinator and on its replicas, and nowhere else', async () => {
  const cluster = await startWithRowServices({ dc1: 4 }, { dc1: 2 })
  await cluster.clients.run({ key: 'row', value: 'first', level: 'ALL' })
  const replicas = await cluster.listHolders('row')
  const via = assertDefined(
    cluster.names.find((name) => !replicas.includes(name)),
    'a node that is no replica',
  )
  await cluster.advance(1000)
  await cluster.clients.run({ key: 'row', level: 'ALL', via })
  const hasLoad = (name: string) => cluster.getNode(name).services.keyValue.requestsPerMs > 0
  expect(cluster.names.filter(hasLoad).sort()).toEqual([via, ...replicas].sort())
})

test('each row of a batch counts on its replica', async () => {
  const cluster = await startWithRowServices({ dc1: 1, dc2: 1 }, { dc1: 1 })
  const measure = async (rows: number): Promise<number> => {
    await cluster.advance(1000)
    const write = { value: 'v', level: 'ONE', via: 'n2', isBulk: true } as const
    const writes = Array.from({ length: rows }, (_, i) =>
      cluster.clients.start({ ...write, key: `k${i}` }),
    )
    for (const each of writes) await cluster.run(each)
    return cluster.getNode('n1').services.keyValue.requestsPerMs
  }
  expect((await measure(20)) / (await measure(1))).toBeGreaterThan(10)
})
