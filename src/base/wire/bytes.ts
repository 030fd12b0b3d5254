/**
 * Binary writer and reader for messages. Neither throws on overflow or malformed input: each sets a
 * flag that the caller checks at the end. Fixed-width integers are big-endian.
 */
import { assert } from '../assert.ts'
import { readUtf8, utf8Length, writeUtf8 } from '../utf8.ts'

/** The largest varint value, equal to the largest safe integer in JavaScript. */
export const MAX_VARINT = Number.MAX_SAFE_INTEGER

/** Multiplying by this extracts the bits above the low 32. */
const TWO_POW_MINUS_32 = 1 / 4294967296

/**
 * Size of a slab, a buffer shared by consecutive small messages. A finished message is a view of
 * the slab, which avoids a copy, so slab bytes are never reused.
 */
const SLAB_BYTES = 32768

/** Up to this size, a loop copies bytes in less time than it takes to create a view of them. */
const MAX_LOOP_COPY_BYTES = 64

/**
 * Writes messages of bounded size. A value that does not fit, or that a reader would reject, sets
 * `full`, and later writes are ignored.
 */
export class Writer {
  /** The current slab. Replaced when it is used up. */
  private buffer: Uint8Array<ArrayBuffer>
  /**
   * The ArrayBuffer behind `buffer`. Cached because reading it from a typed array costs as much as
   * creating a view.
   */
  private arrayBuffer: ArrayBuffer
  /** A view of the slab for writing multi-byte integers. */
  private view: DataView
  /** Slab offsets of the start of the current message and of the write position. */
  private start = 0
  private end = 0
  /** Slab offset that writes must not pass, or -1 after an overflow. */
  private limit: number
  /** The end of the space for the current message. Restores `limit` after an overflow. */
  private messageLimit: number
  private readonly capacity: number
  /** Whether the message contains a value that a reader would reject. */
  rejected = false
  /** Whether the rest of the slab may be too small for the next message. */
  private needsNewSlab = false

  /** @param capacity the maximum message size in bytes */
  constructor(capacity: number) {
    this.capacity = capacity
    this.buffer = new Uint8Array(capacity)
    this.arrayBuffer = this.buffer.buffer
    this.view = new DataView(this.arrayBuffer)
    this.limit = capacity
    this.messageLimit = capacity
  }

  /** Whether a value did not fit or was rejected. */
  get full(): boolean {
    return this.limit < 0
  }

  /** Bytes written so far. */
  get length(): number {
    return this.end - this.start
  }

  /** Begins the next message, of at most `limit` bytes. */
  reset(limit = this.capacity): this {
    assert(limit <= this.capacity, "the message limit is within the writer's capacity")
    if (this.needsNewSlab) this.allocateSlab()
    this.end = this.start
    this.messageLimit = this.start + limit
    this.limit = this.messageLimit
    this.rejected = false
    return this
  }

  /** Truncates the message to an earlier length and clears `full`. */
  rewind(offset: number): void {
    this.end = this.start + offset
    this.limit = this.messageLimit
    this.rejected = false
  }

  u8(value: number): void {
    if (this.ensureSpace(1)) this.buffer[this.end++] = value
  }

  u16(value: number): void {
    if (!this.ensureSpace(2)) return
    this.view.setUint16(this.end, value)
    this.end += 2
  }

  u32(value: number): void {
    if (!this.ensureSpace(4)) return
    this.view.setUint32(this.end, value)
    this.end += 4
  }

  /** Writes an unsigned 48-bit integer. */
  u48(value: number): void {
    if (!this.ensureSpace(6)) return
    const { view, end } = this
    view.setUint16(end, (value * TWO_POW_MINUS_32) | 0)
    view.setUint32(end + 2, value >>> 0)
    this.end = end + 6
  }

  /**
   * Writes a byte and a 48-bit integer with one bounds check. Every gossiped member update starts
   * with this pair.
   */
  u8u48(first: number, value: number): void {
    if (!this.ensureSpace(7)) return
    const { view, end } = this
    view.setUint8(end, first)
    view.setUint16(end + 1, (value * TWO_POW_MINUS_32) | 0)
    view.setUint32(end + 3, value >>> 0)
    this.end = end + 7
  }

  /** Writes an integer from 0 to 2^53-1 as LEB128: seven bits per byte, least significant first. */
  varint(value: number): void {
    if (value >= 0 && value < 128) this.u8(value)
    else if ((value | 0) === value && value > 0 && value < 16384)
      this.u16(((value & 127) << 8) | 0x8000 | (value >>> 7))
    else this.longVarint(value)
  }

  raw(bytes: Uint8Array): void {
    if (!this.ensureSpace(bytes.length)) return
    this.buffer.set(bytes, this.end)
    this.end += bytes.length
  }

  /**
   * Writes a length-prefixed byte string.
   * @param maxBytes the maximum length that the reader accepts
   */
  blob(bytes: Uint8Array, maxBytes = Infinity): void {
    if (bytes.length > maxBytes) return this.reject()
    this.varint(bytes.length)
    this.raw(bytes)
  }

  /**
   * Writes a length-prefixed UTF-8 string.
   * @param maxBytes the maximum encoded length that the reader accepts
   */
  text(value: string, maxBytes = Infinity): void {
    const size = utf8Length(value)
    if (size > maxBytes) return this.reject()
    this.varint(size)
    if (!this.ensureSpace(size)) return
    writeUtf8(value, this.buffer, this.end)
    this.end += size
  }

  /** Marks the message as invalid because a reader would reject it. Also sets `full`. */
  reject(): void {
    if (this.needsNewSlab) this.reset()
    this.limit = -1
    this.rejected = true
  }

  /**
   * Returns a view of the message from the given offset to the write position. Valid until the next
   * write.
   */
  viewFrom(offset: number): Uint8Array {
    return this.buffer.subarray(this.start + offset, this.end)
  }

  /**
   * Overwrites a 24-bit integer, such as a length prefix that is known only after the payload is
   * written.
   */
  patch24(offset: number, value: number): void {
    assert(offset + 3 <= this.length, 'the patched bytes have already been written')
    const from = this.start + offset
    this.buffer[from] = value >>> 16
    this.buffer[from + 1] = value >>> 8
    this.buffer[from + 2] = value
  }

  /**
   * Finishes the message and returns its bytes.
   * @throws {Bug} if the message overflowed and was not rewound
   */
  take(): Uint8Array {
    assert(!this.full, 'a finished message has not overflowed')
    // A copy of a batch of rows would bring the next major garbage collection nearer.
    const fillsSlab = this.length > Math.max(SLAB_BYTES, (this.capacity * 7) / 8)
    if (this.capacity > SLAB_BYTES / 8 && !fillsSlab) return this.buffer.slice(this.start, this.end)
    const message = new Uint8Array(this.arrayBuffer, this.start, this.length)
    this.start = this.end
    this.limit = this.end
    this.needsNewSlab = this.start + this.capacity > this.buffer.length
    if (!this.needsNewSlab) this.reset()
    return message
  }

  /**
   * Allocates a new slab. Deferred until the next write, so that a writer used for one message
   * never allocates one.
   */
  private allocateSlab(): void {
    this.buffer = new Uint8Array(Math.max(SLAB_BYTES, this.capacity))
    this.arrayBuffer = this.buffer.buffer
    this.view = new DataView(this.arrayBuffer)
    this.start = 0
    this.needsNewSlab = false
  }

  private longVarint(value: number): void {
    assert(
      value >= 0 && value <= MAX_VARINT && Number.isInteger(value),
      'a varint is a non-negative integer below 2^53',
    )
    let rest = value
    while (rest >= 128) {
      this.u8((rest % 128) | 128)
      rest = Math.floor(rest / 128)
    }
    this.u8(rest)
  }

  private ensureSpace(size: number): boolean {
    if (this.end + size <= this.limit) return true
    return this.handleOverflow(size)
  }

  private handleOverflow(size: number): boolean {
    if (this.needsNewSlab) return this.reset().ensureSpace(size)
    this.limit = -1
    return false
  }
}

/**
 * Reads untrusted input. Reading past the end, or a value above its limit, sets `failed`. Later
 * reads then return zero or an empty value.
 */
export class Reader {
  failed = false
  /** Whether a length or count exceeded its limit. */
  limitExceeded = false
  private bytes: Uint8Array
  private offset = 0
  private end: number
  private readonly lenient: boolean

  /**
   * @param lenient keep reading after a limit is exceeded, to distinguish an oversized message from
   *   a malformed one
   */
  constructor(bytes: Uint8Array, lenient = false) {
    this.bytes = bytes
    this.end = bytes.length
    this.lenient = lenient
  }

  get remaining(): number {
    return this.end - this.offset
  }

  u8(): number {
    if (this.offset >= this.end) return this.fail()
    return this.bytes[this.offset++] ?? 0
  }

  /** Returns the next byte without consuming it, or -1 at the end. */
  peek(): number {
    return this.offset < this.end ? (this.bytes[this.offset] ?? 0) : -1
  }

  u16(): number {
    return this.u8() * 256 + this.u8()
  }

  u32(): number {
    const from = this.offset
    if (from + 4 > this.end) return this.fail()
    this.offset = from + 4
    return readUint32(this.bytes, from)
  }

  u48(): number {
    const from = this.offset
    if (from + 6 > this.end) return this.fail()
    const bytes = this.bytes
    const high = ((bytes[from] ?? 0) << 8) | (bytes[from + 1] ?? 0)
    this.offset = from + 6
    return high * 4294967296 + readUint32(bytes, from + 2)
  }

  varint(): number {
    const first = this.u8()
    if (first < 128) return first
    let value = first - 128
    let scale = 128
    for (let size = 1; size < 8; size++) {
      const byte = this.u8()
      value += (byte & 127) * scale
      if (byte < 128) return value > MAX_VARINT ? this.fail() : value
      scale *= 128
    }
    return this.fail()
  }

  raw(size: number): Uint8Array {
    if (size > this.remaining) {
      this.fail()
      return new Uint8Array(0)
    }
    this.offset += size
    return this.copyLastRead(size)
  }

  /** A copy of the last `size` bytes that were read. */
  copyLastRead(size: number): Uint8Array {
    const { bytes, offset } = this
    // `Buffer.slice` does not copy, so it would keep the entire packet in memory.
    if (size > MAX_LOOP_COPY_BYTES) return new Uint8Array(bytes.subarray(offset - size, offset))
    const copy = new Uint8Array(size)
    for (let i = 0; i < size; i++) copy[i] = bytes[offset - size + i] ?? 0
    return copy
  }

  skip(size: number): void {
    if (size > this.remaining) this.fail()
    else this.offset += size
  }

  /**
   * Hashes the four bytes at `offset` from the read position without consuming them. Returns 0 if
   * the input is too short.
   */
  peekHash(offset: number): number {
    const from = this.offset + offset
    if (from + 4 > this.end) return 0
    const bytes = this.bytes
    const high = ((bytes[from] ?? 0) << 16) | ((bytes[from + 1] ?? 0) << 8)
    return ((high | (bytes[from + 2] ?? 0)) << 6) ^ (bytes[from + 3] ?? 0)
  }

  /**
   * Consumes the given bytes if the input continues with them.
   * @returns whether they matched
   */
  skipIfEqual(bytes: Uint8Array): boolean {
    if (bytes.length > this.remaining) return false
    for (let i = 0; i < bytes.length; i++)
      if (this.bytes[this.offset + i] !== bytes[i]) return false
    this.offset += bytes.length
    return true
  }

  /** Reads a length-prefixed byte string into a copy. */
  blob(maxBytes: number): Uint8Array {
    return this.raw(this.readSize(maxBytes))
  }

  /** Like `blob`, but returns a view of the input instead of a copy. */
  view(maxBytes: number): Uint8Array {
    const size = this.readSize(maxBytes)
    this.offset += size
    return this.bytes.subarray(this.offset - size, this.offset)
  }

  /** Reads a length-prefixed UTF-8 string. */
  text(maxBytes: number): string {
    const size = this.readSize(maxBytes)
    const value = readUtf8(this.bytes, this.offset, this.offset + size)
    this.offset += size
    if (value === undefined) this.fail()
    return value ?? ''
  }

  /**
   * Limits reading to the next `size` bytes, until `popLimit`.
   * @returns the previous end, to pass to `popLimit`
   */
  pushLimit(size: number): number {
    const previousEnd = this.end
    if (size > this.remaining) this.fail()
    else this.end = this.offset + size
    return previousEnd
  }

  /** Ends the limit that `pushLimit` set, and skips the bytes within it that were not read. */
  popLimit(previousEnd: number): void {
    if (this.failed) return
    this.offset = this.end
    this.end = previousEnd
  }

  /** Records that a length or count exceeded its limit. Fails the reader unless it is lenient. */
  markLimitExceeded(): void {
    this.limitExceeded = true
    if (!this.lenient) this.fail()
  }

  fail(): 0 {
    this.failed = true
    this.offset = this.end
    return 0
  }

  /** Reads the length prefix of a string. Returns 0 if the reader has failed. */
  private readSize(maxBytes: number): number {
    const size = this.varint()
    if (size > maxBytes) this.markLimitExceeded()
    if (size > this.remaining) this.fail()
    return this.failed ? 0 : size
  }
}

/** Reads a big-endian unsigned 32-bit integer. */
export function readUint32(bytes: Uint8Array, from: number): number {
  const high = ((bytes[from] ?? 0) << 24) | ((bytes[from + 1] ?? 0) << 16)
  return (high | ((bytes[from + 2] ?? 0) << 8) | (bytes[from + 3] ?? 0)) >>> 0
}
