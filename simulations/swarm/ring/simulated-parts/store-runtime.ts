/**
 * The clock, timers and randomness of a simulated store's process. That process can end before its
 * agent's, or outlive it, so it keeps its own list of timers.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { ServiceClock } from '../../../../src/base/timers.ts'
import { onAbort } from '../../../../src/client/when-aborted.ts'
import { hostIdFromWords } from '../../../../src/gossip/identity.ts'
import type { StoreRuntime } from '../../../../src/store/runtime.ts'

/** Shared, because capturing a stack for each timeout would be slow. */
const TIMEOUT_ERROR = new Error('the operation timed out')

/** The clocks of the host on which a store runs. */
export interface StoreClock extends Pick<ServiceClock, 'now' | 'after'> {
  wallTime(): Millis
}

interface Timer {
  readonly at: Millis
  readonly action: () => void
  cancel: () => void
}

export class SimulatedRuntime implements StoreRuntime {
  /** The UUIDs that no observed row has used yet; bounded by the run. */
  readonly unusedUuids = new Set<string>()
  private clock: StoreClock
  /** The difference between this process's clock and the agent's. */
  private offset: Millis = 0
  private hasExited = false
  private readonly random: Random
  /** Bounded by the operations of the last two minutes. */
  private readonly timers = new Set<Timer>()

  constructor(clock: StoreClock, random: Random) {
    this.clock = clock
    this.random = random
  }

  now(): Millis {
    return this.clock.now() + this.offset
  }

  wallTime(): Millis {
    return this.clock.wallTime()
  }

  sleep(delay: Millis, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal?.aborted === true) return resolve()
      const unsubscribe = signal && onAbort(signal, resolve)
      this.after(delay, () => {
        unsubscribe?.()
        resolve()
      })
    })
  }

  timeout(delay: Millis): AbortSignal {
    const controller = new AbortController()
    this.after(delay, () => controller.abort(TIMEOUT_ERROR))
    return controller.signal
  }

  withTimeout<T>(
    delay: Millis,
    stop: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    return work(AbortSignal.any([stop, this.timeout(delay)]))
  }

  randomUuid(): string {
    const { random } = this
    const uuid = hostIdFromWords(random.bits(), random.bits(), random.bits(), random.bits())
    this.unusedUuids.add(uuid)
    return uuid
  }

  /** @returns a function that cancels the timer */
  after(delay: Millis, action: () => void): () => void {
    const timer: Timer = { at: this.now() + delay, action, cancel: () => undefined }
    if (!this.hasExited) this.arm(timer)
    return () => {
      this.timers.delete(timer)
      timer.cancel()
    }
  }

  /** Goes on beside a restarted agent, as if the process had been paused meanwhile. */
  moveTo(clock: StoreClock): void {
    this.offset = this.now() - clock.now()
    this.clock = clock
    for (const timer of this.timers) this.arm(timer)
  }

  /** No timer fires from now on. Storage and the agent respond only after one, so all work ends. */
  exit(): void {
    this.hasExited = true
    for (const { cancel } of this.timers) cancel()
    this.timers.clear()
  }

  private arm(timer: Timer): void {
    this.timers.add(timer)
    timer.cancel = this.clock.after(timer.at - this.now(), () => {
      if (this.timers.delete(timer)) timer.action()
    })
  }
}
