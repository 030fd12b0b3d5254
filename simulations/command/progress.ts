/**
 * Reports the progress of simulations on stderr: a bar in a terminal, otherwise an occasional line.
 */
import { runAbortable, type CommandContext } from '../../src/cli/command-context.ts'
import { createProgress, type Progress } from '../../src/cli/terminal/progress.ts'

/** Also the delay before the first line, so that short runs print nothing. */
const LOG_INTERVAL_MS = 10_000

/** Runs `work` with a progress display, and with a signal that SIGINT and SIGTERM abort. */
export function withProgress<T>(
  context: CommandContext,
  work: (progress: Pick<Progress, 'update'>, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return runAbortable(context, async (signal) => {
    const progress = context.err.terminal
      ? await createProgress(context)
      : createLineProgress(context)
    try {
      return await work(progress, signal)
    } finally {
      progress.end()
    }
  })
}

function createLineProgress(context: CommandContext): Progress {
  const startedAt = context.wallTime()
  let printedAt = startedAt
  return {
    update: (share = 0, name) => {
      const now = context.wallTime()
      if (now - printedAt < LOG_INTERVAL_MS) return
      printedAt = now
      const seconds = Math.round((now - startedAt) / 1000)
      context.err.write(`${Math.floor(100 * share)} % after ${seconds} s: ${name}\n`)
    },
    end: () => undefined,
  }
}
