/**
 * The lifetime of a component. A scope owns timers, background tasks, cleanup actions and child
 * scopes, and ends all of them when it closes, so the component needs no `closed` flag of its own.
 */
import type { Millis } from '../../base/machine.ts'
import { withTimeout, type ServiceClock } from '../../base/timers.ts'

type ScopeClock = Pick<ServiceClock, 'now' | 'after'>
/** If an action returns a promise, the scope handles its rejection. Other results are ignored. */
type Action = () => unknown

/** A task timeout for a scope whose tasks may hang, such as DNS lookups: `close` does not wait. */
export const NO_WAIT: Millis = 0

/** A one-shot timer that can be started again. It has at most one pending run. */
export interface Timer {
  readonly isPending: boolean
  /** Does nothing if a run is pending, so a burst of calls causes one run. */
  start(delayMs: Millis): void
  /** Replaces the pending run, if any. */
  restart(delayMs: Millis): void
  cancel(): void
}

export class Scope {
  private readonly clock: ScopeClock
  private readonly reportError: (error: unknown) => void
  private readonly taskTimeoutMs: Millis | undefined
  // oxlint-disable-next-line murmur/scoped -- this is the scope's own signal
  private readonly controller = new AbortController()
  /** Functions that cancel the pending timers and sleeps. Bounded by the owner. */
  private readonly cancellations = new Set<() => void>()
  /** In order of registration. Bounded by the owner's resources and open child scopes. */
  private readonly cleanups = new Set<Action>()
  /** The background tasks that are still running. Bounded by the owner. */
  private readonly tasks = new Set<Promise<unknown>>()
  private closing: Promise<void> | undefined

  /**
   * @param reportError receives the errors of timers, tasks and cleanup actions
   * @param taskTimeoutMs how long `close` waits for running tasks; by default, without limit
   */
  constructor(clock: ScopeClock, reportError: (error: unknown) => void, taskTimeoutMs?: Millis) {
    this.clock = clock
    this.reportError = reportError
    this.taskTimeoutMs = taskTimeoutMs
  }

  /** Aborts when this scope starts to close. */
  get signal(): AbortSignal {
    return this.controller.signal
  }

  /** The time on the clock that runs this scope's timers. */
  now(): Millis {
    return this.clock.now()
  }

  get isClosed(): boolean {
    return this.signal.aborted
  }

  /** Registers an action for `close`. If the scope is closed already, the action runs now. */
  defer(cleanup: Action): void {
    if (this.isClosed) this.spawn(cleanup)
    else this.cleanups.add(() => cleanup())
  }

  /** Like `defer`, but the remaining cleanup actions do not wait for this one. Only `close` does. */
  deferTask(cleanup: Action): void {
    this.defer(() => this.spawn(cleanup))
  }

  /**
   * Creates a scope that can close earlier than this one. Otherwise it closes in its turn among
   * this scope's cleanup actions, and keeps running until then.
   */
  child(taskTimeoutMs?: Millis): Scope {
    const child = new Scope(this.clock, this.reportError, taskTimeoutMs)
    const close = (): Promise<void> => child.close()
    if (this.isClosed) void close()
    else this.cleanups.add(close)
    child.signal.addEventListener(
      'abort',
      () => void close().then(() => this.cleanups.delete(close)),
    )
    return child
  }

  /** Runs a task now, reports its error, and makes `close` wait for it. */
  spawn(task: Action): void {
    const running = this.run(task)
    if (running === undefined) return
    this.tasks.add(running)
    void running.then(() => this.tasks.delete(running))
  }

  /**
   * Runs a task once after a delay, unless the scope closes first. A delay of 0 means the end of
   * this event loop tick.
   * @returns a function that cancels the timer
   */
  after(delayMs: Millis, task: Action): () => void {
    if (this.isClosed) return () => undefined
    const cancel = (): void => {
      this.cancellations.delete(cancel)
      cancelTimer()
    }
    const cancelTimer = this.clock.after(delayMs, () => {
      this.cancellations.delete(cancel)
      this.spawn(task)
    })
    this.cancellations.add(cancel)
    return cancel
  }

  /** Creates a timer that is not started yet. */
  timer(task: Action): Timer {
    let cancelRun: (() => void) | undefined
    const run = (): unknown => {
      cancelRun = undefined
      return task()
    }
    return {
      get isPending() {
        return cancelRun !== undefined
      },
      start: (delayMs) => void (cancelRun ??= this.after(delayMs, run)),
      restart: (delayMs) => {
        cancelRun?.()
        cancelRun = this.after(delayMs, run)
      },
      cancel: () => {
        cancelRun?.()
        cancelRun = undefined
      },
    }
  }

  /**
   * Runs a task repeatedly until the scope closes. The interval starts when the previous run has
   * ended, successfully or not, so runs never overlap.
   * @returns a function that ends the repetition earlier
   */
  every(intervalMs: Millis, task: Action, firstDelayMs = intervalMs): () => void {
    let isCancelled = false
    const timer = this.timer(async () => {
      const running = this.run(task)
      if (running !== undefined) await running
      if (!isCancelled) timer.start(intervalMs)
    })
    timer.start(firstDelayMs)
    return () => {
      isCancelled = true
      timer.cancel()
    }
  }

  /** Resolves to true after the delay, or to false as soon as the scope closes. */
  sleep(delayMs: Millis): Promise<boolean> {
    if (this.isClosed) return Promise.resolve(false)
    return new Promise((resolve) => {
      const interrupt = (): void => resolve(false)
      this.cancellations.add(interrupt)
      this.after(delayMs, () => {
        this.cancellations.delete(interrupt)
        resolve(true)
      })
    })
  }

  /**
   * Checks a condition now, then at each interval, and a last time at the timeout.
   * @returns true once it holds; false on timeout or if the scope closes
   */
  async until(
    condition: () => boolean | Promise<boolean>,
    { intervalMs, timeoutMs = Infinity }: { intervalMs: Millis; timeoutMs?: Millis },
  ): Promise<boolean> {
    const deadline = this.clock.now() + timeoutMs
    while (!(await condition())) {
      const remainingMs = deadline - this.clock.now()
      if (remainingMs <= 0 || !(await this.sleep(Math.min(intervalMs, remainingMs)))) return false
    }
    return true
  }

  /**
   * Aborts the signal, cancels the timers, runs the cleanup actions one by one in reverse order of
   * registration, and waits for the tasks. It never rejects, and later calls wait for the first.
   * A task or cleanup action must not await the `close` of its own scope.
   */
  close(): Promise<void> {
    if (this.closing !== undefined) return this.closing
    // Assigned before the teardown starts, because a cleanup action may call `close` again.
    let finish: (teardown: Promise<void>) => void = () => undefined
    this.closing = new Promise((resolve) => (finish = resolve))
    finish(this.tearDown())
    return this.closing
  }

  private async tearDown(): Promise<void> {
    this.controller.abort()
    for (const cancel of this.cancellations) cancel()
    for (const cleanup of [...this.cleanups].reverse()) {
      // Consecutive synchronous actions run in one step, so nothing sees them half done.
      const running = this.run(cleanup)
      if (running !== undefined) await running
    }
    this.cleanups.clear()
    if (this.taskTimeoutMs === undefined) await this.waitForTasks()
    else if (this.taskTimeoutMs !== NO_WAIT)
      await withTimeout(this.waitForTasks(), this.taskTimeoutMs, this.clock.after)
  }

  private async waitForTasks(): Promise<void> {
    while (this.tasks.size > 0) await Promise.all(this.tasks)
  }

  /** Runs an action and reports its error. Returns a promise only if the action did. */
  private run(action: Action): Promise<unknown> | undefined {
    try {
      const result = action()
      return isThenable(result) ? Promise.resolve(result).catch(this.reportError) : undefined
    } catch (error) {
      this.reportError(error)
      return undefined
    }
  }
}

/** Not `instanceof Promise`, which misses the promises of other realms and libraries. */
function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof value === 'object' && value !== null && 'then' in value
}
