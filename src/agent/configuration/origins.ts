/**
 * Where each setting came from, so that a message names what its reader can change: a flag, a variable, a
 * key of the configuration file, or a key of the object that a program gave.
 */
import { manualStep } from '../../base/advice.js'
import {
  mapText,
  StructuredMessage,
  renderMessage,
  type MessageStyle,
  type MessageText,
} from '../../base/message.js'
import { flagName } from '../../base/settings.js'
import { shellWord } from '../../base/shell-word.js'
import { OperatorError } from '../failure.js'

/** A flag of `murmur agent`, a variable, the file, or the object of a program. */
type Origin = 'flag' | 'program' | { readonly variable: string } | { readonly file: string }

/** Where settings came from. */
export interface Origins {
  /** How a setting is named that nobody gave. */
  readonly usual: 'flag' | 'program'
  /** By setting; a default is not among them. */
  readonly of: Readonly<Record<string, Origin>>
}

export function originsOf(given: Readonly<Record<string, unknown>>, origin: Origin): Origins['of'] {
  const keys = Object.keys(given).filter((key) => given[key] !== undefined)
  return Object.fromEntries(keys.map((key) => [key, origin]))
}

export function isGiven({ of }: Origins, setting: string): boolean {
  return Object.hasOwn(of, setting)
}

/** A word in the quotes of a shell, or a bare one without the punctuation behind it. */
const WORD = /(?:'[^']*'|\\')+|[\w/.~[](?:[^\s`']*[\w/\]])?/
/**
 * Messages name settings by their flags, with or without a value: `--bind HOST:PORT`, `--dc dc1`. Dashes within a word are
 * those of a name or a path.
 */
const FLAG = new RegExp(`(?<![^\\s(\`])--([a-z][a-z-]*[a-z])(?: (${WORD.source}))?`, 'g')

/** What somebody types. Its flags are right as they are, whoever started the agent. */
const COMMAND = /(`murmur [^`]*`)/
/** The flags of a command with their values, which may be quoted. */
const TYPED = /--([a-z][a-z-]*)(?: ('[^']*'|(?!-)\S+))?/g

/** Spells each setting the way the user gave it, or would give it. */
export function styleOf({ usual, of }: Origins): MessageStyle {
  return {
    formatSetting: ({ setting, value }) => {
      const origin = of[setting] ?? usual
      if (origin === 'flag') return undefined
      return written(origin, setting, value === undefined ? undefined : shellWord(value))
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
    const [key, value = '--'] = [keyOf(arg.slice(2)), args[index + 1]]
    return value.startsWith('--') ? key : `${key}: ${shellWord(value)}`
  })
  return `\`${options.join(', ')}\``
}

/** The same message in the words of whoever started the agent. */
export function inWordsOf(origins: Origins, text: MessageText): string {
  const rewritten = mapText(text, (plain) => rewritePlainText(origins, plain))
  return renderMessage(rewritten, styleOf(origins))
}

function rewritePlainText(origins: Origins, plain: string): string {
  return plain
    .split(COMMAND)
    .map((part, i) => (i % 2 === 0 ? renamed(origins, part) : startedBy(origins, part)))
    .join('')
}

/** A program starts no `murmur agent`, but gives the same settings. */
function startedBy({ usual }: Origins, command: string): string {
  if (usual !== 'program' || !command.startsWith('`murmur agent --')) return command
  const settings = [...command.slice(0, -1).matchAll(TYPED)].map(([, name = '', value]) =>
    value === undefined ? keyOf(name) : `${keyOf(name)}: ${value}`,
  )
  return `\`${settings.join(', ')}\``
}

function keyOf(flag: string): string {
  return flag.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase())
}

function renamed({ usual, of }: Origins, message: string): string {
  return message.replace(FLAG, (flag, name: string, word: string | undefined) => {
    const key = keyOf(name)
    const origin = of[key] ?? usual
    if (origin === 'flag' || flagName(key) !== `--${name}`) return flag
    // A word of small letters may be the next one of the sentence, so it stays where it is.
    if (word !== undefined && /^[a-z]+$/.test(word)) return `${written(origin, key)} ${word}`
    return written(origin, key, word)
  })
}

function written(origin: Exclude<Origin, 'flag'>, key: string, value?: string): string {
  if (typeof origin === 'object' && 'variable' in origin)
    return value === undefined ? origin.variable : `${origin.variable}=${value}`
  const said = value === undefined ? key : `${key}: ${quoted(value)}`
  return origin === 'program' ? `\`${said}\`` : `\`${said}\` in ${origin.file}`
}

/** A word of a shell as YAML reads it: there a bracket begins a list, and a backslash keeps no quote. */
function quoted(word: string): string {
  if (!word.startsWith('[') && !word.includes("\\'")) return word
  return JSON.stringify(word.replace(/'([^']*)'|\\(')/g, '$1$2'))
}

/** An operator's mistake in the words of whoever made it; anything else as it is. */
export function errorInWordsOf(origins: Origins, error: unknown): unknown {
  if (!(error instanceof OperatorError)) return error
  const { code, cause } = error
  const message = inWordsOf(origins, error.unrendered.message)
  const next = inWordsOf(origins, error.unrendered.next)
  if (message === error.message && next === error.next) return error
  const steps = error.steps.map((step) =>
    step.do === 'mend' ? renderManualStep(origins, step) : step,
  )
  return new OperatorError(code, message, { next, steps }, cause)
}

function renderManualStep(origins: Origins, step: ReturnType<typeof manualStep>): typeof step {
  const { parts = [step.how], ...rest } = step
  return { ...rest, ...manualStep(inWordsOf(origins, new StructuredMessage(parts))) }
}
