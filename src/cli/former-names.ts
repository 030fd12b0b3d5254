/**
 * Suggests the murmur equivalent when a user types, out of habit, a command of nodetool, serf or
 * etcdctl, or names the agent before the command as those tools do.
 */
import { Command, type ParseOptions } from 'commander'
import { command as commandPart, msg, remoteCommand, type MessageText } from '../base/message.js'
import { joinAddress } from '../base/address.js'
import { wrongUse } from './failure.js'

interface Equivalent {
  /** What to type after `murmur`. Words in capitals are placeholders. */
  readonly type: string
  readonly note?: MessageText
}

const REMOVE: Equivalent = {
  type: 'remove NODE',
  note: msg`other nodes then stream its ranges; without a ring, use
      ${commandPart('forget NODE')}`,
}

const TAG_SET: Equivalent = { type: 'tag set KEY=VALUE' }
const NODES: Equivalent = { type: 'status -r' }
const NONE: Equivalent = { type: '' }

/**
 * Equivalents by foreign command, explained more fully in docs/coming-from.md. A two-word entry
 * takes precedence over its first word alone.
 */
const WORDS: Readonly<Record<string, Equivalent>> = {
  // nodetool
  removenode: REMOVE,
  assassinate: REMOVE,
  stopdaemon: { type: 'drain NODE', note: 'the agent stops, and keeps its identity for a restart' },
  move: { type: 'rebalance', note: 'tokens are chosen automatically' },
  netstats: { type: 'moves' },
  compactionstats: { type: 'moves', note: 'it shows streaming progress' },
  tpstats: { type: 'info', note: 'there are no thread pools; the health command reports overload' },
  getseeds: { type: 'gossipinfo --json', note: 'see the field `seeds`' },
  getendpoints: { type: 'endpoints KEYSPACE KEY' },
  tablestats: { type: 'status', note: "Load is the size of a node's rows" },
  statusgossip: { type: 'info' },
  listsnapshots: { type: 'snapshot list FILE' },
  setlogginglevels: { type: 'config set --node NODE logLevel LEVEL' },
  getlogginglevels: { type: 'config get --node NODE logLevel' },
  setstreamthroughput: {
    type: 'config set --node NODE streamThroughput MIB',
    note: 'in MiB/s, not in megabits as in nodetool',
  },
  getstreamthroughput: { type: 'config get --node NODE streamThroughput' },
  // serf
  members: NODES,
  monitor: { type: 'events' },
  'force-leave': {
    type: 'forget NODE',
    note: msg`for a ring member, use ${commandPart('remove NODE')}`,
  },
  tags: TAG_SET,
  'tags -set': TAG_SET,
  'tags -delete': { type: 'tag delete KEY' },
  rtt: { type: 'gossipinfo --json', note: 'see the field `rtt`' },
  event: NONE,
  query: NONE,
  keygen: { type: 'key new FILE' },
  keys: { type: 'key status', note: 'to change keys, edit the keyring on each host' },
  reachability: { type: 'health --all' },
  // etcdctl, and common guesses for listing nodes
  nodes: NODES,
  member: NODES,
  'member add': {
    type: 'cluster join-token',
    note: 'it prints the command that starts and joins the new agent',
  },
  'member remove': {
    type: 'remove NODE',
    note: msg`if the node is up, use ${commandPart('decommission NODE')}`,
  },
  endpoint: { type: 'health --all' },
  'endpoint status': { type: 'describecluster' },
  elect: { type: 'lock NAME -- COMMAND' },
  lease: NONE,
  txn: NONE,
  'snapshot status': { type: 'snapshot list FILE' },
  get: { type: 'kv get KEYSPACE KEY' },
  put: { type: 'kv put KEYSPACE KEY VALUE' },
  del: { type: 'kv delete KEYSPACE KEY' },
}

export const FORMER: ReadonlyMap<string, Equivalent> = new Map(Object.entries(WORDS))

/**
 * Registers the foreign names as hidden commands, so that neither help nor completion lists them.
 */
export function formerNames(program: Command): void {
  for (const name of FORMER.keys()) {
    const [first = '', second] = name.split(' ')
    // The hidden `member` command also handles `member remove`. `snapshot` is a real command, so
    // `snapshot status` needs its own hidden subcommand.
    if (second !== undefined && FORMER.has(first)) continue
    const parent = second === undefined ? program : called(program, [first])
    parent
      .command(second ?? first, { hidden: true })
      .argument('[any...]')
      .allowUnknownOption()
      .helpOption(false)
      .action((given: readonly string[]) => {
        throw wrongUse(answerTo([...name.split(' '), ...given]))
      })
  }
}

/** A command exactly as the user should type it: it already has the flags that it needs. */
function commandLine(words: readonly string[]): MessageText {
  return remoteCommand('', ...words)
}

function answerTo(typed: readonly string[]): MessageText {
  const { name, here, words } = equivalentOf(typed) ?? {
    name: typed[0] ?? '',
    here: NONE,
    words: '',
  }
  if (words === '')
    return msg`murmur has no equivalent of \`${name}\`. See ${commandPart('--help')} for all
      commands.`
  const note = here.note === undefined ? '' : msg` (${here.note})`
  return msg`Instead of \`${name}\`, use ${commandPart(words)}${note}.`
}

interface Found {
  readonly name: string
  readonly here: Equivalent
  /** What to type after `murmur`. Empty if there is no equivalent. */
  readonly words: string
}

/**
 * Looks up the equivalent of a foreign command line. Returns undefined if its first words are not a
 * known foreign command.
 */
function equivalentOf(typed: readonly string[]): Found | undefined {
  for (const length of [2, 1]) {
    const name = typed.slice(0, length).join(' ')
    const here = FORMER.get(name)
    if (here !== undefined) return { name, here, words: filledIn(here, typed.slice(length)) }
  }
  return undefined
}

/** The command to type, with the node that the user named in place of NODE. */
function filledIn({ type }: Equivalent, given: readonly string[]): string {
  const [node = '', ...more] = given
  // `removenode status` and `removenode force` name no node.
  const named = /^(?!(status|force)$)\w[\w.:-]*$/.test(node) && more.length === 0
  return named ? type.replace(/\bNODE$/, node) : type
}

/**
 * The root command. It rejects flags placed before the subcommand, such as nodetool's
 * `-h HOST -p PORT`, and shows the correct form.
 */
export class Program extends Command {
  override createCommand(name?: string): Command {
    return new Command(name)
  }

  override async parseAsync(args?: readonly string[], options?: ParseOptions): Promise<this> {
    const sentence = hostFirst(args ?? [], this) ?? flagsFirst(args ?? [], this)
    if (sentence !== undefined) throw wrongUse(sentence)
    return super.parseAsync(args, options)
  }
}

/**
 * Flags with which other tools select a server, placed before the subcommand. Each takes a value.
 */
const BEFORE: ReadonlyMap<string, 'host' | 'port' | 'login' | 'api'> = new Map([
  ['--api', 'api'],
  ['--endpoints', 'api'],
  ['-rpc-addr', 'api'],
  ['-h', 'host'],
  ['--host', 'host'],
  ['-p', 'port'],
  ['--port', 'port'],
  ['-u', 'login'],
  ['--username', 'login'],
  ['-pw', 'login'],
  ['--password', 'login'],
])

/**
 * Returns the correction for `-h HOST -p PORT COMMAND`, or undefined for any other form. A `-h`
 * that is not followed by a host and a command still means help.
 */
function hostFirst(args: readonly string[], program: Command): MessageText | undefined {
  const given = new Map<string | undefined, string>()
  let next = 0
  for (;;) {
    const [, flag = '', joined] = /^(-[^=]+)(?:=(.*))?$/.exec(args[next] ?? '') ?? []
    const what = BEFORE.get(flag)
    if (what === undefined) break
    given.set(what, joined ?? args[next + 1] ?? '')
    next += joined === undefined ? 2 : 1
  }
  // etcdctl takes several endpoints.
  const [first] = given.get('api')?.split(',') ?? []
  const api = first ?? apiOf(given.get('host'), given.get('port'))
  const isCommand = called(program, [given.get('host') ?? '']) !== program
  if (api === undefined || isCommand) return undefined
  const rest = args.slice(next)
  const words = equivalentOf(rest)?.words.split(' ') ?? rest
  const asks = called(program, words).options.some(({ long }) => long === '--api')
  if (!asks) return undefined
  return msg`Name the agent after the command: ${commandLine(withFlags(words, ['--api', api]))}.`
}

/** Returns the correction for a form such as `--json status`, or undefined for any other form. */
function flagsFirst(args: readonly string[], program: Command): MessageText | undefined {
  const at = args.findIndex((word) => !word.startsWith('-'))
  const command = called(program, args.slice(Math.max(at, 0)))
  const flags = args.slice(0, Math.max(at, 0))
  const knows = (flag: string): boolean =>
    command.options.some(({ long, short }) => flag === long || flag === short)
  if (command === program || flags.length === 0 || !flags.every(knows)) return undefined
  const words = withFlags(args.slice(at), flags)
  return msg`Put flags after the command: ${commandLine(words)}.`
}

/** Inserts flags before `--`, because what follows it belongs to another program. */
function withFlags(words: readonly string[], flags: readonly string[]): readonly string[] {
  return words.toSpliced(words.includes('--') ? words.indexOf('--') : words.length, 0, ...flags)
}

/**
 * Builds an `--api` value. Returns undefined if host and port are both missing, or the port is not
 * a number.
 */
function apiOf(host: string | undefined, port: string | undefined): string | undefined {
  if (port !== undefined && !/^\d{1,5}$/.test(port)) return undefined
  if (port !== undefined) return joinAddress(host ?? '127.0.0.1', Number(port))
  return host?.includes(':') === true ? `[${host}]` : host
}

/** Returns the subcommand that the words name, or the root command if there is no match. */
function called(program: Command, words: readonly string[]): Command {
  let command = program
  for (const word of words) {
    const next = command.commands.find((each) => [each.name(), ...each.aliases()].includes(word))
    if (next === undefined) break
    command = next
  }
  return command
}
