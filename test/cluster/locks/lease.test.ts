/** Tests lock sessions: the holder's lease, and how voters track sessions. */
import { expect, test } from '@jest/globals'
import { Lease } from '../../../src/cluster/locks/proposer.js'
import { LockOutbox } from '../../../src/cluster/locks/lock-outbox.js'
import { CLIENT_STOP_MS } from '../../../src/cluster/locks/timing.js'
import { idOf } from '../fixture.js'
import { SessionTable } from '../../../src/cluster/locks/acceptor.js'
import { TTL } from './stage.js'

test('after a lost lease, the next session is not renewed until the holder has had time to stop, even if the voters change', () => {
  const outbox = new LockOutbox()
  const lease = new Lease(outbox, idOf('n1'), TTL, 0)
  const sentAt = (now: number): number => {
    lease.tick(now)
    return outbox.drain().envelopes.length
  }
  lease.reconfigure([idOf('n2')], 0)
  lease.startRenewing(0)
  expect(sentAt(0)).toBe(1)
  lease.startNextSession(1000, 1000 + CLIENT_STOP_MS)
  lease.reconfigure([idOf('n3')], 1010)
  // A renewal of the next session would let voters grant the locks of the previous one to others.
  expect(sentAt(1010)).toBe(0)
  expect(sentAt(999 + CLIENT_STOP_MS)).toBe(0)
  expect(sentAt(1000 + CLIENT_STOP_MS)).toBe(1)
})

test('a session that replaces one from a clock far ahead stays valid when real time reaches that clock', () => {
  const year = 366 * 86_400_000
  const begun = 1_700_000_000_000
  const sessions = new SessionTable({ time: (now) => begun + now }, 0, [])
  const of = (time: number) => ({
    host: idOf('n1'),
    generation: Math.floor(time / 1000),
    number: 1,
    ttl: TTL,
  })
  const [early, next] = [of(begun + 2 * year), of(begun)]
  sessions.renew(early, 0)
  sessions.rejectRenewals(early, TTL)
  sessions.markRevoked(early, TTL)
  expect(sessions.renew(next, 2 * TTL)).toBe(true)
  expect(sessions.clearSupersededRevocation(next, 2 * TTL)).toBe(true)
  expect([early, next].map((each) => sessions.isOver(each, 2 * TTL))).toEqual([true, false])
  expect(sessions.renew(next, 2 * year)).toBe(true)
  expect(sessions.isOver(next, 2 * year)).toBe(false)
})
