/** Tests batches whose rows have the same replicas until a node joins and takes over some of them. */
import { expect, test } from '@jest/globals'
import { assertDefined, at } from '../../../../src/base/assert.ts'
import { getReplicaPlan } from '../../../../src/cluster/plan/replica-plan.ts'
import { decodeRowLocation } from '../../../../src/features/kv/core/row.ts'
import { applyChanges, createJoiningNode, hostIdFor } from '../../../cluster/fixture.ts'
import { LOCAL_ROUND_TRIP_MS } from './data-cluster/conditions.ts'
import type { DataCluster } from './data-cluster/data-cluster.ts'
import { startDatacenters } from './data-cluster/layouts.ts'

const KEYS = Array.from({ length: 100 }, (_, i) => `row ${i}`)
const TIMEOUT_MS = 2000

/**
 * Prepares the join of n14, which never responds. A level of ALL can then be met only for rows that
 * do not move.
 */
async function prepareJoin() {
  const cluster = await startDatacenters([3])
  const { records, ring: current } = cluster
  const who = createJoiningNode('n14', 8, current.record.features)
  const joining = applyChanges(current, [{ kind: 'join', who }])
  const isMoving = (key: string): boolean => {
    const location = assertDefined(decodeRowLocation(cluster.getStorageKey(key)), 'a location')
    return getReplicaPlan(joining.record, location)?.writes.length === 2
  }
  const startJoin = (informed = cluster.names): void => {
    for (const name of informed) cluster.getNode(name).membership.records = [...records, joining]
  }
  cluster.network.refuses = (_, to) => to === 'n14'
  // The first row stays in place, so that a check of only that row misses the join.
  const keys = [...KEYS.filter((key) => !isMoving(key)), ...KEYS.filter(isMoving)]
  expect(new Set(keys.map(isMoving))).toEqual(new Set([false, true]))
  return { cluster, keys, isMoving, startJoin, epoch: joining.record.epoch }
}

function write(cluster: DataCluster, key: string, level: 'QUORUM' | 'ALL') {
  return cluster.clients.start({ key, value: key, level }, TIMEOUT_MS)
}

/** Before the batch, and on the way to the replicas and back, in its query and in its write. */
const JOIN_TIMES = [0, 0.25, 0.75, 1.25, 1.75].map((trips) => trips * LOCAL_ROUND_TRIP_MS)

test.each(JOIN_TIMES)(
  'if a join starts %d ms into a batch of writes, exactly its moving rows need the new replica',
  async (joinAt) => {
    const { cluster, keys, isMoving, startJoin } = await prepareJoin()
    cluster.time.after(joinAt, startJoin)
    const writes = keys.map((key) => write(cluster, key, 'ALL'))
    const outcomes = []
    for (const each of writes) outcomes.push((await cluster.run(each)).outcome)
    expect(outcomes).toEqual(keys.map((key) => (isMoving(key) ? 'refused' : 'written')))
  },
)

test.each(JOIN_TIMES)(
  'if a join starts %d ms into a batch of writes, its rows keep sharing their requests',
  async (joinAt) => {
    const { cluster, keys, isMoving, startJoin } = await prepareJoin()
    cluster.time.after(joinAt, startJoin)
    for (const each of keys.map((key) => write(cluster, key, 'QUORUM')))
      expect(await cluster.run(each)).toMatchObject({ outcome: 'written' })
    await cluster.advance(TIMEOUT_MS)
    expect(cluster.network.calls.length).toBeLessThanOrEqual(30)
    for (const key of keys) expect(cluster.listHinted(key)).toEqual(isMoving(key) ? ['n14'] : [])
  },
)

test('replicas that know of a join acknowledge no moving row of a batch from a coordinator that does not', async () => {
  const { cluster, keys, isMoving, startJoin } = await prepareJoin()
  cluster.time.after(1.25 * LOCAL_ROUND_TRIP_MS, () => startJoin(['n12', 'n13']))
  const writes = keys.map((key) => write(cluster, key, 'QUORUM'))
  const outcomes = new Set<unknown>()
  for (const [index, each] of writes.entries()) {
    const { outcome } = await cluster.run(each)
    if (isMoving(at(keys, index))) outcomes.add(outcome)
  }
  expect([...outcomes]).toEqual(['timeout'])
})

test('a row that was sent before a join split its batch is not reported as unchanged', async () => {
  const { cluster, keys, isMoving, startJoin } = await prepareJoin()
  cluster.markDown('n14')
  cluster.time.after(1.25 * LOCAL_ROUND_TRIP_MS, startJoin)
  const writes = keys.map((key) => write(cluster, key, 'ALL'))
  await cluster.advance(TIMEOUT_MS)
  for (const [index, key] of keys.entries()) {
    if (!isMoving(key)) continue
    expect(await cluster.listHolders(key)).toContain('n11')
    // Without the timestamp, a retry would be a new write, and could undo a later one.
    expect(await writes[index]).toMatchObject({
      outcome: { kind: 'failed', trouble: 'refused' },
      stamp: expect.objectContaining({ hostId: hostIdFor('n11') }),
    })
  }
})

test('exactly those reads of a batch whose rows a join moves are repeated under the new record', async () => {
  const { cluster, keys, isMoving, startJoin, epoch } = await prepareJoin()
  cluster.time.after(0.75 * LOCAL_ROUND_TRIP_MS, startJoin)
  const reads = keys.map((key) => cluster.clients.start({ key }, TIMEOUT_MS))
  await cluster.advance(TIMEOUT_MS)
  expect(await Promise.all(reads)).toMatchObject(
    keys.map((key) => ({ outcome: { kind: 'row', epoch: isMoving(key) ? epoch : epoch - 1 } })),
  )
})
