/**
 * Tests the gossip codec: every valid message round-trips, and any other input yields a decode
 * error without throwing. Real messages are truncated and bit-flipped, because random bytes rarely
 * get past the header.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { Reader, Writer } from '../../src/base/wire/bytes.ts'
import { WIRE_NUMBER_LIMIT, readRumor, writeRumor } from '../../src/gossip/wire/member-update.ts'
import { fnv1a, decodeGossipMessage, SECTION, WIRE_VERSION } from '../../src/gossip/wire/codec.ts'
import type { Identity } from '../../src/gossip/identity.ts'
import type { DecodeFailure, Message } from '../../src/gossip/wire/message.ts'
import { sample } from '../harness/soak.ts'
import { encodeMessage, message, rumor } from './arbitrary.ts'

const MAX_MESSAGE_BYTES = 1048576

const ping: Message = {
  body: { kind: 'ping', seq: 7, target: 9 },
  clusterFingerprint: 1,
  sender: 2,
  incarnation: 3,
  digest: 4,
  requestsIntroduction: false,
  acknowledgesTombstones: true,
  clusterName: '',
  clusterId: '',
  rumors: [],
  buckets: [],
  memberDigests: null,
  fetchRequests: [],
  wallClock: 0,
  clusterTime: 0,
}

function isDecodeError(decoded: Message | DecodeFailure): decoded is DecodeFailure {
  return 'kind' in decoded
}

function decodeOutcome(bytes: Uint8Array, limit = MAX_MESSAGE_BYTES): string {
  const decoded = decodeGossipMessage(bytes, limit)
  return isDecodeError(decoded) ? decoded.reason : 'message'
}

function encodePingWithSection(number: number, ...content: number[]): Uint8Array {
  return Uint8Array.from([...encodeMessage(ping), number, 0, 0, content.length, ...content])
}

describe('gossip codec round trip', () => {
  test('preserves every message, with any combination of sections', async () => {
    await fc.assert(
      fc.property(message, (sent) => {
        expect(decodeGossipMessage(encodeMessage(sent), MAX_MESSAGE_BYTES)).toEqual(sent)
      }),
      { numRuns: sample(300, 100) },
    )
  })

  test('preserves every rumor and consumes all its bytes', async () => {
    await fc.assert(
      fc.property(rumor, (sentRumor) => {
        const out = new Writer(1024)
        writeRumor(out, sentRumor)
        const reader = new Reader(out.take())
        expect(readRumor(reader)).toEqual(sentRumor)
        expect([reader.failed, reader.remaining]).toEqual([false, 0])
      }),
      { numRuns: sample(300, 100) },
    )
  })

  test('reuses the cached object for an identity that is already known', async () => {
    await fc.assert(
      fc.property(message, (sent) => {
        const known = new Map<number, Identity>()
        for (const sentRumor of sent.rumors) {
          if (sentRumor.kind === 'introduction')
            known.set(sentRumor.identity.tag, sentRumor.identity)
        }
        const decoded = decodeGossipMessage(encodeMessage(sent), MAX_MESSAGE_BYTES, (tag) =>
          known.get(tag),
        )
        expect(decoded).toEqual(sent)
        if (isDecodeError(decoded)) return
        for (const sentRumor of decoded.rumors) {
          if (sentRumor.kind !== 'introduction') continue
          expect(known.get(sentRumor.identity.tag)).toBe(sentRumor.identity)
        }
      }),
    )
  })

  test('a ping without rumors takes 27 bytes', () => {
    expect(encodeMessage(ping)).toHaveLength(27)
  })

  test('phi is encoded in tenths and capped at 25.5', () => {
    const out = new Writer(64)
    const accusers = [8.04, 25.5, 30].map((phi, by) => ({ by: by + 1, phi }))
    writeRumor(out, { kind: 'member-update', about: 1, state: 'suspect', incarnation: 0, accusers })
    const rounded = [8, 25.5, 25.5].map((phi, by) => ({ by: by + 1, phi }))
    expect(readRumor(new Reader(out.take()))).toMatchObject({ accusers: rounded })
  })

  test('crash proof is encoded as the released phi of 25.4, and decoded into a flag', () => {
    const out = new Writer(64)
    const accusers = [{ by: 1, hasCrashProof: true }] as const
    writeRumor(out, { kind: 'member-update', about: 1, state: 'suspect', incarnation: 0, accusers })
    const bytes = out.take()
    expect(bytes.at(-1)).toBe(254)
    expect(readRumor(new Reader(bytes))).toMatchObject({ accusers })
  })
})

describe('decoding corrupt input never throws', () => {
  test('on random bytes, with and without a valid version', async () => {
    const first = fc.constantFrom(WIRE_VERSION, WIRE_VERSION - 1)
    await fc.assert(
      fc.property(first, fc.nat(0x1f), fc.uint8Array({ maxLength: 200 }), (version, kind, rest) => {
        decodeGossipMessage(rest, MAX_MESSAGE_BYTES)
        decodeGossipMessage(Uint8Array.from([version, kind, ...rest]), MAX_MESSAGE_BYTES)
      }),
      { numRuns: sample(1000, 200) },
    )
  })

  test('on truncated messages', async () => {
    await fc.assert(
      fc.property(message, (sent) => {
        const bytes = encodeMessage(sent)
        const step = Math.max(1, Math.floor(bytes.length / 60))
        for (let size = 0; size < bytes.length; size += step) {
          const decoded = decodeGossipMessage(bytes.subarray(0, size), MAX_MESSAGE_BYTES)
          if (isDecodeError(decoded))
            expect(['empty', 'truncated', 'malformed']).toContain(decoded.reason)
          else expect(decoded.body).toEqual(sent.body)
        }
      }),
      { numRuns: sample(100, 40) },
    )
  })

  test('on messages with flipped bits', async () => {
    const flips = fc.array(fc.nat(), { minLength: 1, maxLength: 6 })
    await fc.assert(
      fc.property(message, flips, (sent, positions) => {
        const bytes = Uint8Array.from(encodeMessage(sent))
        for (const position of positions) {
          const index = position % bytes.length
          bytes[index] = (bytes[index] ?? 0) ^ (1 << (position % 8))
        }
        const decoded = decodeGossipMessage(bytes, MAX_MESSAGE_BYTES)
        if (isDecodeError(decoded)) expect(decoded.reason).not.toBe('')
        else expect(decodeGossipMessage(encodeMessage(decoded), MAX_MESSAGE_BYTES)).toEqual(decoded)
      }),
      { numRuns: sample(1000, 200) },
    )
  })
})

describe('a decode error reports its reason', () => {
  const validPing = encodeMessage(ping)

  test.each([
    { input: 'nothing', bytes: Uint8Array.of(), reason: 'empty' },
    { input: 'one byte', bytes: Uint8Array.of(WIRE_VERSION), reason: 'empty' },
    {
      input: 'a future version',
      bytes: Uint8Array.of(WIRE_VERSION + 1, ...validPing.subarray(1)),
      reason: 'version',
    },
    {
      input: 'an obsolete version',
      bytes: Uint8Array.of(WIRE_VERSION + 254, ...validPing.subarray(1)),
      reason: 'version',
    },
    {
      input: 'an unknown message kind',
      bytes: Uint8Array.of(WIRE_VERSION, 0x0f, ...validPing.subarray(2)),
      reason: 'kind',
    },
    { input: 'a truncated header', bytes: validPing.subarray(0, 26), reason: 'truncated' },
    {
      input: 'a truncated section',
      bytes: encodePingWithSection(SECTION.fetchRequests, 1, 2, 3).subarray(0, 32),
      reason: 'malformed',
    },
    {
      input: 'a truncated pull request',
      bytes: encodePingWithSection(SECTION.fetchRequests, 1, 2, 3),
      reason: 'malformed',
    },
    {
      input: 'three buckets',
      bytes: encodePingWithSection(SECTION.buckets, ...new Array<number>(12).fill(1)),
      reason: 'malformed',
    },
    {
      input: 'member digests with three buckets',
      bytes: encodePingWithSection(SECTION.memberDigests, 3, 0),
      reason: 'malformed',
    },
    {
      input: 'more listed buckets than exist',
      bytes: encodePingWithSection(SECTION.memberDigests, 1, 2, 0, 0),
      reason: 'malformed',
    },
    {
      input: 'an unknown member state',
      bytes: encodePingWithSection(SECTION.rumors, 7, 0, 0, 0, 0, 0, 1, 0),
      reason: 'malformed',
    },
    {
      input: 'a name too long',
      bytes: encodePingWithSection(SECTION.cluster, 65, ...new Array<number>(65).fill(97)),
      reason: 'malformed',
    },
    {
      input: 'a name that is invalid UTF-8',
      bytes: encodePingWithSection(SECTION.cluster, 1, 0xff),
      reason: 'malformed',
    },
  ])('for $input', ({ bytes, reason }) => {
    expect(decodeOutcome(bytes)).toBe(reason)
  })

  test('for a message over the size limit', () => {
    expect(decodeOutcome(validPing, validPing.length)).toBe('message')
    expect(decodeOutcome(validPing, validPing.length - 1)).toBe('oversized')
  })

  test('for an incarnation beyond the number limit', () => {
    const beyond = { ...ping, incarnation: WIRE_NUMBER_LIMIT }
    expect(decodeOutcome(encodeMessage(beyond))).toBe('truncated')
  })
})

describe('wire version compatibility', () => {
  test('messages of the previous version are decoded', async () => {
    await fc.assert(
      fc.property(message, (sent) => {
        const bytes = Uint8Array.from(encodeMessage(sent))
        bytes[0] = WIRE_VERSION - 1
        expect(decodeGossipMessage(bytes, MAX_MESSAGE_BYTES)).toEqual(sent)
      }),
    )
  })

  test('an unknown section is skipped at any position', async () => {
    const unknownSection = fc.record({
      number: fc.integer({ min: Math.max(...Object.values(SECTION)) + 1, max: 255 }),
      content: fc.uint8Array({ maxLength: 20 }),
    })
    await fc.assert(
      fc.property(message, unknownSection, (sent, { number, content }) => {
        const section = [number, 0, 0, content.length, ...content]
        const head = encodeMessage({
          ...sent,
          clusterName: '',
          clusterId: '',
          rumors: [],
          buckets: [],
          memberDigests: null,
          fetchRequests: [],
          wallClock: 0,
          clusterTime: 0,
        })
        const rest = encodeMessage(sent).subarray(head.length)
        expect(
          decodeGossipMessage(Uint8Array.from([...head, ...section, ...rest]), MAX_MESSAGE_BYTES),
        ).toEqual(sent)
        expect(
          decodeGossipMessage(Uint8Array.from([...head, ...rest, ...section]), MAX_MESSAGE_BYTES),
        ).toEqual(sent)
      }),
    )
  })
})

test('the cluster fingerprint is the FNV-1a hash of the cluster name', () => {
  // Values of the reference tests of FNV-1a, 32 bits (Noll).
  expect(fnv1a('')).toBe(0x811c9dc5)
  expect(fnv1a('a')).toBe(0xe40c292c)
  expect(fnv1a('foobar')).toBe(0xbf9cf968)
})
