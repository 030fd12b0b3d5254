/**
 * Names, flags and help of `murmur local`, which runs a cluster of real agent processes on this
 * machine. The implementations are imported lazily.
 */
import type { Command } from 'commander'
import type { UpOptions } from './up.ts'
import type { LocalCommands } from './commands.ts'
import type { CommandContext } from '../../../cli/command-context.ts'
import type { FeatureCommands } from '../../../cli/feature-commands.ts'
import { LOCAL_DIR } from '../../../cli/client/local-cluster-directory.ts'
import { secondsParser, integerParser } from '../../../cli/numbers.ts'

/** The limit is far above what one machine runs well. It exists to reject typos such as 5000. */
const parseAgentCount = integerParser(1, 200)
const parseBasePort = integerParser(1024, 65535)
const parseRunSeconds = secondsParser(0.1, 86400)

const NOTES = `
Agents are named n1, n2, ... and run as separate processes, with data and logs in DIR/NAME. n1 uses
ports 7946 (gossip) and 7980 (API), n2 uses 7947 and 7981, and so on; --base-port shifts them all.
The agent flags --name, --api and --data-dir are therefore refused.

Examples:
  murmur local up --watch          five agents with a live view; Ctrl-C stops them
  murmur local up -n 3 --detach    three agents in the background
  murmur local kill n3             crash n3, then try: murmur explain n3
  murmur local restart n3
  murmur local pause n3            silence n3, then try: murmur failuredetector
  murmur local resume n3
  murmur local down
`

interface LocalOptions {
  readonly dir: string
}

export const commands: FeatureCommands = { groups: { Run: [addLocalCommand] } }

function addLocalCommand(program: Command, context: CommandContext): void {
  const local = program
    .command('local')
    .description('run a development cluster on this machine')
    .addHelpText('after', NOTES)
  defineUpCommand(local, context, program)
  const load = async ({ dir }: LocalOptions): Promise<LocalCommands> => {
    const { LocalCommands } = await import('./commands.ts')
    return new LocalCommands(dir, context, program)
  }
  addSubcommand(local, 'down', 'stop all agents and keep their data').action(
    async (options: LocalOptions) => (await load(options)).down(),
  )
  addSubcommand(local, 'kill', 'kill agents with SIGKILL to simulate a crash')
    .argument('<name...>', 'n1, n2, ...')
    .action(async (names: string[], options: LocalOptions) => (await load(options)).kill(names))
  addSubcommand(local, 'pause', 'pause agents with SIGSTOP to simulate a silent host')
    .argument('<name...>', 'n1, n2, ...')
    .action(async (names: string[], options: LocalOptions) => (await load(options)).pause(names))
  addSubcommand(local, 'resume', 'let paused agents continue')
    .argument('<name...>', 'n1, n2, ...')
    .action(async (names: string[], options: LocalOptions) => (await load(options)).resume(names))
  addSubcommand(local, 'restart', 'start agents again, stopping them first if necessary')
    .argument('<name...>', 'n1, n2, ...')
    .action(async (names: string[], options: LocalOptions) => (await load(options)).restart(names))
  addSubcommand(local, 'add', 'start another agent and wait until it has joined the ring')
    .argument('[flags...]', 'after --: flags for this agent, such as --rack rack2')
    .usage('[options] [-- AGENT-FLAGS]')
    .addHelpText('after', ADD_EXAMPLES)
    .action(async (flags: string[], options: LocalOptions) => (await load(options)).add(flags))
  addSubcommand(local, 'list', 'list the agents with their state and addresses')
    .option('--json', 'print JSON: [ { name, pid, running, paused, bind, api, dataDir } ]')
    .action(async (options: LocalOptions & { json?: true }) =>
      (await load(options)).list(options.json === true),
    )
}

function defineUpCommand(local: Command, context: CommandContext, program: Command): void {
  addSubcommand(local, 'up', 'run a trial cluster on this machine until Ctrl-C')
    .option('-n, --nodes <N>', 'number of agents (default: as last time, or 5)', parseAgentCount)
    .option('--base-port <P>', 'gossip port of n1 (default: as last time, or 7946)', parseBasePort)
    .option(
      '-d, --detach',
      'return once the cluster has formed, and leave it running; a failure stops it',
    )
    .option('-w, --watch', 'show a live view of the cluster')
    .option(
      '--expect <N>',
      'bootstrap the ring with the first N agents; later ones join it',
      parseAgentCount,
    )
    .option('--bootstrap', 'create a ring, unless there is one or another flag says how to get one')
    .option('--sample', 'like --bootstrap, and give a new cluster sample rows that a join streams')
    .option('--secure', 'give the cluster a key of its own, in DIR/keyring')
    .option('--for <SECONDS>', 'stop after this time and print the final status', parseRunSeconds)
    .argument('[flags...]', 'after --: flags for every agent, such as --profile calm')
    .usage('[options] [-- AGENT-FLAGS]')
    .addHelpText('after', UP_EXAMPLES)
    .action(async (flags: string[], options: LocalOptions & UpOptions) => {
      const { LocalUp } = await import('./up.ts')
      await new LocalUp(options.dir, context, program).run(options, flags)
    })
}

const UP_EXAMPLES = `
--sample starts the agents with --kv --tokens 3 --stream-throughput 1, now and later, so that the ring
is easy to read and streaming is slow enough to watch. Agent flags can set other values. It also
writes 1,000 rows to the keyspace sample.

Of the agent flags of the previous start, only --kv, --storage and --external-data are reused.

Examples:
  murmur local up --sample --watch
  murmur local up -n 3 --base-port 9000 --detach
  murmur local up --expect 5 --detach
  murmur local up --secure --detach
  murmur local up --for 20
  murmur local up -- --profile calm --log-format json
`

const ADD_EXAMPLES = `
The agent joins automatically and inherits the agent flags of murmur local up. If there is a ring,
the command prints each new epoch and the progress of streaming, and then what each node owns and has
sent. Ctrl-C stops waiting and leaves the agent running. The command fails after a minute without
progress. A failure deletes the new agent, unless its join has begun.

Examples:
  murmur local add
  murmur local add -- --rack rack2 --tokens 32
  murmur local add -- --replace n3        replace the dead node n3
`

function addSubcommand(local: Command, name: string, description: string): Command {
  return local
    .command(name)
    .description(description)
    .option('--dir <DIR>', 'directory of the local cluster', LOCAL_DIR)
}
