/** Compares the range map of repair watermarks with a simple per-key model under random updates. */
import { expect, test } from '@jest/globals'
import fc from 'fast-check'
import { compareBytes } from '../../../../src/base/byte-order.js'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.js'
import {
  WATERMARK_KEYS_SPAN,
  WatermarkMap,
  NO_WATERMARKS,
  raiseWatermarksTo,
  type RepairWatermarks,
} from '../../../../src/features/kv/core/store/repair-watermarks.js'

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
    fc.asyncProperty(fc.array(anyChange, { maxLength: 12 }), async (changes) => {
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
