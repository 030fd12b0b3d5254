/**
 * Tests contact between different clusters on one network: both sides reject and report each other,
 * and never merge.
 */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import { Random } from '../../../src/base/random.ts'
import type { RingConsensus } from '../../../src/cluster/changes/ring-consensus.ts'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import { computeInstanceId } from '../../../src/gossip/identity.ts'
import { isLiveMember } from '../../../src/gossip/member-status.ts'
import { toMicros } from '../../../simulations/engine/clock.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { sample, seeds } from '../../harness/soak.ts'
import { encodeCraftedMessage } from './crafted-messages.ts'
import {
  getRingEpoch,
  bootstrapCluster,
  healPartition,
  startJoiningHost,
  partitionHosts,
  waitForRingRecord,
} from '../../cluster/simulated/ring-helpers.ts'
import {
  readCounter,
  listDistinctDigests,
  formCluster,
  findMemberView,
  nth,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from './cluster-helpers.ts'

describe.each(seeds(1, 2))(
  'a node of another cluster that uses a member as its seed (seed %i)',
  (seed) => {
    const { world, hosts } = formCluster(3, { seed })
    const [seedHost] = hosts
    const before = listDistinctDigests(world)
    const foreignHost = world.add('guest')
    foreignHost.cluster = 'elsewhere'
    world.start(foreignHost, [nth(hosts, 0).address])
    world.run(40_000)

    test('causes cluster.foreign events on both sides', () => {
      const events = findEvents(world, 'cluster.foreign')
      const localEvents = events.filter(({ by }) => by === seedHost?.name).map(({ event }) => event)
      const foreignEvents = events.filter(({ by }) => by === 'guest').map(({ event }) => event)
      expect(new Set(localEvents.map(({ cluster, own }) => `${cluster} ${own}`))).toEqual(
        new Set(['elsewhere world']),
      )
      expect(new Set(foreignEvents.map(({ cluster, own }) => `${cluster} ${own}`))).toEqual(
        new Set(['world elsewhere']),
      )
    })

    test('is reported occasionally, not on every attempt', () => {
      expect(findEvents(world, 'cluster.foreign').length).toBeLessThanOrEqual(4)
      expect(readCounter(world, nth(hosts, 0), 'junk.foreign')).toBeGreaterThan(20)
    })

    test('merges nothing on either side, and shows its seed as foreign', () => {
      expect(listDistinctDigests(world, hosts)).toEqual(before)
      expect(getGossipView(world, foreignHost).members).toHaveLength(1)
      expect(getGossipView(world, foreignHost).seeds.map(({ state }) => state)).toEqual(['foreign'])
      expect(findEvents(world, 'seed.silent')).toEqual([])
      expect(hasGossipConverged(world, hosts)).toBe(true)
    })
  },
)

test('two clusters that list each other as seeds stay separate (seed 3)', () => {
  const { world, hosts } = formCluster(3, { seed: 3 })
  const foreignHosts = ['g1', 'g2', 'g3'].map((name) => world.add(name))
  const first = nth(foreignHosts, 0)
  for (const foreignHost of foreignHosts) {
    foreignHost.cluster = 'elsewhere'
    world.start(foreignHost, foreignHost === first ? [] : [first.address])
  }
  for (const host of hosts) world.sendCommand(host, { kind: 'seeds', addresses: [first.address] })
  for (const foreignHost of foreignHosts) {
    world.sendCommand(foreignHost, {
      kind: 'seeds',
      addresses: [nth(hosts, 0).address, first.address],
    })
  }
  world.run(20_000)
  expect(hasGossipConverged(world, hosts)).toBe(true)
  expect(hasGossipConverged(world, foreignHosts)).toBe(true)
})

test('a packet with the local cluster fingerprint but another cluster name is rejected (seed 4)', () => {
  const { world, hosts } = formCluster(2, { seed: 4 })
  const host = nth(hosts, 0)
  const peer = nth(hosts, 1)
  const before = listDistinctDigests(world)
  const sender = computeInstanceId(
    peer.hostId,
    findMemberView(world, host, peer.hostId)?.generation ?? 0,
  )
  const leftRumor = {
    kind: 'member-update',
    about: sender,
    state: 'left',
    incarnation: 0,
    accusers: [],
  } as const
  const message = {
    sender,
    includesClusterName: true,
    cluster: 'elsewhere',
    headerCluster: 'world',
    rumors: [leftRumor],
  }
  world.inject(host.address, '10.50.0.1:7946', encodeCraftedMessage(message))
  world.run(1000)
  expect(readCounter(world, host, 'junk.foreign')).toBe(1)
  expect(listDistinctDigests(world)).toEqual(before)
  expect(findEvents(world, 'cluster.foreign').map(({ event }) => event.cluster)).toEqual([
    'elsewhere',
  ])
})

describe('two rings with the same cluster name', () => {
  test('report each other and do not merge if one uses the other as a seed (seed 5)', () => {
    const { world, hosts, foreignHosts } = bootstrapTwoRings(5)
    const listMemberNames = (host: VirtualHost) =>
      getGossipView(world, host)
        .members.map(({ name }) => name)
        .sort()
    world.sendCommand(nth(hosts, 0), { kind: 'seeds', addresses: [nth(foreignHosts, 0).address] })
    world.run(40_000)
    for (const host of hosts) expect(listMemberNames(host)).toEqual(['n1', 'n2'])
    for (const foreignHost of foreignHosts)
      expect(listMemberNames(foreignHost)).toEqual(['g1', 'g2'])
    const events = findEvents(world, 'cluster.foreign')
    const [ours, theirs] = [nth(hosts, 0), nth(foreignHosts, 0)].map(
      (host) => host.node?.ringView().clusterId.slice(0, 16) ?? '',
    )
    const reports = events.map(({ by, event }) => `${by} ${event.id} ${event.ownId}`)
    expect(new Set(reports)).toEqual(new Set([`n1 ${theirs} ${ours}`, `g1 ${ours} ${theirs}`]))
    for (const host of [nth(hosts, 0), nth(foreignHosts, 0)]) {
      const findings = diagnose(
        getGossipView(world, host),
        assertDefined(host.node, 'it runs').ringView(),
        0,
      )
      const messages = findings.map((each) => each.what).join('\n')
      expect(messages).toContain(ours?.slice(0, 12))
      expect(messages).toContain(theirs?.slice(0, 12))
    }
  })

  test('are not bridged by a node with seeds in both, which joins neither (seed 6)', () => {
    const { world, hosts, foreignHosts } = bootstrapTwoRings(6)
    const bridge = world.add('between')
    world.start(bridge, [nth(hosts, 0).address, nth(foreignHosts, 0).address])
    world.run(40_000)
    const listMemberNames = (host: VirtualHost) =>
      getGossipView(world, host)
        .members.map(({ name }) => name)
        .filter((name) => name !== 'between')
        .sort()
    for (const host of hosts) expect(listMemberNames(host)).toEqual(['n1', 'n2'])
    for (const foreignHost of foreignHosts)
      expect(listMemberNames(foreignHost)).toEqual(['g1', 'g2'])
    expect(bridge.node?.record).toBeUndefined()
    const findings = diagnose(
      getGossipView(world, bridge),
      assertDefined(bridge.node, 'it runs').ringView(),
      0,
    )
    expect(findings.map(({ code }) => code)).toContain('ring.several')
  })

  test.each(seeds(7, 8, 9))(
    'are not mixed by nodes without a ring that relay pings for each other (seed %i)',
    (seed) => {
      const { world, hosts, foreignHosts } = bootstrapTwoRings(seed)
      const ours = nth(hosts, 0).address
      const theirs = nth(foreignHosts, 0).address
      const one = world.add('one')
      const other = world.add('other')
      const slowLink = (from: VirtualHost, to: VirtualHost): void =>
        world.network.faults.add({
          kind: 'lag',
          from: new Set([from.index]),
          to: new Set([to.index]),
          by: toMicros(3),
        })
      // Each hears from its second seed later, but before it has joined the ring of the first.
      slowLink(one, nth(foreignHosts, 0))
      slowLink(other, nth(hosts, 0))
      // Each adopts a different ring tentatively, and joins neither because it has seeds in both.
      world.start(one, [ours, theirs])
      world.start(other, [theirs, ours])
      world.run(10_000)
      const listLiveNames = (host: VirtualHost): string[] =>
        getGossipView(world, host)
          .members.filter(isLiveMember)
          .map(({ name }) => name)
          .sort()
      expect(listLiveNames(one)).toEqual(['n1', 'n2', 'one', 'other'])
      expect(listLiveNames(other)).toEqual(['g1', 'g2', 'one', 'other'])
    },
  )
})

/**
 * A dead member's address is reused by a new host whose only seed is in another ring with the same
 * cluster name. The old ring keeps pinging that address while the seed's name resolves late or the
 * seed restarts.
 */
test.each(Array.from({ length: sample(40, 8) }, (_, i) => i + 20))(
  'a new host joins the ring of its seeds even if another ring contacts it first (seed %i)',
  (seed) => {
    const { world, hosts, foreignHosts } = bootstrapTwoRings(seed)
    const random = Random.from(seed)
    const dead = nth(hosts, 1)
    const seedHost = nth(foreignHosts, 0)
    const resolvedSeeds = [seedHost.address, ...(random.int(3) === 0 ? [dead.address] : [])]
    world.crash(dead)
    world.run(random.between(1000, 10_000))
    const newHost = world.add('fresh')
    const { address } = dead
    world.move(dead, newHost.address)
    world.move(newHost, address)
    const isSeedDown = random.int(2) === 0
    if (isSeedDown) world.crash(seedHost)
    const initialSeeds = random.int(2) === 0 ? [] : [address]
    world.startProcess(newHost, [
      { kind: 'seeds', addresses: initialSeeds, unresolved: true },
      { kind: 'start' },
    ])
    world.run(random.between(0, 8000))
    expect(getGossipView(world, newHost).members).toHaveLength(1)
    world.sendCommand(newHost, { kind: 'seeds', addresses: resolvedSeeds })
    world.run(random.between(0, 3000))
    if (isSeedDown) world.start(seedHost, [nth(foreignHosts, 1).address])
    waitForRingRecord(world, [...foreignHosts, newHost], ({ members }) => members.length === 3)
    expect(getRingEpoch(nth(hosts, 0))).toBe(1)
  },
)

/** Creates two clusters with the same name, each with its own ring. */
function bootstrapTwoRings(seed: number) {
  const world = new World({ seed, expect: 2 })
  const [hosts, foreignHosts] = [
    ['n1', 'n2'],
    ['g1', 'g2'],
  ].map((names) => {
    const group = names.map((name) => world.add(name))
    for (const host of group) world.start(host, [nth(group, 0).address])
    waitForRingRecord(world, group, ({ epoch }) => epoch === 1)
    return group
  })
  return { world, hosts: hosts ?? [], foreignHosts: foreignHosts ?? [] }
}

test('a node partitioned before it received the ring record joins after the partition heals (seed 1)', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  const joiningNode = startJoiningHost(world, 'new')
  world.until(() => getGossipView(world, joiningNode).members.length > hosts.length, 1000, 0.1)
  partitionHosts(world, [joiningNode])
  world.run(40_000)
  expect([getRingEpoch(joiningNode), joiningNode.node?.table.present]).toEqual([0, 1])
  healPartition(world)
  expect(
    world.until(() => hasGossipConverged(world) && getRingEpoch(joiningNode) > 1, 30_000),
  ).toBeDefined()
})

// Calls the learner directly, because a deadline that never passes would make a simulated node spin
// forever.
test('a silent foreign ring is forgotten exactly at its deadline despite floating-point rounding', () => {
  const { hosts } = bootstrapCluster(1, { seed: 1 })
  const { learner } = Reflect.get(
    assertDefined(nth(hosts, 0).node, 'it runs'),
    'consensus',
  ) as RingConsensus
  for (const observedAt of [35_254.485, 40_000.1, 50_000.3]) {
    learner.foreignRings.observe('f00', '10.50.0.1:7946', observedAt)
    learner.foreignRings.expire(observedAt + 100_000)
    expect(learner.foreignRings.all).toEqual([])
  }
})
