/**
 * How the CLI spells the commands that it suggests. It adds the `--api` of the current invocation:
 * without it, the user would run them against the default agent, which may be in another cluster.
 * A command's own declaration decides whether it takes the flag.
 */
import type { Command } from 'commander'
import * as v from 'valibot'
import { formatCommandLine, renderMessage, type MessageStyle } from '../../base/text/message.ts'
import type { CommandContext } from '../command-context.ts'
import { acceptsApiFlag, findCommand } from './command-lookup.ts'
import { getAdviceMessage } from '../../client/received-advice.ts'
import { steps } from '../../client/api/common-schemas.ts'

/**
 * Adds `--api` to each command that would contact an agent.
 *
 * @param program the root command. It is read only when a message is rendered, so its subcommands
 *   may be added later.
 */
export function createCommandStyle(program: Command, api: string | undefined): MessageStyle {
  return {
    formatCommand: ({ command: words, remote }) =>
      api && !remote && needsApiFlag(program, words)
        ? formatCommandLine([...words, '--api', api])
        : undefined,
  }
}

function needsApiFlag(program: Command, words: readonly string[]): boolean {
  // The --api of `murmur agent` is the address to listen on.
  if (words[0] === 'agent') return false
  // A flag after `--` would be an argument, or belong to another program.
  if (words.includes('--')) return false
  // The command already names its agent, or a file that it reads instead of asking one.
  if (words.includes('--api') || words.includes('--topology')) return false
  const command = findCommand(program, words)
  return mayContactAgent(command) && !onlyPrintsHelp(command, words)
}

/**
 * A group counts if any command in it does. A newer agent may advise a command that this version
 * does not know, and it is safer to name the agent than to omit it.
 */
function mayContactAgent(command: Command): boolean {
  return acceptsApiFlag(command) || command.commands.some(mayContactAgent)
}

/** `help` is a subcommand of every group. After any other command, it is an ordinary argument. */
function onlyPrintsHelp(command: Command, words: readonly string[]): boolean {
  const isGroup = command.commands.length > 0
  return (
    words.includes('--help') || words.includes('--version') || (isGroup && words.includes('help'))
  )
}

/** Renders the steps that an event's `reason` repeats. Its other fields may quote users, and stay as they are. */
export function renderEventAdvice<Event extends Readonly<Record<string, unknown>>>(
  event: Event,
  style: MessageStyle | undefined,
): Event {
  const { reason } = event
  const received = v.safeParse(steps, event['steps'])
  if (typeof reason !== 'string' || !received.success) return event
  const advice = getAdviceMessage({ steps: received.output })
  return { ...event, reason: reason.replace(advice.text, () => renderMessage(advice, style)) }
}

/** Returns the context with the style for this invocation on both outputs. */
export function withCommandStyle(
  context: CommandContext,
  program: Command,
  args: readonly string[],
): CommandContext {
  const api = findApiFlag(args)
  if (!api) return context
  const style = createCommandStyle(program, api)
  return withOverrides(context, {
    out: withOverrides(context.out, { style }),
    err: withOverrides(context.err, { style }),
  })
}

/** Uses a proxy, because spreading would evaluate the getters once and freeze their values. */
function withOverrides<T extends object>(base: T, overrides: Partial<T>): T {
  return new Proxy(base, { get: (_, key) => Reflect.get(key in overrides ? overrides : base, key) })
}

/** Returns the value of the last --api flag in the arguments. */
export function findApiFlag(args: readonly string[]): string | undefined {
  const murmurArgs = argsBeforeSeparator(args)
  const at = murmurArgs.findLastIndex((word) => /^--api(=|$)/.test(word))
  return murmurArgs[at] === '--api' ? murmurArgs[at + 1] : murmurArgs[at]?.slice('--api='.length)
}

/** Drops the arguments from `--` on, which belong to another program. */
export function argsBeforeSeparator(args: readonly string[]): readonly string[] {
  return args.slice(0, args.includes('--') ? args.indexOf('--') : undefined)
}
