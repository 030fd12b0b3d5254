/** Tests which nodes a cluster snapshot reads from. */
import { expect, jest, test } from '@jest/globals'
import { CorruptRowError } from '../../../../src/base/storage.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import type { DataCluster } from './data-cluster/data-cluster.ts'
import { finish } from './data-cluster/finish.ts'
import { nameOf, START_TIME } from './data-cluster/gossip.ts'
import { startWithRowServices } from './data-cluster/layouts.ts'
import { filterReplicated } from './data-cluster/movements.ts'
import { createRows } from './memory-fixtures.ts'

async function plan(cluster: DataCluster, isPartial = false) {
  const planned = await finish(cluster, cluster.getNode('n1').services.snapshots.open(isPartial))
  return { readable: planned.readable.map(nameOf).sort(), short: planned.incompleteKeyspaces }
}

interface CoverageOptions {
  /** Whether the disk of n1 may be stale. */
  readonly isLocalDiskStale?: boolean
  /** A peer that has reported a failing or stale disk. */
  readonly unusableDisk?: string
  readonly down?: string
  readonly isPartial?: boolean
}

test.each<[string, CoverageOptions, string, string[]]>([
  ['skips the local node if its disk may be stale', { isLocalDiskStale: true }, 'n2 n3', []],
  ['skips a peer that reports an unusable disk', { unusableDisk: 'n2' }, 'n1 n3', []],
  ['is complete with two replicas of three', { down: 'n3' }, 'n1 n2', []],
  ['is incomplete with one of three', { isLocalDiskStale: true, down: 'n3' }, 'n2', ['shop']],
  [
    'that is partial reads a disk that may be stale, without counting it',
    { isLocalDiskStale: true, down: 'n3', isPartial: true },
    'n1 n2',
    ['shop'],
  ],
])(
  'a snapshot %s',
  async (_, { isLocalDiskStale, unusableDisk, down, isPartial }, readable, short) => {
    const cluster = await startWithRowServices({ dc1: 3 }, { dc1: 3 })
    if (down !== undefined) cluster.markDown(down)
    Object.defineProperties(cluster.getNode('n1').membership, {
      trusted: { value: isLocalDiskStale !== true },
      hasUnusableDisk: { value: (hostId: string) => nameOf(hostId) === unusableDisk },
    })
    expect(await plan(cluster, isPartial)).toEqual({ readable: readable.split(' '), short })
  },
)

/** Reads an empty partial snapshot from these nodes, and returns the keyspaces of its unreadable rows. */
async function listGaps(cluster: DataCluster, names: readonly string[]): Promise<string[]> {
  const labels: string[] = []
  const gaps = { onUnreadableRow: (label: string) => labels.push(label), onYield: jest.fn() }
  const sources = { record: cluster.ring.record, readable: names.map(hostIdFor) }
  const end = cluster.getNode('n1').services.snapshots.mergeRows(sources, gaps).next()
  await cluster.advance(5000)
  expect((await end).done).toBe(true)
  return labels
}

test('a snapshot is marked for every set of down nodes that alone could acknowledge a write', async () => {
  const cluster = await startWithRowServices({ dc0: 1, dc1: 3, dc2: 2 }, { dc1: 3, dc2: 2 })
  const replicas = ['n2', 'n3', 'n4', 'n5', 'n6']
  for (let subset = 0; subset < 2 ** replicas.length; subset++) {
    const down = replicas.filter((_, i) => (subset >> i) % 2 === 1)
    cluster.gossip.isDown = (_, name) => down.includes(name)
    const downInDc1 = down.filter((name) => name < 'n5').length
    const hidesGlobal = down.length >= 3
    const hidesLocal = downInDc1 >= 2 || down.length - downInDc1 === 2
    const { short } = await plan(cluster)
    expect([down, short]).toEqual([down, hidesGlobal || hidesLocal ? ['shop'] : []])
  }
})

test('a snapshot is marked if a row is corrupt on the only replica in its datacenter', async () => {
  const cluster = await startWithRowServices({ dc1: 2, dc2: 1 }, { dc1: 2, dc2: 1 })
  const { storage, store } = cluster.getNode('n3')
  await store.readWatermarks()
  jest.spyOn(storage, 'scan').mockImplementationOnce(() => {
    throw new CorruptRowError(cluster.getStorageKey('a'), 'wrong checksum')
  })
  expect(await listGaps(cluster, cluster.names)).toEqual([cluster.keyspace])
})

test('a snapshot is marked if any range lacks a local quorum, wherever it lies on the ring', async () => {
  const cluster = await startWithRowServices({ dc1: 3, dc2: 5 }, { dc1: 3, dc2: 3 })
  const rows = createRows(200, 1, 1, cluster.keyspace)
  const dc2 = cluster.names.slice(3)
  const owned = new Map(dc2.map((name) => [name, filterReplicated(cluster, name, rows)]))
  let sharingPairs = 0
  for (const [a, rowsOfA] of owned)
    for (const [b, rowsOfB] of owned) {
      if (a >= b || !rowsOfA.some((row) => rowsOfB.includes(row))) continue
      sharingPairs++
      cluster.gossip.isDown = (_, name) => name === a || name === b
      expect((await plan(cluster)).short).toEqual(['shop'])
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
  expect(await listGaps(cluster, ['n1', 'n2', 'n3'])).toEqual([cluster.keyspace])
})
