/**
 * Entry point for `murmur agent` without the other commands. It is bundled into a single file with
 * everything an agent needs to start, because each additional file costs a millisecond or more at
 * startup.
 */
import { agentCommand } from './agent-command.js'
import { startAgent } from './agent-start.js'
import { bareProgram } from './bare-program.js'
import { exitCodeOf } from './ending.js'
import { ownContext } from './command-context.js'

/**
 * How long handles left open by a storage engine, or by the `--program` of a failed agent, may keep
 * the process alive.
 */
const LINGER_MS = 10_000

/**
 * @param args the command-line arguments after the executable name
 * @returns the exit code
 */
export function runAgentAlone(args: readonly string[]): Promise<number> {
  const context = ownContext()
  // After a requested stop, the `--program` may finish its work. Work that was cut short would be
  // mistaken for complete.
  let mayGoOn = false
  return exitCodeOf(() => {
    const program = bareProgram(context)
    agentCommand(program, context, async (flags) => {
      mayGoOn = await startAgent(flags, context)
    })
    return program.parseAsync(args, { from: 'user' })
  }, context).finally(() => {
    if (!mayGoOn) setTimeout(endProcess, LINGER_MS).unref()
  })
}

/**
 * Exits, because the supervisor is waiting for an exit code. An application with its own SIGTERM
 * handler decides for itself when to exit.
 */
function endProcess(): void {
  if (process.listenerCount('SIGTERM') === 0) process.exit()
}
