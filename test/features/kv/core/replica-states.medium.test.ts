/** Tests what repair, snapshots, movements and requests do with lost rows and a slow or hanging disk. */
import { expect, jest, test } from '@jest/globals'
import {
  CLEANED_METADATA_KEY,
  REPLICA_STATE_METADATA_KEY,
} from '../../../../src/base/metadata-keys.ts'
import { DEFAULT_ROW_TIMEOUT_MS } from '../../../../src/base/settings/row-timeout.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import { encodeUtf8, readUtf8 } from '../../../../src/base/utf8.ts'
import { findObsoleteRanges } from '../../../../src/cluster/changes/streaming/range-cleanup.ts'
import type { NodeEvent } from '../../../../src/node/node.ts'
import { REPLICA_RULES } from '../../../../src/reports/replica-state.ts'
import { deferred } from '../../../../src/agent/system/deferred.ts'
import { MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.ts'
import { encodeNumberMetadata } from '../../../../src/features/kv/core/repair/cleanup-metadata.ts'
import { ALL_ROWS, encodeRowEntry } from '../../../../src/features/kv/core/row.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'
import { describeResult } from './data-cluster/clients.ts'
import type { DataCluster } from './data-cluster/data-cluster.ts'
import type { DataNode } from './data-cluster/data-node.ts'
import { START_TIME } from './data-cluster/gossip.ts'
import { startWithRowServices } from './data-cluster/layouts.ts'
import {
  alterReplication,
  changeRing,
  filterReplicated,
  joinNodes,
  storeRows,
  streamTo,
} from './data-cluster/movements.ts'

const MINUTE_MS = 60_000
const REPLICAS = ['n1', 'n2', 'n3']

/** Starts three replicas in dc1, and n4 in a datacenter without replicas. */
function startCluster(): Promise<DataCluster> {
  return startWithRowServices({ dc1: 3, dc2: 1 }, { dc1: 3 })
}

function createRows({ keyspace }: DataCluster, millis: number, count = 40): Entry[] {
  const stamp = { millis, counter: 0, hostId: hostIdFor('n2') }
  return Array.from({ length: count }, (_, i) =>
    encodeRowEntry({ keyspace, key: encodeUtf8(`k${i}`), value: Uint8Array.of(i), stamp }),
  )
}

/** Makes every member report that it has no rows of ranges that it does not own. */
function publishCleanup({ gossip, ring: { record } }: DataCluster): void {
  for (const { hostId } of record.members)
    gossip.publish(hostId, CLEANED_METADATA_KEY, encodeNumberMetadata(record.epoch))
}

function getGossipedState({ gossip }: DataCluster, name: string): string | undefined {
  const value = gossip.metadata.get(REPLICA_STATE_METADATA_KEY)?.get(hostIdFor(name))
  return value && readUtf8(value)
}

/** Makes a node report a loss. Returns whether it has recovered since. */
function loseRows(cluster: DataCluster, name: string): () => boolean {
  let isRecovered = false
  void cluster
    .getNode(name)
    .services.recoverLostRows()
    .then((outcome) => (isRecovered = outcome))
  return () => isRecovered
}

function listFindings({ findings }: DataNode): string[] {
  return findings.map(({ code, grave }) => (grave ? `critical ${code}` : code))
}

function startRepair(cluster: DataCluster): void {
  for (const name of REPLICAS) cluster.getNode(name).startRepair()
}

test.each([-10, 0.2, 10, 59, 90])(
  'a recovered node has the lost rows, and knows their time, if they are %d minutes ahead',
  async (minutes) => {
    const cluster = await startCluster()
    publishCleanup(cluster)
    const millis = START_TIME + minutes * MINUTE_MS
    await storeRows(cluster, ['n2'], createRows(cluster, millis))
    const isRecovered = loseRows(cluster, 'n1')
    startRepair(cluster)
    expect(await cluster.runUntil(isRecovered, MINUTE_MS)).toBe(true)
    expect(await cluster.getNode('n1').readRows()).toEqual(await cluster.getNode('n2').readRows())
    const { store } = cluster.getNode('n1')
    expect((await store.getLatestTimestamp()).millis).toBeGreaterThanOrEqual(millis)
  },
)

test('a node that has lost rows reports that it may have lost the hints for a lagging replica', async () => {
  const cluster = await startCluster()
  const { hints, missedLog } = cluster.getNode('n1')
  missedLog.recordMissWhileDown(hostIdFor('n2'), cluster.keyspace)
  loseRows(cluster, 'n1')
  await cluster.advance(1000)
  expect(hints.getPending(hostIdFor('n2')).lastUnhintedMissAt).toBeGreaterThan(0)
  expect(hints.getPending(hostIdFor('n3')).lastUnhintedMissAt).toBe(0)
})

test('recovery waits for every replica, but not for a member without replicas', async () => {
  const cluster = await startCluster()
  await storeRows(cluster, ['n2'], createRows(cluster, 1))
  cluster.gossip.down.add('n2').add('n4')
  const isRecovered = loseRows(cluster, 'n1')
  startRepair(cluster)
  expect(await cluster.runUntil(isRecovered, MINUTE_MS)).toBe(false)
  cluster.gossip.down.delete('n2')
  cluster.getNode('n1').services.repairer.onReplicaReturned(hostIdFor('n2'))
  expect(await cluster.runUntil(isRecovered, MINUTE_MS)).toBe(true)
  expect(await cluster.getNode('n1').readRows()).toHaveLength(40)
})

test.each([{ dc1: 1 }, { dc1: 1, dc2: 1 }])(
  'the only replica in its datacenter recovers once a former owner has handed over (%j)',
  async (replication) => {
    const cluster = await startWithRowServices({ dc1: 3, dc2: 1 }, replication)
    const rows = filterReplicated(cluster, 'n1', createRows(cluster, 1))
    expect(rows.length).toBeGreaterThan(0)
    await cluster.getNode('n2').store.merge(rows)
    const { record } = cluster.ring
    const cleanUp = (name: string): void => {
      const spares = findObsoleteRanges(record, hostIdFor(name))
      const drop = { epoch: record.epoch, spares, keyspaces: [cluster.keyspace] }
      cluster.getNode(name).services.handleEvent({ kind: 'ring.drop', ...drop })
    }
    cluster.gossip.down.add('n3')
    cleanUp('n4')
    const isRecovered = loseRows(cluster, 'n1')
    cluster.getNode('n1').startRepair()
    expect(await cluster.runUntil(isRecovered, MINUTE_MS)).toBe(false)
    cleanUp('n2')
    expect(await cluster.runUntil(isRecovered, MINUTE_MS)).toBe(true)
    expect(await cluster.getNode('n1').readRows()).toHaveLength(rows.length)
  },
)

async function repairAll(cluster: DataCluster): Promise<void> {
  for (const name of REPLICAS) cluster.getNode(name).services.repairer.triggerRepair()
  await cluster.advance(2 * MINUTE_MS)
}

/** Starts three replicas that have repaired their rows. */
async function startRepaired() {
  const cluster = await startCluster()
  const rows = createRows(cluster, START_TIME - 10 * MINUTE_MS)
  publishCleanup(cluster)
  await storeRows(cluster, REPLICAS, rows)
  startRepair(cluster)
  await repairAll(cluster)
  return { cluster, rows }
}

test('a replica in which repair finds a stale disk counts in no quorum until it has all rows again', async () => {
  const { cluster, rows } = await startRepaired()
  const node = cluster.getNode('n3')
  await node.storage.drop(ALL_ROWS)
  await node.store.updateWatermarks([ALL_ROWS], () => ({ writeBarrier: 1, purgeWatermark: 1 }))

  for (const name of REPLICAS) cluster.getNode(name).services.repairer.triggerRepair()
  await cluster.runUntil(() => node.findings.length > 0, MINUTE_MS)
  expect(getGossipedState(cluster, 'n3')).toBe('lost-rows')
  await cluster.runUntil(() => getGossipedState(cluster, 'n3') === 'serving', MINUTE_MS)
  expect(await node.readRows()).toHaveLength(rows.length)
  await repairAll(cluster)
  expect([listFindings(node), getGossipedState(cluster, 'n3')]).toEqual([
    ['critical rows.lost', 'critical rows.old-disk', 'rows.lost'],
    'serving',
  ])
})

test('two replicas that each lose a row keep serving, and have it back within seconds', async () => {
  const { cluster, rows } = await startRepaired()
  const nodes = ['n1', 'n2'].map((name) => cluster.getNode(name))
  for (const [i, { storage }] of nodes.entries())
    await storage.write(rows.slice(i, i + 1).map(({ key }) => ({ key, value: null })))

  for (const name of REPLICAS) cluster.getNode(name).services.repairer.triggerRepair()
  const hasStoppedServing = (): boolean => nodes.some(({ view }) => view.replicaState !== 'serving')
  expect(await cluster.runUntil(hasStoppedServing, 5000)).toBe(false)
  for (const node of nodes) {
    expect(await node.readRows()).toHaveLength(rows.length)
    expect(new Set(listFindings(node))).toEqual(new Set(['rows.lost']))
  }
  expect(cluster.getNode('n3').findings).toEqual([])
})

/** Resolves to the number of rows, or to undefined if the snapshot is refused or fails. */
async function takeSnapshot(cluster: DataCluster, name: string, isPartial = false) {
  const { snapshots } = cluster.getNode(name).services
  const count = async (): Promise<number | undefined> => {
    const plan = await snapshots.open(isPartial)
    if (plan.incompleteKeyspaces.length > 0 && !isPartial) return undefined
    const gaps = { onUnreadableRow: jest.fn(), onYield: jest.fn() }
    const rows: Entry[] = []
    for await (const row of snapshots.mergeRows(plan, isPartial ? gaps : undefined)) rows.push(row)
    return rows.length
  }
  const result = count().catch(() => undefined)
  await cluster.advance(5000)
  return result
}

test.each([
  { coordinator: 'n1', hasGossip: true },
  { coordinator: 'n3', hasGossip: true },
  { coordinator: 'n3', hasGossip: false },
])(
  'a snapshot on $coordinator does not count n1, which has lost rows (gossiped: $hasGossip)',
  async ({ coordinator, hasGossip }) => {
    const cluster = await startCluster()
    cluster.gossip.spreadsMetadata = hasGossip
    await storeRows(cluster, ['n2'], createRows(cluster, 1))
    await storeRows(cluster, ['n1'], createRows(cluster, 1, 5))
    loseRows(cluster, 'n1')
    expect(await takeSnapshot(cluster, coordinator)).toBe(hasGossip ? 40 : undefined)
    cluster.gossip.down.add('n2')
    expect(await takeSnapshot(cluster, coordinator)).toBeUndefined()
    expect(await takeSnapshot(cluster, coordinator, true)).toBe(5)
  },
)

test.each(REPLICAS)('a joining node gets every row although %s has lost them', async (lossy) => {
  const cluster = await startCluster()
  const rows = createRows(cluster, 1)
  await storeRows(
    cluster,
    REPLICAS.filter((name) => name !== lossy),
    rows,
  )
  loseRows(cluster, lossy)
  cluster.gossip.spreadsMetadata = false
  await joinNodes(cluster, ['n5@dc1/rack1'])
  // Until gossip names the source that refuses, the movement may have to wait.
  cluster.time.after(MINUTE_MS, () => (cluster.gossip.spreadsMetadata = true))
  expect(await streamTo(cluster, ['n5'])).toBe(true)
  expect(await cluster.getNode('n5').readRows()).toHaveLength(
    filterReplicated(cluster, 'n5', rows).length,
  )
})

test('a movement waits for a replica that is down while another has lost rows', async () => {
  const cluster = await startCluster()
  await storeRows(cluster, ['n2'], createRows(cluster, 1))
  loseRows(cluster, 'n1')
  cluster.gossip.down.add('n2')
  alterReplication(cluster, { dc1: 3, dc2: 1 })
  expect(await streamTo(cluster, ['n4'])).toBe(false)
  cluster.gossip.down.clear()
  expect(await streamTo(cluster, ['n4'])).toBe(true)
  expect(await cluster.getNode('n4').readRows()).toHaveLength(40)
})

test('the removal of a dead node waits for it while another replica has lost rows', async () => {
  const cluster = await startWithRowServices({ dc1: 4 }, { dc1: 3 })
  loseRows(cluster, 'n1')
  cluster.gossip.down.add('n4')
  const removal = { kind: 'remove', hostIds: [hostIdFor('n4')], loseData: false } as const
  changeRing(cluster, removal)
  expect(await streamTo(cluster, REPLICAS)).toBe(false)
  cluster.gossip.down.clear()
  expect(
    await cluster.runUntil(() => REPLICAS.every((name) => cluster.getNode(name).hasStreamed)),
  ).toBe(true)
})

test('a removal with data loss completes with the remaining rows of a node that has lost some', async () => {
  const cluster = await startWithRowServices({ dc1: 4 }, { dc1: 3 })
  const rows = createRows(cluster, 1)
  await storeRows(cluster, ['n1'], rows)
  const kept = await cluster.getNode('n1').readRows()
  loseRows(cluster, 'n1')
  cluster.gossip.down.add('n4')
  const removal = { kind: 'remove', hostIds: [hostIdFor('n4')], loseData: true } as const
  const wasReplica = new Map(REPLICAS.map((name) => [name, filterReplicated(cluster, name, kept)]))
  changeRing(cluster, removal)
  expect(await streamTo(cluster, REPLICAS)).toBe(true)
  for (const name of ['n2', 'n3']) {
    const gained = kept.filter((row) => wasReplica.get(name)?.includes(row) !== true)
    expect(await cluster.getNode(name).readRows()).toEqual(gained)
  }
})

test('a hint is kept if the only live replicas are its target and a node that has lost rows', async () => {
  const cluster = await startCluster()
  const rows = createRows(cluster, 1)
  await storeRows(cluster, ['n2'], rows)
  loseRows(cluster, 'n1')
  cluster.gossip.down.add('n2')
  const { hints, services } = cluster.getNode('n4')
  for (const { key } of rows) hints.add(hostIdFor('n3'), key)
  await cluster.advance(1000)
  services.hintReplayer.retryNow()
  await cluster.advance(MINUTE_MS)
  expect(hints.getPending(hostIdFor('n3')).count).toBe(40)
})

/** Makes the disk of n1 hang, and returns what it has been asked to store. */
async function startWithHangingDisk() {
  const cluster = await startCluster()
  const { services, storage, store } = cluster.getNode('n1')
  const disk = deferred<undefined>()
  const write = storage.write.bind(storage)
  jest
    .spyOn(storage, 'write')
    .mockImplementation((changes) => disk.promise.then(() => write(changes)))
  const put = (value: Uint8Array) => {
    const request = { keyspace: 'shop', key: Uint8Array.of(1), level: 'QUORUM' } as const
    return services.keyValue.put({ ...request, value, seen: MIN_HLC_TIME }, 100)
  }
  return { cluster, services, disk, put, storePut: jest.spyOn(store, 'put') }
}

test('a hanging disk is given at most 64 MiB of rows that were written one by one', async () => {
  const { cluster, put, storePut } = await startWithHangingDisk()
  const value = new Uint8Array(500 * 1024)
  for (let i = 0; i < 150; i++) {
    void put(value)
    await cluster.advance(10)
  }
  const storedBytes = storePut.mock.calls.length * value.length
  expect(storedBytes / 2 ** 20).toBeGreaterThan(60)
  expect(storedBytes / 2 ** 20).toBeLessThanOrEqual(64)
})

test('a replica whose disk hangs says so, and keeps no client waiting, until the disk responds', async () => {
  const { cluster, services, disk, put, storePut } = await startWithHangingDisk()
  services.handleEvent({ kind: 'gossip.started', self: { generation: 1 } } as NodeEvent)
  void put(Uint8Array.of(1))
  await cluster.advance(9000)
  expect(getGossipedState(cluster, 'n1')).toBe('serving')
  await cluster.advance(4000)
  expect(getGossipedState(cluster, 'n1')).toBe('stalled')

  const result = put(Uint8Array.of(2))
  await cluster.advance(10)
  expect(await result).toMatchObject({ outcome: { kind: 'written', missed: [hostIdFor('n1')] } })
  expect(storePut).toHaveBeenCalledTimes(1)

  disk.resolve(undefined)
  await cluster.advance(2000)
  expect(getGossipedState(cluster, 'n1')).toBe('serving')
})

test('a hanging disk is given at most 96 MiB of rows, whatever their origin', async () => {
  const { cluster, disk } = await startWithHangingDisk()
  const { store } = cluster.getNode('n1')
  const stamp = { millis: 1, counter: 0, hostId: hostIdFor('n2') }
  const value = new Uint8Array(2 ** 20)
  const row = encodeRowEntry({ keyspace: cluster.keyspace, key: Uint8Array.of(1), value, stamp })
  const writes = [
    () => store.put(row),
    () => store.putAll([row]),
    () => store.merge([row]),
    () => store.mergeSorted([row], true),
  ]
  const started = writes.flatMap((write) =>
    Array.from<unknown, Promise<unknown>>({ length: 30 }, write),
  )
  const results = Promise.allSettled(started)
  const flushed = store.flush()
  disk.resolve(undefined)
  await flushed
  expect((await results).filter(({ status }) => status === 'fulfilled')).toHaveLength(95)
  for (const write of writes) await write()
})

test.each(['lost-rows', 'unconfirmed'])(
  'a replica that is %s accepts no rows while its disk hangs, and is still no source',
  async (state) => {
    const { cluster, services, disk } = await startWithHangingDisk()
    const { view, store } = cluster.getNode('n1')
    services.handleEvent({ kind: 'gossip.started', self: { generation: 1 } } as NodeEvent)
    void store.merge(createRows(cluster, 1))
    if (state === 'lost-rows') loseRows(cluster, 'n1')
    else jest.spyOn(view, 'trusted', 'get').mockReturnValue(false)
    await cluster.advance(13_000)
    expect(view.findHandoverRejection([])).toBe(REPLICA_RULES.stalled.reason)
    expect(view.isStalled).toBe(true)
    expect(getGossipedState(cluster, 'n1')).toBe(state)
    expect(view.canServeRows(hostIdFor('n1'))).toBe(false)

    disk.resolve(undefined)
    await cluster.advance(10)
    expect(view.isStalled).toBe(false)
  },
)

/** Starts the cluster, with a disk at n1 whose syncs take as long as the function says. */
async function startWithSyncTime(getSyncMs: () => number) {
  const cluster = await startCluster()
  const { services, storage, clock } = cluster.getNode('n1')
  const write = storage.write.bind(storage)
  storage.write = (changes) => clock.sleep(getSyncMs()).then(() => write(changes))
  services.handleEvent({ kind: 'gossip.started', self: { generation: 1 } } as NodeEvent)
  return cluster
}

/** Writes for ten seconds through n2. Returns the states that n1 had, and whether a write failed. */
async function writeToAll(cluster: DataCluster) {
  const states = new Set<string>()
  const writes: Promise<string | null>[] = []
  for (let i = 0; i < 100; i++) {
    const request = { key: `k${i}`, value: 'v', level: 'ALL', via: 'n2' } as const
    writes.push(cluster.clients.start(request, DEFAULT_ROW_TIMEOUT_MS).then(describeResult))
    await cluster.advance(100)
    states.add(cluster.getNode('n1').view.replicaState)
  }
  await cluster.advance(DEFAULT_ROW_TIMEOUT_MS)
  return { states, hasFailures: (await Promise.all(writes)).includes('timeout') }
}

test.each([
  [900, false],
  [1300, true],
  [3000, true],
])(
  'a replica whose syncs take %d ms is slow exactly if writes time out',
  async (syncMs, isSlow) => {
    const { states, hasFailures } = await writeToAll(await startWithSyncTime(() => syncMs))
    expect([states.has('slow'), hasFailures]).toEqual([isSlow, isSlow])
  },
)

test.each([1800, 3500, 8000])('one sync of %d ms does not make a replica slow', async (syncMs) => {
  const syncTimes = [1, 1, 1, 1, 1, syncMs]
  const { states } = await writeToAll(await startWithSyncTime(() => syncTimes.shift() ?? 1))
  expect([...states]).toEqual(['serving'])
})

test('a replica stays slow without clients, is still a source, and serves again once its disk is fast', async () => {
  let syncMs = 3000
  const cluster = await startWithSyncTime(() => syncMs)
  await writeToAll(cluster)
  await cluster.advance(MINUTE_MS)
  expect(getGossipedState(cluster, 'n1')).toBe('slow')
  expect(cluster.getNode('n2').view.canServeRows(hostIdFor('n1'))).toBe(true)
  syncMs = 1
  await cluster.advance(5000)
  expect(getGossipedState(cluster, 'n1')).toBe('serving')
})

test('of two replicas, the one that has lost rows does not make the other delete them', async () => {
  const cluster = await startWithRowServices({ dc1: 2 }, { dc1: 2 })
  publishCleanup(cluster)
  const rows = createRows(cluster, 1)
  await storeRows(cluster, ['n2'], rows)
  const { store } = cluster.getNode('n1')
  await store.updateWatermarks([ALL_ROWS], () => ({ writeBarrier: 2, purgeWatermark: 2 }))
  const isRecovered = loseRows(cluster, 'n1')
  cluster.getNode('n1').startRepair()
  expect(await cluster.runUntil(isRecovered, MINUTE_MS)).toBe(true)
  const values = (await cluster.getNode('n1').readRows()).map(({ value }) => value.join())
  expect(values.sort()).toEqual(rows.map(({ value }) => value.join()).sort())
})
