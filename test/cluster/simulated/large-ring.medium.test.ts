/**
 * Tests changes in a ring so large that only a committee votes: 52 nodes, or 100 in the soak run.
 * bench/large-rings/join.ts measures larger rings.
 */
import { expect, test } from '@jest/globals'
import { createWorldWithRing } from '../../../simulations/engine/preloaded-ring.ts'
import { sample } from '../../harness/soak.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import { getRingRecord, waitForRingRecord, listRecordedReasons } from './ring-helpers.ts'

const nodes = sample(100, 52)

test('a join into a large ring completes within 8 s, in three records', () => {
  const world = createWorldWithRing({ nodes })
  world.run(5000)
  world.start(world.add('late', { rack: 'rack1' }), world.seedsOf(nth(world.hosts, nodes - 1)))
  const elapsedMs = waitForRingRecord(
    world,
    world.hosts,
    ({ members }) => members.length === nodes + 1,
  )
  expect(elapsedMs).toBeLessThan(8000)
  expect(listRecordedReasons(world)).toMatchObject([
    { code: 'join.started', node: 'late', tokens: 16 },
    { code: 'move.reading-new', nodes: ['late'] },
    { code: 'move.completed', nodes: ['late'] },
  ])
})

test('a dead committee member is replaced even if no other change is pending', () => {
  const world = createWorldWithRing({ nodes })
  world.run(5000)
  const { committee } = getRingRecord(nth(world.hosts, 0))
  const committeeMember = nth(committee, 0)
  const [dead] = world.hosts.filter(({ hostId }) => hostId === committeeMember)
  if (dead !== undefined) world.crash(dead)
  waitForRingRecord(
    world,
    world.live,
    (record) => !record.committee.includes(committeeMember),
    40_000,
  )
  expect(listRecordedReasons(world)).toEqual([{ code: 'ring-voters.replaced', count: 1 }])
  expect(getRingRecord(nth(world.live, 0)).moves).toEqual([])
})

test('with autoReplace, nodes of one rack that crash together are removed in one change', () => {
  const config = [
    { name: 'autoReplace', value: 'true' },
    { name: 'autoReplaceAfter', value: '300' },
  ]
  const nodeCount = sample(nodes, 18)
  const world = createWorldWithRing({ nodes: nodeCount, tokens: 4, config })
  world.run(5000)
  // One node stays, because autoReplace does not remove a rack that the replicas need.
  const crashed = world.hosts.filter(({ rack }) => rack === 'rack0').slice(1, 11)
  for (const host of crashed) world.crash(host)
  world.run(290_000)
  const listRemovals = () =>
    listRecordedReasons(world).filter((reason) => reason.code === 'remove.started')
  expect(listRemovals()).toEqual([])
  waitForRingRecord(
    world,
    world.live,
    ({ members }) => members.length === nodeCount - crashed.length,
    60_000,
  )
  expect(listRemovals()).toHaveLength(1)
  const removed = getRingRecord(nth(world.live, 0)).banned.map(({ name }) => name)
  expect(removed.sort()).toEqual(crashed.map(({ name }) => name).sort())
})
