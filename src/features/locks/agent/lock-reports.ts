/**
 * Read-only lock routes: list the held locks, watch for changes, and show each lock voter's state
 * of one lock.
 */
import type { ServerResponse } from 'node:http'
import { formatIsoTime } from '../../../agent/events/iso-time.ts'
import { findMatchingNodes } from '../../../gossip/member-status.ts'
import type { Millis } from '../../../base/machine.ts'
import type { DeepReadonly, KnownFields } from '../../../client/api/response-types.ts'
import type { HeldLockEntry, LockPage } from '../../../client/api/lock-schemas.ts'
import type { ListedLock, VoterLockReport } from '../../../locks/lock-event.ts'
import type { LockValue } from '../../../locks/lock.ts'
import { getNodeName, type RingRecord } from '../../../cluster/record/record.ts'
import { describeHolder, LockError, createNoResponseError } from './lock-error.ts'
import type { AgentLocks } from './locks.ts'
import { HttpResponse, ALREADY_SENT } from '../../../agent/api/http-response.ts'
import { listKnownNodes, selectOnlyMatch } from '../../../operations/resolve-node.ts'
import type { ApiSources } from '../../../agent/api/sources.ts'
import type { Handlers } from '../../../agent/api/route-handler.ts'
import { HEARTBEAT_INTERVAL_MS, StreamSet } from '../../../agent/api/stream-set.ts'
import {
  toHolderJson,
  formatJsonLine,
  NDJSON_FORMAT,
  rejectInvalidLockName,
  toLockErrorResponse,
} from './lock-routes.ts'
import { refusalResponse, errorResponse } from '../../../agent/api/error-response.ts'
import { NO_WAIT, type Scope } from '../../../agent/system/scope.ts'
import { isRefusal } from '../../../operations/decision.ts'

// ---- Routes ----

export function createLockReportHandlers(locks: AgentLocks, sources: ApiSources) {
  const watch = new LockWatch(sources.scope, locks)
  const handlers = {
    'GET /v1/locks': async ({ query, request, response }) => {
      const { prefix = '', after = '' } = query
      const holder = resolveHolder(query.holder ?? '', sources)
      if (holder instanceof HttpResponse) return holder
      if (query.watch !== 'true')
        return listLockPage(locks, { prefix, holder }, after).then(respondOk, toLockErrorResponse)
      // Send only the headers for HEAD, without opening a stream.
      if (request.method === 'HEAD')
        return new HttpResponse(200, null, { 'content-type': NDJSON_FORMAT.contentType })
      if (watch.isFull) {
        const message = `The limit of ${MAX_LOCK_WATCHERS} lock watchers has been reached.`
        return errorResponse(503, 'events.full', message, 'Close a watch, or use another agent.')
      }
      watch.serve(response, { prefix, holder })
      return ALREADY_SENT
    },
    'GET /v1/locks/:name': async ({ params: { name } }) =>
      rejectInvalidLockName(name) ?? inspectLock(locks, name).then(respondOk, toLockErrorResponse),
  } satisfies Partial<Handlers>
  return { handlers, close: () => watch.close() }
}

/**
 * Returns the filter for a holder, or an error response if an address is ambiguous. A name is kept: it
 * selects the locks of all nodes that have it, including one that starts during a watch.
 */
function resolveHolder(reference: string, sources: ApiSources): string | HttpResponse {
  if (reference === '') return reference
  const matches = findMatchingNodes(
    listKnownNodes({ view: sources.view(), current: sources.record() }),
    reference,
  )
  if (matches.some(({ name }) => name === reference)) return reference
  const node = selectOnlyMatch(matches, reference)
  return isRefusal(node) ? refusalResponse(node) : (node?.hostId ?? reference)
}

function respondOk(body: object): HttpResponse {
  return new HttpResponse(200, body)
}

// ---- Listing ----

type HeldLock = DeepReadonly<KnownFields<HeldLockEntry>>
type HeldLockPage = DeepReadonly<KnownFields<LockPage>>

interface LockFilter {
  readonly prefix: string
  /** A node's name or host ID, or '' for all holders. */
  readonly holder: string
}

const LOCK_PAGE_SIZE = 1000

/**
 * Lists held locks in order of name.
 *
 * @throws {LockError} if too few lock voters respond
 */
async function listLockPage(
  locks: AgentLocks,
  { prefix, holder }: LockFilter,
  startAfter: string,
): Promise<HeldLockPage> {
  const entries: HeldLock[] = []
  let after = startAfter
  for (;;) {
    // Always fetch a full page, because the holder filter may match only a few of its locks.
    const response = await locks.list(after, prefix, LOCK_PAGE_SIZE)
    const record = locks.host.record()
    if (response.kind === 'lock.unanswered') throw createNoResponseError(response.why, locks.host)
    const all = response.locks.map((lock) => toHeldLock(lock, record))
    const matching = all.filter((entry) => holder === '' || isHeldBy(entry, holder))
    const fitting = matching.slice(0, LOCK_PAGE_SIZE - entries.length)
    entries.push(...fitting)
    if (fitting.length < matching.length)
      return { locks: entries, next: entries.at(-1)?.name ?? null }
    if (response.next === null || entries.length >= LOCK_PAGE_SIZE)
      return { locks: entries, next: response.next }
    after = response.next
  }
}

function toHeldLock(lock: ListedLock, record: RingRecord | undefined): HeldLock {
  const { hostId, name, since, note } = describeHolder(lock.holder, record)
  const { token, waiting } = lock
  const holder = { hostId, name }
  return { name: lock.name, token, holder, since: formatIsoTime(since), note, waiting }
}

function isHeldBy({ holder }: HeldLock, nameOrHostId: string): boolean {
  return findMatchingNodes([holder], nameOrHostId).length > 0
}

// ---- Watching ----

export const MAX_LOCK_WATCHERS = 16
/** A watcher sees only this many locks, the first in order of name. */
export const MAX_WATCHED_LOCKS = 10_000
/**
 * How often each watcher polls the lock voters. A lock that is held for a shorter time may be
 * missed.
 */
const POLL_INTERVAL_MS: Millis = 1000
/** Send buffer limit per watcher. The first message can list `MAX_WATCHED_LOCKS` locks. */
const MAX_UNSENT_BYTES = 4 * 1024 * 1024

/** The result of one poll. */
interface LockListing {
  readonly entries: ReadonlyMap<string, HeldLock>
  /** The last name covered by a truncated listing, or null if the listing is complete. */
  readonly end: string | null
}

/** `?watch=true`: streams the held locks and then their changes as JSON lines. */
class LockWatch extends StreamSet {
  private readonly locks: AgentLocks

  constructor(scope: Scope, locks: AgentLocks) {
    const format = { ...NDJSON_FORMAT, heartbeatIntervalMs: HEARTBEAT_INTERVAL_MS }
    super(scope, MAX_UNSENT_BYTES, MAX_LOCK_WATCHERS, format)
    this.locks = locks
  }

  serve(response: ServerResponse, filter: LockFilter): void {
    const scope = this.scope.child(NO_WAIT)
    this.openStream(response, NDJSON_FORMAT.heartbeat, () => void scope.close())
    const send = (message: object): void => this.write(response, formatJsonLine(message))
    let lastSent: ReadonlyMap<string, HeldLock> | undefined // bounded: twice `MAX_WATCHED_LOCKS`
    let lastErrorCode = ''
    const poll = async (): Promise<void> => {
      const current = await this.listHeldLocks(filter)
      if (current instanceof LockError) {
        if (current.code !== lastErrorCode) send({ event: 'unanswered', why: current.message })
        lastErrorCode = current.code
      } else {
        const before = lastSent ?? new Map<string, HeldLock>()
        const isListed = (name: string): boolean => current.end === null || name <= current.end
        const change = diffLocks(before, current.entries, isListed)
        if (
          lastSent === undefined ||
          lastErrorCode !== '' ||
          change.held.length + change.free.length > 0
        )
          send({ event: 'locks', ...change })
        lastErrorCode = ''
        // A lock beyond the end of a truncated listing may still be held, so keep its last known
        // state.
        const unlisted = [...before].filter(([name]) => !isListed(name)).slice(0, MAX_WATCHED_LOCKS)
        lastSent = new Map([...current.entries, ...unlisted])
      }
    }
    scope.every(POLL_INTERVAL_MS, poll, 0)
  }

  private async listHeldLocks(filter: LockFilter): Promise<LockListing | LockError> {
    const entries = new Map<string, HeldLock>()
    try {
      let end: string | null = ''
      while (end !== null && entries.size < MAX_WATCHED_LOCKS) {
        const page: HeldLockPage = await listLockPage(this.locks, filter, end)
        for (const entry of page.locks) entries.set(entry.name, entry)
        end = page.next
      }
      return { entries, end }
    } catch (error) {
      if (error instanceof LockError) return error
      throw error
    }
  }
}

/** Returns the new or changed locks, and the names of released locks within the listed range. */
function diffLocks(
  before: ReadonlyMap<string, HeldLock>,
  current: ReadonlyMap<string, HeldLock>,
  isListed: (name: string) => boolean,
): { readonly held: readonly HeldLock[]; readonly free: readonly string[] } {
  const held = [...current.values()].filter((entry) => {
    const previous = before.get(entry.name)
    return previous?.token !== entry.token || previous.waiting !== entry.waiting
  })
  return { held, free: [...before.keys()].filter((name) => !current.has(name) && isListed(name)) }
}

// ---- Single lock ----

/**
 * Reports a lock's state overall and on each voter.
 *
 * @throws {LockError} if there are no lock voters
 */
async function inspectLock(locks: AgentLocks, name: string) {
  const response = await locks.inspect(name)
  const record = locks.host.record()
  if (response.kind === 'lock.unanswered') throw createNoResponseError(response.why, locks.host)
  const { value, sights, voters } = response
  const isKnown = sights.length > voters.length / 2
  return {
    name,
    state: isKnown ? (value.holder === null ? 'free' : 'held') : 'unknown',
    ...toLockValueJson(value, record),
    voters: voters.map((voter) => ({
      hostId: voter,
      name: getNodeName(record, voter),
      ...toVoterJson(
        sights.find((report) => report.voter === voter),
        record,
      ),
    })),
  }
}

function toVoterJson(report: VoterLockReport | undefined, record: RingRecord | undefined) {
  if (report === undefined) return { answers: false }
  const waiting = report.waiting.map((hostId) => getNodeName(record, hostId))
  const silence = report.silence === null ? null : Math.round(report.silence)
  return { answers: true, ...toLockValueJson(report.value, record), silence, waiting }
}

function toLockValueJson({ token, holder }: LockValue, record: RingRecord | undefined) {
  return { token, holder: holder === null ? null : toHolderJson(describeHolder(holder, record)) }
}
