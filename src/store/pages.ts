/** Pages of rows: their size in a message, and how two stores compare one without sending it. */
import { createHash } from 'node:crypto'
import type { StoreRow, TokenInterval } from './row-storage.ts'

/** The rows of a message take at most this much, unless it has only one. */
export const MAX_PAGE_BYTES = 512 * 1024
export const MAX_PAGE_ROWS = 256
/** In base64, a larger value does not fit in a JavaScript string. */
export const MAX_STORE_VALUE_BYTES = 383 * 1024 * 1024

const BUCKET_COUNT = 64
const DIGEST_BYTES = 8
/** JSON may escape one byte of a key as six. */
const MAX_ESCAPE_BYTES = 6
/** A row's token, field names and punctuation. */
const ROW_OVERHEAD_BYTES = 72

export const ALL_BUCKETS = Array.from({ length: BUCKET_COUNT }, (_, bucket) => bucket)

export interface RowPage {
  readonly rows: readonly StoreRow[]
  /** The token at which the next page starts. Null on the last page. */
  readonly next: bigint | null
}

/** All local rows of an interval. */
export interface LocalPage extends TokenInterval {
  readonly rows: readonly StoreRow[]
}

/** A key and its version. */
export type KeyVersion = readonly [key: string, version: string]

/** Returns an upper bound on what these rows add to a message. */
export function getEncodedBytes(rows: readonly StoreRow[]): number {
  let bytes = 0
  for (const { key, version, value } of rows) {
    const base64Bytes = 4 * Math.ceil((value?.length ?? 0) / 3)
    bytes += ROW_OVERHEAD_BYTES + MAX_ESCAPE_BYTES * Buffer.byteLength(key)
    bytes += version.length + base64Bytes
  }
  return bytes
}

/** Returns how many of the first rows fit in one message. The very first always does. */
export function countFittingRows(rows: readonly StoreRow[]): number {
  let bytes = 0
  const firstExcess = rows.findIndex((row) => (bytes += getEncodedBytes([row])) > MAX_PAGE_BYTES)
  return firstExcess === -1 ? rows.length : Math.max(1, firstExcess)
}

/** Returns the token at which a page leaves off, or null if it ends with the interval. */
export function getNextToken(page: TokenInterval, interval: TokenInterval): bigint | null {
  return page.last < interval.last ? page.last + 1n : null
}

export function selectBuckets(rows: readonly StoreRow[], buckets: readonly number[]): StoreRow[] {
  const selected = new Set(buckets)
  return rows.filter((row) => selected.has(getBucket(row)))
}

/**
 * Returns one digest per bucket: the XOR of its rows' hashes, which does not depend on the order of
 * keys with the same token. A version identifies its value, so values are not hashed.
 */
export function computeDigests(rows: readonly StoreRow[]): Buffer {
  const digests = Buffer.alloc(BUCKET_COUNT * DIGEST_BYTES)
  for (const row of rows) {
    const hash = createHash('sha256').update(`${row.version}\0${row.key}`).digest()
    const offset = getBucket(row) * DIGEST_BYTES
    digests.writeBigUInt64BE(digests.readBigUInt64BE(offset) ^ hash.readBigUInt64BE(), offset)
  }
  return digests
}

export function findDifferingBuckets(ours: Buffer, theirs: Uint8Array): number[] {
  return ALL_BUCKETS.filter((bucket) => {
    const bounds = [bucket * DIGEST_BYTES, (bucket + 1) * DIGEST_BYTES] as const
    return !ours.subarray(...bounds).equals(theirs.subarray(...bounds))
  })
}

function getBucket({ token }: StoreRow): number {
  return Number(token & BigInt(BUCKET_COUNT - 1))
}
