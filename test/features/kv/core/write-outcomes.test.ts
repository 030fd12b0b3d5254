/**
 * Checks that the outcome reported for a write is accurate: written, definitely not written, or
 * unknown.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.js'
import { encodeRecord } from '../../../../src/cluster/record/record-codec.js'
import { encodeUtf8 } from '../../../../src/base/utf8.js'
import type { Rpc } from '../../../../src/base/rpc.js'
import type { ServiceClock } from '../../../../src/base/timers.js'
import { machineClock } from '../../../../src/agent/system/clock.js'
import { getKeyspaceLabel } from '../../../../src/cluster/record/record.js'
import { getReplicaPlan } from '../../../../src/cluster/plan/replica-plan.js'
import { networkTopologyStrategy } from '../../../../src/ring/replication.js'
import { compareHlcTimes, MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.js'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.js'
import { ClusterView } from '../../../../src/features/kv/core/cluster-view.js'
import {
  Coordinator,
  type CoordinatorEffect,
} from '../../../../src/features/kv/core/requests/coordinator.js'
import { KeyValue, type PutResult } from '../../../../src/features/kv/core/requests/key-value.js'
import { encodeReplicaReply } from '../../../../src/features/kv/core/requests/request-codec.js'
import { encodeRowEntry, decodeRowLocation } from '../../../../src/features/kv/core/row.js'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.js'
import type { EncodedRecord } from '../../../../src/cluster/record/record-codec.js'
import {
  applyChanges,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from '../../../cluster/fixture.js'
import { VirtualTime } from '../../../harness/virtual-time.js'

const APPLE = { key: encodeUtf8('apple'), value: encodeUtf8('0.80'), seen: MIN_HLC_TIME }

interface NodeOptions {
  readonly name?: string
  readonly storage?: MemoryStorage
  readonly onMissWhileDown?: () => void
  readonly time?: ServiceClock
}

/** Creates a node's key-value service on an in-memory store. */
function createNode(
  ring: EncodedRecord,
  ask: Rpc['ask'],
  {
    name = 'n1',
    storage = new MemoryStorage(),
    onMissWhileDown = () => undefined,
    time = machineClock,
  }: NodeOptions = {},
) {
  const down = new Set<string>()
  const record = { ...ring.record, features: 4 }
  const node = {
    records: [{ ...ring, record }],
    trusted: true,
    isPresent: (hostId: string) => !down.has(hostId),
    addressOf: (hostId: string) => hostId,
    time: (now: number) => now + 1_000_000_000,
  }
  const noop = (): void => undefined
  const kv = new KeyValue({
    storage,
    store: new VersionedStore(storage),
    rpc: { ask },
    time,
    sendCommand: noop,
    cluster: new ClusterView(node, hostIdFor(name), 'dc1'),
    missedLog: {
      recordMissWhileDown: onMissWhileDown,
      recordMissWhileUp: noop,
      onWriteAccepted: noop,
    },
    startupGraceMs: 0,
  })
  return { kv, storage, down, node }
}

function getOutcomeCode(writeResult: PutResult | undefined): string | undefined {
  if (writeResult?.kind !== 'ended') return writeResult?.kind
  return writeResult.outcome.kind === 'failed'
    ? writeResult.outcome.trouble
    : writeResult.outcome.kind
}

const rejectAllCalls: Rpc['ask'] = () => Promise.reject(new Error('unexpected request'))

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
    const { kv, storage } = createNode(shop, rejectAllCalls)
    const put = { ...APPLE, keyspace, level }
    const [batchResult] = await kv.putAll([put], 1000)
    expect([getOutcomeCode(await kv.put(put, 1000)), getOutcomeCode(batchResult)]).toEqual([
      'unavailable',
      'unavailable',
    ])
    expect((await storage.digest({ from: encodeUtf8('0'), to: null })).entries).toBe(0)
    kv.close()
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
  const timestampReply = encodeReplicaReply({
    answer: { kind: 'moment', latest: MIN_HLC_TIME },
    moment: MIN_HLC_TIME,
  })
  const shop = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
  const { kv, storage, down } = createNode(shop, (to, method) => {
    if (method === 'kv/ask') return Promise.resolve(timestampReply)
    // The other replicas go down while the batch is in flight.
    down.add(to)
    return Promise.reject(new Error('broken'))
  })
  // Warm up: the store must scan its rows to learn its latest timestamp.
  await kv.putAll([{ ...APPLE, keyspace: 'shop', level: 'ONE' }], 1000)
  down.clear()
  const [writeResult] = await kv.putAll([{ ...APPLE, keyspace: 'shop', level: 'QUORUM' }], 1000)
  expect(getOutcomeCode(writeResult)).toBe('refused')
  expect(writeResult).toHaveProperty('stamp')
  expect((await storage.digest({ from: encodeUtf8('0'), to: null })).entries).toBe(1)
  kv.close()
})

test.each([undefined, { lock: 'till', token: 7 }])(
  'a coordinator that is a replica stores a write before acknowledging it (fence: %j)',
  async (fence) => {
    class SlowStorage extends MemoryStorage {
      override async write(...args: Parameters<MemoryStorage['write']>): Promise<void> {
        await machineClock.sleep(30)
        await super.write(...args)
      }
    }
    const shop = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
    const services = new Map<string, KeyValue>()
    const ask: Rpc['ask'] = (to, method, body) =>
      services.get(to)?.answer(method, body) ?? Promise.reject(new Error('unknown node'))
    const { kv, storage } = createNode(shop, ask, { storage: new SlowStorage() })
    for (const name of ['n2', 'n3'])
      services.set(hostIdFor(name), createNode(shop, ask, { name }).kv)
    const put = { ...APPLE, keyspace: 'shop', level: 'QUORUM', ...(fence && { fence }) } as const
    expect(getOutcomeCode(await kv.put(put, 5000))).toBe('written')
    expect((await storage.digest({ from: encodeUtf8('0'), to: null })).entries).toBe(1)
    for (const each of [kv, ...services.values()]) each.close()
  },
)

test('an error in one missed-write callback does not skip the remaining ones', async () => {
  const shop = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
  let callbackCount = 0
  const throwingCallback = (): void => {
    callbackCount++
    throw new Error('callback failed')
  }
  const other = createNode(shop, rejectAllCalls, { name: 'n2' })
  const ask: Rpc['ask'] = (to, method, body) =>
    to === hostIdFor('n2') ? other.kv.answer(method, body) : new Promise(() => undefined)
  const { kv, down } = createNode(shop, ask, { onMissWhileDown: throwingCallback })
  for (const key of ['apple', 'pear', 'plum']) {
    const put = { ...APPLE, key: encodeUtf8(key), keyspace: 'shop', level: 'QUORUM' } as const
    expect(getOutcomeCode(await kv.put(put, 5000))).toBe('written')
  }
  down.add(hostIdFor('n3'))
  expect(() => kv.tick()).toThrow('callback failed')
  expect(callbackCount).toBe(3)
  for (const each of [kv, other.kv]) each.close()
})

/**
 * Creates three nodes in virtual time, with n1 as coordinator. An initial write makes each store
 * learn its latest timestamp.
 */
async function createThreeNodeFixture() {
  const time = new VirtualTime()
  const clock: ServiceClock = { ...time.clock(), after: (span, act) => time.after(span, act) }
  const shop = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
  const services = new Map<string, KeyValue>()
  const ask: Rpc['ask'] = (to, method, body, options) =>
    services.get(to)?.answer(method, body) ??
    clock.sleep(options.timeout).then(() => Promise.reject(new Error('silent')))
  const createNamedNode = (name: string) => createNode(shop, ask, { name, time: clock })
  const { kv, storage } = createNamedNode('n1')
  for (const name of ['n2', 'n3']) services.set(hostIdFor(name), createNamedNode(name).kv)
  const put = { ...APPLE, keyspace: 'shop', level: 'QUORUM' } as const
  /** Returns each row's outcome 100 ms after the 2000 ms timeout. */
  const putAll = async (puts: Parameters<KeyValue['putAll']>[0]) => {
    const end = time.now + 2100
    let writeResult: readonly PutResult[] = []
    void kv.putAll(puts, 2000).then((all) => (writeResult = all))
    void clock.sleep(2100)
    await time.until(() => time.now >= end, end + 60_000)
    return writeResult.map(getOutcomeCode)
  }
  await putAll([{ ...put, key: encodeUtf8('first'), level: 'ALL' }])
  return { kv, time, storage, services, put, putAll }
}

test('a batch completes by its deadline even if the local disk hangs', async () => {
  const { storage, put, putAll } = await createThreeNodeFixture()
  storage.write = () => new Promise(() => undefined)
  expect(await putAll([put])).toEqual(['written'])
})

test('an unresponsive replica does not fail a QUORUM batch that spans several requests', async () => {
  const { services, put, putAll } = await createThreeNodeFixture()
  services.delete(hostIdFor('n3'))
  const value = new Uint8Array(300 * 1024)
  const puts = ['a', 'b', 'c'].map((key) => ({ ...put, key: encodeUtf8(key), value }))
  expect(await putAll(puts)).toEqual(['written', 'written', 'written'])
})

test("listing a row's replicas completes by the deadline even if the local disk hangs", async () => {
  const { kv, time, storage, put } = await createThreeNodeFixture()
  storage.get = () => new Promise(() => undefined)
  let unresponsive: readonly string[] | undefined
  void kv.readFromEachReplica(put, 2000).then((all = []) => {
    unresponsive = all.filter(({ response }) => response === undefined).map(({ hostId }) => hostId)
  })
  await time.until(() => unresponsive !== undefined, time.now + 2100)
  expect(unresponsive).toEqual([hostIdFor('n1')])
})

test('timestamps returned to clients stay usable after a clock that was a day ahead is corrected', async () => {
  const { kv, node } = createNode(withKeyspace(bootstrapRing('n1'), 1), rejectAllCalls)
  const put = { ...APPLE, keyspace: 'shop', level: 'QUORUM' } as const
  const correctTime = node.time
  node.time = (now) => correctTime(now) + 86_400_000
  const futureWrite = await kv.put(put, 1000)
  node.time = correctTime
  const stamp = futureWrite.kind === 'ended' ? futureWrite.stamp : undefined
  for (const seen of [kv.getSessionTimestamp(stamp ?? MIN_HLC_TIME), kv.clockTime])
    expect(getOutcomeCode(await kv.put({ ...put, seen }, 1000))).toBe('written')
  // Other rows get correct timestamps again, and the row with the future timestamp can still be
  // overwritten.
  const pear = await kv.put({ ...put, key: encodeUtf8('pear') }, 1000)
  const again = await kv.put(put, 1000)
  const [other, same] = [pear, again].map((each) =>
    each.kind === 'ended' ? each.stamp : undefined,
  )
  expect(other?.millis).toBeLessThan(correctTime(machineClock.now()) + 1000)
  expect(compareHlcTimes(same ?? MIN_HLC_TIME, stamp ?? MIN_HLC_TIME)).toBeGreaterThan(0)
  kv.close()
})
