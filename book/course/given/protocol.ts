/** Formats and parses the line protocol of the appendix "Modules in other languages". */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import { chosen, ringFrom, type Ring } from './agreed.ts'
import type { NodeEvent } from './node.ts'
import type { Row } from './row.ts'

/** An input of a module. The words of `start` are its address, its peers, its seed and its disk. */
export interface Step {
  readonly verb: (typeof VERBS)[number]
  readonly now: Millis
  readonly words: readonly string[]
}

/** What a module does in a step. The `echo` of a write is repeated in its `saved` line. */
export type Effect =
  | { readonly verb: 'send'; readonly to: Address; readonly words: readonly string[] }
  | { readonly verb: 'tell'; readonly event: NodeEvent }
  | {
      readonly verb: 'save'
      readonly key: string
      readonly text: string
      readonly echo: readonly string[]
    }
  | { readonly verb: 'keep'; readonly row: Row; readonly echo: readonly string[] }
  | { readonly verb: 'pass'; readonly module: string; readonly words: readonly string[] }

/** A line that a program has written. */
export type Output =
  | Effect
  | { readonly verb: 'inner'; readonly step: Step }
  | { readonly verb: 'call'; readonly words: readonly string[] }
  | { readonly verb: 'return'; readonly words: readonly string[] }
  | { readonly verb: 'done'; readonly wakeAt: Millis }
  /** With what the reader should do about it. */
  | { readonly verb: 'malformed'; readonly advice: string }

const VERBS = ['start', 'due', 'receive', 'command', 'saved', 'meet'] as const
/** The minimum number of words after the time. */
const MIN_WORDS = { start: 2, due: 0, receive: 1, command: 0, saved: 1, meet: 1 }

/** The events that a program can emit, with their fields in the order of the words. */
const FIELDS = new Map([
  ['up', ['peer']],
  ['down', ['peer']],
  ['fact', ['of', 'key', 'value']],
  ['answer', ['text']],
  ['entry', ['place', 'command']],
  ['ring', ['members']],
  ['leads', ['token']],
  ['stops', ['token']],
  ['acked', ['id']],
  ['read', ['id', 'value']],
  ['failed', ['id']],
  ['missed', ['copy', 'key']],
])
const INTEGER_FIELDS = new Set(['place', 'token'])

const FORMS = new Map([
  ['send', '`send TO WORD...`'],
  [
    'tell',
    '`tell up PEER`, `tell down PEER`, `tell fact OF KEY VALUE`, `tell answer TEXT`, `tell entry INDEX COMMAND`, `tell ring RING`, `tell leads TOKEN`, `tell stops TOKEN`, `tell acked ID`, `tell read ID VALUE`, `tell failed ID` or `tell missed REPLICA KEY`',
  ],
  ['save', '`save KEY TEXT` or `save KEY TEXT then WORD...`'],
  ['keep', '`keep KEY TIMESTAMP VALUE` or `keep KEY TIMESTAMP VALUE then WORD...`'],
  ['pass', '`pass MODULE WORD...`'],
  ['inner', '`inner` and a line such as you are given, without its first word'],
  ['call', '`call NAME WORD...`'],
  ['return', '`return WORD...`'],
  ['done', '`done TIME` or `done never`'],
])

const ESCAPED_CHARACTERS = /[% \p{Cc}]/gu

export function lineOf(words: readonly (string | number)[]): string {
  return `${words.map(escapeWord).join(' ')}\n`
}

/** Searches first, because a replacement is slow even without a match, and few words have one. */
function escapeWord(word: string | number): string | number {
  if (typeof word === 'number' || word.search(ESCAPED_CHARACTERS) < 0) return word
  return word.replace(ESCAPED_CHARACTERS, encodeURIComponent)
}

export function eventLine(event: NodeEvent): string {
  const fields = FIELDS.get(event.kind) ?? []
  const values = new Map(Object.entries(event))
  return lineOf(['tell', event.kind, ...fields.map((field) => String(values.get(field)))])
}

export function doneLine(wakeAt: Millis): string {
  return lineOf(['done', wakeAt === NEVER ? 'never' : wakeAt])
}

export function parseLine(line: string): Output {
  const [verb = '', ...escaped] = line.split(' ')
  const form = FORMS.get(verb)
  if (form === undefined)
    return malformed(
      `A line begins with one of ${[...FORMS.keys()].join(', ')}: print all else to stderr.`,
    )
  let words: string[]
  try {
    words = escaped.map((word) => (word.includes('%') ? decodeURIComponent(word) : word))
  } catch {
    return malformed('A % begins a byte of UTF-8 in two hex digits: write the sign itself as %25.')
  }
  if (verb === 'call' || verb === 'return') return { verb, words }
  return (
    parseWords(verb, words) ??
    malformed(`Write ${form}, with one space between words and %20 for a space in a word.`)
  )
}

function parseWords(verb: string, [first = '', ...rest]: readonly string[]): Output | undefined {
  if (verb === 'send') return first === '' ? undefined : { verb, to: first, words: rest }
  if (verb === 'pass') return first === '' ? undefined : { verb, module: first, words: rest }
  if (verb === 'save') {
    const [text] = rest
    const echo = parseEcho(rest.slice(1))
    return text === undefined || echo === undefined ? undefined : { verb, key: first, text, echo }
  }
  if (verb === 'keep') {
    const [timestamp = '', value] = rest
    const time = timeIn(timestamp)
    const echo = parseEcho(rest.slice(2))
    if (time === undefined || value === undefined || echo === undefined) return undefined
    return { verb, row: { key: first, value, time }, echo }
  }
  if (verb === 'tell') {
    const event = parseEvent(first, rest)
    return event && { verb, event }
  }
  if (verb === 'done') {
    const wakeAt = first === 'never' ? NEVER : timeIn(first)
    return wakeAt === undefined || rest.length > 0 ? undefined : { verb, wakeAt }
  }
  const [time = '', ...words] = rest
  const known = VERBS.find((each) => each === first)
  const now = timeIn(time)
  if (known === undefined || now === undefined || words.length < MIN_WORDS[known]) return undefined
  return { verb: 'inner', step: { verb: known, now, words } }
}

/** Parses the optional `then WORD...` at the end of a write. */
function parseEcho([then, ...echo]: readonly string[]): string[] | undefined {
  return then === undefined || then === 'then' ? echo : undefined
}

function parseEvent(kind: string, words: readonly string[]): NodeEvent | undefined {
  const fields = FIELDS.get(kind)
  if (fields?.length !== words.length) return undefined
  if (kind === 'ring') {
    const ring = parseRing(words.join())
    return ring && chosen(ring)
  }
  const entries = fields.map((name, i) => {
    const word = words[i] ?? ''
    return [name, INTEGER_FIELDS.has(name) ? parseInteger(word) : word] as const
  })
  if (entries.some(([, value]) => value === undefined)) return undefined
  return { kind, ...Object.fromEntries(entries) } as NodeEvent
}

export function parseInteger(word: string): number | undefined {
  return /^-?\d+$/.test(word) && Number.isSafeInteger(Number(word)) ? Number(word) : undefined
}

export function parseSingleInteger([word = '', ...rest]: readonly string[]): number | undefined {
  return rest.length === 0 ? parseInteger(word) : undefined
}

/** Returns undefined if the word is not an encoded ring, for example because it was cut off. */
export function parseRing(word: string): Ring | undefined {
  try {
    const ring = ringFrom(word)
    return Number.isInteger(ring.epoch) && ring.members.length > 0 ? ring : undefined
  } catch {
    return undefined
  }
}

function timeIn(word: string): Millis | undefined {
  return /^-?\d+(\.\d+)?(e[-+]?\d+)?$/i.test(word) ? Number(word) : undefined
}

function malformed(advice: string): Output {
  return { verb: 'malformed', advice }
}
