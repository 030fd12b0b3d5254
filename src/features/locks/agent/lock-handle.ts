/** A granted lock, as the application sees it: its fencing token, abort signal and release. */
import type { Millis } from '../../../base/machine.ts'
import { withTimeout, type ServiceClock } from '../../../base/timers.ts'
import { WORK_STOP_MS } from '../../../cluster/lock-durations.ts'
import { deferred } from '../../../agent/system/deferred.ts'
import { LockError } from './lock-error.ts'

/**
 * A lock that this application holds until it releases the lock or `signal` aborts.
 *
 * @example
 *   await using lock = await agent.lock('doc:17')
 *   await fetch('http://10.0.0.9/docs/17', {
 *     method: 'PUT',
 *     body: text,
 *     headers: { 'x-token': String(lock.token) },
 *     signal: lock.signal,
 *   })
 */
export interface Lock extends AsyncDisposable {
  readonly name: string
  /**
   * The fencing token, which increases with every grant of this name. The protected resource is
   * safe from a paused holder only if it rejects tokens lower than the highest it has seen.
   */
  readonly token: number
  /**
   * Aborts with a `LockError` when the lock is no longer held. Unless this process was paused, that
   * happens before another holder can acquire the lock.
   */
  readonly signal: AbortSignal
  /**
   * Aborts `signal` and releases the lock. Resolves once others can acquire it, or after 2 s if too
   * few voters respond. In that case the release takes effect as soon as they do.
   */
  release(): Promise<void>
}

/** A lock that also reports how long it remains exclusive. */
export interface GrantedLock extends Lock {
  /**
   * Milliseconds until another holder may acquire the lock. Unless this process was paused, this is
   * more than `WORK_STOP_MS` while the lock is held, and `WORK_STOP_MS` at the moment it is lost.
   */
  remainingMs(): Millis
}

/** Maximum time to wait for the voters to acknowledge a release. */
export const RELEASE_TIMEOUT_MS: Millis = 2000

/** The agent's lease, under which all its locks are held. */
export interface LeaseView {
  readonly clock: ServiceClock
  /** When this agent's lease expires unless it is renewed, or when it expired. */
  heldUntil(): Millis
}

/** The application's handle to a granted lock. */
export class LockHandle implements GrantedLock {
  readonly name: string
  readonly token: number
  /** Resolved when others can acquire the lock. */
  readonly released = deferred<undefined>()
  /** When the lease ended, if the lock was lost; -Infinity once it is released. */
  lostAt: Millis | undefined
  private readonly lease: LeaseView
  private readonly onRelease: () => void
  private abortController: AbortController | undefined
  /**
   * Creates the abort reason lazily, only if the application reads the signal: constructing an
   * error costs as much as sending a message.
   */
  private createAbortReason: (() => LockError) | undefined
  private releasing: Promise<undefined> | undefined

  constructor(name: string, token: number, lease: LeaseView, onRelease: () => void) {
    this.name = name
    this.token = token
    this.lease = lease
    this.onRelease = onRelease
  }

  get signal(): AbortSignal {
    if (this.abortController === undefined) {
      // oxlint-disable-next-line murmur/scoped -- public interface: `Lock.signal`
      this.abortController = new AbortController()
      if (this.createAbortReason !== undefined) this.abortController.abort(this.createAbortReason())
    }
    return this.abortController.signal
  }

  remainingMs(): Millis {
    return (this.lostAt ?? this.lease.heldUntil()) + WORK_STOP_MS - this.lease.clock.now()
  }

  async release(): Promise<void> {
    if (this.releasing === undefined) {
      this.abort(() => new LockError('lock.closed', `The lock ${this.name} was released.`))
      this.lostAt = -Infinity
      this.releasing = withTimeout(
        this.released.promise,
        RELEASE_TIMEOUT_MS,
        this.lease.clock.after,
      )
      this.onRelease()
    }
    await this.releasing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }

  /** Signals that the work protected by the lock must stop now. */
  abort(reason: () => LockError): void {
    this.createAbortReason ??= reason
    this.abortController?.abort(this.createAbortReason())
  }
}
