/**
 * Tests gossip on unreliable links: loss, duplication, reordering, one-way failures and flapping.
 */
import { describe, expect, test } from '@jest/globals'
import { VOTES_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { Random } from '../../../src/base/random.ts'
import { createGossipSettings } from '../../../src/gossip/settings.ts'
import type { World } from '../../../simulations/engine/world.ts'
import {
  listMarkedDown,
  sumCounter,
  formCluster,
  nth,
  findEvents,
  hasGossipConverged,
} from './cluster-helpers.ts'

/**
 * The messages per second that a node may send: those that its probes cost on average, and a gossip
 * round in every period. Rounds run only while rumors are pending, which is about half the time at
 * 30 % loss. The unused rounds exceed the random variation of the probes several times.
 */
function computeMessageLimit(loss: number): number {
  const settings = createGossipSettings('lan')
  const delivered = 1 - loss
  const probes =
    1000 / settings.probePeriod + (1000 * settings.monitoredPeers) / settings.monitorPeriod
  const pingAndAck = 1 + delivered
  const tcpPingAndAck = 2
  // A relay that receives the ping-req pings the target, and then forwards the ack or sends a nack.
  const perRelay = 1 + delivered * (pingAndAck + 1)
  const retry = tcpPingAndAck + settings.indirectProbes * perRelay
  const perProbe = pingAndAck + (1 - delivered * delivered) * retry
  return probes * perProbe + (1000 * settings.gossipFanout) / settings.gossipPeriod
}

describe.each([
  { loss: 0.1, seed: 1 },
  { loss: 0.2, seed: 2 },
  { loss: 0.3, seed: 3 },
])('with $loss of all datagrams lost (seed $seed)', ({ loss, seed }) => {
  const { world, hosts } = formCluster(12, { seed })
  world.network.links.link = { ...world.network.links.link, loss }
  const since = world.now
  let messages = 0
  world.network.onSent = () => messages++
  world.run(20_000)
  const messageRate = messages / hosts.length / 20

  test('no live node is marked down', () => {
    expect(listMarkedDown(world, since)).toEqual([])
  })

  test('a node sends no more messages than its probes and gossip rounds account for', () => {
    expect(messageRate).toBeLessThan(computeMessageLimit(loss))
  })

  test('a crash is still detected', () => {
    const victim = nth(hosts, 7)
    world.crash(victim)
    const detectedAfterMs = world.until(
      () => findEvents(world, 'member.down', since).length === hosts.length - 1,
      20_000,
      250,
    )
    expect(detectedAfterMs).toBeDefined()
    expect(listMarkedDown(world, since)).toEqual([victim.name])
  })
})

test('views converge soon after a period in which half of all packets are lost (seed 4)', () => {
  const { world } = formCluster(12, { seed: 4 })
  const { link } = world.network.links
  world.network.links.link = { ...link, loss: 0.5 }
  world.run(30_000)
  world.network.links.link = link
  expect(world.until(() => hasGossipConverged(world), 10_000, 250)).toBeDefined()
})

test('a cluster forms although three of ten datagrams are lost (seed 5)', () => {
  const { world } = formCluster(12, { seed: 5, link: { loss: 0.3 } }, 0)
  expect(world.now).toBeLessThan(10_000)
})

test('duplicated and reordered datagrams have no effect (seed 6)', () => {
  const link = { repeated: 0.5, late: 0.3, lateMax: 120 }
  const { world, hosts } = formCluster(12, { seed: 6, link })
  world.run(15_000)
  expect(findEvents(world, 'member.suspect')).toEqual([])
  expect(findEvents(world, 'self.reborn')).toEqual([])
  expect(hasGossipConverged(world)).toBe(true)
  const since = world.now
  world.crash(nth(hosts, 3))
  world.run(12_000)
  expect(listMarkedDown(world, since)).toEqual(['n4'])
  expect(findEvents(world, 'member.down', since)).toHaveLength(11)
})

test('datagrams late by up to 3 s raise no false alarm (seed 7)', () => {
  const { world } = formCluster(12, { seed: 7, link: { late: 0.02, lateMax: 3000 } })
  world.run(30_000)
  expect(listMarkedDown(world)).toEqual([])
  expect(hasGossipConverged(world)).toBe(true)
})

describe.each([8, 9])('two nodes with a one-way link failure (seed %i)', (seed) => {
  const { world, hosts } = formCluster(10, { seed })
  const receiver = nth(hosts, 2)
  const sender = nth(hosts, 5)
  world.network.passes = (from, to) => !(from === sender && to === receiver)
  const since = world.now
  const before = countPackets(world)
  world.run(40_000)

  test('neither is marked down, because other nodes reach both', () => {
    expect(listMarkedDown(world, since)).toEqual([])
  })

  test('traffic and refutations stay low', () => {
    expect((countPackets(world) - before) / hosts.length / 40).toBeLessThan(9)
    expect(sumCounter(world, 'refutations')).toBeLessThan(5)
    expect(hasGossipConverged(world)).toBe(true)
  })
})

test('a node whose outgoing packets are all lost is marked down once, and recovers with its link (seed 10)', () => {
  const { world, hosts } = formCluster(8, { seed: 10 })
  const sender = nth(hosts, 3)
  world.network.passes = (from) => from !== sender
  world.run(40_000)
  const downs = findEvents(world, 'member.down').filter(
    ({ event }) => event.member.name === sender.name,
  )
  expect(downs).toHaveLength(7)
  const before = countPackets(world)
  world.run(20_000)
  expect((countPackets(world) - before) / hosts.length / 20).toBeLessThan(20)
  world.network.passes = () => true
  expect(world.until(() => hasGossipConverged(world), 5000)).toBeDefined()
  expect(findEvents(world, 'self.reborn')).toEqual([])
})

test('a link that flaps every second gets no node marked down (seed 11)', () => {
  const { world, hosts } = formCluster(10, { seed: 11 })
  const left = nth(hosts, 1)
  const right = nth(hosts, 6)
  world.network.passes = (from, to) => {
    const isFlappingLink = (from === left && to === right) || (from === right && to === left)
    return !isFlappingLink || Math.floor(world.now / 1000) % 2 === 0
  }
  world.run(40_000)
  expect(listMarkedDown(world)).toEqual([])
  expect(hasGossipConverged(world)).toBe(true)
})

test('a member with repeated 900 ms outages causes no cut (seed 12)', () => {
  const { world, hosts } = formCluster(10, { seed: 12 })
  const flapper = nth(hosts, 6)
  const random = Random.from(12).fork('flap')
  let isConnected = true
  world.network.passes = (from, to) => isConnected || (from !== flapper && to !== flapper)
  for (let at = 0; at < 40_000; at += 1000 + random.int(1000)) {
    world.after(at, () => {
      isConnected = false
      world.after(900, () => {
        isConnected = true
      })
    })
  }
  world.run(45_000)
  expect(findEvents(world, 'cut.detected')).toEqual([])
  expect(hasGossipConverged(world)).toBe(true)
})

function countPackets(world: World): number {
  return world.hosts.reduce((sum, host) => sum + host.packetsSent, 0)
}

describe('behind a limit on the size of datagrams (seed 10)', () => {
  const DATAGRAM_LIMIT = 352

  /** Publishes too much for one datagram to pass, and too little to be sent over a stream at once. */
  function publishBehindLimit(size: number): World {
    const { world, hosts } = formCluster(size, { seed: 10 })
    world.network.links.link = { ...world.network.links.link, datagramLimit: DATAGRAM_LIMIT }
    // No rumor carries an informing key, so it depends on anti-entropy.
    const value = new Uint8Array(400)
    world.sendCommand(nth(hosts, 0), { kind: 'publish', key: VOTES_METADATA_KEY, value })
    return world
  }

  const hasSpread = (world: World): boolean =>
    world.live.every(({ node }) => node?.getMetadata(VOTES_METADATA_KEY).size === 1)

  test.each([2, 40])('metadata reaches all of %i members, and none is marked down', (size) => {
    const world = publishBehindLimit(size)
    expect(world.until(() => hasSpread(world), 120_000, 1000)).toBeDefined()
    expect(listMarkedDown(world)).toEqual([])
  })

  test('metadata arrives although another member keeps changing the tables', () => {
    const world = publishBehindLimit(3)
    for (let i = 0; i < 30; i++) {
      world.sendCommand(nth(world.live, 1), { kind: 'publish', key: 'n', value: Uint8Array.of(i) })
      world.run(2000)
    }
    expect(hasSpread(world)).toBe(true)
  })
})
