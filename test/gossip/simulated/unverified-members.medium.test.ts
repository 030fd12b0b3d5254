/** Tests that a member known only from gossip is added only after it answers a ping. */
import { expect, test } from '@jest/globals'
import {
  createIdentity,
  computeInstanceId,
  type Identity,
  type InstanceId,
} from '../../../src/gossip/identity.ts'
import type { MemberState } from '../../../src/gossip/precedence.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { encodeCraftedMessage } from './crafted-messages.ts'
import {
  listDistinctDigests,
  formCluster,
  findMemberView,
  nth,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from './cluster-helpers.ts'

function getInstanceId(world: World, observer: VirtualHost, subject: VirtualHost): InstanceId {
  return computeInstanceId(
    subject.hostId,
    findMemberView(world, observer, subject.hostId)?.generation ?? 0,
  )
}

function createUnknownIdentity(address: string, generation: number): Identity {
  return createIdentity({
    hostId: '0badcafe-0000-4000-8000-00000000000a',
    generation,
    address,
    name: 'stranger',
    dc: 'dc1',
    rack: 'rack1',
    tokenCount: 16,
    tokenDigest: 1,
  })
}

/** Delivers a rumor about `identity` to the first host, as if the second had sent it. */
function injectMemberRumor(
  world: World,
  [to, by]: readonly [VirtualHost, VirtualHost],
  identity: Identity,
  state: MemberState,
): void {
  const rumor = { kind: 'introduction', identity, state, incarnation: 0, age: 0 } as const
  const bytes = encodeCraftedMessage({ sender: getInstanceId(world, to, by), rumors: [rumor] })
  world.inject(to.address, by.address, bytes)
}

test.each([
  { state: 'alive', seed: 1 },
  { state: 'suspect', seed: 2 },
] as const)(
  'a nonexistent node rumored to be $state never becomes a member (seed $seed)',
  ({ state, seed }) => {
    const { world, hosts } = formCluster(4, { seed })
    const host = nth(hosts, 0)
    const source = nth(hosts, 1)
    const before = listDistinctDigests(world)
    let pings = 0
    world.network.onSent = ({ to }) => {
      if (to === '10.77.0.1:7946') pings++
    }
    injectMemberRumor(
      world,
      [host, source],
      createUnknownIdentity('10.77.0.1:7946', 1_700_000_000),
      state,
    )
    world.run(30_000)
    expect(listDistinctDigests(world)).toEqual(before)
    expect(
      findEvents(world, 'member.up').filter(({ event }) => event.member.name === 'stranger'),
    ).toEqual([])
    expect(pings).toBeGreaterThan(0)
    expect(pings).toBeLessThanOrEqual(8)
  },
)

test('a rumored live node becomes a member only after it responds (seed 3)', () => {
  const { world, hosts } = formCluster(4, { seed: 3 })
  const newHost = world.add('lone')
  world.start(newHost)
  world.run(1000)
  const selfView = findMemberView(world, newHost, newHost.hostId)
  const identity = createIdentity({
    hostId: newHost.hostId,
    generation: selfView?.generation ?? 0,
    address: newHost.address,
    name: newHost.name,
    dc: 'dc1',
    rack: 'rack1',
    tokenCount: 16,
    tokenDigest: 1,
  })
  injectMemberRumor(world, [nth(hosts, 0), nth(hosts, 1)], identity, 'alive')
  expect(getGossipView(world, nth(hosts, 0)).members).toHaveLength(4)
  expect(world.until(() => hasGossipConverged(world), 3000)).toBeDefined()
})

test('a rumor of a generation that the member never started is ignored (seed 4)', () => {
  const { world, hosts } = formCluster(4, { seed: 4 })
  const host = nth(hosts, 0)
  const source = nth(hosts, 1)
  const victim = nth(hosts, 2)
  const before = listDistinctDigests(world)
  const current = findMemberView(world, host, victim.hostId)
  const identity = createIdentity({
    ...createUnknownIdentity(victim.address, (current?.generation ?? 0) + 5),
    hostId: victim.hostId,
    name: victim.name,
  })
  injectMemberRumor(world, [host, source], identity, 'alive')
  world.run(20_000)
  expect(listDistinctDigests(world)).toEqual(before)
  expect(findMemberView(world, host, victim.hostId)?.generation).toBe(current?.generation)
  expect(findEvents(world, 'member.down')).toEqual([])
})

test('a generation far in the future is counted as malformed (seed 5)', () => {
  const { world, hosts } = formCluster(3, { seed: 5 })
  const host = nth(hosts, 0)
  const source = nth(hosts, 1)
  const before = listDistinctDigests(world)
  injectMemberRumor(
    world,
    [host, source],
    createUnknownIdentity('10.77.0.1:7946', 1_900_000_000),
    'down',
  )
  world.run(3000)
  expect(listDistinctDigests(world)).toEqual(before)
  expect(getGossipView(world, host).counters['junk.generation']).toBe(1)
})

test('verification of new members resumes after the pending ping table was full (seed 7)', () => {
  const { world, hosts } = formCluster(3, { seed: 7 })
  const host = nth(hosts, 0)
  const source = nth(hosts, 1)
  const sender = getInstanceId(world, host, source)
  for (let seq = 0; seq < 1100; seq++) {
    const address = '10.99.0.1:7946'
    const body = { kind: 'ping-req', seq, target: 7, address, nackTimeout: 20_000 } as const
    world.inject(host.address, source.address, encodeCraftedMessage({ sender, body }))
  }
  for (let i = 0; i < 100; i++) {
    const hostId = `0badcafe-0000-4000-8000-${i.toString(16).padStart(12, '0')}`
    const identity = createIdentity({
      ...createUnknownIdentity(`10.99.1.${i}:7946`, 1_700_000_000),
      hostId,
    })
    injectMemberRumor(world, [host, source], identity, 'alive')
  }
  world.run(60_000)
  const newHost = world.add('lone')
  world.start(newHost)
  world.run(1000)
  const selfView = findMemberView(world, newHost, newHost.hostId)
  const attributes = {
    ...createUnknownIdentity(newHost.address, selfView?.generation ?? 0),
    hostId: newHost.hostId,
  }
  injectMemberRumor(world, [host, source], createIdentity({ ...attributes, name: 'lone' }), 'alive')
  expect(world.until(() => hasGossipConverged(world), 5000)).toBeDefined()
})

test('rumors of 500 nonexistent nodes cause a bounded number of pings (seed 6)', () => {
  const { world, hosts } = formCluster(3, { seed: 6 })
  const host = nth(hosts, 0)
  const source = nth(hosts, 1)
  let pings = 0
  world.network.onSent = ({ to }) => {
    if (to.startsWith('10.88.')) pings++
  }
  for (let i = 0; i < 500; i++) {
    const address = `10.88.${i >> 8}.${i & 255}:7946`
    const hostId = `0badcafe-0000-4000-8000-${i.toString(16).padStart(12, '0')}`
    const identity = createIdentity({ ...createUnknownIdentity(address, 1_700_000_000), hostId })
    injectMemberRumor(world, [host, source], identity, 'alive')
  }
  world.run(60_000)
  expect(pings).toBeLessThanOrEqual(500 * 8)
  const after = pings
  world.run(20_000)
  expect(pings).toBe(after)
  expect(hasGossipConverged(world)).toBe(true)
  expect(findEvents(world, 'member.suspect')).toEqual([])
})
