/**
 * Names, flags and help of the commands that query one agent. Most are implemented in `queries.ts`.
 */
import { Option, type Command } from 'commander'
import { addNodetoolCommand } from './nodetool-command.ts'
import type { EventOptions } from './queries.ts'
import {
  KEYSPACE_HELP,
  OWNERSHIP_HELP,
  replicationOption,
  addRingCommands,
} from './ring-commands.ts'
import { stateOption, tagOption } from './selection.ts'
import type { HealthOptions } from './health.ts'
import type { StopOptions } from './stopping.ts'
import type { CommandContext } from '../command-context.ts'
import type { ExplainSubject } from '../feature-commands.ts'
import { secondsParser } from '../numbers.ts'
import { defineQueryCommand, rejectEmptyApi, type QueryOptions } from '../query-options.ts'

const loadQueries = () => import('./queries.ts')

export function addQueryCommands(
  program: Command,
  context: CommandContext,
  explainSubjects: readonly ExplainSubject[],
): void {
  defineStatusCommand(program, context)
  defineTagCommands(program, context)
  addRingCommands(program, context)
  defineExplainCommand(program, context, explainSubjects)
  defineInfoCommands(program, context)
  defineHealthCommand(program, context)
  defineEventsCommand(program, context)
  defineStopCommands(program, context)
  addNodetoolCommand(program, context)
}

function defineStatusCommand(program: Command, context: CommandContext): void {
  defineQueryCommand(program, 'status', 'list the nodes with their state, load and ownership')
    .argument('[keyspace]', KEYSPACE_HELP)
    .addOption(replicationOption())
    .option('-r, --resolve-ip', 'list nodes by name instead of address')
    .option('--versions', 'show the version of each node')
    .addOption(tagOption())
    .addOption(stateOption())
    .option('-w, --watch', 'update the table continuously, until Ctrl-C')
    .addHelpText('after', STATUS_NOTES)
    .action(async (keyspace: string | undefined, _: unknown, invoked: Command) =>
      (await loadQueries()).printStatus(keyspace, invoked, context),
    )
}

const STATUS_NOTES = `
The layout extends nodetool status. The first letter is U (up), D (down) or ? (suspected). The
last line summarizes the whole cluster, whatever --tag and --state select. "Settled" means that
all nodes agree and no change is pending. If there is a problem, run murmur doctor.

${OWNERSHIP_HELP}

With --versions, ? marks a node that reports no version. --tag and --state can be repeated.

Examples:
  murmur status
  murmur status orders --replication dc1=3
  murmur status -r --watch
  murmur status --versions
  murmur status --tag role=db --state down
  murmur status --api 10.0.0.2:7980
  murmur status --json | jq -r '.nodes[] | select(.liveness != "up") | .name'
`

/** Adds `tag set`, `tag list` and `tag delete`. */
function defineTagCommands(program: Command, context: CommandContext): void {
  const tag = program
    .command('tag')
    .description('manage node tags, such as role=db')
    .addHelpText('after', TAG_NOTES)
  defineQueryCommand(tag, 'set', 'set tags on the agent')
    .argument('<key=value...>', 'the tags to set, such as role=db')
    .action(async (pairs: string[], options: QueryOptions) => {
      const { setTags } = await import('./tags.ts')
      await setTags(pairs, options, context)
    })
  defineQueryCommand(tag, 'list', 'list the tags of all nodes').action(
    async (options: QueryOptions) => {
      const { listTags } = await import('./tags.ts')
      await listTags(options, context)
    },
  )
  rejectEmptyApi(defineQueryCommand(tag, 'delete', 'delete tags from the agent'))
    .argument('<key...>', 'the keys to delete, such as role')
    .action(async (keys: string[], options: QueryOptions) => {
      const { deleteTags } = await import('./tags.ts')
      await deleteTags(keys, options, context)
    })
}

const TAG_NOTES = `
Gossip spreads tags to all agents. Tags are not stored on disk: set them again after a restart.

Examples:
  murmur tag set role=db --api n3
  murmur tag list
  murmur status --tag role=db
  murmur tag delete role --api n3
`

function defineExplainCommand(
  program: Command,
  context: CommandContext,
  subjects: readonly ExplainSubject[],
): void {
  defineQueryCommand(
    program,
    'explain',
    'explain the state of a node, a lock or a Patroni database',
  )
    .argument('<node>', 'a node name, host ID or address, or the word lock or database')
    .argument('[name]', 'the name of the lock or database')
    .addHelpText(
      'after',
      `
Examples:
  murmur explain n3
  murmur explain n3 --api n2                 as seen by n2
  murmur explain n3 --json | jq '.evidence[] | select(.phi != null)'
  murmur explain lock nightly-report         holder, waiters and the state at each voter
  murmur explain database shop               the current primary and past failovers
`,
    )
    .action(async (node: string, name: string | undefined, options: QueryOptions) =>
      (await loadQueries()).explain(node, name, subjects, options, context),
    )
}

function defineInfoCommands(program: Command, context: CommandContext): void {
  defineQueryCommand(program, 'info', 'show details of one agent')
    .option('-T, --tokens', 'list all its ring tokens')
    .addHelpText('after', '\nExamples:\n  murmur info\n  murmur info -T --api n2\n')
    .action(async (options: QueryOptions & { tokens?: true }) =>
      (await loadQueries()).printInfo(options, context),
    )
  defineQueryCommand(program, 'gossipinfo', 'show the gossip state of every node')
    .argument('[node]', 'only this node: a name, host ID or address')
    .addHelpText(
      'after',
      "\nExamples:\n  murmur gossipinfo\n  murmur gossipinfo n3\n  murmur gossipinfo --json | jq '.members[].facts'\n",
    )
    .action(async (node: string | undefined, options: QueryOptions) =>
      (await import('./gossip-info.ts')).printGossipInfo(node, options, context),
    )
  defineQueryCommand(program, 'failuredetector', 'show the suspicion level (phi) of each member')
    .option('-w, --watch', 'update the table continuously, until Ctrl-C')
    .addHelpText('after', PHI_NOTES)
    .action(async (options: QueryOptions & { watch?: true }) =>
      (await import('./failure-detector.ts')).printFailureDetector(options, context),
    )
}

const PHI_NOTES = `
Phi is 0 until a node is suspected. It then grows in proportion to the node's silence, and marks it
down at phiThreshold. A few members monitor each node with heartbeats, and all others probe it
in turn. The monitors are listed in clusters of up to 64 members.

If the output is not a terminal, the command prints the two columns of nodetool failuredetector,
unless you add --watch. Notes on stderr then say why a node is down.

Examples:
  murmur failuredetector
  murmur failuredetector --watch --api n2
`

function defineHealthCommand(program: Command, context: CommandContext): void {
  defineQueryCommand(program, 'health', 'check whether agents are ready (exit status 0 or 1)')
    .option('--all', 'check every agent in the cluster')
    .addOption(waitOption('wait up to this long until the check succeeds'))
    .addHelpText('after', HEALTH_NOTES)
    .action(async (options: HealthOptions) => {
      const { checkHealth } = await import('./health.ts')
      await checkHealth(options, context)
    })
}

const HEALTH_NOTES = `
Prints one line per agent. The exit status is 0 if all are up, ready and have a ring, otherwise 1.
An agent whose API cannot be reached from this host is listed as unknown, which also gives 1. To
check for risks to data, use murmur doctor --exit-code.

Examples:
  murmur health --all
  systemctl restart murmur && murmur health --wait 600
  murmur health --all --json | jq -r '.[] | select(.healthy | not) | .name'
`

function defineEventsCommand(program: Command, context: CommandContext): void {
  defineQueryCommand(program, 'events', 'stream the events of an agent, one per line')
    .option('--all', 'include debug events; --json always includes them')
    .option('--since <ID>', 'start after this event (the id field of --json), or at 0')
    .addHelpText(
      'after',
      `
If the connection breaks, the command reconnects and resumes with the next event. Ctrl-C stops it.
For a range of time, and for all agents, use murmur history.

Examples:
  murmur events
  murmur events --json | jq -c 'select(.event == "member.down")'
`,
    )
    .action(async (options: EventOptions) => (await loadQueries()).streamEvents(options, context))
}

function defineStopCommands(program: Command, context: CommandContext): void {
  rejectEmptyApi(
    defineQueryCommand(
      program,
      'leave',
      'stop an agent and remove it from gossip (it keeps its ranges)',
    ),
  )
    .argument('[node]', NODE_ARGUMENT_HELP)
    .option('--if-safe', IF_SAFE_HELP)
    .addOption(waitOption(`with --if-safe: ${STOP_WAIT_HELP}`))
    .addHelpText('after', LEAVE_NOTES)
    .action(async (node: string | undefined, options: StopOptions) => {
      const { stopNode } = await import('./stopping.ts')
      await stopNode('leave', node, options, context)
    })
  rejectEmptyApi(defineQueryCommand(program, 'drain', 'stop an agent gracefully for a restart'))
    .argument('[node]', NODE_ARGUMENT_HELP)
    .option('--if-safe', IF_SAFE_HELP)
    .addOption(
      new Option(
        '--check',
        'only check whether it is safe to stop (exit status 0 if so)',
      ).conflicts('ifSafe'),
    )
    .addOption(waitOption(`with --check or --if-safe: ${STOP_WAIT_HELP}`))
    .addHelpText('after', DRAIN_NOTES)
    .action(async (node: string | undefined, options: StopOptions & { check?: true }) => {
      const { printStopSafety, stopNode } = await import('./stopping.ts')
      if (options.check === true) await printStopSafety(node, options, context)
      else await stopNode('drain', node, options, context)
    })
}

function waitOption(description: string): Option {
  return new Option('--wait <SECONDS>', description).argParser(secondsParser())
}

const STOP_WAIT_HELP = 'wait up to this long until it is safe to stop'

const IF_SAFE_HELP = 'stop only if it is safe, otherwise exit with status 1'

const NODE_ARGUMENT_HELP = 'a node name, host ID or address (default: the agent at --api)'

const OWNERSHIP_NOTE = `
This stops the agent. Neither leave nor drain changes ownership. To take a node out of the ring
and stream its data to the others, use murmur decommission.
`

const LEAVE_NOTES = `${OWNERSHIP_NOTE}
The others forget a node that is not in the ring. A ring member is shown as down until it restarts.

Examples:
  murmur leave n5
  murmur leave --api 10.0.0.5:7980
`

const DRAIN_NOTES = `${OWNERSHIP_NOTE}
A node is safe to stop if the others confirm that, without it, every range has a quorum in each
datacenter, the ring and the locks have a quorum, and every service with several instances has a
healthy one. No range movement may be held up by it. --if-safe excludes other safe stops, whereas
--check reserves nothing. Without either, the node stops regardless, and the command reports what
is unavailable until it returns.

Examples:
  murmur drain n5
  murmur drain --if-safe --wait 600 && systemctl restart murmur
`
