/**
 * Owns one shard while it is assigned to this instance.
 *
 * The agent acquires the shard's lock. The application owns the shard from `start` to `stop`, both
 * within the lifetime of the lock, so a shard is handed over only after it has stopped. If the lock
 * is lost, the shard stops at once and any response that completes later is discarded.
 */
import type { Millis } from '../../../base/machine.js'
import { anySignal } from '../../../client/any-signal.js'
import { monotonic } from '../../../agent/system/clock.js'
import { Condition, deferred, type Deferred } from '../../../agent/system/deferred.js'
import { abortableSleep } from '../../../client/when-aborted.js'
import { errorMessage } from '../../../base/error-details.js'
import { WORK_STOP_MS } from '../../../cluster/lock-durations.js'
import { LockError } from '../../locks/agent/lock-error.js'
import type { GrantedLock } from '../../locks/agent/lock-handle.js'
import type { ShareReply } from './share-messages.js'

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
   * Aborts when the shard is reassigned or its lock is lost. Background work on the shard must then
   * stop.
   */
  readonly signal: AbortSignal
}

/** The operations that a shard needs from its group. */
interface ShardCallbacks {
  lock(part: number, signal: AbortSignal): Promise<GrantedLock>
  start(part: number, lease: ShardLease): unknown
  stop(part: number): unknown
  warn(text: string): void
}

/**
 * Delay before a failed shard is retried: long enough not to flood the log, and short enough for
 * waiting requests.
 */
const SHARD_RETRY_DELAY_MS: Millis = 1000

/** The local state of one shard of a group. */
export class LocalShard {
  private readonly index: number
  private readonly callbacks: ShardCallbacks
  /** Set while the shard is assigned to this instance, and aborted when the assignment ends. */
  private assignment: AbortController | undefined
  /** Pending while the shard is assigned to this instance or is being released. */
  private ownershipLoop: Promise<void> | undefined
  /** The shard's lock, set while requests are being served. */
  private servingLock: GrantedLock | undefined
  /** Requests that the application is currently handling; bounded by the requesters. */
  private readonly inFlight = new Set<Deferred<ShareReply>>()
  /** Notified when the shard starts or stops serving, is unassigned, or completes a request. */
  private readonly stateChanged = new Condition()
  /** Why the application's last `start` failed, as a sentence. */
  failure: string | undefined

  constructor(shard: number, callbacks: ShardCallbacks) {
    this.index = shard
    this.callbacks = callbacks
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

  /** Releases the shard. Resolves once all local work on it has ended. */
  async unassign(): Promise<void> {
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
    const deadline = monotonic() + maxWaitMs
    for (
      let remainingMs = maxWaitMs;
      !this.isOwned && this.isAssigned && remainingMs > 0;
      remainingMs = deadline - monotonic()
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
    const signal = anySignal([unassigned, lock.signal])
    const started = await this.runCallback('start', () =>
      this.callbacks.start(this.index, { lock: lock.name, token: lock.token, signal }),
    )
    if (started) {
      this.failure = undefined
      await this.serve(lock, signal)
      if (lock.remainingMs() > 0)
        await this.runCallback('stop', () => this.callbacks.stop(this.index))
      else this.callbacks.warn(`the lock of shard ${this.index} was lost before \`stop\` could run`)
    }
    await lock.release()
    // Requests that are still running belong to the previous term, and must finish before the shard
    // starts again.
    while (this.inFlight.size > 0) await this.stateChanged.wait()
    if (!started) await abortableSleep(SHARD_RETRY_DELAY_MS, unassigned)
  }

  private async acquireLock(unassigned: AbortSignal): Promise<GrantedLock | undefined> {
    try {
      return await this.callbacks.lock(this.index, unassigned)
    } catch (error) {
      if (unassigned.aborted) return undefined
      const next = error instanceof LockError ? ` ${error.next}` : ''
      this.callbacks.warn(`a shard is waiting for its lock: ${errorMessage(error)}${next}`)
      await abortableSleep(SHARD_RETRY_DELAY_MS, unassigned)
      return undefined
    }
  }

  /**
   * Serves requests until `signal` aborts, then waits for those in flight as long as the lock is
   * held.
   */
  private async serve(lock: GrantedLock, signal: AbortSignal): Promise<void> {
    if (!signal.aborted) {
      this.servingLock = lock
      this.stateChanged.notify()
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
      this.servingLock = undefined
    }
    lock.signal.addEventListener('abort', () => this.stateChanged.notify())
    this.stateChanged.notify()
    while (this.inFlight.size > 0 && !lock.signal.aborted) await this.stateChanged.wait()
    for (const pendingReply of this.inFlight) pendingReply.resolve(UNKNOWN_OUTCOME_REPLY)
  }

  /**
   * Runs a callback of the application, and logs a warning if it throws.
   * @returns whether it succeeded
   */
  private async runCallback(what: 'start' | 'stop', run: () => unknown): Promise<boolean> {
    try {
      await run()
      return true
    } catch (error) {
      const why = `\`${what}\` of shard ${this.index} failed: ${errorMessage(error)}`
      if (what === 'start') this.failure = `${why}.`
      this.callbacks.warn(why)
      return false
    }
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
