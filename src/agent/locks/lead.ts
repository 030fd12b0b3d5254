/** Leading: a lock that is asked for again and again, and the work that only its holder does. */
import type { Millis } from '../../base/machine.js'
import { anySignal } from '../../client/any-signal.js'
import { pause } from '../../client/when-aborted.js'
import { LockError } from './lock-error.js'
import type { Lock, LockOptions, AgentLocks } from './locks.js'

/** One term of a leader: its fencing token, and the signal that ends it. */
export type Leadership = Pick<Lock, 'token' | 'signal'>

/** What only one process of all does at a time. */
export type LeaderRun = (leadership: Leadership) => Promise<void> | void

/** How somebody stands for a leadership. */
export type LeadOptions = Omit<LockOptions, 'wait'>

/**
 * A process whose `run` returned waits so long before it stands again: another one may lead meanwhile,
 * and a `run` that returns at once does not make this loop spin.
 */
const PAUSE: Millis = 1000

/** @see Agent.lead */
export async function lead(
  locks: AgentLocks,
  name: string,
  run: LeaderRun,
  options: LeadOptions = {},
): Promise<void> {
  const { signal } = options
  while (signal?.aborted !== true) {
    const lock = await elected(locks, name, options)
    if (lock === 'over') return
    if (lock === 'again') continue
    if (await doWork(lock, run, signal)) await pause(PAUSE, signal)
  }
}

/** @returns whether `run` returned by itself, and not because the lock was lost or the caller gave up */
async function doWork(
  lock: Lock,
  run: LeaderRun,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const ends = signal === undefined ? lock.signal : anySignal([lock.signal, signal])
  try {
    await run({ token: lock.token, signal: ends })
    return !ends.aborted
  } catch (error) {
    // Work that was told to end may do so with an error, such as that of its signal.
    if (!ends.aborted) throw error
    return false
  } finally {
    await lock.release()
  }
}

/** @returns the lock; 'again': ask for it again; 'over': the caller or the agent has ended */
async function elected(
  locks: AgentLocks,
  name: string,
  options: LeadOptions,
): Promise<Lock | 'again' | 'over'> {
  try {
    return await locks.lock(name, options)
  } catch (error) {
    if (options.signal?.aborted === true) return 'over'
    if (!(error instanceof LockError)) throw error
    if (error.code === 'lock.closed') return 'over'
    if (error.waiting || error.code === 'lock.name') throw error
    // Only an operator can change what is left. `lock` has waited for some seconds before it said so, so this loop does
    // not spin. `Ringless` tells of a missing ring.
    if (error.code !== 'lock.ring')
      locks.host.warn(
        `${error.message} ${error.next} Until then, no leader can be elected for ${name}.`,
      )
    return 'again'
  }
}
