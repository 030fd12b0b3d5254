/** Counts the compactions of a cleanup, each of which rewrites tables in all levels of the store. */
import { expect, jest, test } from '@jest/globals'
import fc from 'fast-check'
import type { Span } from '../../../../src/base/storage.js'
import { StopSignal } from '../../../../src/base/timers.js'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.js'
import { SpaceReclaimer } from '../../../../src/features/kv/core/streaming/space-reclaimer.js'

const MIB = 2 ** 20

/** A key stands for its offset in the store, in MiB. */
const toKey = (offset: number): Uint8Array => Uint8Array.of(offset >> 8, offset & 0xff)
const toOffset = (key: Uint8Array): number => Buffer.from(key).readUInt16BE()
const listOffsets = (from: number, count: number): number[] =>
  Array.from({ length: count }, (_, i) => from + i)

function createReclaimer(storeMib: number, msPerMib = 0) {
  let now = 0
  const time = { now: () => now, sleep: () => Promise.resolve() }
  const compactions: [from: number, to: number][] = []
  const compact = (from: Uint8Array, to: Uint8Array): Promise<void> =>
    Promise.resolve(void compactions.push([toOffset(from), toOffset(to)]))
  const estimateBytes = ({ from, to }: Span): Promise<number> =>
    Promise.resolve(MIB * (to === null ? storeMib : toOffset(to) - toOffset(from)))
  const storage = Object.assign(new MemoryStorage(), { compact })
  const onSpaceReclaimed = jest.fn()
  const reclaimer = new SpaceReclaimer(
    { storage, time, estimateBytes, onSpaceReclaimed },
    new StopSignal(),
  )
  const runPass = async (offsets: readonly number[]): Promise<void> => {
    reclaimer.beginPass()
    for (const offset of offsets) {
      now += msPerMib
      reclaimer.recordDeletion({ from: toKey(offset), to: toKey(offset + 1) }, MIB)
      await reclaimer.compactIfDue()
    }
    await reclaimer.endPass()
  }
  return { compactions, onSpaceReclaimed, runPass }
}

test('chunks grow with the space that was freed, and are small again in the next pass', async () => {
  const { compactions, runPass } = createReclaimer(5000)
  await runPass(listOffsets(0, 400))
  await runPass(listOffsets(400, 64))
  expect(compactions.map(([from, to]) => to - from)).toEqual([32, 32, 64, 128, 128, 16, 32, 32])
})

test('a throttled cleanup frees space every 20 s', async () => {
  const { compactions, runPass } = createReclaimer(5000, 2000)
  await runPass(listOffsets(0, 30))
  expect(compactions.map(([from, to]) => to - from)).toEqual([10, 10, 10])
})

test('sixteen small ranges that lie close together share four compactions', async () => {
  const { compactions, runPass } = createReclaimer(512)
  await runPass(listOffsets(0, 16).flatMap((range) => listOffsets(32 * range, 8)))
  expect(compactions).toHaveLength(4)
})

test('every deletion is compacted, and no compaction covers over 96 MiB of kept rows', async () => {
  const deletions = fc.array(fc.nat(2000), { minLength: 4, maxLength: 32, size: 'max' })
  await fc.assert(
    fc.asyncProperty(deletions, async (offsets) => {
      const { compactions, runPass } = createReclaimer(2001)
      await runPass(offsets)
      const covered = compactions.map(([from, to]) => listOffsets(from, to - from))
      expect(offsets.filter((offset) => !covered.flat().includes(offset))).toEqual([])
      for (const each of covered)
        expect(each.filter((offset) => !offsets.includes(offset)).length).toBeLessThanOrEqual(96)
    }),
  )
})

test.each([
  { deletedMib: 0, storeMib: 0, count: 0 },
  { deletedMib: 1, storeMib: 6, count: 1 },
  { deletedMib: 3, storeMib: 5000, count: 0 },
  { deletedMib: 4, storeMib: 5000, count: 1 },
])(
  'deleting $deletedMib MiB from a store of $storeMib MiB causes $count compactions',
  async ({ deletedMib, storeMib, count }) => {
    const { compactions, onSpaceReclaimed, runPass } = createReclaimer(storeMib)
    await runPass(listOffsets(0, deletedMib))
    expect(compactions).toHaveLength(count)
    expect(onSpaceReclaimed).toHaveBeenCalledTimes(count)
  },
)
