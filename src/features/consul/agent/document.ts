/**
 * Consul's keys and sessions as one immutable document, with a function for each change. Because it
 * is one document, a session and its keys end in a single step. The index is Consul's: it grows by
 * one with each change that a blocking query may wait for.
 */
import * as v from 'valibot'
import { tryParseJson } from '../../../base/wire/json.ts'

const entrySchema = v.object({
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
export type ConsulEntry = v.InferOutput<typeof entrySchema>

const sessionSchema = v.object({
  name: v.string(),
  /** In milliseconds. */
  ttl: v.number(),
  /** What happens to the session's keys when it ends. */
  behavior: v.picklist(['delete', 'release']),
  /**
   * The number of renewals. An agent that sees the same number for twice the ttl may end the
   * session.
   */
  renewals: v.number(),
})
export type ConsulSession = v.InferOutput<typeof sessionSchema>

const termSchema = v.object({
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
  /** The session's last renewal, if the term ended by its expiry. The stored name is frozen. */
  heard: v.nullable(v.number()),
})
/** A period in which one member was the primary of a database. */
export type Term = v.InferOutput<typeof termSchema>

/**
 * The stored JSON form. Keys and sessions are lists of pairs, because an object would lose a key
 * named `__proto__`.
 */
const documentSchema = v.object({
  index: v.number(),
  keys: v.array(v.tuple([v.string(), entrySchema])),
  sessions: v.array(v.tuple([v.string(), sessionSchema])),
  terms: v.array(termSchema),
})

export interface ConsulDocument {
  readonly index: number
  /**
   * Like the sessions, bounded by the size limit of the value register that stores the document.
   */
  readonly keys: ReadonlyMap<string, ConsulEntry>
  readonly sessions: ReadonlyMap<string, ConsulSession>
  /** Newest first for each database. Bounded by `terms.ts`. */
  readonly terms: readonly Term[]
}

export const EMPTY_DOCUMENT: ConsulDocument = {
  index: 0,
  keys: new Map(),
  sessions: new Map(),
  terms: [],
}

/** Returns undefined if the text is malformed. */
export function parseDocument(text: string): ConsulDocument | undefined {
  if (text === '') return EMPTY_DOCUMENT
  const parsed = v.safeParse(documentSchema, tryParseJson(text))
  if (!parsed.success) return undefined
  const { keys, sessions } = parsed.output
  return { ...parsed.output, keys: new Map(keys), sessions: new Map(sessions) }
}

export function serializeDocument(document: ConsulDocument): string {
  const { keys, sessions } = document
  return JSON.stringify({ ...document, keys: [...keys], sessions: [...sessions] })
}

/**
 * The document after an operation, and the operation's result. If nothing changed, the document is
 * the same object.
 */
export type UpdateResult<T> = readonly [next: ConsulDocument, result: T]

export function createSession(
  document: ConsulDocument,
  id: string,
  settings: Omit<ConsulSession, 'renewals'>,
): UpdateResult<string> {
  const sessions = new Map(document.sessions).set(id, { ...settings, renewals: 0 })
  return [{ ...document, index: document.index + 1, sessions }, id]
}

/** Leaves the index as it is, because no query waits for a renewal. */
export function renewSession(
  document: ConsulDocument,
  id: string,
): UpdateResult<ConsulSession | undefined> {
  const found = document.sessions.get(id)
  if (found === undefined) return [document, undefined]
  const renewed = { ...found, renewals: found.renewals + 1 }
  return [{ ...document, sessions: new Map(document.sessions).set(id, renewed) }, renewed]
}

/**
 * Ends a session unless it has been renewed meanwhile.
 * @param renewals the renewal count that the caller last saw
 */
export function endSession(
  document: ConsulDocument,
  id: string,
  renewals: number,
): UpdateResult<boolean> {
  const found = document.sessions.get(id)
  if (found?.renewals !== renewals) return [document, false]
  const index = document.index + 1
  const sessions = new Map(document.sessions)
  sessions.delete(id)
  const keys = new Map(document.keys)
  for (const [key, stored] of document.keys) {
    if (stored.session !== id) continue
    if (found.behavior === 'delete') keys.delete(key)
    else keys.set(key, { ...stored, session: '', modified: index })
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

/** `conflict`: the check-and-set index differs, or another session holds the key. */
export type PutKeyResult = 'written' | 'conflict' | 'unknown-session'

export function putKey(
  document: ConsulDocument,
  key: string,
  put: ConsulPut,
): UpdateResult<PutKeyResult> {
  const { value, flags = 0, cas, acquire = '' } = put
  const old = document.keys.get(key)
  if (cas !== undefined && (old?.modified ?? 0) !== cas) return [document, 'conflict']
  if (acquire !== '') {
    if (!document.sessions.has(acquire)) return [document, 'unknown-session']
    if (old !== undefined && old.session !== '' && old.session !== acquire)
      return [document, 'conflict']
  }
  const isNewlyAcquired = acquire !== '' && old?.session !== acquire
  // As in Consul, rewriting the same value is a no-op that does not wake blocking queries.
  if (old !== undefined && !isNewlyAcquired && old.value === value && old.flags === flags)
    return [document, 'written']
  const index = document.index + 1
  const next = {
    value,
    flags,
    created: old?.created ?? index,
    modified: index,
    locks: (old?.locks ?? 0) + (isNewlyAcquired ? 1 : 0),
    session: acquire === '' ? (old?.session ?? '') : acquire,
  }
  return [{ ...document, index, keys: new Map(document.keys).set(key, next) }, 'written']
}

/** With `recurse`, deletes all keys that have `key` as a prefix. */
export function deleteKey(
  document: ConsulDocument,
  key: string,
  { cas, recurse }: Pick<ConsulPut, 'cas'> & { readonly recurse: boolean },
): UpdateResult<boolean> {
  // As in Consul, deleting a missing key succeeds for any index.
  if (cas !== undefined && (document.keys.get(key)?.modified ?? cas) !== cas)
    return [document, false]
  const deleted = selectKeys(document, key, recurse).map(([name]) => name)
  if (deleted.length === 0) return [document, true]
  const keys = new Map(document.keys)
  for (const name of deleted) keys.delete(name)
  return [{ ...document, index: document.index + 1, keys }, true]
}

/**
 * Returns the entry of a key or, with `recurse`, the entries of all keys with that prefix, sorted.
 */
export function selectKeys(
  { keys }: ConsulDocument,
  key: string,
  recurse: boolean,
): readonly (readonly [string, ConsulEntry])[] {
  const found = keys.get(key)
  if (!recurse) return found === undefined ? [] : [[key, found]]
  return [...keys].filter(([name]) => name.startsWith(key)).sort(([a], [b]) => (a < b ? -1 : 1))
}

/** The index that a reader of a key gets. A blocking query ends when it grows. */
export function getQueryIndex(document: ConsulDocument, key: string, recurse: boolean): number {
  const found = recurse ? undefined : document.keys.get(key)
  return Math.max(1, found?.modified ?? document.index)
}
