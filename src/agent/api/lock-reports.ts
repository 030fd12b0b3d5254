/**
 * Read-only lock routes: list the held locks, watch for changes, and show each lock voter's state
 * of one lock.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ServerResponse } from 'node:http'
import type { Millis } from '../../base/machine.js'
import type { Fixed, Known } from '../../client/known.js'
import type { HeldLockAnswer, LockPage } from '../../client/lock-answers.js'
import type { ListedLock, VoterSight } from '../../cluster/locks/lock-event.js'
import type { LockValue } from '../../cluster/locks/lock.js'
import { nameIn, type RingRecord } from '../../cluster/record/record.js'
import { holderOf, LockError, unansweredOf } from '../locks/lock-error.js'
import type { AgentLocks } from '../locks/locks.js'
import { HttpAnswer, SENT } from './answer.js'
import type { Handlers } from './asked.js'
import { BEAT_EVERY, Listeners } from './listeners.js'
import { holderAnswer, lineOf, LINES, nameRefusal, refusalOf } from './lock-clients.js'
import { refuse } from './refusal.js'
import type { ApiSources } from './sources.js'

// ---- Routes ----

export function lockReportHandlers({ locks }: ApiSources) {
  const watch = new LockWatch(locks)
  const handlers = {
    'GET /v1/locks': async ({ query, request, response }) => {
      const { prefix = '', holder = '', after = '' } = query
      if (query.watch !== 'true')
        return lockPage(locks, { prefix, holder }, after).then(answered, refusalOf)
      // Send only the headers for HEAD, without opening a stream.
      if (request.method === 'HEAD')
        return new HttpAnswer(200, null, { 'content-type': LINES.type })
      if (watch.full) {
        const message = `The limit of ${LOCK_WATCHERS} lock watchers has been reached.`
        return refuse(503, 'events.full', message, 'Close a watch, or use another agent.')
      }
      watch.serve(response, { prefix, holder })
      return SENT
    },
    'GET /v1/locks/:name': async ({ names: { name } }) =>
      nameRefusal(name) ?? lockStory(locks, name).then(answered, refusalOf),
  } satisfies Partial<Handlers>
  return { handlers, close: () => watch.close() }
}

function answered(body: object): HttpAnswer {
  return new HttpAnswer(200, body)
}

// ---- Listing ----

type HeldLock = Fixed<Known<HeldLockAnswer>>

interface LockFilter {
  readonly prefix: string
  /** A node's name or host ID, or '' for all holders. */
  readonly holder: string
}

const LOCK_PAGE = 1000

/**
 * Lists held locks in order of name.
 *
 * @throws {LockError} if too few lock voters respond
 */
async function lockPage(
  locks: AgentLocks,
  { prefix, holder }: LockFilter,
  from: string,
): Promise<Fixed<Known<LockPage>>> {
  const rows: HeldLock[] = []
  let after = from
  for (;;) {
    // Always fetch a full page, because the holder filter may match only a few of its locks.
    const answer = await locks.list(after, prefix, LOCK_PAGE)
    const record = locks.host.record()
    if (answer.kind === 'lock.unanswered') throw unansweredOf(answer.why, locks.host)
    const all = answer.locks.map((lock) => rowOf(lock, record))
    const found = all.filter((row) => holder === '' || isHeldBy(row, holder))
    const fitting = found.slice(0, LOCK_PAGE - rows.length)
    rows.push(...fitting)
    if (fitting.length < found.length) return { locks: rows, next: rows.at(-1)?.name ?? null }
    if (answer.next === null || rows.length >= LOCK_PAGE) return { locks: rows, next: answer.next }
    after = answer.next
  }
}

function rowOf(lock: ListedLock, record: ReturnType<AgentLocks['host']['record']>): HeldLock {
  const { hostId, name, since, note } = holderOf(lock.holder, record)
  const { token, waiting } = lock
  const holder = { hostId, name }
  return { name: lock.name, token, holder, since: new Date(since).toISOString(), note, waiting }
}

function isHeldBy({ holder }: HeldLock, called: string): boolean {
  return holder.name === called || holder.hostId === called.toLowerCase()
}

// ---- Watching ----

export const LOCK_WATCHERS = 16
/** A watcher sees only this many locks, the first in order of name. */
export const WATCHED_LOCKS = 10_000
/**
 * How often each watcher polls the lock voters. A lock that is held for a shorter time may be
 * missed.
 */
const PERIOD: Millis = 1000
/** Send buffer limit per watcher. The first message can list `WATCHED_LOCKS` locks. */
const UNSENT = 4 * 1024 * 1024

/** The result of one poll. */
interface Sight {
  readonly rows: ReadonlyMap<string, HeldLock>
  /** The last name covered by a truncated listing, or null if the listing is complete. */
  readonly end: string | null
}

/** `?watch=true`: streams the held locks and then their changes as JSON lines. */
class LockWatch extends Listeners {
  private readonly locks: AgentLocks

  constructor(locks: AgentLocks) {
    super(UNSENT, LOCK_WATCHERS, { ...LINES, every: BEAT_EVERY })
    this.locks = locks
  }

  serve(response: ServerResponse, filter: LockFilter): void {
    const gone = new AbortController()
    this.begin(response, LINES.beat, () => gone.abort())
    void this.tell(filter, gone.signal, (said) => this.write(response, lineOf(said)))
  }

  private async tell(
    filter: LockFilter,
    gone: AbortSignal,
    say: (said: object) => void,
  ): Promise<void> {
    let told: ReadonlyMap<string, HeldLock> | undefined // bounded: twice `WATCHED_LOCKS`
    let trouble = ''
    while (!gone.aborted) {
      const now = await this.held(filter)
      if (now instanceof LockError) {
        if (now.code !== trouble) say({ event: 'unanswered', why: now.message })
        trouble = now.code
      } else {
        const before = told ?? new Map<string, HeldLock>()
        const isSeen = (name: string): boolean => now.end === null || name <= now.end
        const change = changesOf(before, now.rows, isSeen)
        if (told === undefined || trouble !== '' || change.held.length + change.free.length > 0)
          say({ event: 'locks', ...change })
        trouble = ''
        // A lock beyond the end of a truncated listing may still be held, so keep its last known
        // state.
        const unseen = [...before].filter(([name]) => !isSeen(name)).slice(0, WATCHED_LOCKS)
        told = new Map([...now.rows, ...unseen])
      }
      await sleep(PERIOD, undefined, { signal: gone }).catch(() => undefined)
    }
  }

  private async held(filter: LockFilter): Promise<Sight | LockError> {
    const rows = new Map<string, HeldLock>()
    try {
      let end: string | null = ''
      while (end !== null && rows.size < WATCHED_LOCKS) {
        const page: Awaited<ReturnType<typeof lockPage>> = await lockPage(this.locks, filter, end)
        for (const row of page.locks) rows.set(row.name, row)
        end = page.next
      }
      return { rows, end }
    } catch (error) {
      if (error instanceof LockError) return error
      throw error
    }
  }
}

/** Returns the new or changed locks, and the names of released locks within the listed range. */
function changesOf(
  before: ReadonlyMap<string, HeldLock>,
  now: ReadonlyMap<string, HeldLock>,
  isSeen: (name: string) => boolean,
): { readonly held: readonly HeldLock[]; readonly free: readonly string[] } {
  const held = [...now.values()].filter((row) => {
    const old = before.get(row.name)
    return old?.token !== row.token || old.waiting !== row.waiting
  })
  return { held, free: [...before.keys()].filter((name) => !now.has(name) && isSeen(name)) }
}

// ---- Single lock ----

/**
 * Reports a lock's state overall and on each voter.
 *
 * @throws {LockError} if there are no lock voters
 */
async function lockStory(locks: AgentLocks, name: string) {
  const answer = await locks.look(name)
  const record = locks.host.record()
  if (answer.kind === 'lock.unanswered') throw unansweredOf(answer.why, locks.host)
  const { value, sights, voters } = answer
  const isKnown = sights.length > voters.length / 2
  return {
    name,
    state: isKnown ? (value.holder === null ? 'free' : 'held') : 'unknown',
    ...valueOf(value, record),
    voters: voters.map((voter) => ({
      hostId: voter,
      name: nameIn(record, voter),
      ...sightOf(
        sights.find((sight) => sight.voter === voter),
        record,
      ),
    })),
  }
}

function sightOf(sight: VoterSight | undefined, record: RingRecord | undefined) {
  if (sight === undefined) return { answers: false }
  const waiting = sight.waiting.map((hostId) => nameIn(record, hostId))
  const silence = sight.silence === null ? null : Math.round(sight.silence)
  return { answers: true, ...valueOf(sight.value, record), silence, waiting }
}

function valueOf({ token, holder }: LockValue, record: RingRecord | undefined) {
  return { token, holder: holder === null ? null : holderAnswer(holderOf(holder, record)) }
}
