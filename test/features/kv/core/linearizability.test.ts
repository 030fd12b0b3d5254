/**
 * Checks that a row at QUORUM is a linearizable multi-writer register, under clock skew, write
 * barriers, broken links and restarts of coordinators and replicas.
 */
import { expect, test } from '@jest/globals'
import { MAX_FEATURE_LEVEL } from '../../../../src/cluster/record/features.js'
import { bootstrapRing, withKeyspace } from '../../../cluster/fixture.js'
import { sample } from '../../../harness/soak.js'
import { atLevel, fiveNodes, testRandomHistories } from './linearizability-tests.js'
import { LossyCluster, START_TIME } from './lossy-cluster.js'
import { findViolation } from './random-history.js'

const RUNS = sample(300, 8)
const NO_LOSS = { lossOneIn: 2 ** 30 }

const threeNodes = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)

testRandomHistories(RUNS)

test.each([3, 4, MAX_FEATURE_LEVEL])(
  'retrying a write with its original timestamp does not undo a later write at feature level %i',
  async (features) => {
    const cluster = new LossyCluster(1, atLevel(fiveNodes, features), NO_LOSS)
    const first = await cluster.run({ value: 'first' })
    await cluster.advance(90_000)
    await cluster.run({ value: 'second' })
    cluster.retry(first)
    await cluster.runUntilIdle()
    expect(first.outcome?.kind).toBe('written')
    expect((await cluster.run()).valueRead).toBe('second')
  },
)

test.each(['batch', 'import', 'client retry'] as const)(
  'a write that an unreachable replica has stored does not return after a later write: %s',
  async (resentBy) => {
    const cluster = new LossyCluster(1, atLevel(threeNodes), { ...NO_LOSS, maxEngineDelay: 0 })
    cluster.getDelay = () => 1
    cluster.clockOffsets.set('n1', -70_000)
    await cluster.run({ value: 'old', via: 'n1', level: 'ALL' })
    const first = cluster.submit({ value: 'A', via: 'n1', isBulk: resentBy === 'import' })
    // Repair raises the barrier between the timestamp query and the write. Only n2 stores that.
    await cluster.advance(1.5)
    for (const name of ['n1', 'n3']) cluster.raiseWriteBarrier(name, START_TIME - 60_000)
    await cluster.advance(1)
    const isCut = (a: string, b: string): boolean => [a, b].sort().join() === 'n1,n2'
    cluster.isDown = isCut
    cluster.getDelay = (from, to) => (isCut(from, to) ? Infinity : 1)
    cluster.tick()
    cluster.clockOffsets.set('n1', 1000)
    if (resentBy === 'client retry') {
      const { getDelay } = cluster
      cluster.getDelay = () => Infinity
      await cluster.runUntilIdle()
      cluster.getDelay = getDelay
      cluster.retry(first)
    }
    // Once n1 has learned of the barrier, its next messages are overtaken by three operations.
    await cluster.advance(resentBy === 'client retry' ? 3.5 : 2.5)
    cluster.getDelay = (from, to) => (isCut(from, to) ? Infinity : from === 'n1' ? 60 : 1)
    const overtaking = []
    for (const value of [undefined, 'B', undefined]) {
      overtaking.push(cluster.submit({ value, via: 'n2' }))
      await cluster.advance(15)
    }
    await cluster.runUntilIdle()
    const last = await cluster.run({ via: 'n2' })
    expect(findViolation(cluster.operations)).toBeUndefined()
    expect([...overtaking, last].map(({ valueRead }) => valueRead)).toEqual([
      'A',
      undefined,
      'B',
      'B',
    ])
  },
)
