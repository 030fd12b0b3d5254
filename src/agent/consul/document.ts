/**
 * Consul's keys and sessions as one immutable document, with a function for each change. Because it is one
 * document, a session and its keys end in a single step. The index is Consul's: it grows by one with each
 * change that a blocking query may wait for.
 */
import * as v from 'valibot'
import { parsedJson } from '../../base/json.js'

const entry = v.object({
  /** In base64, as Consul sends it; null for an empty value. */
  value: v.nullable(v.string()),
  flags: v.number(),
  created: v.number(),
  modified: v.number(),
  /** The number of times that a session has acquired the key. */
  locks: v.number(),
  /** The id of the session that holds the key; '' for none. */
  session: v.string(),
})
export type ConsulEntry = v.InferOutput<typeof entry>

const session = v.object({
  name: v.string(),
  /** In milliseconds. */
  ttl: v.number(),
  /** What happens to the session's keys when it ends. */
  behavior: v.picklist(['delete', 'release']),
  /** The number of renewals. An agent that sees the same number for twice the ttl may end the session. */
  renewals: v.number(),
})
export type Session = v.InferOutput<typeof session>

const term = v.object({
  /**
   * The Patroni namespace, or '' for `/`. Terms written by older versions have none, and match any
   * database with the same scope.
   */
  namespace: v.optional(v.string()),
  /** The scope in Patroni's configuration. */
  database: v.string(),
  /** The name of the Patroni member that accepts writes. */
  primary: v.string(),
  /** The host ID of the agent that the primary's Patroni uses. */
  host: v.string(),
  /** In epoch milliseconds, like `until` and `heard`. */
  since: v.number(),
  /** Null for the current primary. */
  until: v.nullable(v.number()),
  /** If the term ended because its session expired, the time of the last renewal. */
  heard: v.nullable(v.number()),
})
/** A period in which one member was the primary of a database. */
export type Term = v.InferOutput<typeof term>

/**
 * The stored JSON form. Keys and sessions are lists of pairs, because an object would lose a key
 * named `__proto__`.
 */
const shape = v.object({
  index: v.number(),
  keys: v.array(v.tuple([v.string(), entry])),
  sessions: v.array(v.tuple([v.string(), session])),
  terms: v.array(term),
})

export interface Document {
  readonly index: number
  /**
   * Like the sessions, bounded by the size limit of the value register that stores the document.
   */
  readonly keys: ReadonlyMap<string, ConsulEntry>
  readonly sessions: ReadonlyMap<string, Session>
  /** Newest first for each database. Bounded by `terms.ts`. */
  readonly terms: readonly Term[]
}

export const EMPTY: Document = { index: 0, keys: new Map(), sessions: new Map(), terms: [] }

/** Returns undefined if the text is malformed. */
export function documentIn(text: string): Document | undefined {
  if (text === '') return EMPTY
  const read = v.safeParse(shape, parsedJson(text))
  if (!read.success) return undefined
  const { keys, sessions } = read.output
  return { ...read.output, keys: new Map(keys), sessions: new Map(sessions) }
}

export function textOf(document: Document): string {
  const { keys, sessions } = document
  return JSON.stringify({ ...document, keys: [...keys], sessions: [...sessions] })
}

/**
 * The document after an operation, and the operation's result. If nothing changed, the document is
 * the same object.
 */
export type Changed<T> = readonly [next: Document, answer: T]

export function createSession(
  document: Document,
  id: string,
  begun: Omit<Session, 'renewals'>,
): Changed<string> {
  const sessions = new Map(document.sessions).set(id, { ...begun, renewals: 0 })
  return [{ ...document, index: document.index + 1, sessions }, id]
}

/** Leaves the index as it is, because no query waits for a renewal. */
export function renewSession(document: Document, id: string): Changed<Session | undefined> {
  const found = document.sessions.get(id)
  if (found === undefined) return [document, undefined]
  const renewed = { ...found, renewals: found.renewals + 1 }
  return [{ ...document, sessions: new Map(document.sessions).set(id, renewed) }, renewed]
}

/**
 * Ends a session unless it has been renewed meanwhile.
 * @param renewals the renewal count that the caller last saw
 */
export function endSession(document: Document, id: string, renewals: number): Changed<boolean> {
  const found = document.sessions.get(id)
  if (found?.renewals !== renewals) return [document, false]
  const index = document.index + 1
  const sessions = new Map(document.sessions)
  sessions.delete(id)
  const keys = new Map(document.keys)
  for (const [key, held] of document.keys) {
    if (held.session !== id) continue
    if (found.behavior === 'delete') keys.delete(key)
    else keys.set(key, { ...held, session: '', modified: index })
  }
  return [{ ...document, index, sessions, keys }, true]
}

interface ConsulPut {
  readonly value: string | null
  readonly flags?: number | undefined
  /**
   * Check-and-set: write only if the key was last modified at this index. 0 requires that the key
   * does not exist.
   */
  readonly cas?: number | undefined
  /** The session that is to acquire the key. */
  readonly acquire?: string | undefined
}

/**
 * The result is whether the value was written, or undefined if the acquiring session does not
 * exist.
 */
export function putKey(
  document: Document,
  key: string,
  put: ConsulPut,
): Changed<boolean | undefined> {
  const { value, flags = 0, cas, acquire = '' } = put
  const old = document.keys.get(key)
  if (cas !== undefined && (old?.modified ?? 0) !== cas) return [document, false]
  if (acquire !== '') {
    if (!document.sessions.has(acquire)) return [document, undefined]
    if (old !== undefined && old.session !== '' && old.session !== acquire) return [document, false]
  }
  const isTaken = acquire !== '' && old?.session !== acquire
  // As in Consul, rewriting the same value is a no-op that does not wake blocking queries.
  if (old !== undefined && !isTaken && old.value === value && old.flags === flags)
    return [document, true]
  const index = document.index + 1
  const next = {
    value,
    flags,
    created: old?.created ?? index,
    modified: index,
    locks: (old?.locks ?? 0) + (isTaken ? 1 : 0),
    session: acquire === '' ? (old?.session ?? '') : acquire,
  }
  return [{ ...document, index, keys: new Map(document.keys).set(key, next) }, true]
}

/** With `recurse`, deletes all keys that have `key` as a prefix. */
export function deleteKey(
  document: Document,
  key: string,
  { cas, recurse }: Pick<ConsulPut, 'cas'> & { readonly recurse: boolean },
): Changed<boolean> {
  // As in Consul, deleting a missing key succeeds for any index.
  if (cas !== undefined && (document.keys.get(key)?.modified ?? cas) !== cas)
    return [document, false]
  const gone = keysAt(document, key, recurse).map(([name]) => name)
  if (gone.length === 0) return [document, true]
  const keys = new Map(document.keys)
  for (const name of gone) keys.delete(name)
  return [{ ...document, index: document.index + 1, keys }, true]
}

/**
 * Returns the entry of a key or, with `recurse`, the entries of all keys with that prefix, sorted.
 */
export function keysAt(
  { keys }: Document,
  key: string,
  recurse: boolean,
): readonly (readonly [string, ConsulEntry])[] {
  const found = keys.get(key)
  if (!recurse) return found === undefined ? [] : [[key, found]]
  return [...keys].filter(([name]) => name.startsWith(key)).sort(([a], [b]) => (a < b ? -1 : 1))
}

/** The index that a reader of a key gets. A blocking query ends when it grows. */
export function indexAt(document: Document, key: string, recurse: boolean): number {
  const found = recurse ? undefined : document.keys.get(key)
  return Math.max(1, found?.modified ?? document.index)
}
