/** The workload for uncontended locks. client/locks.go runs the same workload against etcd. */
import type { Agent, Lock } from '../../src/index.ts'

export interface LockCounts {
  /** Sequential warm-up locks, to open connections, fill caches and trigger JIT compilation. */
  readonly before: number
  /** Locks acquired and released sequentially. */
  readonly alone: number
  /** Locks acquired concurrently by one session, then released. */
  readonly together: number
}

/** In milliseconds. Concurrent operations are measured from their common start. */
export interface LockLatencies {
  readonly lock: readonly number[]
  readonly release: readonly number[]
}

export interface LockMeasurement {
  readonly alone: LockLatencies
  readonly together: LockLatencies
  /** Server CPU time per sequential lock and release, in milliseconds. */
  readonly spent: number
}

/** @param getCpuMillis returns the voters' total CPU time so far, in milliseconds */
export async function measureLocks(
  agent: Agent,
  { before, alone, together }: LockCounts,
  getCpuMillis: () => number,
): Promise<LockMeasurement> {
  await lockSequentially(agent, 'before', before)
  await lockConcurrently(agent, 'before', together)
  const spentBefore = getCpuMillis()
  const sequential = await lockSequentially(agent, 'alone', alone)
  const cpuPerLock = (getCpuMillis() - spentBefore) / alone
  return {
    alone: sequential,
    together: await lockConcurrently(agent, 'together', together),
    spent: cpuPerLock,
  }
}

async function lockSequentially(
  agent: Agent,
  prefix: string,
  count: number,
): Promise<LockLatencies> {
  const times = { lock: [] as number[], release: [] as number[] }
  for (const name of createLockNames(prefix, count)) {
    const startedAt = performance.now()
    const lock = await agent.lock(name)
    const acquiredAt = performance.now()
    await lock.release()
    times.lock.push(acquiredAt - startedAt)
    times.release.push(performance.now() - acquiredAt)
  }
  return times
}

async function lockConcurrently(
  agent: Agent,
  prefix: string,
  count: number,
): Promise<LockLatencies> {
  const locks: Lock[] = []
  const lock = await timeConcurrently(createLockNames(prefix, count), async (name) => {
    locks.push(await agent.lock(name))
  })
  return { lock, release: await timeConcurrently(locks, (held) => held.release()) }
}

/**
 * Runs `work` on all items concurrently.
 * @returns the milliseconds until each one finished
 */
async function timeConcurrently<T>(
  all: readonly T[],
  work: (item: T) => Promise<void>,
): Promise<number[]> {
  const startedAt = performance.now()
  return Promise.all(
    all.map(async (item) => {
      await work(item)
      return performance.now() - startedAt
    }),
  )
}

function createLockNames(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}/${i}`)
}
