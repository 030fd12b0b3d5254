/**
 * Queries for operators: lists the held locks, and shows each voter's state of one lock. A query
 * goes to all voters, and combines their replies (`acceptor-reports.ts`).
 */
import { NEVER, type Millis } from '../base/machine.ts'
import { utf8Length } from '../base/utf8.ts'
import type { HostId } from '../gossip/identity.ts'
import { majority } from '../cluster/record/record.ts'
import type { ListedLock, LockCommand, VoterLockReport } from './lock-event.ts'
import type { LockBodyByKind, LockBody } from './lock-message.ts'
import type { LockOutbox } from './lock-outbox.ts'
import { MAX_LOCK_NAME_BYTES, type LockValue } from './lock.ts'
import { MAX_CLOCK_DRIFT } from './timing.ts'

type InspectionCommand = Extract<LockCommand, { kind: 'lock.list' | 'lock.look' }>
type InspectionReply = LockBodyByKind<'listed' | 'inspected'>

interface PendingQuery {
  readonly command: InspectionCommand
  readonly voters: readonly HostId[]
  /** At most one per voter. */
  readonly replies: Map<HostId, InspectionReply>
  readonly deadline: Millis
}

/** How long a query waits for replies. A live voter responds within this time. */
const QUERY_TIMEOUT_MS: Millis = 1000
/** Beyond this limit, the oldest query is finished early to make room for a new one. */
const MAX_PENDING_QUERIES = 256
const MAX_LOCKS_PER_PAGE = 1000

export class LockQueries {
  private readonly outbox: LockOutbox
  /** Keyed by query ID, oldest first; at most `MAX_PENDING_QUERIES`. */
  private readonly queries = new Map<number, PendingQuery>()

  constructor(outbox: LockOutbox) {
    this.outbox = outbox
  }

  get wakeAt(): Millis {
    const [oldest] = this.queries.values()
    return oldest?.deadline ?? NEVER
  }

  start(command: InspectionCommand, voters: readonly HostId[], now: Millis): void {
    const { query } = command
    if (voters.length === 0)
      return this.outbox.event({ kind: 'lock.unanswered', query, why: 'ring' })
    // A prefix longer than any name matches nothing, and the voters could not decode it.
    if (command.kind === 'lock.list' && utf8Length(command.prefix) > MAX_LOCK_NAME_BYTES)
      return this.outbox.event({ kind: 'lock.listed', query, locks: [], next: null })
    const [oldest] = this.queries.keys()
    if (oldest !== undefined && this.queries.size === MAX_PENDING_QUERIES) this.finish(oldest)
    this.queries.set(query, {
      command,
      voters,
      replies: new Map(),
      deadline: now + QUERY_TIMEOUT_MS,
    })
    const body: LockBody =
      command.kind === 'lock.look'
        ? { kind: 'inspect', query, name: command.name }
        : {
            kind: 'list',
            query,
            after: command.after,
            prefix: command.prefix,
            limit: Math.min(command.most, MAX_LOCKS_PER_PAGE),
          }
    for (const voter of voters) this.outbox.sendMessage(voter, body)
  }

  handleReply(from: HostId, reply: InspectionReply): void {
    const query = this.queries.get(reply.query)
    if (query === undefined) return
    query.replies.set(from, reply)
    if (hasEnoughReplies(query)) this.finish(reply.query)
  }

  tick(now: Millis): void {
    for (const [query, { deadline }] of this.queries) {
      if (now < deadline) return
      this.finish(query)
    }
  }

  private finish(queryId: number): void {
    const query = this.queries.get(queryId)
    if (query === undefined) return
    this.queries.delete(queryId)
    const { command, voters, replies } = query
    const needed = majority(voters.length)
    const missingReplies = voters.length - replies.size
    if (command.kind === 'lock.list') {
      if (replies.size < needed)
        return this.outbox.event({ kind: 'lock.unanswered', query: queryId, why: 'majority' })
      const { grants, next } = mergePages(replies.values())
      const locks = [...grants.values()].flatMap(
        (each) => findLatestGrant(each, needed - missingReplies) ?? [],
      )
      locks.sort((a, b) => (a.name < b.name ? -1 : 1))
      return this.outbox.event({ kind: 'lock.listed', query: queryId, locks, next })
    }
    const reports = [...replies.values()].flatMap((reply): VoterLockReport[] =>
      reply.kind === 'inspected' ? [reply.report] : [],
    )
    const { name } = command
    const value = resolveLockValue(reports, needed - missingReplies)
    this.outbox.event({ kind: 'lock.seen', query: queryId, name, value, sights: reports, voters })
  }
}

/**
 * Whether a query can finish. Inspecting one lock needs all voters; a listing needs only enough
 * that the missing replies cannot change the result.
 */
function hasEnoughReplies({ command, voters, replies }: PendingQuery): boolean {
  const needed = majority(voters.length)
  const missingReplies = voters.length - replies.size
  if (missingReplies === 0) return true
  if (command.kind === 'lock.look' || replies.size < needed) return false
  const { grants } = mergePages(replies.values())
  return [...grants.values()].every(
    (each) => findLatestGrant(each, needed) === findLatestGrant(each, needed - missingReplies),
  )
}

/** Groups the listed locks by name, up to the last name that every voter's page covers. */
function mergePages(replies: Iterable<InspectionReply>): {
  readonly grants: ReadonlyMap<string, readonly ListedLock[]>
  readonly next: string | null
} {
  const lists = [...replies].flatMap((reply) => (reply.kind === 'listed' ? [reply] : []))
  const ends = lists.flatMap(({ hasMore, locks }) => (hasMore ? [locks.at(-1)?.name ?? ''] : []))
  const next = ends.sort()[0] ?? null
  const locks = lists.flatMap((list) => list.locks)
  const covered = next === null ? locks : locks.filter(({ name }) => name <= next)
  return { grants: Map.groupBy(covered, ({ name }) => name), next }
}

/**
 * Returns the latest grant that at least `needed` voters report. A single voter may have missed a
 * release, or lost it in a restart, and still report the old holder.
 */
function findLatestGrant<G extends { readonly token: number }>(
  grants: readonly G[],
  needed: number,
): G | undefined {
  const [first, ...others] = [...grants].sort((a, b) => b.token - a.token)
  if (first === undefined) return undefined
  const older = others.filter(({ token }) => token < first.token)
  return grants.length - older.length >= needed ? first : findLatestGrant(older, needed)
}

/**
 * Derives the value of a lock from the voters' reports.
 * @param needed number of voters that must agree on a grant
 */
function resolveLockValue(reports: readonly VoterLockReport[], needed: number): LockValue {
  const values = reports.map(({ value }) => value)
  const grant = findLatestGrant(
    values.filter(({ holder }) => holder !== null),
    needed,
  )
  // One voter that saw the release is enough, because only the holder can release a grant, and only
  // once.
  const isReleased = values.some(({ token, holder }) => holder === null && token === grant?.token)
  // A holder whose lease has expired has lost the lock, even if no other agent has requested it
  // since.
  const liveReports = reports.filter(
    (report) => report.value.token === grant?.token && showsLiveHolder(report),
  )
  if (grant !== undefined && !isReleased && liveReports.length >= needed) return grant
  return { token: Math.max(0, ...values.map(({ token }) => token)), holder: null }
}

/** Whether a voter reports a holder whose lease has not expired. */
function showsLiveHolder({ value, silence }: VoterLockReport): boolean {
  return value.holder !== null && (silence ?? 0) < value.holder.session.ttl * (1 + MAX_CLOCK_DRIFT)
}
