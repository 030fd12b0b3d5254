/**
 * Tests the hint store: hints are deduplicated per row, bounded in size, and persist until
 * replayed. When hints are lost, `lastUnhintedMissAt` records the time that repair must pass.
 */
import { expect, jest, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import { encodeUtf8, readUtf8 } from '../../../../src/base/utf8.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { ALL_ROWS, encodeRowKey } from '../../../../src/features/kv/core/row.ts'
import { CorruptRowError, StorageError } from '../../../../src/base/storage.ts'
import { encodeHintTotals } from '../../../../src/features/kv/core/repair/hint-codec.ts'
import { MAX_BATCH_HINTS, Hints } from '../../../../src/features/kv/core/repair/hints.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'

const n1 = hostIdFor('n1')
const n2 = hostIdFor('n2')
const NOW = 1000
const immediateOptions = { pause: () => Promise.resolve(), time: () => NOW }

function createKey(name: string): Uint8Array {
  return encodeRowKey('shop@2', encodeUtf8(name))
}

/** Returns the sorted names of the rows hinted for a replica. */
async function listHintedRows(hints: Hints, hostId: string): Promise<string[]> {
  const names: string[] = []
  let keys = await hints.readBatch(hostId)
  while (keys.length > 0) {
    names.push(...keys.map((each) => readUtf8(each, 'shop@2'.length + 9, each.length) ?? ''))
    keys = await hints.readBatch(hostId, keys.at(-1))
  }
  return names.sort()
}

test('hints are deduplicated per row and replica, and survive a restart', async () => {
  const storage = new MemoryStorage()
  const first = await Hints.open(storage, immediateOptions)
  for (const name of ['a', 'b', 'a']) first.add(n1, createKey(name))
  first.add(n2, createKey('a'))
  await first.close()
  first.add(n1, createKey('b'))
  await first.close()
  const hints = await Hints.open(storage, immediateOptions)
  expect(hints.all).toMatchObject([
    { hostId: n1, count: 2, lastUnhintedMissAt: 0 },
    { hostId: n2, count: 1, lastUnhintedMissAt: 0 },
  ])
  expect(await listHintedRows(hints, n1)).toEqual(['a', 'b'])
  expect(await listHintedRows(hints, n2)).toEqual(['a'])
  // Hints are stored outside the key range of user rows.
  for await (const batch of storage.scan(ALL_ROWS)) expect(batch).toEqual([])
})

test('many hints are returned in batches, each exactly once', async () => {
  const hints = await Hints.open(new MemoryStorage(), immediateOptions)
  const names = Array.from({ length: MAX_BATCH_HINTS + 10 }, (_, i) => `row ${i}`)
  for (const name of names) hints.add(n1, createKey(name))
  await hints.close()
  expect(await hints.readBatch(n1)).toHaveLength(MAX_BATCH_HINTS)
  expect(await listHintedRows(hints, n1)).toEqual(names.sort())
})

test('replayed hints are deleted unless the row was hinted again during replay', async () => {
  const storage = new MemoryStorage()
  const hints = await Hints.open(storage, immediateOptions)
  for (const name of ['a', 'b', 'c']) hints.add(n1, createKey(name))
  await hints.close()
  await hints.readBatch(n1)
  hints.add(n1, createKey('b'))
  await hints.markDelivered(n1, [createKey('a'), createKey('b')])
  await hints.close()
  expect(await listHintedRows(hints, n1)).toEqual(['b', 'c'])
  await hints.markDelivered(n1, await hints.readBatch(n1))
  expect(hints.getPending(n1)).toEqual({ count: 0, lastUnhintedMissAt: 0 })
  expect(await storage.digest({ from: new Uint8Array(), to: null })).toMatchObject({ entries: 0 })
})

test('hints beyond the size limit leave a persistent marker until repair passes it', async () => {
  const storage = new MemoryStorage()
  const hints = await Hints.open(storage, {
    ...immediateOptions,
    maxBytes: 2 * createKey('a').length,
  })
  for (const name of ['a', 'b', 'c', 'd']) hints.add(n1, createKey(name))
  hints.add(n2, createKey('a'))
  await hints.close()
  const all = (await Hints.open(storage, immediateOptions)).all
  expect(all).toMatchObject([
    { count: 2, lastUnhintedMissAt: NOW },
    { count: 1, lastUnhintedMissAt: 0 },
  ])
  await hints.markDelivered(n1, await hints.readBatch(n1))
  await hints.markRepaired(n1, NOW - 1)
  expect(hints.getPending(n1)).toEqual({ count: 0, lastUnhintedMissAt: NOW })
  await hints.markRepaired(n1, NOW)
  expect((await Hints.open(storage, immediateOptions)).all).toMatchObject([{ hostId: n2 }])
})

test('corrupt hint totals are recounted at startup', async () => {
  const storage = new MemoryStorage()
  const before = await Hints.open(storage, immediateOptions)
  const names = Array.from({ length: 300 }, (_, i) => `row ${i}`)
  for (const name of names) before.add(n1, createKey(name))
  before.add(n2, createKey('a'))
  await before.close()
  const [corruptTotals, intactTotals] = before.all
  const { key: corruptKey } = encodeHintTotals(assertDefined(corruptTotals, 'totals'))
  const scan = storage.scan.bind(storage)
  storage.scan = async function* (span) {
    for await (const batch of scan(span)) {
      if (batch.some((entry) => compareBytes(entry.key, corruptKey) === 0))
        throw new CorruptRowError(corruptKey, 'checksum mismatch')
      yield batch
    }
  }
  const hints = await Hints.open(storage, immediateOptions)
  expect(hints.all).toEqual([{ ...corruptTotals, lastUnhintedMissAt: NOW }, intactTotals])
})

test('a replica whose hints may be lost stays marked until repair completes', async () => {
  const hints = await Hints.open(new MemoryStorage(), immediateOptions)
  hints.markHintsLost([n1])
  expect(hints.isFlushed).toBe(false)
  await hints.close()
  expect(hints.isFlushed).toBe(true)
  expect(hints.all).toMatchObject([{ hostId: n1, count: 0, lastUnhintedMissAt: NOW }])
  await hints.markRepaired(n1, NOW)
  expect(hints.all).toEqual([])
})

test('a new miss is kept when a concurrent repair covers only an earlier one', async () => {
  let now = NOW
  const hints = await Hints.open(new MemoryStorage(), { ...immediateOptions, time: () => now })
  hints.markHintsLost([n1])
  await hints.close()
  now++
  hints.markHintsLost([n1])
  await Promise.all([hints.close(), hints.markRepaired(n1, NOW)])
  expect(hints.getPending(n1)).toEqual({ count: 0, lastUnhintedMissAt: now })
})

test('a failed hint write marks the replica as needing repair', async () => {
  const storage = new MemoryStorage()
  const hints = await Hints.open(storage, immediateOptions)
  const full = new StorageError('full', 'disk full', 'Free disk space.')
  const write = jest.spyOn(storage, 'write').mockRejectedValueOnce(full)
  hints.add(n1, createKey('a'))
  await hints.close()
  expect(hints.getPending(n1)).toEqual({ count: 0, lastUnhintedMissAt: NOW })
  expect(write).toHaveBeenCalledTimes(1)
  hints.add(n1, createKey('b'))
  await hints.close()
  expect((await Hints.open(storage, immediateOptions)).all).toMatchObject([
    { count: 1, lastUnhintedMissAt: NOW },
  ])
})

test('repair clears the marker of a failed hint write without waiting for another miss', async () => {
  const storage = new MemoryStorage()
  const hints = await Hints.open(storage, immediateOptions)
  const full = new StorageError('full', 'disk full', 'Free disk space.')
  jest.spyOn(storage, 'write').mockRejectedValueOnce(full)
  await new Promise<void>((resolve) => {
    hints.onWritten = resolve
    hints.add(n1, createKey('a'))
  })
  await hints.markRepaired(n1, NOW - 1)
  expect(hints.all).toMatchObject([{ hostId: n1, count: 0, lastUnhintedMissAt: NOW }])
  await hints.markRepaired(n1, NOW)
  expect(hints.getPending(n1)).toEqual({ count: 0, lastUnhintedMissAt: 0 })
})

/** Makes the next write reach the disk but report an error. */
function failNextWriteAfterApplying(storage: MemoryStorage): void {
  const write = storage.write.bind(storage)
  jest.spyOn(storage, 'write').mockImplementationOnce(async (changes) => {
    await write(changes)
    throw new StorageError('failed', 'the disk is slow', 'Wait.')
  })
}

test('hints that reached the disk despite a write error are replayed', async () => {
  const storage = new MemoryStorage()
  const hints = await Hints.open(storage, immediateOptions)
  failNextWriteAfterApplying(storage)
  hints.add(n1, createKey('a'))
  await hints.close()
  await hints.markRepaired(n1, NOW)
  hints.add(n1, createKey('a'))
  await hints.close()
  expect(hints.getPending(n1).count).toBe(1)
  await hints.markDelivered(n1, await hints.readBatch(n1))
  expect(hints.getPending(n1).count).toBe(0)
})

test('hints that were deleted despite a write error are no longer counted', async () => {
  const storage = new MemoryStorage()
  const hints = await Hints.open(storage, immediateOptions)
  hints.add(n1, createKey('a'))
  await hints.close()
  // Wait for the second flush that `add` scheduled.
  await hints.close()
  failNextWriteAfterApplying(storage)
  await hints.markDelivered(n1, await hints.readBatch(n1))
  expect(await hints.readBatch(n1)).toEqual([])
  expect(hints.getPending(n1).count).toBe(0)
})

test('a failed lookup is not treated as an existing hint', async () => {
  const storage = new MemoryStorage()
  const hints = await Hints.open(storage, immediateOptions)
  const failed = new StorageError('failed', 'too many open files', 'Raise the limit.')
  jest.spyOn(storage, 'get').mockRejectedValueOnce(failed)
  hints.add(n1, createKey('a'))
  await hints.close()
  expect(hints.getPending(n1)).not.toEqual({ count: 0, lastUnhintedMissAt: 0 })
})

test('a miss recorded by a clock a year ahead can be cleared after the clock is corrected', async () => {
  let now = NOW + 365 * 24 * 3_600_000
  const hints = await Hints.open(new MemoryStorage(), { ...immediateOptions, time: () => now })
  hints.markHintsLost([n1])
  await hints.close()
  now = NOW
  await hints.markRepaired(n1, NOW - 1)
  expect(hints.getPending(n1)).toEqual({ count: 0, lastUnhintedMissAt: NOW })
  await hints.markRepaired(n1, NOW)
  expect(hints.getPending(n1)).toEqual({ count: 0, lastUnhintedMissAt: 0 })
})

test.each([
  { name: 'more', count: 5 },
  { name: 'fewer', count: 1 },
])(
  'totals that count $name hints than are stored mark the replica as needing repair',
  async ({ count }) => {
    const storage = new MemoryStorage()
    const first = await Hints.open(storage, immediateOptions)
    for (const name of ['a', 'b', 'c']) first.add(n1, createKey(name))
    await first.close()
    await storage.write([
      encodeHintTotals({
        hostId: n1,
        count,
        bytes: count * createKey('a').length,
        lastUnhintedMissAt: 0,
      }),
    ])
    const hints = await Hints.open(storage, immediateOptions)
    await hints.markDelivered(n1, await hints.readBatch(n1))
    expect(await hints.readBatch(n1)).toEqual([])
    expect((await Hints.open(storage, immediateOptions)).getPending(n1)).toEqual({
      count: 0,
      lastUnhintedMissAt: NOW,
    })
  },
)
