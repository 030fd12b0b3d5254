/** Tests the schedule of cleanup's compactions, on a disk whose keys stand for positions in MiB. */
import { expect, test } from '@jest/globals'
import type { Span } from '../../../../src/base/storage.ts'
import { StopSignal } from '../../../../src/base/timers.ts'
import { SpaceReclaimer } from '../../../../src/features/kv/core/streaming/space-reclaimer.ts'

const MIB = 1024 * 1024

const toKey = (mib: number): Uint8Array => Uint8Array.of(mib >> 8, mib & 0xff)
const toMib = (key: Uint8Array | null): number => Buffer.from(key ?? []).readUInt16BE()

interface Scenario {
  readonly storeMib: number
  /** The first MiB of each period are deleted. */
  readonly deletedMib: number
  readonly periodMib: number
  readonly mibPerSecond?: number
  readonly isTight?: boolean
  readonly stopAfterCalls?: number
}

/** Returns the calls of `compact` during a cleanup, each with the MiB that were deleted before it. */
async function cleanUp(scenario: Scenario) {
  const { storeMib, deletedMib, periodMib, mibPerSecond = 100, isTight, stopAfterCalls } = scenario
  const calls: { from: number; to: number; deleted: number; seconds: number }[] = []
  const shutdown = new StopSignal()
  let now = 0
  let deleted = 0
  const compact = (fromKey: Uint8Array, toKey: Uint8Array): Promise<void> => {
    const from = toMib(fromKey)
    const to = toMib(toKey)
    const seconds = (to - from) / mibPerSecond
    now += 1000 * seconds
    if (calls.push({ from, to, deleted, seconds }) === stopAfterCalls) shutdown.stop()
    return Promise.resolve()
  }
  const disk = {
    measureSize: ({ from, to }: Span) => Promise.resolve((toMib(to) - toMib(from)) * MIB),
    hasAmpleSpace: () => Promise.resolve(isTight !== true),
  }
  const time = { now: () => now, sleep: () => Promise.resolve() }
  const reclaimer = new SpaceReclaimer({ storage: { compact }, disk, time }, shutdown)
  for (let from = 0; from < storeMib; from += periodMib) {
    reclaimer.add({ from: toKey(from), to: toKey(from + deletedMib), bytes: deletedMib * MIB })
    deleted += deletedMib
    await reclaimer.compactIfUrgent()
  }
  await reclaimer.compactIfWorthwhile()
  return calls
}

const JOIN = { storeMib: 512, deletedMib: 8, periodMib: 32 }

test('cleanup deletes first, and then covers all its spans with a few compactions', async () => {
  expect(await cleanUp(JOIN)).toMatchObject([
    { from: 0, to: 104, deleted: 128 },
    { from: 128, to: 360 },
    { from: 384, to: 488 },
  ])
})

test.each([
  { reason: 'the disk is tight', scenario: { ...JOIN, isTight: true } },
  { reason: 'little is deleted', scenario: { storeMib: 512, deletedMib: 1, periodMib: 32 } },
  { reason: 'they lie far apart', scenario: { storeMib: 2048, deletedMib: 32, periodMib: 128 } },
])('each span has its own compaction if $reason', async ({ scenario }) => {
  const calls = await cleanUp(scenario)
  expect(calls.map(({ from, to }) => to - from)).toEqual(Array(16).fill(scenario.deletedMib))
})

test('on a tight disk, each span is compacted before the next is deleted', async () => {
  const calls = await cleanUp({ ...JOIN, isTight: true })
  expect(calls.map(({ deleted }) => deleted)).toEqual(calls.map((_, i) => 8 * (i + 1)))
})

test.each([6, 30, 1000])(
  'the compactions of a large store settle at a few seconds each, at %i MiB/s',
  async (mibPerSecond) => {
    const calls = await cleanUp({ ...JOIN, storeMib: 8192, mibPerSecond })
    expect(Math.max(...calls.slice(2).map(({ seconds }) => seconds))).toBeLessThan(8)
    expect(calls[0]?.deleted).toBe(512)
  },
)

test('no compaction begins after a stop', async () => {
  expect(await cleanUp({ ...JOIN, stopAfterCalls: 1 })).toHaveLength(1)
})
