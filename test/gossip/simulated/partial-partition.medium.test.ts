/** Tests partial partitions, in which two members reach each other only through a third. */
import { describe, expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { FAULT_FREE_LINK } from '../../../simulations/engine/links.ts'
import type { World } from '../../../simulations/engine/world.ts'
import {
  BROKEN_LINKS_METADATA_KEY,
  STORE_KIND_METADATA_KEY,
} from '../../../src/base/metadata-keys.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { Random } from '../../../src/base/random.ts'
import { encodeUtf8 } from '../../../src/base/utf8.ts'
import { findStopObjections } from '../../../src/reports/stop-safety.ts'
import { ClusterView } from '../../../src/features/kv/core/cluster-view.ts'
import { seeds } from '../../harness/soak.ts'
import {
  findEvents,
  formCluster,
  getGossipView,
  getObservedState,
  listMarkedDown,
  nth,
} from './cluster-helpers.ts'
import { LockClients } from '../../cluster/simulated/lock-clients.ts'
import {
  bootstrapCluster,
  createShopKeyspace,
  getRingView,
  healPartition,
  startJoiningHost,
  submitChange,
  waitForRingRecord,
} from '../../cluster/simulated/ring-helpers.ts'
import { diagnoseAt } from '../../cluster/simulated/doctor-helpers.ts'

function cutLink(world: World, one: VirtualHost, other: VirtualHost): void {
  world.network.passes = (from, to) =>
    !(from === one && to === other) && !(from === other && to === one)
}

function countLinkUpdates(world: World): number {
  const updates = findEvents(world, 'member.facts')
  return updates.filter(({ event }) => event.keys.includes(BROKEN_LINKS_METADATA_KEY)).length
}

function listLinkFindings(world: World, host: VirtualHost) {
  const findings = diagnoseAt(world, host)
  return findings.filter(({ code }) => code === 'link.broken')
}

function listObjections(world: World, host: VirtualHost): string[] {
  return findStopObjections(getGossipView(world, host), getRingView(host)).map(({ code }) => code)
}

describe('detection of broken links', () => {
  test.each(['both directions', 'one direction'])(
    'both ends of a link that is cut in %s name the third member as relay until it heals',
    (directions) => {
      const { world, hosts } = formCluster(3, { seed: 1 })
      const a = nth(hosts, 0)
      const b = nth(hosts, 1)
      const c = nth(hosts, 2)
      if (directions === 'both directions') cutLink(world, a, c)
      else world.network.passes = (from, to) => from !== a || to !== c
      world.run(10_000)
      expect(a.node?.findRelays(c.hostId)).toEqual([b.hostId])
      expect(c.node?.findRelays(a.hostId)).toEqual([b.hostId])
      expect(a.node?.findRelays(b.hostId)).toBeUndefined()
      expect(b.node?.getMetadata(BROKEN_LINKS_METADATA_KEY).size).toBe(2)
      expect(listMarkedDown(world)).toEqual([])

      world.network.passes = () => true
      world.run(6000)
      expect(a.node?.findRelays(c.hostId)).toBeUndefined()
      expect(b.node?.getMetadata(BROKEN_LINKS_METADATA_KEY).size).toBe(0)
    },
  )

  test('the only member that reaches two groups is the only relay between them', () => {
    const { world, hosts } = formCluster(9, { seed: 2 })
    const bridge = nth(hosts, 8)
    const isLeft = (host: VirtualHost): boolean => hosts.indexOf(host) < 4
    world.network.passes = (from, to) =>
      from === bridge || to === bridge || isLeft(from) === isLeft(to)
    const listRelays = () =>
      hosts
        .slice(0, 4)
        .flatMap((left) => hosts.slice(4, 8).map((right) => left.node?.findRelays(right.hostId)))
    // Relays are drawn at random, so the last of the links is found after 20 to 70 s in most runs.
    world.until(() => !listRelays().includes(undefined), 300_000, 1000)
    expect(listRelays()).toEqual(Array.from({ length: 16 }, () => [bridge.hostId]))
  })

  test('requests for rows are relayed only by members with a key-value store', () => {
    const { world, hosts } = formCluster(9, { seed: 2 })
    const a = nth(hosts, 0)
    const b = nth(hosts, 8)
    const c = nth(hosts, 1)
    for (const host of [a, b, c])
      world.sendCommand(host, {
        kind: 'publish',
        key: STORE_KIND_METADATA_KEY,
        value: encodeUtf8('kv'),
      })
    cutLink(world, a, c)
    world.run(20_000)
    const view = new ClusterView(assertDefined(a.node, 'a running node'), a.hostId, 'dc1')
    expect(view.findRelays(c.hostId)).toEqual([b.hostId])
  })

  test('a member that restarts behind a broken link is admitted through a relay', () => {
    const { world, hosts } = formCluster(3, { seed: 4 })
    const a = nth(hosts, 0)
    const b = nth(hosts, 1)
    const c = nth(hosts, 2)
    cutLink(world, a, c)
    world.crash(c)
    world.run(10_000)
    world.start(c, [b.address])
    world.run(20_000)
    expect(a.node?.findRelays(c.hostId)).toEqual([b.hostId])
    expect(c.node?.findRelays(a.hostId)).toEqual([b.hostId])
  })

  test('a member that was marked down comes back when a partition heals except for one link', () => {
    const { world, hosts } = formCluster(3, { seed: 5 })
    const a = nth(hosts, 0)
    const b = nth(hosts, 1)
    const c = nth(hosts, 2)
    world.network.passes = (from, to) => from !== c && to !== c
    world.run(30_000)
    expect(getObservedState(world, a, c)).toBe('down')
    cutLink(world, a, c)
    world.run(20_000)
    expect(a.node?.findRelays(c.hostId)).toEqual([b.hostId])
    expect(c.node?.findRelays(a.hostId)).toEqual([b.hostId])
  })

  test.each(seeds(3, 13, 23, 33))(
    'restarts and pauses under 5 %% loss break no link (seed %i)',
    (seed) => {
      const { world, hosts } = formCluster(4, { seed })
      const random = Random.from(seed)
      world.network.links.link = { ...FAULT_FREE_LINK, loss: 0.05 }
      for (let round = 0; round < 12; round++) {
        const host = random.pick(hosts)
        const durationMs = random.pick([300, 1500, 5000, 15_000])
        const isRestart = round % 2 === 0
        if (isRestart) world.crash(host)
        else world.stall(host, durationMs)
        world.run(durationMs)
        if (isRestart) world.start(host, world.seedsOf(host))
        world.run(5000)
      }
      expect(countLinkUpdates(world)).toBe(0)
    },
  )

  test('ten minutes of 5 % packet loss break no link', () => {
    const { world } = formCluster(5, { seed: 3 })
    world.network.links.link = { ...FAULT_FREE_LINK, loss: 0.05 }
    world.run(600_000)
    expect(countLinkUpdates(world)).toBe(0)
  })
})

describe('reports of a partial partition', () => {
  test('every member reports link.broken until the link heals, and only the relay must not stop', () => {
    const { world, hosts } = bootstrapCluster(3, { seed: 6 })
    const a = nth(hosts, 0)
    const b = nth(hosts, 1)
    const c = nth(hosts, 2)
    createShopKeyspace(world, hosts)
    cutLink(world, a, c)
    world.run(10_000)
    const links = [{ between: [a.name, c.name], relays: [b.name] }]
    for (const host of hosts)
      expect(listLinkFindings(world, host)).toMatchObject([{ grave: true, evidence: { links } }])
    expect(listObjections(world, b)).toEqual(
      expect.arrayContaining(['link.broken', 'rows.unavailable', 'ring.frozen']),
    )
    expect([...listObjections(world, a), ...listObjections(world, c)]).toEqual([])

    healPartition(world)
    world.run(6000)
    expect(hosts.flatMap((host) => listLinkFindings(world, host))).toEqual([])
    expect(listObjections(world, b)).toEqual([])
  })

  test.each(seeds(4, 14, 24, 34))(
    'a node may stop exactly if every node that reaches it keeps a majority (seed %i)',
    (seed) => {
      const { world, hosts } = bootstrapCluster(5, { seed })
      const random = Random.from(seed)
      const pairs = hosts.flatMap((one, i) => hosts.slice(i + 1).map((other) => [one, other]))
      // The first host stays connected to all, so that every pair has a relay.
      const cut = random.sample(pairs.slice(4), 1 + random.int(4))
      const reaches = (from: VirtualHost, to: VirtualHost): boolean =>
        from === to || !cut.some((pair) => pair.includes(from) && pair.includes(to))
      world.network.passes = reaches
      world.run(30_000)
      for (const stopping of hosts) {
        const others = hosts.filter((host) => host !== stopping)
        const losesMajority = others.some(
          (from) => reaches(from, stopping) && others.filter((to) => reaches(from, to)).length < 3,
        )
        expect(listObjections(world, stopping).includes('ring.frozen')).toBe(losesMajority)
      }
    },
  )
})

describe.each([
  [0, 1],
  [0, 2],
  [1, 2],
])('with the link between nodes %i and %i of three cut', (one, other) => {
  function formCutCluster() {
    const { world, hosts } = bootstrapCluster(3, { seed: 7 })
    createShopKeyspace(world, hosts, 2)
    world.run(15_000)
    cutLink(world, nth(hosts, one), nth(hosts, other))
    return { world, hosts }
  }

  test('a node joins and leaves the ring', () => {
    const { world, hosts } = formCutCluster()
    const joiner = startJoiningHost(world, 'n4')
    waitForRingRecord(world, [...hosts, joiner], ({ members }) => members.length === 4, 30_000)
    submitChange(world, nth(hosts, one), {
      kind: 'leave',
      hostId: joiner.hostId,
      force: false,
    })
    waitForRingRecord(world, hosts, ({ members }) => members.length === 3, 30_000)
    expect(listMarkedDown(world)).toEqual([])
  })

  test('a lock passes from node to node within a second of its release', () => {
    const { world, hosts } = formCutCluster()
    const clients = new LockClients(world)
    let holder = nth(hosts, one)
    let held = clients.acquire(holder, 'leader')
    clients.waitForGrant(held)
    for (const next of [other, one, 3 - one - other, other].map((i) => nth(hosts, i))) {
      const waiting = clients.acquire(next, 'leader')
      world.run(20_000)
      expect(clients.getFencingToken(held)).toBeDefined()
      expect(clients.getFencingToken(waiting)).toBeUndefined()
      clients.release(holder, held)
      expect(clients.waitForGrant(waiting)).toBeLessThan(1000)
      holder = next
      held = waiting
    }
  })
})
