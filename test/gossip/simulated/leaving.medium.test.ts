/**
 * Tests graceful leave and drain: peers learn of them at once, do not mistake them for failures,
 * and do not resurrect the node.
 */
import { describe, expect, test } from '@jest/globals'
import { computeInstanceId } from '../../../src/gossip/identity.ts'
import { seeds } from '../../harness/soak.ts'
import { encodeCraftedMessage } from './crafted-messages.ts'
import {
  formCluster,
  findMemberView,
  listHostNames,
  nth,
  getObservedState,
  listObservedStates,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from './cluster-helpers.ts'

describe.each([
  { count: 2, seed: 1 },
  { count: 3, seed: 2 },
  { count: 5, seed: 3 },
  { count: 30, seed: 4 },
])('one of $count leaves (seed $seed)', ({ count, seed }) => {
  const { world, hosts } = formCluster(count, { seed })
  const leavingNode = nth(hosts, count - 1)
  const since = world.now
  world.sendCommand(leavingNode, { kind: 'leave' })
  world.run(10)
  const immediateEvents = findEvents(world, 'member.left', since)
  world.run(12_000)

  test('every peer is notified directly within 10 ms', () => {
    expect(immediateEvents.map(({ by }) => by).sort()).toEqual(listHostNames(world.live))
  })

  test('the node emits self.left and stops', () => {
    expect(findEvents(world, 'self.left', since).map(({ event }) => event.drained)).toEqual([false])
    expect(leavingNode.node).toBeUndefined()
  })

  test('peers mark the node left, without suspecting it or marking it down', () => {
    expect(findEvents(world, 'member.suspect', since)).toEqual([])
    expect(findEvents(world, 'member.down', since)).toEqual([])
    expect(findEvents(world, 'cut.detected', since)).toEqual([])
    expect(new Set(listObservedStates(world, world.live, leavingNode))).toEqual(new Set(['left']))
  })
})

test('all peers learn of a leave although three in ten packets are lost (seed 5)', () => {
  const { world, hosts } = formCluster(12, { seed: 5 })
  const { link } = world.network.links
  world.network.links.link = { ...link, loss: 0.3 }
  const leavingNode = nth(hosts, 6)
  world.sendCommand(leavingNode, { kind: 'leave' })
  world.run(10_000)
  expect(new Set(listObservedStates(world, world.live, leavingNode))).toEqual(new Set(['left']))
  expect(findEvents(world, 'member.down')).toEqual([])
})

test('the only peer learns of a leave even if the first leave message is lost (seed 12)', () => {
  const { world, hosts } = formCluster(2, { seed: 12 })
  const observer = nth(hosts, 0)
  const leavingNode = nth(hosts, 1)
  world.network.passes = () => false
  world.sendCommand(leavingNode, { kind: 'leave' })
  world.run(50)
  world.network.passes = () => true
  world.run(10_000)
  expect(getObservedState(world, observer, leavingNode)).toBe('left')
})

describe.each(seeds(6, 7))(
  'a node that missed a leave restarts with its stale view (seed %i)',
  (seed) => {
    const { world, hosts } = formCluster(6, { seed })
    const leavingNode = nth(hosts, 1)
    const staleNode = nth(hosts, 4)
    world.crash(staleNode)
    world.run(8000)
    world.sendCommand(leavingNode, { kind: 'leave' })
    world.run(8000)
    const since = world.now
    world.start(staleNode)
    world.run(15_000)

    test('the stale view does not resurrect the departed node', () => {
      const ups = findEvents(world, 'member.up', since).map(({ event }) => event.member.name)
      expect(ups).not.toContain(leavingNode.name)
      expect(listObservedStates(world, world.live, leavingNode)).toEqual(
        world.live.map(() => 'left'),
      )
    })

    test('the node rejoins from its persisted view and learns of the leave', () => {
      expect(getObservedState(world, staleNode, leavingNode)).toBe('left')
      expect(hasGossipConverged(world)).toBe(true)
    })
  },
)

test('a node that left can restart with a new generation (seed 8)', () => {
  const { world, hosts } = formCluster(5, { seed: 8 })
  const leavingNode = nth(hosts, 2)
  const before = findMemberView(world, leavingNode, leavingNode.hostId)?.generation ?? 0
  world.sendCommand(leavingNode, { kind: 'leave' })
  world.run(5000)
  world.start(leavingNode)
  expect(world.until(() => hasGossipConverged(world), 3000)).toBeDefined()
  expect(findMemberView(world, nth(hosts, 0), leavingNode.hostId)?.generation).toBeGreaterThan(
    before,
  )
})

test('a node that left can rejoin in the same process without suspecting its peers (seed 9)', () => {
  const { world, hosts } = formCluster(5, { seed: 9 })
  const leavingNode = nth(hosts, 2)
  leavingNode.exitsOnStop = false
  world.sendCommand(leavingNode, { kind: 'leave' })
  world.run(60_000)
  expect(listObservedStates(world, hosts, leavingNode)).toEqual(['left', 'left', 'left', 'left'])
  const since = world.now
  world.sendCommand(leavingNode, { kind: 'rejoin' })
  expect(world.until(() => hasGossipConverged(world), 3000)).toBeDefined()
  world.run(8000)
  expect(findEvents(world, 'member.suspect', since)).toEqual([])
  expect(findEvents(world, 'self.reborn', since).map(({ by }) => by)).toEqual([leavingNode.name])
  expect(hasGossipConverged(world)).toBe(true)
})

describe.each(seeds(10, 11))('a node that drains (seed %i)', (seed) => {
  const { world, hosts } = formCluster(8, { seed })
  const drained = nth(hosts, 5)
  const since = world.now
  world.sendCommand(drained, { kind: 'drain' })
  world.run(1000)
  const immediateEvents = findEvents(world, 'member.down', since)
  world.run(10_000)

  test('is marked down, not left, by all peers within a second', () => {
    expect(immediateEvents.map(({ by }) => by).sort()).toEqual(listHostNames(world.live))
    expect(new Set(listObservedStates(world, world.live, drained))).toEqual(new Set(['down']))
    expect(findEvents(world, 'self.left', since).map(({ event }) => event.drained)).toEqual([true])
  })

  test('comes back when it is started again', () => {
    world.start(drained)
    expect(world.until(() => hasGossipConverged(world), 3000)).toBeDefined()
    world.run(8000)
    expect(hasGossipConverged(world)).toBe(true)
  })
})

test('the remaining node has a correct view after its only peer leaves (seed 12)', () => {
  const { world, hosts } = formCluster(2, { seed: 12 })
  world.sendCommand(nth(hosts, 0), { kind: 'leave' })
  world.run(10_000)
  expect(hasGossipConverged(world, [nth(hosts, 1)])).toBe(true)
})

describe.each(seeds(13, 14))(
  'a live node that is falsely rumored to have left (seed %i)',
  (seed) => {
    const { world, hosts } = formCluster(5, { seed })
    const rumorSource = nth(hosts, 0)
    const host = nth(hosts, 3)
    const getInstanceId = (hostId: string): number =>
      computeInstanceId(hostId, findMemberView(world, rumorSource, hostId)?.generation ?? 0)
    const about = getInstanceId(host.hostId)
    const before = findMemberView(world, rumorSource, host.hostId)?.generation ?? 0
    const leftRumor = {
      kind: 'member-update',
      about,
      state: 'left',
      incarnation: 0,
      accusers: [],
    } as const
    const sender = getInstanceId(rumorSource.hostId)
    for (const other of hosts.slice(1, 3)) {
      world.inject(
        other.address,
        rumorSource.address,
        encodeCraftedMessage({ sender, rumors: [leftRumor] }),
      )
    }
    world.run(10_000)

    test('starts a new generation, which all peers accept', () => {
      expect(findEvents(world, 'self.reborn').map(({ by }) => by)).toEqual([host.name])
      expect(findMemberView(world, rumorSource, host.hostId)?.generation).toBeGreaterThan(before)
      expect(hasGossipConverged(world)).toBe(true)
    })

    test('persists that generation, so a restart uses a higher one', () => {
      const generation = findMemberView(world, host, host.hostId)?.generation ?? 0
      world.crash(host)
      world.start(host)
      expect(world.until(() => hasGossipConverged(world), 3000)).toBeDefined()
      expect(findMemberView(world, rumorSource, host.hostId)?.generation).toBeGreaterThan(
        generation,
      )
    })
  },
)

test('after a generation change, a node monitors exactly the members that list it as an observer (seed 1)', () => {
  const { world, hosts } = formCluster(12, { seed: 1 })
  const rejoined = nth(hosts, 4)
  world.sendCommand(rejoined, { kind: 'rejoin' })
  world.run(3000)
  const { members } = getGossipView(world, rejoined)
  const observed = members.filter(({ phi }) => phi !== null)
  const expectedSubjects = members.filter(({ observers }) => observers.includes(rejoined.hostId))
  expect(observed.map(({ name }) => name)).toEqual(expectedSubjects.map(({ name }) => name))
})

test('the evidence log shows that a drained member announced its own shutdown (seed 1)', () => {
  const { world, hosts } = formCluster(2, { seed: 1 })
  const remaining = nth(hosts, 0)
  const drained = nth(hosts, 1)
  const lastEvidence = (): string | undefined =>
    remaining.node?.evidence(drained.hostId).at(-1)?.detail
  world.sendCommand(drained, { kind: 'drain' })
  world.run(1000)
  expect(lastEvidence()).toBe('it announced its shutdown')
})

test('after a long outage, a member that had left is not retried as a seed (seed 1)', () => {
  const { world, hosts } = formCluster(2, { seed: 1 })
  const remaining = nth(hosts, 0)
  world.sendCommand(nth(hosts, 1), { kind: 'leave' })
  world.run(1000)
  world.crash(remaining)
  world.setClock(remaining, 4 * 86_400_000)
  world.start(remaining)
  world.run(10_000)
  expect([getGossipView(world, remaining).seeds, findEvents(world, 'seed.silent')]).toEqual([
    [],
    [],
  ])
})
