/** Runs one invocation of the CLI, from arguments to exit code. */
import { exitCodeOf } from './ending.js'
import { withCommandStyle } from './client/typed-here.js'
import { buildProgram } from './program.js'
import { ownContext } from './command-context.js'

/**
 * @param args the command-line arguments after the executable name
 * @returns the exit code
 */
export function run(args: readonly string[], given = ownContext()): Promise<number> {
  const context = withCommandStyle(given, args)
  return exitCodeOf(async () => {
    const program = buildProgram(context)
    const completing = args[0] === 'complete' || args[0] === 'completion'
    if (completing || args.slice(0, 2).includes('simulate')) {
      const { addSimulations } = await import('../../simulations/laboratory/commands.js')
      addSimulations(program, context)
    }
    if (completing) {
      const { addCompletion } = await import('./completion.js')
      await addCompletion(program, context, args.slice(args.indexOf('--') + 1))
    }
    await program.parseAsync(args, { from: 'user' })
  }, context)
}
