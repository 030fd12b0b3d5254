/** An entry of an agent's history, and the line of text in which it is stored and sent. */
import { getOrCompute } from '../../../base/collections/cache.ts'
import { tryParseJson } from '../../../base/wire/json.ts'
import type { Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'

const ZERO_CODE = 48

export interface RecordedEntry {
  /** Epoch milliseconds, on the recording agent's `HistoryClock`. 0.14.0 used its wall clock. */
  readonly time: number
  readonly event: string
  /** The node that it is about. Both fields are empty if it is about the whole ring. */
  readonly hostId: HostId
  readonly name: string
  /** A code, a setting of the agent with its value, or the reasons of a ring change. */
  readonly detail: string
  /** How long a stall, a silence or a wait had lasted, or the size of a clock step. Otherwise 0. */
  readonly millis: Millis
  /** The names of the nodes that a ring change concerns, or of the near end of a link. */
  readonly mentions: readonly string[]
  /** Codes for the merge. 0.14.0 takes them for mentions, and no node has such a name. */
  readonly tags?: readonly string[]
}

const TAG_PREFIX = '\t'

/**
 * Each topic has a size limit of its own, so that a flood displaces only its like. `flapping` takes
 * the further entries about a node that already has many in `members`.
 */
export const TOPICS = [
  ...(['runs', 'members', 'flapping', 'suspicions'] as const),
  ...(['stalls', 'ring', 'findings'] as const),
] as const
export type Topic = (typeof TOPICS)[number]

/** Selects entries. An entry is about a node if either list names it, or both are empty. */
export interface HistoryFilter {
  readonly since: number
  readonly until: number
  readonly topics: readonly Topic[]
  /** Host IDs or names. */
  readonly subjects: readonly string[]
  readonly mentions: readonly string[]
}

/** The line starts with its line break, so that one that a crash has torn does not spoil the next. */
export function formatEntry(entry: RecordedEntry): string {
  const { time, event, hostId, name, detail, millis, mentions, tags = [] } = entry
  const rest = [...mentions, ...tags.map((tag) => TAG_PREFIX + tag)]
  return `\n${JSON.stringify([Math.round(time), event, hostId, name, detail, Math.round(millis), ...rest])}`
}

/** Splits text into the lines of `formatEntry`, without their line breaks. */
export function splitLines(text: string): string[] {
  return text.split('\n').filter((line) => line !== '')
}

/** Reads only a line's time, which is much cheaper than parsing it. NaN if the line is corrupt. */
export function readTime(line: string): number {
  return line.startsWith('[') ? readInteger(line, 1) : NaN
}

/** Reads the integer at an index without allocating a string. NaN if there is none. */
export function readInteger(text: string, start: number): number {
  if (text[start] === '-') return -readInteger(text, start + 1)
  let value = 0
  let end = start
  for (let digit; (digit = text.charCodeAt(end) - ZERO_CODE) >= 0 && digit <= 9; end++)
    value = 10 * value + digit
  return end === start ? NaN : value
}

/** @returns undefined if the line is corrupt */
export function parseEntry(line: string): RecordedEntry | undefined {
  const parsed = tryParseJson(line)
  const fields: readonly unknown[] = Array.isArray(parsed) ? parsed : []
  const [time, event, hostId, name, detail, millis, ...mentions] = fields
  if (!isInteger(time) || !isInteger(millis) || !mentions.every(isText)) return undefined
  if (!isText(event) || !isText(hostId) || !isText(name) || !isText(detail)) return undefined
  const entry = { time, event, hostId, name, detail, millis, mentions }
  const firstTag = mentions.findIndex((text) => text.startsWith(TAG_PREFIX))
  if (firstTag < 0) return entry
  const tags = mentions.slice(firstTag).map((tag) => tag.slice(TAG_PREFIX.length))
  return { ...entry, mentions: mentions.slice(0, firstTag), tags }
}

/** A line without mentions or tags. */
const PLAIN_LINE = /^\[(0|[1-9]\d{0,14}),(.*"),(0|[1-9]\d{0,14})\]$/

/**
 * Parses the excerpts of many agents. Most of their lines differ only in the two numbers, so the
 * rest is parsed once, and its strings are shared.
 */
export class EntryParser {
  /** Bounded by the excerpts. */
  private readonly known = new Map<string, RecordedEntry | undefined>();

  /** @param shift is added to each time */
  *parse(text: string, shift: Millis): Generator<RecordedEntry> {
    for (const line of splitLines(text)) {
      const [, time, rest, millis] = PLAIN_LINE.exec(line) ?? []
      const entry = rest ? getOrCompute(this.known, rest, () => parseEntry(line)) : parseEntry(line)
      if (entry === undefined) continue
      const { event, hostId, name, detail, mentions } = entry
      yield rest
        ? {
            time: Number(time) + shift,
            event,
            hostId,
            name,
            detail,
            millis: Number(millis),
            mentions,
          }
        : { ...entry, time: entry.time + shift }
    }
  }
}

export function matchesFilter(line: string, filter: HistoryFilter): boolean {
  const { since, until, subjects, mentions } = filter
  const time = readTime(line)
  if (!(time >= since && time <= until)) return false
  const entry = parseEntry(line)
  if (entry === undefined) return false
  return (
    subjects.length + mentions.length === 0 ||
    subjects.includes(entry.hostId) ||
    subjects.includes(entry.name) ||
    entry.mentions.some((name) => mentions.includes(name))
  )
}

const isText = (value: unknown): value is string => typeof value === 'string'
const isInteger = (value: unknown): value is number => Number.isSafeInteger(value)
