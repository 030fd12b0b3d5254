/**
 * Tests what a node must persist before it sends anything, and how it handles disk and clock
 * failures.
 */
import { describe, expect, test } from '@jest/globals'
import { GOSSIP_STORAGE_KEYS } from '../../../src/gossip/table/persisted-state.ts'
import { World } from '../../../simulations/engine/world.ts'
import {
  formCluster,
  findMemberView,
  nth,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from './cluster-helpers.ts'

test('nothing is sent before the generation is stored (seeds 1 to 5)', () => {
  for (const seed of [1, 2, 3, 4, 5]) {
    const world = new World({ seed })
    const prematureSenders: string[] = []
    world.network.onSent = ({ from }) => {
      if (!from.disk.has(GOSSIP_STORAGE_KEYS.generation)) prematureSenders.push(from.name)
    }
    world.boot(4)
    world.run(3000)
    expect(prematureSenders).toEqual([])
    expect(hasGossipConverged(world)).toBe(true)
  }
})

test('a node whose disk hangs at startup sends nothing (seed 6)', () => {
  const { world, hosts } = formCluster(3, { seed: 6 })
  const stuck = world.add('stuck')
  stuck.diskMode = 'hangs'
  world.start(stuck, [nth(hosts, 0).address])
  world.run(10_000)
  expect(stuck.packetsSent).toBe(0)
  expect(getGossipView(world, stuck).started).toBe(false)
  expect(hasGossipConverged(world, hosts)).toBe(true)
})

test('a node that cannot persist its generation sends nothing and emits store.failed (seed 7)', () => {
  const { world, hosts } = formCluster(3, { seed: 7 })
  const full = world.add('full')
  full.diskMode = 'fails'
  world.start(full, [nth(hosts, 0).address])
  world.run(10_000)
  expect(full.packetsSent).toBe(0)
  expect(findEvents(world, 'store.failed').map(({ event }) => event.key)).toContain(
    GOSSIP_STORAGE_KEYS.generation,
  )
  full.diskMode = 'works'
  world.run(5000)
  expect(full.packetsSent).toBe(0)
  expect(hasGossipConverged(world, hosts)).toBe(true)
})

test('a disk failure after startup is reported and does not stop the node (seed 8)', () => {
  const { world, hosts } = formCluster(3, { seed: 8 })
  const host = nth(hosts, 0)
  host.diskMode = 'fails'
  world.start(world.add('late'), [nth(hosts, 1).address])
  world.run(5000)
  expect(findEvents(world, 'store.failed').map(({ by }) => by)).toEqual([host.name])
  expect(hasGossipConverged(world)).toBe(true)
})

test('failed member writes are retried after the disk recovers (seed 14)', () => {
  const { world, hosts } = formCluster(3, { seed: 14 })
  const host = nth(hosts, 0)
  const late = world.add('late')
  host.diskMode = 'fails'
  world.start(late, [nth(hosts, 1).address])
  world.run(5000)
  expect(host.disk.has(GOSSIP_STORAGE_KEYS.member(late.hostId))).toBe(false)
  host.diskMode = 'works'
  world.run(10_000)
  expect(host.disk.has(GOSSIP_STORAGE_KEYS.member(late.hostId))).toBe(true)
})

describe.each([
  { offsetMs: -86_400_000, seed: 9 },
  { offsetMs: -3_600_000, seed: 10 },
  { offsetMs: -1_700_000_000_000, seed: 11 },
])('a clock set back by $offsetMs ms over a restart (seed $seed)', ({ offsetMs, seed }) => {
  const { world, hosts } = formCluster(4, { seed })
  const host = nth(hosts, 2)
  const before = findMemberView(world, host, host.hostId)?.generation ?? 0
  world.crash(host)
  host.wallClockOffset = offsetMs
  world.start(host)
  const elapsedMs = world.until(() => hasGossipConverged(world), 3000)

  test('still yields a higher generation, and the node rejoins', () => {
    expect(elapsedMs).toBeDefined()
    expect(findMemberView(world, nth(hosts, 0), host.hostId)?.generation).toBe(before + 1)
  })
})

test('a node whose clock is a month ahead can join, but one ten years ahead is rejected (seed 12)', () => {
  const { world, hosts } = formCluster(3, { seed: 12 })
  const month = world.add('month')
  month.wallClockOffset = 30 * 86_400_000
  world.start(month, [nth(hosts, 0).address])
  expect(world.until(() => hasGossipConverged(world), 3000)).toBeDefined()
  const decade = world.add('decade')
  decade.wallClockOffset = 3650 * 86_400_000
  world.start(decade, [nth(hosts, 0).address])
  world.run(5000)
  expect(findMemberView(world, nth(hosts, 0), decade.hostId)).toBeUndefined()
  expect(getGossipView(world, nth(hosts, 0)).counters['junk.generation']).toBeGreaterThan(0)
})

test('repeated crashes during the startup writes cause no identity conflict (seed 13)', () => {
  const { world, hosts } = formCluster(4, { seed: 13 })
  const host = nth(hosts, 3)
  for (let round = 0; round < 10; round++) {
    world.crash(host)
    world.start(host)
    world.run(0.1 * round)
  }
  expect(world.until(() => hasGossipConverged(world), 3000)).toBeDefined()
  expect(findEvents(world, 'identity.conflict')).toEqual([])
})
