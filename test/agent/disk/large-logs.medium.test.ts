/** Tests the check of logs that are longer than one preallocation, but not a multiple of it. */
import { expect, test } from '@jest/globals'
import { ClassicLevel } from 'classic-level'
import { mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import {
  findZeroedRecord,
  PREALLOCATED_LOG_BYTES,
  readLog,
  readLogInParts,
  SECTOR_BYTES,
} from '../../../src/agent/disk/leveldb/log-check.ts'
import { assertDefined } from '../../../src/base/assert.ts'

const BATCH_BYTES = 20_000

/** Returns a log with one batch for each value size. */
async function createLog(...sizes: number[]): Promise<Buffer> {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'murmur-large-log-'))
  const level = new ClassicLevel(directory.path, { writeBufferSize: 2 * PREALLOCATED_LOG_BYTES })
  for (const size of sizes) await level.put('key', 'x'.repeat(size))
  await level.close()
  const name = readdirSync(directory.path).find((each) => /^\d+\.log$/.test(each))
  return readFileSync(join(directory.path, assertDefined(name, 'a log')))
}

function zeroSectorAt(log: Buffer, offset: number): Buffer {
  const from = offset - (offset % SECTOR_BYTES)
  return Buffer.from(log).fill(0, from, from + SECTOR_BYTES)
}

test.each([100, PREALLOCATED_LOG_BYTES])(
  'zeros are damage in a plain log with %d bytes between its first and last batch',
  async (size) => {
    const log = await createLog(BATCH_BYTES, size, BATCH_BYTES)
    for (const offset of [BATCH_BYTES / 2, log.length - BATCH_BYTES / 2]) {
      const damaged = zeroSectorAt(log, offset)
      expect([readLog(damaged).isCorrupt, findZeroedRecord(damaged)]).toEqual([true, 'middle'])
    }
    log.fill(0, log.length - 100)
    expect([readLog(log).hasZeroedRecord, findZeroedRecord(log)]).toEqual([true, 'tail'])
  },
)

test('a crash may tear the batch with which a log outgrows its preallocation', async () => {
  const log = await createLog(PREALLOCATED_LOG_BYTES - BATCH_BYTES, 2 * BATCH_BYTES)
  const torn = zeroSectorAt(log, PREALLOCATED_LOG_BYTES - BATCH_BYTES / 2)
  const { records, isCorrupt, hasHole } = readLog(torn)
  expect([records.length, isCorrupt, hasHole]).toEqual([1, false, false])
  expect(findZeroedRecord(torn)).toBeUndefined()
})

async function readInParts(log: Buffer) {
  const checksums: number[] = []
  let longestRead = 0
  const readRange = (from: number, to: number): Promise<Buffer> => {
    longestRead = Math.max(longestRead, to - from)
    return Promise.resolve(log.subarray(from, to))
  }
  const isIntact = await readLogInParts(log.length, readRange, (records) => {
    for (const record of records) checksums.push(crc32(record))
  })
  return { checksums, isCorrupt: !isIntact, longestRead }
}

test('a log is read in parts of bounded size, with the same result for each kind of damage', async () => {
  const log = await createLog(BATCH_BYTES, PREALLOCATED_LOG_BYTES, BATCH_BYTES)
  expect((await readInParts(log)).longestRead).toBe(PREALLOCATED_LOG_BYTES)
  const damages = [
    (offset: number) => log.subarray(0, offset),
    (offset: number) => zeroSectorAt(log, offset),
    (offset: number) => Buffer.from(log).fill(0, offset),
    (offset: number) => Buffer.from(log).fill(1, offset, offset + 1),
  ]
  const offsets = [BATCH_BYTES / 2, PREALLOCATED_LOG_BYTES, log.length - BATCH_BYTES / 2]
  for (const variant of [log, ...damages.flatMap((damage) => offsets.map(damage))]) {
    const { records, isCorrupt } = readLog(variant)
    const checksums = records.map((record) => crc32(record))
    expect(await readInParts(variant)).toMatchObject({ checksums, isCorrupt })
  }
})
