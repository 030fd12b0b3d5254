/**
 * Tests suspicion in a simulated cluster: refutation, and how confirmations shorten the timeout.
 */
import { describe, expect, test } from '@jest/globals'
import { computeInstanceId, type InstanceId } from '../../src/gossip/identity.js'
import type { VirtualHost } from '../../simulations/host.js'
import type { World } from '../../simulations/world.js'
import { seeds } from '../soak.js'
import { encodeCraftedMessage } from './crafted-messages.js'
import {
  listDistinctDigests,
  formCluster,
  findMemberView,
  nth,
  listObservedStates,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from './cluster-helpers.js'

describe.each(seeds(1, 2, 3))('a member that pauses for 1.8 s (seed %i)', (seed) => {
  const { world, hosts } = formCluster(12, { seed })
  const paused = nth(hosts, 4)
  const since = world.now
  world.stall(paused, 1800)
  world.run(1810)
  const own = findMemberView(world, paused, paused.hostId)
  world.run(4000)

  test('is suspected by several nodes', () => {
    const suspicions = findEvents(world, 'member.suspect', since)
    expect(suspicions.length).toBeGreaterThan(1)
    expect(new Set(suspicions.map(({ event }) => event.member.name))).toEqual(new Set(['n5']))
  })

  test('refutes the suspicion immediately after resuming', () => {
    expect(own?.incarnation).toBe(1)
    const refuted = findEvents(world, 'member.refuted', since)
    expect(refuted.map(({ event }) => [event.member.name, event.incarnation])).toEqual(
      refuted.map(() => ['n5', 1]),
    )
    expect(refuted).toHaveLength(findEvents(world, 'member.suspect', since).length)
  })

  test('is never marked down, and views converge again', () => {
    expect(findEvents(world, 'member.down', since)).toEqual([])
    expect(listObservedStates(world, hosts, paused)).toEqual(Array.from({ length: 11 }, () => 'up'))
    expect(listDistinctDigests(world)).toHaveLength(1)
  })
})

test('a node whose outgoing packets are lost learns of its suspicion from incoming pings (seed 4)', () => {
  const { world, hosts } = formCluster(8, { seed: 4 })
  const mute = nth(hosts, 3)
  world.network.passes = (from) => from !== mute
  world.run(1500)
  expect(findMemberView(world, mute, mute.hostId)?.incarnation).toBeGreaterThan(0)
  world.network.passes = () => true
  world.run(3000)
  expect(findEvents(world, 'member.down')).toEqual([])
  expect(hasGossipConverged(world)).toBe(true)
})

/** Effectively disables probing, so that only injected messages cause suspicions. */
const NO_PROBING = { probePeriod: 60_000, edges: 0, healthMax: 0 }

/**
 * Forms six nodes and crashes the third. The returned function delivers a suspicion of it,
 * confirmed by the given hosts, to the first node.
 */
function createWithCrashedNode(seed: number): {
  world: World
  hosts: readonly VirtualHost[]
  accuse: (by: readonly VirtualHost[]) => void
} {
  const { world, hosts } = formCluster(6, { seed, settings: NO_PROBING })
  const [observer, victim] = [nth(hosts, 0), nth(hosts, 2)]
  const about = getInstanceId(world, observer, victim)
  world.crash(victim)
  const accuse = (by: readonly VirtualHost[]): void => {
    const accusers = by.map((host) => ({ by: getInstanceId(world, observer, host), phi: 8 }))
    const sender = nth(by, 0)
    const claim = {
      kind: 'member-update',
      about,
      state: 'suspect',
      incarnation: 0,
      accusers,
    } as const
    const bytes = encodeCraftedMessage({
      sender: getInstanceId(world, observer, sender),
      rumors: [claim],
    })
    world.inject(observer.address, sender.address, bytes)
  }
  return { world, hosts, accuse }
}

function getInstanceId(world: World, by: VirtualHost, of: VirtualHost): InstanceId {
  return computeInstanceId(of.hostId, findMemberView(world, by, of.hostId)?.generation ?? 0)
}

test.each([
  [1, 8400, 15],
  [2, 3983, 6],
  [3, 1400, 7],
])(
  'a suspicion held by %i of six nodes lasts %i ms, however often it is repeated (seed %i)',
  (count, span, seed) => {
    const { world, hosts, accuse } = createWithCrashedNode(seed)
    const since = world.now
    const accusers = hosts.slice(3, 3 + count)
    accuse(accusers)
    for (let again = 100; again < 20_000; again += 100) world.after(again, () => accuse(accusers))
    world.run(span + 1000)
    const first = nth(findEvents(world, 'member.down', since), 0)
    expect(first.at - since).toBeGreaterThan(span - 5)
    expect(first.at - since).toBeLessThan(span + 5)
  },
)

test('later confirmations shorten a running suspicion (seed 8)', () => {
  const { world, hosts, accuse } = createWithCrashedNode(8)
  const since = world.now
  accuse(hosts.slice(3, 4))
  world.after(1000, () => accuse(hosts.slice(4, 5)))
  world.after(2000, () => accuse(hosts.slice(5, 6)))
  world.run(3000)
  const downs = findEvents(world, 'member.down', since)
  expect(nth(downs, 0).at - since).toBeLessThan(2500)
  expect(nth(downs, 0).event.by.map(({ name }) => name)).toEqual(['n4', 'n5', 'n6'])
})

test('false suspect and down rumors about a live member are refuted in time (seed 9)', () => {
  const { world, hosts } = formCluster(6, { seed: 9, settings: NO_PROBING })
  const [observer, victim, liar] = [nth(hosts, 0), nth(hosts, 2), nth(hosts, 3)]
  const about = getInstanceId(world, observer, victim)
  const accusers = [{ by: getInstanceId(world, observer, liar), phi: 20 }]
  for (const state of ['suspect', 'down'] as const) {
    const incarnation = findMemberView(world, observer, victim.hostId)?.incarnation ?? 0
    const claim = { kind: 'member-update', about, state, incarnation, accusers } as const
    const bytes = encodeCraftedMessage({
      sender: getInstanceId(world, observer, liar),
      rumors: [claim],
    })
    world.inject(observer.address, liar.address, bytes)
    world.run(2000)
  }
  world.run(10_000)
  expect(findEvents(world, 'member.down')).toEqual([])
  expect(getGossipView(world, victim).counters['refutations']).toBeGreaterThanOrEqual(1)
  expect(hasGossipConverged(world)).toBe(true)
})
