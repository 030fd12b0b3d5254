/**
 * Commands that are advised, as they are typed here. Whoever named the agent to ask by --api would otherwise type
 * them at another one, perhaps of another cluster. The outputs of a call see to that, so that no message has to.
 */
import { formatCommandLine, type MessageStyle } from '../../base/message.js'
import { shellWord } from '../../base/shell-word.js'
import { exactly, type CommandContext, type Output } from '../command-context.js'

/** Commands that ask no agent, or are typed where their files are. */
const APART =
  /^(agent|local|plan|contract|access|simulate|replay|version|token|completion|settings|cluster recover|key (new|check)|snapshot (list|status))\b/
/** Commands that ask an agent already, or only print a text, or run another program. */
const NAMED = /^-|(^| )(help|--(api|help|version|))( |$)/
/** Not one for the agent of another host: advice says so right behind it, as "on the host of n3" or "shows it on another host". */
const COMMAND = /`murmur ([^`\n]+)`(?!(?: shows(?: it| the CODE)?)? on \w+ hosts?\b)/g

/** Adds `api`, the `--api` of this invocation, to each command that would contact an agent. */
export function styleFor(api: string | undefined): MessageStyle {
  return {
    formatCommand: ({ command, remote }) => {
      const line = command.join(' ')
      if (!api || remote || APART.test(line) || NAMED.test(line)) return undefined
      return formatCommandLine([...command, '--api', api])
    },
  }
}

/** @param api as it was given to this command, if it was */
export function typedHere(text: string, api: string | undefined): string {
  if (!api) return text
  return text.replace(COMMAND, (whole, command: string) =>
    APART.test(command) || NAMED.test(command)
      ? whole
      : `\`murmur ${command} --api ${shellWord(api)}\``,
  )
}

/** Fields of events and previews that repeat what users gave: the value of a setting, a request, the words of a check. */
const OF_USERS: ReadonlySet<string> = new Set(['why', 'wish', 'words'])

/** An event or a preview with --api in its advice alone, to be printed `exactly`. */
export function allTypedHere<T>(value: T, api: string | undefined): T
export function allTypedHere(value: unknown, api: string | undefined): unknown {
  if (typeof value === 'string') return typedHere(value, api)
  if (Array.isArray(value)) return value.map((each: unknown) => allTypedHere(each, api))
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, each]) => [
      key,
      OF_USERS.has(key) ? each : allTypedHere(each, api),
    ]),
  )
}

/** The context for a command whose standard output has values of users, and no advice. */
export function verbatim(context: CommandContext): CommandContext {
  return withOwn(context, { out: exactly(context.out) })
}

/** The context of a call, whose outputs add its --api to every command that is advised. JSON stays as it is. */
export function advising(context: CommandContext, args: readonly string[]): CommandContext {
  const api = apiIn(args)
  if (!api) return context
  const out = ownWords(args).includes('--json') ? context.out : advisingOutput(context.out, api)
  return withOwn(context, { out, err: advisingOutput(context.err, api) })
}

function advisingOutput(exact: Output, api: string): Output {
  return withOwn(exact, {
    exact,
    style: styleFor(api),
    write: (text) => exact.write(typedHere(text, api)),
  })
}

/** Not by spreading, which would call the getters once and for all. */
function withOwn<T extends object>(whole: T, own: Partial<T>): T {
  return new Proxy(whole, { get: (_, key) => Reflect.get(key in own ? own : whole, key) })
}

/** The value of --api in a call; of several the last one counts. */
export function apiIn(args: readonly string[]): string | undefined {
  const own = ownWords(args)
  const at = own.findLastIndex((word) => /^--api(=|$)/.test(word))
  return own[at] === '--api' ? own[at + 1] : own[at]?.slice('--api='.length)
}

/** What follows `--` belongs to another program. */
function ownWords(args: readonly string[]): readonly string[] {
  return args.slice(0, args.includes('--') ? args.indexOf('--') : undefined)
}
