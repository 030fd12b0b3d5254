/**
 * Tests external stores in repair rounds led by an agent. The purge watermark may rise only after
 * every store has compared with every other.
 */
import { expect, jest, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import {
  computeRepairSegments,
  type RepairSegment,
} from '../../../../src/features/kv/core/repair/segment.ts'
import type {
  RepairRoundRequest,
  RepairResponse,
} from '../../../../src/features/kv/core/repair/repair-messages.ts'
import { RepairLeader } from '../../../../src/features/kv/core/repair/round.ts'
import {
  StoreReplica,
  type StoreRepairOrder,
} from '../../../../src/features/kv/core/repair/store-replica.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.ts'

const NOW = 1_000_000
const NAMES = ['n1', 'n2', 'n3']
const { record: shop } = withKeyspace(bootstrapRing(...NAMES), 3)
const record = shop
const segments = computeRepairSegments(record, hostIdFor('n1'), 1)
const firstSegment = assertDefined(segments[0], 'a segment')

/**
 * Creates three external stores that report each comparison immediately, and records the orders
 * that they receive.
 */
function createStores(
  getReachedReplicas = (_by: HostId, order: { replicas: readonly HostId[] }) => order.replicas,
) {
  const orders: (readonly [HostId, StoreRepairOrder])[] = []
  const cleaned: number[] = []
  const stores = new Map(
    NAMES.map(hostIdFor).map((self) => {
      const cluster = { self, dc: 'dc1', record, trusted: true }
      const callbacks = { onSessionChange: () => undefined, onCompared: () => undefined }
      const time = { wallTime: () => NOW, after: () => () => undefined }
      const store = new StoreReplica({
        cluster,
        ...callbacks,
        ...time,
        onCleaned: (epoch) => cleaned.push(epoch),
      })
      return [self, store]
    }),
  )
  const unsubscribe = new Map(
    [...stores].map(([self, store]) => {
      const listener = (order: StoreRepairOrder): void => {
        orders.push([self, order])
        if (order.kind === 'promise')
          store.reportCompared(order.round, getReachedReplicas(self, order))
      }
      return [self, store.subscribe(listener)]
    }),
  )
  return { stores, orders, unsubscribe }
}

function sendRequest(
  store: StoreReplica,
  request: RepairRoundRequest,
): Promise<RepairResponse | undefined> {
  return new Promise((resolve) => store.handleRequest(request, resolve))
}

/**
 * Leads a round over all three stores.
 * @returns how many completed it
 */
async function runRound(
  stores: ReadonlyMap<HostId, StoreReplica>,
  target: RepairSegment = firstSegment,
): Promise<number> {
  const { keyspace, range } = target
  const round = { epoch: record.epoch, leader: hostIdFor('n1'), keyspace, range }
  const leader = new RepairLeader(
    { ...round, writeBarrier: NOW, upTo: NOW, purgeWatermark: 0 },
    target,
  )
  const steps = leader.run(() => true)
  let step = steps.next()
  while (step.done !== true) {
    const responses = step.value.map((request) =>
      sendRequest(assertDefined(stores.get(request.to), 'a store'), request),
    )
    step = steps.next(await Promise.all(responses))
  }
  return step.value.compared.length
}

test('stores raise the purge watermark only after all have set the write barrier and compared', async () => {
  const { stores, orders } = createStores()
  for (const target of segments) expect(await runRound(stores, target)).toBe(3)
  const [firstOrder] = orders.filter(([self]) => self === hostIdFor('n1'))
  expect(firstOrder?.[1]).toMatchObject({ kind: 'promise', upTo: NOW, range: firstSegment.range })
  expect(orders.slice(0, 6).map(([, { kind }]) => kind)).toEqual([
    ...['promise', 'promise', 'promise'],
    ...['raise', 'raise', 'raise'],
  ])
  const store = assertDefined(stores.get(hostIdFor('n2')), 'n2')
  expect(store.isCaughtUp(segments)).toBe(true)
})

test('a store that catches up looks at few segments after each round, and at all after a restart', async () => {
  const { stores } = createStores()
  const store = assertDefined(stores.get(hostIdFor('n2')), 'n2')
  for (const target of segments) {
    const lookups = jest.spyOn(store.watermarks, 'lowestIn')
    expect(store.isCaughtUp(segments)).toBe(false)
    expect(lookups.mock.calls.length).toBeLessThanOrEqual(2)
    await runRound(stores, target)
  }
  expect(store.isCaughtUp(segments)).toBe(true)
  expect(store.isCaughtUp([{ ...firstSegment, keyspace: 'other' }, ...segments])).toBe(false)
  expect(store.isCaughtUp(segments)).toBe(true)
  store.startSession()
  expect(store.isCaughtUp(segments)).toBe(false)
})

test('the purge watermark does not rise if a store is down or could not reach another', async () => {
  const partitioned = createStores((by, { replicas }) =>
    by === hostIdFor('n1') ? [hostIdFor('n2')] : replicas,
  )
  expect(await runRound(partitioned.stores)).toBe(2)
  expect(partitioned.orders.some(([, { kind }]) => kind === 'raise')).toBe(false)
  // After comparing with one of the other two, n1 has every write that a majority acknowledged.
  expect(
    assertDefined(partitioned.stores.get(hostIdFor('n1')), 'n1').isCaughtUp([firstSegment]),
  ).toBe(true)
  const isolated = createStores((by, { replicas }) => (by === hostIdFor('n1') ? [] : replicas))
  await runRound(isolated.stores)
  expect(assertDefined(isolated.stores.get(hostIdFor('n1')), 'n1').isCaughtUp([firstSegment])).toBe(
    false,
  )
  const oneDown = createStores()
  oneDown.unsubscribe.get(hostIdFor('n3'))?.()
  expect(await runRound(oneDown.stores)).toBe(2)
  expect(oneDown.orders.some(([, { kind }]) => kind === 'raise')).toBe(false)
})

test('a store that reconnects loses its write barrier, and the round continues without it', async () => {
  const { stores, orders } = createStores((by) => {
    if (by === hostIdFor('n2')) assertDefined(stores.get(by), 'n2').subscribe(() => undefined)
    return NAMES.map(hostIdFor)
  })
  expect(await runRound(stores)).toBe(2)
  expect(orders.some(([, { kind }]) => kind === 'raise')).toBe(false)
  expect(assertDefined(stores.get(hostIdFor('n2')), 'n2').reportCompared('1-1', [])).toBe(false)
})
