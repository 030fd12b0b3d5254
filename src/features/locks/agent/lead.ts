/** Leader election: acquires a lock repeatedly, and runs a function while holding it. */
import type { Millis } from '../../../base/machine.ts'
import { onAbort } from '../../../client/when-aborted.ts'
import { WORK_STOP_MS } from '../../../cluster/lock-durations.ts'
import { deferred, sleepUnlessAborted } from '../../../agent/system/deferred.ts'
import { NO_WAIT } from '../../../agent/system/scope.ts'
import { LockError } from './lock-error.ts'
import type { LockOptions, AgentLocks, LockHost } from './locks.ts'
import type { Lock } from './lock-handle.ts'

/** One term of a leader: its fencing token, and the signal that ends it. */
export type Leadership = Pick<Lock, 'token' | 'signal'>

/** The work that only the current leader runs. */
export type LeaderRun = (leadership: Leadership) => Promise<void> | void

/** Options for campaigning in a leader election. */
export type LeadOptions = Omit<LockOptions, 'wait'>

/**
 * Delay before a process campaigns again after its `run` returned. It lets another process lead,
 * and keeps the loop from spinning if `run` returns immediately.
 */
const CAMPAIGN_PAUSE_MS: Millis = 1000
/** How long the agent waits for the application to end its work under a lock. */
export const CALLBACK_TIMEOUT_MS: Millis = 60_000

/** @see Agent.lead */
export async function lead(
  locks: AgentLocks,
  name: string,
  run: LeaderRun,
  options: LeadOptions = {},
): Promise<void> {
  const { signal } = options
  while (signal?.aborted !== true) {
    const lock = await campaign(locks, name, options)
    if (lock === 'stopped') return
    if (lock === 'retry') continue
    if (await runTerm(locks.host, lock, run, signal))
      await sleepUnlessAborted(locks.host.clock, CAMPAIGN_PAUSE_MS, signal)
  }
}

/**
 * Runs one term of leadership, then releases the lock.
 * @returns whether `run` returned on its own, rather than because the lock was lost or the caller
 *   aborted
 */
async function runTerm(
  host: LockHost,
  lock: Lock,
  run: LeaderRun,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const termSignal = signal === undefined ? lock.signal : AbortSignal.any([lock.signal, signal])
  const timers = host.scope.child(NO_WAIT)
  const afterAbort = (aborted: AbortSignal, delayMs: Millis, task: () => void): void => {
    if (aborted.aborted) timers.after(delayMs, task)
    else timers.defer(onAbort(aborted, () => timers.after(delayMs, task)))
  }
  const subject = `The callback of lead() for ${lock.name}`
  const timedOut = deferred<undefined>()
  afterAbort(lock.signal, WORK_STOP_MS, () =>
    host.warn(
      'leader outlived its lock',
      `${subject} is still running, although another process may now lead. Make it return when its signal aborts.`,
    ),
  )
  afterAbort(termSignal, CALLBACK_TIMEOUT_MS, () =>
    host.warn(
      'leader ignores its signal',
      `${subject} has not returned ${CALLBACK_TIMEOUT_MS / 1000} s after its signal aborted.`,
    ),
  )
  // A lock that is still held stays with the callback, or two leaders would run at once.
  afterAbort(lock.signal, CALLBACK_TIMEOUT_MS, () => timedOut.resolve(undefined))
  try {
    await Promise.race([run({ token: lock.token, signal: termSignal }), timedOut.promise])
    return !termSignal.aborted
  } catch (error) {
    // Aborted work may throw, for example the abort reason of its signal.
    if (!termSignal.aborted) throw error
    return false
  } finally {
    void timers.close()
    await lock.release()
  }
}

/**
 * @returns the lock, 'retry' if the request should be retried, or 'stopped' if the caller aborted or
 *   the agent has stopped
 */
async function campaign(
  locks: AgentLocks,
  name: string,
  options: LeadOptions,
): Promise<Lock | 'retry' | 'stopped'> {
  try {
    return await locks.lock(name, options)
  } catch (error) {
    if (options.signal?.aborted === true) return 'stopped'
    if (!(error instanceof LockError)) throw error
    if (error.code === 'lock.closed') return 'stopped'
    if (error.waiting || error.code === 'lock.name') throw error
    // The remaining errors need an operator. `lock` waits several seconds before it throws them, so
    // retrying does not spin. The agent reports a missing ring separately.
    if (error.code !== 'lock.ring')
      locks.host.warn(
        `election: ${error.code}`,
        `${error.message} ${error.next} Until then, no leader can be elected for ${name}.`,
      )
    return 'retry'
  }
}
