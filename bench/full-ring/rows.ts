/** Writes and counts the rows in the stores of stopped agents, which is much faster than their API. */
import { ClassicLevel } from 'classic-level'
import { randomBytes, randomInt } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { writeBatch, type LevelDatabase } from '../../src/agent/disk/leveldb/level-binding.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { withChecksum } from '../../src/features/kv/agent/checksummed-storage.ts'
import { HEALED, writeHealingProgress } from '../../src/features/kv/agent/leveldb/healing-record.ts'
import { LevelStorage } from '../../src/features/kv/agent/leveldb/level-storage.ts'
import { ALL_ROWS, decodeRowEntry, encodeRowKey, type Row } from '../../src/features/kv/core/row.ts'
import { encodeRowVersion } from '../../src/features/kv/core/version.ts'
import { tokenOf } from '../../src/ring/token.ts'

export const MIB = 2 ** 20
export const VALUE_BYTES = 4000
/**
 * The share of the rows that is stored after each pass. A pass covers all tokens in key order, so the
 * levels overlap as they do after random writes.
 */
const PASS_ENDS = [0.8, 0.98, 1]
const BATCH_ROWS = 1000
/** Values are slices of this text, which LevelDB cannot compress. */
const TEXT = randomBytes(3 * MIB).toString('base64url')

export const formatKey = (row: number): string => `k${row}`

/** A value starts with the number of the write that stored it, which is 0 for the fill. */
export function createValue(write: number): string {
  const start = randomInt(TEXT.length - VALUE_BYTES)
  return `${write} ${TEXT.slice(start, start + VALUE_BYTES)}`.slice(0, VALUE_BYTES)
}

/** The store must have one row already, whose keyspace and timestamp the others get. */
export async function fillStore(directory: string, rowCount: number): Promise<void> {
  const { keyspace, stamp } = await readFirstRow(directory)
  const level = await openLevel(directory)
  let first = 0
  for (const share of PASS_ENDS) {
    const pass = sortByToken(first, Math.ceil(share * rowCount) - first)
    first += pass.length
    for (let i = 0; i < pass.length; i += BATCH_ROWS) {
      const rows = Array.from(pass.subarray(i, i + BATCH_ROWS), (row) => {
        const key = encodeRowKey(keyspace, Buffer.from(formatKey(row)))
        const value = encodeRowVersion({ stamp, value: Buffer.from(createValue(0)) })
        return withChecksum({ key, value })
      })
      await writeBatch(level, rows)
    }
    await awaitCompactions(level)
  }
  console.log(level.getProperty('leveldb.stats'))
  await level.close()
  // Otherwise the agents would take the store for one of an earlier build, and check all its rows.
  await writeHealingProgress(directory, HEALED)
}

export async function countRows(directory: string): Promise<number> {
  const level = await openLevel(directory)
  const iterator = level.keys({ gte: ALL_ROWS.from })
  let count = 0
  for (let keys; (keys = await iterator.nextv(BATCH_ROWS)).length > 0;) count += keys.length
  await level.close()
  return count
}

/** Returns row numbers, because a million keys on the heap would slow down every garbage collection. */
function sortByToken(first: number, count: number): Uint32Array {
  const rows = Uint32Array.from({ length: count }, (_, i) => first + i)
  const tokens = Int32Array.from(rows, (row) => tokenOf(Buffer.from(formatKey(row))).hi)
  return rows.sort((a, b) => (tokens[a - first] ?? 0) - (tokens[b - first] ?? 0))
}

async function readFirstRow(directory: string): Promise<Row> {
  const storage = await LevelStorage.open(directory)
  let row: Row | undefined
  for await (const [entry] of storage.scan(ALL_ROWS)) row ??= entry && decodeRowEntry(entry)
  await storage.close()
  return assertDefined(row, 'the first row')
}

/** Each batch fills the write buffer, and becomes a table of the size that an agent writes. */
async function openLevel(directory: string): Promise<LevelDatabase> {
  const level: LevelDatabase = new ClassicLevel(directory, {
    keyEncoding: 'view',
    valueEncoding: 'view',
    writeBufferSize: 3 * MIB,
    maxFileSize: 4 * MIB,
  })
  await level.open()
  return level
}

async function awaitCompactions(level: LevelDatabase): Promise<void> {
  for (;;) {
    const before = level.getProperty('leveldb.sstables')
    await sleep(2000)
    if (level.getProperty('leveldb.sstables') === before) return
  }
}
