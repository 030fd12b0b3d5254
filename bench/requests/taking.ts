/** The workload for uncontended locks. client/locks.go runs the same workload against etcd. */
import type { Agent, Lock } from '../../src/index.js'

export interface Counts {
  /** Sequential warm-up locks, to open connections, fill caches and trigger JIT compilation. */
  readonly before: number
  /** Locks acquired and released sequentially. */
  readonly alone: number
  /** Locks acquired concurrently by one session, then released. */
  readonly together: number
}

/** Warm-up count for clusters that then sit idle: enough for V8 to optimize the hot code. */
export const BEFORE_REST = 5000

/** In milliseconds. Concurrent operations are measured from their common start. */
export interface Times {
  readonly lock: readonly number[]
  readonly release: readonly number[]
}

export interface Taken {
  readonly alone: Times
  readonly together: Times
  /** Server CPU time per sequential lock and release, in milliseconds. */
  readonly spent: number
}

/**
 * @param spent returns the voters' total CPU time so far, in milliseconds
 * @param rest called and awaited between the warm-up and the measurement
 */
export async function take(
  agent: Agent,
  { before, alone, together }: Counts,
  spent: () => number,
  rest?: () => Promise<unknown>,
): Promise<Taken> {
  await inTurn(agent, 'before', before)
  await sideBySide(agent, 'before', together)
  await rest?.()
  const spentBefore = spent()
  const one = await inTurn(agent, 'alone', alone)
  const each = (spent() - spentBefore) / alone
  return { alone: one, together: await sideBySide(agent, 'together', together), spent: each }
}

async function inTurn(agent: Agent, prefix: string, count: number): Promise<Times> {
  const times = { lock: [] as number[], release: [] as number[] }
  for (const name of names(prefix, count)) {
    const begun = performance.now()
    const lock = await agent.lock(name)
    const held = performance.now()
    await lock.release()
    times.lock.push(held - begun)
    times.release.push(performance.now() - held)
  }
  return times
}

async function sideBySide(agent: Agent, prefix: string, count: number): Promise<Times> {
  const locks: Lock[] = []
  const lock = await atOnce(names(prefix, count), async (name) => {
    locks.push(await agent.lock(name))
  })
  return { lock, release: await atOnce(locks, (each) => each.release()) }
}

/**
 * Runs `work` on all items concurrently.
 * @returns the milliseconds until each one finished
 */
async function atOnce<T>(all: readonly T[], work: (each: T) => Promise<void>): Promise<number[]> {
  const begun = performance.now()
  return Promise.all(
    all.map(async (each) => {
      await work(each)
      return performance.now() - begun
    }),
  )
}

function names(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}/${i}`)
}
