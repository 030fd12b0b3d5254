/**
 * Checks that the outcome reported for a write is accurate: written, definitely not written, or
 * unknown.
 */
import { expect, jest, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import { encodeRecord } from '../../../../src/cluster/record/record-codec.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { getKeyspaceLabel } from '../../../../src/cluster/record/record.ts'
import { getReplicaPlan } from '../../../../src/cluster/plan/replica-plan.ts'
import { networkTopologyStrategy } from '../../../../src/ring/replication.ts'
import { compareHlcTimes, MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.ts'
import type { PutRequest } from '../../../../src/features/kv/core/requests/client-request.ts'
import {
  Coordinator,
  type CoordinatorEffect,
} from '../../../../src/features/kv/core/requests/coordinator.ts'
import type { PutResult } from '../../../../src/features/kv/core/requests/key-value.ts'
import { encodeRowEntry, decodeRowLocation } from '../../../../src/features/kv/core/row.ts'
import {
  applyChanges,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from '../../../cluster/fixture.ts'
import { describeResult } from './data-cluster/clients.ts'
import { LOCAL_ROUND_TRIP_MS } from './data-cluster/conditions.ts'
import { DataCluster } from './data-cluster/data-cluster.ts'
import { START_TIME } from './data-cluster/gossip.ts'
import { startWithRowServices } from './data-cluster/layouts.ts'

const APPLE = {
  keyspace: 'shop',
  key: encodeUtf8('apple'),
  value: encodeUtf8('0.80'),
  level: 'QUORUM',
  seen: MIN_HLC_TIME,
} as const

/** Creates a cluster, and returns it with the parts of its coordinator. */
function createCluster(ring = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))) {
  const cluster = new DataCluster(ring)
  const { kv, storage } = cluster.getNode('n1')
  const countRows = async () => (await storage.digest({ from: encodeUtf8('0'), to: null })).entries
  /** Returns each row's outcome 100 ms after the 2000 ms timeout. */
  const putAll = async (puts: readonly PutRequest[]) => {
    let results: readonly PutResult[] = []
    void kv.putAll(puts, 2000).then((all) => (results = all))
    await cluster.advance(2100)
    return results.map(describeResult)
  }
  return { cluster, kv, storage, countRows, putAll }
}

/** An initial write makes each store learn its latest timestamp. */
async function createWarmCluster() {
  const fixture = createCluster()
  await fixture.putAll([{ ...APPLE, key: encodeUtf8('first'), level: 'ALL' }])
  return fixture
}

test.each([
  { name: 'whose datacenter has no nodes left', keyspace: 'eu', level: 'QUORUM' },
  { name: 'with fewer replicas than the level needs', keyspace: 'shop', level: 'TWO' },
] as const)(
  'a keyspace $name rejects single and batched writes without storing them',
  async ({ keyspace, level }) => {
    const ring = applyChanges(bootstrapRing('n1', 'n4@dc2/rack1'), [
      { kind: 'create', name: 'eu', replication: networkTopologyStrategy({ dc2: 1 }) },
    ])
    const members = ring.record.members.filter(({ dc }) => dc === 'dc1')
    const afterLeave = assertDefined(encodeRecord({ ...ring.record, members }), 'a record')
    const shop = applyChanges(afterLeave, [
      { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 1 }) },
    ])
    const { cluster, kv, countRows, putAll } = createCluster(shop)
    const put = { ...APPLE, keyspace, level }
    expect(await putAll([put])).toEqual(['unavailable'])
    expect(await cluster.run(kv.put(put, 1000))).toMatchObject({ outcome: 'unavailable' })
    expect(await countRows()).toBe(0)
  },
)

test('a write that may have reached a replica fails with an unknown outcome', () => {
  const shop = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
  const joining = applyChanges(shop, [{ kind: 'join', who: createJoiningNode('n4') }])
  const [keyspace] = shop.record.keyspaces
  const label = keyspace === undefined ? '' : getKeyspaceLabel(keyspace)
  const stamp = { millis: 1000, counter: 0, hostId: hostIdFor('n1') }
  const createEntry = (i: number) =>
    encodeRowEntry({ keyspace: label, key: encodeUtf8(`row ${i}`), value: APPLE.value, stamp })
  // Whether n4 replaces n3 as a replica of row i.
  const isRowMoving = (i: number): boolean => {
    const location = decodeRowLocation(createEntry(i).key)
    const ids = (location && getReplicaPlan(joining.record, location)?.writes[1]?.members) ?? []
    const names = ids.map(({ id }) => id)
    return names.includes(hostIdFor('n4')) && !names.includes(hostIdFor('n3'))
  }
  const entry = createEntry(Array.from({ length: 100 }, (_, i) => i).findIndex(isRowMoving))
  const down = new Set<string>()
  const ring = {
    self: hostIdFor('n1'),
    dc: 'dc1',
    isPresent: (hostId: string) => !down.has(hostId),
    record: shop.record,
  }
  const coordinator = new Coordinator(
    { level: 'QUORUM', command: { kind: 'write', entry } },
    ring,
    2000,
  )
  const effects: CoordinatorEffect[] = [...coordinator.begin(0)]
  effects.push(...coordinator.handleResponse(hostIdFor('n1'), 1, { kind: 'written' }, 1))
  const stale = { kind: 'stale', epoch: joining.record.epoch } as const
  effects.push(...coordinator.handleResponse(hostIdFor('n2'), 1, stale, 2))
  ring.record = joining.record
  for (const name of ['n2', 'n4']) down.add(hostIdFor(name))
  effects.push(...coordinator.tick(3))
  expect(effects.at(-1)).toMatchObject({ kind: 'done', outcome: { doubt: true } })
})

test('a batched write that reached a replica is not reported as unavailable', async () => {
  const { cluster, kv } = await createWarmCluster()
  const keys = ['apple', 'pear']
  const writing = kv.putAll(
    keys.map((key) => ({ ...APPLE, key: encodeUtf8(key) })),
    1000,
  )
  // The other replicas go down after the timestamp query, while the batch is in flight.
  await cluster.advance(1.25 * LOCAL_ROUND_TRIP_MS)
  cluster.network.refuses = () => true
  cluster.markDown('n2', 'n3')
  await cluster.advance(1000)
  const refused = { outcome: { trouble: 'refused' }, stamp: expect.anything() }
  expect(await writing).toMatchObject([refused, refused])
  for (const key of keys) expect(await cluster.listHolders(key)).toContain('n1')
})

test.each([undefined, { lock: 'till', token: 7 }])(
  'a coordinator that is a replica stores a write before acknowledging it (fence: %j)',
  async (fence) => {
    const { cluster, kv, storage, countRows } = createCluster()
    const write = storage.write.bind(storage)
    const clock = cluster.time.clock()
    storage.write = (changes) => clock.sleep(30).then(() => write(changes))
    const put = kv.put({ ...APPLE, ...(fence && { fence }) }, 5000)
    expect(await cluster.run(put)).toMatchObject({ outcome: 'written' })
    expect(await countRows()).toBe(1)
  },
)

test('an error in one missed-write callback does not skip the remaining ones', async () => {
  const cluster = await startWithRowServices({ dc1: 3 }, { dc1: 3 })
  const callback = jest.spyOn(cluster.getNode('n1').missedLog, 'recordMissWhileDown')
  callback.mockImplementation(() => {
    throw new Error('callback failed')
  })
  cluster.network.drops = (_, to) => to === 'n3'
  for (const key of ['apple', 'pear', 'plum'])
    expect(await cluster.request('put', 'QUORUM', key)).toMatchObject({ outcome: 'written' })
  expect(() => cluster.markDown('n3')).toThrow('callback failed')
  expect(callback).toHaveBeenCalledTimes(3)
})

test('a batch completes by its deadline even if the local disk hangs', async () => {
  const { storage, putAll } = await createWarmCluster()
  storage.write = () => new Promise(() => undefined)
  expect(await putAll([APPLE])).toEqual(['written'])
})

test('an unresponsive replica does not fail a QUORUM batch that spans several requests', async () => {
  const { cluster, putAll } = await createWarmCluster()
  cluster.network.drops = (_, to) => to === 'n3'
  const value = new Uint8Array(300 * 1024)
  const puts = ['a', 'b', 'c'].map((key) => ({ ...APPLE, key: encodeUtf8(key), value }))
  expect(await putAll(puts)).toEqual(['written', 'written', 'written'])
})

test("listing a row's replicas completes by the deadline even if the local disk hangs", async () => {
  const { cluster, kv, storage } = await createWarmCluster()
  storage.get = () => new Promise(() => undefined)
  let unresponsive: readonly string[] | undefined
  void kv.readFromEachReplica(APPLE, 2000).then((all = []) => {
    unresponsive = all.filter(({ response }) => response === undefined).map(({ hostId }) => hostId)
  })
  await cluster.runUntil(() => unresponsive !== undefined, 2100)
  expect(unresponsive).toEqual([hostIdFor('n1')])
})

test('timestamps returned to clients stay usable after a clock that was a day ahead is corrected', async () => {
  const { cluster, kv } = createCluster(withKeyspace(bootstrapRing('n1'), 1))
  cluster.gossip.clockOffsets.set('n1', 86_400_000)
  const futureWrite = await kv.put(APPLE, 1000)
  cluster.gossip.clockOffsets.set('n1', 0)
  const stamp = futureWrite.kind === 'ended' ? futureWrite.stamp : undefined
  for (const seen of [kv.getSessionTimestamp(stamp ?? MIN_HLC_TIME), kv.clockTime])
    expect(describeResult(await kv.put({ ...APPLE, seen }, 1000))).toBe('written')
  // Other rows get correct timestamps again, and the row with the future timestamp can still be
  // overwritten.
  const pear = await kv.put({ ...APPLE, key: encodeUtf8('pear') }, 1000)
  const again = await kv.put(APPLE, 1000)
  const [other, same] = [pear, again].map((each) =>
    each.kind === 'ended' ? each.stamp : undefined,
  )
  expect(other?.millis).toBeLessThan(START_TIME + 1000)
  expect(compareHlcTimes(same ?? MIN_HLC_TIME, stamp ?? MIN_HLC_TIME)).toBeGreaterThan(0)
})
