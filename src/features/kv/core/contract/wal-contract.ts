/**
 * Contract tests for write-ahead logs: unique positions, ordering, trimming and reopening. The
 * oracle is an array.
 */
import { Random } from '../../../../base/random.ts'
import { MAX_WAL_RECORD_BYTES, type Logged, type Position, type Wal } from '../wal.ts'
import {
  defineCases,
  expectClosed,
  expectSame,
  expectThat,
  type ContractCase,
  type ContractFixture,
  type ContractFixtureFactory,
} from './case.ts'

/**
 * Returns the contract tests that every `Wal` must pass.
 * @param seed the seed of the randomised case
 */
export function walContract(
  createFixture: ContractFixtureFactory<Wal>,
  seed = 1,
): readonly ContractCase[] {
  return defineCases(createFixture, {
    'numbers records from 0 and returns them in order': testPositions,
    'applies appends in call order': testAppendOrder,
    'accepts an empty record, the largest record and an empty append': testRecordSizes,
    'discards trimmed records, and never trims past its end': testTrim,
    'reads only the records that were durable when the read started': testReadDuringAppend,
    'rejects calls after it is closed': testRejectsAfterClose,
    'never reuses a position after it is reopened': testReopen,
    [`behaves like an array (seed ${seed})`]: (wal, { reopen }) =>
      testAgainstOracle(wal, reopen, Random.from(seed)),
  })
}

async function testPositions(wal: Wal): Promise<void> {
  expectBounds(wal, [0, 0], 'of an empty log')
  expectSame(await wal.append([oneByteRecord(1), oneByteRecord(2)]), 0, 'the first position')
  expectSame(await wal.append([oneByteRecord(3)]), 2, 'the next position')
  expectBounds(wal, [0, 3], 'after two appends')
  expectSame(await dumpRecords(wal, 0), ['0:1', '1:2', '2:3'], 'all records')
  expectSame(await dumpRecords(wal, 2), ['2:3'], 'the last records')
  expectSame(await dumpRecords(wal, 3), [], 'the records past the end')
}

async function testAppendOrder(wal: Wal): Promise<void> {
  const appended = Array.from({ length: 30 }, (_, i) =>
    wal.append([oneByteRecord(i), oneByteRecord(i)]),
  )
  const expected = Array.from({ length: 30 }, (_, i) => i * 2)
  expectSame(await Promise.all(appended), expected, 'the positions')
  const records = Array.from({ length: 60 }, (_, i) => `${i}:${Math.floor(i / 2)}`)
  expectSame(await dumpRecords(wal, 0), records, 'the records')
}

async function testRecordSizes(wal: Wal): Promise<void> {
  expectSame(await wal.append([]), 0, 'the position after an empty append')
  await wal.append([new Uint8Array(), new Uint8Array(MAX_WAL_RECORD_BYTES).fill(9)])
  const found = await readRecords(wal, 0)
  const sizes = found.map((each) => each.record.length)
  expectSame(sizes, [0, MAX_WAL_RECORD_BYTES], 'the sizes')
  expectThat(
    found[1]?.record.every((byte) => byte === 9) ?? false,
    'the largest record to be returned intact',
  )
}

async function testTrim(wal: Wal): Promise<void> {
  await wal.append([0, 1, 2, 3, 4].map(oneByteRecord))
  await wal.trim(2)
  await wal.trim(1)
  expectBounds(wal, [2, 5], 'after a trim')
  expectSame(await dumpRecords(wal, 0), ['2:2', '3:3', '4:4'], 'the remaining records')
  await wal.trim(99)
  expectBounds(wal, [5, 5], 'of a fully trimmed log')
  expectSame(await wal.append([oneByteRecord(5)]), 5, 'the position after that')
  expectSame(await dumpRecords(wal, 0), ['5:5'], 'the records after that')
}

async function testReadDuringAppend(wal: Wal): Promise<void> {
  await wal.append([1, 2].map(oneByteRecord))
  const seen: Position[] = []
  for await (const { position } of wal.read(0)) {
    seen.push(position)
    // A log that also returned newly appended records would keep this loop running forever.
    if (seen.length > 2) break
    await wal.append([oneByteRecord(3)])
  }
  expectSame(seen, [0, 1], 'the records read during an append')
}

async function testRejectsAfterClose(wal: Wal): Promise<void> {
  await wal.append([oneByteRecord(1)])
  await wal.close()
  await expectClosed({
    append: () => wal.append([oneByteRecord(2)]),
    trim: () => wal.trim(1),
    read: () => readRecords(wal, 0),
  })
}

async function testReopen(wal: Wal, { reopen }: ContractFixture<Wal>): Promise<void> {
  if (reopen === undefined) return
  await wal.append([0, 1, 2].map(oneByteRecord))
  await wal.trim(1)
  const second = await reopen()
  expectBounds(second, [1, 3], 'after reopening')
  expectSame(await dumpRecords(second, 0), ['1:1', '2:2'], 'the records after reopening')
  await second.trim(3)
  const third = await reopen()
  expectBounds(third, [3, 3], 'of an empty log after reopening')
  expectSame(await third.append([oneByteRecord(3)]), 3, 'the position after that')
}

async function testAgainstOracle(
  first: Wal,
  reopen: (() => Promise<Wal>) | undefined,
  random: Random,
): Promise<void> {
  let wal = first
  // Every record ever appended, and how many of them are trimmed.
  const all: number[] = []
  let trimmed = 0
  for (let round = 0; round < 60; round++) {
    const fresh = Array.from({ length: random.int(4) }, () => random.int(256))
    expectSame(
      await wal.append(fresh.map(oneByteRecord)),
      all.length,
      `round ${round}, the position`,
    )
    all.push(...fresh)
    if (random.int(4) === 0) {
      const before = random.int(all.length + 2)
      trimmed = Math.max(trimmed, Math.min(before, all.length))
      await wal.trim(before)
    }
    if (reopen !== undefined && random.int(12) === 0) wal = await reopen()
    const from = random.int(all.length + 2)
    const start = Math.max(trimmed, from)
    const expected = all.slice(start).map((each, i) => `${start + i}:${each}`)
    expectSame(await dumpRecords(wal, from), expected, `round ${round}, from ${from}`)
    expectBounds(wal, [trimmed, all.length], `in round ${round}`)
  }
}

function expectBounds(wal: Wal, expected: readonly Position[], when: string): void {
  expectSame([wal.first, wal.next], expected, `the first and next positions ${when}`)
}

async function readRecords(wal: Wal, from: Position): Promise<Logged[]> {
  const found: Logged[] = []
  for await (const logged of wal.read(from)) {
    expectThat(logged.position > (found.at(-1)?.position ?? -1), 'each record once, in order')
    found.push(logged)
  }
  return found
}

async function dumpRecords(wal: Wal, from: Position): Promise<string[]> {
  const found = await readRecords(wal, from)
  return found.map(({ position, record: each }) => `${position}:${each.join()}`)
}

function oneByteRecord(byte: number): Uint8Array {
  return Uint8Array.of(byte)
}
