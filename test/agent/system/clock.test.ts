/** Tests timers that are longer than the maximum delay of setTimeout. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { startTimer } from '../../../src/agent/system/clock.ts'

afterEach(() => void jest.useRealTimers())

test('a timer of 100 days does not fire early', () => {
  jest.useFakeTimers()
  let fireCount = 0
  const cancel = startTimer(100 * 24 * 3600_000, () => fireCount++)
  jest.advanceTimersByTime(24 * 3600_000)
  expect(fireCount).toBe(0)
  cancel()
})
