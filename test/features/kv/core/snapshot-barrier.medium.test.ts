/** Tests that a snapshot shows one point in time, and what its barrier costs clients. */
import { expect, test } from '@jest/globals'
import { assertDefined, at } from '../../../../src/base/assert.ts'
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import { Random } from '../../../../src/base/random.ts'
import { readUtf8 } from '../../../../src/base/utf8.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { MAX_ACK_HOLD_MS } from '../../../../src/features/kv/core/requests/ack-gate.ts'
import { decodeRowEntry } from '../../../../src/features/kv/core/row.ts'
import { SNAPSHOT_BARRIER_METHOD } from '../../../../src/features/kv/core/streaming/snapshot-scans.ts'
import {
  AddressedRequest,
  BarrierRequest,
} from '../../../../src/features/kv/core/streaming/streaming-codec.ts'
import { MovedValues } from '../../../harness/moved-values.ts'
import { seeds } from '../../../harness/soak.ts'
import { describeResult } from './data-cluster/clients.ts'
import { NO_LOSS, RandomConditions, STEADY_CONDITIONS } from './data-cluster/conditions.ts'
import type { DataCluster } from './data-cluster/data-cluster.ts'
import { nameOf } from './data-cluster/gossip.ts'
import { finish } from './data-cluster/finish.ts'
import { startWithRowServices, type CountByDatacenter } from './data-cluster/layouts.ts'
import { changeRing, joinNodes } from './data-cluster/movements.ts'

const DEFAULT_WRITE_TIMEOUT_MS = 2000

function startCluster(sizes: CountByDatacenter, factors: CountByDatacenter, seed = 1) {
  return startWithRowServices(sizes, factors, {}, new RandomConditions(seed, NO_LOSS))
}

/** Half of the movers write single rows, and half write batches. */
async function startMovers(
  cluster: DataCluster,
  count: number,
  level: ConsistencyLevel = 'QUORUM',
) {
  const names = cluster.names.slice(0, 2)
  const movers = new MovedValues(count, async (key, value, mover) => {
    const request = { key, value, level, via: at(names, (mover >> 1) % 2), isBulk: mover % 2 === 0 }
    const outcome = describeResult(await cluster.clients.start(request, DEFAULT_WRITE_TIMEOUT_MS))
    if (outcome !== 'written') throw new Error(`${key}: ${outcome}`)
  })
  await finish(cluster, movers.start())
  return movers
}

async function save(cluster: DataCluster, { via = 'n1', isPartial = false } = {}) {
  const { snapshots } = cluster.getNode(via).services
  const plan = await snapshots.open(isPartial)
  const gaps = { onUnreadableRow: () => undefined, onYield: () => undefined }
  const values: string[] = []
  if (isPartial || plan.incompleteKeyspaces.length === 0)
    for await (const entry of snapshots.mergeRows(plan, isPartial ? gaps : undefined)) {
      const value = decodeRowEntry(entry)?.value
      if (value) values.push(assertDefined(readUtf8(value), 'text'))
    }
  const { scanIds, incompleteKeyspaces: short, unreadable } = plan
  return { values, isPointInTime: scanIds !== undefined, short, away: unreadable.map(nameOf) }
}

const COMPLETE = { isPointInTime: true, short: [], away: [] }

/** Adds a delay to the requests of the barrier. */
function delayBarrier(cluster: DataCluster, getDelay: (to: string, step: string) => number): void {
  const { network } = cluster
  const getUsualDelay = network.getDelay
  network.getDelay = (from, to, request) => {
    const isBarrier = request && network.calls.at(-1)?.method === SNAPSHOT_BARRIER_METHOD
    const step = isBarrier && BarrierRequest.decode(AddressedRequest.decodeOrThrow(request).body)
    return getUsualDelay(from, to, request) + (step ? getDelay(to, step.kind) : 0)
  }
}

/** Returns a list that grows by each step that the barrier requests from a node. */
function recordSteps(cluster: DataCluster, name: string): string[] {
  const steps: string[] = []
  delayBarrier(cluster, (to, step) => {
    if (to === name) steps.push(step)
    return 0
  })
  return steps
}

async function expectNoOpenScans(cluster: DataCluster): Promise<void> {
  await cluster.advance(3000)
  const isRead = (name: string) => cluster.getNode(name).services.snapshotScans.isBeingRead
  expect(cluster.names.filter(isRead)).toEqual([])
}

const LAYOUTS = [
  { what: 'five nodes', sizes: { dc1: 5 }, factors: { dc1: 3 } },
  { what: 'one replica', sizes: { dc1: 4 }, factors: { dc1: 1 } },
  { what: 'a node down', sizes: { dc1: 5 }, factors: { dc1: 3 }, down: 'n5' },
  { what: 'a join', sizes: { dc1: 4 }, factors: { dc1: 3 }, joiner: 'n5@dc1/rack1' },
  { what: 'local quorums', sizes: { dc1: 3, dc2: 2 }, factors: { dc1: 1, dc2: 1 }, isLocal: true },
]

test.each(LAYOUTS.flatMap((layout) => seeds(1, 2, 3, 4, 5).map((seed) => ({ ...layout, seed }))))(
  'snapshots have every moved value, and fail no write, with $what (seed $seed)',
  async ({ sizes, factors, down, joiner, isLocal, seed }) => {
    const cluster = await startCluster(sizes, factors, seed)
    if (down !== undefined) cluster.markDown(down)
    if (joiner !== undefined) await joinNodes(cluster, [joiner])
    const random = Random.from(seed)
    delayBarrier(cluster, () => random.between(0, 150))
    const movers = await startMovers(cluster, 8, isLocal ? 'LOCAL_QUORUM' : 'QUORUM')
    for (const via of ['n1', 'n2', 'n3']) {
      const { values, ...saved } = await finish(cluster, save(cluster, { via }))
      expect(saved).toEqual({ ...COMPLETE, away: down === undefined ? [] : [down] })
      expect(movers.listMissing(values)).toEqual([])
    }
    await finish(cluster, movers.stop())
    expect([movers.failures, movers.moveCount > 50]).toEqual([[], true])
    await expectNoOpenScans(cluster)
  },
)

test('an attempt does not count if a hold has expired before its release', async () => {
  const cluster = await startCluster({ dc1: 3 }, { dc1: 1 })
  let releases = 0
  delayBarrier(cluster, (to, step) =>
    to === 'n3' && step === 'release' && releases++ === 0 ? MAX_ACK_HOLD_MS : 0,
  )
  expect(await finish(cluster, save(cluster))).toMatchObject(COMPLETE)
  expect(releases).toBe(2)
  await expectNoOpenScans(cluster)
})

test('an attempt does not count if a node has a newer ring record than the collector', async () => {
  const cluster = await startCluster({ dc1: 3 }, { dc1: 3 })
  const { records } = cluster
  changeRing(cluster, { kind: 'drop', name: 'shop' })
  cluster.getNode('n1').membership.records = records
  expect(await finish(cluster, save(cluster))).toMatchObject({ short: ['shop'], away: [] })
  await expectNoOpenScans(cluster)
})

test('a node that is late three times counts as down, and no write fails meanwhile', async () => {
  const cluster = await startCluster({ dc1: 5 }, { dc1: 3 })
  const steps = recordSteps(cluster, 'n5')
  delayBarrier(cluster, (to, step) => (to === 'n5' && step === 'hold' ? 1000 : 0))
  const movers = await startMovers(cluster, 2)
  const { values, ...saved } = await finish(cluster, save(cluster))
  await finish(cluster, movers.stop())
  const holds = steps.filter((step) => step === 'hold').length
  expect([saved, holds]).toEqual([{ ...COMPLETE, away: ['n5'] }, 3])
  expect([movers.listMissing(values), movers.failures]).toEqual([[], []])
  await expectNoOpenScans(cluster)
})

test('a late node that is needed fails a snapshot, and a partial one still reads it', async () => {
  const cluster = await startCluster({ dc1: 2, dc2: 1 }, { dc1: 2, dc2: 1 })
  await finish(cluster, cluster.storeVersion(['n3'], 'a', 'local'))
  delayBarrier(cluster, (to) => (to === 'n3' ? 600 : 0))
  const incomplete = { isPointInTime: false, short: ['shop'] }
  expect(await finish(cluster, save(cluster))).toEqual({ ...incomplete, away: ['n3'], values: [] })
  const partial = await finish(cluster, save(cluster, { isPartial: true }))
  expect(partial).toEqual({ ...incomplete, away: [], values: ['local'] })
  await expectNoOpenScans(cluster)
})

test.each(['prepare', 'hold', 'release'])(
  'a needed node that pauses for 5 s at the step %s fails no snapshot, although gossip marks it down',
  async (pausedStep) => {
    const cluster = await startCluster({ dc1: 3 }, { dc1: 1 })
    let resumesAt: number | undefined
    delayBarrier(cluster, (to, step) => {
      if (to !== 'n3') return 0
      if (step === pausedStep) resumesAt ??= cluster.time.now + 5000
      return Math.max(0, (resumesAt ?? 0) - cluster.time.now)
    })
    const isPaused = (): boolean => cluster.time.now < (resumesAt ?? 0)
    cluster.gossip.isDown = (_, name) => name === 'n3' && isPaused()
    expect(await finish(cluster, save(cluster))).toMatchObject(COMPLETE)
    expect([resumesAt !== undefined, isPaused()]).toEqual([true, false])
  },
)

test('a silent node makes no other node hold, and is left out', async () => {
  const cluster = await startCluster({ dc1: 3 }, { dc1: 3 })
  const steps = recordSteps(cluster, 'n2')
  cluster.network.drops = (_, to) => to === 'n3'
  expect(await finish(cluster, save(cluster))).toMatchObject({ ...COMPLETE, away: ['n3'] })
  expect(steps.filter((step) => step === 'hold')).toHaveLength(1)
})

test('concurrent snapshots all succeed', async () => {
  const cluster = await startCluster({ dc1: 4 }, { dc1: 3 })
  const movers = await startMovers(cluster, 2)
  const all = await finish(cluster, Promise.all(cluster.names.map((via) => save(cluster, { via }))))
  await finish(cluster, movers.stop())
  expect(all).toMatchObject(cluster.names.map(() => COMPLETE))
  expect([all.flatMap(({ values }) => movers.listMissing(values)), movers.failures]).toEqual([
    [],
    [],
  ])
})

test('the scans of a collector that is gone are closed', async () => {
  const cluster = await startCluster({ dc1: 3 }, { dc1: 3 })
  await finish(cluster, cluster.getNode('n1').services.snapshots.open(false))
  expect(cluster.getNode('n2').services.snapshotScans.isBeingRead).toBe(true)
  await cluster.advance(30_000)
  await expectNoOpenScans(cluster)
})

test('a corrupt row is saved from its other replicas, and the rows after it keep their time', async () => {
  const conditions = new RandomConditions(1, NO_LOSS)
  const cluster = await startWithRowServices({ dc1: 3 }, { dc1: 3 }, {}, conditions)
  const keys = ['a', 'b', 'c', 'd', 'e', 'f']
  keys.sort((a, b) => Buffer.compare(cluster.getStorageKey(a), cluster.getStorageKey(b)))
  for (const key of keys) await finish(cluster, cluster.storeVersion(cluster.names, key, key))
  const disk = assertDefined(conditions.disks.get('n3'), 'a disk')
  const firstKey = cluster.getStorageKey(at(keys, 0))
  disk.corruptRows(keys.length)
  expect(disk.isCorrupt(firstKey)).toBe(true)
  const { snapshots } = cluster.getNode('n1').services
  const plan = await finish(cluster, snapshots.open(false))
  const stamp = { millis: cluster.getNode('n3').view.time(cluster.time.now) + 1000, counter: 0 }
  for (const key of keys.slice(1)) {
    const deletion = { value: null, stamp: { ...stamp, hostId: cluster.getNode('n3').hostId } }
    await finish(cluster, cluster.storeVersion(['n3'], key, '', deletion))
  }
  const countValues = async (): Promise<number> => {
    let count = 0
    for await (const entry of snapshots.mergeRows(plan)) if (decodeRowEntry(entry)?.value) count++
    return count
  }
  expect([await finish(cluster, countValues()), disk.isCorrupt(firstKey)]).toEqual([6, false])
})

test('a snapshot holds nothing and is not of one point in time if one node has another engine', async () => {
  const builtIn = new RandomConditions(1, NO_LOSS)
  const cluster = await startWithRowServices(
    { dc1: 3 },
    { dc1: 3 },
    {},
    {
      ...STEADY_CONDITIONS,
      openStorage: (name, clock) =>
        name === 'n3' ? new MemoryStorage() : builtIn.openStorage(name, clock),
    },
  )
  const steps = recordSteps(cluster, 'n2')
  expect(await finish(cluster, save(cluster))).toMatchObject({ ...COMPLETE, isPointInTime: false })
  expect(steps).toEqual(['prepare'])
})
