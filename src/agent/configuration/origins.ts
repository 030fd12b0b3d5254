/**
 * Tracks where each setting came from, so that messages can name what the user has to change: a
 * flag, a variable, a key in the configuration file, or an option passed by the application.
 */
import { manualStep } from '../../base/text/advice.ts'
import {
  StructuredMessage,
  renderMessage,
  type MessageStyle,
  type MessageText,
} from '../../base/text/message.ts'
import { shellQuote } from '../../base/text/shell-quote.ts'
import { OperatorError } from '../failure.ts'

/** A flag of `murmur agent`, an application's option, an environment variable or a file. */
type Origin = 'flag' | 'program' | { readonly variable: string } | { readonly file: string }

/** The sources of an agent's settings. */
export interface Origins {
  /** The form in which messages name a setting that was not set. */
  readonly usual: 'flag' | 'program'
  /** The origin of each explicitly set value. Defaults have no entry. */
  readonly of: Readonly<Record<string, Origin>>
}

export function assignOrigin(
  settings: Readonly<Record<string, unknown>>,
  origin: Origin,
): Origins['of'] {
  const keys = Object.keys(settings).filter((key) => settings[key] !== undefined)
  return Object.fromEntries(keys.map((key) => [key, origin]))
}

export function isExplicitlySet({ of }: Origins, setting: string): boolean {
  return Object.hasOwn(of, setting)
}

/** Whether the setting comes from a file or a variable, which outlast the start for which they were meant. */
export function isStandingSetting({ of }: Origins, setting: string): boolean {
  return typeof of[setting] === 'object'
}

/** Spells each setting the way the user gave it, or would give it. */
export function createMessageStyle({ usual, of }: Origins): MessageStyle {
  return {
    formatSetting: ({ setting, value }) => {
      const origin = of[setting] ?? usual
      if (origin === 'flag') return undefined
      return formatAsGiven(origin, setting, value)
    },
    // An application does not run the agent command, but passes the same settings as options.
    formatCommand: ({ command: [name, ...args], remote }) =>
      usual === 'program' && name === 'agent' && args.length > 0 && !remote
        ? formatOptions(args)
        : undefined,
  }
}

/** Formats the flags of the agent command as library options. */
function formatOptions(args: readonly string[]): string {
  const options = args.flatMap((arg, index) => {
    if (!arg.startsWith('--')) return []
    const key = flagToKey(arg.slice(2))
    const value = args[index + 1] ?? '--'
    return value.startsWith('--') ? key : `${key}: ${shellQuote(value)}`
  })
  return `\`${options.join(', ')}\``
}

/** Renders a message with each setting spelled the way the user gave it. */
export function renderForOrigins(origins: Origins, text: MessageText): string {
  return renderMessage(text, createMessageStyle(origins))
}

function flagToKey(flag: string): string {
  return flag.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase())
}

function formatAsGiven(origin: Exclude<Origin, 'flag'>, key: string, value?: string): string {
  if (typeof origin === 'object' && 'variable' in origin)
    return value === undefined ? origin.variable : `${origin.variable}=${shellQuote(value)}`
  const entry = value === undefined ? key : `${key}: ${quoteForYaml(value)}`
  return origin === 'program' ? `\`${entry}\`` : `\`${entry}\` in ${origin.file}`
}

/** Quotes a value that YAML could misread, such as `[::]:7946`, where the bracket starts a list. */
function quoteForYaml(value: string): string {
  return shellQuote(value) === value ? value : JSON.stringify(value)
}

/**
 * Re-renders an `OperatorError` with each setting spelled the way the user gave it. Other errors
 * are returned unchanged.
 */
export function renderErrorForOrigins<T>(origins: Origins, error: T): T | OperatorError {
  if (!(error instanceof OperatorError)) return error
  const { code, cause } = error
  const message = renderForOrigins(origins, error.unrendered.message)
  const next = renderForOrigins(origins, error.unrendered.next)
  if (message === error.message && next === error.next) return error
  const steps = error.steps.map((step) =>
    step.do === 'mend' ? renderManualStep(origins, step) : step,
  )
  return new OperatorError(code, message, { next, steps }, cause)
}

function renderManualStep(origins: Origins, step: ReturnType<typeof manualStep>): typeof step {
  const { parts = [step.how], ...rest } = step
  return { ...rest, ...manualStep(renderForOrigins(origins, new StructuredMessage(parts))) }
}
