/** Tests the human-readable form of ring and lock messages in replays and simulation traces. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { encodeRingMessage, type RingMessageBody } from '../../src/cluster/changes/wire/message.ts'
import { encodeLockMessage, type LockBody } from '../../src/locks/lock-message.ts'
import { formatWireMessage } from '../../src/reports/message-format.ts'
import { bootstrapRing, hostIdFor } from '../cluster/fixture.ts'

const names = new Map(['n1', 'n2', 'n3'].map((name) => [hostIdFor(name), name]))
const labels = { tag: String, sequence: String, host: (hostId: string) => names.get(hostId) }
const first = bootstrapRing('n1', 'n2', 'n3')

function formatRingMessage(body: RingMessageBody): string {
  const head = { sender: hostIdFor('n1'), clusterId: first.digest, epoch: 1, digest: first.digest }
  const bytes = encodeRingMessage({ head: { ...head, voteCount: 7 }, body })
  return formatWireMessage(assertDefined(bytes, 'a message that fits'), labels)
}

function formatLockMessage(body: LockBody): string {
  const head = { sender: hostIdFor('n1'), cluster: 5, configurationEpoch: 4, writeCount: 9 }
  return formatWireMessage(
    assertDefined(encodeLockMessage({ head, body }), 'a message that fits'),
    labels,
  )
}

test("a ring message shows the sender's epoch, ballots with their proposer, and records by epoch", () => {
  const ballot = { round: 2, proposer: hostIdFor('n3') }
  expect(formatRingMessage({ kind: 'prepare', ballot })).toBe(
    'ring: prepare { sender epoch 1; ballot (round 2, proposer n3) }',
  )
  expect(formatRingMessage({ kind: 'accept', ballot, value: first.bytes, inputs: null })).toBe(
    'ring: accept { sender epoch 1; ballot (round 2, proposer n3); value record 1 }',
  )
  expect(formatRingMessage({ kind: 'records', records: [] })).toBe(
    'ring: records { sender epoch 1 }',
  )
})

test('a lock message shows the voter set and at most four of its requests', () => {
  const request = { kind: 'prepare', name: 'report', ballot: 6, force: false } as const
  expect(formatLockMessage({ kind: 'requests', generation: 3, requests: [request] })).toBe(
    'locks: requests { voter set of epoch 4; generation 3; requests [prepare { name report; ballot 6 }] }',
  )
  const many = Array.from({ length: 9 }, () => ({ kind: 'leave', name: 'a' }) as const)
  expect(formatLockMessage({ kind: 'requests', generation: 3, requests: many })).toContain(
    'leave { name a }, 5 more]',
  )
})

test('an unknown message is shown as undecodable, with the reason', () => {
  expect(formatWireMessage(Uint8Array.of(0x52, 9), labels)).toMatch(/^undecodable \(\w+\)$/)
})
