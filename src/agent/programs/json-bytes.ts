/** Values as JSON, with the binary ones as they are behind it: what sockets send is often both. */
import { beginning, blob, encoded, list, struct } from '../../base/codec.js'
import { parsedJson } from '../../base/json.js'

/** A text that begins so stands for binary data, by its number, or for a text that begins so itself. */
const MARK = '\0'

/** What the length of a part takes at most. */
const HEAD = 8

/** How long it may be is the sender's affair. */
const Packed = struct({ json: blob(Infinity), binary: list(blob(Infinity), Infinity) })

/** @throws {TypeError} for what JSON does not have either, such as a BigInt */
export function jsonBytes(value: object): Uint8Array {
  const binary: Uint8Array[] = []
  const json = Buffer.from(JSON.stringify(without(binary, value)))
  const size = [json, ...binary].reduce((sum, { length }) => sum + length + HEAD, HEAD)
  return encoded(Packed, { json, binary }, size)
}

/** @returns undefined for bytes that are no such value */
export function readJsonBytes(bytes: Uint8Array): unknown {
  const packed = beginning(Packed, bytes)
  if (packed === undefined) return undefined
  const text = Buffer.from(packed.json).toString()
  const value = parsedJson(text)
  // Most messages are text that can stay as it is.
  if (!text.includes('"\\u0000')) return value
  // Programs get binary data from socket.io as a Buffer, and so they do from another copy.
  const buffers = packed.binary.map((each) => Buffer.from(each))
  return within(buffers, value)
}

/**
 * A copy with marks in the place of binary data, which are put into `binary`.
 *
 * @param isConverted whether `toJSON` gave the value: as in JSON, it is not called again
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

/** Puts binary data where its marks are. */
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
