/**
 * Tests external stores in repair rounds led by an agent. The purge watermark may rise only after
 * every store has compared with every other.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import {
  computeRepairSegments,
  type RepairSegment,
} from '../../src/features/kv/core/repair/segment.js'
import type {
  RepairRoundRequest,
  RepairResponse,
} from '../../src/features/kv/core/repair/repair-messages.js'
import { RepairLeader } from '../../src/features/kv/core/repair/round.js'
import {
  StoreReplica,
  type StoreRepairOrder,
} from '../../src/features/kv/core/repair/store-replica.js'
import type { HostId } from '../../src/gossip/identity.js'
import { bootstrapRing, hostIdFor, withKeyspace } from '../cluster/fixture.js'

const NOW = 1_000_000
const NAMES = ['n1', 'n2', 'n3']
const { record: shop } = withKeyspace(bootstrapRing(...NAMES), 3)
const record = { ...shop, features: 2 }
const pieces = computeRepairSegments(record, hostIdFor('n1'), 1)
const piece = assertDefined(pieces[0], 'a piece')

/**
 * Creates three external stores that report each comparison immediately, and records the orders
 * that they receive.
 */
function createStores(
  reached = (_by: HostId, order: { replicas: readonly HostId[] }) => order.replicas,
) {
  const orders: (readonly [HostId, StoreRepairOrder])[] = []
  const cleaned: number[] = []
  const stores = new Map(
    NAMES.map(hostIdFor).map((self) => {
      const sight = { self, dc: 'dc1', record, trusted: true }
      const quiet = { onSessionChange: () => undefined, onCompared: () => undefined }
      const time = { wallTime: () => NOW, after: () => () => undefined }
      const store = new StoreReplica({
        ...{ cluster: sight, ...quiet, ...time },
        onCleaned: (epoch) => cleaned.push(epoch),
      })
      return [self, store]
    }),
  )
  const leave = new Map(
    [...stores].map(([self, store]) => {
      const listener = (order: StoreRepairOrder): void => {
        orders.push([self, order])
        if (order.kind === 'promise') store.reportCompared(order.round, reached(self, order))
      }
      return [self, store.subscribe(listener)]
    }),
  )
  return { stores, told: orders, leave }
}

function sendRequest(
  store: StoreReplica,
  question: RepairRoundRequest,
): Promise<RepairResponse | undefined> {
  return new Promise((resolve) => store.handleRequest(question, resolve))
}

/**
 * Leads a round over all three stores.
 * @returns how many completed it
 */
async function runRound(
  stores: ReadonlyMap<HostId, StoreReplica>,
  of: RepairSegment = piece,
): Promise<number> {
  const { keyspace, range } = of
  const what = { epoch: record.epoch, leader: hostIdFor('n1'), keyspace, range }
  const leader = new RepairLeader({ ...what, writeBarrier: NOW, upTo: NOW, purgeWatermark: 0 }, of)
  const steps = leader.run(() => true)
  let step = steps.next()
  while (step.done !== true) {
    const responses = step.value.map((question) =>
      sendRequest(assertDefined(stores.get(question.to), 'it'), question),
    )
    step = steps.next(await Promise.all(responses))
  }
  return step.value.compared.length
}

test('stores raise the purge watermark only after all have set the write barrier and compared', async () => {
  const { stores, told: orders } = createStores()
  for (const of of pieces) expect(await runRound(stores, of)).toBe(3)
  const [own] = orders.filter(([self]) => self === hostIdFor('n1'))
  expect(own?.[1]).toMatchObject({ kind: 'promise', upTo: NOW, range: piece.range })
  expect(orders.slice(0, 6).map(([, { kind }]) => kind)).toEqual([
    ...['promise', 'promise', 'promise'],
    ...['raise', 'raise', 'raise'],
  ])
  const store = assertDefined(stores.get(hostIdFor('n2')), 'n2')
  expect(store.isCaughtUp(pieces)).toBe(true)
})

test('the purge watermark does not rise if a store is down or could not reach another', async () => {
  const without = createStores((by, { replicas }) =>
    by === hostIdFor('n1') ? [hostIdFor('n2')] : replicas,
  )
  expect(await runRound(without.stores)).toBe(2)
  expect(without.told.some(([, { kind }]) => kind === 'raise')).toBe(false)
  // After comparing with one of the other two, n1 has every write that a majority acknowledged.
  expect(assertDefined(without.stores.get(hostIdFor('n1')), 'n1').isCaughtUp([piece])).toBe(true)
  const alone = createStores((by, { replicas }) => (by === hostIdFor('n1') ? [] : replicas))
  await runRound(alone.stores)
  expect(assertDefined(alone.stores.get(hostIdFor('n1')), 'n1').isCaughtUp([piece])).toBe(false)
  const away = createStores()
  away.leave.get(hostIdFor('n3'))?.()
  expect(await runRound(away.stores)).toBe(2)
  expect(away.told.some(([, { kind }]) => kind === 'raise')).toBe(false)
})

test('a store that reconnects loses its write barrier, and the round continues without it', async () => {
  const { stores, told: orders } = createStores((by) => {
    if (by === hostIdFor('n2')) assertDefined(stores.get(by), 'n2').subscribe(() => undefined)
    return NAMES.map(hostIdFor)
  })
  expect(await runRound(stores)).toBe(2)
  expect(orders.some(([, { kind }]) => kind === 'raise')).toBe(false)
  expect(assertDefined(stores.get(hostIdFor('n2')), 'n2').reportCompared('1-1', [])).toBe(false)
})
