/**
 * Registers all commands, in the order of the help. Each implementation is imported lazily, so that
 * no command pays for loading the others.
 */
import type { Command } from 'commander'
import { getLocalBuild } from '../agent/system/release.js'
import { accessCommand } from './access-command.js'
import { agentCommand } from './agent-command.js'
import { bareProgram } from './bare-program.js'
import { changeCommands, reportCommands } from './changes/change-commands.js'
import { COMPLETION_EXAMPLES } from './completion-examples.js'
import { contractCommand } from './contract-command.js'
import { formerNames, Program } from './former-names.js'
import { keyCommand } from './key-command.js'
import { kvCommand } from './kv-command.js'
import { localCommand } from './local-command.js'
import { lockCommands } from './lock-commands.js'
import { planCommands } from './plan/plan.js'
import { queryCommands } from './queries/query-commands.js'
import { replayCommand } from './replay-command.js'
import { simulateCommand } from './simulate-command.js'
import { snapshotCommand } from './snapshot-command.js'
import type { CommandContext } from './command-context.js'
import { tokenCommand } from './token.js'

const EXAMPLES = `
Examples:
  murmur local up                 start five agents on this machine (--watch for a live view)
  murmur status                   list the nodes and their state
  murmur local kill n3            crash a node
  murmur explain n3               show who detected the failure, when and why
  murmur agent --name db1 --bind 10.0.0.1:7946 --seeds 10.0.0.2:7946,10.0.0.3:7946

Commands contact the agent given by --api HOST:PORT or MURMUR_API; by default, the local cluster in
./.murmur, or else 127.0.0.1:7980. Exit codes: 0 success, 1 failure, 2 usage error.
`

export function buildProgram(context: CommandContext): Command {
  const program = bareProgram(context, new Program('murmur'))
  program
    .description(
      'A leaderless cluster manager: membership, failure detection, a token ring and locks.',
    )
    .addHelpText('after', EXAMPLES)
  program.commandsGroup('Run:')
  agentCommand(program, context)
  localCommand(program, context)
  program.commandsGroup('Inspect and operate:')
  queryCommands(program, context)
  reportCommands(program, context)
  program.commandsGroup('Change the ring:')
  changeCommands(program, context)
  program.commandsGroup('Locks:')
  lockCommands(program, context)
  program.commandsGroup('Key-value store:')
  kvCommand(program, context)
  snapshotCommand(program, context)
  contractCommand(program, context)
  program.commandsGroup('Security:')
  keyCommand(program, context)
  accessCommand(program, context)
  program.commandsGroup('Plan:')
  tokenCommand(program, context)
  planCommands(program, context)
  program.commandsGroup('Simulate and replay:')
  simulateCommand(program)
  replayCommand(program, context)
  program.commandsGroup('Other:')
  otherCommands(program, context)
  formerNames(program)
  program.helpCommand('help [command]', 'show help for a command')
  return program
}

function otherCommands(program: Command, context: CommandContext): void {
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
      const { settingsText } = await import('./settings-reference.js')
      context.out.write(settingsText(options))
    })
  // A stub for the help text. If completion is requested, `completion.ts` replaces it with the
  // working command.
  program
    .command('completion')
    .description('print a shell completion script')
    .argument('<shell>', 'bash, zsh or fish')
    .addHelpText('after', COMPLETION_EXAMPLES)
}
