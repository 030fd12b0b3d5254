/**
 * Distributed timers: every process has the same schedule, but each run executes in only one of
 * them. Works with node-cron, @nestjs/schedule or any other scheduler.
 */
import { LockError } from 'murmuration-cluster'

/**
 * A run's lock is held this long, so that a process with a slow clock still finds the run taken.
 */
const MAX_CLOCK_SKEW_MS = 30_000

/**
 * A coordinator for node-cron's `setRunCoordinator` and tasks with `distributed: true`. Tested with
 * 4.6.
 *
 * @param {import('murmuration-cluster').Agent} agent
 */
export function coordinatorOf(agent) {
  /** @type {Map<string, import('murmuration-cluster').Lock>} */
  const runs = new Map()
  return {
    /** @param {string} key identifies one run of one task */
    async shouldRun(key) {
      const lock = await tryLock(agent, `cron/${key}`)
      if (lock !== undefined) runs.set(key, lock)
      return lock !== undefined
    },
    /** @param {string} key */
    onComplete(key) {
      const lock = runs.get(key)
      runs.delete(key)
      setTimeout(() => void lock?.release(), MAX_CLOCK_SKEW_MS).unref()
    },
  }
}

/**
 * Guards a `@Cron` method of @nestjs/schedule (tested with 12.0):
 * `return once(this.agent, 'report', () => ...)`.
 *
 * @param {Pick<import('murmuration-cluster').Agent, 'lock'>} agent
 * @param {string} name
 * @param {() => unknown} run
 * @param {number} minHoldMs minimum time to hold the lock; must be shorter than the interval between
 *   runs
 */
export async function once(agent, name, run, minHoldMs = MAX_CLOCK_SKEW_MS) {
  const lock = await tryLock(agent, `once/${name}`)
  if (lock === undefined) return
  // Count from the start of the run: after a long run the next may be due at once, and must find
  // the lock free.
  const holdElapsed = new Promise((resolve) => setTimeout(resolve, minHoldMs).unref())
  try {
    await run()
  } finally {
    void holdElapsed.then(() => lock.release())
  }
}

/**
 * @param {Pick<import('murmuration-cluster').Agent, 'lock'>} agent
 * @param {string} name
 * @returns {Promise<import('murmuration-cluster').Lock | undefined>} undefined if another process
 *   holds the lock
 */
async function tryLock(agent, name) {
  try {
    return await agent.lock(name, { wait: 0 })
  } catch (error) {
    if (error instanceof LockError && error.code === 'lock.held') return undefined
    throw error
  }
}
