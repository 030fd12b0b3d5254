/** Declares the encoder and the decoder of an RPC message in one place. */
import { decodePrefix, encodeToBytes, type Codec } from '../../../base/wire/codec.ts'

/** An upper bound on the fields of a message that its format does not count. */
const MAX_FIXED_BYTES = 512

/** Decoding ignores trailing bytes, so that a later release can append fields. */
export interface WireFormat<T> {
  readonly encode: (message: T) => Uint8Array
  /** Returns undefined if the bytes are malformed. */
  readonly decode: (bytes: Uint8Array) => T | undefined
  readonly decodeOrThrow: (bytes: Uint8Array) => T
}

/** The type of a format's messages. */
export type MessageOf<Format> = Format extends WireFormat<infer T> ? T : never

/**
 * @param name describes the message in errors
 * @param countBytes returns an upper bound on the size of the message's keys, rows and lists
 */
export function defineWireFormat<T>(
  name: string,
  codec: Codec<T>,
  countBytes: (message: T) => number = () => 0,
): WireFormat<T> {
  return {
    encode: (message) => encodeToBytes(codec, message, MAX_FIXED_BYTES + countBytes(message)),
    decode: (bytes) => decodePrefix(codec, bytes),
    decodeOrThrow: (bytes) => {
      const message = decodePrefix(codec, bytes)
      if (message === undefined) throw new Error(`malformed ${name}`)
      return message
    },
  }
}
