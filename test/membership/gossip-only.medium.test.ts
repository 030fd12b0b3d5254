/** Tests members that come and go, with the state machine of `createMembership` in virtual time. */
import { describe, expect, test } from '@jest/globals'
import { injectFault } from '../../simulations/engine/fault.ts'
import type { VirtualHost } from '../../simulations/engine/host.ts'
import { LibraryNode } from '../../simulations/engine/library-node.ts'
import { World, type WorldOptions } from '../../simulations/engine/world.ts'
import { assert } from '../../src/base/assert.ts'
import { NO_MEMBER, SELF } from '../../src/gossip/table/members.ts'
import type { MemberMetadata } from '../../src/membership/metadata.ts'
import {
  findEvents,
  formCluster,
  getGossipView,
  hasGossipConverged,
} from '../gossip/simulated/cluster-helpers.ts'
import { listDistinctDigests, nth } from '../gossip/simulated/cluster-helpers.ts'

const MINUTE_MS = 60_000

function getLibrary({ node }: VirtualHost): LibraryNode {
  assert(node instanceof LibraryNode, 'the host runs a gossip-only member')
  return node
}

function addMember(world: World, name: string, seed?: VirtualHost): VirtualHost {
  const host = world.add(name, { gossipOnly: true })
  world.start(host, seed === undefined ? [] : [seed.address])
  return host
}

/** Starts the members m0, m1 and so on, with m0 as seed. */
function formMembers(count: number, options: WorldOptions) {
  const world = new World(options)
  const seed = addMember(world, 'm0')
  for (let i = 1; i < count; i++) addMember(world, `m${i}`, seed)
  world.run(5000)
  return { world, seed, hosts: [...world.hosts] }
}

function listNames(host: VirtualHost): string[] {
  return getLibrary(host)
    .machine.list.toArray()
    .map(({ name }) => name)
    .sort()
}

/** Returns and clears the member events, each as `EVENT NAME`. */
function takeEvents(host: VirtualHost): string[] {
  return getLibrary(host)
    .listChanges.splice(0)
    .map(({ kind, member }) => `${kind} ${member.name}`)
}

function setMetadata(world: World, host: VirtualHost, metadata: MemberMetadata): void {
  world.drive(host, (_, now) => getLibrary(host).run({ kind: 'set-metadata', metadata }, now))
}

describe('past instances of a gossip-only member', () => {
  test.each(['crash', 'leave'] as const)(
    'do not count towards maxMembers, and are forgotten within six minutes of a %s',
    (kind) => {
      const { world, hosts } = formCluster(2, { seed: 1, settings: { maxMembers: 4 } })
      const agent = nth(hosts, 0)
      const app = addMember(world, 'app', agent)
      for (let start = 0; start < 10; start++) {
        world.run(1000)
        expect(getLibrary(app).membersAtJoin).toHaveLength(3)
        injectFault(world, { kind, nodes: ['app'] })
        world.run(500)
        world.start(app, [agent.address])
      }
      world.start(world.add('n3'), [agent.address])
      world.run(5000)
      expect(listNames(app)).toEqual(['app', 'n1', 'n2', 'n3'])
      expect(listDistinctDigests(world)).toHaveLength(1)
      world.run(6 * MINUTE_MS)
      expect(world.live.map(({ node }) => node?.table.size)).toEqual([4, 4, 4, 4])
      expect([...agent.disk.keys()].filter((key) => key.startsWith('member/'))).toHaveLength(3)
      expect(findEvents(world, 'members.full')).toEqual([])
      expect(findEvents(world, 'member.left').filter(({ by }) => by === 'n1')).toHaveLength(10)
    },
  )

  test('are forgotten although an agent is down', () => {
    const { world, hosts } = formCluster(2, { seed: 2, settings: { minTombstoneAge: 20_000 } })
    const app = addMember(world, 'app', nth(hosts, 0))
    world.run(2000)
    world.crash(nth(hosts, 1))
    world.sendCommand(app, { kind: 'leave' })
    world.run(30_000)
    const { members } = getGossipView(world, nth(hosts, 0))
    expect(members.map(({ name }) => name).sort()).toEqual(['n1', 'n2'])
  })

  test('that failed are not introduced to a member that requests them', () => {
    const { world, seed, hosts } = formMembers(2, { seed: 16 })
    const failed = nth(hosts, 1)
    const about = getLibrary(failed).table.identity(SELF).tag
    world.crash(failed)
    world.run(10_000)
    const late = addMember(world, 'late', seed)
    world.run(2000)
    world.drive(late, (node, now) => {
      const peer = { to: seed.address, via: 'datagram', index: NO_MEMBER } as const
      const { antiEntropy } = getLibrary(late).machine.gossip
      antiEntropy.sendFetchRequests([{ about, afterVersion: 0 }], peer)
      return node.wake(now)
    })
    world.run(1000)
    expect([seed, late].map(({ node }) => node?.table.size)).toEqual([3, 2])
  })

  test('that were only partitioned rejoin through a seed, and their peers see no leave', () => {
    const { world, seed, hosts } = formMembers(4, {
      seed: 3,
      settings: { minTombstoneAge: 20_000 },
    })
    injectFault(world, { kind: 'partition', sides: [['m2', 'm3']], span: MINUTE_MS })
    world.run(MINUTE_MS)
    expect(seed.node?.table.size).toBe(2)
    world.run(10_000)
    for (const host of hosts) expect(listNames(host)).toEqual(['m0', 'm1', 'm2', 'm3'])
    expect(hosts.flatMap(takeEvents).filter((event) => event.startsWith('leave'))).toEqual([])
    expect(findEvents(world, 'self.reborn')).toEqual([])
  })
})

test.each([
  { fault: 'partition', expect: 0 },
  { fault: 'partition', expect: 3 },
  { fault: 'stall', expect: 0 },
  { fault: 'stall', expect: 3 },
] as const)(
  'a member that has missed a whole tombstone in a $fault keeps no later one (ring of $expect)',
  ({ fault, expect: ringSize }) => {
    const settings = { minTombstoneAge: 20_000 }
    const { world, hosts } = formCluster(3, { seed: 18, expect: ringSize, settings })
    const seed = nth(hosts, 0)
    addMember(world, 'app', seed)
    const missed = world.add('missed')
    const later = world.add('later')
    for (const host of [missed, later]) world.start(host, [seed.address])
    world.run(10_000)
    const span = 80_000
    injectFault(world, { kind: 'partition', sides: [['app']], span })
    // A paused member still lists the departed agent as alive when it returns.
    if (fault === 'stall') injectFault(world, { kind: fault, nodes: ['app'], span })
    world.sendCommand(missed, { kind: 'leave' })
    world.run(span)
    expect(seed.node?.table.size).toBe(4)
    world.run(20_000)
    world.sendCommand(later, { kind: 'leave' })
    world.run(40_000)
    const remaining = world.live.filter((host) => host !== missed && host !== later)
    expect(remaining.map(({ node }) => node?.table.size)).toEqual([4, 4, 4, 4])
  },
)

describe('a quick restart', () => {
  test.each([
    { where: 'at the same address', fault: { kind: 'restart', nodes: ['m2'], disk: 'kept' } },
    { where: 'at a new address', fault: { kind: 'readdress', nodes: ['m2'] } },
  ] as const)('$where is reported as a failure and then a join', ({ fault }) => {
    const { world, hosts } = formMembers(4, { seed: 4 })
    const others = hosts.filter(({ name }) => name !== 'm2')
    others.forEach(takeEvents)
    injectFault(world, fault)
    world.run(10_000)
    for (const host of others) expect(takeEvents(host)).toEqual(['failure m2', 'join m2'])
  })

  test('at the same address ends the old instance first at an agent, without a timeout', () => {
    const { world, hosts } = formCluster(1, { seed: 5 })
    addMember(world, 'app', nth(hosts, 0))
    world.run(5000)
    const since = world.events.length
    injectFault(world, { kind: 'restart', nodes: ['app'], disk: 'kept' })
    world.run(50)
    const kinds = world.events
      .slice(since)
      .flatMap(({ by, event }) => (by === 'n1' ? event.kind : []))
    expect(kinds).toEqual(['member.down', 'member.up'])
  })

  test('of the only seed, which knows nobody, rejoins the cluster', () => {
    const { world, seed } = formMembers(3, { seed: 6 })
    world.crash(seed)
    world.start(seed)
    world.run(3000)
    expect(listNames(seed)).toEqual(['m0', 'm1', 'm2'])
  })
})

test('running members with the same name are all listed', () => {
  const { world, seed } = formMembers(1, { seed: 7 })
  const twins = [1, 2, 3].map(() => addMember(world, 'app', seed))
  world.run(300)
  for (const host of [seed, ...twins]) expect(listNames(host)).toEqual(['app', 'app', 'app', 'm0'])
})

test.each([
  { kind: 'gossip-only members', gossipOnly: true, delay: 0 },
  { kind: 'gossip-only members', gossipOnly: true, delay: 40_000 },
  { kind: 'agents without a ring', gossipOnly: false, delay: 0 },
  { kind: 'agents without a ring', gossipOnly: false, delay: 40_000 },
])(
  'two clusters of $kind stay apart if an address is reused after $delay ms',
  ({ gossipOnly, delay }) => {
    const world = new World({ seed: 8 })
    const add = (name: string) => world.add(name, { gossipOnly })
    const a1 = add('a1')
    const a2 = add('a2')
    const b1 = add('b1')
    const b2 = add('b2')
    for (const host of [a1, b1]) world.start(host)
    world.start(a2, [a1.address])
    world.run(5000)
    world.crash(a2)
    world.run(delay)
    world.move(b2, a2.address)
    world.start(b2, [b1.address])
    world.run(20_000)
    const names = world.live.map((host) =>
      getGossipView(world, host)
        .members.map(({ name }) => name)
        .sort(),
    )
    expect(names).toEqual([
      ['a1', 'a2'],
      ['b1', 'b2'],
      ['b1', 'b2'],
    ])
  },
)

test('a restarted agent without seeds is found by a member that it has never met', () => {
  const { world, hosts } = formCluster(2, { seed: 9 })
  const first = nth(hosts, 0)
  const second = nth(hosts, 1)
  world.crash(first)
  world.run(10_000)
  const late = world.add('late')
  world.start(late, [second.address])
  world.run(5000)
  world.crash(second)
  world.run(20_000)
  world.start(first)
  expect(world.until(() => hasGossipConverged(world), 10_000)).toBeDefined()
})

test('a rejected member is told that the table is full, and joins once there is space', () => {
  const { world, seed, hosts } = formMembers(2, { seed: 10, settings: { maxMembers: 2 } })
  const late = addMember(world, 'late', seed)
  world.run(10_000)
  expect(findEvents(world, 'members.full').filter(({ by }) => by === 'late')).toContainEqual(
    expect.objectContaining({
      event: expect.objectContaining({ by: seed.address, membersMax: 2 }),
    }),
  )
  expect(getLibrary(late).membersAtJoin).toBeUndefined()
  expect(getGossipView(world, seed).fullTable).toEqual({ node: 'm0', maxMembers: 2 })
  world.sendCommand(nth(hosts, 1), { kind: 'leave' })
  world.run(20_000)
  expect(listNames(seed)).toEqual(['late', 'm0'])
  expect(getLibrary(late).membersAtJoin).toHaveLength(2)
})

describe('when joined resolves', () => {
  test.each([0, 0.1])(
    'all members are listed with their metadata, at a loss rate of %d',
    (loss) => {
      const { world, seed, hosts } = formMembers(8, { seed: 12, link: { loss } })
      for (const host of hosts) setMetadata(world, host, { port: '80', tokens: '7'.repeat(300) })
      world.run(10_000)
      for (let round = 0; round < 5; round++) {
        const late = addMember(world, `late${round}`, seed)
        world.run(5000)
        const complete = getLibrary(late).membersAtJoin?.filter(
          ({ metadata }) => 'tokens' in metadata,
        )
        expect(complete).toHaveLength(8)
        world.sendCommand(late, { kind: 'leave' })
      }
    },
  )

  test.each([1, 2, 3, 4, 5, 6, 7])(
    'a member is listed although its first %d acks were lost',
    (lost) => {
      const { world, seed, hosts } = formMembers(3, { seed: 12, settings: { indirectProbes: 0 } })
      const late = addMember(world, 'late', seed)
      const member = nth(hosts, 2)
      let pings = 0
      world.network.onSent = ({ from, to }) => {
        if (from === late && to === member.address) pings++
      }
      world.network.passes = (from, to) => from !== member || to !== late || pings > lost
      world.run(10_000)
      expect(getLibrary(late).membersAtJoin?.map(({ name }) => name)).toContain('m2')
    },
  )

  test('a member that the seed lists but that is unreachable has been given up', () => {
    const { world, seed } = formMembers(3, { seed: 12, settings: { indirectProbes: 0 } })
    const late = addMember(world, 'late', seed)
    injectFault(world, { kind: 'cut', from: ['m2'], to: ['late'], span: MINUTE_MS })
    world.run(6000)
    expect(
      getLibrary(late)
        .membersAtJoin?.map(({ name }) => name)
        .sort(),
    ).toEqual(['late', 'm0', 'm1'])
  })
})

test('metadata with ever new keys can be set indefinitely, and peers keep the unchanged keys', () => {
  const { world, seed, hosts } = formMembers(3, { seed: 13, settings: { maxMetadataBytes: 2048 } })
  const member = nth(hosts, 1)
  const createMetadata = (round: number): MemberMetadata => ({
    fixed: 'x'.repeat(300),
    ...Object.fromEntries(Array.from({ length: 16 }, (_, i) => [`part-${round}-${i}`, 'own'])),
  })
  setMetadata(world, member, createMetadata(0))
  world.run(3000)
  takeEvents(seed)
  for (let round = 1; round <= 20; round++) {
    setMetadata(world, member, createMetadata(round))
    world.run(1000)
  }
  world.run(5000)
  expect(findEvents(world, 'self.reborn').length).toBeGreaterThan(2)
  const { listChanges } = getLibrary(seed)
  expect(
    listChanges.filter((each) => each.kind !== 'update' || !('fixed' in each.member.metadata)),
  ).toEqual([])
  expect(listChanges.at(-1)?.member.metadata).toEqual(createMetadata(20))
})

test('a leave is announced if it directly follows a change that discards deleted keys', () => {
  const { world, seed, hosts } = formMembers(2, { seed: 15, settings: { maxMetadataBytes: 1024 } })
  const member = nth(hosts, 1)
  setMetadata(world, member, { ['a'.repeat(60)]: '' })
  world.run(1000)
  takeEvents(seed)
  setMetadata(world, member, { b: 'x'.repeat(990) })
  const entries = getLibrary(member).machine.gossip.getMetadata(member.hostId)
  expect(entries.map(({ key }) => key)).toEqual(['tag.b'])
  world.sendCommand(member, { kind: 'leave' })
  world.run(5000)
  expect(takeEvents(seed).at(-1)).toBe('leave m1')
})

test('a leave waits for the generation if it directly follows the start', () => {
  const world = new World({ seed: 15 })
  const member = world.add('m0', { gossipOnly: true })
  world.start(member)
  world.sendCommand(member, { kind: 'leave' })
  world.run(5000)
  expect(findEvents(world, 'self.left')).toHaveLength(1)
})

test('a node that left does not bring back a member whose tombstone expired while it was isolated', () => {
  const { world, hosts } = formCluster(3, { seed: 14, settings: { minTombstoneAge: 30_000 } })
  const first = nth(hosts, 0)
  const second = nth(hosts, 1)
  const third = nth(hosts, 2)
  // The third node has the second as down, and misses its leave.
  world.crash(second)
  world.run(10_000)
  world.sendCommand(third, { kind: 'leave' })
  world.run(1000)
  world.sendCommand(first, { kind: 'ban', hostId: second.hostId, as: 'left' })
  world.run(20_000)
  injectFault(world, { kind: 'partition', sides: [['n3']], span: MINUTE_MS })
  world.start(third, [first.address])
  world.run(MINUTE_MS + 10_000)
  expect(
    getGossipView(world, first)
      .members.map(({ name }) => name)
      .sort(),
  ).toEqual(['n1', 'n3'])
})
