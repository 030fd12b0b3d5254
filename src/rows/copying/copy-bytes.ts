/** Wire formats for range streaming, row handover and snapshots. */
import { compareBytes } from '../../base/byte-order.js'
import { Reader, Writer } from '../../base/bytes.js'
import {
  beginning,
  blob,
  encoded,
  flag,
  headed,
  list,
  nullable,
  rest,
  struct,
  text,
  u48,
  varint,
  type Infer,
} from '../../base/codec.js'
import { Bounds, type Bounded } from '../store/bounds.js'
import { isRowSized } from '../row.js'
import { KEY_BYTES, VALUE_BYTES } from '../storage.js'
import type { Digest, Entry, Span } from '../storage.js'

const HOST_BYTES = 64
/** An upper bound on the size of all fields other than keys and rows. */
const HEAD_BYTES = 256

const host = text(HOST_BYTES)
const key = blob(KEY_BYTES)
const span = { from: key, to: nullable(key) }

const request = { of: host, move: text(128), epoch: varint, ...span }
const Request = struct(request)
/** Older sources ignore the trailing flag. */
const Patient = struct({ ...request, isPatient: flag })

/** Requests a span from a source, on behalf of a range movement. */
export interface CopyRequest extends Infer<typeof Request> {
  /** Whether the requester accepts empty chunks as keepalives. Defaults to false. */
  readonly isPatient?: boolean
}

export function requestBytes({ isPatient, ...asked }: CopyRequest): Uint8Array {
  const size = HEAD_BYTES + sizeOf(asked)
  if (isPatient === undefined) return encoded(Request, asked, size)
  return encoded(Patient, { ...asked, isPatient }, size)
}

export function readRequest(bytes: Uint8Array): CopyRequest | undefined {
  return beginning(Patient, bytes) ?? beginning(Request, bytes)
}

/**
 * Wraps a request with the host ID of the intended node, because another node may have taken over
 * its address.
 */
const Addressed = struct({ of: host, body: rest })
export type Addressed = Infer<typeof Addressed>

export function addressedBytes(addressed: Addressed): Uint8Array {
  return encoded(Addressed, addressed, HEAD_BYTES + addressed.body.length)
}

export function readAddressed(bytes: Uint8Array): Addressed | undefined {
  return beginning(Addressed, bytes)
}

/** Rows handed over before cleanup, with the sender's epoch. */
const Handed = struct({ epoch: varint, by: host, rows: rest })
export type Handed = Infer<typeof Handed>

export function handedBytes(handed: Handed): Uint8Array {
  return encoded(Handed, handed, HEAD_BYTES + handed.rows.length)
}

export function readHanded(bytes: Uint8Array): Handed | undefined {
  return beginning(Handed, bytes)
}

const Spanned = struct(span)
/** Older agents ignore the trailing limit. */
const Limited = struct({ ...span, most: varint })

export interface SpanAsked extends Span {
  /**
   * The responder may stop after this many bytes of keys and values, since its digest must then
   * differ. If absent, it reads the whole span.
   */
  readonly most?: number
}

export function spanBytes({ most, ...of }: SpanAsked): Uint8Array {
  const size = HEAD_BYTES + sizeOf(of)
  return most === undefined ? encoded(Spanned, of, size) : encoded(Limited, { ...of, most }, size)
}

export function readSpanBytes(bytes: Uint8Array): SpanAsked | undefined {
  return beginning(Limited, bytes) ?? beginning(Spanned, bytes)
}

const Digested = struct({ entries: varint, bytes: varint, hash: text(64) })

export function digestBytes(digest: Digest): Uint8Array {
  return encoded(Digested, digest, HEAD_BYTES)
}

export function readDigest(bytes: Uint8Array): Digest | undefined {
  return beginning(Digested, bytes)
}

const Bound = struct({ ...span, bounds: Bounds })

/** Encodes the repair watermarks of consecutive spans. */
export function boundsBytes(all: readonly Bounded[]): Uint8Array {
  const out = new Writer(all.reduce((sum, each) => sum + sizeOf(each) + 24, 0))
  for (const each of all) Bound.write(out, each)
  return out.take()
}

export function readBounds(bytes: Uint8Array): readonly Bounded[] | undefined {
  const from = new Reader(bytes)
  const all: Bounded[] = []
  while (from.left > 0 && !from.failed) all.push(Bound.read(from))
  return from.failed ? undefined : all
}

/**
 * One chunk of a snapshot stream. Its encoding starts with 0. Older agents send only rows, so their
 * chunks start with a key length, which is never 0.
 */
export interface SnapshotPart {
  /**
   * The sender's purge watermarks for the keys since the previous chunk. A row that the sender
   * lacks, with a timestamp up to the watermark, was deleted.
   */
  readonly floors: readonly Floor[]
  /** The storage keys of corrupt rows on the sender. */
  readonly damaged: readonly Uint8Array[]
  readonly rows: readonly Entry[]
}

export interface Floor extends Span {
  /** The purge watermark, in epoch milliseconds. */
  readonly floor: number
}

/**
 * Limits the watermarks in one chunk. Omitting some is safe, because a watermark can only cause a
 * row to be treated as deleted.
 */
const FLOORS_BYTES = 128 * 1024
const FLOORS_MAX = 10_000
const Part = headed(
  [0],
  struct({
    floors: list(struct({ ...span, floor: u48 }), FLOORS_MAX),
    damaged: list(key, 1),
    rows: rest,
  }),
)

export function partBytes({ floors, damaged, rows }: SnapshotPart): Uint8Array {
  const sizes = floors.map((each) => sizeOf(each) + 16)
  let room = FLOORS_BYTES
  const some = floors.slice(0, FLOORS_MAX).filter((_, i) => (room -= sizes[i] ?? 0) >= 0)
  const bytes = packed(rows)
  const keys = damaged.reduce((sum, { length }) => sum + length, 0)
  const most = HEAD_BYTES + FLOORS_BYTES + keys + bytes.length
  return encoded(Part, { floors: some, damaged, rows: bytes }, most)
}

export function readPart(bytes: Uint8Array): SnapshotPart | undefined {
  const part = bytes[0] === 0 ? beginning(Part, bytes) : { floors: [], damaged: [], rows: bytes }
  const rows = part && unpacked(part.rows)
  return part && rows && { ...part, rows }
}

function sizeOf({ from, to }: Span): number {
  return from.length + (to?.length ?? 0)
}

/** Encodes rows as consecutive length-prefixed keys and values. */
export function packed(entries: readonly Entry[]): Uint8Array {
  const out = new Writer(
    entries.reduce((sum, { key, value }) => sum + key.length + value.length + 10, 0),
  )
  for (const { key, value } of entries) {
    out.blob(key)
    out.blob(value)
  }
  return out.take()
}

/**
 * Decodes rows as views into `bytes`. Returns undefined unless they are well-formed and in key
 * order. Entries too small to be rows are rejected, because a malformed message could otherwise
 * allocate millions of objects.
 */
export function unpacked(bytes: Uint8Array): Entry[] | undefined {
  const from = new Reader(bytes)
  const entries: Entry[] = []
  let last: Uint8Array = new Uint8Array()
  while (from.left > 0) {
    const entry = { key: from.view(KEY_BYTES), value: from.view(VALUE_BYTES) }
    if (from.failed || !isRowSized(entry) || compareBytes(last, entry.key) >= 0) return undefined
    entries.push(entry)
    last = entry.key
  }
  return entries
}
