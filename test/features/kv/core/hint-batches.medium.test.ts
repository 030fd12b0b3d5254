/** Tests the delivery of hints in batches, over a link with a round trip of 100 ms. */
import { expect, jest, test } from '@jest/globals'
import { countEntryBytes, type Entry } from '../../../../src/base/storage.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import { raiseWatermarksTo } from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { decodeRowVersion } from '../../../../src/features/kv/core/version.ts'
import { createRow, createRows } from './memory-fixtures.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'
import type { DataCluster } from './data-cluster/data-cluster.ts'
import { startWithRowServices } from './data-cluster/layouts.ts'
import { filterReplicated, joinNodes, storeRows, streamTo } from './data-cluster/movements.ts'

const DC1 = ['n1', 'n2', 'n3']
const target = hostIdFor('n4')

const startCluster = (): Promise<DataCluster> =>
  startWithRowServices({ dc1: 3, dc2: 3 }, { dc1: 3, dc2: 3 })

/** Stores hints for n4 on n1. Returns whether they were all delivered. */
function replayHints(cluster: DataCluster, rows: readonly Entry[]): Promise<boolean> {
  const { hints } = cluster.getNode('n1')
  for (const { key } of rows) hints.add(target, key)
  return cluster.runUntil(() => hints.getPending(target).count === 0)
}

test.each([
  { count: 600, valueBytes: 200, minRowsPerSecond: 1000, maxOverhead: 1.6 },
  { count: 5, valueBytes: 300_000, minRowsPerSecond: 5, maxOverhead: 1.01 },
])(
  '$count hinted rows of $valueBytes bytes take few round trips and cross the link once',
  async ({ count, valueBytes, minRowsPerSecond, maxOverhead }) => {
    const cluster = await startCluster()
    const rows = createRows(count, valueBytes, 20, cluster.keyspace)
    await storeRows(cluster, DC1, rows)
    expect(await replayHints(cluster, rows)).toBe(true)
    expect(await cluster.getNode('n4').readRows()).toHaveLength(count)
    expect(count / (cluster.time.now / 1000)).toBeGreaterThan(minRowsPerSecond)
    expect(cluster.network.linkBytes / countEntryBytes(rows)).toBeLessThan(maxOverhead)
  },
)

test('storing and replaying hints reads the store in large batches', async () => {
  const cluster = await startCluster()
  const rows = createRows(300, 10, 20, cluster.keyspace)
  await storeRows(cluster, DC1, rows)
  const { mock } = jest.spyOn(cluster.getNode('n1').storage, 'getEach')
  expect(await replayHints(cluster, rows)).toBe(true)
  // One lookup each for the hint, the summary and the value.
  expect(mock.calls.flatMap(([keys]) => keys)).toHaveLength(3 * rows.length)
  expect(mock.calls.length).toBeLessThan(rows.length / 16)
})

test('the hinted replica gets the newest version, whichever replicas have which', async () => {
  const cluster = await startCluster()
  const names = ['n1', 'n2', 'n4', 'n5']
  const rows: Entry[] = []
  // Each replica lacks the row (0), has a value (1) or has a later tombstone (2).
  for (let combination = 1; combination < 3 ** names.length; combination++) {
    const versions = names.map((_, i) => Math.floor(combination / 3 ** i) % 3)
    const create = (version: number): Entry =>
      createRow(`key ${combination}`, version, version === 1 ? 'value' : null, cluster.keyspace)
    for (const [i, name] of names.entries())
      if (versions[i] !== 0) await storeRows(cluster, [name], [create(versions[i] ?? 0)])
    rows.push(create(Math.max(...versions)))
  }
  expect(await replayHints(cluster, rows)).toBe(true)
  expect(cluster.time.now).toBeLessThan(1000)
  for (const { key, value } of rows)
    expect(await cluster.getNode('n4').storage.get(key)).toEqual(value)
})

test('a hint does not spread a deleted row from a stale disk to a replica without watermarks', async () => {
  const cluster = await startCluster()
  const repaired = raiseWatermarksTo({ writeBarrier: 25, purgeWatermark: 25 })
  for (const name of ['n1', 'n3', 'n5', 'n6'])
    await cluster.getNode(name).store.updateWatermarks([ALL_ROWS], repaired)
  const deleted = createRow('deleted', 5, 'value', cluster.keyspace)
  await storeRows(cluster, ['n2'], [deleted])
  expect(await replayHints(cluster, [deleted])).toBe(true)
  const stored = await cluster.getNode('n4').storage.get(deleted.key)
  expect((stored && decodeRowVersion(stored)?.value) ?? null).toBeNull()
})

test('hints are kept while no quorum of the replicas is up', async () => {
  const cluster = await startCluster()
  const rows = createRows(3, 10, 20, cluster.keyspace)
  await storeRows(cluster, ['n2'], rows)
  for (const name of ['n2', 'n3', 'n5']) cluster.gossip.down.add(name)
  const { hints } = cluster.getNode('n1')
  for (const { key } of rows) hints.add(target, key)
  await cluster.advance(10_000)
  expect(hints.getPending(target).count).toBe(rows.length)
  cluster.gossip.down.clear()
  expect(await replayHints(cluster, [])).toBe(true)
  expect(await cluster.getNode('n4').readRows()).toHaveLength(rows.length)
})

test('a new replica gets the rows that its source receives as hints after the stream', async () => {
  const cluster = await startWithRowServices({ dc1: 4 }, { dc1: 3 })
  const all = createRows(100, 10, 20, cluster.keyspace)
  const rows = filterReplicated(cluster, 'n4', all)
  await storeRows(cluster, DC1, rows)
  await joinNodes(cluster, ['n5@dc1/rack1'])
  expect(await streamTo(cluster, ['n5'])).toBe(true)
  const expected = filterReplicated(cluster, 'n5', rows)
  expect((await cluster.getNode('n5').readRows()).length).toBeLessThan(expected.length)

  expect(await replayHints(cluster, rows)).toBe(true)
  const { hints } = cluster.getNode('n1')
  expect(await cluster.runUntil(() => hints.isFlushed && hints.all.length === 0)).toBe(true)
  expect(await cluster.getNode('n5').readRows()).toHaveLength(expected.length)
})
