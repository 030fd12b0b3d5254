/** Tests that a cluster stabilizes by itself when its agents overload a shared CPU. */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { LinkOverride } from '../../../simulations/engine/links.ts'
import { World } from '../../../simulations/engine/world.ts'
import {
  findEvents,
  findMemberView,
  formCluster,
  getGossipView,
  hasGossipConverged,
  listHostNames,
  listMarkedDown,
  measureDetectionTime,
  nth,
} from './cluster-helpers.ts'
import { isKind } from './setting-effects.ts'

/**
 * Starts hosts almost simultaneously on one core, on which each processing step takes `stepMs` ms.
 */
function startOnSharedCore(world: World, count: number, stepMs: number): void {
  const hosts = Array.from({ length: count }, (_, index) => world.add(`n${index + 1}`))
  world.shareCores(hosts, 1, stepMs)
  hosts.forEach((host, index) =>
    world.after(index * 20, () => world.start(host, world.seedsOf(host))),
  )
}

/** Returns the core's utilization over the next ten seconds. */
function measureCpuUsage(world: World, stepMs: number): number {
  const before = world.steps
  world.run(10_000)
  return ((world.steps - before) * stepMs) / 10_000
}

test('thirty nodes started on one core converge and go idle without marking any node down (seed 1)', () => {
  const world = new World({ seed: 1 })
  const stepMs = 2
  startOnSharedCore(world, 30, stepMs)
  world.run(20_000)
  expect(hasGossipConverged(world)).toBe(true)
  const since = world.now
  expect(measureCpuUsage(world, stepMs)).toBeLessThan(0.4)
  expect([listMarkedDown(world), findEvents(world, 'member.suspect', since)]).toEqual([[], []])
})

test('twenty nodes whose acks are initially seconds late converge and stop suspecting each other (seed 1)', () => {
  const world = new World({ seed: 1 })
  const stepMs = 5
  startOnSharedCore(world, 20, stepMs)
  world.run(40_000)
  expect(hasGossipConverged(world)).toBe(true)
  const since = world.now
  expect(measureCpuUsage(world, stepMs)).toBeLessThan(0.6)
  expect([
    findEvents(world, 'member.suspect', since),
    findEvents(world, 'member.down', since),
  ]).toEqual([[], []])
})

/** Delays all that these hosts send by the same time. */
function slowDown(world: World, hosts: readonly VirtualHost[], delayMs: number): LinkOverride {
  const delay = { kind: 'uniform', from: delayMs, to: delayMs } as const
  const override = { from: listHostNames(hosts), link: { delay } }
  world.network.links.addOverride(override)
  return override
}

/** Delays what these hosts send by varying amounts, as a queue that keeps filling and draining does. */
function overload(world: World, hosts: readonly VirtualHost[]): LinkOverride {
  const delay = { kind: 'uniform', from: 0, to: 3000 } as const
  const override = { from: listHostNames(hosts), link: { delay } }
  world.network.links.addOverride(override)
  return override
}

/** Fifty rounds to three members each. */
const USUAL_GOSSIP_COUNT = 150

/** Returns how many messages a host sends in gossip rounds in ten seconds, while it always has a rumor. */
function countGossipWhilePublishing(world: World, host: VirtualHost): number {
  let count = 0
  world.network.onSent = (sent) => {
    if (sent.from === host && isKind('gossip', sent)) count++
  }
  for (let i = 0; i < 50; i++) {
    world.sendCommand(host, { kind: 'publish', key: 'counter', value: Uint8Array.of(i) })
    world.run(200)
  }
  return count
}

test('a fast node gossips less while half the members are overloaded, and as much as before afterwards (seed 1)', () => {
  const { world, hosts } = formCluster(12, { seed: 1 })
  const override = overload(world, hosts.slice(6))
  world.run(20_000)
  expect(countGossipWhilePublishing(world, nth(hosts, 0))).toBeLessThan(0.8 * USUAL_GOSSIP_COUNT)
  world.network.links.removeOverride(override)
  world.run(10_000)
  expect(countGossipWhilePublishing(world, nth(hosts, 0))).toBeGreaterThan(0.9 * USUAL_GOSSIP_COUNT)
})

test.each([
  { slowCount: 2, forMs: 0 },
  { slowCount: 11, forMs: 120_000 },
])(
  '$slowCount of 12 members on long links are no overload after $forMs ms (seed 1)',
  ({ slowCount, forMs }) => {
    const { world, hosts } = formCluster(12, { seed: 1 })
    slowDown(world, hosts.slice(-slowCount), 700)
    world.run(forMs)
    const isOverloaded = () => getGossipView(world, nth(hosts, 0)).overload !== 0
    expect(world.until(isOverloaded, 30_000, 200)).toBeUndefined()
  },
)

test('a slow member stays up over TCP when it receives no datagrams (seed 1)', () => {
  const { world, hosts } = formCluster(4, { seed: 1 })
  const slow = nth(hosts, 3)
  slowDown(world, [slow], 700)
  world.run(60_000)
  const since = world.now
  const { network } = world
  const sendDatagram = network.sendDatagram.bind(network)
  network.sendDatagram = (from, to, bytes, now) => {
    if (to !== slow.address) sendDatagram(from, to, bytes, now)
  }
  world.run(30_000)
  expect(listMarkedDown(world, since)).toEqual([])
})

test('a seed whose acks are all late counts as joined after the first (seed 1)', () => {
  const world = new World({ seed: 1 })
  const seed = world.add('seed')
  const joiner = world.add('joiner')
  slowDown(world, [seed], 2000)
  world.start(seed)
  world.start(joiner, [seed.address])
  world.run(2400)
  expect(getGossipView(world, joiner).seeds.map(({ state }) => state)).toEqual(['joined'])
})

test('a crash that only one prompt member observes is proven as quickly in an overload as without (seed 1)', () => {
  const { world, hosts } = formCluster(8, { seed: 1, settings: { monitoredPeers: 1 } })
  const victim = nth(hosts, 0)
  const [observerId] = findMemberView(world, victim, victim.hostId)?.observers ?? []
  const observer = nth(
    hosts.filter(({ hostId }) => hostId === observerId),
    0,
  )
  overload(world, hosts.filter((host) => host !== victim && host !== observer).slice(0, 4))
  world.run(30_000)
  const isOverloaded = () => (getGossipView(world, observer).overload ?? 0) > 0
  expect(world.until(isOverloaded, 120_000, 100)).toBeDefined()
  const since = world.now
  world.crash(victim)
  world.run(5000)
  expect(measureDetectionTime(world, [victim], [observer], since)).toBeLessThan(1500)
})

test('acks that waited during a long pause of the node itself do not slow its gossip (seed 1)', () => {
  const { world, hosts } = formCluster(12, { seed: 1 })
  const paused = nth(hosts, 0)
  const pingTimes: number[] = []
  world.network.onSent = (sent) => {
    if (sent.from === paused && isKind('ping', sent)) pingTimes.push(sent.at)
  }
  world.until(() => pingTimes.length > 1 && pingTimes.at(-1) === pingTimes.at(-2), 10_000, 0.1)
  world.stall(paused, 1600)
  world.run(1700)
  expect(findEvents(world, 'node.stalled').map(({ by }) => by)).toEqual([paused.name])
  const before = paused.packetsSent
  for (let i = 0; i < 20; i++) {
    world.sendCommand(paused, { kind: 'publish', key: 'counter', value: Uint8Array.of(i) })
    world.run(200)
  }
  expect(paused.packetsSent - before).toBeGreaterThan(45)
})
