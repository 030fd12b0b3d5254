/**
 * Registers all commands, in the order of the help. Each implementation is imported lazily, so that
 * no command pays for loading the others.
 */
import type { Command } from 'commander'
import { getLocalBuild } from '../agent/system/release.ts'
import { featureCommands } from '../features/commands.ts'
import { addAgentCommand } from './agent-command.ts'
import { createBaseProgram } from './base-program.ts'
import { addChangeCommands, addReportCommands } from './changes/change-commands.ts'
import { COMPLETION_EXAMPLES } from './completion-examples.ts'
import { HELP_GROUPS, type CommandGroups } from './feature-commands.ts'
import { addForeignCommands, MurmurProgram } from './foreign-commands.ts'
import { addHelp } from './help.ts'
import { addQueryCommands } from './queries/query-commands.ts'
import { listRepeatedOptions } from './repeated-options.ts'
import { addSimulateCommand } from './simulate-command.ts'
import type { CommandContext } from './command-context.ts'
import { getCommandPath, rejectMisplacedToken } from './token-guard.ts'
import { addTokenCommand } from './token-command.ts'

const EXPLAIN_SUBJECTS = featureCommands.flatMap(({ explainSubject }) => explainSubject ?? [])

const KERNEL_COMMANDS: CommandGroups = {
  Run: [addAgentCommand],
  'Inspect and operate': [
    (program, context) => addQueryCommands(program, context, EXPLAIN_SUBJECTS),
    addReportCommands,
  ],
  'Change the ring': [addChangeCommands],
  Plan: [addTokenCommand],
  'Simulate and replay': [addSimulateCommand],
  Other: [addOtherCommands],
}

export function buildProgram(context: CommandContext, root = new MurmurProgram('murmur')): Command {
  const program = createBaseProgram(context, root)
  program.description(
    'A leaderless cluster manager: membership, failure detection, a ring and locks.',
  )
  // Later features are closer to the user, so each heading lists their commands first.
  const featureGroups = featureCommands.map(({ groups = {} }) => groups).reverse()
  const contributors = [KERNEL_COMMANDS, ...featureGroups]
  for (const heading of HELP_GROUPS) {
    program.commandsGroup(`${heading}:`)
    for (const addCommands of contributors.flatMap((groups) => groups[heading] ?? []))
      addCommands(program, context)
  }
  program.hook('preAction', rejectMisplacedToken)
  program.hook('preAction', (_, command) => {
    // The agent refuses them.
    if (getCommandPath(command) === 'agent') return
    for (const flag of listRepeatedOptions(program))
      context.err.write(
        `Warning: ${flag} takes one value, but was given several. Only the last one is used.\n`,
      )
  })
  addForeignCommands(program)
  addHelp(program, context)
  return program
}

function addOtherCommands(program: Command, context: CommandContext): void {
  program
    .command('version')
    .description('print the version, the commit and the highest supported feature level')
    .option('--json', 'print JSON: { version, commit, featureLevel, node }')
    .action((options: { json?: true }) => {
      const build = getLocalBuild()
      const json = { ...build, node: process.version }
      context.out.write(`${options.json ? JSON.stringify(json) : build.version}\n`)
      // Scripts read stdout as the bare version number, so the details go to stderr.
      const details = `commit ${build.commit ?? 'unknown'}, feature level ${build.featureLevel}\n`
      if (!options.json) context.err.write(details)
    })
  program
    .command('settings')
    .description('list all agent settings with their defaults and valid values')
    .option('--markdown', 'print Markdown, as in docs/settings.md')
    .option('--json', 'print JSON')
    .action(async (options: { markdown?: true; json?: true }) => {
      const { renderSettings } = await import('./settings-reference.ts')
      context.out.write(renderSettings(options))
    })
  // A stub for the help text. If completion is requested, `completion.ts` replaces it with the
  // working command.
  program
    .command('completion')
    .description('print a shell completion script')
    .argument('<shell>', 'bash, zsh or fish')
    .addHelpText('after', COMPLETION_EXAMPLES)
}
