/** Virtual time for code that reads the global clocks and sets global timers. */
import { jest } from '@jest/globals'
import { setImmediate as turn } from 'node:timers/promises'

/** Ends a wait for a condition that never holds. */
const MAX_VIRTUAL_MS = 60_000

/**
 * Runs `work` while the clocks stand still, so a timer fires only when the test advances time.
 * Immediates and I/O work as usual.
 */
export async function withFakeTimers(work: () => Promise<void>): Promise<void> {
  jest.useFakeTimers({
    doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate', 'clearImmediate'],
  })
  try {
    await work()
  } finally {
    jest.useRealTimers()
  }
}

/** Advances virtual time by one millisecond per turn of the event loop until the condition holds. */
export async function advanceUntil(condition: () => boolean | Promise<boolean>): Promise<void> {
  for (let elapsedMs = 0; !(await condition()); elapsedMs++) {
    if (elapsedMs === MAX_VIRTUAL_MS) throw new Error(`timed out waiting for: ${String(condition)}`)
    await turn()
    jest.advanceTimersByTime(1)
  }
}

/** Advances virtual time until the promise settles, and returns its result. */
export async function advanceUntilSettled<T>(promise: Promise<T>): Promise<T> {
  let isSettled = false
  const settle = (): void => void (isSettled = true)
  promise.then(settle, settle)
  await advanceUntil(() => isSettled)
  return promise
}
