/** Leases, backoffs and lock messages stay meaningful for any duration or count. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { MAX_VARINT } from '../../src/base/wire/bytes.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { hostIdFromWords } from '../../src/gossip/identity.ts'
import { protocolSettings } from '../../src/gossip/protocol-settings.ts'
import { FragmentTransport } from '../../src/locks/fragments.ts'
import { Lease } from '../../src/locks/lease.ts'
import {
  decodeLockMessage,
  encodeLockMessage,
  type LockBody,
} from '../../src/locks/lock-message.ts'
import { LockOutbox } from '../../src/locks/lock-outbox.ts'
import { computeBallotBackoff } from '../../src/locks/timing.ts'
import { anyCount, anySpan, ascending, forAll } from '../harness/spans.ts'

const host = hostIdFromWords(1, 2, 3, 4)
const session = { host, generation: 1, number: 1, ttl: 10_000 }

function roundTrip<Body extends LockBody>(body: Body): Body {
  const head = { sender: host, cluster: 0, configurationEpoch: 1, writeCount: 0 }
  const bytes = assertDefined(encodeLockMessage({ head, body }), 'an encoded message')
  return decodeLockMessage(bytes)?.body as Body
}

test('the backoff of a ballot rises, and stays below a second after any number of failures', async () => {
  await forAll(ascending(anyCount), ([fewer, more]) => {
    expect(computeBallotBackoff(fewer)).toBeGreaterThan(0)
    expect(computeBallotBackoff(more)).toBeGreaterThanOrEqual(computeBallotBackoff(fewer))
    expect(computeBallotBackoff(more)).toBeLessThan(1000)
  })
})

test('at any uptime, a renewal makes a lease valid for less than its TTL', async () => {
  await forAll(anySpan, (now) => {
    const lease = new Lease(new LockOutbox(), host, session.ttl, 0)
    lease.reconfigure([host], now)
    const { sentAt } = roundTrip({ kind: 'renew', session, sentAt: now })
    expect(sentAt).toBeLessThanOrEqual(now)
    lease.handleRenewed(host, sentAt, now)
    expect(lease.isValid(now + session.ttl / 2)).toBe(true)
    expect(lease.isValid(now + session.ttl)).toBe(false)
  })
})

test('a voter can echo any time, and report the rest of any TTL, that a peer has sent', async () => {
  await forAll(
    fc.oneof(
      anyCount,
      fc.nat(2000).map((below) => MAX_VARINT - below),
    ),
    (sent) => {
      const sentAt = sent / 1000
      expect(roundTrip({ kind: 'renew', session, sentAt }).sentAt).toBeLessThanOrEqual(sentAt)
      const status = {
        kind: 'leaseStatus',
        session,
        revoke: false,
        remainingMs: sent * 1.02,
      } as const
      expect(roundTrip(status).remainingMs).toBeGreaterThanOrEqual(sent)
    },
  )
})

test('with the smallest datagrams, a fragment of the largest message is acknowledged', () => {
  const outbox = new LockOutbox()
  const { min } = protocolSettings.maxDatagramBytes
  const fragment = { messageId: 1, packetNumber: 1, index: 0, fragmentCount: 4096 }
  new FragmentTransport(outbox, min, Random.from(1)).handleDatagram(
    '10.0.0.1:1',
    { ...fragment, bytes: Uint8Array.of(1) },
    0,
  )
  expect(outbox.drain().effects).toMatchObject([{ kind: 'send', to: '10.0.0.1:1' }])
})
