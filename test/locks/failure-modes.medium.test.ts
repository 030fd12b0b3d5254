/**
 * Tests locks under one kind of failure at a time, in virtual time. test/simulations/swarm/seeds.slow.test.ts
 * combines the failures at random.
 */
import { describe, expect, test } from '@jest/globals'
import { FencedCounter } from '../../simulations/swarm/locks/checkers/fenced-counter.ts'
import { sample } from '../harness/soak.ts'
import { LockCluster, LEASE_TTL_MS } from './lock-cluster.ts'

/** Voters wait 2% longer than the lease, and waiters poll them periodically. */
const MAX_TAKEOVER_MS = LEASE_TTL_MS * 1.02 + 1000

test('a holder paused for longer than its TTL gets lock.lost on resuming, and its fencing token is rejected', () => {
  const cluster = new LockCluster(4, 3)
  const { world } = cluster
  const counter = new FencedCounter()
  const first = cluster.acquire('n4', 'report')
  const old = cluster.waitForGrant(first)
  const read = counter.read(old.token)
  const resumesAt = world.now + 3 * LEASE_TTL_MS
  world.stall(cluster.host('n4'), 3 * LEASE_TTL_MS)
  const second = cluster.acquire('n1', 'report')
  const next = cluster.waitForGrant(second, MAX_TAKEOVER_MS)
  expect(next.token).toBeGreaterThan(old.token)
  expect(counter.write(next.token, counter.read(next.token) ?? -1)).toBe('written')
  expect(cluster.eventsFor('lock.lost', first)).toEqual([])
  world.run(resumesAt - world.now)
  expect(cluster.eventsFor('lock.lost', first)).toHaveLength(1)
  expect(counter.write(old.token, read ?? -1)).toBe('refused')
})

describe('lock takeover with clock drift', () => {
  /**
   * Partitions the holder, lets another agent take the lock over, and returns both grants and the
   * time of lock.lost.
   */
  function runTakeover(slow: number, fast: number) {
    const cluster = new LockCluster(5, 3)
    const { world } = cluster
    world.setClockRate(cluster.host('n4'), slow)
    for (const name of ['n1', 'n2', 'n3']) world.setClockRate(cluster.host(name), fast)
    const first = cluster.acquire('n4', 'report')
    const old = cluster.waitForGrant(first)
    world.run(2 * LEASE_TTL_MS)
    world.network.passes = (from, to) => from.name !== 'n4' && to.name !== 'n4'
    const next = cluster.waitForGrant(cluster.acquire('n5', 'report'), 3 * LEASE_TTL_MS)
    world.run(3 * LEASE_TTL_MS)
    return { old, next, lost: cluster.eventsFor('lock.lost', first)[0]?.at ?? NaN }
  }

  test('at 2% drift, the old holder loses the lock before the new one is granted it', () => {
    const { next, lost } = runTakeover(0.99, 1.0099)
    expect(next.at - lost).toBeGreaterThan(95)
  })

  test('at much higher drift, the holders overlap and the fencing token rejects the old one', () => {
    const { old, next, lost } = runTakeover(0.7, 1.3)
    expect(next.at).toBeLessThan(lost)
    const counter = new FencedCounter()
    const read = counter.read(old.token) ?? -1
    expect(counter.write(next.token, counter.read(next.token) ?? -1)).toBe('written')
    expect(counter.write(old.token, read)).toBe('refused')
  })
})

test.each([
  [1, 4000],
  [3, 4000],
  [5, 2000],
  [5, 10_000],
])('no lock is lost in a rolling restart of %i voters, %i ms apart', (voters, intervalMs) => {
  for (let seed = 1; seed <= sample(200, 5); seed++) {
    const cluster = new LockCluster(voters + 2, voters, { seed })
    const { world } = cluster
    const holder = `n${voters + 1}`
    const rival = `n${voters + 2}`
    const held = cluster.acquire(holder, 'report')
    cluster.waitForGrant(held)
    const waitingClaim = cluster.acquire(rival, 'report')
    for (const voter of world.hosts.slice(0, voters)) {
      world.crash(voter)
      world.run(Math.min(500, intervalMs / 4))
      world.start(voter)
      world.run(intervalMs - Math.min(500, intervalMs / 4))
    }
    world.run(2 * LEASE_TTL_MS)
    expect([
      seed,
      cluster.eventsFor('lock.lost', held),
      cluster.eventsFor('lock.granted', waitingClaim),
    ]).toEqual([...[seed, [], []]])
    cluster.release(holder, held)
    cluster.waitForGrant(waitingClaim)
  }
})

test('without a voter majority, held locks are lost and new requests wait with the reason "majority"', () => {
  const cluster = new LockCluster(4, 3)
  const { world } = cluster
  const held = cluster.acquire('n1', 'report')
  cluster.waitForGrant(held)
  world.crash(cluster.host('n2'))
  world.crash(cluster.host('n3'))
  const request = cluster.acquire('n4', 'another')
  world.run(2 * LEASE_TTL_MS)
  expect(cluster.eventsFor('lock.lost', held)).toHaveLength(1)
  expect(cluster.eventsFor('lock.waiting', request).map(({ why }) => why)).toContain('majority')
  expect(cluster.eventsFor('lock.granted', request)).toEqual([])
  for (const name of ['n2', 'n3']) world.start(cluster.host(name))
  cluster.waitForGrant(request, LEASE_TTL_MS)
})

test('tokens keep increasing and a held lock stays exclusive while the voter set changes', () => {
  const cluster = new LockCluster(6, 1)
  const { world } = cluster
  const held = cluster.acquire('n6', 'kept')
  cluster.waitForGrant(held)
  const voterSets = [['n1', 'n2', 'n3'], ['n4'], ['n2', 'n4', 'n5'], ['n1', 'n3', 'n6'], ['n2']]
  let last = 0
  for (const names of voterSets) {
    world.configurations.reconfigure(world.getHostIds(names))
    world.broadcastRecord()
    for (let i = 0; i < 20; i++) {
      const by = `n${1 + (i % 5)}`
      const claim = cluster.acquire(by, 'passed on')
      const { token } = cluster.waitForGrant(claim, LEASE_TTL_MS)
      expect(token).toBeGreaterThan(last)
      last = token
      cluster.release(by, claim)
      for (const { hostId, node } of world.hosts)
        if (world.configurations.recordTransfer(hostId, node?.locks.transferredEpoch ?? 0))
          world.broadcastRecord()
    }
    expect(world.configurations.newest.before).toEqual([])
  }
  world.run(3 * LEASE_TTL_MS)
  expect(cluster.eventsFor('lock.lost', held)).toEqual([])
  const waitingClaim = cluster.acquire('n1', 'kept')
  world.run(2 * LEASE_TTL_MS)
  expect(cluster.eventsFor('lock.granted', waitingClaim)).toEqual([])
  cluster.release('n6', held)
  cluster.waitForGrant(waitingClaim)
})

test.each([
  ['none', '', 'empty'],
  ['256 bytes', 'x'.repeat(256), '255'],
  ['one megabyte', 'x'.repeat(2 ** 20), '255'],
  ['an escape code', '\u001b[2J', 'control'],
  ['two lines', 'a\nb', 'control'],
  ['a NUL character', 'a\u0000', 'control'],
  ['a lone surrogate', '\ud800', 'surrogate'],
])('an invalid lock name is rejected without affecting later requests: %s', (_, name, rule) => {
  const cluster = new LockCluster(1, 1)
  const claims = [{ claim: 1, name, note: '' }]
  const why = cluster.host('n1').node?.locks.command({ kind: 'lock.acquire', claims }, 0)
  expect(why).toContain(rule)
  cluster.waitForGrant(cluster.acquire('n1', 'fine'))
})

test.each([
  ['255 bytes', 'x'.repeat(255)],
  ['letters of two bytes', 'é'.repeat(127)],
  ...['a b/c:d%', '🦜', '__proto__', 'constructor', '..'].map((name) => [name, name] as const),
])('a lock with an unusual but valid name survives voter restarts: %s', (_, name) => {
  const cluster = new LockCluster(4, 3)
  const claim = cluster.acquire('n4', name)
  cluster.waitForGrant(claim)
  const waitingClaim = cluster.acquire('n1', name)
  for (const voter of ['n1', 'n2', 'n3']) {
    cluster.world.crash(cluster.host(voter))
    cluster.world.start(cluster.host(voter))
    cluster.world.run(LEASE_TTL_MS / 2)
  }
  const again = cluster.acquire('n1', name)
  cluster.world.run(LEASE_TTL_MS)
  expect([waitingClaim, again].flatMap((each) => cluster.eventsFor('lock.granted', each))).toEqual(
    [],
  )
  cluster.release('n4', claim)
  cluster.waitForGrant(again, 2 * LEASE_TTL_MS)
})

test('a new voter that reached too few previous voters finishes its state transfer from an active voter', () => {
  const cluster = new LockCluster(5, 5, { maxConfigurationDelay: 0 })
  const { world } = cluster
  const late = cluster.host('n3')
  const reachable = ['n1', 'n3'].map((name) => cluster.host(name))
  // n3 reaches only n1, and two of the five previous voters are not a majority.
  world.network.passes = (from, to) =>
    ![from, to].includes(late) || (reachable.includes(from) && reachable.includes(to))
  world.configurations.reconfigure(world.getHostIds(['n1', 'n2', 'n3']))
  world.broadcastRecord()
  world.run(1000)
  for (const { hostId, node } of world.hosts)
    if (world.configurations.recordTransfer(hostId, node?.locks.transferredEpoch ?? 0))
      world.broadcastRecord()
  expect(late.node?.locks.voterStatus.votes).toBe(false)
  // The only active voter left is n1, which n3 has already read.
  world.crash(cluster.host('n2'))
  world.network.passes = () => true
  world.run(1000)
  expect(late.node?.locks.voterStatus.votes).toBe(true)
})

test('voters that take over from a reset voter set also wait for old sessions to expire', () => {
  const cluster = new LockCluster(7, 3)
  const { world } = cluster
  const holder = cluster.host('n7')
  const old = cluster.acquire('n7', 'report')
  cluster.waitForGrant(old)
  for (const name of ['n1', 'n2']) world.crash(cluster.host(name))
  // The holder is partitioned and does not learn of the new voters.
  world.network.passes = (from, to) => ![from, to].includes(holder)
  const announceToOthers = (): void => {
    const configuration = world.configurations.newest
    for (const host of world.live)
      if (host !== holder) world.sendCommand(host, { kind: 'reconfigure', configuration })
    world.run(100)
  }
  world.configurations.reset(world.getHostIds(['n3', 'n4', 'n5']))
  announceToOthers()
  world.configurations.reconfigure(world.getHostIds(['n4', 'n5', 'n6']))
  announceToOthers()
  const next = cluster.waitForGrant(cluster.acquire('n4', 'report'), 100_000)
  expect(cluster.eventsFor('lock.lost', old)[0]?.at).toBeLessThan(next.at)
})
