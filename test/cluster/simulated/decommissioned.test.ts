/**
 * Tests what a decommissioned node learns and reports, including after a restart with its old data.
 */
import { expect, test } from '@jest/globals'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import {
  bootstrapCluster,
  healPartition,
  submitChange,
  partitionHosts,
  getRingRecord,
  getRingView,
  waitForRingRecord,
} from './ring-helpers.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'

test('a restarted decommissioned node reports that it left the ring and how to rejoin', () => {
  const { world, hosts } = bootstrapCluster(4, { seed: 1 })
  const n1 = nth(hosts, 0)
  const n4 = nth(hosts, 3)
  submitChange(world, n1, { kind: 'leave', hostId: n4.hostId, force: false })
  waitForRingRecord(world, hosts, ({ members }) => members.length === 3)
  world.run(2000)
  expect(findEvents(world, 'ring.refused')).toEqual([])
  world.crash(n4)
  world.start(n4, world.seedsOf(n4))
  world.run(60_000)
  const reason = expect.stringMatching(/left the ring at epoch \d+/)
  const steps = [{ do: 'stop', node: 'n4' }, { do: 'join' }]
  const events = findEvents(world, 'ring.refused').map(({ by, event }) => ({ by, event }))
  expect(events).toEqual([
    { by: 'n4', event: { kind: 'ring.refused', wish: 'join', reason, steps } },
  ])
  // The order of the advised seeds follows the host IDs, and does not matter.
  const seeds = expect.arrayContaining(world.seedsOf(n4))
  for (const host of [n1, n4]) {
    const node = assertDefined(host.node, host.name)
    const { nodes } = node.status(world.now)
    expect(nodes.find(({ name }) => name === 'n4')?.state).toBe('left')
    const findings = diagnose(node.view(world.now), getRingView(host), 0)
    expect(findings).toContainEqual(
      expect.objectContaining({
        code: 'node.banned',
        steps: [
          { do: 'stop', node: 'n4' },
          {
            do: 'join',
            seeds,
            more: ['--bind', '0.0.0.0:7946', '--cluster', 'world'],
          },
        ],
      }),
    )
  }
  expect(getRingRecord(n1).members).toHaveLength(3)
})

test('a leaving node emits ring.decommissioned even if it learns of its removal together with a later change', () => {
  const { world, hosts } = bootstrapCluster(7, { seed: 4 })
  world.run(5000)
  const lockVoters = getRingRecord(nth(hosts, 0)).locks?.voters ?? []
  const leavingNode = assertDefined(
    hosts.find(({ hostId }) => !lockVoters.includes(hostId)),
    'a node that is no lock voter',
  )
  const others = hosts.filter((host) => host !== leavingNode)
  submitChange(world, nth(others, 0), { kind: 'leave', hostId: leavingNode.hostId, force: false })
  // The partition is too short for the node to be marked down.
  partitionHosts(world, [leavingNode])
  waitForRingRecord(world, others, ({ members }) => members.length === 6)
  submitChange(world, nth(others, 0), { kind: 'configure', name: 'app.colour', value: 'red' })
  waitForRingRecord(world, others, ({ config }) => config.length === 1)
  healPartition(world)
  world.run(60_000)
  expect(findEvents(world, 'ring.decommissioned').map(({ by }) => by)).toEqual([leavingNode.name])
})
