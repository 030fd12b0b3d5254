/**
 * Tests locks on complete simulated nodes while the set of lock voters in the ring record changes.
 */
import { expect, test } from '@jest/globals'
import { known } from '../../src/base/assert.js'
import { recoverRing } from '../../src/cluster/changes/recovery.js'
import { ringKeys } from '../../src/cluster/durable-ring.js'
import { lockBytes } from '../../src/cluster/locks/lock-message.js'
import { clusterIdOf, type RingRecord } from '../../src/cluster/record/record.js'
import type { VirtualHost } from '../../simulations/host.js'
import type { World } from '../../simulations/world.js'
import { founded, intend, joiner, settle } from './ring-story.js'
import { nth, tales } from './story.js'

let claims = 0

/** @returns the ID of the lock request */
function ask(world: World, host: VirtualHost, name: string): number {
  const claim = ++claims
  world.tell(host, { kind: 'lock.acquire', claims: [{ claim, name, note: host.name }] })
  return claim
}

function release(world: World, host: VirtualHost, claim: number): void {
  world.tell(host, { kind: 'lock.release', claims: [claim] })
}

function tokenOf(world: World, claim: number): number | undefined {
  return tales(world, 'lock.granted').find(({ event }) => event.claim === claim)?.event.token
}

/** Runs the simulation until the request is granted, and returns its fencing token. */
function granted(world: World, claim: number, limit: number): number {
  world.until(() => tokenOf(world, claim) !== undefined, limit)
  return known(tokenOf(world, claim), `a grant within ${limit} ms`)
}

test('locks stay safe and available while the lock voters are reconfigured', () => {
  const { world, hosts } = founded(1, { seed: 3 })
  const first = nth(hosts, 0)
  const kept = ask(world, first, 'kept')
  let last = granted(world, ask(world, first, 'passed on'), 5000)
  const all = [first]
  let held = claims
  for (const name of ['n2', 'n3', 'n4', 'n5']) {
    all.push(joiner(world, name))
    for (let i = 0; i < 10; i++) {
      const by = nth(all, i % (all.length - 1))
      const next = ask(world, by, 'passed on')
      for (const host of all) release(world, host, held)
      const token = granted(world, next, 20_000)
      expect(token).toBeGreaterThan(last)
      last = token
      held = next
    }
    settle(world, all, ({ members }) => members.length === all.length, 60_000)
  }
  settle(world, all, ({ locks }) => locks?.voters.length === 5 && locks.before.length === 0, 60_000)
  intend(world, nth(all, 1), { kind: 'leave', hostId: nth(all, 4).hostId, force: false })
  const done = ({ locks }: RingRecord): boolean =>
    locks?.voters.includes(nth(all, 4).hostId) === false && locks.before.length === 0
  settle(world, all.slice(0, 4), done, 60_000)
  expect(tales(world, 'lock.lost')).toEqual([])
  const waits = ask(world, nth(all, 1), 'kept')
  world.run(30_000)
  expect(tokenOf(world, waits)).toBeUndefined()
  release(world, first, kept)
  granted(world, waits, 5000)
})

test('after a manual recovery, locks are granted only once old leases expire, with higher fencing tokens', () => {
  const { world, hosts } = founded(5, { seed: 4 })
  const survivors = hosts.slice(0, 2)
  const held = ask(world, nth(hosts, 0), 'report')
  const before = granted(world, held, 5000)
  const record = known(nth(hosts, 0).node?.record, 'a record')
  for (const host of hosts) world.crash(host)
  const ids = survivors.map(({ hostId }) => hostId)
  const made = recoverRing(record, ids)
  if (made.kind === 'refused') throw new Error(made.why)
  for (const host of survivors) {
    host.disk.set(ringKeys.record, made.sealed.bytes)
    world.start(host, world.seedsOf(host))
  }
  const next = ask(world, nth(hosts, 1), 'report')
  // The longest possible earlier lease must expire first.
  world.run(55_000)
  expect(tokenOf(world, next)).toBeUndefined()
  expect(granted(world, next, 60_000)).toBeGreaterThan(before + 2 ** 39)
})

test.each([
  [2, 'founded'],
  [3, 'founded'],
  [3, 'grown'],
])('in a ring of %i (%s), a lock voter restored from a backup resumes voting', (count, how) => {
  const { world, hosts: founders } = founded(how === 'grown' ? 1 : count, { seed: 5 })
  const hosts = [...founders]
  while (hosts.length < count) hosts.push(joiner(world, `n${hosts.length + 1}`))
  const isSeated = ({ locks }: RingRecord): boolean =>
    locks?.voters.length === (count === 2 ? 1 : 3) && locks.before.length === 0
  settle(world, hosts, isSeated, 60_000)
  const voter = known(
    hosts.find(({ node }) => node?.lockStanding?.votes),
    'a voter of the locks',
  )
  const other = known(
    hosts.find((host) => host !== voter),
    'another node',
  )
  const passOn = (limit: number): number => {
    const token = granted(world, ask(world, other, 'passed on'), limit)
    release(world, other, claims)
    world.run(1500)
    return token
  }
  const backup = new Map(voter.disk)
  for (let i = 0; i < 5; i++) passOn(5000)
  const before = passOn(5000)
  world.crash(voter)
  voter.disk = backup
  world.run(3000)
  world.start(voter, world.seedsOf(voter))
  // If this node was the only voter, lock state is reset after all earlier leases have expired.
  expect(passOn(count === 2 ? 90_000 : 15_000)).toBeGreaterThan(before)
  settle(world, hosts, isSeated, 10_000)
  const votes = (): number => hosts.filter(({ node }) => node?.lockStanding?.votes).length
  expect(world.until(() => votes() === (count === 2 ? 1 : 3), 10_000)).toBeDefined()
  const isMuted = hosts.some(({ node }) => node?.lockStanding?.muted === true)
  const { voters, before: copied, resets } = known(voter.node?.record?.record.locks, 'the voters')
  expect([isMuted, voters.length, copied, resets]).toEqual([
    false,
    count === 2 ? 1 : 3,
    [],
    count === 2 ? 1 : 0,
  ])
})

test("a replacement at a lock voter's address is not mistaken for that voter with a stale disk", () => {
  const { world, hosts } = founded(3, { seed: 5 })
  const [dead, by] = [nth(hosts, 0), nth(hosts, 1)]
  const passOn = (): void => {
    const before = claims
    granted(world, ask(world, by, 'passed on'), 5000)
    release(world, by, before + 1)
  }
  for (let i = 0; i < 20; i++) passOn()
  world.crash(dead)
  const heir = world.add('heir')
  const { address } = dead
  world.move(dead, heir.address)
  world.move(heir, address)
  heir.replaces = dead.hostId
  world.start(heir, [by.address])
  const isSeated = (): boolean => {
    const locks = heir.node?.record?.record.locks
    return locks?.voters.includes(heir.hostId) === true && locks.before.length === 0
  }
  for (const until = world.now + 60_000; world.now < until && !isSeated(); world.run(200)) passOn()
  expect(isSeated()).toBe(true)
  world.run(5000)
  expect(heir.node?.lockStanding).toEqual({ votes: true, muted: false })
  // Agents of older releases keep sending requests for the former voter to this address, with its
  // last known write count.
  const { record, digest } = known(heir.node?.record, 'a record')
  const cluster = parseInt(clusterIdOf(record, digest).slice(0, 12), 16)
  const head = { sender: by.hostId, cluster, since: record.locks?.since ?? 0, writes: 1e6 }
  const asks = known(lockBytes({ head, body: { kind: 'copy', after: '' } }), 'a message')
  world.drive(heir, (node, now) => node.receive(by.address, asks, 'stream', now))
  expect(heir.node?.lockStanding).toEqual({ votes: true, muted: false })
  world.crash(heir)
  world.start(heir, [by.address])
  world.drive(heir, (node, now) => node.receive(by.address, asks, 'stream', now))
  expect(heir.node?.lockStanding).toMatchObject({ muted: true })
})
