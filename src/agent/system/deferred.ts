/** Externally settled promises, timeouts and a condition variable. */
import type { Millis } from '../../base/machine.ts'
import { StopSignal, withTimeout, type ServiceClock } from '../../base/timers.ts'
import { onAbort } from '../../client/when-aborted.ts'
import { startTimer } from './clock.ts'

/**
 * A promise with the functions that settle it. Rejecting it without a handler does not crash the
 * process.
 */
export interface Deferred<T> {
  readonly promise: Promise<T>
  resolve(value: T): void
  reject(error: unknown): void
}

export function deferred<T>(): Deferred<T> {
  const result = Promise.withResolvers<T>()
  result.promise.catch(() => undefined)
  return result
}

/** Returns the promise's value, or undefined if it takes longer than `timeoutMs`. */
export function within<T>(promise: Promise<T>, timeoutMs: number): Promise<T | undefined> {
  return withTimeout(promise, timeoutMs, startTimer)
}

/** Resolves after the delay, or as soon as the signal aborts. */
export async function sleepUnlessAborted(
  clock: ServiceClock,
  delayMs: Millis,
  signal: AbortSignal | undefined,
): Promise<void> {
  if (signal?.aborted === true) return
  const aborted = new StopSignal()
  const unsubscribe = signal && onAbort(signal, () => aborted.stop())
  await clock.sleep(delayMs, aborted)
  unsubscribe?.()
}

/**
 * A condition variable: `notify` wakes all current waiters. A waiter that times out is removed,
 * unlike with `Promise.race` on a long-lived promise, which leaks until that settles.
 */
export class Condition {
  private readonly clock: ServiceClock
  /** Bounded by the callers of `wait`. */
  private readonly waiters = new Set<Deferred<undefined>>()

  constructor(clock: ServiceClock) {
    this.clock = clock
  }

  notify(): void {
    for (const each of this.waiters) each.resolve(undefined)
  }

  /** @param timeoutMs the timeout. Without it, only `notify` ends the wait. */
  async wait(timeoutMs?: Millis): Promise<void> {
    const { waiters } = this
    const notified = deferred<undefined>()
    waiters.add(notified)
    await (timeoutMs === undefined
      ? notified.promise
      : withTimeout(notified.promise, timeoutMs, this.clock.after))
    waiters.delete(notified)
  }
}
