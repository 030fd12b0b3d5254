/**
 * Owns one shard while it is assigned to this instance.
 *
 * The agent acquires the shard's lock. The application owns the shard from `start` to `stop`, both
 * within the lifetime of the lock, so a shard is handed over only after it has stopped. If the lock
 * is lost, the shard stops at once and any response that completes later is discarded.
 *
 * Every wait for a callback has a deadline, after which the shard goes on as if the callback had
 * failed. The callback cannot be cancelled, so only the fencing token stops its late writes.
 */
import type { Millis } from '../../../base/machine.ts'
import type { ServiceClock } from '../../../base/timers.ts'
import {
  Condition,
  deferred,
  sleepUnlessAborted,
  type Deferred,
} from '../../../agent/system/deferred.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import { WORK_STOP_MS } from '../../../cluster/lock-durations.ts'
import { CALLBACK_TIMEOUT_MS } from '../../locks/agent/lead.ts'
import { LockError } from '../../locks/agent/lock-error.ts'
import type { GrantedLock } from '../../locks/agent/lock-handle.ts'
import type { ShareReply } from './share-messages.ts'

/** One period during which this instance owns a shard. */
export interface ShardLease {
  /** The name of the shard's lock. */
  readonly lock: string
  /**
   * The fencing token. It increases with each owner, so a protected resource can reject late writes
   * from a previous owner.
   */
  readonly token: number
  /**
   * Aborts when the shard is reassigned, its lock is lost, or `start` has run for 5 minutes.
   * Background work on the shard must then stop.
   */
  readonly signal: AbortSignal
}

type CallbackName = 'start' | 'answer' | 'stop'

/** The operations that a shard needs from its group. */
interface ShardCallbacks {
  lock(part: number, signal: AbortSignal): Promise<GrantedLock>
  start(part: number, lease: ShardLease): unknown
  stop(part: number): unknown
  warn(cause: string, text: string): void
}

/**
 * Delay before a failed shard is retried: long enough not to flood the log, and short enough for
 * waiting requests.
 */
const SHARD_RETRY_DELAY_MS: Millis = 1000
/**
 * The wait for requests where a minute is too long: after a lost lock, because the requests behind
 * them would time out, and at `close`, because a supervisor may be about to kill the process.
 */
export const SHORT_ANSWER_TIMEOUT_MS: Millis = 10_000
/** When a callback causes a warning, because requests for its shard begin to time out. */
const SLOW_CALLBACK_MS: Millis = 15_000
/** When a `start` is aborted although its shard is still assigned here. */
export const START_TIMEOUT_MS: Millis = 300_000

/** The local state of one shard of a group. */
export class LocalShard {
  private readonly index: number
  private readonly callbacks: ShardCallbacks
  private readonly clock: ServiceClock
  /** Set while the shard is assigned to this instance, and aborted when the assignment ends. */
  private assignment: AbortController | undefined
  /** Pending while the shard is assigned to this instance or is being released. */
  private ownershipLoop: Promise<void> | undefined
  /** The shard's lock, set while requests are being served. */
  private servingLock: GrantedLock | undefined
  /** Requests that the application is currently handling; bounded by the requesters. */
  private readonly inFlight = new Set<Deferred<ShareReply>>()
  /** Notified when the shard starts or stops serving, is unassigned or lost, or a callback returns. */
  private readonly stateChanged: Condition
  /** When the agent's shutdown stops waiting for callbacks. */
  private shutdownDeadline: Millis = Infinity
  /** When a shutdown or `close` stops waiting for requests, so that `stop` can still run. */
  private shutdownAnswerDeadline: Millis = Infinity
  /** Why the application's last `start` failed, as a sentence. */
  failure: string | undefined

  constructor(shard: number, callbacks: ShardCallbacks, clock: ServiceClock) {
    this.index = shard
    this.callbacks = callbacks
    this.clock = clock
    this.stateChanged = new Condition(clock)
  }

  /** Whether this instance owns the shard and serves its requests. */
  get isOwned(): boolean {
    return this.servingLock !== undefined
  }

  private get isAssigned(): boolean {
    return this.assignment !== undefined
  }

  /** Starts acquiring the shard, and keeps it until `unassign` is called. */
  assign(): void {
    // oxlint-disable-next-line murmur/scoped -- public interface: `ShardLease.signal`
    this.assignment ??= new AbortController()
    this.ownershipLoop ??= this.runOwnershipLoop()
  }

  /** Limits how long the shard's last `stop` waits for requests. */
  limitRequests(timeoutMs: Millis): void {
    this.shutdownAnswerDeadline = Math.min(
      this.shutdownAnswerDeadline,
      this.clock.now() + timeoutMs,
    )
  }

  /** Releases the shard. Resolves once all local work on it has ended or timed out. */
  async unassign(shutdownDeadline: Millis = Infinity): Promise<void> {
    this.shutdownDeadline = Math.min(this.shutdownDeadline, shutdownDeadline)
    this.limitRequests((shutdownDeadline - this.clock.now()) / 2)
    this.assignment?.abort()
    this.assignment = undefined
    this.stateChanged.notify()
    await this.ownershipLoop
  }

  /**
   * Runs a request once this instance owns the shard. While the lock is held, `stop` waits for the
   * response.
   *
   * @returns undefined if the shard is not owned here within `maxWaitMs`
   */
  async handleRequest(
    maxWaitMs: Millis,
    run: () => Promise<ShareReply>,
  ): Promise<ShareReply | undefined> {
    const deadline = this.clock.now() + maxWaitMs
    for (
      let remainingMs = maxWaitMs;
      !this.isOwned && this.isAssigned && remainingMs > 0;
      remainingMs = deadline - this.clock.now()
    )
      await this.stateChanged.wait(remainingMs)
    const lock = this.servingLock
    if (lock === undefined || !isHeld(lock)) return undefined
    const pendingReply = deferred<ShareReply>()
    this.inFlight.add(pendingReply)
    void run().then((reply) => {
      pendingReply.resolve(isHeld(lock) ? reply : UNKNOWN_OUTCOME_REPLY)
      this.inFlight.delete(pendingReply)
      this.stateChanged.notify()
    })
    return pendingReply.promise
  }

  private async runOwnershipLoop(): Promise<void> {
    while (this.assignment !== undefined) await this.runOwnershipTerm(this.assignment.signal)
    this.ownershipLoop = undefined
  }

  private async runOwnershipTerm(unassigned: AbortSignal): Promise<void> {
    const lock = await this.acquireLock(unassigned)
    if (lock === undefined) return
    lock.signal.addEventListener('abort', () => this.stateChanged.notify())
    const { started, signal } = await this.runStart(lock, unassigned)
    if (!started) {
      await lock.release()
      return sleepUnlessAborted(this.clock, SHARD_RETRY_DELAY_MS, unassigned)
    }
    await this.serve(lock, signal)
    const servedUntil = this.clock.now()
    await this.finishRequests(servedUntil, CALLBACK_TIMEOUT_MS, lock.signal)
    if (lock.remainingMs() > 0)
      await this.runCallback('stop', () => this.callbacks.stop(this.index))
    else
      this.callbacks.warn(
        'stop skipped',
        `the lock of shard ${this.index} was lost before \`stop\` could run.`,
      )
    await lock.release()
    // If the lock was lost, requests may still be running. They belong to the previous term, and
    // should finish before the shard starts again.
    await this.finishRequests(servedUntil, SHORT_ANSWER_TIMEOUT_MS)
  }

  private async acquireLock(unassigned: AbortSignal): Promise<GrantedLock | undefined> {
    try {
      return await this.callbacks.lock(this.index, unassigned)
    } catch (error) {
      if (unassigned.aborted) return undefined
      const { code, next } = error instanceof LockError ? error : { code: 'lock', next: '' }
      const text = `a shard is waiting for its lock: ${errorMessage(error)} ${next}`
      // The agent reports a missing ring separately.
      if (code !== 'lock.closed' && code !== 'lock.ring') this.callbacks.warn(code, text.trimEnd())
      await sleepUnlessAborted(this.clock, SHARD_RETRY_DELAY_MS, unassigned)
      return undefined
    }
  }

  /**
   * Runs `start`. Its time limit counts from the abort of its signal, because only that asks it to end.
   * @returns whether it succeeded, and the signal that it received
   */
  private async runStart(
    lock: GrantedLock,
    unassigned: AbortSignal,
  ): Promise<{ started: boolean; signal: AbortSignal }> {
    const calledAt = this.clock.now()
    // oxlint-disable-next-line murmur/scoped -- public interface: `ShardLease.signal`
    const overdue = new AbortController()
    const signal = AbortSignal.any([unassigned, lock.signal, overdue.signal])
    let abortedAt = signal.aborted ? calledAt : Infinity
    signal.addEventListener('abort', () => (abortedAt = this.clock.now()), { once: true })
    const cancelAbort = this.clock.after(START_TIMEOUT_MS, () => {
      if (signal.aborted) return
      this.warn('start', 'aborted', `${this.describeWait(calledAt)}, so it is aborted and retried.`)
      overdue.abort()
      this.stateChanged.notify()
    })
    const started = await this.runCallback(
      'start',
      () => this.callbacks.start(this.index, { lock: lock.name, token: lock.token, signal }),
      () => abortedAt,
    )
    cancelAbort()
    return { started, signal }
  }

  /** Serves requests until `signal` aborts. */
  private async serve(lock: GrantedLock, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return
    this.failure = undefined
    this.servingLock = lock
    this.stateChanged.notify()
    await new Promise((resolve) => signal.addEventListener('abort', resolve))
    this.servingLock = undefined
    this.stateChanged.notify()
  }

  /**
   * Waits for the requests in flight, and fails those that remain.
   * @param lost ends the wait early
   */
  private async finishRequests(
    servedUntil: Millis,
    timeoutMs: Millis,
    lost?: AbortSignal,
  ): Promise<void> {
    const isInTime = await this.waitForCallback(
      'answer',
      servedUntil,
      () => this.inFlight.size === 0 || lost?.aborted === true,
      () => Math.min(servedUntil + timeoutMs, this.shutdownAnswerDeadline),
    )
    for (const pendingReply of this.inFlight) pendingReply.resolve(UNKNOWN_OUTCOME_REPLY)
    if (isInTime) return
    this.inFlight.clear()
    this.warn('answer', 'abandoned', `${this.describeWait(servedUntil)}, so the handover goes on.`)
  }

  /**
   * Runs a callback of the application, and warns if it is slow, throws or times out.
   * @param getLimitStart returns when its time limit began; by default at the call
   * @returns whether it succeeded
   */
  private async runCallback(
    name: 'start' | 'stop',
    run: () => unknown,
    getLimitStart?: () => Millis,
  ): Promise<boolean> {
    const calledAt = this.clock.now()
    const call: { outcome?: 'returned' | { readonly error: unknown } } = {}
    const settle = (outcome: NonNullable<typeof call.outcome>): void => {
      call.outcome = outcome
      this.stateChanged.notify()
    }
    new Promise((resolve) => resolve(run())).then(
      () => settle('returned'),
      (error: unknown) => settle({ error }),
    )
    const getDeadline = (): Millis => (getLimitStart?.() ?? calledAt) + CALLBACK_TIMEOUT_MS
    await this.waitForCallback(name, calledAt, () => call.outcome !== undefined, getDeadline)
    const { outcome } = call
    if (outcome === undefined)
      this.warn(
        name,
        'abandoned',
        `${this.describeWait(calledAt)}, so the shard is released without it.`,
      )
    else if (outcome !== 'returned')
      this.warn(name, 'failed', `failed: ${errorMessage(outcome.error)}`)
    return outcome === 'returned'
  }

  /**
   * Waits for a callback, and warns if it is slow.
   * @returns whether it ended in time
   */
  private async waitForCallback(
    name: CallbackName,
    since: Millis,
    hasEnded: () => boolean,
    getDeadline: () => Millis,
  ): Promise<boolean> {
    const slowAt = since + SLOW_CALLBACK_MS
    if (await this.waitUntil(hasEnded, () => Math.min(slowAt, getDeadline()))) return true
    if (this.clock.now() < Math.min(getDeadline(), this.shutdownDeadline))
      this.warn(
        name,
        'slow',
        `${this.describeWait(since)}. Until it does, the shard is not served.`,
      )
    return this.waitUntil(hasEnded, getDeadline)
  }

  /** @returns whether the condition held before the deadline, and before that of a shutdown */
  private async waitUntil(condition: () => boolean, getDeadline: () => Millis): Promise<boolean> {
    // The last wait takes one tick, so that work which is already complete counts.
    for (let remainingMs = Infinity; !condition() && remainingMs > 0;) {
      remainingMs = Math.min(getDeadline(), this.shutdownDeadline) - this.clock.now()
      await this.stateChanged.wait(remainingMs)
    }
    return condition()
  }

  private warn(name: CallbackName, problem: string, text: string): void {
    const why = `\`${name}\` of shard ${this.index} ${text}`
    if (name === 'start') this.failure = why.replace(/\.?$/, '.')
    this.callbacks.warn(`${name} ${problem}`, why)
  }

  private describeWait(since: Millis): string {
    return `has not returned after ${Math.round((this.clock.now() - since) / 1000)} s`
  }
}

/** The reply to a request whose shard was lost before the handler finished. */
const UNKNOWN_OUTCOME_REPLY: ShareReply = { kind: 'unsure' }

/**
 * Whether the lock is held right now. Also detects an expired lease whose signal has not aborted
 * yet.
 */
function isHeld(lock: GrantedLock): boolean {
  return !lock.signal.aborted && lock.remainingMs() >= WORK_STOP_MS
}
