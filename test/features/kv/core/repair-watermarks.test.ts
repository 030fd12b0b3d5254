/** Compares the range map of repair watermarks with a simple per-key model under random updates. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import { Random } from '../../../../src/base/random.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import {
  WATERMARK_KEYS_SPAN,
  WatermarkMap,
  NO_WATERMARKS,
  raiseWatermarksTo,
  type RepairWatermarks,
} from '../../../../src/features/kv/core/store/repair-watermarks.ts'

const KEY_COUNT = 12
const keyAt = (index: number): Uint8Array => Uint8Array.of(0x61, index)

const anyChange = fc.record({
  from: fc.nat(KEY_COUNT - 1),
  width: fc.integer({ min: 1, max: KEY_COUNT }),
  isUnbounded: fc.boolean(),
  writeBarrier: fc.nat(3),
  purgeWatermark: fc.nat(3),
  shouldClear: fc.boolean(),
})

test('split ranges inherit their watermarks, equal neighbours merge, and the stored map matches', async () => {
  await fc.assert(
    fc.property(fc.array(anyChange, { maxLength: 12 }), async (changes) => {
      const storage = new MemoryStorage()
      const model = Array.from({ length: KEY_COUNT }, (): RepairWatermarks => NO_WATERMARKS)
      let map = WatermarkMap.fromEntries([])
      for (const { from, width, isUnbounded, shouldClear, ...target } of changes) {
        const change = shouldClear
          ? (): RepairWatermarks => NO_WATERMARKS
          : raiseWatermarksTo(target)
        const span = { from: keyAt(from), to: isUnbounded ? null : keyAt(from + width) }
        const next = map.withUpdate(span, change)
        await storage.write(next.changesFrom(map))
        map = next
        for (let i = from; i < (isUnbounded ? KEY_COUNT : Math.min(KEY_COUNT, from + width)); i++)
          model[i] = change(model[i] ?? NO_WATERMARKS)
      }
      const stored = []
      for await (const batch of storage.scan(WATERMARK_KEYS_SPAN)) stored.push(...batch)
      for (const each of [map, WatermarkMap.fromEntries(stored)]) {
        expect(model.map((_, i) => each.at(keyAt(i)))).toEqual(model)
        const ranges = each.splitSpan({ from: keyAt(0), to: null })
        ranges.forEach(({ from, watermarks }, i) => {
          const before = ranges[i - 1]
          if (before === undefined) return
          expect(compareBytes(from, before.from)).toBeGreaterThan(0)
          expect(watermarks).not.toEqual(before.watermarks)
        })
      }
      const lowest = Math.min(...model.slice(2, 5).map(({ purgeWatermark }) => purgeWatermark))
      expect(map.lowestIn({ from: keyAt(2), to: keyAt(5) }).purgeWatermark).toBe(lowest)
    }),
  )
})

const wideKeyAt = (index: number): Uint8Array => Uint8Array.of(0x61, index >> 8, index & 255)

/** Returns a map in which each of the first keys has its own write barrier: its index plus 1. */
function createLargeMap(keyCount: number): WatermarkMap {
  let map = WatermarkMap.fromEntries([])
  for (let i = 0; i < keyCount; i++) {
    const span = { from: wideKeyAt(i), to: wideKeyAt(i + 1) }
    map = map.withUpdate(span, raiseWatermarksTo({ writeBarrier: i + 1 }))
  }
  return map
}

test.each([1, 2, 3])('thousands of ranges split and merge like a few (seed %i)', async (seed) => {
  const random = Random.from(seed)
  const keyCount = 2000
  const model = Array.from({ length: keyCount }, (_, i) => i + 1)
  const storage = new MemoryStorage()
  let map = createLargeMap(keyCount)
  await storage.write(map.changesFrom(WatermarkMap.fromEntries([])))
  for (let step = 0; step < 60; step++) {
    // Multiples of 128 are likely to hit the ends of the map's chunks.
    const from = random.pick([random.int(keyCount), 128 * random.int(15) + random.int(3)])
    const to = Math.min(keyCount, from + random.pick([1, 1, 2, 128, 1 + random.int(10 * step + 1)]))
    const writeBarrier = random.pick([0, model[from - 1] ?? 0, model[to] ?? 0, 5000 + step])
    const span = { from: wideKeyAt(from), to: wideKeyAt(to) }
    const next = map.withUpdate(span, () => ({ writeBarrier, purgeWatermark: 0 }))
    await storage.write(next.changesFrom(map))
    map = next
    model.fill(writeBarrier, from, to)
    expect(model.map((_, i) => map.at(wideKeyAt(i)).writeBarrier).join()).toBe(model.join())
    const rest = map.splitSpan({ from: span.from, to: wideKeyAt(keyCount) })
    expect(rest.map(({ watermarks }) => watermarks.writeBarrier).join()).toBe(
      model
        .slice(from)
        .filter((each, i, all) => each !== all[i - 1])
        .join(),
    )
  }
  const stored = []
  for await (const batch of storage.scan(WATERMARK_KEYS_SPAN)) stored.push(...batch)
  const all = { from: wideKeyAt(0), to: null }
  expect(WatermarkMap.fromEntries(stored).splitSpan(all)).toEqual(map.splitSpan(all))
})

test('an update of one range copies only a small part of a large map', () => {
  const listArrays = (value: object): unknown[][] =>
    Object.values(value)
      .filter((each) => Array.isArray(each))
      .flatMap((list: unknown[]) => [list, ...listArrays(list)])
  const before = createLargeMap(10_000)
  const span = { from: wideKeyAt(5000), to: wideKeyAt(5001) }
  const after = before.withUpdate(span, raiseWatermarksTo({ purgeWatermark: 1 }))
  const shared = new Set(listArrays(before))
  const copied = listArrays(after).filter((list) => !shared.has(list))
  expect(copied.flatMap((list) => list).length).toBeLessThan(1500)
})
