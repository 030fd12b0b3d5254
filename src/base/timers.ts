/**
 * Clock and timer interfaces for asynchronous work such as requests, streaming and repair. An agent
 * supplies real time and the simulator virtual time. Such work must use no other clock, so that a
 * seed always reproduces the same run.
 */
import { type Millis, NEVER } from './machine.js'

/**
 * Schedules a callback to run once after a delay, never synchronously.
 * @returns a function that cancels the timer
 */
export type After = (span: Millis, act: () => void) => () => void

/** A cancellation signal for asynchronous work. */
export class Stop {
  private over = false
  /** Bounded by the number of waiting tasks. */
  private readonly sleepers = new Set<() => void>()

  get isOver(): boolean {
    return this.over
  }

  end(): void {
    this.over = true
    for (const wake of this.sleepers) wake()
    this.sleepers.clear()
  }

  /**
   * Registers a listener for the signal, or calls it immediately if already stopped.
   * @returns a function that removes the listener
   */
  onEnd(wake: () => void): () => void {
    if (this.over) wake()
    else this.sleepers.add(wake)
    return () => this.sleepers.delete(wake)
  }
}

export interface WorkerClock {
  /** Monotonic time. */
  now(): Millis
  /** Resolves after the delay, or earlier if `stop` is signalled. */
  sleep(span: Millis, stop?: Stop): Promise<unknown>
}

/** A clock that also provides cancellable timers. */
export interface ServiceClock extends WorkerClock {
  readonly after: After
}

/** Resolves to the promise's value, or to undefined if the promise takes longer than `millis`. */
export async function inTime<T>(
  promise: Promise<T>,
  millis: Millis,
  after: After,
): Promise<T | undefined> {
  let end = (): void => undefined
  const late = new Promise<undefined>((resolve) => {
    end = after(millis, () => resolve(undefined))
  })
  try {
    return await Promise.race([promise, late])
  } finally {
    end()
  }
}

/** Factor by which the retry interval grows once a request has gone unanswered for a while. */
export const SLOWER = 10

/** The timer for a request that is resent until a response arrives. */
export class Asking {
  /** When the next retry is due, or NEVER if no request is pending. */
  wakeAt: Millis
  private readonly patience: Millis

  /** @param patience how long to wait for a response before retrying */
  constructor(patience: Millis, wakeAt: Millis = NEVER) {
    this.patience = patience
    this.wakeAt = wakeAt
  }

  isDue(now: Millis): boolean {
    return now >= this.wakeAt
  }

  /**
   * Restarts the timer after sending a request.
   * @param times multiplier for the timeout
   */
  wait(now: Millis, times = 1): void {
    this.wakeAt = now + this.patience * times
  }

  /**
   * Call after sending a request while others are still pending. May bring the deadline forward,
   * but never postpones it.
   */
  also(now: Millis): void {
    this.wakeAt = Math.min(this.wakeAt, now + this.patience)
  }

  stop(): void {
    this.wakeAt = NEVER
  }
}
