/** Tests timers that are longer than the maximum delay of setTimeout. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { after } from '../../../src/agent/system/clock.js'

afterEach(() => void jest.useRealTimers())

test('a timer of 100 days does not fire early', () => {
  jest.useFakeTimers()
  let rings = 0
  const disarm = after(100 * 24 * 3600_000, () => rings++)
  jest.advanceTimersByTime(24 * 3600_000)
  expect(rings).toBe(0)
  disarm()
})
