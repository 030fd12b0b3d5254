/**
 * What the two metadata entries about services share. Each is a base part followed by an optional
 * extension. A reader discards the whole base part if one value exceeds its limits, so those limits
 * must not change.
 */
import { Writer } from '../../base/wire/bytes.ts'
import { decodePrefix, list, remainingBytes, text, type Codec } from '../../base/wire/codec.ts'
import { MAX_METADATA_VALUE_BYTES } from '../../gossip/wire/member-update.ts'

/** Maximum number of services per agent. */
export const MAX_SERVICES = 256
/** Maximum length of an ID, a host name or, in the base part, a tag, key or value. */
export const MAX_SERVICE_TEXT_BYTES = 255

// In the extensions, only the size of the entry limits strings and lists.
export const anyText = text(MAX_METADATA_VALUE_BYTES)
export const anyList = <T>(codec: Codec<T>): Codec<readonly T[]> =>
  list(codec, MAX_METADATA_VALUE_BYTES)
export const shortText = text(MAX_SERVICE_TEXT_BYTES)

interface Extended<Base, Extension> {
  readonly base: Base
  readonly extension?: Extension | undefined
}

/** Reads a missing or malformed extension as undefined, without failing the base part. */
export function withExtension<Base, Extension>(
  baseCodec: Codec<Base>,
  extensionCodec: Codec<Extension>,
): Codec<Extended<Base, Extension>> {
  return {
    write: (out, { base, extension }) => {
      baseCodec.write(out, base)
      if (extension !== undefined) extensionCodec.write(out, extension)
    },
    read: (reader) => {
      const base = baseCodec.read(reader)
      if (reader.failed || reader.remaining === 0) return { base }
      return { base, extension: decodePrefix(extensionCodec, remainingBytes.read(reader)) }
    },
  }
}

export function fitsIn<T>(maxBytes: number, codec: Codec<T>, value: T): boolean {
  const out = new Writer(Math.max(0, maxBytes))
  codec.write(out, value)
  return !out.full
}
