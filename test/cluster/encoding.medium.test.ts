/**
 * Tests the binary encoding of ring records, change requests and ring consensus messages. Each
 * value has one canonical encoding, and decoders return undefined for malformed input instead of
 * throwing.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { assertDefined } from '../../src/base/assert.ts'
import {
  restoreRing,
  ringKeys,
  encodeHighWaterMarks,
} from '../../src/cluster/changes/wire/durable-ring.ts'
import { encodeChangeRequests, decodeChangeRequests } from '../../src/cluster/change-request.ts'
import {
  isRingMessage,
  encodeRingMessage,
  decodeRingMessage,
} from '../../src/cluster/changes/wire/message.ts'
import { encodeOrThrow } from '../../src/cluster/record/fields.ts'
import { RingRecord } from '../../src/cluster/record/record.ts'
import { encodeRecord, decodeRecord } from '../../src/cluster/record/record-codec.ts'
import { decodeGossipMessage } from '../../src/gossip/wire/codec.ts'
import { changeRequest, message, record } from './arbitrary.ts'
import { sample } from '../harness/soak.ts'
import { bootstrapRing, hostIdFor } from './fixture.ts'

describe('ring record encoding', () => {
  test('round-trips, with the same digest', async () => {
    await fc.assert(
      fc.property(record, (original) => {
        const encoded = assertDefined(encodeRecord(original), 'a record that fits')
        expect(decodeRecord(encoded.bytes)).toEqual(encoded)
      }),
    )
  })

  test('caches decoded records, and evicts after a few large ones', () => {
    const { record: first } = bootstrapRing('n1')
    const config = Array.from({ length: 60 }, (_, i) => ({
      name: `app.${100 + i}`,
      value: 'x'.repeat(16_000),
    }))
    const large = (attempt: number): Uint8Array =>
      assertDefined(encodeRecord({ ...first, config, attempt }), 'a record that fits').bytes
    const bytes = large(0)
    const decoded = decodeRecord(bytes)
    expect(decodeRecord(bytes) === decoded).toBe(true)
    for (let attempt = 1; attempt <= 4; attempt++) decodeRecord(large(attempt))
    expect(decodeRecord(bytes) === decoded).toBe(false)
  })

  test('is canonical: any bytes that decode re-encode to the same bytes', async () => {
    await fc.assert(
      fc.property(record, fc.nat(), fc.nat(255), (original, offset, byte) => {
        const bytes = assertDefined(encodeRecord(original), 'a record that fits').bytes.slice()
        bytes[offset % bytes.length] = byte
        const read = decodeRecord(bytes)
        if (read !== undefined) expect(encodeRecord(read.record)?.bytes).toEqual(bytes)
      }),
      { numRuns: sample(1000, 100) },
    )
  })

  test('rejects truncated input and trailing bytes', async () => {
    await fc.assert(
      fc.property(record, fc.nat(), (original, offset) => {
        const { bytes } = assertDefined(encodeRecord(original), 'a record that fits')
        expect(decodeRecord(bytes.slice(0, offset % bytes.length))).toBeUndefined()
        expect(decodeRecord(Uint8Array.from([...bytes, 0]))).toBeUndefined()
      }),
    )
  })

  test('rejects a record whose members are not sorted', async () => {
    await fc.assert(
      fc.property(record, (original) => {
        fc.pre(original.members.length > 1)
        const reversed = { ...original, members: [...original.members].reverse() }
        expect(encodeRecord(reversed)).toBeUndefined()
        expect(decodeRecord(encodeOrThrow(RingRecord, reversed))).toBeUndefined()
      }),
    )
  })
})

test('change requests round-trip, including their IDs', async () => {
  await fc.assert(
    fc.property(fc.array(changeRequest, { maxLength: 5 }), (original) => {
      expect(decodeChangeRequests(encodeChangeRequests(original))).toEqual(original)
    }),
  )
})

describe('ring consensus message encoding', () => {
  test('round-trips', async () => {
    await fc.assert(
      fc.property(message, (original) => {
        const bytes = assertDefined(encodeRingMessage(original), 'a message that fits')
        expect(decodeRingMessage(bytes)).toEqual(original)
      }),
    )
  })

  test('truncates a rejection reason to 1024 bytes at a character boundary', () => {
    const head = { sender: hostIdFor('n1'), clusterId: '', epoch: 0, digest: '', voteCount: 0 }
    const ballot = { round: 1, proposer: hostIdFor('n2') }
    for (const [reason, keptLength] of [
      ['n'.repeat(1024), 1024],
      ['n'.repeat(100_000), 1024],
      [`n${'ü'.repeat(600)}`, 512],
      [`n${'🐦'.repeat(600)}`, 511],
    ] as const) {
      const body = { kind: 'objection', ballot, reason } as const
      const bytes = assertDefined(encodeRingMessage({ head, body }), 'a message that fits')
      const read = decodeRingMessage(bytes)?.body
      expect(read).toEqual({ ...body, reason: reason.slice(0, keptLength) })
    }
  })

  test('is recognized as a ring message and rejected by the gossip decoder', async () => {
    await fc.assert(
      fc.property(message, (original) => {
        const bytes = assertDefined(encodeRingMessage(original), 'a message that fits')
        expect(isRingMessage(bytes)).toBe(true)
        expect(decodeGossipMessage(bytes, 1_000_000)).toEqual({
          kind: 'decode-failure',
          reason: 'version',
        })
      }),
    )
  })

  test('does not throw when decoding a truncated or corrupted message', async () => {
    await fc.assert(
      fc.property(message, fc.nat(), fc.nat(255), (original, offset, byte) => {
        const bytes = assertDefined(encodeRingMessage(original), 'a message that fits').slice()
        expect(decodeRingMessage(bytes.slice(0, offset % bytes.length))).toBeUndefined()
        bytes[offset % bytes.length] = byte
        decodeRingMessage(bytes)
      }),
      { numRuns: sample(1000, 100) },
    )
  })
})

test('restoring the ring state loads the observed vote counts of 1,500 voters, as a recovery can leave behind', () => {
  const seen = Array.from({ length: 1500 }, (_, i) => ({
    hostId: `00000000-0000-4000-8000-${String(i).padStart(12, '0')}`,
    epoch: 9,
    voteCount: 1,
  }))
  const restored = restoreRing(new Map([[ringKeys.highWaterMarks, encodeHighWaterMarks(seen)]]))
  expect(restored).toMatchObject({ kind: 'restored', ring: { highWaterMarks: seen } })
})
