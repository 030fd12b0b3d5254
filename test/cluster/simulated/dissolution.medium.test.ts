/** Which rings of ephemeral nodes dissolve when they meet, and which must not. */
import { expect, test } from '@jest/globals'
import { WORK_STOP_MS } from '../../../src/cluster/lock-durations.ts'
import { Node } from '../../../src/node/node.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { findEvents, nth } from '../../gossip/simulated/cluster-helpers.ts'
import { LockClients } from './lock-clients.ts'
import {
  getRingRecord,
  getRingView,
  healPartition,
  partitionHosts,
  waitForRingRecord,
} from './ring-helpers.ts'

/**
 * Adds the hosts of two rings, which cannot reach each other. The first host of each bootstraps it.
 * A name that ends with `disk` has one.
 * One that begins with `web` is an application host.
 */
function createRings(olderNames: readonly string[], youngerNames: readonly string[]) {
  const world = new World({
    seed: 1,
    make: (options, now, { name }) =>
      new Node(
        {
          ...options,
          expect: [olderNames[0], youngerNames[0]].includes(name) ? 1 : 0,
          ephemeral: !name.endsWith('disk'),
          standby: name.startsWith('web'),
          lockTtl: 5000,
        },
        now,
      ),
  })
  const older = olderNames.map((name) => world.add(name))
  const younger = youngerNames.map((name) => world.add(name))
  partitionHosts(world, younger)
  const start = (hosts: readonly VirtualHost[], seeds = world.hosts): void => {
    const addresses = seeds.map(({ address }) => address)
    for (const host of hosts) world.start(host, addresses)
    world.until(() => hosts.every(({ node }) => node?.record !== undefined), 10_000)
    waitForRingRecord(world, hosts, ({ members }) => members.length === hosts.length)
  }
  return { world, older, younger, start, clients: new LockClients(world) }
}

/** Starts both rings, and lets the first host of each hold the same lock. */
function splitWithHolders(olderNames: readonly string[], youngerNames: readonly string[]) {
  const rings = createRings(olderNames, youngerNames)
  const claims = [rings.older, rings.younger].map((hosts) => {
    rings.start(hosts)
    const claim = rings.clients.acquire(nth(hosts, 0), 'job')
    rings.clients.waitForGrant(claim)
    return claim
  })
  return { ...rings, claims }
}

const listDissolved = (world: World): string[] =>
  findEvents(world, 'ring.dissolved')
    .map(({ by }) => by)
    .sort()

test('the younger ring dissolves although it is larger, and every hold ends', () => {
  const { world, older, clients, claims } = splitWithHolders(['a'], ['x', 'y', 'z'])
  const { clusterId } = getRingView(nth(older, 0))
  const tokens = claims.map((claim) => clients.getFencingToken(claim) ?? Infinity)
  healPartition(world)
  waitForRingRecord(world, world.hosts, ({ members }) => members.length === 4)
  expect(listDissolved(world)).toEqual(['x', 'y', 'z'])
  expect(getRingView(nth(older, 0)).clusterId).toBe(clusterId)
  expect(claims.map((claim) => clients.getFencingToken(claim))).toEqual([undefined, undefined])
  const next = clients.acquire(nth(older, 0), 'another')
  clients.waitForGrant(next)
  expect(clients.getFencingToken(next)).toBeGreaterThan(Math.max(...tokens))
})

test('an application host follows its dissolving ring, and does not hold it up', () => {
  const { world, older, younger } = splitWithHolders(['a'], ['x', 'y'])
  const host = world.add('web')
  partitionHosts(world, [...younger, host])
  world.start(host, [nth(younger, 0).address])
  world.run(5000)
  healPartition(world)
  waitForRingRecord(world, world.hosts, ({ members }) => members.length === 3)
  expect(listDissolved(world)).toEqual(['web', 'x', 'y'])
  expect(getRingView(host).clusterId).toBe(getRingView(nth(older, 0)).clusterId)
})

test('no lock is granted until a holder that has missed the dissolution has stopped', () => {
  const { world, older, younger, clients } = splitWithHolders(['a'], ['x', 'y', 'z'])
  const holder = nth(younger, 0)
  clients.acquire(nth(older, 0), 'job')
  const since = world.now
  // The holder renews its lease until the last moment.
  world.network.passes = (from, to) =>
    ![from, to].includes(holder) || (younger.includes(from) && younger.includes(to))
  world.until(() => listDissolved(world).length > 0, 10_000, 1)
  partitionHosts(world, [holder])
  world.until(() => findEvents(world, 'lock.granted', since).length > 0, 30_000)
  const lost = findEvents(world, 'lock.lost', since).filter(({ by }) => by === 'x')
  const granted = nth(findEvents(world, 'lock.granted', since), 0)
  expect(granted.at - nth(lost, 0).at).toBeGreaterThanOrEqual(WORK_STOP_MS)
})

test('a ring that has granted nothing dissolves without ending the holds of the other', () => {
  const { world, older, younger, start, clients } = createRings(['a', 'b', 'c'], ['x', 'y'])
  start(older)
  const claim = clients.acquire(nth(older, 0), 'job')
  clients.waitForGrant(claim)
  start(younger)
  healPartition(world)
  waitForRingRecord(world, world.hosts, ({ members }) => members.length === 5)
  world.run(15_000)
  expect(listDissolved(world)).toEqual(['x', 'y'])
  expect(findEvents(world, 'lock.lost')).toEqual([])
})

test.each([
  { situation: 'the older has a disk', older: ['a', 'b', 'a-disk'], younger: ['x'] },
  { situation: 'the younger has a disk', older: ['a'], younger: ['x', 'y', 'x-disk'] },
])('both rings keep their holds if $situation, even on a dead member', (names) => {
  const { world } = splitWithHolders(names.older, names.younger)
  for (const host of world.hosts) if (host.name.endsWith('disk')) world.crash(host)
  world.run(10_000)
  healPartition(world)
  world.run(40_000)
  expect(findEvents(world, 'cluster.foreign').length).toBeGreaterThan(0)
  expect([listDissolved(world), findEvents(world, 'lock.lost')]).toEqual([[], []])
})

test.each([
  { situation: 'nothing else has happened', happen: () => undefined },
  {
    situation: 'a member has rejoined under a new host ID',
    happen: (world: World, paused: VirtualHost) => {
      const formerId = paused.node?.self
      world.stall(paused, 25_000)
      world.run(35_000)
      expect(paused.node?.self).not.toBe(formerId)
    },
  },
])("a ring at a dead member's address stays apart if $situation", ({ happen }) => {
  const { world, older, younger, start } = createRings(['a', 'b', 'c', 'd'], ['staging'])
  const dead = nth(older, 2)
  const stranger = nth(younger, 0)
  start(older, older)
  world.run(15_000)
  world.crash(dead)
  world.run(20_000)
  happen(world, nth(older, 1))
  const { address } = dead
  world.move(dead, stranger.address)
  world.move(stranger, address)
  start(younger, [])
  healPartition(world)
  world.run(40_000)
  expect(findEvents(world, 'cluster.foreign').length).toBeGreaterThan(0)
  expect(listDissolved(world)).toEqual([])
  expect(getRingRecord(nth(older, 0)).locks?.cutoff).toBeUndefined()
})

test.each([
  { lister: 'the instance that bootstrapped the ring', index: 0 },
  { lister: 'an instance that joined later', index: 1 },
])('a local port that was silent for $lister dissolves the ring there', ({ index }) => {
  const { world, older, younger } = createRings(['a', 'b'], ['x'])
  for (const [i, host] of world.hosts.entries()) world.move(host, `127.0.0.1:${7946 + i}`)
  const other = nth(younger, 0)
  for (const [i, host] of older.entries()) {
    const seeds = [...older.slice(0, i), ...(i === index ? [other] : [])]
    world.start(
      host,
      seeds.map(({ address }) => address),
    )
    world.run(15_000)
  }
  world.start(other, [])
  world.run(5000)
  healPartition(world)
  world.run(40_000)
  expect(findEvents(world, 'cluster.foreign').length).toBeGreaterThan(0)
  expect(listDissolved(world)).toEqual(['x'])
})

test('a leftover of an older ring joins the younger one, which keeps its holds', () => {
  const { world, older, younger, clients, claims } = splitWithHolders(['a', 'b', 'c'], ['x'])
  const leftover = nth(older, 0)
  world.stall(leftover, 20_000)
  for (const host of older.slice(1)) world.crash(host)
  healPartition(world)
  const isJoined = (): boolean => getRingRecord(nth(younger, 0)).members.length === 2
  expect(world.until(isJoined, 60_000)).toBeDefined()
  expect(listDissolved(world)).toEqual([])
  expect(clients.getFencingToken(nth(claims, 1))).toBeDefined()
})
