/**
 * Entry point for `murmur agent` without the other commands. It is bundled into a few files,
 * because each additional one costs a millisecond or more at startup.
 */
import { addAgentCommand } from './agent-command.ts'
import { startAgent } from './agent-start.ts'
import { createBaseProgram } from './base-program.ts'
import { runToExitCode } from './command-outcome.ts'
import { createProcessContext } from './command-context.ts'

/**
 * How long handles left open by a storage engine, or by the `--program` of a failed agent, may keep
 * the process alive.
 */
const FORCED_EXIT_DELAY_MS = 10_000

/**
 * @param args the command-line arguments after the executable name
 * @returns the exit code
 */
export function runAgentCommand(args: readonly string[]): Promise<number> {
  const context = createProcessContext()
  // After a requested stop, the `--program` may finish its work. Work that was cut short would be
  // mistaken for complete.
  let letApplicationFinish = false
  return runToExitCode(() => {
    const program = createBaseProgram(context)
    addAgentCommand(program, context, async (commandLine) => {
      letApplicationFinish = await startAgent(commandLine, context)
    })
    return program.parseAsync(args, { from: 'user' })
  }, context).finally(() => {
    if (!letApplicationFinish) setTimeout(forceExit, FORCED_EXIT_DELAY_MS).unref()
  })
}

/**
 * Exits, because the supervisor is waiting for an exit code. An application with its own SIGTERM
 * handler decides for itself when to exit.
 */
function forceExit(): void {
  if (process.listenerCount('SIGTERM') > 0) return
  // `process.exit` waits for Node's I/O threads, so a hung file would block it for good.
  const hasHungFile = process.getActiveResourcesInfo().some((name) => name.startsWith('FSReq'))
  if (hasHungFile && process.exitCode === 0) process.kill(process.pid, 'SIGTERM')
  process.exit()
}
