/** Leader election: acquires a lock repeatedly, and runs a function while holding it. */
import type { Millis } from '../../../base/machine.js'
import { anySignal } from '../../../client/any-signal.js'
import { abortableSleep } from '../../../client/when-aborted.js'
import { LockError } from './lock-error.js'
import type { LockOptions, AgentLocks } from './locks.js'
import type { Lock } from './lock-handle.js'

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
    if (await runTerm(lock, run, signal)) await abortableSleep(CAMPAIGN_PAUSE_MS, signal)
  }
}

/**
 * Runs one term of leadership, then releases the lock.
 * @returns whether `run` returned on its own, rather than because the lock was lost or the caller
 *   aborted
 */
async function runTerm(
  lock: Lock,
  run: LeaderRun,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const termSignal = signal === undefined ? lock.signal : anySignal([lock.signal, signal])
  try {
    await run({ token: lock.token, signal: termSignal })
    return !termSignal.aborted
  } catch (error) {
    // Aborted work may throw, for example the abort reason of its signal.
    if (!termSignal.aborted) throw error
    return false
  } finally {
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
        `${error.message} ${error.next} Until then, no leader can be elected for ${name}.`,
      )
    return 'retry'
  }
}
