/**
 * The commands that change the ring, and those that say how changes get on: their names, flags and
 * examples. Their work is in `changes.ts`.
 */
import { InvalidArgumentError, Option, type Command } from 'commander'
import { actionOf, apiOption, jsonOption, type Work } from '../asking.js'
import type { CommandContext } from '../command-context.js'
import { addDeprecatedCommands, addRenamedOption } from '../deprecated-names.js'
import type { SettingOptions } from './agent-settings.js'
import type * as Changes from './changes.js'
import type { CodeOptions } from './join-code.js'
import type { RecoverOptions } from './recover.js'

function command<Options extends object>(
  parent: Command,
  name: string,
  description: string,
  work: Work<typeof Changes, Options>,
): Command {
  return parent
    .command(name)
    .description(description)
    .addOption(apiOption())
    .addOption(jsonOption())
    .action(actionOf(() => import('./changes.js'), work))
}

const WATCH_NOTES = `
Every record is printed once, in order, also after a broken connection. An agent keeps a limited
number of past records; for an older epoch the error names the oldest one that it has. Ctrl-C ends
the command.

Examples:
  murmur watch --from 1
  murmur watch --json | jq -c '{ epoch, why }'
`

/** A command that changes the ring: it can be tried without effect, and can wait for the end. */
function change<Options extends object>(
  ...given: Parameters<typeof command<Changes.ChangeOptions & Options>>
): Command {
  return command<Changes.ChangeOptions & Options>(...given)
    .option('--dry-run', 'print what would happen, and change nothing')
    .addOption(
      new Option('--wait', 'return when the ring has settled, and say what it waits for').conflicts(
        'dryRun',
      ),
    )
}

/** Adds the commands that change the ring, its keyspaces and its settings. */
export function changeCommands(program: Command, context: CommandContext): void {
  const cluster = program.command('cluster').description('the ring as a whole')
  command<Pick<Changes.ChangeOptions, 'wait'>>(
    cluster,
    'bootstrap',
    'found the ring with those who are here now',
    (changes, options) => changes.found(options, context),
  )
    .option('--wait', 'return when the ring is there, which takes a few seconds')
    .addHelpText('after', FOUND_NOTES)
  cluster
    .command('join-token')
    .description('show the line with which further hosts join')
    .addOption(new Option('--api <HOST:PORT>', 'an agent of this host; a URL or a name such as n2'))
    .option('-q, --quiet', 'the code alone')
    .option('--json', 'as JSON: { code, cluster, seeds }')
    .addOption(
      new Option('--exchange', 'give the cluster a new key, which ends the code').conflicts(
        'first',
      ),
    )
    .option('--first <HOST:PORT,...>', 'make a code for a cluster that these hosts are to begin')
    .option('--cluster <NAME>', 'the name of that cluster')
    .addHelpText('after', CODE_NOTES)
    .action(async (options: CodeOptions) => {
      const { showCode } = await import('./join-code.js')
      await showCode(options, context)
    })
  cluster
    .command('recover')
    .description('offline, after a majority is lost for good: continue with the survivors')
    .requiredOption('--data-dir <DIR>', 'of a survivor whose agent is stopped')
    .option('--survivors <NODES>', 'names or host ids, with commas: all others are given up')
    .option('--out <FILE>', 'where to put the record that the other survivors need')
    .option('--use <FILE>', 'on each other survivor: the record that was made on the first')
    .option('--yes', 'do it; without --yes, --survivors only says what would be given up')
    .addHelpText('after', RECOVER_NOTES)
    .action(async (options: RecoverOptions) => {
      const { recover } = await import('./recover.js')
      await recover(options, context)
    })
  addDeprecatedCommands(cluster, { bootstrap: 'found', 'join-token': 'code' })
  command(
    program,
    'join',
    'let the asked agent contact others; without a ring it then joins theirs',
    (changes, options, seeds) => changes.join(seeds, options, context),
  )
    .argument('<seeds...>', 'HOST:PORT of agents to meet')
    .addHelpText('after', '\nExamples:\n  murmur join 10.0.0.2:7946 --api 10.0.0.9:7980\n')
  memberCommands(program, context)
  movementCommands(program, context)
  keyspaceCommands(program, context)
  configCommands(program, context)
}

/** Adds the commands that say what is under way, agreed on and wrong. */
export function reportCommands(program: Command, context: CommandContext): void {
  command(program, 'moves', 'movements and intents under way', (changes, options) =>
    changes.moves(options, context),
  )
  command(
    program,
    'describecluster',
    'the agreed state of the ring, and which nodes hold it',
    (changes, options) => changes.describe(options, context),
  )
  command<{ from?: string }>(
    program,
    'watch',
    'every record of the ring, in order, as they are agreed on',
    (changes, options) => changes.watch(options, context),
  )
    .option('--from <EPOCH>', 'begin with this one; the present one when absent')
    .addHelpText('after', WATCH_NOTES)
  command<{ exitCode?: true }>(
    program,
    'doctor',
    'what blocks or endangers the ring',
    (changes, options) => changes.doctor(options, context),
  )
    .option('--exit-code', 'end with 1 when something is grave')
    .addHelpText('after', DOCTOR_NOTES)
}

const DOCTOR_NOTES = `
A grave finding is marked !!: it stops the ring or loses data, now or with the next failure. Every
finding has a stable code; the runbook says what the code means and what to do.

Examples:
  murmur doctor
  murmur doctor --exit-code > /dev/null || echo 'see to the cluster'
  murmur doctor --json | jq -r '.findings[].code'
`

/** The ways in which a node leaves the ring. */
function memberCommands(program: Command, context: CommandContext): void {
  change<{ force?: true }>(
    program,
    'decommission',
    'give the ranges of a live node to others; it then ends',
    (changes, options, [node]) =>
      changes.changeRing({ kind: 'leave', node, force: options.force === true }, options, context),
  )
    .argument('[node]', 'name or host id; the asked agent itself when absent')
    .option('--force', 'even if copies or racks become too few')
  change<{ acceptDataLoss?: true }>(
    program,
    'remove',
    'remove dead nodes; the others copy their rows',
    (changes, options, nodes) =>
      changes.changeRing(
        { kind: 'remove', nodes: [...nodes], acceptDataLoss: options.acceptDataLoss === true },
        options,
        context,
      ),
  )
    .argument('<nodes...>', 'names or host ids of dead nodes')
    .option('--accept-data-loss', 'even if a range has no majority left')
    .addHelpText('after', REMOVE_NOTES)
  change<{ by: string; acceptDataLoss?: true }>(
    program,
    'replace',
    'replace a dead node by a new one that is up',
    (changes, options, [node = '']) =>
      changes.changeRing(
        {
          kind: 'replace',
          node,
          by: options.by,
          acceptDataLoss: options.acceptDataLoss === true,
        },
        options,
        context,
      ),
  )
    .argument('<node>', 'name or host id of the dead node')
    .requiredOption('--by <NODE>', 'name or host id of a node that is up and no member yet')
    .option('--accept-data-loss', 'even if a range has no majority left')
    .addHelpText('after', REPLACE_NOTES)
  command(
    program,
    'forget',
    'forget a dead node that is in no ring',
    (changes, options, [node = '']) => changes.forget(node, options, context),
  )
    .argument('<node>', 'name, host id or address')
    .addHelpText('after', FORGET_NOTES)
  command(
    program,
    'cleanup',
    'say whether old copies are still to be deleted, which happens by itself',
    (changes, options) => changes.cleanup(options, context),
  ).addHelpText('after', CLEANUP_NOTES)
}

function movementCommands(program: Command, context: CommandContext): void {
  const rebalance = change<{ bar?: number }>(
    program,
    'rebalance',
    'balance the ring by moving tokens',
    (changes, { bar = 1.05, ...options }) =>
      changes.changeRing({ kind: 'rebalance', bar }, options, context),
  )
  addRenamedOption(
    rebalance,
    new Option(
      '--max-imbalance <RATIO>',
      "highest ratio of a node's ownership to its rack's mean (default 1.05)",
    ).argParser(barOf),
  )
  change(
    program,
    'cancel',
    'undo a movement, stage by stage, or withdraw a requested change',
    (changes, options, [id = '']) => changes.changeRing({ kind: 'cancel', id }, options, context),
  ).argument('<id>', 'of the movement or intent, as murmur moves prints it')
}

function barOf(text: string): number {
  const bar = Number(text)
  if (bar >= 1.001 && bar <= 10) return bar
  throw new InvalidArgumentError('Give a number from 1.001 to 10, such as 1.05.')
}

function keyspaceCommands(program: Command, context: CommandContext): void {
  const keyspace = program.command('keyspace').description('keyspaces and their copies')
  change<{ replication: string }>(
    keyspace,
    'create',
    'create a keyspace',
    (changes, options, [keyspace = '']) => {
      const replication = changes.replicationOf(options.replication)
      return changes.changeRing({ kind: 'create', keyspace, replication }, options, context)
    },
  )
    .argument('<name>', 'letters, digits and _, at most 48')
    .requiredOption('--replication <COPIES>', 'dc1=3,dc2=2, or simple:3')
  change<{ replication: string }>(
    keyspace,
    'alter',
    'change the number of copies; new replicas copy the rows first',
    (changes, options, [keyspace = '']) => {
      const replication = changes.replicationOf(options.replication)
      return changes.changeRing({ kind: 'alter', keyspace, replication }, options, context)
    },
  )
    .argument('<name>', 'of the keyspace')
    .requiredOption('--replication <COPIES>', 'dc1=3,dc2=2, or simple:3')
  change(keyspace, 'drop', 'drop a keyspace', (changes, options, [name = '']) =>
    changes.changeRing({ kind: 'drop', keyspace: name }, options, context),
  ).argument('<name>', 'of the keyspace')
  command(keyspace, 'list', 'list the keyspaces', (changes, options) =>
    changes.keyspaces(options, context),
  )
}

/** Settings of the cluster, and with --node those of one agent that can change while it runs. */
function configCommands(program: Command, context: CommandContext): void {
  const config = program
    .command('config')
    .description('settings of the cluster, and of agents that run')
  command<SettingOptions>(
    config,
    'get',
    'one setting, or all',
    async (changes, options, [name]) => {
      const { checkOfCluster, getOfAgent } = await import('./agent-settings.js')
      if (options.node === undefined) {
        checkOfCluster(name ?? '')
        return changes.config(name, options, context)
      }
      return getOfAgent(name, options, context)
    },
  )
    .argument('[name]', 'of the setting; all when absent')
    .addOption(nodeOption())
  change<SettingOptions>(
    config,
    'set',
    'change a setting, for all nodes or for one',
    (changes, options, [name = '', value = '']) =>
      configure(changes, name, value, options, context),
  )
    .argument('<name>', 'of the setting')
    .argument('<value>', "within its bounds; of an app. setting any text, '' unsets it")
    .addOption(nodeOption())
    .addHelpText('after', CONFIG_NOTES)
  change<SettingOptions>(
    config,
    'reset',
    'go back to the default',
    (changes, options, [name = '']) => configure(changes, name, undefined, options, context),
  )
    .argument('<name>', 'of the setting')
    .addOption(nodeOption())
  change(config, 'upgrade', 'turn on the features that all members support', (changes, options) =>
    changes.changeRing({ kind: 'upgrade' }, options, context),
  ).addHelpText('after', UPGRADE_NOTES)
}

function nodeOption(): Option {
  return new Option(
    '--node <NODE>',
    'of the agent of this node, until it ends: logLevel or copyRate',
  ).conflicts(['dryRun', 'wait'])
}

/** Sets a setting of the cluster or of one agent. @param value undefined: takes the default again */
async function configure(
  changes: typeof Changes,
  name: string,
  value: string | undefined,
  options: Changes.ChangeOptions & SettingOptions,
  context: CommandContext,
): Promise<void> {
  const { checkOfCluster, setOfAgent } = await import('./agent-settings.js')
  if (options.node !== undefined) return setOfAgent(name, value, options, context)
  checkOfCluster(name)
  return changes.changeRing({ kind: 'configure', name, value: value ?? '' }, options, context)
}

const CONFIG_NOTES = `
These settings are part of the ring's record, so all nodes use a new value from the same epoch on.
docs/settings.md lists them. Settings of one agent are flags of murmur agent instead; with --node
you can change two of them while the agent runs: logLevel and copyRate (MiB a second). Names that
begin with app. are for your programs: the version of a schema, a switch.

Examples:
  murmur config get
  murmur config set autoReplace true
  murmur config set autoReplaceAfter 1800 --dry-run
  murmur config set app.schema 7
  murmur config set logLevel debug --node n3
  murmur config set copyRate 200 --node n3
  murmur config reset copyRate --node n3
`

const UPGRADE_NOTES = `
A new release may support changes of the ring that an older one does not. They are used only after
this command has raised the feature level. First upgrade one node after another (murmur drain
--if-safe, then start the new release); murmur watch shows what each node supports. An agent that
is too old for --if-safe refuses it, and says what to check before you drain it. Until you raise
the level, a node can go back to the older release, except if the newer one has added checksums to
its rows (docs/data.md). Afterwards an older release stays at its last record, and murmur doctor on
that node says so.

Example:
  murmur config upgrade --dry-run
`

const FOUND_NOTES = `
Every agent that is up now and has no ring becomes a member; later ones join by themselves. All of
them first store a promise, so that two halves of a network cannot found two rings that share a
node. Agents that are started with --expect N found the ring by themselves once all N are there.

Example:
  murmur cluster found --wait
`

const CODE_NOTES = `
The code has addresses, the name and the key of the cluster, so keep it secret. A host needs it
only until it has joined. The code works until the key is exchanged. The command reads the key from
the keyring on this host, so run it as the user of the agent; agents never send their keys.

Examples:
  murmur cluster code
  sudo murmur cluster code --quiet > join      murmur agent --join join, on the next host
  murmur cluster code --exchange
  murmur cluster code --first 10.0.0.1:7946,10.0.0.2:7946 --cluster orders
`

const RECOVER_NOTES = `
If a majority of the voters can come back, start them instead: then nothing is lost. Otherwise

  1. find the survivor with the highest epoch (murmur info), and stop the agents of all survivors;
  2. run this command there, and then on each other survivor with --use;
  3. start the agents of all survivors.

The survivors continue as a new ring with a new cluster id, so nodes that are given up can never
merge back. The survivors then copy what is left of the lost copies, as after a removal: murmur
moves. If most voters of the locks are given up, all locks begin anew, and none is granted for a
minute.

Examples:
  murmur cluster recover --data-dir /var/lib/murmur --survivors n1,n2 --out ring.record
  murmur cluster recover --data-dir /var/lib/murmur --survivors n1,n2 --out ring.record --yes
  murmur cluster recover --data-dir /var/lib/murmur --use ring.record
`

const REPLACE_NOTES = `
Usually you start the new agent with murmur agent --replace NODE instead, which does the same. The
new node must be in the same datacenter and rack, and must not have joined the ring yet.

Examples:
  murmur replace n3 --by n9 --dry-run
`

const FORGET_NOTES = `
No agent lists the node any more. If it starts again, it is back as before. A member of a ring owns
ranges, so it cannot be forgotten: use murmur remove.

Examples:
  murmur forget n3
`

const CLEANUP_NOTES = `
After ranges have moved, each node deletes its old copies by itself, once the new owners have
confirmed and dropGrace has passed. This command only says what the deletion waits for.
`

const REMOVE_NOTES = `
A node that still answers is not removed. To replace a dead node by a new one, start the new one
with murmur agent --replace NODE instead.

Examples:
  murmur remove n3 --dry-run
  murmur remove n3
`
