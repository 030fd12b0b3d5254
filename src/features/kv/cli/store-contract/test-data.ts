/** The keys and values that a store is tested with. They come from a fixed seed, so runs are alike. */
import { Random } from '../../../../base/random.ts'
import { REQUIRED_KEY_BYTES, REQUIRED_VALUE_BYTES } from '../../../../store/size-limits.ts'
import type { RouteSpan, TestRoutes } from './test-routes.ts'

const SEED = 1
/** More than the largest page of the libraries, which start with smaller ones. */
const LARGE_RANGE_ROWS = 300
/** More than their first page. Writing the rows is the most expensive part of the test. */
const SMALL_RANGE_ROWS = 40
/** Bounds the search for keys, because one end of the range that wraps around can be tiny. */
const MAX_BULK_CANDIDATES = 50_000
const KIB = 1024
/** Two of these values exceed a page of the libraries, so a few give a small range many pages. */
const PAGE_FILLING_BYTES = 200 * KIB
const PAGE_FILLING_ROWS = 3

/** Groups of keys that a careless encoding, collation or index takes for one. */
export const SIMILAR_KEYS: readonly (readonly string[])[] = [
  ['apple', 'Apple', 'APPLE', 'apple ', ' apple', 'apples'],
  ['cafe', 'caf\u00e9', 'cafe\u0301', 'CAF\u00c9', 'caf?'],
  ['straße', 'strasse'],
  ['鍵', '錠', '🔑', '🔒'],
  ['1', '01', '1.0', '1e0'],
  ['a b', 'a+b', 'a%20b', 'a_b', 'a%b', 'a:b', 'a,b', "a'b", 'a"b', 'a\\b'],
  ['__proto__', 'constructor', 'null'],
  ['-1', '-2'].map((end) => end.padStart(REQUIRED_KEY_BYTES, 'long')),
  // These have the same token.
  [
    'same-token-aaaaaaaaaaaaaaaaaaaaa',
    'same-tok-hnogklap[|c|X4`Nzl|7B[}',
    'same-tok-hikemnb:BsFUO}xuK@NPh.B',
  ],
]

/** Returns values that a careless encoding changes, by key. */
export function createUnusualValues(): Map<string, string> {
  const random = Random.from(SEED).fork('values')
  return new Map([
    ['value-empty', ''],
    ['value-zero-byte', '\0'],
    ['value-all-bytes', String.fromCharCode(...Array.from({ length: 256 }, (_, byte) => byte))],
    ['value-white-space', ' \ta\r\nb\n'],
    ['value-null', 'null'],
    ['value-number', '007.0'],
    ['value-byte-order-mark', '\xef\xbb\xbftext'],
    ['value-64-kib', drawBytes(random, 64 * KIB + 1)],
    ['value-1-mib', drawBytes(random, REQUIRED_VALUE_BYTES)],
  ])
}

/**
 * Returns several pages of rows for every range. `large` and the range that wraps around get many
 * rows, and the others some long values.
 */
export function createBulkRows(routes: TestRoutes, large: RouteSpan): Map<string, string> {
  const random = Random.from(SEED).fork('bulk')
  const countRows = (span: RouteSpan): number => {
    if (span.wrapsAround) return LARGE_RANGE_ROWS / 2
    return span === large ? LARGE_RANGE_ROWS : SMALL_RANGE_ROWS
  }
  const missing = new Map(routes.spans.map((span) => [span, countRows(span)]))
  const rows = new Map<string, string>()
  for (let i = 0; i < MAX_BULK_CANDIDATES && missing.size > 0; i++) {
    const key = `${random.pick(['row', 'Row', 'ряд'])}-${random.bits().toString(36)}`
    const span = routes.find(key)
    const count = missing.get(span)
    if (count === undefined) continue
    if (count > 1) missing.set(span, count - 1)
    else missing.delete(span)
    const isLong = countRows(span) === SMALL_RANGE_ROWS && count <= PAGE_FILLING_ROWS
    rows.set(key, drawBytes(random, isLong ? PAGE_FILLING_BYTES : random.int(40)))
  }
  return rows
}

export function numberKeys(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}-${i}`)
}

function drawBytes(random: Random, length: number): string {
  return Buffer.from(Buffer.alloc(length).map(() => random.int(256))).toString('latin1')
}
