/** Runs simulations on all cores, and delivers their results in run order. */
import { availableParallelism } from 'node:os'
import type { CommandContext } from '../../../src/cli/command-context.js'
import { CommandFailure } from '../../../src/cli/failure.js'
import { withProgress } from '../progress.js'
import { WorkerPool } from '../worker-pool.js'
import type { SweepResult, SweepTask } from './task.js'

export interface ParallelRuns {
  /** The first run to execute; earlier ones are already done. */
  readonly from: number
  /** The total number of runs, including those already done. */
  readonly runs: number
  /** The number of runs that fit into memory at once. */
  readonly sideBySide: number
  readonly createTask: (run: number) => SweepTask
  readonly onResult: (run: number, result: SweepResult) => Promise<void> | void
}

/** Tasks are queued ahead, so that other threads do not idle during one long run. */
const TASKS_PER_THREAD = 4

/** In the bundle, this code is in a chunk one directory below the worker's file. */
const WORKER_URL = new URL(
  import.meta.url.endsWith('.ts') ? './worker.ts' : '../simulation-worker.js',
  import.meta.url,
)

/** Executes the remaining runs. Returns early after Ctrl-C, with only some results delivered. */
export async function runInThreads(
  { from, runs, sideBySide, createTask, onResult }: ParallelRuns,
  context: CommandContext,
): Promise<void> {
  const threads = Math.min(availableParallelism(), runs - from, sideBySide)
  if (threads <= 0) return
  const pool = new WorkerPool<SweepTask, SweepResult | string>(WORKER_URL, threads)
  // A run may take minutes, so Ctrl-C must not wait for it.
  let unsubscribe = (): void => undefined
  const stop = new Promise<undefined>((done) => {
    unsubscribe = context.onStop(() => done(undefined))
  })
  await withProgress(context, async (progress, stopped) => {
    /**
     * Each entry awaits one task's result, in run order; bounded by `TASKS_PER_THREAD` per thread.
     */
    const inFlight: (() => Promise<void>)[] = []
    for (let run = from; run < runs && !stopped(); run++) {
      const pending = pool.run(createTask(run))
      // The rejection is handled when the result is awaited below.
      pending.catch(() => undefined)
      inFlight.push(async () => {
        const result = await Promise.race([pending, stop])
        if (result === undefined) return
        if (typeof result === 'string') throw new CommandFailure(result)
        await onResult(run, result)
        progress.update((run + 1) / runs, `${run + 1} of ${runs} runs`)
      })
      if (inFlight.length >= threads * TASKS_PER_THREAD) await inFlight.shift()?.()
    }
    for (const finish of inFlight) if (!stopped()) await finish()
  }).finally(async () => {
    await pool.close()
    // Unsubscribe last, or a second signal would kill the process before it prints its outcome.
    unsubscribe()
  })
}
