/** When a store may forget that a replica has missed a write. */
import { expect, jest, test } from '@jest/globals'
import type { DataPlaneTask } from '../../src/client/client.ts'
import type { RouteResponse } from '../../src/client/api/route-types.ts'
import { StoreCatchUp } from '../../src/store/catch-up.ts'
import { PageTransfer } from '../../src/store/page-transfer.ts'
import type { PeerCall } from '../../src/store/peer-messages.ts'
import { Routing, StoreRoutes } from '../../src/store/routing.ts'
import { systemRuntime } from '../../src/store/runtime.ts'
import { createServedStore, PEER } from './served-store.ts'

type RangesResponse = RouteResponse<'GET /v1/ranges'>

const { keyspace } = PEER
const { signal } = new AbortController()
const INTERVAL = { first: 7n, last: 7n }

/** Returns the store of n1, one of two replicas, and its view of the other. */
function createPair() {
  const other = { liveness: 'up' as 'up' | 'down', isStoreUp: true, isReachable: false }
  const hostIds = ['n1', 'n2']
  const routing = new Routing(() => {
    const store = { state: other.isStoreUp ? 'up' : 'down', address: 'n2' } as const
    const writers = [{ hostId: 'n2', name: 'n2', liveness: other.liveness, store }]
    const served = [{ range: ['0', '0'], writes: [hostIds], reads: hostIds, since: 1 }]
    const ranges = { label: keyspace, served, writers } as unknown as RangesResponse
    return Promise.resolve(new StoreRoutes(PEER.epoch, new Map([['shop', ranges]])))
  })
  routing.servingHostId = 'n1'
  const delivered: string[] = []
  const call: PeerCall = ({ kind }) => {
    if (!other.isReachable) return Promise.reject(new Error('no route to host'))
    delivered.push(kind)
    return Promise.resolve({})
  }
  const { storage, local, missed, throttle } = createServedStore()
  const transfer = new PageTransfer(local, call, throttle, systemRuntime)
  const catchUp = new StoreCatchUp({
    routing,
    local,
    missed,
    transfer,
    call,
    runtime: systemRuntime,
  })
  return { other, delivered, missed, catchUp, storage }
}

test('a write that is missed during a partition of the agents is passed on afterwards', async () => {
  const { other, delivered, missed, catchUp } = createPair()
  missed.add('n2', keyspace, INTERVAL)
  Object.assign(other, { liveness: 'down', isStoreUp: false })
  await catchUp.notifyReplicas(signal)
  Object.assign(other, { liveness: 'up', isStoreUp: true, isReachable: true })
  await catchUp.notifyReplicas(signal)
  expect([delivered, missed.list()]).toEqual([['missed'], []])
})

test('a missed write is forgotten if the store has disconnected from its agent', async () => {
  const { other, missed, catchUp } = createPair()
  missed.add('n2', keyspace, INTERVAL)
  other.isStoreUp = false
  await catchUp.notifyReplicas(signal)
  expect(missed.list()).toEqual([])
})

test('a replica is unreachable only while it is up and takes no notice', async () => {
  const { other, missed, catchUp } = createPair()
  missed.add('n2', keyspace, INTERVAL)
  const reported = []
  for (const change of [{}, { liveness: 'down' }, { liveness: 'up' }, { isReachable: true }]) {
    Object.assign(other, change)
    await catchUp.notifyReplicas(signal)
    reported.push(catchUp.unreachable)
  }
  expect(reported).toEqual([['n2'], [], ['n2'], []])
})

test('one of two replicas stays behind until it has reached the other', async () => {
  const { other, missed, catchUp } = createPair()
  missed.add('n1', keyspace, INTERVAL)
  await expect(catchUp.pullMissed(signal)).rejects.toThrow('no route to host')
  other.isReachable = true
  await catchUp.pullMissed(signal)
  expect(missed.list()).toEqual([])
})

test('a round reaches no replica if the local storage cannot be scanned', async () => {
  const { other, catchUp, storage } = createPair()
  other.isReachable = true
  const replicas = [{ hostId: 'n2' }]
  const fields = { epoch: PEER.epoch, keyspace, range: ['0', '0'], replicas, upTo: '1' }
  const round = fields as unknown as Extract<DataPlaneTask, { kind: 'promise' }>
  const failure = new Error('EIO')
  jest.spyOn(storage, 'scan').mockImplementation(() => {
    throw failure
  })
  expect(await catchUp.compare(round, signal)).toEqual({ reached: [], errors: [failure] })
})
