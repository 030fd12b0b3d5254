/** Tests locks across restarts of agents and voters. */
import { expect, test } from '@jest/globals'
import { injectDisturbance } from '../../../simulations/disturbance.js'
import { assertDefined } from '../../../src/base/assert.js'
import { encodeLockMessage, decodeLockMessage } from '../../../src/cluster/locks/lock-message.js'
import { FEATURE_LEVELS } from '../../../src/cluster/record/features.js'
import { LockCluster, LEASE_TTL_MS } from './lock-cluster.js'

test('once the startup grace period of a restarted voter ends, another voter can stop without delaying grants', () => {
  const stage = new LockCluster(4, 3)
  const { world } = stage
  const [n1, n2] = [stage.host('n1'), stage.host('n2')]
  stage.waitForGrant(stage.acquire('n4', 'before'))
  const isQuiet = (): boolean => n1.node?.locks.isInStartupGrace(world.now) === true
  expect(isQuiet()).toBe(false)
  world.crash(n1)
  world.start(n1)
  expect(isQuiet()).toBe(true)
  expect(world.until(() => !isQuiet(), 5000, 10)).toBeDefined()
  world.crash(n2)
  const requestedAt = world.now
  expect(stage.waitForGrant(stage.acquire('n4', 'after')).at - requestedAt).toBeLessThan(100)
})

test.each([1500, 1650, 1800])(
  'a stale disk is detected from the renewals of a holder with the older 10 s TTL, at an offset of %i ms',
  (offset) => {
    const stage = new LockCluster(5, 3, { ttl: 5000, ttls: { n4: 10_000 } })
    const { world } = stage
    const [n1, n2, n3] = [stage.host('n1'), stage.host('n2'), stage.host('n3')]
    world.run(5000)
    const old = new Map(n1.disk)
    world.crash(n3)
    const held = stage.acquire('n4', 'doc')
    stage.waitForGrant(held)
    world.run(3000)
    world.start(n3)
    world.run(4000 + offset)
    world.crash(n2)
    world.crash(n1)
    n1.disk.clear()
    for (const [key, bytes] of old) n1.disk.set(key, bytes)
    world.start(n1)
    world.run(1700)
    const next = stage.acquire('n5', 'doc')
    world.run(3000)
    expect(stage.eventsFor('lock.lost', held)).toEqual([])
    expect(stage.eventsFor('lock.granted', next)).toEqual([])
  },
)

test('a restarted agent is not promised a ballot that it used before the restart', () => {
  const stage = new LockCluster(4, 3)
  const { world } = stage
  const { network } = world
  // All voters promise the first ballot, and only n1 receives the accept request.
  network.onSent = ({ from, bytes }) => {
    const body = decodeLockMessage(bytes)?.body
    if (body?.kind === 'asks' && body.asks[0]?.kind === 'accept')
      network.passes = (sender, to) => sender !== from || to.name === 'n1'
  }
  stage.acquire('n4', 'doc')
  world.run(50)
  world.crash(stage.host('n4'))
  network.onSent = undefined
  network.passes = (from, to) => from.name !== 'n1' && to.name !== 'n1'
  world.start(stage.host('n4'))
  const held = stage.acquire('n4', 'doc')
  stage.waitForGrant(held, 5000)
  network.passes = () => true
  const other = stage.acquire('n1', 'doc')
  world.run(3000)
  expect(stage.eventsFor('lock.lost', held)).toEqual([])
  expect(stage.eventsFor('lock.granted', other)).toEqual([])
})

test('a voter keeps a revoked session revoked after a late message about an earlier session and a restart', () => {
  const stage = new LockCluster(5, 3)
  const { world } = stage
  const { network } = world
  const [holder, waiter] = [stage.host('n4'), stage.host('n5')]
  const releaseMessages = assertDefined(holder.node, 'the first life').locks.createExitMessages()
  world.crash(holder)
  world.start(holder)
  const held = stage.acquire('n4', 'doc')
  stage.waitForGrant(held, 5000)
  // Capture a request that makes a single voter revoke a session. Older agents send these, as does
  // any agent whose replies are delayed.
  let revokeRequest: Uint8Array | undefined
  network.onSent = ({ bytes }) => {
    const { head, body } = decodeLockMessage(bytes) ?? {}
    if (head !== undefined && body?.kind === 'silent')
      revokeRequest ??= encodeLockMessage({
        head: { ...head, writes: 0 },
        body: { ...body, close: true },
      })
  }
  const revokeAt = (voter: string): void => {
    network.passes = (from, to) => from !== holder || to.name !== voter
    world.run(1.2 * LEASE_TTL_MS)
    world.inject(
      stage.host(voter).address,
      waiter.address,
      assertDefined(revokeRequest, 'a question'),
    )
    world.run(100)
  }
  const other = stage.acquire('n5', 'doc')
  revokeAt('n1')
  for (const { to, bytes } of releaseMessages) world.inject(to, holder.address, bytes)
  world.run(100)
  world.crash(stage.host('n1'))
  world.start(stage.host('n1'))
  revokeAt('n2')
  const { at } = stage.waitForGrant(other, LEASE_TTL_MS)
  expect(stage.eventsFor('lock.lost', held).filter((lost) => lost.at < at)).toHaveLength(1)
})

test('at an older feature level, tokens after the first recovery stay in the range that older voters reserve for it', () => {
  const stage = new LockCluster(1, 1)
  const { world } = stage
  world.configurations.reset(world.getHostIds(['n1']))
  world.drive(stage.host('n1'), ({ locks }, now) => {
    locks.reconfigure(world.configurations.newest, FEATURE_LEVELS.ephemeralMembers - 1, now, '0')
    return locks.step(now)
  })
  world.run(60_000)
  const { token } = stage.waitForGrant(stage.acquire('n1', 'doc'))
  expect(Math.floor(token / 2 ** 40)).toBe(1)
})

test('a released lock can be acquired quickly if one voter missed the release and the others have restarted since', () => {
  const stage = new LockCluster(5, 3)
  const { world } = stage
  stage.waitForGrant(stage.acquire('n4', 'leader'))
  const held = stage.acquire('n4', 'doc')
  stage.waitForGrant(held)
  world.run(100)
  world.crash(stage.host('n3'))
  stage.release('n4', held)
  world.run(2000)
  for (const name of ['n3', 'n1', 'n2']) {
    world.crash(stage.host(name))
    world.start(stage.host(name))
    world.run(LEASE_TTL_MS / 2)
  }
  // The waiter sees the former holder in its own voter's reply, while the former holder gets the
  // other two replies first.
  const lag = { kind: 'lag', from: ['n3'], to: ['n4'], by: 20, span: 10 * LEASE_TTL_MS } as const
  injectDisturbance(world, lag, (host) => world.start(host))
  const requestedAt = world.now
  expect(
    stage.waitForGrant(stage.acquire('n3', 'doc'), 5 * LEASE_TTL_MS).at - requestedAt,
  ).toBeLessThan(LEASE_TTL_MS / 4)
})

test.each(['n6', 'n7'])(
  'a released lock can be acquired quickly if two voters missed the releases of different grants, the later one to %s',
  (later) => {
    const stage = new LockCluster(7, 5)
    const { world } = stage
    for (const by of ['n6', 'n7']) stage.waitForGrant(stage.acquire(by, `leader ${by}`))
    for (const [by, away] of [
      ['n6', 'n4'],
      [later, 'n5'],
    ] as const) {
      const held = stage.acquire(by, 'doc')
      stage.waitForGrant(held)
      world.run(100)
      world.crash(stage.host(away))
      stage.release(by, held)
      world.run(2000)
    }
    for (const name of ['n4', 'n5', 'n1', 'n2', 'n3']) {
      world.crash(stage.host(name))
      world.start(stage.host(name))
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
      stage.waitForGrant(stage.acquire('n4', 'doc'), 5 * LEASE_TTL_MS).at - requestedAt,
    ).toBeLessThan(LEASE_TTL_MS / 4)
  },
)

test('a re-bootstrapped ephemeral ring waits for old leases, even at a voter that starts in the second voter set', () => {
  const stage = new LockCluster(5, 3)
  const { world } = stage
  const { token } = stage.waitForGrant(stage.acquire('n5', 'doc'))
  const founders = world.hosts.slice(0, 4)
  for (const host of founders) world.crash(host)
  world.bootstrapNewRing(founders, 3)
  for (const host of founders) world.start(host)
  world.configurations.reconfigure(world.getHostIds(['n1', 'n2', 'n4']))
  world.broadcastRecord()
  world.run(100)
  world.crash(stage.host('n3'))
  world.start(stage.host('n3'))
  const next = stage.waitForGrant(stage.acquire('n4', 'doc'), 2 * LEASE_TTL_MS)
  expect(stage.eventsFor('lock.lost', 1)[0]?.at).toBeLessThan(next.at)
  expect(next.token).toBeGreaterThan(token)
})
