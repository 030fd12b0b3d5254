/** Tests what a stream does with a row that one old replica has and another lacks. */
import { expect, jest, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import { getReplicaPlan } from '../../../../src/cluster/plan/replica-plan.ts'
import { ALL_ROWS, decodeRowLocation } from '../../../../src/features/kv/core/row.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'
import type { DataCluster } from './data-cluster/data-cluster.ts'
import { nameOf } from './data-cluster/gossip.ts'
import { startWithRowServices } from './data-cluster/layouts.ts'
import {
  alterReplication,
  changeRing,
  filterReplicated,
  joinNodes,
  listStreamingTargets,
  storeRows,
  streamTo,
} from './data-cluster/movements.ts'
import { createRows } from './memory-fixtures.ts'

const DC1 = ['n1', 'n2', 'n3']
const DC2 = ['n4', 'n5', 'n6']
const WRITTEN_AT = 20
const REPAIRED_AT = 40

function setWatermarks(cluster: DataCluster, name: string, time: number): Promise<void> {
  const { store } = cluster.getNode(name)
  return store.updateWatermarks([ALL_ROWS], () => ({ writeBarrier: time, purgeWatermark: time }))
}

/**
 * `lost`: all replicas had the rows, and the faulty one has lost them. `deleted`: the rows were
 * deleted and purged, and the faulty one runs on a backup from before that.
 */
async function startWithFault(
  history: 'lost' | 'deleted',
  faulty: string,
  sizes: Record<string, number> = { dc1: 3, dc2: 3 },
  factor = 3,
) {
  const cluster = await startWithRowServices(sizes, { dc1: factor })
  const replicas = cluster.names.filter((name) => cluster.getNode(name).dc === 'dc1')
  const rows = createRows(30, 100, WRITTEN_AT, cluster.keyspace)
  const holders = history === 'lost' ? replicas.filter((name) => name !== faulty) : [faulty]
  await storeRows(cluster, holders, rows)
  for (const name of replicas) await setWatermarks(cluster, name, REPAIRED_AT)
  if (history === 'deleted') await setWatermarks(cluster, faulty, WRITTEN_AT + 1)
  return { cluster, rows, expected: history === 'lost' ? rows : [] }
}

async function expectRows(cluster: DataCluster, name: string, rows: readonly Entry[]) {
  expect(await cluster.getNode(name).readRows()).toHaveLength(
    filterReplicated(cluster, name, rows).length,
  )
}

const FAULTS = (['lost', 'deleted'] as const).flatMap((history) =>
  DC1.map((faulty) => ({ history, faulty })),
)

test.each(FAULTS)(
  'a new datacenter follows the majority if only $faulty disagrees about $history rows',
  async ({ history, faulty }) => {
    const { cluster, expected } = await startWithFault(history, faulty)
    alterReplication(cluster, { dc1: 3, dc2: 3 })
    expect(await streamTo(cluster, DC2)).toBe(true)
    for (const name of DC2) await expectRows(cluster, name, expected)
  },
)

test.each(FAULTS)(
  'a stream waits for the replica that decides if $faulty disagrees about $history rows',
  async ({ history, faulty }) => {
    const { cluster, expected } = await startWithFault(history, faulty)
    cluster.gossip.down.add(faulty === 'n1' ? 'n2' : 'n1')
    alterReplication(cluster, { dc1: 3, dc2: 1 })
    const targets = listStreamingTargets(cluster)
    expect(await streamTo(cluster, targets, 30_000)).toBe(false)
    cluster.gossip.down.clear()
    expect(await streamTo(cluster, targets)).toBe(true)
    for (const name of targets) await expectRows(cluster, name, expected)
  },
)

test('a stream does not wait for a replica that is down if the others agree', async () => {
  const { cluster, rows } = await startWithFault('lost', 'n1')
  cluster.gossip.down.add('n1')
  alterReplication(cluster, { dc1: 3, dc2: 3 })
  expect(await streamTo(cluster, DC2)).toBe(true)
  for (const name of DC2) await expectRows(cluster, name, rows)
})

test.each(FAULTS)(
  'the removal of a dead node ends correctly if $faulty disagrees about $history rows',
  async ({ history, faulty }) => {
    const { cluster, rows } = await startWithFault(history, faulty, { dc1: 4 })
    const gained = new Map(
      DC1.map((name) => {
        const owned = filterReplicated(cluster, name, rows)
        return [name, rows.filter((row) => !owned.includes(row))]
      }),
    )
    cluster.gossip.down.add('n4')
    changeRing(cluster, { kind: 'remove', hostIds: [hostIdFor('n4')], loseData: false })
    expect(await streamTo(cluster, listStreamingTargets(cluster))).toBe(true)
    for (const [name, newRows] of gained)
      for (const { key } of newRows)
        expect((await cluster.getNode(name).storage.get(key)) !== undefined).toBe(
          history === 'lost',
        )
  },
)

test.each(DC1)(
  'the last remaining replica has every row, although %s had lost them',
  async (faulty) => {
    const { cluster, rows } = await startWithFault('lost', faulty, { dc1: 3 })
    alterReplication(cluster, { dc1: 1 })
    const targets = listStreamingTargets(cluster)
    expect(await streamTo(cluster, targets)).toBe(true)
    const { record } = cluster.ring
    for (const { key } of rows) {
      const location = assertDefined(decodeRowLocation(key), 'a row key')
      const remaining = getReplicaPlan(record, location)?.writes.at(-1)?.members ?? []
      expect(remaining).toHaveLength(1)
      for (const { id } of remaining)
        expect(await cluster.getNode(nameOf(id)).storage.get(key)).toBeDefined()
    }
  },
)

const PAIR = ['n1', 'n2']

test.each(PAIR.flatMap((faulty) => [0, 10].map((lead) => ({ faulty, lead }))))(
  'a join copies no deleted row from $faulty, one of two replicas, whose write barrier leads by $lead',
  async ({ faulty, lead }) => {
    const { cluster } = await startWithFault('deleted', faulty, { dc1: 2 }, 2)
    if (lead > 0)
      await cluster.getNode(faulty).store.updateWatermarks([ALL_ROWS], (current) => {
        return { ...current, writeBarrier: REPAIRED_AT + lead }
      })
    await joinNodes(cluster, ['n3@dc1/rack1'])
    expect(await streamTo(cluster, ['n3'])).toBe(true)
    await expectRows(cluster, 'n3', [])
  },
)

test('a replica that remains after the factor is lowered keeps no deleted row', async () => {
  const { cluster } = await startWithFault('deleted', 'n1', { dc1: 3 })
  alterReplication(cluster, { dc1: 2 })
  expect(await streamTo(cluster, listStreamingTargets(cluster))).toBe(true)
  const remaining = (await cluster.getNode('n1').readRows()).filter(({ key }) => {
    const plan = getReplicaPlan(cluster.ring.record, assertDefined(decodeRowLocation(key), 'a row'))
    return plan?.writes.at(-1)?.members.some(({ id }) => id === hostIdFor('n1'))
  })
  expect(remaining).toEqual([])
})

/** Each range of the new node n3 comes from n1, and n2 is its other replica. */
async function startReplacingOneOfTwo() {
  const cluster = await startWithRowServices({ dc1: 1, dc2: 1 }, { dc1: 1, dc2: 1 })
  const rows = createRows(30, 100, WRITTEN_AT, cluster.keyspace)
  await storeRows(cluster, PAIR, rows)
  for (const name of PAIR) await setWatermarks(cluster, name, REPAIRED_AT)
  await joinNodes(cluster, ['n3@dc1/rack1'])
  return { cluster, rows }
}

test('the second of two replicas reads no rows for a stream if its watermarks agree', async () => {
  const { cluster, rows } = await startReplacingOneOfTwo()
  const scan = jest.spyOn(cluster.getNode('n2').storage, 'scan')
  expect(await streamTo(cluster, ['n3'])).toBe(true)
  expect(scan).not.toHaveBeenCalled()
  await expectRows(cluster, 'n3', rows)
})

test('a stream waits for the second of two replicas until it is back', async () => {
  const { cluster, rows } = await startReplacingOneOfTwo()
  cluster.gossip.down.add('n2')
  expect(await streamTo(cluster, ['n3'], 30_000)).toBe(false)
  cluster.gossip.down.clear()
  expect(await streamTo(cluster, ['n3'])).toBe(true)
  await expectRows(cluster, 'n3', rows)
})

test('the removal of one of two replicas does not wait for it', async () => {
  const cluster = await startWithRowServices({ dc1: 3 }, { dc1: 2 })
  const rows = createRows(30, 100, WRITTEN_AT, cluster.keyspace)
  await storeRows(cluster, DC1, rows)
  cluster.gossip.down.add('n3')
  changeRing(cluster, { kind: 'remove', hostIds: [hostIdFor('n3')], loseData: true })
  expect(await streamTo(cluster, listStreamingTargets(cluster))).toBe(true)
  for (const name of PAIR) await expectRows(cluster, name, rows)
})
