/**
 * Reports the progress of simulations on stderr: a bar in a terminal, otherwise an occasional line.
 */
import type { CommandContext } from '../../src/cli/command-context.js'
import { createProgress, type Progress } from '../../src/cli/terminal/progress.js'

/** Also the delay before the first line, so that short runs print nothing. */
const LINE_MS = 10_000

/** Runs `work` with a progress display. Its `stopped` argument returns true after Ctrl-C. */
export async function withProgress<T>(
  context: CommandContext,
  work: (progress: Pick<Progress, 'update'>, stopped: () => boolean) => Promise<T>,
): Promise<T> {
  let isStopped = false
  const forget = context.onStop(() => (isStopped = true))
  const progress = context.err.terminal ? await createProgress(context) : inLines(context)
  try {
    return await work(progress, () => isStopped)
  } finally {
    progress.end()
    forget()
  }
}

function inLines(context: CommandContext): Progress {
  const began = context.wall()
  let toldAt = began
  return {
    update: (share = 0, name) => {
      const now = context.wall()
      if (now - toldAt < LINE_MS) return
      toldAt = now
      const seconds = Math.round((now - began) / 1000)
      context.err.write(`${Math.floor(100 * share)} % after ${seconds} s: ${name}\n`)
    },
    end: () => undefined,
  }
}
