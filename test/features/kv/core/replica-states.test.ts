/** Tests what repair, snapshots, movements and requests do with lost rows and with a hanging disk. */
import { expect, jest, test } from '@jest/globals'
import type { Entry } from '../../../../src/base/storage.js'
import { encodeUtf8 } from '../../../../src/base/utf8.js'
import { findObsoleteRanges } from '../../../../src/cluster/changes/streaming/range-cleanup.js'
import type { NodeEvent } from '../../../../src/cluster/node.js'
import { REPLICA_RULES } from '../../../../src/cluster/reports/replica-state.js'
import { deferred } from '../../../../src/agent/system/deferred.js'
import { MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.js'
import { encodeRowEntry } from '../../../../src/features/kv/core/row.js'
import { applyChanges, hostIdFor } from '../../../cluster/fixture.js'
import { LinkedDatacenters } from './linked-datacenters.js'

const MINUTE_MS = 60_000
const REPLICAS = ['n1', 'n2', 'n3']

/** Starts three replicas in dc1, and n4 in a datacenter without replicas. */
async function startRing(): Promise<LinkedDatacenters> {
  const ring = new LinkedDatacenters({ dc1: 3, dc2: 1 }, { dc1: 3 })
  ring.time.now = 100 * MINUTE_MS
  return ring.start()
}

function createRows({ keyspace }: LinkedDatacenters, millis: number, count = 40): Entry[] {
  const stamp = { millis, counter: 0, hostId: hostIdFor('n2') }
  return Array.from({ length: count }, (_, i) =>
    encodeRowEntry({ keyspace, key: encodeUtf8(`k${i}`), value: Uint8Array.of(i), stamp }),
  )
}

function runFor({ time }: LinkedDatacenters, durationMs: number, isDone = () => false) {
  return time.until(isDone, time.now + durationMs)
}

/** Makes a node report a loss. Returns whether it has recovered since. */
function loseRows(ring: LinkedDatacenters, name: string): () => boolean {
  let isRecovered = false
  void ring
    .getNode(name)
    .services.recoverLostRows()
    .then((outcome) => (isRecovered = outcome))
  return () => isRecovered
}

function startRepair(ring: LinkedDatacenters): void {
  for (const name of REPLICAS) ring.getNode(name).services.repairer.start()
}

test.each([-10, 0.2, 10, 59, 90])(
  'a recovered node has the lost rows, and knows their time, if they are %d minutes ahead',
  async (minutes) => {
    const ring = await startRing()
    ring.publishCleanup()
    const millis = ring.time.now + minutes * MINUTE_MS
    await ring.write(['n2'], createRows(ring, millis))
    const isRecovered = loseRows(ring, 'n1')
    startRepair(ring)
    expect(await runFor(ring, MINUTE_MS, isRecovered)).toBe(true)
    expect(await ring.readRows('n1')).toEqual(await ring.readRows('n2'))
    const { store } = ring.getNode('n1')
    expect((await store.getLatestTimestamp()).millis).toBeGreaterThanOrEqual(millis)
  },
)

test('a node that has lost rows reports that it may have lost the hints for a lagging replica', async () => {
  const ring = await startRing()
  const { hints, missedLog } = ring.getNode('n1')
  missedLog.recordMissWhileDown(hostIdFor('n2'), ring.keyspace)
  loseRows(ring, 'n1')
  await runFor(ring, 1000)
  expect(hints.getPending(hostIdFor('n2')).lastUnhintedMissAt).toBeGreaterThan(0)
  expect(hints.getPending(hostIdFor('n3')).lastUnhintedMissAt).toBe(0)
})

test('recovery waits for every replica, but not for a member without replicas', async () => {
  const ring = await startRing()
  await ring.write(['n2'], createRows(ring, 1))
  ring.down.add(hostIdFor('n2')).add(hostIdFor('n4'))
  const isRecovered = loseRows(ring, 'n1')
  startRepair(ring)
  expect(await runFor(ring, MINUTE_MS, isRecovered)).toBe(false)
  ring.down.delete(hostIdFor('n2'))
  ring.getNode('n1').services.repairer.onReplicaReturned(hostIdFor('n2'))
  expect(await runFor(ring, MINUTE_MS, isRecovered)).toBe(true)
  expect(await ring.readRows('n1')).toHaveLength(40)
})

test.each([{ dc1: 1 }, { dc1: 1, dc2: 1 }])(
  'the only replica in its datacenter recovers once a former owner has handed over (%j)',
  async (replication) => {
    const ring = await new LinkedDatacenters({ dc1: 3, dc2: 1 }, replication).start()
    ring.time.now = 100 * MINUTE_MS
    const rows = ring.filterReplicated('n1', createRows(ring, 1))
    expect(rows.length).toBeGreaterThan(0)
    await ring.getNode('n2').store.merge(rows)
    const { record } = ring.current
    const cleanUp = (name: string): void => {
      const spares = findObsoleteRanges(record, hostIdFor(name))
      const drop = { epoch: record.epoch, spares, keyspaces: [ring.keyspace] }
      ring.getNode(name).services.handleEvent({ kind: 'ring.drop', ...drop })
    }
    ring.down.add(hostIdFor('n3'))
    cleanUp('n4')
    const isRecovered = loseRows(ring, 'n1')
    ring.getNode('n1').services.repairer.start()
    expect(await runFor(ring, MINUTE_MS, isRecovered)).toBe(false)
    cleanUp('n2')
    expect(await runFor(ring, MINUTE_MS, isRecovered)).toBe(true)
    expect(await ring.readRows('n1')).toHaveLength(rows.length)
  },
)

/** Resolves to the number of rows, or to undefined if the snapshot is refused or fails. */
async function takeSnapshot(ring: LinkedDatacenters, name: string, isPartial = false) {
  const { snapshots } = ring.getNode(name).services
  const { readable, incompleteKeyspaces } = snapshots.checkCoverage(ring.current.record, isPartial)
  if (incompleteKeyspaces.length > 0 && !isPartial) return undefined
  const count = async (): Promise<number> => {
    const rows: Entry[] = []
    for await (const row of snapshots.mergeRows(readable, isPartial ? jest.fn() : undefined))
      rows.push(row)
    return rows.length
  }
  const result = count().catch(() => undefined)
  await runFor(ring, 5000)
  return result
}

test.each([
  { coordinator: 'n1', hasGossip: true },
  { coordinator: 'n3', hasGossip: true },
  { coordinator: 'n3', hasGossip: false },
])(
  'a snapshot on $coordinator does not count n1, which has lost rows (gossiped: $hasGossip)',
  async ({ coordinator, hasGossip }) => {
    const ring = await startRing()
    ring.hasGossip = hasGossip
    await ring.write(['n2'], createRows(ring, 1))
    await ring.write(['n1'], createRows(ring, 1, 5))
    loseRows(ring, 'n1')
    expect(await takeSnapshot(ring, coordinator)).toBe(hasGossip ? 40 : undefined)
    ring.down.add(hostIdFor('n2'))
    expect(await takeSnapshot(ring, coordinator)).toBeUndefined()
    expect(await takeSnapshot(ring, coordinator, true)).toBe(5)
  },
)

test.each(REPLICAS)('a joining node gets every row although %s has lost them', async (lossy) => {
  const ring = await startRing()
  const rows = createRows(ring, 1)
  await ring.write(
    REPLICAS.filter((name) => name !== lossy),
    rows,
  )
  loseRows(ring, lossy)
  ring.hasGossip = false
  await ring.join(['n5@dc1/rack1'])
  // Until gossip names the source that refuses, the movement may have to wait.
  ring.time.after(MINUTE_MS, () => (ring.hasGossip = true))
  expect(await ring.stream(['n5'])).toBe(true)
  expect(await ring.readRows('n5')).toHaveLength(ring.filterReplicated('n5', rows).length)
})

test('a movement waits for a replica that is down while another has lost rows', async () => {
  const ring = await startRing()
  await ring.write(['n2'], createRows(ring, 1))
  loseRows(ring, 'n1')
  ring.down.add(hostIdFor('n2'))
  ring.alter({ dc1: 3, dc2: 1 })
  expect(await ring.stream(['n4'])).toBe(false)
  ring.down.clear()
  expect(await ring.stream(['n4'])).toBe(true)
  expect(await ring.readRows('n4')).toHaveLength(40)
})

test('the removal of a dead node waits for it while another replica has lost rows', async () => {
  const ring = await new LinkedDatacenters({ dc1: 4 }, { dc1: 3 }).start()
  loseRows(ring, 'n1')
  ring.down.add(hostIdFor('n4'))
  const removal = { kind: 'remove', hostIds: [hostIdFor('n4')], loseData: false } as const
  ring.records.push(applyChanges(ring.current, [removal]))
  expect(await ring.stream(REPLICAS)).toBe(false)
  ring.down.clear()
  expect(await ring.runUntil(() => ring.streamed.size === REPLICAS.length)).toBe(true)
})

test('a removal with data loss completes with the remaining rows of a node that has lost some', async () => {
  const ring = await new LinkedDatacenters({ dc1: 4 }, { dc1: 3 }).start()
  const rows = createRows(ring, 1)
  await ring.write(['n1'], rows)
  const kept = await ring.readRows('n1')
  loseRows(ring, 'n1')
  ring.down.add(hostIdFor('n4'))
  const removal = { kind: 'remove', hostIds: [hostIdFor('n4')], loseData: true } as const
  const wasReplica = new Map(REPLICAS.map((name) => [name, ring.filterReplicated(name, kept)]))
  ring.records.push(applyChanges(ring.current, [removal]))
  expect(await ring.stream(REPLICAS)).toBe(true)
  for (const name of ['n2', 'n3']) {
    const gained = kept.filter((row) => wasReplica.get(name)?.includes(row) !== true)
    expect(await ring.readRows(name)).toEqual(gained)
  }
})

test('a hint is kept if the only live replicas are its target and a node that has lost rows', async () => {
  const ring = await startRing()
  const rows = createRows(ring, 1)
  await ring.write(['n2'], rows)
  loseRows(ring, 'n1')
  ring.down.add(hostIdFor('n2'))
  const { hints, services } = ring.getNode('n4')
  for (const { key } of rows) hints.add(hostIdFor('n3'), key)
  await runFor(ring, 1000)
  services.hintReplayer.retryNow()
  await runFor(ring, MINUTE_MS)
  expect(hints.getPending(hostIdFor('n3')).count).toBe(40)
})

/** Makes the disk of n1 hang, and returns what it has been asked to store. */
async function startWithHangingDisk() {
  const ring = await startRing()
  const { services, storage, store } = ring.getNode('n1')
  const disk = deferred<undefined>()
  const write = storage.write.bind(storage)
  jest
    .spyOn(storage, 'write')
    .mockImplementation((changes) => disk.promise.then(() => write(changes)))
  const put = (value: Uint8Array) => {
    const request = { keyspace: 'shop', key: Uint8Array.of(1), level: 'QUORUM' } as const
    return services.keyValue.put({ ...request, value, seen: MIN_HLC_TIME }, 100)
  }
  return { ring, services, disk, put, storePut: jest.spyOn(store, 'put') }
}

test('a hanging disk is given at most 64 MiB of rows that were written one by one', async () => {
  const { ring, put, storePut } = await startWithHangingDisk()
  const value = new Uint8Array(500 * 1024)
  for (let i = 0; i < 150; i++) {
    void put(value)
    await runFor(ring, 10)
  }
  const storedBytes = storePut.mock.calls.length * value.length
  expect(storedBytes / 2 ** 20).toBeGreaterThan(60)
  expect(storedBytes / 2 ** 20).toBeLessThanOrEqual(64)
})

test('a replica whose disk hangs says so, and keeps no client waiting, until the disk responds', async () => {
  const { ring, services, disk, put, storePut } = await startWithHangingDisk()
  services.handleEvent({ kind: 'gossip.started', self: { generation: 1 } } as NodeEvent)
  void put(Uint8Array.of(1))
  await runFor(ring, 9000)
  expect(ring.getGossipedState('n1')).toBe('serving')
  await runFor(ring, 4000)
  expect(ring.getGossipedState('n1')).toBe('stalled')

  const result = put(Uint8Array.of(2))
  await runFor(ring, 10)
  expect(await result).toMatchObject({ outcome: { kind: 'written', missed: [hostIdFor('n1')] } })
  expect(storePut).toHaveBeenCalledTimes(1)

  disk.resolve(undefined)
  await runFor(ring, 2000)
  expect(ring.getGossipedState('n1')).toBe('serving')
})

test('a hanging disk is given at most 96 MiB of rows, whatever their origin', async () => {
  const { ring, disk } = await startWithHangingDisk()
  const { store } = ring.getNode('n1')
  const stamp = { millis: 1, counter: 0, hostId: hostIdFor('n2') }
  const value = new Uint8Array(2 ** 20)
  const row = encodeRowEntry({ keyspace: ring.keyspace, key: Uint8Array.of(1), value, stamp })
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
    const { ring, services, disk } = await startWithHangingDisk()
    const { cluster, store } = ring.getNode('n1')
    services.handleEvent({ kind: 'gossip.started', self: { generation: 1 } } as NodeEvent)
    void store.merge(createRows(ring, 1))
    if (state === 'lost-rows') loseRows(ring, 'n1')
    else jest.spyOn(cluster, 'trusted', 'get').mockReturnValue(false)
    await runFor(ring, 13_000)
    expect(cluster.findHandoverRejection([])).toBe(REPLICA_RULES.stalled.reason)
    expect(cluster.isStalled).toBe(true)
    expect(ring.getGossipedState('n1')).toBe(state)
    expect(cluster.canServeRows(hostIdFor('n1'))).toBe(false)

    disk.resolve(undefined)
    await runFor(ring, 10)
    expect(cluster.isStalled).toBe(false)
  },
)
