/** The suspend reader on a model of Linux's clocks, in which time passes between any two readings. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { createSuspendReader } from '../../../src/agent/system/suspends.ts'

const CLOCK_BOOTTIME = 7
const duration = fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 1e9 }))

test('a pause never counts as a suspend, and a suspend counts at the next undisturbed reading', async () => {
  const step = fc.record({ suspendMs: duration, pauses: fc.array(duration, { maxLength: 2 }) })
  const startPauses = fc.array(duration, { maxLength: 8 })
  const property = fc.property(fc.integer(), startPauses, fc.array(step), (lead, first, steps) => {
    const host = { monotonic: 0, suspendedMs: 0, pauses: [...first] }
    const read = createSuspendReader((clockId) => {
      host.monotonic += host.pauses.shift() ?? 0
      return host.monotonic + (clockId === CLOCK_BOOTTIME ? lead + host.suspendedMs : 0)
    })
    for (const { suspendMs, pauses } of steps) {
      const before = host.suspendedMs
      host.suspendedMs += suspendMs
      host.pauses = [...pauses]
      const disturbed = read?.()
      expect(disturbed).toBeGreaterThanOrEqual(before)
      expect(disturbed).toBeLessThanOrEqual(host.suspendedMs)
      expect(read?.()).toBe(host.suspendedMs)
    }
  })
  await fc.assert(property, { seed: 1 })
})

test('a kernel without CLOCK_BOOTTIME gives no reader', () => {
  expect(createSuspendReader((clockId) => (clockId === CLOCK_BOOTTIME ? NaN : 1))).toBeUndefined()
})
