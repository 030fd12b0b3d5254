/** Tests lock sessions: the holder's lease, and how voters track sessions. */
import { expect, test } from '@jest/globals'
import { Lease } from '../../src/locks/lease.ts'
import { LockOutbox } from '../../src/locks/lock-outbox.ts'
import { CLIENT_STOP_MS } from '../../src/locks/timing.ts'
import { hostIdFor } from '../cluster/fixture.ts'
import { SessionTable } from '../../src/locks/session-table.ts'
import { LEASE_TTL_MS } from './lock-cluster.ts'

test('after a lost lease, the next session is not renewed until the holder has had time to stop, even if the voters change', () => {
  const outbox = new LockOutbox()
  const lease = new Lease(outbox, hostIdFor('n1'), LEASE_TTL_MS, 0)
  const countRenewalsAt = (now: number): number => {
    lease.tick(now)
    return outbox.drain().envelopes.length
  }
  lease.reconfigure([hostIdFor('n2')], 0)
  lease.startRenewing(0)
  expect(countRenewalsAt(0)).toBe(1)
  lease.startNextSession(1000, 1000 + CLIENT_STOP_MS)
  lease.reconfigure([hostIdFor('n3')], 1010)
  // A renewal of the next session would let voters grant the locks of the previous one to others.
  expect(countRenewalsAt(1010)).toBe(0)
  expect(countRenewalsAt(999 + CLIENT_STOP_MS)).toBe(0)
  expect(countRenewalsAt(1000 + CLIENT_STOP_MS)).toBe(1)
})

test('a session that replaces one from a clock far ahead stays valid when real time reaches that clock', () => {
  const year = 366 * 86_400_000
  const startTime = 1_700_000_000_000
  const sessions = new SessionTable({ time: (now) => startTime + now }, 0, [])
  const sessionStartedAt = (time: number) => ({
    host: hostIdFor('n1'),
    generation: Math.floor(time / 1000),
    number: 1,
    ttl: LEASE_TTL_MS,
  })
  const fromFutureClock = sessionStartedAt(startTime + 2 * year)
  const next = sessionStartedAt(startTime)
  sessions.renew(fromFutureClock, 0)
  sessions.rejectRenewals(fromFutureClock, LEASE_TTL_MS)
  sessions.markRevoked(fromFutureClock, LEASE_TTL_MS)
  expect(sessions.renew(next, 2 * LEASE_TTL_MS)).toBe(true)
  expect(sessions.clearSupersededRevocation(next, 2 * LEASE_TTL_MS)).toBe(true)
  expect([fromFutureClock, next].map((each) => sessions.isOver(each, 2 * LEASE_TTL_MS))).toEqual([
    true,
    false,
  ])
  expect(sessions.renew(next, 2 * year)).toBe(true)
  expect(sessions.isOver(next, 2 * year)).toBe(false)
})
