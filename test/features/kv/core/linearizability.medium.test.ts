/** Checks that a write which is sent again keeps a row at QUORUM linearizable. */
import { expect, test } from '@jest/globals'
import { bootstrapRing, withKeyspace } from '../../../cluster/fixture.ts'
import { NO_LOSS, RandomConditions } from './data-cluster/conditions.ts'
import { DataCluster } from './data-cluster/data-cluster.ts'
import { START_TIME } from './data-cluster/gossip.ts'
import { findViolation, raiseWriteBarrier } from './random-history.ts'

const threeNodes = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)
const fiveNodes = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5'), 3)

test('retrying a write with its original timestamp does not undo a later write', async () => {
  const cluster = new DataCluster(fiveNodes, new RandomConditions(1, NO_LOSS))
  const first = await cluster.clients.run({ value: 'first' })
  await cluster.advance(90_000)
  await cluster.clients.run({ value: 'second' })
  cluster.clients.retry(first)
  await cluster.clients.runUntilIdle()
  expect(first.outcome?.kind).toBe('written')
  expect((await cluster.clients.run()).valueRead).toBe('second')
})

test.each(['batch', 'import', 'client retry'] as const)(
  'a write that an unreachable replica has stored does not return after a later write: %s',
  async (resentBy) => {
    const cluster = new DataCluster(
      threeNodes,
      new RandomConditions(1, { ...NO_LOSS, maxEngineDelay: 0 }),
    )
    cluster.network.getDelay = () => 1
    cluster.gossip.clockOffsets.set('n1', -70_000)
    await cluster.clients.run({ value: 'old', via: 'n1', level: 'ALL' })
    const first = cluster.clients.submit({ value: 'A', via: 'n1', isBulk: resentBy === 'import' })
    // Repair raises the barrier between the timestamp query and the write. Only n2 stores that.
    await cluster.advance(1.5)
    for (const name of ['n1', 'n3']) raiseWriteBarrier(cluster.getNode(name), START_TIME - 60_000)
    await cluster.advance(1)
    const isCut = (a: string, b: string): boolean => [a, b].sort().join() === 'n1,n2'
    cluster.gossip.isDown = isCut
    cluster.network.drops = isCut
    cluster.tick()
    cluster.gossip.clockOffsets.set('n1', 1000)
    if (resentBy === 'client retry') {
      cluster.network.drops = () => true
      await cluster.clients.runUntilIdle()
      cluster.network.drops = isCut
      cluster.clients.retry(first)
    }
    // Once n1 has learned of the barrier, its next messages are overtaken by three operations.
    await cluster.advance(resentBy === 'client retry' ? 3.5 : 2.5)
    cluster.network.getDelay = (from) => (from === 'n1' ? 60 : 1)
    const overtaking = []
    for (const value of [undefined, 'B', undefined]) {
      overtaking.push(cluster.clients.submit({ value, via: 'n2' }))
      await cluster.advance(15)
    }
    await cluster.clients.runUntilIdle()
    const last = await cluster.clients.run({ via: 'n2' })
    expect(findViolation(cluster.clients.operations)).toBeUndefined()
    expect([...overtaking, last].map(({ valueRead }) => valueRead)).toEqual([
      'A',
      undefined,
      'B',
      'B',
    ])
  },
)
