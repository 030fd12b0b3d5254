/** Tests that streaming sends rows once, and still merges everything that its sources have. */
import { expect, test } from '@jest/globals'
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import { countEntryBytes, StorageError, type Entry } from '../../../../src/base/storage.ts'
import { createChangePreview } from '../../../../src/cluster/changes/preview/dry-run.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import { raiseWatermarksTo } from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { createRow, createRows } from './memory-fixtures.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'
import type { DataCluster } from './data-cluster/data-cluster.ts'
import { startWithRowServices } from './data-cluster/layouts.ts'
import {
  alterReplication,
  filterReplicated,
  joinNodes,
  storeRows,
  streamTo,
} from './data-cluster/movements.ts'

const DC1 = ['n1', 'n2', 'n3']
const DC2 = ['n4', 'n5', 'n6']

/** Stores 300 kB in dc1, which has three nodes and three replicas. */
async function startWithRows(dc2Size = 3) {
  const cluster = await startWithRowServices({ dc1: 3, dc2: dc2Size }, { dc1: 3 })
  const rows = createRows(150, 2000, 20, cluster.keyspace)
  await storeRows(cluster, DC1, rows)
  return { cluster, rows, size: countEntryBytes(rows) }
}

async function expectRows(cluster: DataCluster, names: string[], rows: readonly Entry[]) {
  for (const name of names) {
    const expected = filterReplicated(cluster, name, rows)
    expect(await cluster.getNode(name).readRows()).toHaveLength(expected.length)
    for (const row of expected)
      expect(
        Buffer.from(row.value).equals(
          (await cluster.getNode(name).storage.get(row.key)) ?? Buffer.of(),
        ),
      ).toBe(true)
  }
}

test.each([3, 4])(
  'adding three replicas on %i nodes sends the data over the link once, as the dry run predicts',
  async (dc2Size) => {
    const { cluster, rows, size } = await startWithRows(dc2Size)
    const before = cluster.ring.record
    alterReplication(cluster, { dc1: 3, dc2: 3 })
    const targets = Array.from({ length: dc2Size }, (_, i) => `n${i + 4}`)
    expect(await streamTo(cluster, targets)).toBe(true)
    await expectRows(cluster, targets, rows)
    expect(cluster.network.linkBytes / size).toBeLessThan(1.1)
    expect(cluster.network.totalBytes / (3 * size)).toBeLessThan(1.1)

    const loads = new Map(DC1.map((name) => [hostIdFor(name), { bytes: size }]))
    const { bytes, interDcBytes } = createChangePreview(before, cluster.ring.record, loads)
    expect(bytes).toBe(3 * size)
    expect(interDcBytes).toBe(size)
  },
)

test.each([
  { sizes: { dc1: 6 }, replication: { dc1: 3 } },
  { sizes: { dc1: 3, dc2: 3 }, replication: { dc1: 3, dc2: 3 } },
])(
  'doubling $sizes in one movement streams at most 1.1 times the minimum',
  async ({ sizes, replication }) => {
    const cluster = await startWithRowServices(sizes, replication)
    const rows = createRows(400, 1000, 20, cluster.keyspace)
    await storeRows(cluster, [...DC1, ...DC2], rows)
    const datacenters = Object.keys(sizes)
    const joiners = Array.from({ length: 6 }, (_, i) => `n${i + 7}`)
    await joinNodes(
      cluster,
      joiners.map((name, i) => `${name}@${datacenters.at(-(i % 2))}/rack1`),
    )
    expect(cluster.ring.record.moves).toHaveLength(1)
    expect(await streamTo(cluster, joiners)).toBe(true)
    await expectRows(cluster, joiners, rows)
    // The new nodes end up with half of all replicas.
    const minimum = (3 * datacenters.length * countEntryBytes(rows)) / 2
    expect(cluster.network.totalBytes / minimum).toBeLessThan(1.1)
    expect(cluster.network.linkBytes).toBe(0)
  },
)

test('new replicas get each version that a majority has, and fetch only the rows that differ', async () => {
  const { cluster, rows, size } = await startWithRows()
  const updates = Array.from({ length: 6 }, (_, i) =>
    createRow(`key ${i}`, 30, i % 4 === 0 ? null : 'newer', cluster.keyspace),
  )
  for (const [i, update] of updates.entries())
    await storeRows(cluster, DC1.toSpliced(i % 3, 1), [update])
  alterReplication(cluster, { dc1: 3, dc2: 3 })
  expect(await streamTo(cluster, DC2)).toBe(true)
  await expectRows(cluster, DC2, [...updates, ...rows.slice(updates.length)])
  expect(cluster.network.linkBytes / size).toBeLessThan(1.2)
})

test('a deleted row that one new replica still has does not spread to the others', async () => {
  const { cluster, rows } = await startWithRows()
  const repaired = raiseWatermarksTo({ writeBarrier: 25, purgeWatermark: 25 })
  for (const name of DC1) await cluster.getNode(name).store.updateWatermarks([ALL_ROWS], repaired)
  alterReplication(cluster, { dc1: 3, dc2: 3 })
  const deleted = Array.from({ length: 30 }, (_, i) =>
    createRow(`old ${i}`, 5, 'x', cluster.keyspace),
  )
  await storeRows(cluster, ['n4'], deleted)
  expect(await streamTo(cluster, DC2)).toBe(true)
  await expectRows(cluster, DC2, rows)
})

test.each(['is down', 'never starts streaming', 'cannot read its rows'])(
  'the other new replicas finish if one of them %s',
  async (fault) => {
    const { cluster, rows, size } = await startWithRows()
    alterReplication(cluster, { dc1: 3, dc2: 3 })
    if (fault === 'is down') cluster.gossip.down.add('n4')
    if (fault === 'cannot read its rows') {
      expect(await streamTo(cluster, ['n4'])).toBe(true)
      cluster.network.calls.length = 0
      cluster.getNode('n4').storage.scan = () => {
        throw new StorageError('failed', 'The disk has failed.', '')
      }
    }
    expect(await streamTo(cluster, ['n5', 'n6'])).toBe(true)
    await expectRows(cluster, ['n5', 'n6'], rows)
    expect(cluster.network.linkBytes / size).toBeLessThan(fault === 'is down' ? 1.1 : 2)
  },
)

test('retiring a datacenter fetches only the rows that the others lack', async () => {
  const cluster = await startWithRowServices({ dc1: 3, dc2: 3 }, { dc1: 3, dc2: 3 })
  const rows = createRows(500, 2000, 20, cluster.keyspace)
  await storeRows(cluster, [...DC1, ...DC2], rows.slice(3))
  await storeRows(cluster, ['n4', 'n6'], rows.slice(0, 3))
  alterReplication(cluster, { dc1: 3 })
  expect(await streamTo(cluster, DC1)).toBe(true)
  await expectRows(cluster, DC1, rows)
  expect(cluster.network.linkBytes / countEntryBytes(rows)).toBeLessThan(0.15)
})

test('the limit between datacenters slows remote sources, but not local ones', async () => {
  const interDcRate = 1000
  const settings = { streamInterDcThroughput: interDcRate / 2 ** 20, streamConcurrency: 1 }
  const cluster = await startWithRowServices({ dc1: 3, dc2: 1 }, { dc1: 2 }, settings)
  const rows = createRows(60, 2000, 20, cluster.keyspace)
  await storeRows(cluster, DC1, rows)
  alterReplication(cluster, { dc1: 3, dc2: 1 })
  expect(await streamTo(cluster, DC1)).toBe(true)
  expect(cluster.time.now).toBeLessThan(1000)
  expect(await streamTo(cluster, ['n4'])).toBe(true)
  // The last batch is stored before the limiter charges for it.
  expect(cluster.time.now / 1000).toBeGreaterThan(countEntryBytes(rows) / interDcRate / 2)
})

test('a batch that has outgrown one message since its digest is fetched in full', async () => {
  const cluster = await startWithRowServices({ dc1: 1, dc2: 1 }, { dc1: 1 })
  const create = (size: number, millis: number) => createRows(8, size, millis, cluster.keyspace)
  await storeRows(cluster, ['n1'], create(10, 20))
  alterReplication(cluster, { dc1: 1, dc2: 1 })
  await storeRows(cluster, ['n2'], create(10, 30))
  const grown = create(400_000, 40)
  const { storage } = cluster.getNode('n2')
  const digest = storage.digest.bind(storage)
  storage.digest = async (span) => {
    const inSpan = ({ key }: Entry): boolean =>
      compareBytes(span.from, key) <= 0 && (span.to === null || compareBytes(key, span.to) < 0)
    await storeRows(cluster, ['n1'], grown.filter(inSpan))
    return digest(span)
  }
  expect(await streamTo(cluster, ['n2'])).toBe(true)
  await expectRows(cluster, ['n2'], grown)
})
