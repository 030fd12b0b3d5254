/** A waiter takes a lock over from a holder whose lease the acceptors have revoked. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { encodeLockMessage, decodeLockMessage } from '../../src/locks/lock-message.ts'
import type { LockMessage } from '../../src/locks/lock-message.ts'
import { LockCluster } from './lock-cluster.ts'

const TTL_MS = 2000
/** Longer than an acceptor waits before it may revoke a silent lease. */
const EXPIRY_MS = 3000

test('revocations that straddle a reconfiguration do not give a lock a second holder', () => {
  const cluster = new LockCluster(6, 3, { ttl: TTL_MS, ttls: { n6: 60_000 } })
  const { world } = cluster
  const { network } = world
  const holder = 'n5'
  const waiter = 'n6'
  const held = cluster.acquire(holder, 'doc')
  cluster.waitForGrant(held)

  // The waiter's ballots time out for a while, which raises its ballot timeout to about 10 s.
  const waiting = cluster.acquire(waiter, 'doc')
  let prepare: Uint8Array | undefined
  let leaseQuery: LockMessage | undefined
  network.onSent = ({ from, bytes }) => {
    const message = from.name === waiter ? decodeLockMessage(bytes) : undefined
    if (message?.body.kind === 'leaseQuery') leaseQuery = message
    if (message?.body.kind === 'requests' && message.body.requests[0]?.kind === 'prepare')
      prepare = bytes
  }
  world.run(100)
  cluster.partition(['n1', 'n2', 'n3', 'n4', holder])
  world.run(25_000)

  const deliver = (to: string, bytes: Uint8Array | undefined): void => {
    const { address } = cluster.host(waiter)
    world.inject(cluster.host(to).address, address, assertDefined(bytes, 'a message'), 'stream')
    world.run(20)
  }
  // A waiter sends this request when delayed replies make a live lease look expired.
  const revokeAt = (acceptor: string): void => {
    const { head, body } = assertDefined(leaseQuery, 'a lease query')
    if (body.kind === 'leaseQuery')
      deliver(acceptor, encodeLockMessage({ head, body: { ...body, revoke: true } }))
  }

  // n1 alone revokes the live lease, and promises the waiter's next ballot.
  cluster.partition(['n2', 'n3', 'n4', holder])
  world.run(EXPIRY_MS)
  revokeAt('n1')
  cluster.partition(['n2', 'n3', 'n4', holder], ['n1', waiter])
  prepare = undefined
  world.until(() => prepare !== undefined, 30_000)
  world.run(20)

  // n4 replaces n1. n3 and n4 renew the lease, while n2 and the waiter miss the new record.
  cluster.partition(['n1', 'n3', 'n4', holder])
  world.configurations.reconfigure(world.getHostIds(['n2', 'n3', 'n4']))
  for (const name of ['n1', 'n3', 'n4', holder]) world.deliverRecord(cluster.host(name), 1)
  world.run(EXPIRY_MS)

  // n2 revokes the lease too, and then receives the delayed prepare: a majority with n1.
  revokeAt('n2')
  cluster.partition(['n1', 'n3', 'n4', holder], ['n2', waiter])
  deliver('n2', prepare)

  // n2 brings whatever it has accepted into the new configuration.
  cluster.heal()
  world.deliverRecordToAll()
  world.run(30_000)
  expect([cluster.holds(held), cluster.holds(waiting)]).toEqual([true, false])
})

test('a takeover from a dead holder needs one prepare after its lease is revoked', () => {
  const cluster = new LockCluster(5, 3, { ttl: TTL_MS })
  const { world } = cluster
  cluster.waitForGrant(cluster.acquire('n4', 'doc'))
  const waiting = cluster.acquire('n5', 'doc')
  world.crash(cluster.host('n4'))
  const forcedBallots = new Set<number>()
  world.network.onSent = ({ bytes }) => {
    const body = decodeLockMessage(bytes)?.body
    for (const request of body?.kind === 'requests' ? body.requests : [])
      if (request.kind === 'prepare' && request.force) forcedBallots.add(request.ballot)
  }
  const { token } = cluster.waitForGrant(waiting, 2 * EXPIRY_MS)
  expect([...forcedBallots]).toEqual([token])
})

test('a waiter takes over from a second holder whose whole lease passed while the waiter was partitioned', () => {
  const cluster = new LockCluster(6, 3, { ttl: TTL_MS, ttls: { n6: 60_000 } })
  const { world } = cluster
  const first = 'n4'
  const second = 'n5'
  const waiter = 'n6'
  cluster.waitForGrant(cluster.acquire(first, 'doc'))
  const waiting = cluster.acquire(waiter, 'doc')
  world.crash(cluster.host(first))

  // The waiter learns that the first lease is revoked, and is cut off before its takeover.
  let isTakingOver = false
  let prepares = 0
  world.network.onSent = ({ from, bytes }) => {
    const body = from.name === waiter ? decodeLockMessage(bytes)?.body : undefined
    for (const request of body?.kind === 'requests' ? body.requests : [])
      if (request.kind === 'prepare' && request.force) prepares++
    if (isTakingOver || prepares === 0) return
    isTakingOver = true
    cluster.partition(['n1', 'n2', 'n3', second])
  }
  world.until(() => isTakingOver, 2 * EXPIRY_MS)

  // The second holder restarts, which ends its lease while the register still names it.
  cluster.waitForGrant(cluster.acquire(second, 'doc'))
  world.crash(cluster.host(second))
  world.start(cluster.host(second))
  cluster.waitForGrant(cluster.acquire(second, 'other'), 5 * EXPIRY_MS)

  cluster.heal()
  world.run(5 * EXPIRY_MS)
  expect(cluster.holds(waiting)).toBe(true)
})
