/** Runs one invocation of the CLI, from arguments to exit code. */
import { runToExitCode } from './command-outcome.ts'
import { withCommandStyle } from './client/command-style.ts'
import { MurmurProgram } from './foreign-commands.ts'
import { wantsJsonError } from './json-errors.ts'
import { hasSubcommand } from './missing-group.ts'
import { buildProgram } from './program.ts'
import { createProcessContext } from './command-context.ts'

/**
 * @param args the command-line arguments after the executable name
 * @returns the exit code
 */
export function runCli(
  args: readonly string[],
  baseContext = createProcessContext(),
): Promise<number> {
  const root = new MurmurProgram('murmur')
  const context = withCommandStyle(baseContext, root, args)
  const run = async (): Promise<void> => {
    const program = buildProgram(context, root)
    const completing = args[0] === 'complete' || args[0] === 'completion'
    // An unknown word may be the name of a simulation, typed without `simulate`.
    const [word] = args[0] === 'help' ? args.slice(1) : args
    const isUnknown = word !== undefined && !word.startsWith('-') && !hasSubcommand(program, word)
    if (completing || isUnknown || args.slice(0, 2).includes('simulate')) {
      const { addSimulations } = await import('../../simulations/command/commands.ts')
      addSimulations(program, context)
    }
    if (completing) {
      const { addCompletion } = await import('./completion.ts')
      await addCompletion(program, context, args.slice(args.indexOf('--') + 1))
    }
    await program.parseAsync(args, { from: 'user' })
  }
  return runToExitCode(run, context, () => wantsJsonError(root, args))
}
