/**
 * Suggests the murmur equivalent when a user types, out of habit, a command of nodetool, serf,
 * consul or etcdctl, or names the agent before the command as those tools do.
 */
import { Command, type ParseOptions } from 'commander'
import {
  command as commandPart,
  msg,
  remoteCommand,
  type MessageText,
} from '../base/text/message.ts'
import { joinAddress } from '../base/address.ts'
import { acceptsApiFlag, findCommand } from './client/command-lookup.ts'
import { usageError } from './failure.ts'
import { FOREIGN_COMMANDS, type Equivalent } from './foreign-equivalents.ts'
import { checkMissingGroup, hasSubcommand } from './missing-group.ts'

/**
 * Registers the foreign names as hidden commands, so that neither help nor completion lists them.
 */
export function addForeignCommands(program: Command): void {
  for (const name of FOREIGN_COMMANDS.keys()) {
    const [first = '', second] = name.split(' ')
    // The hidden `member` command also handles `member remove`. `snapshot` is a real command, so
    // `snapshot status` needs its own hidden subcommand.
    if (second !== undefined && FOREIGN_COMMANDS.has(first)) continue
    const parent = second === undefined ? program : findCommand(program, [first])
    // The group belongs to a feature, which this build may lack.
    if (second !== undefined && parent === program) continue
    parent
      .command(second ?? first, { hidden: true })
      .argument('[any...]')
      .allowUnknownOption()
      .helpOption(false)
      .action((values: readonly string[]) => {
        throw usageError(suggestEquivalent([...name.split(' '), ...values]))
      })
  }
}

/** A command exactly as the user should type it: it already has the flags that it needs. */
function commandLine(words: readonly string[]): MessageText {
  return remoteCommand('', ...words)
}

function suggestEquivalent(args: readonly string[]): MessageText {
  const match = findEquivalent(args)
  const name = match?.name ?? args[0] ?? ''
  const note = match?.note === undefined ? '' : msg` (${match.note})`
  if (match === undefined || match.words === '')
    return msg`murmur has no equivalent of \`${name}\`${note}. See ${commandPart('help --all')} for
      all commands.`
  return msg`Instead of \`${name}\`, use ${commandPart(match.words)}${note}.`
}

interface EquivalentMatch extends Equivalent {
  readonly name: string
  /** What to type after `murmur`. Empty if there is no equivalent. */
  readonly words: string
}

/**
 * Looks up the equivalent of a foreign command line. Returns undefined if its first words are not a
 * known foreign command.
 */
function findEquivalent(args: readonly string[]): EquivalentMatch | undefined {
  for (const length of [2, 1]) {
    const name = args.slice(0, length).join(' ')
    const equivalent = FOREIGN_COMMANDS.get(name)
    if (equivalent !== undefined)
      return { ...equivalent, name, words: fillNodePlaceholder(equivalent, args.slice(length)) }
  }
  return undefined
}

/** The command to type, with the node that the user named in place of NODE. */
function fillNodePlaceholder({ commandLine }: Equivalent, values: readonly string[]): string {
  const [node = '', ...more] = values
  const namesNode = /^\w[\w.:-]*$/.test(node) && more.length === 0
  return namesNode ? commandLine.replace(/\bNODE$/, node) : commandLine
}

/**
 * The root command. It rejects flags placed before the subcommand, such as nodetool's
 * `-h HOST -p PORT`, and subcommands without their group, and shows the correct form.
 */
export class MurmurProgram extends Command {
  override createCommand(name?: string): Command {
    return new Command(name)
  }

  override async parseAsync(args?: readonly string[], options?: ParseOptions): Promise<this> {
    const words = args ?? []
    const sentence =
      checkLeadingHostFlags(words, this) ??
      checkLeadingFlags(words, this) ??
      checkConsulServices(words) ??
      checkNodetoolArguments(words, this) ??
      checkNodetoolSubcommand(words, this) ??
      checkMissingGroup(words, this)
    if (sentence !== undefined) throw usageError(sentence)
    return super.parseAsync(args, options)
  }
}

/**
 * Returns the hint for consul's `services register FILE` and `services deregister -id=ID`. They
 * cannot be hidden subcommands, because `murmur services NAME` must work for every name.
 */
function checkConsulServices([first, verb, next = '']: readonly string[]): MessageText | undefined {
  const isConsulArgument = /^([^-]|-\w\w)/.test(next)
  if (first !== 'services' || !isConsulArgument) return undefined
  if (verb !== 'register' && verb !== 'deregister') return undefined
  const words = verb === 'register' ? 'service add NAME:PORT' : 'service remove ID'
  return msg`Instead of \`services ${verb}\`, use ${commandPart(words)}.`
}

/** Returns the hint for a name that both tools have, if it is given nodetool's arguments. */
function checkNodetoolArguments(
  args: readonly string[],
  program: Command,
): MessageText | undefined {
  const [first = '', second] = args
  if (first === 'bootstrap' && second === 'resume') return suggestEquivalent(args)
  const command = findCommand(program, [first])
  if (command === program || second === undefined || acceptsWord(command, second)) return undefined
  if (first === 'repair')
    return msg`Repair runs continuously, and takes none of nodetool's options. Use
      ${commandPart('repair status')}, or start one with ${commandPart('repair now KEYSPACE')}.`
  if (first === 'cleanup')
    return msg`Cleanup is automatic in all keyspaces. ${commandPart('cleanup')} shows its status.`
  return undefined
}

/** Whether the word is a subcommand or a flag of the command, or asks for its help. */
function acceptsWord(command: Command, word: string): boolean {
  const [flag] = word.split('=')
  const options = command.createHelp().visibleOptions(command)
  return (
    word === 'help' ||
    hasSubcommand(command, word) ||
    options.some(({ long, short }) => flag === long || flag === short)
  )
}

/** Returns the hint for `murmur nodetool COMMAND`, which has few of nodetool's commands. */
function checkNodetoolSubcommand(
  [first, ...args]: readonly string[],
  program: Command,
): MessageText | undefined {
  if (first !== 'nodetool') return undefined
  const at = args.findIndex(
    (word, i) => !word.startsWith('-') && !CONNECTION_FLAGS.has(args[i - 1] ?? ''),
  )
  const name = args[at]
  if (name === undefined || acceptsWord(findCommand(program, [first]), name)) return undefined
  const words = args.slice(at)
  const isSameName = hasSubcommand(program, name) && !FOREIGN_COMMANDS.has(name)
  const advice = isSameName ? msg`Use ${commandLine(words)}.` : suggestEquivalent(words)
  // Advice without the given host would reach another agent.
  const hostFlags = args.slice(0, at).filter((word) => word !== '--print-port')
  return msg`${name} is not available in nodetool's format.
    ${checkLeadingHostFlags([...hostFlags, ...words], program) ?? advice}`
}

/**
 * Flags with which other tools select a server, placed before the subcommand. Each takes a value.
 */
const CONNECTION_FLAGS: ReadonlyMap<string, 'host' | 'port' | 'login' | 'api'> = new Map([
  ['--api', 'api'],
  ['--endpoints', 'api'],
  ['-rpc-addr', 'api'],
  ['-http-addr', 'api'],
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
function checkLeadingHostFlags(args: readonly string[], program: Command): MessageText | undefined {
  const values = new Map<string | undefined, string>()
  let next = 0
  for (;;) {
    const [, flag = '', joined] = /^(-[^=]+)(?:=(.*))?$/.exec(args[next] ?? '') ?? []
    const flagKind = CONNECTION_FLAGS.get(flag)
    if (flagKind === undefined) break
    values.set(flagKind, joined ?? args[next + 1] ?? '')
    next += joined === undefined ? 2 : 1
  }
  // etcdctl takes several endpoints.
  const [first] = values.get('api')?.split(',') ?? []
  const api = first ?? buildApiAddress(values.get('host'), values.get('port'))
  const isCommand = findCommand(program, [values.get('host') ?? '']) !== program
  if (api === undefined || isCommand) return undefined
  const rest = args.slice(next)
  const words = findEquivalent(rest)?.words.split(' ') ?? rest
  if (!acceptsApiFlag(findCommand(program, words))) return undefined
  return msg`Name the agent after the command: ${commandLine(withFlags(words, ['--api', api]))}.`
}

/** Returns the correction for a form such as `--json status`, or undefined for any other form. */
function checkLeadingFlags(args: readonly string[], program: Command): MessageText | undefined {
  const at = args.findIndex((word) => !word.startsWith('-'))
  const command = findCommand(program, args.slice(Math.max(at, 0)))
  const flags = args.slice(0, Math.max(at, 0))
  const isKnownFlag = (flag: string): boolean =>
    command.options.some(({ long, short }) => flag === long || flag === short)
  if (command === program || flags.length === 0 || !flags.every(isKnownFlag)) return undefined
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
export function buildApiAddress(
  host: string | undefined,
  port: string | undefined,
): string | undefined {
  if (port !== undefined && !/^\d{1,5}$/.test(port)) return undefined
  if (port !== undefined) return joinAddress(host ?? '127.0.0.1', Number(port))
  return host?.includes(':') === true ? `[${host}]` : host
}
