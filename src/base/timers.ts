/**
 * Clock and timer interfaces for asynchronous work such as requests, streaming and repair. An agent
 * supplies real time and the simulator virtual time. Such work must use no other clock, so that a
 * seed always reproduces the same run.
 */
import { type Millis, NEVER } from './machine.ts'

/**
 * Schedules a callback to run once after a delay, never synchronously.
 * @returns a function that cancels the timer
 */
export type ScheduleTimer = (delay: Millis, callback: () => void) => () => void

/** The maximum delay of a Node timer, about 24 days. A longer one would fire immediately. */
export const MAX_TIMER_MS: Millis = 2 ** 31 - 1

/** A cancellation signal for asynchronous work. */
export class StopSignal {
  private stopped = false
  /** Bounded by the number of waiting tasks. */
  private readonly listeners = new Set<() => void>()

  get isStopped(): boolean {
    return this.stopped
  }

  stop(): void {
    this.stopped = true
    for (const listener of this.listeners) listener()
    this.listeners.clear()
  }

  /**
   * Registers a listener for the signal, or calls it immediately if already stopped.
   * @returns a function that removes the listener
   */
  onStop(listener: () => void): () => void {
    if (this.stopped) listener()
    else this.listeners.add(listener)
    return () => this.listeners.delete(listener)
  }
}

export interface WorkerClock {
  /** Monotonic time. */
  now(): Millis
  /** Resolves after the delay, or earlier if `stop` is signalled. */
  sleep(delay: Millis, stop?: StopSignal): Promise<unknown>
}

/** A clock that also provides cancellable timers. */
export interface ServiceClock extends WorkerClock {
  readonly after: ScheduleTimer
}

/** Resolves to the promise's value, or to undefined if the promise takes longer than `millis`. */
export function withTimeout<T>(
  promise: Promise<T>,
  millis: Millis,
  scheduleTimer: ScheduleTimer,
): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const cancelTimer = scheduleTimer(millis, () => resolve(undefined))
    promise.then(cancelTimer, cancelTimer)
    promise.then(resolve, reject)
  })
}

/** Factor by which the retry interval grows once a request has gone unanswered for a while. */
export const RETRY_SLOWDOWN_FACTOR = 10

/** A backoff stops growing after this many steps, so that a peer that returns is soon asked again. */
const MAX_BACKOFF_DOUBLINGS = 3

/** Returns the factor by which a timeout has grown after this many requests went unanswered. */
export function getBackoffFactor(timeouts: number): number {
  return 1 << Math.min(timeouts, MAX_BACKOFF_DOUBLINGS)
}

/** The timer for a request that is resent until a response arrives. */
export class RetryTimer {
  /** When the next retry is due, or NEVER if no request is pending. */
  wakeAt: Millis
  private readonly timeout: Millis

  /** @param timeout how long to wait for a response before retrying */
  constructor(timeout: Millis, wakeAt: Millis = NEVER) {
    this.timeout = timeout
    this.wakeAt = wakeAt
  }

  isDue(now: Millis): boolean {
    return now >= this.wakeAt
  }

  /**
   * Restarts the timer after sending a request.
   * @param factor multiplier for the timeout
   */
  restart(now: Millis, factor = 1): void {
    this.wakeAt = now + this.timeout * factor
  }

  /**
   * Call after sending a request while others are still pending. May bring the deadline forward,
   * but never postpones it.
   */
  ensureScheduled(now: Millis): void {
    this.wakeAt = Math.min(this.wakeAt, now + this.timeout)
  }

  stop(): void {
    this.wakeAt = NEVER
  }
}
