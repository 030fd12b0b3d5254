/** Tests locks across restarts of agents and voters. */
import { expect, test } from '@jest/globals'
import { injectDisturbance } from '../../simulations/engine/disturbance.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { encodeLockMessage, decodeLockMessage } from '../../src/locks/lock-message.ts'
import { LockCluster, LEASE_TTL_MS } from './lock-cluster.ts'

test('once the startup grace period of a restarted voter ends, another voter can stop without delaying grants', () => {
  const cluster = new LockCluster(4, 3)
  const { world } = cluster
  const n1 = cluster.host('n1')
  const n2 = cluster.host('n2')
  cluster.waitForGrant(cluster.acquire('n4', 'before'))
  const isInStartupGrace = (): boolean => n1.node?.locks.isInStartupGrace(world.now) === true
  expect(isInStartupGrace()).toBe(false)
  world.crash(n1)
  world.start(n1)
  expect(isInStartupGrace()).toBe(true)
  expect(world.until(() => !isInStartupGrace(), 5000, 10)).toBeDefined()
  world.crash(n2)
  const requestedAt = world.now
  expect(cluster.waitForGrant(cluster.acquire('n4', 'after')).at - requestedAt).toBeLessThan(100)
})

test.each([1500, 1650, 1800])(
  'a stale disk is detected from the renewals of a holder with the older 10 s TTL, at an offset of %i ms',
  (offset) => {
    const cluster = new LockCluster(5, 3, { ttl: 5000, ttls: { n4: 10_000 } })
    const { world } = cluster
    const n1 = cluster.host('n1')
    const n2 = cluster.host('n2')
    const n3 = cluster.host('n3')
    world.run(5000)
    const old = new Map(n1.disk)
    world.crash(n3)
    const held = cluster.acquire('n4', 'doc')
    cluster.waitForGrant(held)
    world.run(3000)
    world.start(n3)
    world.run(4000 + offset)
    world.crash(n2)
    world.crash(n1)
    n1.disk.clear()
    for (const [key, bytes] of old) n1.disk.set(key, bytes)
    world.start(n1)
    world.run(1700)
    const next = cluster.acquire('n5', 'doc')
    world.run(3000)
    expect(cluster.eventsFor('lock.lost', held)).toEqual([])
    expect(cluster.eventsFor('lock.granted', next)).toEqual([])
  },
)

test('a restarted agent is not promised a ballot that it used before the restart', () => {
  const cluster = new LockCluster(4, 3)
  const { world } = cluster
  const { network } = world
  // All voters promise the first ballot, and only n1 receives the accept request.
  network.onSent = ({ from, bytes }) => {
    const body = decodeLockMessage(bytes)?.body
    if (body?.kind === 'requests' && body.requests[0]?.kind === 'accept')
      network.passes = (sender, to) => sender !== from || to.name === 'n1'
  }
  cluster.acquire('n4', 'doc')
  world.run(50)
  world.crash(cluster.host('n4'))
  network.onSent = undefined
  network.passes = (from, to) => from.name !== 'n1' && to.name !== 'n1'
  world.start(cluster.host('n4'))
  const held = cluster.acquire('n4', 'doc')
  cluster.waitForGrant(held, 5000)
  network.passes = () => true
  const other = cluster.acquire('n1', 'doc')
  world.run(3000)
  expect(cluster.eventsFor('lock.lost', held)).toEqual([])
  expect(cluster.eventsFor('lock.granted', other)).toEqual([])
})

test('a voter keeps a revoked session revoked after a late message about an earlier session and a restart', () => {
  const cluster = new LockCluster(5, 3)
  const { world } = cluster
  const { network } = world
  const holder = cluster.host('n4')
  const waiter = cluster.host('n5')
  const releaseMessages = assertDefined(holder.node, 'the first process').locks.createExitMessages()
  world.crash(holder)
  world.start(holder)
  const held = cluster.acquire('n4', 'doc')
  cluster.waitForGrant(held, 5000)
  // Capture a request that makes a single voter revoke a session. Older agents send these, as does
  // any agent whose replies are delayed.
  let revokeRequest: Uint8Array | undefined
  network.onSent = ({ bytes }) => {
    const { head, body } = decodeLockMessage(bytes) ?? {}
    if (head !== undefined && body?.kind === 'leaseQuery')
      revokeRequest ??= encodeLockMessage({
        head: { ...head, writeCount: 0 },
        body: { ...body, revoke: true },
      })
  }
  const revokeAt = (voter: string): void => {
    network.passes = (from, to) => from !== holder || to.name !== voter
    world.run(1.2 * LEASE_TTL_MS)
    world.inject(
      cluster.host(voter).address,
      waiter.address,
      assertDefined(revokeRequest, 'a lease query'),
    )
    world.run(100)
  }
  const other = cluster.acquire('n5', 'doc')
  revokeAt('n1')
  for (const { to, bytes } of releaseMessages) world.inject(to, holder.address, bytes)
  world.run(100)
  world.crash(cluster.host('n1'))
  world.start(cluster.host('n1'))
  revokeAt('n2')
  const { at } = cluster.waitForGrant(other, LEASE_TTL_MS)
  expect(cluster.eventsFor('lock.lost', held).filter((lost) => lost.at < at)).toHaveLength(1)
})

test('a released lock can be acquired quickly if one voter missed the release and the others have restarted since', () => {
  const cluster = new LockCluster(5, 3)
  const { world } = cluster
  cluster.waitForGrant(cluster.acquire('n4', 'leader'))
  const held = cluster.acquire('n4', 'doc')
  cluster.waitForGrant(held)
  world.run(100)
  world.crash(cluster.host('n3'))
  cluster.release('n4', held)
  world.run(2000)
  for (const name of ['n3', 'n1', 'n2']) {
    world.crash(cluster.host(name))
    world.start(cluster.host(name))
    world.run(LEASE_TTL_MS / 2)
  }
  // The waiter sees the former holder in its own voter's reply, while the former holder gets the
  // other two replies first.
  const lag = { kind: 'lag', from: ['n3'], to: ['n4'], by: 20, span: 10 * LEASE_TTL_MS } as const
  injectDisturbance(world, lag, (host) => world.start(host))
  const requestedAt = world.now
  expect(
    cluster.waitForGrant(cluster.acquire('n3', 'doc'), 5 * LEASE_TTL_MS).at - requestedAt,
  ).toBeLessThan(LEASE_TTL_MS / 4)
})

test.each(['n6', 'n7'])(
  'a released lock can be acquired quickly if two voters missed the releases of different grants, the later one to %s',
  (later) => {
    const cluster = new LockCluster(7, 5)
    const { world } = cluster
    for (const by of ['n6', 'n7']) cluster.waitForGrant(cluster.acquire(by, `leader ${by}`))
    for (const [by, absentVoter] of [
      ['n6', 'n4'],
      [later, 'n5'],
    ] as const) {
      const held = cluster.acquire(by, 'doc')
      cluster.waitForGrant(held)
      world.run(100)
      world.crash(cluster.host(absentVoter))
      cluster.release(by, held)
      world.run(2000)
    }
    for (const name of ['n4', 'n5', 'n1', 'n2', 'n3']) {
      world.crash(cluster.host(name))
      world.start(cluster.host(name))
      world.run(LEASE_TTL_MS / 2)
    }
    // The waiter sees the earlier grant first, and each former holder first sees the grant that it
    // was not queried about.
    for (const [from, to, by] of [
      [['n5'], ['n4', 'n7'], 40],
      [['n2', 'n3', 'n4'], ['n6'], 20],
      [['n2', 'n3'], ['n7'], 20],
    ] as const)
      injectDisturbance(world, { kind: 'lag', from, to, by, span: 10 * LEASE_TTL_MS }, (host) =>
        world.start(host),
      )
    const requestedAt = world.now
    expect(
      cluster.waitForGrant(cluster.acquire('n4', 'doc'), 5 * LEASE_TTL_MS).at - requestedAt,
    ).toBeLessThan(LEASE_TTL_MS / 4)
  },
)

test('a re-bootstrapped ephemeral ring waits for old leases, even at a voter that starts in the second voter set', () => {
  const cluster = new LockCluster(5, 3)
  const { world } = cluster
  const { token } = cluster.waitForGrant(cluster.acquire('n5', 'doc'))
  const founders = world.hosts.slice(0, 4)
  for (const host of founders) world.crash(host)
  world.bootstrapNewRing(founders, 3)
  for (const host of founders) world.start(host)
  world.configurations.reconfigure(world.getHostIds(['n1', 'n2', 'n4']))
  world.broadcastRecord()
  world.run(100)
  world.crash(cluster.host('n3'))
  world.start(cluster.host('n3'))
  const next = cluster.waitForGrant(cluster.acquire('n4', 'doc'), 2 * LEASE_TTL_MS)
  expect(cluster.eventsFor('lock.lost', 1)[0]?.at).toBeLessThan(next.at)
  expect(next.token).toBeGreaterThan(token)
})
