/**
 * Encodes a value as JSON followed by its binary parts unchanged, because socket.io messages often
 * mix both.
 */
import { decodePrefix, blob, encodeToBytes, list, struct } from '../../../base/wire/codec.ts'
import { tryParseJson } from '../../../base/wire/json.ts'

/**
 * Starts a placeholder, which continues with the index of a binary part. A real string with this
 * prefix is escaped by doubling it.
 */
const PLACEHOLDER_PREFIX = '\0'

const MAX_LENGTH_PREFIX_BYTES = 8

/** The sender enforces the size limit. */
const BinaryJsonCodec = struct({ json: blob(Infinity), binary: list(blob(Infinity), Infinity) })

/** @throws {TypeError} for values that JSON cannot represent, such as a BigInt */
export function encodeBinaryJson(value: object): Uint8Array {
  const binary: Uint8Array[] = []
  const json = Buffer.from(
    JSON.stringify(isPlainJson(value) ? value : extractBinary(binary, value)),
  )
  const size = [json, ...binary].reduce(
    (sum, { length }) => sum + length + MAX_LENGTH_PREFIX_BYTES,
    MAX_LENGTH_PREFIX_BYTES,
  )
  return encodeToBytes(BinaryJsonCodec, { json, binary }, size)
}

/** @returns undefined if the bytes are malformed */
export function decodeBinaryJson(bytes: Uint8Array): unknown {
  const packed = decodePrefix(BinaryJsonCodec, bytes)
  if (packed === undefined) return undefined
  const text = Buffer.from(
    packed.json.buffer,
    packed.json.byteOffset,
    packed.json.length,
  ).toString()
  const value = tryParseJson(text)
  // Most messages have no placeholder.
  if (!text.includes('"\\u0000')) return value
  // Use Buffers, as socket.io does for local binary data.
  const buffers = packed.binary.map((each) => Buffer.from(each))
  return restoreBinary(buffers, value)
}

/** Whether a value needs no placeholders. Most do not, and checking is cheaper than copying. */
function isPlainJson(value: unknown): boolean {
  if (typeof value === 'string') return !value.startsWith(PLACEHOLDER_PREFIX)
  if (typeof value !== 'object' || value === null) return typeof value !== 'function'
  if (Array.isArray(value)) return !('toJSON' in value) && value.every(isPlainJson)
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer || 'toJSON' in value) return false
  return Object.values(value).every(isPlainJson)
}

/**
 * Returns a copy with placeholders instead of binary values, which are appended to `binary`.
 *
 * @param isConverted whether the value came from `toJSON`, which is not called twice, as in
 *   `JSON.stringify`
 */
function extractBinary(binary: Uint8Array[], value: unknown, isConverted = false): unknown {
  if (typeof value === 'function') return undefined
  if (typeof value === 'string')
    return value.startsWith(PLACEHOLDER_PREFIX) ? `${PLACEHOLDER_PREFIX}${value}` : value
  if (typeof value !== 'object' || value === null) return value
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) {
    const bytes = ArrayBuffer.isView(value)
      ? new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
      : new Uint8Array(value)
    return `${PLACEHOLDER_PREFIX}${binary.push(bytes) - 1}`
  }
  if (Array.isArray(value)) return value.map((each) => extractBinary(binary, each))
  if (!isConverted && 'toJSON' in value && typeof value.toJSON === 'function')
    return extractBinary(binary, Reflect.apply(value.toJSON, value, []), true)
  return mapValues(value, (each) => extractBinary(binary, each))
}

/** Replaces placeholders with their binary values. */
function restoreBinary(binary: readonly Uint8Array[], value: unknown): unknown {
  if (typeof value === 'string') {
    if (!value.startsWith(PLACEHOLDER_PREFIX)) return value
    return value.startsWith(PLACEHOLDER_PREFIX, 1) ? value.slice(1) : binary[Number(value.slice(1))]
  }
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map((each) => restoreBinary(binary, each))
  return mapValues(value, (each) => restoreBinary(binary, each))
}

function mapValues(value: object, transform: (each: unknown) => unknown): object {
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, transform(each)]))
}
