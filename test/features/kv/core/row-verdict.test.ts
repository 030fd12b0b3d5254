/** Checks the verdict on a row against its true history, in every state of up to five replicas. */
import { expect, test } from '@jest/globals'
import {
  judgeRow,
  type RowEvidence,
  type RowVerdict,
} from '../../../../src/features/kv/core/store/row-verdict.ts'
import {
  judgeStreamedRow,
  type ReplicaRow,
} from '../../../../src/features/kv/core/streaming/disputed-rows.ts'

const SIZES = [1, 2, 3, 4, 5]
const WRITTEN_AT = 10

interface Disk extends ReplicaRow {
  readonly fault?: 'silent' | 'stale'
}

function createDisk(hasRow: boolean, writeBarrier: number, purgeWatermark: number): Disk {
  return { hasRow, watermarks: { writeBarrier, purgeWatermark } }
}

/**
 * The row is written at 10, and perhaps deleted at 20. Repair runs at 5, 15 and 30. Each history
 * lists the states that a disk can then be in.
 */
const HISTORIES: readonly { name: string; truth: RowVerdict; disks: readonly Disk[] }[] = [
  {
    name: 'written but not repaired',
    truth: 'present',
    disks: [createDisk(true, 5, 5), createDisk(false, 5, 5)],
  },
  {
    name: 'written and repaired',
    truth: 'present',
    disks: [
      createDisk(true, 30, 30),
      // It missed the last message of the last round.
      createDisk(true, 30, 15),
      { ...createDisk(false, 30, 30), fault: 'silent' },
      // It has noticed its loss, and reset its purge watermark.
      { ...createDisk(false, 30, 0), fault: 'silent' },
      { ...createDisk(false, 5, 5), fault: 'stale' },
    ],
  },
  {
    name: 'deleted and purged',
    truth: 'deleted',
    disks: [
      createDisk(false, 30, 30),
      { ...createDisk(true, 15, 15), fault: 'stale' },
      // Its backup is older than any repair of the row, and a round has raised its barrier since.
      { ...createDisk(true, 30, 0), fault: 'stale' },
      // It has lost the tombstone, which uncovered the row.
      { ...createDisk(true, 30, 30), fault: 'silent' },
    ],
  },
]

function listCombinations<T>(values: readonly T[], length: number): T[][] {
  if (length === 0) return [[]]
  return listCombinations(values, length - 1).flatMap((rest) => values.map((v) => [v, ...rest]))
}

/** Yields all states in which a minority of the disks is faulty, with every choice of unread ones. */
function* listStates(disks: readonly Disk[], size: number) {
  for (const all of listCombinations(disks, size)) {
    if (2 * all.filter(({ fault }) => fault !== undefined).length >= size) continue
    for (const isRead of listCombinations([true, false], size))
      yield all.map((disk, i) => (isRead[i] === true ? disk : undefined))
  }
}

function toEvidence(disk: Disk | undefined): RowEvidence {
  if (disk === undefined) return 'unknown'
  if (disk.hasRow) return 'has'
  return disk.watermarks.purgeWatermark >= WRITTEN_AT ? 'purged' : 'lacks'
}

const CASES = HISTORIES.flatMap((history) => SIZES.map((size) => ({ ...history, size })))
/** A stream judges only rows that some node takes for deleted, so they have been repaired. */
const REPAIRED_CASES = CASES.filter(({ name }) => name !== 'written but not repaired')

test.each(CASES)(
  'a row that was $name is judged correctly by $size replicas, or not until more are read',
  ({ truth, disks, size }) => {
    const wrong = [...listStates(disks, size)].filter((state) => {
      const evidence = state.map(toEvidence)
      // A reader of stale disks alone sees no dispute. Quorums prevent that, not this rule.
      if (truth === 'deleted' && !evidence.includes('purged')) return false
      const verdict = judgeRow(evidence)
      return verdict !== truth && !(verdict === 'unknown' && state.includes(undefined))
    })
    expect(wrong).toEqual([])
  },
)

test.each(REPAIRED_CASES)(
  'a stream judges a row that was $name correctly by $size replicas, or waits for unread ones',
  ({ truth, disks, size }) => {
    const wrong = [...listStates(disks, size)].filter((state) => {
      const verdict = judgeStreamedRow(WRITTEN_AT, state)
      return verdict !== truth && !(verdict === 'unknown' && state.includes(undefined))
    })
    expect(wrong).toEqual([])
  },
)

test.each(REPAIRED_CASES.filter(({ size }) => size === 2))(
  'a stream with two remaining replicas judges a row that was $name correctly despite one fault',
  ({ truth, disks }) => {
    // A silently lost deletion looks exactly like a silently lost row, and the row is kept.
    const faulty = disks.filter(({ fault, hasRow }) => fault && !(fault === 'silent' && hasRow))
    for (const good of disks.filter(({ fault }) => fault === undefined))
      for (const bad of faulty) {
        expect(judgeStreamedRow(WRITTEN_AT, [good, bad])).toBe(truth)
        for (const read of [good, bad])
          expect([truth, 'unknown']).toContain(judgeStreamedRow(WRITTEN_AT, [read, undefined]))
      }
  },
)

test.each(SIZES)(
  'a verdict of %i replicas is unknown only if an unread one can change it',
  (size) => {
    const values = ['has', 'purged', 'lacks', 'unknown'] as const
    for (const evidence of listCombinations(values, size).filter((each) =>
      each.includes('purged'),
    )) {
      const [best, worst] = (['has', 'purged'] as const).map((unread) =>
        judgeRow(evidence.map((each) => (each === 'unknown' ? unread : each))),
      )
      expect(judgeRow(evidence)).toBe(best === worst ? best : 'unknown')
    }
  },
)
