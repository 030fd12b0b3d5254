/**
 * Codec combinators for message and file formats. One declaration yields the type, the encoder and
 * the decoder. Fields are encoded in declaration order, without tags or padding. Decoding never
 * throws: `decodeBytes` returns undefined for malformed input. Declared limits apply to both sides,
 * so the writer rejects whatever the reader would.
 *
 *   export const Ballot = struct({ round: varint, by: hostId })
 *   export type Ballot = Infer<typeof Ballot>
 */
import { assertDefined } from '../assert.ts'
import { MAX_VARINT, Reader, Writer } from './bytes.ts'
import { utf8Length } from '../utf8.ts'

/** Encodes and decodes values of one type. */
export interface Codec<T> {
  write(out: Writer, value: T): void
  read(reader: Reader): T
}

/** The type of a codec's values. */
export type Infer<C> = C extends Codec<infer T> ? T : never

type Fields = Readonly<Record<string, Codec<unknown>>>

/** Decodes a value. Returns undefined if the input is malformed or has trailing bytes. */
export function decodeBytes<T>(codec: Codec<T>, bytes: Uint8Array): T | undefined {
  const reader = new Reader(bytes)
  const value = codec.read(reader)
  return reader.failed || reader.remaining > 0 ? undefined : value
}

/** Like `decodeBytes`, but allows trailing bytes, so that a later release can append fields. */
export function decodePrefix<T>(codec: Codec<T>, bytes: Uint8Array): T | undefined {
  const reader = new Reader(bytes)
  const value = codec.read(reader)
  return reader.failed ? undefined : value
}

/**
 * Whether a value violates a limit declared in its codec. The total encoded size is not checked.
 */
export function exceedsLimits<T>(codec: Codec<T>, value: T): boolean {
  const out = new Writer(0)
  codec.write(out, value)
  return out.rejected
}

/** Whether the bytes are well-formed except that they exceed a limit declared in the codec. */
export function isOversizedEncoding<T>(codec: Codec<T>, bytes: Uint8Array): boolean {
  const reader = new Reader(bytes, true)
  codec.read(reader)
  return reader.limitExceeded && !reader.failed && reader.remaining === 0
}

/** `withWriter` allocates no buffer for a message of up to this size. */
export const SHARED_WRITER_BYTES = 8192

/**
 * Reused for all small values, because creating a writer costs more than encoding. Undefined while
 * in use.
 */
let sharedWriter: Writer | undefined = new Writer(SHARED_WRITER_BYTES)

/** Lends an empty writer to `use`, which must not keep it. */
export function withWriter<T>(maxBytes: number, use: (out: Writer) => T): T {
  if (sharedWriter === undefined || maxBytes > SHARED_WRITER_BYTES) return use(new Writer(maxBytes))
  const out = sharedWriter.reset(maxBytes)
  sharedWriter = undefined
  try {
    return use(out)
  } finally {
    sharedWriter = out
  }
}

/**
 * Encodes a value.
 * @param maxBytes an upper bound on the encoded size
 * @throws {Bug} if the value exceeds that bound or a limit declared in the codec
 */
export function encodeToBytes<T>(codec: Codec<T>, value: T, maxBytes: number): Uint8Array {
  return withWriter(maxBytes, (out) => {
    codec.write(out, value)
    return out.take()
  })
}

/** An integer from 0 to 2^53-1, in 1 to 8 bytes. */
export const varint: Codec<number> = {
  write: (out, value) => out.varint(value),
  read: (reader) => reader.varint(),
}

export const u16: Codec<number> = {
  write: (out, value) => (value < 2 ** 16 ? out.u16(value) : out.reject()),
  read: (reader) => reader.u16(),
}

export const u32: Codec<number> = {
  write: (out, value) => (value < 2 ** 32 ? out.u32(value) : out.reject()),
  read: (reader) => reader.u32(),
}

export const u48: Codec<number> = {
  write: (out, value) => (value < 2 ** 48 ? out.u48(value) : out.reject()),
  read: (reader) => reader.u48(),
}

/** A boolean as 0 or 1. Other bytes are rejected, so that the encoding is canonical. */
export const flag: Codec<boolean> = {
  write: (out, value) => out.u8(value ? 1 : 0),
  read: (reader) => {
    const byte = reader.u8()
    if (byte > 1) reader.fail()
    return byte === 1
  },
}

/** A length-prefixed UTF-8 string. */
export function text(maxBytes: number): Codec<string> {
  return {
    write: (out, value) => out.text(value, maxBytes),
    read: (reader) => reader.text(maxBytes),
  }
}

/** A length-prefixed byte string. */
export function blob(maxBytes: number): Codec<Uint8Array> {
  return {
    write: (out, value) => out.blob(value, maxBytes),
    read: (reader) => reader.blob(maxBytes),
  }
}

/** Like `blob`, but decodes to a view, which avoids a copy and keeps the whole input in memory. */
export function blobView(maxBytes: number): Codec<Uint8Array> {
  return {
    write: (out, value) => out.blob(value, maxBytes),
    read: (reader) => reader.view(maxBytes),
  }
}

/** A byte string of fixed length. */
export function raw(size: number): Codec<Uint8Array> {
  return {
    write: (out, value) => (value.length === size ? out.raw(value) : out.reject()),
    read: (reader) => reader.raw(size),
  }
}

/** All remaining bytes of the input. */
export const remainingBytes: Codec<Uint8Array> = {
  write: (out, value) => out.raw(value),
  read: (reader) => reader.raw(reader.remaining),
}

/** Human-readable text, truncated on encoding to a number of UTF-16 code units. */
export function textTruncatedToChars(maxChars: number): Codec<string> {
  return {
    write: (out, value) => out.text(value.slice(0, maxChars)),
    read: (reader) => reader.text(maxChars * 3),
  }
}

/** Human-readable text, truncated on encoding to a number of UTF-8 bytes. */
export function textTruncatedToBytes(maxBytes: number): Codec<string> {
  return {
    write: (out, value) =>
      out.text(utf8Length(value) > maxBytes ? truncateUtf8(value, maxBytes) : value),
    read: (reader) => reader.text(maxBytes),
  }
}

/** Returns the longest prefix of complete characters that fits the byte limit in UTF-8. */
function truncateUtf8(value: string, maxBytes: number): string {
  let bytes = 0
  let end = 0
  for (const character of value) {
    bytes += utf8Length(character)
    if (bytes > maxBytes) break
    end += character.length
  }
  return value.slice(0, end)
}

/** Converts values to and from another wire representation, such as a time stored in minutes. */
export function mapCodec<T, U>(
  codec: Codec<U>,
  toWire: (value: T) => U,
  fromWire: (wireValue: U) => T,
): Codec<T> {
  return {
    write: (out, value) => codec.write(out, toWire(value)),
    read: (reader) => fromWire(codec.read(reader)),
  }
}

/**
 * A measurement or an estimate, such as a duration or a size. Any number can be encoded: it becomes
 * the nearest one that a varint can hold, and NaN becomes 0.
 */
export const roundedVarint: Codec<number> = mapCodec(
  varint,
  (value) => (value > 0 ? Math.min(Math.round(value), MAX_VARINT) : 0),
  (value) => value,
)

/** Wraps a codec so that both encoding and decoding reject values that fail the predicate. */
export function checked<T>(codec: Codec<T>, isValid: (value: T) => boolean): Codec<T> {
  return {
    write: (out, value) => (isValid(value) ? codec.write(out, value) : out.reject()),
    read: (reader) => {
      const value = codec.read(reader)
      if (!isValid(value)) reader.fail()
      return value
    },
  }
}

/** A string enum, encoded as a one-byte index. New options must be added at the end. */
export function choice<const T extends string>(first: T, ...more: readonly T[]): Codec<T> {
  const options = [first, ...more]
  return {
    write: (out, value) => {
      const index = options.indexOf(value)
      if (index < 0) out.reject()
      else out.u8(index)
    },
    read: (reader) => {
      const option = options[reader.u8()]
      if (option === undefined) reader.fail()
      return option ?? first
    },
  }
}

/** A value or null. */
export function nullable<T>(codec: Codec<T>): Codec<T | null> {
  return {
    write: (out, value) => {
      flag.write(out, value !== null)
      if (value !== null) codec.write(out, value)
    },
    read: (reader) => (flag.read(reader) ? codec.read(reader) : null),
  }
}

/** A list prefixed with its length. Longer lists than the maximum are rejected. */
export function list<T>(codec: Codec<T>, maxItems: number): Codec<readonly T[]> {
  return {
    write: (out, items) => {
      if (items.length > maxItems) return out.reject()
      out.varint(items.length)
      for (const item of items) codec.write(out, item)
    },
    read: (reader) => {
      const count = reader.varint()
      if (count > maxItems) reader.markLimitExceeded()
      const items: T[] = []
      for (let i = 0; i < count && !reader.failed; i++) items.push(codec.read(reader))
      return items
    },
  }
}

/** Like `list`, but drops excess items on encoding instead of rejecting the list. */
export function truncatedList<T>(codec: Codec<T>, maxItems: number): Codec<readonly T[]> {
  const all = list(codec, maxItems)
  return {
    write: (out, items) => all.write(out, items.slice(0, maxItems)),
    read: (reader) => all.read(reader),
  }
}

export function pair<A, B>(first: Codec<A>, second: Codec<B>): Codec<readonly [A, B]> {
  return {
    write: (out, [a, b]) => {
      first.write(out, a)
      second.write(out, b)
    },
    read: (reader) => [first.read(reader), second.read(reader)],
  }
}

/** An object whose fields are encoded in declaration order. */
// The type is written out, not named, so that errors and editors show its fields.
export function struct<F extends Fields>(fields: F): Codec<{ readonly [K in keyof F]: Infer<F[K]> }>
export function struct(fields: Fields): Codec<Readonly<Record<string, unknown>>> {
  return createFieldsCodec(fields, {})
}

/**
 * A tagged union. The `kind` field is encoded as one byte, in declaration order, so new kinds must
 * be added at the end.
 *
 * @param firstKindByte the byte that encodes the first kind
 */
export function union<V extends Readonly<Record<string, Fields>>>(
  kinds: V,
  firstKindByte?: number,
): Codec<
  {
    [K in keyof V]: { readonly kind: K } & V[K] extends infer F
      ? { readonly [N in keyof F]: F[N] extends Codec<infer T> ? T : F[N] }
      : never
  }[keyof V]
>
export function union(
  kinds: Readonly<Record<string, Fields>>,
  firstKindByte = 0,
): Codec<Readonly<Record<string, unknown>>> {
  const indexByKind = new Map<unknown, number>(
    Object.keys(kinds).map((kind, index) => [kind, index]),
  )
  const codecs = Object.entries(kinds).map(([kind, fields]) => createFieldsCodec(fields, { kind }))
  const first = assertDefined(codecs[0], 'a kind')
  return {
    write: (out, value) => {
      const index = indexByKind.get(value['kind'])
      if (index === undefined) return out.reject()
      out.u8(index + firstKindByte)
      codecs[index]?.write(out, value)
    },
    read: (reader) => {
      const codec = codecs[reader.u8() - firstKindByte]
      if (codec === undefined) reader.fail()
      return (codec ?? first).read(reader)
    },
  }
}

/** Prefixes the value with fixed header bytes. Input with a different header is rejected. */
export function withHeader<T>(header: readonly number[], codec: Codec<T>): Codec<T> {
  return {
    write: (out, value) => {
      for (const byte of header) out.u8(byte)
      codec.write(out, value)
    },
    read: (reader) => {
      for (const byte of header) if (reader.u8() !== byte) reader.fail()
      return codec.read(reader)
    },
  }
}

/**
 * @param constantFields properties that are not encoded but added to every decoded value, such as
 *   `kind`
 */
function createFieldsCodec(
  fields: Fields,
  constantFields: object,
): Codec<Readonly<Record<string, unknown>>> {
  const entries = Object.entries(fields).map(([name, codec]) => ({ name, codec }))
  // Cloning a template that has all fields decodes twice as fast as adding the fields one by one.
  const template = {
    ...constantFields,
    ...Object.fromEntries(entries.map(({ name }) => [name, undefined])),
  }
  return {
    write: (out, value) => {
      for (const { name, codec } of entries) codec.write(out, value[name])
    },
    read: (reader) => {
      const value: Record<string, unknown> = { ...template }
      for (const { name, codec } of entries) value[name] = codec.read(reader)
      return value
    },
  }
}
