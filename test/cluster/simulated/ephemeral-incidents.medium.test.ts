/**
 * Production incidents for ephemeral (diskless) instances. In each scenario all live instances must
 * end up in one ring.
 */
import { expect, test } from '@jest/globals'
import { Node } from '../../../src/node/node.ts'
import type { RingRecord } from '../../../src/cluster/record/record.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { waitForRingRecord } from './ring-helpers.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'

/**
 * Nodes are ephemeral, except the host named `disk`.
 */
const createNode = (
  options: ConstructorParameters<typeof Node>[0],
  now: number,
  { name }: VirtualHost,
): Node => {
  return new Node({ ...options, ephemeral: name !== 'disk', lockTtl: 5000 }, now)
}

/** Bootstraps a ring of three instances and runs until it can grant locks. */
function startCluster(seed: number, names = ['a', 'b', 'c']) {
  const world = new World({ seed, expect: 3, make: createNode })
  const hosts = names.map((name) => world.add(name))
  const seeds = hosts.map(({ address }) => address)
  for (const host of hosts) world.start(host, seeds)
  world.run(15_000)
  const clusterId = (): string | undefined => nth(hosts, 0).node?.ringView().clusterId
  return { world, hosts, seeds, clusterId, originalClusterId: clusterId() }
}

/** Adds a host at the address of a dead one, like a replacement container. */
function addAtSameAddress(world: World, dead: VirtualHost, name: string): VirtualHost {
  const next = world.add(name)
  const { address } = dead
  world.move(dead, next.address)
  world.move(next, address)
  return next
}

function hasExactMembers(hosts: readonly VirtualHost[]): (record: RingRecord) => boolean {
  return ({ members, locks }) =>
    members.length === hosts.length &&
    members.every((member) => hosts.some(({ hostId }) => hostId === member.hostId)) &&
    locks?.before.length === 0
}

/** Returns whether the host acquires an uncontended lock within a second. */
function canAcquireLock(world: World, host: VirtualHost): boolean {
  const since = world.now
  const requestId = Math.round(since)
  world.sendCommand(host, {
    kind: 'lock.acquire',
    claims: [{ claim: requestId, name: `at ${requestId}`, note: '' }],
  })
  return world.until(() => findEvents(world, 'lock.granted', since).length > 0, 1000) !== undefined
}

test.each([500, 3000, 8000])(
  'locks stay available and the ring recovers if an instance keeps crashing %i ms after each start',
  (uptimeMs) => {
    const { world, hosts, seeds, clusterId, originalClusterId } = startCluster(1)
    const a = nth(hosts, 0)
    const b = nth(hosts, 1)
    const c = nth(hosts, 2)
    world.crash(c)
    let last = c
    for (let restart = 0; restart < 10; restart++) {
      last = addAtSameAddress(world, last, `c${restart}`)
      world.start(last, seeds)
      world.run(uptimeMs)
      expect(canAcquireLock(world, a)).toBe(true)
      world.crash(last)
      world.run(200)
    }
    const next = addAtSameAddress(world, last, 'mended')
    world.start(next, seeds)
    waitForRingRecord(world, [a, b, next], hasExactMembers([a, b, next]))
    expect(clusterId()).toBe(originalClusterId)
  },
)

test('an instance with a disk stays a member while ephemeral peers are replaced and while it is down', () => {
  const { world, hosts, seeds, clusterId, originalClusterId } = startCluster(2, ['disk', 'b', 'c'])
  const durableHost = nth(hosts, 0)
  const others = [nth(hosts, 1), nth(hosts, 2)]
  let liveHosts = [durableHost]
  for (const other of others) {
    world.crash(other)
    const next = addAtSameAddress(world, other, `next ${other.name}`)
    world.start(next, seeds)
    liveHosts = [...liveHosts, next]
    world.run(10_000)
  }
  waitForRingRecord(world, liveHosts, hasExactMembers(liveHosts))
  world.crash(durableHost)
  world.run(30_000)
  expect(canAcquireLock(world, nth(liveHosts, 1))).toBe(true)
  world.start(durableHost, seeds)
  waitForRingRecord(world, liveHosts, hasExactMembers(liveHosts))
  expect(clusterId()).toBe(originalClusterId)
})

test("the ring recovers if another cluster reuses a dead instance's address", () => {
  const { world, hosts, seeds, clusterId, originalClusterId } = startCluster(3)
  const a = nth(hosts, 0)
  const b = nth(hosts, 1)
  const dead = nth(hosts, 2)
  world.crash(dead)
  world.run(1000)
  const foreignNode = addAtSameAddress(world, dead, 'stranger')
  foreignNode.cluster = 'another'
  world.start(foreignNode)
  const next = world.add('next')
  world.start(next, seeds)
  waitForRingRecord(world, [a, b, next], hasExactMembers([a, b, next]))
  expect([clusterId(), canAcquireLock(world, next)]).toEqual([originalClusterId, true])
  expect(foreignNode.node?.view(world.now).members.map((member) => member.name)).toEqual([
    'stranger',
  ])
})

test('a new ring is bootstrapped if all instances are killed and restarted at the same addresses', () => {
  const { world, hosts, seeds, originalClusterId } = startCluster(4)
  for (const host of hosts) world.crash(host)
  const next = hosts.map((host) => addAtSameAddress(world, host, `next ${host.name}`))
  for (const host of next) world.start(host, seeds)
  waitForRingRecord(world, next, hasExactMembers(next))
  expect(nth(next, 0).node?.ringView().clusterId).not.toBe(originalClusterId)
  world.run(11_000)
  expect(canAcquireLock(world, nth(next, 0))).toBe(true)
})

test.each([
  { first: 'a', survives: false },
  { first: 'disk', survives: true },
])(
  'a node that has yielded to $first bootstraps after its death, unless the ring survives',
  ({ first, survives }) => {
    const world = new World({ seed: 1, expect: 1, make: createNode })
    const founder = world.add(first)
    const late = world.add('late')
    world.start(founder, [])
    waitForRingRecord(world, [founder], hasExactMembers([founder]))
    world.start(late, [founder.address])
    world.sendCommand(late, {
      kind: 'holdBootstrap',
      facts: [{ kind: 'peer-ring', what: '', steps: [] }],
    })
    while (late.node?.ringView().peers.length === 0) world.run(1)
    world.crash(founder)
    world.run(60_000)
    expect(late.node?.record).toBeUndefined()
    world.sendCommand(late, { kind: 'holdBootstrap', facts: [] })
    world.run(60_000)
    expect(late.node?.record === undefined).toBe(survives)
  },
)

test('a node with `expect` 1 bootstraps no ring while the last member of a frozen one runs', () => {
  const world = new World({ seed: 1, expect: 1, make: createNode })
  const founder = world.add('a')
  const survivor = world.add('b')
  const late = world.add('late')
  world.start(founder, [])
  waitForRingRecord(world, [founder], hasExactMembers([founder]))
  world.start(survivor, [founder.address])
  waitForRingRecord(world, [founder, survivor], hasExactMembers([founder, survivor]))
  const frozen = survivor.node?.ringView().clusterId
  const since = world.now + 1
  world.crash(founder)
  world.start(late, [survivor.address])
  world.run(8000)
  expect(survivor.node?.ringView().clusterId).toBe(frozen)
  expect(findEvents(world, 'ring.changed', since)).toEqual([])
})
