/**
 * How the CLI spells the commands that it suggests. It adds the `--api` of the current invocation:
 * without it, the user would run them against the default agent, which may be in another cluster.
 */
import { parseLegacyMessage } from '../../base/legacy-text.js'
import { formatCommandLine, renderMessage, type MessageStyle } from '../../base/message.js'
import type { CommandContext } from '../command-context.js'

/** Commands that contact no agent, or work on local files. */
const OFFLINE_COMMANDS =
  /^(agent|local|contract|access|simulate|replay|version|token|completion|settings|cluster recover|key (new|check)|snapshot (list|status))\b/
/** Commands that already name an agent or a ring, only print help, or run another program. */
const NO_API_FLAG_NEEDED = /^-|(^| )(help|--(api|topology|help|version|))( |$)/

/** Adds `api`, the `--api` of this invocation, to each command that would contact an agent. */
export function createCommandStyle(api: string | undefined): MessageStyle {
  return {
    formatCommand: ({ command, remote }) => {
      const line = command.join(' ')
      if (!api || remote || OFFLINE_COMMANDS.test(line) || NO_API_FLAG_NEEDED.test(line))
        return undefined
      return formatCommandLine([...command, '--api', api])
    },
  }
}

/** Renders advice that an agent sent as a plain string. */
export function renderReceivedAdvice(text: string, style: MessageStyle | undefined): string {
  return renderMessage(parseLegacyMessage(text), style)
}

/** Renders the advice in an event. Its other fields may quote users, and stay as they are. */
export function renderEventAdvice<Event extends Readonly<Record<string, unknown>>>(
  event: Event,
  api: string | undefined,
): Event {
  const { reason } = event
  return typeof reason === 'string'
    ? { ...event, reason: renderReceivedAdvice(reason, createCommandStyle(api)) }
    : event
}

/** Returns the context with the style for this invocation on both outputs. */
export function withCommandStyle(context: CommandContext, args: readonly string[]): CommandContext {
  const api = findApiFlag(args)
  if (!api) return context
  const style = createCommandStyle(api)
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
function argsBeforeSeparator(args: readonly string[]): readonly string[] {
  return args.slice(0, args.includes('--') ? args.indexOf('--') : undefined)
}
