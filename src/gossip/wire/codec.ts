/**
 * The gossip wire format: a 17-byte header (version, kind, cluster, sender, incarnation, member
 * table hash), a fixed body for each kind, and optional sections. Decoding never throws; malformed
 * input yields a failure value. Unknown sections are skipped, so later versions can add more.
 */
import { readAddress, writeAddress } from '../../base/address.ts'
import { assert } from '../../base/assert.ts'
import { Reader, type Writer } from '../../base/wire/bytes.ts'
import {
  WIRE_NUMBER_LIMIT,
  readBoundedNumber,
  readRumor,
  type IdentityLookup,
  type Rumor,
} from './member-update.ts'
import { MAX_NAME_BYTES, type InstanceId } from '../identity.ts'
import type {
  MessageBody,
  DecodeFailure,
  DecodeFailureReason,
  Message,
  MemberDigest,
  MemberDigestSection,
  FetchRequest,
} from './message.ts'

/** The version that is written. This version and the previous one are accepted. */
export const WIRE_VERSION = 1

/**
 * Limit on the list items read from one section. Nodes send fewer, because their frames are at most
 * 64 KiB.
 */
const MAX_LIST_ITEMS = 65536

/** Anti-entropy hashes the member table into a power-of-two number of buckets, up to this. */
export const MAX_HASH_BUCKETS = 256

/** Indexed by wire code, so new kinds must be added at the end. */
const MESSAGE_KINDS = [
  'ping',
  'ack',
  'ping-req',
  'relayed',
  'nack',
  'wrong-instance',
  'gossip',
  'foreign',
] as const satisfies readonly MessageBody['kind'][]

/** Flags that share the second header byte with the message kind. */
const REQUESTS_INTRODUCTION_FLAG = 0x10
const NO_TOMBSTONE_ACK_FLAG = 0x20

/** A section header is one byte for the kind and three for the length. */
const KIND_SHIFT = 24
const LENGTH_MASK = 0xffffff

export const SECTION = {
  cluster: 1,
  rumors: 2,
  buckets: 3,
  memberDigests: 4,
  fetchRequests: 5,
  clock: 6,
  tableFull: 7,
} as const

/** The fixed header. See `Message` for the meaning of the fields. */
export interface PacketHeader {
  readonly clusterFingerprint: number
  readonly sender: InstanceId
  readonly incarnation: number
  readonly digest: number
  readonly requestsIntroduction: boolean
  readonly acknowledgesTombstones: boolean
}

export function writeHeaderAndBody(out: Writer, header: PacketHeader, body: MessageBody): void {
  const flags =
    (header.requestsIntroduction ? REQUESTS_INTRODUCTION_FLAG : 0) |
    (header.acknowledgesTombstones ? 0 : NO_TOMBSTONE_ACK_FLAG)
  out.u16((WIRE_VERSION << 8) | MESSAGE_KINDS.indexOf(body.kind) | flags)
  out.u32(header.clusterFingerprint)
  out.u48(header.sender)
  out.varint(header.incarnation)
  out.u32(header.digest)
  writeBody(out, body)
}

function writeBody(out: Writer, body: MessageBody): void {
  switch (body.kind) {
    case 'ping':
      out.u32(body.seq)
      return out.u48(body.target)
    case 'ack':
    case 'nack':
    case 'wrong-instance':
      return out.u32(body.seq)
    case 'ping-req':
      out.u32(body.seq)
      out.u48(body.target)
      writeAddress(out, body.address)
      return out.varint(Math.round(body.nackTimeout))
    case 'relayed':
      out.u32(body.seq)
      out.u48(body.target)
      return out.varint(body.incarnation)
    case 'gossip':
      return
    case 'foreign':
      out.text(body.cluster, MAX_NAME_BYTES)
      return out.text(body.id, MAX_NAME_BYTES)
  }
}

/**
 * Starts a section.
 * @returns its offset, to pass to `closeSection`
 */
export function openSection(out: Writer, section: number): number {
  const offset = out.length
  out.u32(section << KIND_SHIFT)
  return offset
}

/** Fills in the section's length, or removes the section if it is empty. */
export function closeSection(out: Writer, offset: number): void {
  const size = out.length - offset - 4
  if (size <= 0) return out.rewind(offset)
  out.patch24(offset + 1, size)
}

export function writeMemberDigests(out: Writer, section: MemberDigestSection): void {
  assert(isValidBucketCount(section.bucketCount), 'the bucket count is one that peers accept')
  assert(section.includedBuckets.length <= section.bucketCount, 'no bucket is included twice')
  out.varint(section.bucketCount)
  out.varint(section.includedBuckets.length)
  for (const bucket of section.includedBuckets) out.u8(bucket)
  for (const digest of section.digests) {
    out.u48(digest.about)
    out.varint(digest.stateVersion)
    out.varint(digest.metadataVersion)
  }
}

export function writeFetchRequest(out: Writer, request: FetchRequest): void {
  out.u48(request.about)
  out.varint(request.afterVersion)
}

const EMPTY_LIST: readonly never[] = []

/**
 * Decodes a message, or returns the reason why it is invalid. Never throws.
 * @param maxBytes the maximum accepted message size
 * @param lookup looks up known identities, which then need not be parsed
 */
export function decodeGossipMessage(
  bytes: Uint8Array,
  maxBytes: number,
  lookup?: IdentityLookup,
): Message | DecodeFailure {
  if (bytes.length > maxBytes) return decodeFailure('oversized')
  if (bytes.length < 2) return decodeFailure('empty')
  const input = new Reader(bytes)
  const version = input.u8()
  if (version !== WIRE_VERSION && version !== WIRE_VERSION - 1) return decodeFailure('version')
  const flags = input.u8()
  const kind = MESSAGE_KINDS[flags & 0x0f]
  if (kind === undefined) return decodeFailure('kind')
  const clusterFingerprint = input.u32()
  const sender = input.u48()
  const incarnation = readBoundedNumber(input)
  const digest = input.u32()
  const body = readBody(input, kind)
  if (input.failed) return decodeFailure('truncated')
  const message: Message & Sections = {
    body,
    clusterFingerprint,
    sender,
    incarnation,
    digest,
    requestsIntroduction: (flags & REQUESTS_INTRODUCTION_FLAG) !== 0,
    acknowledgesTombstones: (flags & NO_TOMBSTONE_ACK_FLAG) === 0,
    clusterName: '',
    clusterId: '',
    rumors: EMPTY_LIST,
    buckets: EMPTY_LIST,
    memberDigests: null,
    fetchRequests: EMPTY_LIST,
    wallClock: 0,
    clusterTime: 0,
  }
  return readSections(input, message, lookup) ? message : decodeFailure('malformed')
}

/** The message fields that come from optional sections. */
interface Sections {
  clusterName: string
  clusterId: string
  rumors: readonly Rumor[]
  buckets: readonly number[]
  memberDigests: MemberDigestSection | null
  fetchRequests: readonly FetchRequest[]
  wallClock: number
  clusterTime: number
  memberLimit?: number
}

function readBody(input: Reader, kind: MessageBody['kind']): MessageBody {
  switch (kind) {
    case 'ping':
      return { kind, seq: input.u32(), target: input.u48() }
    case 'ack':
    case 'nack':
    case 'wrong-instance':
      return { kind, seq: input.u32() }
    case 'ping-req':
      return {
        kind,
        seq: input.u32(),
        target: input.u48(),
        address: readAddress(input),
        nackTimeout: input.varint(),
      }
    case 'relayed':
      return { kind, seq: input.u32(), target: input.u48(), incarnation: readBoundedNumber(input) }
    case 'gossip':
      return { kind }
    case 'foreign':
      return { kind, cluster: input.text(MAX_NAME_BYTES), id: input.text(MAX_NAME_BYTES) }
  }
}

/** @returns whether all sections were well-formed */
function readSections(input: Reader, sections: Sections, lookup?: IdentityLookup): boolean {
  while (input.remaining > 0 && !input.failed) {
    const sectionHeader = input.u32()
    const previousEnd = input.pushLimit(sectionHeader & LENGTH_MASK)
    readSection(input, sectionHeader >>> KIND_SHIFT, sections, lookup)
    input.popLimit(previousEnd)
  }
  return !input.failed
}

function readSection(
  input: Reader,
  section: number,
  sections: Sections,
  lookup?: IdentityLookup,
): void {
  switch (section) {
    case SECTION.cluster:
      sections.clusterName = input.text(MAX_NAME_BYTES)
      sections.clusterId = input.remaining > 0 ? input.text(MAX_NAME_BYTES) : ''
      return
    case SECTION.rumors:
      sections.rumors = readRumors(input, lookup)
      return
    case SECTION.buckets:
      sections.buckets = readList(input, (reader) => reader.u32())
      if (!isValidBucketCount(sections.buckets.length)) input.fail()
      return
    case SECTION.memberDigests:
      sections.memberDigests = readMemberDigests(input)
      return
    case SECTION.fetchRequests:
      sections.fetchRequests = readList(input, (reader) => ({
        about: reader.u48(),
        afterVersion: readBoundedNumber(reader),
      }))
      return
    case SECTION.tableFull:
      sections.memberLimit = readBoundedNumber(input)
      return
    case SECTION.clock:
      sections.wallClock = input.u48()
      sections.clusterTime = input.remaining > 0 ? input.u48() : 0
  }
}

/**
 * A specialized version of `readList`, kept separate because it is on the hot path of every packet.
 */
function readRumors(input: Reader, lookup?: IdentityLookup): Rumor[] {
  const rumors: Rumor[] = []
  while (input.remaining > 0) rumors.push(readRumor(input, lookup))
  return rumors
}

function readMemberDigests(input: Reader): MemberDigestSection {
  const bucketCount = input.varint()
  const count = input.varint()
  if (!isValidBucketCount(bucketCount) || count > bucketCount) input.fail()
  const includedBuckets: number[] = []
  for (let i = 0; i < count && !input.failed; i++) includedBuckets.push(input.u8())
  return { bucketCount, includedBuckets, digests: readList(input, readMemberDigest) }
}

function readMemberDigest(input: Reader): MemberDigest {
  return {
    about: input.u48(),
    stateVersion: readStateVersion(input),
    metadataVersion: readBoundedNumber(input),
  }
}

function readList<T>(input: Reader, read: (reader: Reader) => T): T[] {
  const list: T[] = []
  while (input.remaining > 0 && !input.failed) {
    list.push(read(input))
    if (list.length > MAX_LIST_ITEMS) input.fail()
  }
  return list
}

function isValidBucketCount(count: number): boolean {
  return count >= 1 && count <= MAX_HASH_BUCKETS && (count & (count - 1)) === 0
}

/**
 * The packed value combines incarnation and state, so its limit is higher than that of an
 * incarnation.
 */
function readStateVersion(input: Reader): number {
  const value = input.varint()
  return value < WIRE_NUMBER_LIMIT * 4 ? value : input.fail()
}

function decodeFailure(reason: DecodeFailureReason): DecodeFailure {
  return { kind: 'decode-failure', reason }
}

/** The 32-bit FNV-1a hash of a string. Not cryptographic. */
export function fnv1a(name: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < name.length; i++) hash = Math.imul(hash ^ name.charCodeAt(i), 0x01000193)
  return hash >>> 0
}
