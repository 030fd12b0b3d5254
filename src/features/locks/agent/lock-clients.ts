/**
 * Locks held by API clients, either one per stream or many per session stream.
 *
 * A broken stream does not prove that the client has stopped working. The client must stop when the
 * stream breaks or is silent for one second, and its locks pass to others after two seconds.
 * Heartbeats are therefore sent only while this agent's lease has at least one second left. A client
 * with a direct connection may rely on the whole lease instead (`client/lock-deadline.ts`).
 */
import type { Millis } from '../../../base/machine.ts'
import { CLIENT_STOP_MS, CLIENT_HEARTBEAT_TIMEOUT_MS } from '../../../locks/timing.ts'
import { readHostClock, type HeartbeatTimes } from '../../../client/lock-deadline.ts'
import { monotonic } from '../../../agent/system/clock.ts'
import { LockError } from './lock-error.ts'
import type { LockOptions, AgentLocks } from './locks.ts'
import type { Lock } from './lock-handle.ts'

/** How often to check whether a nearly expired lease has been renewed. */
const LEASE_POLL_INTERVAL_MS: Millis = 5

/** The locks of one API client, for the lifetime of its stream. */
export class LockClient {
  private readonly locks: AgentLocks
  /** Called for each lock that the client loses. */
  readonly onLost: (lock: Lock, why: LockError) => void
  /**
   * Keyed by name and token. Bounded: one for a dedicated stream, `MAX_LOCKS_PER_SESSION` for a
   * session.
   */
  private readonly held = new Map<string, Lock>()
  /** One abort controller per pending acquisition. Bounded like the held locks. */
  private readonly pendingAcquisitions = new Set<AbortController>()

  constructor(locks: AgentLocks, onLost: LockClient['onLost']) {
    this.locks = locks
    this.onLost = onLost
  }

  /** The number of locks that the client holds or waits for. */
  get size(): number {
    return this.held.size + this.pendingAcquisitions.size
  }

  get holdsLocks(): boolean {
    return this.held.size > 0
  }

  /**
   * Whether a heartbeat is safe to send. It lets the client rely on its locks for another second,
   * whatever happens to this agent.
   */
  get mayHeartbeat(): boolean {
    return this.held.size === 0 || this.hasLeaseMargin
  }

  /** @param isDirect whether the client is sure to notice at once if its stream ends */
  readHeartbeatTimes(isDirect: boolean): HeartbeatTimes {
    // Read first, so that a pause between the two clocks shortens the lease.
    const now = readHostClock()
    if (!isDirect || this.held.size === 0) return { now }
    return { now, until: now + Math.floor(this.locks.host.heldUntil() - monotonic()) }
  }

  private get hasLeaseMargin(): boolean {
    return this.locks.host.heldUntil() >= monotonic() + CLIENT_HEARTBEAT_TIMEOUT_MS
  }

  /**
   * @param cancellation aborted if the client no longer waits for the result
   * @throws {LockError}
   */
  async acquire(
    name: string,
    options: LockOptions,
    // oxlint-disable-next-line murmur/scoped -- hot path: once per request
    cancellation = new AbortController(),
  ): Promise<Lock> {
    this.pendingAcquisitions.add(cancellation)
    this.locks.hasClients = true
    try {
      for (let { wait } = options; ;) {
        const startedAt = monotonic()
        const lock = await this.locks.lock(name, { ...options, wait, signal: cancellation.signal })
        // The client relies on a grant for as long as on a heartbeat, so wait for a renewal that
        // leaves enough lease. Over a slow link there may be none.
        await this.locks.host.scope.until(() => this.hasLeaseMargin || lock.signal.aborted, {
          intervalMs: LEASE_POLL_INTERVAL_MS,
          timeoutMs: CLIENT_HEARTBEAT_TIMEOUT_MS,
        })
        if (this.hasLeaseMargin && !lock.signal.aborted && !cancellation.signal.aborted) {
          this.trackLock(lock)
          return lock
        }
        // Releasing is safe, because the client was never notified of the grant.
        const why: unknown = lock.signal.reason
        await lock.release()
        cancellation.signal.throwIfAborted()
        if (why instanceof LockError && why.code !== 'lock.lost') throw why
        if (wait !== undefined) wait -= monotonic() - startedAt
        if (wait !== undefined && wait <= 0)
          throw new LockError(
            'lock.majority',
            `Timed out acquiring the lock ${name}: the lock voters respond too slowly.`,
          )
      }
    } finally {
      this.pendingAcquisitions.delete(cancellation)
    }
  }

  find(name: string, token: number): Lock | undefined {
    return this.held.get(toLockKey({ name, token }))
  }

  async release(lock: Lock): Promise<void> {
    this.held.delete(toLockKey(lock))
    await lock.release()
  }

  /** Cancels pending acquisitions and releases all locks after the stream has ended. */
  disconnect(): void {
    for (const cancellation of this.pendingAcquisitions) cancellation.abort(createDisconnectError())
    const releaseAll = (held: readonly Lock[]): void =>
      held.forEach((lock) => void this.release(lock))
    // A client that was asked to stop confirms this by disconnecting, so those locks need no grace
    // period.
    releaseAll([...this.held.values()].filter(({ signal }) => signal.aborted))
    if (this.held.size > 0)
      this.locks.host.scope.after(CLIENT_STOP_MS, () => releaseAll([...this.held.values()]))
  }

  private trackLock(lock: Lock): void {
    this.held.set(toLockKey(lock), lock)
    lock.signal.addEventListener('abort', () => {
      const why: unknown = lock.signal.reason
      // Ignore a release by the client itself.
      if (!this.held.has(toLockKey(lock)) || !(why instanceof LockError)) return
      // A lock that a stopping agent releases stays with the client until the client confirms that
      // it has stopped.
      if (why.code === 'lock.lost') this.held.delete(toLockKey(lock))
      this.onLost(lock, why)
    })
  }
}

export function createDisconnectError(): LockError {
  return new LockError('lock.closed', 'The client disconnected.')
}

function toLockKey({ name, token }: Pick<Lock, 'name' | 'token'>): string {
  return `${token} ${name}`
}
