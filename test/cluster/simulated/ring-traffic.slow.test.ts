/** Bounds the ring messages per member in small and medium clusters, and in an isolated datacenter. */
import { expect, test } from '@jest/globals'
import { getRingVoters } from '../../../src/cluster/record/record.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { createWorldWithRing } from '../../../simulations/engine/preloaded-ring.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import { TrafficMeter } from '../../harness/traffic.ts'
import { getRingRecord } from './ring-helpers.ts'
import {
  BEFORE_DATACENTER_CHECK_MS,
  defineRingTrafficTests,
  isFetch,
  POLL_INTERVAL_MS,
} from './ring-traffic.ts'

/** Returns a datacenter of 100 running members. Two others, which have most voters, are down. */
function createIsolatedDatacenter(): { world: World; members: VirtualHost[]; voters: number } {
  const getDatacenter = (index: number): string => (index < 100 ? 'dc1' : `dc${2 + (index % 2)}`)
  const world = createWorldWithRing({ nodes: 112, tokens: 1, getDatacenter })
  world.run(POLL_INTERVAL_MS)
  const voters = getRingVoters(getRingRecord(nth(world.hosts, 0))).length
  for (const host of world.hosts.slice(100)) world.crash(host)
  return { world, members: world.hosts.slice(0, 100), voters }
}

defineRingTrafficTests(30, 100)

test('a member that restarts in an isolated datacenter serves it within seconds', () => {
  const { world, members, voters } = createIsolatedDatacenter()
  const restarted = nth(members, 99)
  world.crash(restarted)
  const meter = new TrafficMeter(world, ({ from, bytes }) => from === restarted && isFetch(bytes))
  world.start(restarted, world.seedsOf(restarted))
  const isServing = (): boolean => restarted.node?.canServeRows(restarted.hostId) === true
  expect(world.until(isServing, 5000, POLL_INTERVAL_MS)).toBeDefined()
  expect(restarted.node?.trusted).toBe(false)
  // One query for each member that is up, and one per round for each voter.
  expect(meter.max.messages).toBeLessThanOrEqual(members.length + 6 * voters)
})

test('the members of an isolated datacenter do not query each other while it is starting', () => {
  const { world, members, voters } = createIsolatedDatacenter()
  for (const host of members) world.crash(host)
  const meter = new TrafficMeter(world, ({ bytes }) => isFetch(bytes))
  for (const host of members) {
    world.start(host, world.seedsOf(host))
    world.run(BEFORE_DATACENTER_CHECK_MS / members.length)
  }
  expect(meter.max.connections).toBeLessThanOrEqual(voters)
  const isServing = (): boolean => members.every(({ node, hostId }) => node?.canServeRows(hostId))
  expect(world.until(isServing, 6000, POLL_INTERVAL_MS)).toBeDefined()
})
