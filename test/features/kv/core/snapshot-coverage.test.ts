/** Tests which nodes a cluster snapshot reads from. */
import { expect, jest, test } from '@jest/globals'
import { Snapshots } from '../../../../src/features/kv/core/streaming/snapshots.js'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.js'
import { ClusterView } from '../../../../src/features/kv/core/cluster-view.js'
import { AdaptiveRateLimiter } from '../../../../src/features/kv/core/rate-limiter.js'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.js'
import { CorruptRowError } from '../../../../src/base/storage.js'
import type { Rpc } from '../../../../src/base/rpc.js'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.js'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.js'
import { START_TIME } from './data-cluster/gossip.js'
import { startWithRowServices } from './data-cluster/layouts.js'
import { filterReplicated } from './data-cluster/movements.js'
import { createRows } from './memory-fixtures.js'

const UNUSED_RPC: Rpc = {
  serve: () => undefined,
  ask: () => Promise.reject(new Error('unexpected request')),
  open: () => {
    throw new Error('unexpected stream')
  },
  close: () => Promise.resolve(),
}

const ring = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
const n1 = hostIdFor('n1')
const n2 = hostIdFor('n2')
const n3 = hostIdFor('n3')

interface CoverageOptions {
  /** Whether the disk of n1 may be stale. */
  readonly isLocalDiskStale?: boolean
  /** A peer that has reported a failing or stale disk. */
  readonly unusableDisk?: string
  readonly down?: string
  readonly isPartial?: boolean
}

/** Returns the nodes that a snapshot taken on n1 would read and skip. */
function checkCoverage({
  isLocalDiskStale = false,
  unusableDisk,
  down,
  isPartial = false,
}: CoverageOptions) {
  const node = {
    records: [ring],
    trusted: !isLocalDiskStale,
    isPresent: (hostId: string) => hostId !== down,
    hasUnusableDisk: (hostId: string) => hostId === unusableDisk,
    addressOf: () => undefined,
    time: () => 0,
  }
  const storage = new MemoryStorage()
  const snapshots = new Snapshots({
    storage,
    store: new VersionedStore(storage),
    rpc: UNUSED_RPC,
    warn: () => undefined,
    cluster: new ClusterView(node, n1, 'dc1'),
    rateLimiter: new AdaptiveRateLimiter(0, { now: () => 0, sleep: () => Promise.resolve() }),
  })
  return snapshots.checkCoverage(ring.record, isPartial)
}

test('a full snapshot skips the local node if its disk may be stale', () => {
  expect(checkCoverage({ isLocalDiskStale: true })).toEqual({
    readable: [n2, n3],
    unreadable: [n1],
    incompleteKeyspaces: [],
    locallyIncompleteKeyspaces: [],
  })
})

test('a snapshot skips a peer that reports an unusable disk', () => {
  expect(checkCoverage({ unusableDisk: n2 })).toEqual({
    readable: [n1, n3],
    unreadable: [n2],
    incompleteKeyspaces: [],
    locallyIncompleteKeyspaces: [],
  })
})

test('a keyspace is incomplete if only one of its three replicas is readable', () => {
  expect(checkCoverage({ isLocalDiskStale: true, down: n3 }).incompleteKeyspaces).toEqual(['shop'])
})

test('a partial snapshot reads from a node whose disk may be stale', () => {
  expect(checkCoverage({ isLocalDiskStale: true, down: n3, isPartial: true }).readable).toEqual([
    n1,
    n2,
  ])
})

test('two up-to-date replicas of three give full coverage', () => {
  expect(checkCoverage({ down: n3 }).incompleteKeyspaces).toEqual([])
})

test('a snapshot is marked for every set of down nodes that alone could acknowledge a write', async () => {
  const cluster = await startWithRowServices({ dc0: 1, dc1: 3, dc2: 2 }, { dc1: 3, dc2: 2 })
  const { snapshots } = cluster.getNode('n1').services
  const replicas = ['n2', 'n3', 'n4', 'n5', 'n6']
  for (let subset = 0; subset < 2 ** replicas.length; subset++) {
    const down = replicas.filter((_, i) => (subset >> i) % 2 === 1)
    cluster.gossip.isDown = (_, name) => down.includes(name)
    const downInDc1 = down.filter((name) => name < 'n5').length
    const hidesGlobal = down.length >= 3
    const hidesLocal = downInDc1 >= 2 || down.length - downInDc1 === 2
    expect([down, snapshots.checkCoverage(cluster.ring.record, false)]).toMatchObject([
      down,
      {
        incompleteKeyspaces: hidesGlobal ? ['shop'] : [],
        locallyIncompleteKeyspaces: hidesLocal && !hidesGlobal ? ['shop'] : [],
      },
    ])
  }
})

test('a snapshot is marked if a row is corrupt on the only replica in its datacenter', async () => {
  const cluster = await startWithRowServices({ dc1: 2, dc2: 1 }, { dc1: 2, dc2: 1 })
  const key = cluster.getStorageKey('a')
  const { storage, store } = cluster.getNode('n3')
  await store.readWatermarks()
  jest.spyOn(storage, 'scan').mockImplementationOnce(() => {
    throw new CorruptRowError(key, 'wrong checksum')
  })
  const { snapshots } = cluster.getNode('n1').services
  const onLocallyPartial = jest.fn()
  const end = snapshots.mergeRows(cluster.names.map(hostIdFor), undefined, onLocallyPartial).next()
  await cluster.advance(5000)
  expect((await end).done).toBe(true)
  expect(onLocallyPartial.mock.calls).toEqual([[cluster.keyspace]])
})

test('a snapshot is marked if any range lacks a local quorum, wherever it lies on the ring', async () => {
  const cluster = await startWithRowServices({ dc1: 3, dc2: 5 }, { dc1: 3, dc2: 3 })
  const { snapshots } = cluster.getNode('n1').services
  const { record } = cluster.ring
  const rows = createRows(200, 1, 1, cluster.keyspace)
  const dc2 = cluster.names.slice(3)
  const owned = new Map(dc2.map((name) => [name, filterReplicated(cluster, name, rows)]))
  let sharingPairs = 0
  for (const [a, rowsOfA] of owned)
    for (const [b, rowsOfB] of owned) {
      if (a >= b || !rowsOfA.some((row) => rowsOfB.includes(row))) continue
      sharingPairs++
      cluster.gossip.isDown = (_, name) => name === a || name === b
      expect(snapshots.checkCoverage(record, false).locallyIncompleteKeyspaces).toEqual(['shop'])
    }
  expect(sharingPairs).toBeGreaterThan(3)
})

test('a snapshot is marked if two unreadable replicas of five could confirm a lost row', async () => {
  const cluster = await startWithRowServices({ dc1: 5 }, { dc1: 5 })
  await cluster.storeVersion(['n1'], 'a', 'x')
  for (const name of ['n2', 'n3'])
    await cluster.getNode(name).store.updateWatermarks([ALL_ROWS], () => {
      return { writeBarrier: START_TIME, purgeWatermark: START_TIME }
    })
  const { snapshots } = cluster.getNode('n1').services
  const onPartial = jest.fn()
  const end = snapshots.mergeRows(['n1', 'n2', 'n3'].map(hostIdFor), onPartial).next()
  await cluster.advance(5000)
  expect((await end).done).toBe(true)
  expect(onPartial.mock.calls).toEqual([[cluster.keyspace]])
})
