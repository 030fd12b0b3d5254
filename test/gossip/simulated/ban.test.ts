/** Tests bans: a removed or replaced host ID can never rejoin, and is notified if it tries. */
import { describe, expect, test } from '@jest/globals'
import { seeds } from '../../harness/soak.ts'
import {
  formCluster,
  listHostNames,
  nth,
  getObservedState,
  listObservedStates,
  findEvents,
  hasGossipConverged,
} from './cluster-helpers.ts'

/** Crashes one of six nodes, and has another node announce it as removed or left. */
function crashAndBan(seed: number, as: 'removed' | 'left') {
  const { world, hosts } = formCluster(6, { seed })
  const victim = nth(hosts, 4)
  world.crash(victim)
  world.run(8000)
  world.sendCommand(nth(hosts, 0), { kind: 'ban', hostId: victim.hostId, as })
  world.run(3000)
  return { world, hosts, victim, observedStates: listObservedStates(world, world.live, victim) }
}

describe.each(seeds(1, 2))('a dead member that is removed (seed %i)', (seed) => {
  const { world, hosts, victim, observedStates } = crashAndBan(seed, 'removed')
  const notified = findEvents(world, 'member.removed').map(({ by }) => by)
  const lateJoiner = world.add('late')
  world.start(lateJoiner, [nth(hosts, 1).address])
  world.run(3000)
  const stateAtLateJoiner = getObservedState(world, lateJoiner, victim)
  const since = world.now
  world.start(victim)
  world.run(5000)

  test('is marked removed by every node, with one event each', () => {
    expect(observedStates).toEqual(world.hosts.slice(0, 5).map(() => 'removed'))
    expect([...notified].sort()).toEqual(listHostNames(hosts.filter((host) => host !== victim)))
  })

  test('is known as removed to a node that joins later', () => {
    expect(stateAtLateJoiner).toBe('removed')
  })

  test('learns of the ban when it restarts, and stops', () => {
    const banned = findEvents(world, 'self.banned', since)
    expect(banned.map(({ by, event }) => [by, event.as])).toEqual([[victim.name, 'removed']])
    expect(victim.node).toBeUndefined()
  })

  test('is never up again', () => {
    const ups = findEvents(world, 'member.up', since).filter(({ by }) => by !== victim.name)
    expect(ups).toEqual([])
    expect(listObservedStates(world, world.live, victim)).toEqual(world.live.map(() => 'removed'))
    expect(hasGossipConverged(world)).toBe(true)
  })
})

test('a member banned while it lives stops at once (seed 3)', () => {
  const { world, hosts } = formCluster(5, { seed: 3 })
  const victim = nth(hosts, 2)
  world.sendCommand(nth(hosts, 0), { kind: 'ban', hostId: victim.hostId, as: 'replaced' })
  world.run(1500)
  expect(findEvents(world, 'self.banned').map(({ event }) => event.as)).toEqual(['replaced'])
  expect(listObservedStates(world, world.live, victim)).toEqual([
    'replaced',
    'replaced',
    'replaced',
    'replaced',
  ])
})

test('a ban survives a full cluster restart, and the banned node cannot rejoin (seed 4)', () => {
  const { world, hosts } = formCluster(4, { seed: 4 })
  const victim = nth(hosts, 3)
  world.crash(victim)
  world.run(8000)
  world.sendCommand(nth(hosts, 0), { kind: 'ban', hostId: victim.hostId, as: 'removed' })
  world.run(3000)
  for (const host of world.live) world.crash(host)
  world.run(1000)
  for (const host of hosts) world.start(host)
  world.run(15_000)
  expect(findEvents(world, 'self.banned').map(({ by }) => by)).toEqual([victim.name])
  expect(listObservedStates(world, world.live, victim)).toEqual(['removed', 'removed', 'removed'])
  expect(hasGossipConverged(world)).toBe(true)
})

test('banning an unknown host or the local node is rejected with a reason (seed 5)', () => {
  const { world, hosts } = formCluster(2, { seed: 5 })
  const self = nth(hosts, 0)
  const unknown = '00000000-0000-0000-0000-000000000001'
  world.sendCommand(self, { kind: 'ban', hostId: unknown, as: 'removed' })
  world.sendCommand(self, { kind: 'ban', hostId: self.hostId, as: 'removed' })
  const reasons = findEvents(world, 'command.refused').map(({ event }) => event.reason)
  expect(reasons).toEqual(['unknown host ID', 'a node cannot ban itself'])
  world.run(3000)
  expect(hasGossipConverged(world)).toBe(true)
})

test('banning an already removed member is rejected, and it stays removed (seed 6)', () => {
  const { world, hosts } = formCluster(3, { seed: 6 })
  const victim = nth(hosts, 2)
  const other = nth(hosts, 1)
  world.crash(victim)
  const ban = (as: 'removed' | 'replaced') =>
    world.sendCommand(other, { kind: 'ban', hostId: victim.hostId, as })
  ban('removed')
  ban('replaced')
  ban('removed')
  const reasons = findEvents(world, 'command.refused').map(({ event }) => event.reason)
  expect(reasons).toEqual(['it is already removed', 'it is already removed'])
  expect(getObservedState(world, other, victim)).toBe('removed')
})

describe.each(seeds(7, 8))('a dead member that is forgotten (seed %i)', (seed) => {
  const { world, hosts, victim, observedStates } = crashAndBan(seed, 'left')
  const since = world.now
  world.start(victim, [nth(hosts, 1).address])
  world.run(5000)

  test('is marked left by every node, and can rejoin', () => {
    expect(observedStates).toEqual(world.hosts.slice(0, 5).map(() => 'left'))
    expect(findEvents(world, 'self.banned', since)).toEqual([])
    expect(listObservedStates(world, world.live, victim)).toEqual(
      world.hosts.slice(0, 5).map(() => 'up'),
    )
    expect(hasGossipConverged(world)).toBe(true)
  })
})

test('removed hosts do not count toward maxMembers, and new nodes still converge (seed 9)', () => {
  const { world, hosts } = formCluster(3, { seed: 9, settings: { maxMembers: 4 } })
  for (const name of ['a', 'b', 'c', 'd', 'e', 'f']) {
    const host = world.add(name)
    world.start(host, [nth(hosts, 0).address])
    expect(world.until(() => hasGossipConverged(world), 5000)).toBeDefined()
    world.crash(host)
    world.sendCommand(nth(hosts, 0), { kind: 'ban', hostId: host.hostId, as: 'removed' })
    world.run(3000)
  }
  expect(hasGossipConverged(world)).toBe(true)
})
