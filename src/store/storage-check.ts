/**
 * Checks a `RowStorage` directly, when `murmur contract` asks for it. A cluster cannot show every
 * mistake: some need a rare token or a race. `go/store/storage_check.go` takes the same steps.
 */
import { errorMessage } from '../base/text/error-details.ts'
import { formatBytes, formatDifference } from './difference.ts'
import type { RowStorage, StoreRow } from './row-storage.ts'
import {
  LARGER_VALUE_BYTES,
  LONGER_KEY_BYTES,
  REQUIRED_KEY_BYTES,
  REQUIRED_VALUE_BYTES,
} from './size-limits.ts'
import { WHOLE_RING } from './token-intervals.ts'

/** No real keyspace has epoch 0. */
const KEYSPACE = 'check@0'
const OTHER_KEYSPACE = 'other@0'
/** A float cannot tell this token from the next. */
const LARGE_TOKEN = 2n ** 62n
const SMALL_TOKEN_COUNT = 300
/** Its length is a prime, so that chunks in the wrong order change a value. */
const VALUE_PATTERN = Uint8Array.from({ length: 251 }, (_, i) => 255 - i)
const NO_BYTES = new Uint8Array()

/** @throws at the first rule that the storage breaks */
export async function checkStorage(storage: RowStorage): Promise<void> {
  const small = Array.from({ length: SMALL_TOKEN_COUNT }, (_, i) => BigInt(i - 100))
  const tokens = [WHOLE_RING.first, ...small, LARGE_TOKEN, LARGE_TOKEN + 1n, WHOLE_RING.last]
  // The keys sort in the opposite order.
  const createRows = (version: number, value: Uint8Array | null): StoreRow[] =>
    tokens.map((token, i) => ({
      token,
      key: `key-${999 - i}`,
      version: `${'0'.repeat(20)}-${'f'.repeat(35)}${version}`,
      value,
    }))
  const expectRows = async (
    rule: string,
    expected: readonly StoreRow[],
    { keyspace = KEYSPACE, interval = WHOLE_RING, limit = 2 * tokens.length } = {},
  ): Promise<void> => {
    expectEqual(rule, expected, await storage.scan(keyspace, interval, limit))
  }

  const rows = createRows(2, Uint8Array.of(2))
  await storage.merge(KEYSPACE, [...rows].reverse())
  await expectRows('scan must return every merged row unchanged, ordered by signed token', rows)
  await expectRows('scan must return the first `limit` rows', rows.slice(0, 3), { limit: 3 })
  await expectRows(
    'scan must include both ends of its interval, and compare tokens exactly',
    rows.filter(({ token }) => token === LARGE_TOKEN),
    { interval: { first: LARGE_TOKEN, last: LARGE_TOKEN } },
  )
  await expectRows('scan must keep keyspaces apart', [], { keyspace: OTHER_KEYSPACE })

  await storage.merge(KEYSPACE, createRows(1, Uint8Array.of(1)))
  await expectRows('merge must keep a row whose version is newer', rows)
  const tombstones = createRows(4, null)
  const overlapping = [tombstones, createRows(3, Uint8Array.of(3))]
  await Promise.all(overlapping.map(async (each) => storage.merge(KEYSPACE, each)))
  await expectRows('merge must store a newer tombstone, also while calls overlap', tombstones)

  await storage.delete(KEYSPACE, rows)
  await expectRows('delete must keep a row that now has another version', tombstones)
  await storage.delete(OTHER_KEYSPACE, tombstones)
  await expectRows('delete must keep the rows of other keyspaces', tombstones)
  await storage.delete(KEYSPACE, tombstones)
  await expectRows('delete must remove a row that has the given version', [])
  await checkSizes(storage)
}

/** Checks rows of the required sizes, and longer ones, which storage may reject. */
async function checkSizes(storage: RowStorage): Promise<void> {
  const check = async (what: string, rows: StoreRow[], isRequired: boolean): Promise<void> => {
    let stored = rows
    try {
      await storage.merge(KEYSPACE, rows)
    } catch (cause) {
      if (isRequired)
        throw new Error(`merge must store ${what}, but it failed: ${errorMessage(cause)}`, {
          cause,
        })
      stored = []
    }
    const found = await storage.scan(KEYSPACE, WHOLE_RING, 2 * rows.length)
    // Keys with the same token may come in any order.
    const sorted = found.toSorted((a, b) => (a.key < b.key ? -1 : 1))
    // A call that fails may have stored some of its rows.
    if (stored.length === 0) stored = rows.filter(({ key }) => found.some((row) => row.key === key))
    expectEqual(
      `storage must keep ${what} unchanged${isRequired ? '' : ', or merge must fail'}`,
      stored,
      sorted,
    )
    await storage.delete(
      KEYSPACE,
      stored.map((row) => ({ ...row, value: null })),
    )
  }
  // The keys differ only at their end.
  const createRows = (count: number, keyBytes: number, valueBytes: number): StoreRow[] =>
    Array.from({ length: count }, (_, i) => ({
      token: 0n,
      key: String(i).padStart(keyBytes, 'k'),
      version: '1',
      value: Buffer.alloc(valueBytes, VALUE_PATTERN),
    }))
  for (const bytes of [REQUIRED_KEY_BYTES, ...LONGER_KEY_BYTES])
    await check(`keys of ${bytes} bytes`, createRows(2, bytes, 1), bytes === REQUIRED_KEY_BYTES)
  // Several, because a scan must not end early for their size.
  await check(
    `values of ${REQUIRED_VALUE_BYTES} bytes`,
    createRows(4, 1, REQUIRED_VALUE_BYTES),
    true,
  )
  for (const bytes of LARGER_VALUE_BYTES)
    await check(`a value of ${bytes} bytes`, createRows(1, 1, bytes), false)
}

/** @throws with the first row that differs */
function expectEqual(
  rule: string,
  expected: readonly StoreRow[],
  found: readonly StoreRow[],
): void {
  for (let i = 0; i < Math.max(expected.length, found.length); i++) {
    const difference = describeDifference(expected[i], found[i])
    if (difference !== undefined)
      throw new Error(`${rule}, but row ${i + 1} of the scan ${difference}`)
  }
}

function describeDifference(expected?: StoreRow, found?: StoreRow): string | undefined {
  const ours = formatRow(expected)
  const theirs = formatRow(found)
  if (ours !== theirs || !expected || !found) return `differs: expected ${ours}, found ${theirs}`
  const fields = {
    key: [Buffer.from(expected.key), Buffer.from(found.key)],
    value: [expected.value ?? NO_BYTES, found.value ?? NO_BYTES],
  } as const
  for (const [name, [a, b]] of Object.entries(fields))
    if (Buffer.compare(a, b) !== 0) return `has another ${name} ${formatDifference(a, b)}`
  return undefined
}

function formatRow(row: StoreRow | undefined): string {
  if (row === undefined) return 'no row'
  const { token, key, version, value } = row
  const shownValue = value === null ? 'null' : formatBytes(value)
  return `{ token ${token}, key ${formatBytes(Buffer.from(key))}, version ${version}, value ${shownValue} }`
}
