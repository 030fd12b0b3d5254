/**
 * The gossip wire format: a 17-byte header (version, kind, cluster, sender, incarnation, member
 * table hash), a fixed body for each kind, and optional sections. Decoding never throws; malformed
 * input yields a failure value. Unknown sections are skipped, so later versions can add more.
 */
import { readAddress, writeAddress } from '../../base/address.js'
import { Reader, type Writer } from '../../base/bytes.js'
import { NUMBER_LIMIT, readNumber, readRumor, type Recall, type Rumor } from './claim.js'
import { NAME_MAX, type Tag } from '../identity.js'
import type {
  MessageBody,
  Junk,
  JunkReason,
  Message,
  RowDigest,
  RowsPart,
  Want,
} from './message.js'

/** The version that is written. This version and the previous one are accepted. */
export const WIRE_VERSION = 1

/**
 * Limit on the list items read from one section. Nodes send fewer, because their frames are at most
 * 64 KiB.
 */
const LIST_MAX = 65536

/** Anti-entropy hashes the member table into a power-of-two number of buckets, up to this. */
export const BUCKETS = 256

/** Indexed by wire code, so new kinds must be added at the end. */
const KINDS = [
  'ping',
  'ack',
  'ping-req',
  'relayed',
  'nack',
  'mistaken',
  'gossip',
  'foreign',
] as const satisfies readonly MessageBody['kind'][]

/** Flags that share the second header byte with the message kind. */
const WHO_ARE_YOU = 0x10
const UNSETTLED = 0x20

/** A section header is one byte for the kind and three for the length. */
const KIND_SHIFT = 24
const LENGTH_MASK = 0xffffff

export const SECTION = { cluster: 1, rumors: 2, buckets: 3, rows: 4, wants: 5, clock: 6 } as const

export interface PacketHead {
  readonly cluster: number
  readonly sender: Tag
  readonly incarnation: number
  readonly digest: number
  readonly whoAreYou: boolean
  readonly settled: boolean
}

export function writeHead(out: Writer, head: PacketHead, body: MessageBody): void {
  const marks = (head.whoAreYou ? WHO_ARE_YOU : 0) | (head.settled ? 0 : UNSETTLED)
  out.u16((WIRE_VERSION << 8) | KINDS.indexOf(body.kind) | marks)
  out.u32(head.cluster)
  out.u48(head.sender)
  out.varint(head.incarnation)
  out.u32(head.digest)
  writeBody(out, body)
}

function writeBody(out: Writer, body: MessageBody): void {
  switch (body.kind) {
    case 'ping':
      out.u32(body.seq)
      return out.u48(body.target)
    case 'ack':
    case 'nack':
    case 'mistaken':
      return out.u32(body.seq)
    case 'ping-req':
      out.u32(body.seq)
      out.u48(body.target)
      writeAddress(out, body.address)
      return out.varint(Math.round(body.patience))
    case 'relayed':
      out.u32(body.seq)
      out.u48(body.target)
      return out.varint(body.incarnation)
    case 'gossip':
      return
    case 'foreign':
      out.text(body.cluster, NAME_MAX)
      return out.text(body.id, NAME_MAX)
  }
}

/**
 * Starts a section.
 * @returns its offset, to pass to `closeSection`
 */
export function openSection(out: Writer, section: number): number {
  const mark = out.length
  out.u32(section << KIND_SHIFT)
  return mark
}

/** Fills in the section's length, or removes the section if it is empty. */
export function closeSection(out: Writer, mark: number): void {
  const size = out.length - mark - 4
  if (size <= 0) return out.rewind(mark)
  out.patch24(mark + 1, size)
}

export function writeRows(out: Writer, part: RowsPart): void {
  out.varint(part.fold)
  out.varint(part.told.length)
  for (const bucket of part.told) out.u8(bucket)
  for (const row of part.rows) {
    out.u48(row.about)
    out.varint(row.stand)
    out.varint(row.version)
  }
}

export function writeWant(out: Writer, want: Want): void {
  out.u48(want.about)
  out.varint(want.after)
}

const NOTHING: readonly never[] = []

/**
 * Decodes a message, or returns the reason why it is invalid. Never throws.
 * @param limit the maximum accepted message size
 * @param recall looks up known identities, which then need not be parsed
 */
export function decode(bytes: Uint8Array, limit: number, recall?: Recall): Message | Junk {
  if (bytes.length > limit) return junk('oversized')
  if (bytes.length < 2) return junk('empty')
  const from = new Reader(bytes)
  const version = from.u8()
  if (version !== WIRE_VERSION && version !== WIRE_VERSION - 1) return junk('version')
  const flags = from.u8()
  const kind = KINDS[flags & 0x0f]
  if (kind === undefined) return junk('kind')
  const cluster = from.u32()
  const sender = from.u48()
  const incarnation = readNumber(from)
  const digest = from.u32()
  const body = readBody(from, kind)
  if (from.failed) return junk('truncated')
  const message: Message & Sections = {
    body,
    cluster,
    sender,
    incarnation,
    digest,
    whoAreYou: (flags & WHO_ARE_YOU) !== 0,
    settled: (flags & UNSETTLED) === 0,
    clusterName: '',
    clusterId: '',
    rumors: NOTHING,
    buckets: NOTHING,
    rows: null,
    wants: NOTHING,
    clock: 0,
    time: 0,
  }
  return readSections(from, message, recall) ? message : junk('malformed')
}

/** The message fields that come from optional sections. */
interface Sections {
  clusterName: string
  clusterId: string
  rumors: readonly Rumor[]
  buckets: readonly number[]
  rows: RowsPart | null
  wants: readonly Want[]
  clock: number
  time: number
}

function readBody(from: Reader, kind: MessageBody['kind']): MessageBody {
  switch (kind) {
    case 'ping':
      return { kind, seq: from.u32(), target: from.u48() }
    case 'ack':
    case 'nack':
    case 'mistaken':
      return { kind, seq: from.u32() }
    case 'ping-req':
      return {
        kind,
        seq: from.u32(),
        target: from.u48(),
        address: readAddress(from),
        patience: from.varint(),
      }
    case 'relayed':
      return { kind, seq: from.u32(), target: from.u48(), incarnation: readNumber(from) }
    case 'gossip':
      return { kind }
    case 'foreign':
      return { kind, cluster: from.text(NAME_MAX), id: from.text(NAME_MAX) }
  }
}

/** @returns whether all sections were well-formed */
function readSections(from: Reader, into: Sections, recall?: Recall): boolean {
  while (from.left > 0 && !from.failed) {
    const mark = from.u32()
    const outer = from.confine(mark & LENGTH_MASK)
    readSection(from, mark >>> KIND_SHIFT, into, recall)
    from.resume(outer)
  }
  return !from.failed
}

function readSection(from: Reader, section: number, into: Sections, recall?: Recall): void {
  switch (section) {
    case SECTION.cluster:
      into.clusterName = from.text(NAME_MAX)
      into.clusterId = from.left > 0 ? from.text(NAME_MAX) : ''
      return
    case SECTION.rumors:
      into.rumors = readRumors(from, recall)
      return
    case SECTION.buckets:
      into.buckets = readList(from, (reader) => reader.u32())
      if (!isFold(into.buckets.length)) from.fail()
      return
    case SECTION.rows:
      into.rows = readRows(from)
      return
    case SECTION.wants:
      into.wants = readList(from, (reader) => ({ about: reader.u48(), after: readNumber(reader) }))
      return
    case SECTION.clock:
      into.clock = from.u48()
      into.time = from.left > 0 ? from.u48() : 0
  }
}

/**
 * A specialized version of `readList`, kept separate because it is on the hot path of every packet.
 */
function readRumors(from: Reader, recall?: Recall): Rumor[] {
  const rumors: Rumor[] = []
  while (from.left > 0) rumors.push(readRumor(from, recall))
  return rumors
}

function readRows(from: Reader): RowsPart {
  const fold = from.varint()
  const count = from.varint()
  if (!isFold(fold) || count > fold) from.fail()
  const told: number[] = []
  for (let i = 0; i < count && !from.failed; i++) told.push(from.u8())
  return { fold, told, rows: readList(from, readRow) }
}

function readRow(from: Reader): RowDigest {
  return { about: from.u48(), stand: readStand(from), version: readNumber(from) }
}

function readList<T>(from: Reader, read: (reader: Reader) => T): T[] {
  const list: T[] = []
  while (from.left > 0 && !from.failed) {
    list.push(read(from))
    if (list.length > LIST_MAX) from.fail()
  }
  return list
}

function isFold(count: number): boolean {
  return count >= 1 && count <= BUCKETS && (count & (count - 1)) === 0
}

/**
 * The packed value combines incarnation and state, so its limit is higher than that of an
 * incarnation.
 */
function readStand(from: Reader): number {
  const value = from.varint()
  return value < NUMBER_LIMIT * 4 ? value : from.fail()
}

function junk(reason: JunkReason): Junk {
  return { kind: 'junk', reason }
}

/** The 32-bit FNV-1a hash of a string. Not cryptographic. */
export function clusterTag(name: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < name.length; i++) hash = Math.imul(hash ^ name.charCodeAt(i), 0x01000193)
  return hash >>> 0
}
