/**
 * Records which member was the primary of a database, and when. Patroni writes the name of the
 * primary into a key that its session holds, so a change of that key begins or ends a term. Terms
 * are part of the document, because the log of a single host would miss some.
 */
import type { HostId } from '../../../gossip/identity.ts'
import type { ConsulDocument, Term } from './document.ts'

/**
 * The current term and the last few failovers. Each term takes about 150 bytes of the size-limited
 * document that all databases share.
 */
const MAX_TERMS_PER_DATABASE = 5
/**
 * A shared limit for all databases without a primary, so that removed databases do not accumulate.
 */
const MAX_LEADERLESS_TERMS = 64
/**
 * If the same primary reacquires its key within this time, as after getting a new session, its term
 * continues.
 */
const TERM_MERGE_WINDOW_MS = 2000

/** The details of an update that are recorded in terms. */
export interface UpdateContext {
  /** The agent that applies the update, which runs on the same host as the requesting Patroni. */
  readonly host: HostId
  /** Epoch milliseconds. */
  readonly now: number
  /** If the update expires a session, its last renewal. Null for an update requested by Patroni. */
  readonly lastRenewedAt: number | null
}

/** Returns `after` with the terms that the update begins and ends. */
export function updateTerms(
  before: ConsulDocument,
  after: ConsulDocument,
  context: UpdateContext,
): ConsulDocument {
  if (before.keys === after.keys) return after
  const oldLeaders = findLeaders(before)
  const newLeaders = findLeaders(after)
  let { terms } = after
  for (const key of new Set([...oldLeaders.keys(), ...newLeaders.keys()]))
    if (oldLeaders.get(key) !== newLeaders.get(key))
      terms = applyPrimaryChange(terms, parseLeaderKey(key), newLeaders.get(key), context)
  if (terms === after.terms) return after
  const databasesWithLeader = [...newLeaders.keys()].map(parseLeaderKey)
  let leaderlessCount = 0
  const isKept = (term: Term): boolean =>
    databasesWithLeader.some((each) => isTermOfDatabase(term, each)) ||
    leaderlessCount++ < MAX_LEADERLESS_TERMS
  return { ...after, terms: terms.filter(isKept) }
}

type Database = Pick<Term, 'namespace' | 'database'>

/** A missing namespace matches any namespace. */
export function isTermOfDatabase(term: Term, { namespace, database }: Database): boolean {
  return (
    term.database === database &&
    (term.namespace === undefined || namespace === undefined || term.namespace === namespace)
  )
}

/** Returns the terms after a database gets a new primary, or loses its primary. */
function applyPrimaryChange(
  terms: readonly Term[],
  database: Database,
  primary: string | undefined,
  { host, now, lastRenewedAt }: UpdateContext,
): readonly Term[] {
  const others = terms.filter((term) => !isTermOfDatabase(term, database))
  const [last, ...earlier] = terms
    .filter((term) => isTermOfDatabase(term, database))
    .map((term) => ({ ...term, ...database }))
  const ended = last && endTerm(last, now, lastRenewedAt)
  if (primary === undefined) return [...(ended ? [ended] : []), ...earlier, ...others]
  const continuesTerm = ended?.primary === primary && now - ended.until < TERM_MERGE_WINDOW_MS
  // Despite clock skew between hosts, a term must start after the previous one started, and not
  // before it ended.
  const since = ended === undefined ? now : Math.max(now, ended.since + 1, ended.until)
  const newTerm = { ...database, primary, host, since, until: null, heard: null }
  const kept = continuesTerm
    ? [{ ...ended, until: null, heard: null }, ...earlier]
    : [newTerm, ...(ended ? [ended] : []), ...earlier]
  return [...kept.slice(0, MAX_TERMS_PER_DATABASE), ...others]
}

/**
 * Ends a term unless it has already ended. If this clock is behind, the end is clamped to the
 * term's start.
 */
function endTerm(
  term: Term,
  now: number,
  lastRenewedAt: number | null,
): Term & { readonly until: number } {
  if (term.until !== null) return { ...term, until: term.until }
  const until = Math.max(now, term.since)
  // Shift the renewal time along with the end, to preserve the interval that one clock measured.
  return { ...term, until, heard: lastRenewedAt === null ? null : lastRenewedAt + (until - now) }
}

/**
 * Matches a leader key, and captures the namespace and the scope. Without the first segment, the
 * namespace is `/`.
 */
const LEADER_KEY_PATTERN = /^(?:([^/]*)\/)?(.+)\/leader$/

function parseLeaderKey(key: string): Database {
  const [, namespace = '', database = ''] = LEADER_KEY_PATTERN.exec(key) ?? []
  return { namespace, database }
}

/** Maps leader keys, such as `service/shop/leader`, to the name of the primary. */
function findLeaders({ keys }: ConsulDocument): ReadonlyMap<string, string> {
  const leaders = new Map<string, string>()
  for (const [key, { value, session }] of keys) {
    if (session === '' || !LEADER_KEY_PATTERN.test(key)) continue
    const name = Buffer.from(value ?? '', 'base64').toString()
    // A member named `leader` has a matching key too, but its value is a JSON object.
    if (!name.startsWith('{')) leaders.set(key, name)
  }
  return leaders
}
