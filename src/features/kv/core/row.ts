/**
 * Maps rows to storage keys and values. Keys sort by keyspace, token and client key, so a ring
 * range is one span of the store, or two if it wraps. The value is an encoded version (see
 * `version.ts`); of two versions of a row, the bytewise greater is the newer.
 */
import { compareBytes } from '../../../base/wire/byte-order.ts'
import { readUint32 } from '../../../base/wire/bytes.ts'
import { readUtf8, utf8Length, writeUtf8 } from '../../../base/utf8.ts'
import type { Range } from '../../../ring/range.ts'
import {
  compareTokens,
  MIN_TOKEN,
  nextToken,
  sameToken,
  tokenOf,
  type Token,
} from '../../../ring/token.ts'
import type { RowLocation } from '../../../cluster/plan/replica-plan.ts'
import type { Entry, Span } from '../../../base/storage.ts'
import {
  VERSION_HEADER_BYTES,
  decodeRowVersion,
  encodeRowVersion,
  type RowTimestamp,
  type Version,
} from './version.ts'

/** The longest key that a client may use. */
export const MAX_ROW_KEY_BYTES = 32 * 1024
/** The largest value that a client may write. */
export const MAX_ROW_VALUE_BYTES = 512 * 1024
/**
 * Limit on the total size of the rows being read or written for clients. The API admits this much,
 * so every queue behind it must hold as much.
 */
export const MAX_IN_FLIGHT_ROW_BYTES = 32 * 1024 * 1024

/** A version of a row with its key. */
export interface Row extends Version {
  /**
   * The keyspace's label: its name (at most 48 letters, digits or `_`), then `@` and the epoch at
   * which it was created.
   */
  readonly keyspace: string
  readonly key: Uint8Array
}

const TOKEN_BYTES = 8
/** Follows the keyspace label in a key. It never occurs inside a label. */
const LABEL_TERMINATOR = 0
/** A name, `@`, and an epoch of up to 16 digits. */
const MAX_LABEL_BYTES = 48 + 1 + 16

/**
 * Builds a row's storage key: label, terminator, token and client key. Labels start with a letter,
 * digit or `_`, so keys below '0' are free for metadata such as watermarks and hints.
 */
export function encodeRowKey(keyspace: string, key: Uint8Array): Uint8Array {
  const bytes = allocateKey(keyspace, LABEL_TERMINATOR, TOKEN_BYTES + key.length)
  writeToken(bytes, bytes.length - key.length - TOKEN_BYTES, tokenOf(key))
  bytes.set(key, bytes.length - key.length)
  return bytes
}

/** Encodes a row as a storage entry. */
export function encodeRowEntry(row: Row): Entry {
  return { key: encodeRowKey(row.keyspace, row.key), value: encodeRowVersion(row) }
}

/** Decodes a storage entry. Returns undefined if it is not a row. */
export function decodeRowEntry({ key, value }: Entry): Row | undefined {
  const keyspace = decodeRowKeyspace(key)
  const version = decodeRowVersion(value)
  if (keyspace === undefined || version === undefined) return undefined
  if (key.length < keyspace.length + 1 + TOKEN_BYTES) return undefined
  return { keyspace, key: decodeClientKey(key), ...version }
}

/** Whether an entry is at least as long as the smallest row. */
export function isRowSized({ key, value }: Entry): boolean {
  return key.length >= 1 + 1 + TOKEN_BYTES && value.length >= VERSION_HEADER_BYTES
}

/** Returns the ring token in a storage key, or undefined if it is not a row key. */
export function decodeRowToken(key: Uint8Array): Token | undefined {
  const terminator = key.indexOf(LABEL_TERMINATOR)
  if (terminator < 1 || key.length < terminator + 1 + TOKEN_BYTES) return undefined
  return {
    hi: readUint32(key, terminator + 1) ^ 0x80000000,
    lo: readUint32(key, terminator + 5),
  }
}

/**
 * The label decoded last. Consecutive rows nearly always share it, and reusing the string spares
 * building and hashing a new one for each lookup of the keyspace.
 */
let lastLabel: string | undefined

/** Returns the keyspace label in a storage key, or undefined if it is not a row key. */
export function decodeRowKeyspace(key: Uint8Array): string | undefined {
  const terminator = key.indexOf(LABEL_TERMINATOR)
  if (terminator < 1 || terminator > MAX_LABEL_BYTES) return undefined
  if (!isLabelOf(lastLabel, key, terminator)) lastLabel = readUtf8(key, 0, terminator)
  return lastLabel
}

/** Whether the first `length` bytes of a key are this ASCII text. */
function isLabelOf(label: string | undefined, key: Uint8Array, length: number): boolean {
  if (label?.length !== length) return false
  for (let i = 0; i < length; i++) {
    const code = label.charCodeAt(i)
    if (code !== key[i] || code >= 0x80) return false
  }
  return true
}

/** Returns the client's key from a row's storage key. */
export function decodeClientKey(key: Uint8Array): Uint8Array {
  return key.subarray(key.indexOf(LABEL_TERMINATOR) + 1 + TOKEN_BYTES)
}

/** Returns the keyspace and token in a storage key, or undefined if it is not a row key. */
export function decodeRowLocation(key: Uint8Array): RowLocation | undefined {
  const token = decodeRowToken(key)
  const keyspace = decodeRowKeyspace(key)
  return token === undefined || keyspace === undefined ? undefined : { keyspace, token }
}

/** Returns the span of all rows in a keyspace. */
export function getKeyspaceSpan(keyspace: string): Span {
  return { from: firstKey(keyspace), to: keyAfterKeyspace(keyspace) }
}

/**
 * The span of all rows. Row keys start at '0'; watermarks, hints and other metadata sort before
 * that.
 */
export const ALL_ROWS: Span = { from: Uint8Array.of(0x30), to: null }

/**
 * Returns the newer of two encoded versions of a row. Valid only for rows without fencing tokens.
 */
export function pickNewerVersion(a: Uint8Array, b: Uint8Array): Uint8Array {
  return compareBytes(a, b) >= 0 ? a : b
}

/** Returns the storage spans that hold a ring range's rows, in key order. */
export function getRangeSpans(keyspace: string, { left, right }: Range): readonly Span[] {
  if (sameToken(left, right)) return [getKeyspaceSpan(keyspace)]
  if (compareTokens(left, right) < 0)
    return [{ from: firstKey(keyspace, nextToken(left)), to: keyAfterToken(keyspace, right) }]
  const start = { from: firstKey(keyspace), to: keyAfterToken(keyspace, right) }
  const first = nextToken(left)
  // If the range starts at the greatest token, it has no part before the wraparound.
  if (sameToken(first, MIN_TOKEN)) return [start]
  return [start, { from: firstKey(keyspace, first), to: keyAfterKeyspace(keyspace) }]
}

/** The first storage key of a keyspace, or of one token in it. */
function firstKey(keyspace: string, token?: Token): Uint8Array {
  const bytes = allocateKey(keyspace, LABEL_TERMINATOR, token === undefined ? 0 : TOKEN_BYTES)
  if (token !== undefined) writeToken(bytes, bytes.length - TOKEN_BYTES, token)
  return bytes
}

/** The first storage key after all rows of a token. */
function keyAfterToken(keyspace: string, token: Token): Uint8Array {
  const next = nextToken(token)
  return sameToken(next, MIN_TOKEN) ? keyAfterKeyspace(keyspace) : firstKey(keyspace, next)
}

/** The first storage key after all rows of a keyspace. */
function keyAfterKeyspace(keyspace: string): Uint8Array {
  return allocateKey(keyspace, LABEL_TERMINATOR + 1, 0)
}

/**
 * Allocates a key with the keyspace label, the byte `terminator`, and `extraBytes` spare bytes.
 * Avoids `Writer`, which is ten times slower, because spans are built for every range request.
 */
function allocateKey(keyspace: string, terminator: number, extraBytes: number): Uint8Array {
  const size = utf8Length(keyspace)
  const bytes = new Uint8Array(size + 1 + extraBytes)
  writeUtf8(keyspace, bytes, 0)
  bytes[size] = terminator
  return bytes
}

/**
 * Avoids `DataView`, because reading `buffer` moves a small array out of the JavaScript heap, which
 * costs more than the rest of encoding a key.
 */
function writeToken(bytes: Uint8Array, offset: number, { hi, lo }: Token): void {
  for (let i = 0; i < 4; i++) {
    // Flipping the sign bit makes the bytes sort like signed tokens.
    bytes[offset + i] = (hi ^ 0x80000000) >>> (24 - 8 * i)
    bytes[offset + 4 + i] = lo >>> (24 - 8 * i)
  }
}

/** Returns the timestamp of an encoded version, or undefined if it is malformed. */
export function decodeVersionTimestamp(value: Uint8Array): RowTimestamp | undefined {
  return decodeRowVersion(value)?.stamp
}
