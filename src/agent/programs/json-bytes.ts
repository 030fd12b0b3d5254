/**
 * Encodes a value as JSON followed by its binary parts unchanged, because socket.io messages often
 * mix both.
 */
import { beginning, blob, encoded, list, struct } from '../../base/codec.js'
import { parsedJson } from '../../base/json.js'

/**
 * Starts a placeholder, which continues with the index of a binary part. A real string with this
 * prefix is escaped by doubling it.
 */
const MARK = '\0'

const HEAD = 8

/** The sender enforces the size limit. */
const Packed = struct({ json: blob(Infinity), binary: list(blob(Infinity), Infinity) })

/** @throws {TypeError} for values that JSON cannot represent, such as a BigInt */
export function jsonBytes(value: object): Uint8Array {
  const binary: Uint8Array[] = []
  const json = Buffer.from(JSON.stringify(without(binary, value)))
  const size = [json, ...binary].reduce((sum, { length }) => sum + length + HEAD, HEAD)
  return encoded(Packed, { json, binary }, size)
}

/** @returns undefined if the bytes are malformed */
export function readJsonBytes(bytes: Uint8Array): unknown {
  const packed = beginning(Packed, bytes)
  if (packed === undefined) return undefined
  const text = Buffer.from(packed.json).toString()
  const value = parsedJson(text)
  // Most messages have no placeholder.
  if (!text.includes('"\\u0000')) return value
  // Use Buffers, as socket.io does for local binary data.
  const buffers = packed.binary.map((each) => Buffer.from(each))
  return within(buffers, value)
}

/**
 * Returns a copy with placeholders instead of binary values, which are appended to `binary`.
 *
 * @param isConverted whether the value came from `toJSON`, which is not called twice, as in
 *   `JSON.stringify`
 */
function without(binary: Uint8Array[], value: unknown, isConverted = false): unknown {
  if (typeof value === 'function') return undefined
  if (typeof value === 'string') return value.startsWith(MARK) ? `${MARK}${value}` : value
  if (typeof value !== 'object' || value === null) return value
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) {
    const bytes = ArrayBuffer.isView(value)
      ? new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
      : new Uint8Array(value)
    return `${MARK}${binary.push(bytes) - 1}`
  }
  if (Array.isArray(value)) return value.map((each) => without(binary, each))
  if (!isConverted && 'toJSON' in value && typeof value.toJSON === 'function')
    return without(binary, Reflect.apply(value.toJSON, value, []), true)
  return mapped(value, (each) => without(binary, each))
}

/** Replaces placeholders with their binary values. */
function within(binary: readonly Uint8Array[], value: unknown): unknown {
  if (typeof value === 'string') {
    if (!value.startsWith(MARK)) return value
    return value.startsWith(MARK, 1) ? value.slice(1) : binary[Number(value.slice(1))]
  }
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map((each) => within(binary, each))
  return mapped(value, (each) => within(binary, each))
}

function mapped(value: object, to: (each: unknown) => unknown): object {
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, to(each)]))
}
