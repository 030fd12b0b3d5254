/** Tests that the Jest environment, whose test files share a process, restores Node's timers. */
import { expect, jest, test } from '@jest/globals'
import { syncBuiltinESMExports } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'

test('useRealTimers also restores the timers that modules import by name', () => {
  const realSleep = sleep
  jest.useFakeTimers()
  syncBuiltinESMExports()
  const fakeSleep = sleep
  jest.useRealTimers()
  expect(fakeSleep).not.toBe(realSleep)
  expect(sleep).toBe(realSleep)
})
