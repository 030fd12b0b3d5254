/**
 * Regression tests for the changes that nodes request by themselves, after outages and partitions.
 */
import { describe, expect, test } from '@jest/globals'
import { withDefaults } from '../../../src/base/settings/settings.ts'
import { Node } from '../../../src/node/node.ts'
import { ringSettings } from '../../../src/cluster/ring-settings.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import {
  bootstrapCluster,
  healPartition,
  submitChange,
  startJoiningHost,
  createShopKeyspace,
  listRingMembers,
  partitionHosts,
  getRingRecord,
  getRingView,
  waitForRingRecord,
} from './ring-helpers.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'
import { diagnoseAt } from './doctor-helpers.ts'

const SECOND = 1000
const MINUTE = 60_000
const HOUR = 3_600_000
const JOINER_TIMEOUT_MS = 40 * SECOND
const AUTO_REPLACE = { autoReplace: 'true', autoReplaceAfter: '300' }

/** Four nodes and a keyspace with three replicas. Nodes in `slow` never finish streaming. */
function createRing(settings: Readonly<Record<string, string>> = {}) {
  const timeouts = withDefaults(ringSettings, { joiningNodeTimeout: JOINER_TIMEOUT_MS })
  const { world, hosts } = bootstrapCluster(4, {
    seed: 1,
    keepsData: true,
    make: (options, now) => new Node({ ...options, ringSettings: timeouts }, now),
  })
  const n1 = nth(hosts, 0)
  const n4 = nth(hosts, 3)
  createShopKeyspace(world, hosts)
  for (const [name, value] of Object.entries(settings))
    submitChange(world, n1, { kind: 'configure', name, value })
  waitForRingRecord(world, hosts, ({ config }) => config.length === Object.keys(settings).length)

  const slow = new Set<string>()
  const stream = (): void => {
    for (const host of world.live.filter(({ name }) => !slow.has(name)))
      for (const { move } of host.node?.ringView().copies ?? [])
        world.sendCommand(host, { kind: 'copied', move })
    world.after(2 * SECOND, stream)
  }
  stream()
  return {
    world,
    hosts,
    n1,
    n4,
    slow,
    start: (host: VirtualHost) => world.start(host, world.seedsOf(host)),
    stop: (host: VirtualHost) => {
      world.sendCommand(host, { kind: 'drain' })
      world.run(2 * SECOND)
      world.crash(host)
    },
    listBans: () => getRingRecord(n1).banned.map(({ name, as }) => `${name} ${as}`),
  }
}

describe('autoReplace', () => {
  test('does not count a full shutdown as downtime, and counts the time after it', () => {
    const { world, hosts, start, stop, listBans } = createRing(AUTO_REPLACE)
    hosts.toReversed().forEach(stop)
    world.run(HOUR)
    hosts.slice(0, 3).forEach(start)
    world.run(4 * MINUTE)
    expect(listBans()).toEqual([])
    world.run(1.5 * MINUTE)
    expect(listBans()).toEqual(['n4 removed'])
  })

  test.each(['drain', 'power cut'])(
    'is announced by the doctor with the observed time left after a %s',
    (shutdown) => {
      const { world, hosts, n1, start, stop } = createRing(AUTO_REPLACE)
      for (const host of hosts.toReversed()) {
        if (shutdown === 'drain') stop(host)
        else world.crash(host)
      }
      world.run(HOUR)
      hosts.slice(0, 3).forEach(start)
      world.run(100 * SECOND)
      const finding = diagnoseAt(world, n1).find(({ code }) => code === 'node.expiring')
      expect(finding).toMatchObject({
        node: 'n4',
        evidence: { secondsLeft: expect.closeTo(200, -1) },
      })
    },
  )

  test('does not count a pause of all voters as downtime', () => {
    const { world, n4, stop, listBans } = createRing(AUTO_REPLACE)
    stop(n4)
    for (const host of world.live) world.stall(host, 10 * MINUTE)
    world.run(11 * MINUTE)
    expect(listBans()).toEqual([])
  })

  test('does not count a pause as downtime if a command is the first input after it', () => {
    const { world, n1, n4, stop, listBans } = createRing(AUTO_REPLACE)
    stop(n4)
    for (const host of world.live) world.stall(host, 10 * MINUTE)
    const since = world.now
    world.run(10 * MINUTE - 1)
    for (const host of world.live)
      world.sendCommand(host, { kind: 'behind', epoch: 0, by: n1.hostId })
    // A request to remove n4 would be published as metadata, even if it were withdrawn at once.
    expect(findEvents(world, 'member.facts', since)).toEqual([])
    expect(findEvents(world, 'node.stalled', since)).toHaveLength(3)
    world.run(MINUTE)
    expect(listBans()).toEqual([])
    world.run(5 * MINUTE)
    expect(listBans()).toEqual(['n4 removed'])
  })

  test.each([1, 80])(
    'removes a node that died in a power cut of %i h, also if all voters restart again',
    (hours) => {
      const { world, hosts, start, listBans } = createRing(AUTO_REPLACE)
      for (const downtime of [hours * HOUR, SECOND]) {
        for (const host of hosts) world.crash(host)
        world.run(downtime)
        hosts.slice(0, 3).forEach(start)
        world.run(20 * SECOND)
      }
      world.run(5.5 * MINUTE)
      expect(listBans()).toEqual(['n4 removed'])
    },
  )

  test('keeps a node that left on purpose, also after gossip has forgotten it', () => {
    const { world, hosts, n4, start, listBans } = createRing(AUTO_REPLACE)
    world.sendCommand(n4, { kind: 'leave' })
    world.run(5 * SECOND)
    for (const host of hosts) world.crash(host)
    world.run(80 * HOUR)
    hosts.slice(0, 3).forEach(start)
    world.run(6 * MINUTE)
    expect(listBans()).toEqual([])
  })

  test('removes a node whose replacement died while streaming', () => {
    const { world, n4, slow, start, listBans } = createRing(AUTO_REPLACE)
    world.crash(n4)
    const n5 = Object.assign(world.add('n5'), { replaces: 'n4' })
    slow.add('n5')
    start(n5)
    world.run(30 * SECOND)
    world.crash(n5)
    world.run(5.5 * MINUTE)
    expect(listBans()).toEqual(['n5 cancelled'])
    world.run(5 * MINUTE)
    expect(listBans().sort()).toEqual(['n4 removed', 'n5 cancelled'])
  })
})

describe('a join that is still streaming', () => {
  function createJoin() {
    const ring = createRing()
    ring.slow.add('n5')
    const n5 = startJoiningHost(ring.world, 'n5')
    return { ...ring, n5 }
  }

  test('is not cancelled because one voter cannot reach the joiner', () => {
    const { world, n1, n4, n5, listBans } = createJoin()
    world.network.passes = (...link) => !(link.includes(n4) && link.includes(n5))
    world.run(10 * SECOND)
    startJoiningHost(world, 'n6')
    world.run(2 * JOINER_TIMEOUT_MS)
    expect(listRingMembers(getRingRecord(n1))).toContain('n5 joining')
    expect(listBans()).toEqual([])
  })

  test('is not cancelled by a voter that returns from a partition', () => {
    const { world, n4, listBans } = createJoin()
    world.run(10 * SECOND)
    startJoiningHost(world, 'n6')
    world.run(10 * SECOND)
    partitionHosts(world, [n4])
    world.run(2 * JOINER_TIMEOUT_MS)
    expect(getRingView(n4).localRequests).toEqual([])
    healPartition(world)
    world.run(20 * SECOND)
    expect(listBans()).toEqual([])
  })

  test('is not cancelled until a majority of the voters has seen the joiner down for long enough', () => {
    const { world, n1, n5, start, listBans } = createJoin()
    world.run(10 * SECOND)
    startJoiningHost(world, 'n6')
    world.crash(n5)
    world.run(JOINER_TIMEOUT_MS - 6 * SECOND)
    // A restarted voter counts the downtime from its start, so only n1's timeout expires.
    for (const voter of ['n2', 'n3', 'n4'].map((name) => world.host(name))) {
      world.crash(voter)
      start(voter)
      world.run(2 * SECOND)
    }
    world.run(12 * SECOND)
    expect(getRingView(n1).localRequests).toHaveLength(1)
    expect(listRingMembers(getRingRecord(n1))).toContain('n5 joining')
    expect(listBans()).toEqual([])
    world.run(JOINER_TIMEOUT_MS)
    expect(listBans()).toEqual(['n5 cancelled'])
  })

  test('is not cancelled by a replacement that starts while the joiner pauses', () => {
    const { world, n1, n5, start, listBans } = createJoin()
    world.run(10 * SECOND)
    world.stall(n5, 100)
    start(Object.assign(world.add('n6'), { replaces: 'n5' }))
    world.run(40 * SECOND)
    expect(listRingMembers(getRingRecord(n1))).toEqual(['n1', 'n2', 'n3', 'n4', 'n5 joining'])
    expect(listBans()).toEqual([])
  })

  test('is cancelled after the timeout if the joiner restarts at once with an empty disk', () => {
    const { world, n5, start, listBans } = createJoin()
    world.run(10 * SECOND)
    world.crash(n5)
    world.loseDisk(n5)
    start(n5)
    world.run(JOINER_TIMEOUT_MS + 20 * SECOND)
    expect(listBans()).toEqual(['n5 cancelled'])
  })
})

describe('after a node has changed its address, a node with its name and an empty disk', () => {
  test.each([
    {
      scenario: 'replaces it if it has the new address',
      hasNewAddress: true,
      expected: ['n4 replaced'],
    },
    {
      scenario: 'does not replace it if it has the former address',
      hasNewAddress: false,
      expected: [],
    },
  ])('$scenario', ({ hasNewAddress, expected }) => {
    const { world, n4, start, stop, listBans } = createRing()
    const formerAddress = n4.address
    stop(n4)
    world.move(n4, '10.9.9.9:7946')
    start(n4)
    world.run(10 * SECOND)
    stop(n4)
    world.loseDisk(n4)
    if (!hasNewAddress) world.move(n4, formerAddress)
    start(n4)
    world.run(30 * SECOND)
    expect(listBans()).toEqual(expected)
  })
})

test('an ephemeral ring replaces a dead member although a keyspace has only two replicas', () => {
  const { world, hosts } = bootstrapCluster(3, {
    seed: 1,
    make: (options, now) => new Node({ ...options, ephemeral: true }, now),
  })
  createShopKeyspace(world, hosts, 2)
  world.crash(nth(hosts, 2))
  startJoiningHost(world, 'n4')
  waitForRingRecord(
    world,
    world.live,
    (record) => listRingMembers(record).join() === 'n1,n2,n4',
    30 * SECOND,
  )
})

test('an ephemeral ring removes a dead member although fewer nodes than replicas remain', () => {
  const { world, hosts } = bootstrapCluster(3, {
    seed: 1,
    make: (options, now) => new Node({ ...options, ephemeral: true }, now),
  })
  createShopKeyspace(world, hosts, 3)
  world.crash(nth(hosts, 2))
  waitForRingRecord(world, world.live, ({ members }) => members.length === 2, 30 * SECOND)
})

test("a restarted node's persisted down state does not make peers mark a slow member down", () => {
  const world = new World({ seed: 1 })
  const hosts = world.boot(6)
  const isolated = nth(hosts, 5)
  world.run(10 * SECOND)
  const delay = { kind: 'uniform', from: 200, to: 210 } as const
  world.network.links.addOverride({ from: ['n3'], link: { delay } })
  world.run(MINUTE)
  const from = world.now
  partitionHosts(world, [isolated])
  world.run(2 * MINUTE)
  world.crash(isolated)
  healPartition(world)
  world.start(isolated, [nth(hosts, 0).address])
  world.run(20 * SECOND)
  const downEvents = findEvents(world, 'member.down').filter(
    ({ at, by, event }) => at > from && by !== 'n6' && event.member.name === 'n3',
  )
  expect(downEvents).toEqual([])
})
