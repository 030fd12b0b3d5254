/**
 * The format of a recording segment: a header with the node and start time, a snapshot of the state
 * machine, then one frame per step (length, step, CRC-32). A clean end adds a zero-length frame
 * with the trace hash. Each segment can be replayed on its own.
 */
import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { Reader, Writer } from '../../../base/wire/bytes.ts'
import { mapCodec, raw, struct, text, varint, type Infer } from '../../../base/wire/codec.ts'
import type { Millis } from '../../../base/machine.ts'
import { encodeUtf8 } from '../../../base/utf8.ts'

/** The first bytes of every segment. */
export const MAGIC = encodeUtf8('murmur recording\n')

/** Incremented if older versions could not read the new format. */
export const FORMAT_VERSION = 1

export const HASH_BYTES = 32
const MAX_HEADER_BYTES = 4096

/** A snapshot is buffered in memory until it is written, so a larger one stops the recording. */
export const MAX_SNAPSHOT_BYTES = 16 * 1024 * 1024

const HeaderCodec = struct({
  /** The version that wrote the segment. Replay is deterministic only with the same version. */
  release: text(255),
  hostId: text(255),
  name: text(255),
  /** The segment number, counted from 1 per FILE. */
  number: varint,
  /** Steps recorded before this segment. */
  steps: varint,
  /** The segment's start in epoch milliseconds and, below, on the machine's clock. */
  wall: mapCodec(varint, Math.round, (stored) => stored),
  now: mapCodec(
    varint,
    (now: Millis) => Math.round(now * 1000),
    (stored) => stored / 1000,
  ),
  /** The trace hash of all earlier segments. */
  hash: raw(HASH_BYTES),
})
export type SegmentHeader = Infer<typeof HeaderCodec>

/** @param deflatedSnapshot the deflated snapshot */
export function encodeSegmentHeader(
  header: SegmentHeader,
  deflatedSnapshot: Uint8Array,
): Uint8Array {
  const out = new Writer(MAX_HEADER_BYTES)
  out.raw(MAGIC)
  out.varint(FORMAT_VERSION)
  HeaderCodec.write(out, header)
  out.varint(deflatedSnapshot.length)
  const prefix = out.take()
  return appendChecksum(Buffer.concat([prefix, deflatedSnapshot]))
}

export function encodeStepFrame(step: Uint8Array): Uint8Array {
  const out = new Writer(8)
  out.varint(step.length)
  return appendChecksum(Buffer.concat([out.take(), step]))
}

export function encodeEndFrame(hash: Uint8Array): Uint8Array {
  return appendChecksum(Buffer.concat([Uint8Array.of(0), hash]))
}

/** Appends a CRC-32. */
function appendChecksum(bytes: Uint8Array): Uint8Array {
  const checksum = Buffer.alloc(4)
  checksum.writeUInt32BE(crc32(bytes))
  return Buffer.concat([bytes, checksum])
}

/** SHA-256 over all steps since the start of the agent, carried from segment to segment. */
export class TraceHash {
  private hash = createHash('sha256')

  /** @param before the hash at the end of the previous segment */
  constructor(before: Uint8Array) {
    this.hash.update(before)
  }

  add(step: Uint8Array): void {
    this.hash.update(step)
  }

  /** Returns the digest of the steps added so far. */
  bytes(): Uint8Array {
    return this.hash.copy().digest()
  }
}

/** Returns the first 16 hexadecimal digits, for display. */
export function formatTraceHash(hash: Uint8Array): string {
  return Buffer.from(hash).toString('hex').slice(0, 16)
}

export type SegmentFrame =
  | { readonly kind: 'step'; readonly bytes: Uint8Array }
  | { readonly kind: 'end'; readonly hash: Uint8Array }
  /** The file ends here or within a frame, as after a crash. */
  | { readonly kind: 'cut' }
  /** A checksum does not match. `cut` and `damaged` also appear in the output of `replay --json`. */
  | { readonly kind: 'damaged' }

/** Reads a segment's header and then its frames, verifying each checksum. */
export class SegmentReader {
  private readonly bytes: Uint8Array
  private offset = 0

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }

  /**
   * @param offset the position after the magic bytes and format number, which the caller has
   *   checked
   */
  readHeader(
    offset: number,
  ): { readonly header: SegmentHeader; readonly deflatedSnapshot: Uint8Array } | 'cut' | 'damaged' {
    const reader = new Reader(this.bytes.subarray(offset))
    const header = HeaderCodec.read(reader)
    const size = reader.varint()
    const start = this.bytes.length - reader.remaining
    if (reader.failed) return this.bytes.length < MAX_HEADER_BYTES ? 'cut' : 'damaged'
    if (size + 4 > reader.remaining) return 'cut'
    if (!this.hasValidChecksum(0, start + size)) return 'damaged'
    this.offset = start + size + 4
    return { header, deflatedSnapshot: this.bytes.subarray(start, start + size) }
  }

  next(): SegmentFrame {
    const reader = new Reader(this.bytes.subarray(this.offset))
    const size = reader.varint()
    const start = this.bytes.length - reader.remaining
    const end = start + (size === 0 ? HASH_BYTES : size)
    if (reader.failed) return { kind: this.bytes.length - this.offset < 8 ? 'cut' : 'damaged' }
    if (end + 4 > this.bytes.length) return { kind: this.hasEndFrame() ? 'damaged' : 'cut' }
    const content = this.bytes.subarray(start, end)
    const isValid = this.hasValidChecksum(this.offset, end)
    this.offset = end + 4
    if (!isValid) return { kind: this.isZeroFrom(this.offset - 1) ? 'cut' : 'damaged' }
    if (size > 0) return { kind: 'step', bytes: content }
    return this.offset < this.bytes.length ? { kind: 'damaged' } : { kind: 'end', hash: content }
  }

  private hasValidChecksum(reader: number, to: number): boolean {
    const checksum = new Reader(this.bytes.subarray(to, to + 4)).u32()
    return crc32(this.bytes.subarray(reader, to)) === checksum
  }

  /** A machine crash can leave zeros in place of unwritten data. */
  private isZeroFrom(offset: number): boolean {
    return this.bytes.subarray(offset).every((byte) => byte === 0)
  }

  /**
   * If the file ends with a valid end frame, an overlong frame length means corruption, not
   * truncation.
   */
  private hasEndFrame(): boolean {
    const end = this.bytes.length - 4
    const start = end - HASH_BYTES - 1
    return this.bytes[start] === 0 && this.hasValidChecksum(start, end)
  }
}
