/**
 * `murmur agent` without the other commands. It is bundled by itself, in one piece with all that an
 * agent needs to start: each further file would cost a millisecond or more.
 */
import { agentCommand } from './agent-command.js'
import { startAgent } from './agent-start.js'
import { bareProgram } from './bare-program.js'
import { exitCodeOf } from './ending.js'
import { ownContext } from './command-context.js'

/** How long what an engine, or the `--program` of an agent that has failed, has left open may keep the process alive. */
const LINGER_MS = 10_000

/** @param args what follows the program's name @returns the exit code */
export function runAgentAlone(args: readonly string[]): Promise<number> {
  const context = ownContext()
  // After a stop that was asked for a program may finish its work: cut short, it would count as done.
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

/** Its supervisor waits for the exit code. A program that listens to the signal itself decides when it ends. */
function endProcess(): void {
  if (process.listenerCount('SIGTERM') === 0) process.exit()
}
