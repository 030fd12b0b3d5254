/**
 * The two help pages of the root command: a short one for new users, and `murmur help --all`.
 */
import type { Command } from 'commander'
import { command, msg } from '../base/text/message.ts'
import type { CommandContext } from './command-context.ts'
import { usageError } from './failure.ts'
import { formatTable } from './layout/table.ts'
import { checkMissingGroup } from './missing-group.ts'

/** The commands of the short help, by heading. A command whose feature is absent is left out. */
const MAIN_COMMANDS: Readonly<Record<string, readonly string[]>> = {
  Start: ['local up', 'agent', 'cluster join-token'],
  Inspect: ['status', 'ring', 'explain', 'doctor', 'moves'],
  Operate: ['keyspace', 'drain', 'decommission', 'remove', 'snapshot'],
  Experiment: ['simulate'],
}

const MAIN_USES = `Main uses:
  Run an agent on each node (docs/install.md)
      murmur agent --new           on the first host
      murmur agent --join FILE     on every other host
  Inspect the ring (docs/ring.md)
      murmur ring --draw
  Simulate how gossip converges, without agents (docs/simulations.md)
      murmur simulate convergence`

const FURTHER_HELP = `murmur help COMMAND shows flags and examples. murmur help --all lists every
command, such as those for locks, services and the key-value store.`

const CONVENTIONS = `
Commands contact the agent given by --api HOST:PORT or MURMUR_API; by default,
the local cluster in ./.murmur, or else 127.0.0.1:7980.
Exit codes: 0 success, 1 failure, 2 usage error.
`

/** Adds `murmur help`, and makes the short help the root's `--help`. */
export function addHelp(program: Command, context: CommandContext): void {
  program.helpInformation = () => formatShortHelp(program)
  program
    .helpCommand(false)
    .command('help')
    .description('show help for a command')
    .argument('[command...]', 'a command, such as: keyspace create')
    .option('--all', 'list every command')
    .action((words: string[], { all }: { all?: true }) => {
      if (all && words.length > 0) throw usageError('--all cannot be combined with a command.')
      if (all) return context.out.write(formatFullHelp(program))
      const found = findSubcommand(program, words)
      if (found === undefined) {
        const name = words.join(' ')
        throw usageError(
          checkMissingGroup(words, program, 'help') ??
            msg`Unknown command '${name}'. ${command('help --all')} lists them all.`,
        )
      }
      found.outputHelp()
    })
}

function formatShortHelp(program: Command): string {
  const groups = Object.entries(MAIN_COMMANDS).map(([heading, names]) => ({
    heading,
    rows: names.flatMap((name) => {
      const found = findSubcommand(program, name.split(' '))
      return found === undefined ? [] : [[`  ${name}`, found.description()]]
    }),
  }))
  // One table for all groups, so that their descriptions are aligned.
  const lines = formatTable(groups.flatMap(({ rows }) => rows))
  const sections = groups.map(({ heading, rows }) =>
    [`${heading}:`, ...lines.splice(0, rows.length)].join('\n'),
  )
  const usage = 'Usage: murmur COMMAND [flags]'
  return `${[usage, program.description(), ...sections, MAIN_USES, FURTHER_HELP].join('\n\n')}\n`
}

function formatFullHelp(program: Command): string {
  const help = program.createHelp()
  // Without arguments, the names leave space for the descriptions in 80 columns.
  help.subcommandTerm = (subcommand) => subcommand.name()
  return `${help.formatHelp(program, help)}${CONVENTIONS}`
}

/** Returns the command that the words name. Hints for other tools' commands do not count. */
function findSubcommand(parent: Command, [word, ...rest]: readonly string[]): Command | undefined {
  if (word === undefined) return parent
  const found = parent.commands.find((each) => [each.name(), ...each.aliases()].includes(word))
  return found === undefined || found.description() === '' ? undefined : findSubcommand(found, rest)
}
