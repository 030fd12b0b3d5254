/** Runs simulations on all cores, and delivers their results in run order. */
import { availableParallelism } from 'node:os'
import type { CommandContext } from '../../../src/cli/command-context.js'
import { CommandFailure } from '../../../src/cli/failure.js'
import { withProgress } from '../progress.js'
import { Pool } from '../pool.js'
import type { SweepAnswer, SweepTask } from './task.js'

export interface Runs {
  /** The first run to execute; earlier ones are already done. */
  readonly from: number
  /** The total number of runs, including those already done. */
  readonly runs: number
  /** The number of runs that fit into memory at once. */
  readonly sideBySide: number
  readonly taskOf: (run: number) => SweepTask
  readonly take: (run: number, answer: SweepAnswer) => Promise<void> | void
}

/** Tasks are queued ahead, so that other threads do not idle during one long run. */
const AHEAD = 4

/** In the bundle, this code is in a chunk one directory below the worker's file. */
const WORKER = new URL(
  import.meta.url.endsWith('.ts') ? './worker.ts' : '../sweep-worker.js',
  import.meta.url,
)

/** Executes the remaining runs. Returns early after Ctrl-C, with only some results delivered. */
export async function runInThreads(
  { from, runs, sideBySide, taskOf, take }: Runs,
  context: CommandContext,
): Promise<void> {
  const threads = Math.min(availableParallelism(), runs - from, sideBySide)
  if (threads <= 0) return
  const pool = new Pool<SweepTask, SweepAnswer | string>(WORKER, threads)
  // A run may take minutes, so Ctrl-C must not wait for it.
  let forget = (): void => undefined
  const stop = new Promise<undefined>((done) => {
    forget = context.onStop(() => done(undefined))
  })
  await withProgress(context, async (progress, stopped) => {
    /** Each entry awaits one task's result, in run order; bounded by `AHEAD` per thread. */
    const open: (() => Promise<void>)[] = []
    for (let run = from; run < runs && !stopped(); run++) {
      const asked = pool.ask(taskOf(run))
      // The rejection is handled when the result is awaited below.
      asked.catch(() => undefined)
      open.push(async () => {
        const answer = await Promise.race([asked, stop])
        if (answer === undefined) return
        if (typeof answer === 'string') throw new CommandFailure(answer)
        await take(run, answer)
        progress.update((run + 1) / runs, `${run + 1} of ${runs} runs`)
      })
      if (open.length >= threads * AHEAD) await open.shift()?.()
    }
    for (const finish of open) if (!stopped()) await finish()
  }).finally(async () => {
    await pool.close()
    // Unsubscribe last, or a second signal would kill the process before it prints its outcome.
    forget()
  })
}
