/** Externally settled promises, timeouts and a condition variable. */
import type { Millis } from '../../base/machine.js'
import { inTime } from '../../base/timers.js'
import { after } from './clock.js'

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
  const ends: { resolve?: (value: T) => void; reject?: (error: unknown) => void } = {}
  const promise = new Promise<T>((resolve, reject) => Object.assign(ends, { resolve, reject }))
  promise.catch(() => undefined)
  return {
    promise,
    resolve: (value) => ends.resolve?.(value),
    reject: (error) => ends.reject?.(error),
  }
}

/** Returns the promise's value, or undefined if it takes longer than `millis`. */
export function within<T>(promise: Promise<T>, millis: number): Promise<T | undefined> {
  return inTime(promise, millis, after)
}

/**
 * A condition variable: `notify` wakes all current waiters. A waiter that times out is removed,
 * unlike with `Promise.race` on a long-lived promise, which leaks until that settles.
 */
export class Condition {
  /** Bounded by the callers of `wait`. */
  private readonly waiting = new Set<Deferred<undefined>>()

  notify(): void {
    for (const each of this.waiting) each.resolve(undefined)
  }

  /** @param most the timeout. Without it, only `notify` ends the wait. */
  async wait(most?: Millis): Promise<void> {
    const { waiting } = this
    const woken = deferred<undefined>()
    waiting.add(woken)
    await (most === undefined ? woken.promise : within(woken.promise, most))
    waiting.delete(woken)
  }
}
