import { Command } from 'commander'
import { getVersion } from '../agent/system/release.ts'
import type { CommandContext } from './command-context.ts'
import { watchRepeatedOptions } from './repeated-options.ts'

/** The root `murmur` command, without subcommands. Subcommands inherit its settings. */
export function createBaseProgram(
  context: CommandContext,
  program = new Command('murmur'),
): Command {
  return watchRepeatedOptions(program)
    .version(getVersion(), '-V, --version', 'print the version')
    .exitOverride()
    .showSuggestionAfterError(true)
    .configureHelp({
      helpWidth: context.out.terminal ? Math.min(context.out.columns, 100) : 100,
    })
    .configureOutput({
      writeOut: (text) => context.out.write(text),
      writeErr: (text) => context.err.write(text),
      outputError: () => undefined,
    })
}
