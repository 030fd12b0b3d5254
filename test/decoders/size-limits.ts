/**
 * Checks that encoders and decoders agree on size limits. It grows one field of a value and uses
 * binary search to find the size at which the encoder rejects it. Every accepted size must decode
 * to the same value.
 */
import { isDeepStrictEqual } from 'node:util'
import { Bug } from '../../src/base/assert.ts'

/** An encoder and its decoder, with options for the size check. */
export interface CodecUnderTest<T> {
  /** Encodes a value. Rejects it by returning undefined or null, or by throwing a `Bug`. */
  readonly write: (value: T) => Uint8Array | undefined | null
  readonly read: (bytes: Uint8Array) => unknown
  /**
   * True if the encoder deliberately truncates oversized values. The output then only has to be
   * decodable.
   */
  readonly truncates?: boolean
  /** Width in bits of the largest number to try. Defaults to 53. */
  readonly bits?: number
  /** Additional fields to leave unchanged because their producers already bound them. */
  readonly boundedFields?: readonly string[]
}

/** Exceeds every format's limit for strings and byte arrays. */
const MAX_STRING_LENGTH = 1_100_000
/** Exceeds the longest list that any decoder accepts. */
const MAX_LIST_LENGTH = 70_000
/** Matches IDs and digests. They are generated internally and always have a fixed length. */
const FIXED_LENGTH_PATTERN = /^([\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}|[\da-f]{64}|)$/
/**
 * Fields that their producers already bound: union tags, the two halves of a token, and clock
 * values.
 */
const BOUNDED_FIELDS = new Set<PropertyKey>(['kind', 'hi', 'lo', 'millis', 'counter'])
/** Fields that must be unique among the items of a list. */
const IDENTIFYING_FIELDS = new Set(['name', 'group', 'keyspace', 'id', 'move', 'lock'])

interface FieldRef {
  readonly parent: object
  readonly key: PropertyKey
  readonly value: unknown
}

/** Finds the strings, lists, byte arrays and numbers in a value, each with its parent object. */
function findGrowableFields(root: object, boundedFields: readonly PropertyKey[]): FieldRef[] {
  const found: FieldRef[] = []
  const visit = (parent: object): void => {
    if (ArrayBuffer.isView(parent)) return
    for (const key of Reflect.ownKeys(parent)) {
      const value: unknown = Reflect.get(parent, key)
      if (key === 'length' || BOUNDED_FIELDS.has(key) || boundedFields.includes(key)) continue
      if (value === undefined || value === null) continue
      if (typeof value !== 'boolean' && !(value instanceof Map)) found.push({ parent, key, value })
      if (typeof value === 'object') visit(value)
    }
  }
  visit(root)
  return found.filter(({ value }) => {
    if (typeof value === 'string') return !FIXED_LENGTH_PATTERN.test(value)
    return typeof value !== 'object' || (value !== null && isGrowable(value))
  })
}

function isGrowable(value: object): boolean {
  return value instanceof Uint8Array || (Array.isArray(value) && value.length > 0)
}

/** Returns the largest size to try: in bits for a number, otherwise as a length. */
function getMaxSize({ value }: FieldRef, bits: number): number {
  if (typeof value === 'number') return bits
  return Array.isArray(value) ? MAX_LIST_LENGTH : MAX_STRING_LENGTH
}

/** Replaces the field with a value of `size` characters, items, bytes or bits. */
function resizeField({ parent, key, value }: FieldRef, size: number): void {
  if (typeof value === 'number') Reflect.set(parent, key, size === 0 ? 0 : 2 ** size - 1)
  else if (typeof value === 'string') Reflect.set(parent, key, 'x'.repeat(size))
  else if (value instanceof Uint8Array) Reflect.set(parent, key, new Uint8Array(size))
  else if (Array.isArray(value)) {
    const first: unknown = value[0]
    Reflect.set(
      parent,
      key,
      Array.from({ length: size }, (_, i) => createDistinctItem(first, i)),
    )
  }
}

/** Copies a list item, giving it names and IDs that ascend with `i`. */
function createDistinctItem(item: unknown, i: number): unknown {
  const digits = String(i).padStart(12, '0')
  if (item === '') return item
  if (typeof item === 'string')
    return FIXED_LENGTH_PATTERN.test(item) ? `${item.slice(0, -digits.length)}${digits}` : digits
  if (typeof item !== 'object' || item === null || ArrayBuffer.isView(item)) return item
  if (Array.isArray(item)) return item.map((each: unknown) => createDistinctItem(each, i))
  return Object.fromEntries(
    Object.entries(item).map(([key, value]: [string, unknown]) => {
      if (key === 'lo') return [key, i]
      const isName =
        typeof value === 'string' &&
        (IDENTIFYING_FIELDS.has(key) || FIXED_LENGTH_PATTERN.test(value))
      return [key, isName ? createDistinctItem(value, i) : value]
    }),
  )
}

/**
 * @returns a description of the round-trip failure, undefined on success, or null if the encoder
 *   rejected the value
 */
function checkRoundTrip<T>(
  { write, read, truncates }: CodecUnderTest<T>,
  value: T,
): string | undefined | null {
  let bytes: Uint8Array | undefined | null
  try {
    bytes = write(value)
  } catch (error) {
    if (error instanceof Bug) return null
    throw error
  }
  if (bytes === undefined || bytes === null) return null
  const decoded = read(bytes)
  if (decoded === undefined) return 'is not read'
  return truncates === true || isDeepStrictEqual(decoded, value)
    ? undefined
    : 'is read as another value'
}

/**
 * Grows the field selected by `fieldIndex`.
 * @throws {Error} if the encoder accepts a size that does not round-trip
 */
export function checkSizeLimit<T extends object>(
  codec: CodecUnderTest<T>,
  value: T,
  fieldIndex: number,
): void {
  const copy = structuredClone(value)
  const fields = findGrowableFields(copy, codec.boundedFields ?? [])
  const field = fields[fieldIndex % fields.length]
  if (field === undefined) return
  let accepted = 0
  let rejected = getMaxSize(field, codec.bits ?? 53) + 1
  let size = rejected - 1
  while (accepted + 1 < rejected) {
    resizeField(field, size)
    const failure = checkRoundTrip(codec, copy)
    if (typeof failure === 'string') throw new Error(`${String(field.key)} of ${size} ${failure}`)
    if (failure === null) rejected = size
    else accepted = size
    size = Math.floor((accepted + rejected) / 2)
  }
}
