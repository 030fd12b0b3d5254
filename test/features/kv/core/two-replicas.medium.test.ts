/** Tests the verdict on an old row that exactly half of its replicas have. */
import { expect, test } from '@jest/globals'
import { RpcError } from '../../../../src/base/rpc.ts'
import { decodeRepairRequest } from '../../../../src/features/kv/core/repair/repair-messages.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import type { SnapshotPlan } from '../../../../src/features/kv/core/streaming/snapshots.ts'
import { isTombstoneVersion } from '../../../../src/features/kv/core/version.ts'
import { NO_LOSS, RandomConditions, type Conditions } from './data-cluster/conditions.ts'
import type { DataCluster } from './data-cluster/data-cluster.ts'
import { finish } from './data-cluster/finish.ts'
import { START_TIME } from './data-cluster/gossip.ts'
import { startWithRowServices } from './data-cluster/layouts.ts'

/** Half of the replicas have the row, and the purge watermarks of all cover it. */
async function startWithTie(
  replicas: number,
  conditions?: Conditions,
  holder?: string,
): Promise<DataCluster> {
  const cluster = await startWithRowServices({ dc1: replicas }, { dc1: replicas }, {}, conditions)
  const holders = holder === undefined ? cluster.names.slice(0, replicas / 2) : [holder]
  await finish(cluster, cluster.storeVersion(holders, 'apple', '0.80'))
  const watermarks = { writeBarrier: START_TIME, purgeWatermark: START_TIME }
  for (const name of cluster.names)
    await finish(
      cluster,
      cluster.getNode(name).store.updateWatermarks([ALL_ROWS], () => watermarks),
    )
  await cluster.advance(600_000)
  return cluster
}

async function countSavedRows(cluster: DataCluster, plan?: SnapshotPlan): Promise<number> {
  const { snapshots } = cluster.getNode('n1').services
  const sources = {
    record: cluster.ring.record,
    readable: cluster.names.map((name) => cluster.getNode(name).hostId),
  }
  let count = 0
  const reading = (async () => {
    for await (const { value } of snapshots.mergeRows(plan ?? sources))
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

/** Sets a node's watermarks from the first key after the row, or else everywhere. */
async function setWatermarks(cluster: DataCluster, name: string, time: number, isAfterRow = false) {
  const [row] = (
    await Promise.all(cluster.names.map((each) => cluster.getNode(each).readRows()))
  ).flat()
  const from = isAfterRow && row ? Uint8Array.of(...row.key, 0) : ALL_ROWS.from
  const watermarks = { writeBarrier: time, purgeWatermark: time }
  await cluster.getNode(name).store.updateWatermarks([{ ...ALL_ROWS, from }], () => watermarks)
}

async function repairAndRead(cluster: DataCluster): Promise<unknown> {
  for (const name of cluster.names) cluster.getNode(name).startRepair()
  await cluster.advance(300_000)
  return (await cluster.request('get', 'ALL', 'apple')).outcome
}

const LATER = START_TIME + 1000
/** One of the two leads the rounds of the row's segment. */
const ROLES = [
  { holder: 'n1', other: 'n2' },
  { holder: 'n2', other: 'n1' },
]
const WATERMARK_CASES = [
  { state: 'has missed a repair', atRow: START_TIME, afterRow: START_TIME, value: null },
  { state: 'was never repaired', atRow: 0, afterRow: 0, value: null },
  { state: 'is current only beside the row', atRow: START_TIME, afterRow: LATER, value: null },
  { state: 'is behind only beside the row', atRow: LATER, afterRow: 0, value: '0.80' },
  { state: 'is ahead', atRow: LATER + 1, afterRow: LATER + 1, value: '0.80' },
]

test.each(WATERMARK_CASES.flatMap((each) => ROLES.map((roles) => ({ ...each, ...roles }))))(
  'if its only holder $holder $state, the row is $value in a snapshot and after repair',
  async ({ atRow, afterRow, value, holder, other }) => {
    const cluster = await startWithTie(2, undefined, holder)
    await setWatermarks(cluster, other, LATER)
    await setWatermarks(cluster, holder, atRow)
    await setWatermarks(cluster, holder, afterRow, true)
    expect(await countSavedRows(cluster)).toBe(value === null ? 0 : 1)
    expect(await repairAndRead(cluster)).toBe(value)
  },
)

test("a snapshot keeps the row if its holder's watermark is cleared during the scan", async () => {
  const cluster = await startWithTie(2, new RandomConditions(1, { ...NO_LOSS, maxEngineDelay: 0 }))
  const plan = await finish(cluster, cluster.getNode('n1').services.snapshots.open(false))
  expect(plan.scanIds?.size).toBe(2)
  await finish(cluster, setWatermarks(cluster, 'n1', 0))
  expect(await countSavedRows(cluster, plan)).toBe(1)
})

test.each(ROLES)(
  'a lost request for watermarks brings no row of $holder back',
  async ({ holder, other }) => {
    const cluster = await startWithTie(2, undefined, holder)
    await setWatermarks(cluster, other, LATER)
    let requests = 0
    cluster.network.getDelay = (_from, _to, body) => {
      const asks = body && decodeRepairRequest(body)?.operation.kind === 'readWatermarks'
      if (asks && ++requests <= 3) throw new RpcError('broken', 'connection lost')
      return 1
    }
    expect([await repairAndRead(cluster), requests > 3]).toEqual([null, true])
  },
)

test('a replica whose watermark a round resets is not stale in that round', async () => {
  const cluster = await startWithTie(2)
  const setAll = async (time: number): Promise<void> => {
    for (const name of cluster.names) await setWatermarks(cluster, name, time)
  }
  await setAll(0)
  for (let i = 0; i < 20; i++)
    await finish(cluster, cluster.storeVersion([i % 2 === 0 ? 'n1' : 'n2'], `k${i}`, 'v'))
  await setAll(START_TIME)
  expect(await countSavedRows(cluster)).toBe(21)
  await repairAndRead(cluster)
  expect(await countSavedRows(cluster)).toBe(21)
})
