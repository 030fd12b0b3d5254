/** The time and randomness of a store. The simulator replaces them to make a run repeatable. */
import { randomUUID } from 'node:crypto'
import { abortableSleep } from '../client/when-aborted.ts'

export interface StoreRuntime {
  /** Milliseconds on a clock that never goes back. */
  now(): number
  /** Milliseconds since 1970. */
  wallTime(): number
  /** Resolves after the delay, or as soon as the signal aborts. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>
  /** Returns a signal that aborts after the delay. */
  timeout(delayMs: number): AbortSignal
  randomUuid(): string
}

export const systemRuntime: StoreRuntime = {
  now: () => performance.now(),
  wallTime: () => Date.now(),
  sleep: abortableSleep,
  timeout: (delayMs) => AbortSignal.timeout(delayMs),
  randomUuid: () => randomUUID(),
}
