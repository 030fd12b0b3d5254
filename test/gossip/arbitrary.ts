/** fast-check generators for every valid gossip rumor and message, and an encoder for them. */
import * as fc from 'fast-check'
import { fromReleasedPhi } from '../../src/gossip/accusation.ts'
import { Writer } from '../../src/base/wire/bytes.ts'
import {
  MAX_ACCUSERS,
  WIRE_NUMBER_LIMIT,
  writeRumor,
  type Rumor,
} from '../../src/gossip/wire/member-update.ts'
import {
  closeSection,
  openSection,
  SECTION,
  writeHeaderAndBody,
  writeMemberDigests,
  writeFetchRequest,
} from '../../src/gossip/wire/codec.ts'
import {
  hostIdFromWords,
  createIdentity,
  MAX_NAME_BYTES,
  type Identity,
} from '../../src/gossip/identity.ts'
import type { MessageBody, Message, MemberDigestSection } from '../../src/gossip/wire/message.ts'
import { isGone, MEMBER_STATES } from '../../src/gossip/precedence.ts'

const uint32 = fc.nat(0xffffffff)
export const tag = fc.integer({ min: 0, max: 2 ** 48 - 1 })
/** A mix of typical small numbers and numbers up to the decoder's limit. */
export const count = fc.oneof(fc.nat(300), fc.integer({ min: 0, max: WIRE_NUMBER_LIMIT - 1 }))
const name = fc.string({ unit: 'grapheme', minLength: 1, maxLength: 8 })
const state = fc.constantFrom(...MEMBER_STATES)

export const address = fc.oneof(
  fc.tuple(fc.ipV4(), fc.integer({ min: 1, max: 65535 })).map(([host, port]) => `${host}:${port}`),
  fc.constantFrom('[::1]:7946', '[2001:db8::1]:1', '[1:2:3:4:5:6:7:8]:65535'),
)

export const identity: fc.Arbitrary<Identity> = fc
  .record({
    hostId: fc.tuple(uint32, uint32, uint32, uint32).map((words) => hostIdFromWords(...words)),
    generation: fc.integer({ min: 1, max: WIRE_NUMBER_LIMIT - 1 }),
    address,
    name,
    dc: name,
    rack: name,
    tokenCount: count,
    tokenDigest: uint32,
  })
  .map(createIdentity)

const accusation = fc
  .tuple(tag, fc.nat(255))
  .map(([by, tenths]) => fromReleasedPhi(by, tenths / 10))

export const rumor: fc.Arbitrary<Rumor> = fc.oneof(
  fc.record({
    kind: fc.constant('member-update'),
    about: tag,
    state,
    incarnation: count,
    accusers: fc.array(accusation, { maxLength: MAX_ACCUSERS }),
  }),
  fc
    .record({
      kind: fc.constant('introduction'),
      identity,
      state,
      incarnation: count,
      age: count,
    })
    .map((introduction) =>
      isGone(introduction.state) ? introduction : { ...introduction, age: 0 },
    ),
  fc
    .record({
      kind: fc.constant('metadata'),
      about: tag,
      previousVersion: count,
      version: count,
      key: name,
      value: fc.option(fc.uint8Array({ maxLength: 60 })),
    })
    .filter(({ previousVersion, version }) => previousVersion < version),
  fc.record({ kind: fc.constant('version'), about: tag, version: count }),
)

const seq = uint32
export const body: fc.Arbitrary<MessageBody> = fc.oneof(
  fc.record({ kind: fc.constant('ping'), seq, target: tag }),
  fc.record({ kind: fc.constantFrom('ack', 'nack', 'wrong-instance'), seq }),
  fc.record({ kind: fc.constant('ping-req'), seq, target: tag, address, nackTimeout: count }),
  fc.record({ kind: fc.constant('relayed'), seq, target: tag, incarnation: count }),
  fc.record({ kind: fc.constant('gossip') }),
  fc.record({ kind: fc.constant('foreign'), cluster: name, id: name }),
)

const bucketCount = fc.constantFrom(1, 2, 8, 256)

const memberDigests: fc.Arbitrary<MemberDigestSection> = bucketCount.chain((size) =>
  fc.record({
    bucketCount: fc.constant(size),
    includedBuckets: fc.uniqueArray(fc.nat(size - 1), { maxLength: 8 }),
    digests: fc.array(fc.record({ about: tag, stateVersion: count, metadataVersion: count }), {
      maxLength: 8,
    }),
  }),
)

export const message: fc.Arbitrary<Message> = fc.record({
  body,
  clusterFingerprint: uint32,
  sender: tag,
  incarnation: count,
  digest: uint32,
  requestsIntroduction: fc.boolean(),
  acknowledgesTombstones: fc.boolean(),
  clusterName: fc.oneof(fc.constant(''), name),
  clusterId: fc.oneof(fc.constant(''), name),
  rumors: fc.array(rumor, { maxLength: 5 }),
  buckets: fc.oneof(
    fc.constant([]),
    bucketCount.chain((size) => fc.array(uint32, { minLength: size, maxLength: size })),
  ),
  memberDigests: fc.option(memberDigests),
  fetchRequests: fc.array(fc.record({ about: tag, afterVersion: count }), { maxLength: 4 }),
  wallClock: fc.nat(2 ** 48 - 1),
  clusterTime: fc.nat(2 ** 48 - 1),
})

/** Encodes a message, with its sections in numeric order. */
export function encodeMessage(sent: Message): Uint8Array {
  const out = new Writer(65536)
  writeHeaderAndBody(out, sent, sent.body)
  writeSection(out, SECTION.cluster, () => {
    if (sent.clusterName + sent.clusterId === '') return
    out.text(sent.clusterName, MAX_NAME_BYTES)
    out.text(sent.clusterId, MAX_NAME_BYTES)
  })
  writeSection(out, SECTION.rumors, () => {
    for (const each of sent.rumors) writeRumor(out, each)
  })
  writeSection(out, SECTION.buckets, () => {
    for (const hash of sent.buckets) out.u32(hash)
  })
  writeSection(out, SECTION.memberDigests, () => {
    if (sent.memberDigests !== null) writeMemberDigests(out, sent.memberDigests)
  })
  writeSection(out, SECTION.fetchRequests, () => {
    for (const request of sent.fetchRequests) writeFetchRequest(out, request)
  })
  writeSection(out, SECTION.clock, () => {
    if (sent.wallClock + sent.clusterTime > 0) out.u48(sent.wallClock)
    if (sent.clusterTime > 0) out.u48(sent.clusterTime)
  })
  writeSection(out, SECTION.tableFull, () => {
    if (sent.memberLimit !== undefined) out.varint(sent.memberLimit)
  })
  return out.take()
}

/**
 * Skips the section if the writer has overflowed, because closing an empty section would clear the
 * overflow.
 */
function writeSection(out: Writer, number: number, write: () => void): void {
  if (out.full) return
  const sectionStart = openSection(out, number)
  write()
  closeSection(out, sectionStart)
}
