/**
 * Tests removal of a ring member that gossip does not know, because it has not returned since a
 * full restart a few seconds ago.
 */
import { expect, test } from '@jest/globals'
import { nth, getGossipView } from '../../gossip/simulated/cluster-helpers.ts'
import {
  bootstrapCluster,
  submitChange,
  listRingMembers,
  getRingRecord,
  waitForRingRecord,
} from './ring-helpers.ts'

test('a member that never returned after a full restart can be removed by host ID', () => {
  const { world, hosts } = bootstrapCluster(4, { seed: 1 })
  world.run(3000)
  const missing = nth(hosts, 3)
  const remainingHosts = hosts.slice(0, 3)
  for (const host of hosts) world.crash(host)
  for (const host of remainingHosts) world.start(host, world.seedsOf(host))
  world.run(10_000)
  const listGoneStates = (): (string | null | undefined)[] =>
    remainingHosts.map((host) => {
      const { members } = getGossipView(world, host)
      return members.find(({ hostId }) => hostId === missing.hostId)?.gone
    })
  expect(listGoneStates()).toEqual([undefined, undefined, undefined])
  submitChange(world, nth(remainingHosts, 0), {
    kind: 'remove',
    hostIds: [missing.hostId],
    loseData: false,
  })
  waitForRingRecord(world, remainingHosts, ({ members }) => members.length === 3)
  expect(listRingMembers(getRingRecord(nth(remainingHosts, 0)))).toEqual(['n1', 'n2', 'n3'])
  world.run(5000)
  expect(listGoneStates()).toEqual(['removed', 'removed', 'removed'])
})
