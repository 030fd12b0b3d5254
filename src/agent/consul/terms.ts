/**
 * Records which member was the primary of a database, and when. Patroni writes the name of the primary into
 * a key that its session holds, so a change of that key begins or ends a term. Terms are part of the
 * document, because the log of a single host would miss some.
 */
import type { HostId } from '../../gossip/identity.js'
import type { Document, Term } from './document.js'

/**
 * The current term and the last few failovers. Each term takes about 150 bytes of the size-limited
 * document that all databases share.
 */
const KEPT = 5
/**
 * A shared limit for all databases without a primary, so that removed databases do not accumulate.
 */
const KEPT_IDLE = 64
/**
 * If the same primary reacquires its key within this time, as after getting a new session, its term
 * continues.
 */
const AGAIN = 2000

/** The details of an update that are recorded in terms. */
export interface Maker {
  /** The agent that applies the update, which runs on the same host as the requesting Patroni. */
  readonly host: HostId
  /** Epoch milliseconds. */
  readonly now: number
  /** If the update expires a session, its last renewal. Null for an update requested by Patroni. */
  readonly heard: number | null
}

/** Returns `after` with the terms that the update begins and ends. */
export function withTerms(before: Document, after: Document, maker: Maker): Document {
  if (before.keys === after.keys) return after
  const [were, are] = [leadersIn(before), leadersIn(after)]
  let { terms } = after
  for (const key of new Set([...were.keys(), ...are.keys()]))
    if (were.get(key) !== are.get(key)) terms = changed(terms, databaseOf(key), are.get(key), maker)
  if (terms === after.terms) return after
  const led = [...are.keys()].map(databaseOf)
  let idle = 0
  const isKept = (term: Term): boolean => led.some((each) => isOf(term, each)) || idle++ < KEPT_IDLE
  return { ...after, terms: terms.filter(isKept) }
}

type Database = Pick<Term, 'namespace' | 'database'>

/** A missing namespace matches any namespace. */
export function isOf(term: Term, { namespace, database }: Database): boolean {
  return (
    term.database === database &&
    (term.namespace === undefined || namespace === undefined || term.namespace === namespace)
  )
}

/** Returns the terms after a database gets a new primary, or loses its primary. */
function changed(
  terms: readonly Term[],
  database: Database,
  primary: string | undefined,
  { host, now, heard }: Maker,
): readonly Term[] {
  const others = terms.filter((term) => !isOf(term, database))
  const [last, ...earlier] = terms
    .filter((term) => isOf(term, database))
    .map((term) => ({ ...term, ...database }))
  const ended = last && endedAt(last, now, heard)
  if (primary === undefined) return [...(ended ? [ended] : []), ...earlier, ...others]
  const isSame = ended?.primary === primary && now - ended.until < AGAIN
  // Despite clock skew between hosts, a term must start after the previous one started, and not
  // before it ended.
  const since = ended === undefined ? now : Math.max(now, ended.since + 1, ended.until)
  const begun = { ...database, primary, host, since, until: null, heard: null }
  const kept = isSame
    ? [{ ...ended, until: null, heard: null }, ...earlier]
    : [begun, ...(ended ? [ended] : []), ...earlier]
  return [...kept.slice(0, KEPT), ...others]
}

/**
 * Ends a term unless it has already ended. If this clock is behind, the end is clamped to the
 * term's start.
 */
function endedAt(term: Term, now: number, heard: number | null): Term & { readonly until: number } {
  if (term.until !== null) return { ...term, until: term.until }
  const until = Math.max(now, term.since)
  // Shift the renewal time along with the end, to preserve the interval that one clock measured.
  return { ...term, until, heard: heard === null ? null : heard + (until - now) }
}

/**
 * Matches a leader key, and captures the namespace and the scope. Without the first segment, the
 * namespace is `/`.
 */
const LEADER = /^(?:([^/]*)\/)?(.+)\/leader$/

function databaseOf(key: string): Database {
  const [, namespace = '', database = ''] = LEADER.exec(key) ?? []
  return { namespace, database }
}

/** Maps leader keys, such as `service/shop/leader`, to the name of the primary. */
function leadersIn({ keys }: Document): ReadonlyMap<string, string> {
  const found = new Map<string, string>()
  for (const [key, { value, session }] of keys) {
    if (session === '' || !LEADER.test(key)) continue
    const name = Buffer.from(value ?? '', 'base64').toString()
    // A member named `leader` has a matching key too, but its value is a JSON object.
    if (!name.startsWith('{')) found.set(key, name)
  }
  return found
}
