/** The time and randomness of a store. The simulator replaces them to make a run repeatable. */
import { randomUUID } from 'node:crypto'
import { abortableSleep, onAbort } from '../client/when-aborted.ts'

export interface StoreRuntime {
  /** Milliseconds on a clock that never goes back. */
  now(): number
  /** Milliseconds since 1970. */
  wallTime(): number
  /** Resolves after the delay, or as soon as the signal aborts. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>
  /** Returns a signal that aborts after the delay. */
  timeout(delayMs: number): AbortSignal
  /**
   * Runs `work` with a signal that aborts after the delay, or with `stop`. Its timer ends with the work.
   * Catching up makes thousands of requests, whose timers would keep an idle store busy afterwards.
   */
  withTimeout<T>(
    delayMs: number,
    stop: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T>
  randomUuid(): string
}

export const systemRuntime: StoreRuntime = {
  now: () => performance.now(),
  wallTime: () => Date.now(),
  sleep: abortableSleep,
  timeout: (delayMs) => AbortSignal.timeout(delayMs),
  async withTimeout(delayMs, stop, work) {
    if (stop.aborted) return work(stop)
    const controller = new AbortController()
    const expire = (): void =>
      controller.abort(new DOMException(`timed out after ${delayMs} ms`, 'TimeoutError'))
    const timer = setTimeout(expire, delayMs).unref()
    const unsubscribe = onAbort(stop, () => controller.abort(stop.reason))
    try {
      return await work(controller.signal)
    } finally {
      clearTimeout(timer)
      unsubscribe()
    }
  },
  randomUuid: () => randomUUID(),
}
