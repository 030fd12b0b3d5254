/** Runs simulations on all cores, and gives their results in the order of the runs. */
import { availableParallelism } from 'node:os'
import type { CommandContext } from '../../../src/cli/command-context.js'
import { CommandFailure } from '../../../src/cli/failure.js'
import { withProgress } from '../progress.js'
import { Pool } from '../pool.js'
import type { SweepAnswer, SweepTask } from './task.js'

export interface Runs {
  /** The first run to do; earlier ones are done already. */
  readonly from: number
  /** How many there are, with those that are done. */
  readonly runs: number
  /** How many fit into memory at once. */
  readonly sideBySide: number
  readonly taskOf: (run: number) => SweepTask
  readonly take: (run: number, answer: SweepAnswer) => Promise<void> | void
}

/** Tasks that are open for each thread, so that the others are not idle while one has a long run. */
const AHEAD = 4

/** In the bundle this code is in a chunk, in a folder below the file of the worker. */
const WORKER = new URL(
  import.meta.url.endsWith('.ts') ? './worker.ts' : '../sweep-worker.js',
  import.meta.url,
)

/** Does all runs that are missing. After Ctrl-C it ends early, and `take` was called for fewer. */
export async function runInThreads(
  { from, runs, sideBySide, taskOf, take }: Runs,
  context: CommandContext,
): Promise<void> {
  const threads = Math.min(availableParallelism(), runs - from, sideBySide)
  if (threads <= 0) return
  const pool = new Pool<SweepTask, SweepAnswer | string>(WORKER, threads)
  // A run may take minutes, for which Ctrl-C does not wait.
  let forget = (): void => undefined
  const stop = new Promise<undefined>((done) => {
    forget = context.onStop(() => done(undefined))
  })
  await withProgress(context, async (progress, stopped) => {
    /** Each waits for the answer to an open task, in the order of the runs; bounded: AHEAD for each thread. */
    const open: (() => Promise<void>)[] = []
    for (let run = from; run < runs && !stopped(); run++) {
      const asked = pool.ask(taskOf(run))
      // A failure is handled where the answer is awaited below.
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
    // Not before: a signal that comes twice would end the process before it has told its outcome.
    forget()
  })
}
