/** Tests the verdict on an old row that exactly half of its replicas have. */
import { expect, test } from '@jest/globals'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.js'
import { isTombstoneVersion } from '../../../../src/features/kv/core/version.js'
import type { DataCluster } from './data-cluster/data-cluster.js'
import { START_TIME } from './data-cluster/gossip.js'
import { startWithRowServices } from './data-cluster/layouts.js'

/** Half of the replicas have the row, and the purge watermarks of all cover it. */
async function startWithTie(replicas: number): Promise<DataCluster> {
  const cluster = await startWithRowServices({ dc1: replicas }, { dc1: replicas })
  await cluster.storeVersion(cluster.names.slice(0, replicas / 2), 'apple', '0.80')
  const watermarks = { writeBarrier: START_TIME, purgeWatermark: START_TIME }
  for (const name of cluster.names)
    await cluster.getNode(name).store.updateWatermarks([ALL_ROWS], () => watermarks)
  await cluster.advance(600_000)
  return cluster
}

async function countSavedRows(cluster: DataCluster): Promise<number> {
  const { snapshots } = cluster.getNode('n1').services
  const sources = {
    record: cluster.ring.record,
    readable: cluster.names.map((name) => cluster.getNode(name).hostId),
  }
  let count = 0
  const reading = (async () => {
    for await (const { value } of snapshots.mergeRows(sources))
      if (!isTombstoneVersion(value)) count++
  })()
  await cluster.advance(1000)
  await reading
  return count
}

const CASES = [
  { replicas: 2, value: '0.80' },
  { replicas: 4, value: null },
]

test.each(CASES.flatMap((each) => ['a read', 'repair'].map((first) => ({ ...each, first }))))(
  'with $replicas replicas, the row is $value if $first meets it first',
  async ({ replicas, value, first }) => {
    const cluster = await startWithTie(replicas)
    expect(await countSavedRows(cluster)).toBe(value === null ? 0 : 1)
    const read = async () => (await cluster.request('get', 'ALL', 'apple')).outcome
    if (first === 'a read') expect(await read()).toBe(value === null ? null : 'refused')
    for (const name of cluster.names) cluster.getNode(name).startRepair()
    await cluster.advance(120_000)
    const rows = await Promise.all(cluster.names.map((name) => cluster.getNode(name).readRows()))
    const copies = rows.flat().filter((row) => !isTombstoneVersion(row.value))
    expect([copies.length, await read()]).toEqual([value === null ? 0 : replicas, value])
  },
)
