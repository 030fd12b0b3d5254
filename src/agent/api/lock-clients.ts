/**
 * Clients of the API that keep locks: each lock by a stream of its own, or many by the stream of one
 * session. That a stream broke does not prove that its client has ended its work: the client does so at
 * the break, or after a second without a line, and its locks go to others after two. So it gets a line
 * only while the lease of this agent lasts for another second.
 */
import { randomUUID } from 'node:crypto'
import type { ServerResponse } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Millis } from '../../base/machine.js'
import { PARTING, SILENCE } from '../../cluster/locks/times.js'
import { monotonic } from '../system/clock.js'
import { LockError, type LockHolder } from '../locks/lock-error.js'
import { checkName, type Lock, type LockOptions, type AgentLocks } from '../locks/locks.js'
import { HttpAnswer, SENT } from './answer.js'
import type { Handlers } from './asked.js'
import { Listeners, type StreamFormat } from './listeners.js'
import { API_SILENCE } from './reception.js'
import { refuse } from './refusal.js'
import type { ApiSources } from './sources.js'

/** Most locks that are kept by streams of their own. */
export const LOCK_STREAMS = 512
/** Most sessions. */
export const SESSIONS = 256
/** Most locks that one session holds or waits for. */
export const SESSION_LOCKS = 10_000
/** Most bytes waiting for one client: all locks of a session may be lost at once. */
const UNSENT = 4 * 1024 * 1024
/** Clients end their work after a second without a line: three beats may come late. */
const BEAT: Millis = 300
/** Between two looks at a lease that is about to end. */
const LOOK: Millis = 5

/** A stream of JSON objects, one a line. */
export const LINES: StreamFormat = {
  type: 'application/x-ndjson',
  beat: lineOf({ event: 'beat' }),
  every: BEAT,
}
/** A command that inherited the connection keeps the lock, and reads nothing. */
const HELD: StreamFormat = { ...LINES, held: true }

// ---- The routes ----

export function lockHandlers({ locks, journal }: ApiSources) {
  const node = journal.speaker.name
  /** The open answers to clients, with a beat every 300 ms: of single locks, and of sessions. */
  const streams = new Listeners(UNSENT, LOCK_STREAMS, HELD)
  const sessions = new Listeners(UNSENT, SESSIONS, HELD)
  /** By the id of a session, or by a stream of its own; at most LOCK_STREAMS and SESSIONS. */
  const clients = new Map<string | ServerResponse, Client>()
  const enter = (place: string | ServerResponse, lost: Client['lost']) => {
    const client = new Client(locks, lost)
    clients.set(place, client)
    const gone = (): void => {
      clients.delete(place)
      client.leave()
    }
    return { client, gone, mayBeat: () => client.mayTrust }
  }

  /** The stream holds the lock. */
  const hold = async (
    name: string,
    wish: LockOptions,
    response: ServerResponse,
  ): Promise<HttpAnswer> => {
    if (streams.full) return tooMany(`The limit of ${LOCK_STREAMS} lock streams`)
    const { client, gone, mayBeat } = enter(response, (_, why) => {
      streams.write(response, lineOf({ event: 'lost', why: why.message }))
      // A stopping agent waits until the client ends it.
      if (why.code === 'lock.lost') response.end()
    })
    const granted = ({ token }: Lock): string => lineOf({ event: 'granted', name, token, node })
    if (wish.wait === 0) {
      // The answer is the status.
      response.once('close', gone)
      const lock = await client.take(name, wish).catch(refusalOf)
      if (lock instanceof HttpAnswer) return lock
      streams.begin(response, granted(lock), () => undefined, mayBeat)
      return SENT
    }
    streams.begin(response, LINES.beat, gone, mayBeat)
    const onWaiting = (why: LockError): void => streams.write(response, waitingLine(why))
    client.take(name, { ...wish, onWaiting }).then(
      (lock) => streams.write(response, granted(lock)),
      (error: unknown) => response.end(refusedLine(error)),
    )
    return SENT
  }

  /** A session holds the lock. */
  const take = async (
    name: string,
    wish: LockOptions,
    session: string,
    response: ServerResponse,
  ): Promise<HttpAnswer> => {
    const client = clients.get(session)
    if (client === undefined) {
      const message = 'Unknown session: it has ended, or it belongs to another agent.'
      return refuse(404, 'session.unknown', message, 'Open a new session with POST /v1/sessions.')
    }
    if (client.size >= SESSION_LOCKS)
      return tooMany(`The limit of ${SESSION_LOCKS} locks per session`)
    const stop = new AbortController()
    let lock: Lock | undefined
    response.once('close', () => {
      stop.abort(clientGone())
      // The client cannot know that it has the lock.
      if (lock !== undefined && !response.writableFinished) void client.giveBack(lock)
    })
    // Nothing is said while it waits, however long that is.
    response.socket?.setTimeout(0)
    try {
      lock = await client.take(name, wish, stop)
      return new HttpAnswer(200, { name, token: lock.token, node })
    } catch (error) {
      return refusalOf(error)
    } finally {
      response.socket?.setTimeout(API_SILENCE)
    }
  }

  const handlers = {
    'POST /v1/locks/:name': async ({ names: { name }, query, response }) => {
      const { wait, note = '', session = '' } = query
      const refused = nameRefusal(name)
      if (refused !== undefined) return refused
      if (wait !== undefined && !/^\d{1,12}$/.test(wait))
        return malformed(
          '`wait` is not a valid duration',
          'Use a whole number of milliseconds, or 0 to try once.',
        )
      const wish = { wait: wait === undefined ? undefined : Number(wait), note }
      return session === '' ? hold(name, wish, response) : take(name, wish, session, response)
    },
    'DELETE /v1/locks/:name': async ({ names: { name }, query: { token = '' } }) => {
      const number = Number(token)
      if (!/^\d+$/.test(token) || !Number.isSafeInteger(number))
        return malformed(
          '`token` is not a valid fencing token',
          'Set ?token= to the fencing token that was returned with the lock.',
        )
      for (const [place, client] of clients) {
        const lock = client.find(name, number)
        if (lock === undefined) continue
        await client.giveBack(lock)
        if (typeof place !== 'string') place.end()
        return new HttpAnswer(204)
      }
      const message = 'No client of this agent holds the lock with this fencing token.'
      const next =
        'Nothing was changed. The lock was already released or ' +
        'lost, or it was acquired through another agent.'
      return refuse(404, 'lock.unknown', message, next)
    },
    /** The stream holds whatever is taken in its name. */
    'POST /v1/sessions': ({ response }) => {
      if (sessions.full) return tooMany(`The limit of ${SESSIONS} sessions`)
      const session = randomUUID()
      const { gone, mayBeat } = enter(session, ({ name, token }, why) =>
        sessions.write(response, lineOf({ event: 'lost', name, token, why: why.message })),
      )
      sessions.begin(response, lineOf({ event: 'session', session }), gone, mayBeat)
      return SENT
    },
  } satisfies Partial<Handlers>
  const close = (): void => [streams, sessions].forEach((each) => each.close())
  return { handlers, close }
}

/** Of a name that no lock can have. */
export function nameRefusal(name: string): HttpAnswer | undefined {
  try {
    checkName(name)
    return undefined
  } catch (error) {
    return refusalOf(error)
  }
}

function malformed(what: string, next: string): HttpAnswer {
  return refuse(400, 'lock.malformed', `Invalid request: ${what}.`, next)
}

/** The end of a stream that never held the lock. */
function refusedLine(error: unknown): string {
  if (!(error instanceof LockError)) return ''
  const { code, message, next } = error
  return lineOf({ event: 'refused', error: { code, message, next } })
}

function tooMany(what: string): HttpAnswer {
  const next = 'Release unused locks and sessions, or use another agent.'
  return refuse(503, 'lock.full', `${what} has been reached.`, next)
}

/** The locks of one client, until its stream ends. */
class Client {
  private readonly locks: AgentLocks
  /** Told of each lock that the client no longer has. */
  readonly lost: (lock: Lock, why: LockError) => void
  /** By name and token; at most one for a stream of its own, and SESSION_LOCKS for a session. */
  private readonly held = new Map<string, Lock>()
  /** What ends each wait; bounded as above. */
  private readonly waits = new Set<AbortController>()

  constructor(locks: AgentLocks, lost: Client['lost']) {
    this.locks = locks
    this.lost = lost
  }

  /** Locks that the client holds or waits for. */
  get size(): number {
    return this.held.size + this.waits.size
  }

  /**
   * Whether a sign of life may be given: for another second the client trusts in its locks by that, whatever happens to
   * this agent meanwhile.
   */
  get mayTrust(): boolean {
    return this.held.size === 0 || this.lasts
  }

  private get lasts(): boolean {
    return this.locks.host.heldUntil() >= monotonic() + SILENCE
  }

  /** @param stop aborted where nobody waits for the answer any more @throws {LockError} */
  async take(name: string, options: LockOptions, stop = new AbortController()): Promise<Lock> {
    this.waits.add(stop)
    this.locks.hasClients = true
    try {
      for (let { wait } = options; ;) {
        const asked = monotonic()
        const lock = await this.locks.lock(name, { ...options, wait, signal: stop.signal })
        // A client trusts in a grant for as long as in a sign of life. Over a slow link no renewal may leave that much.
        for (let left = SILENCE; left > 0 && !this.lasts && !lock.signal.aborted; left -= LOOK)
          await sleep(LOOK)
        if (this.lasts && !lock.signal.aborted && !stop.signal.aborted) {
          this.keep(lock)
          return lock
        }
        // The client was never told that it has the lock.
        const why: unknown = lock.signal.reason
        await lock.release()
        stop.signal.throwIfAborted()
        if (why instanceof LockError && why.code !== 'lock.lost') throw why
        if (wait !== undefined) wait -= monotonic() - asked
        if (wait !== undefined && wait <= 0)
          throw new LockError(
            'lock.majority',
            `Timed out acquiring the lock ${name}: the lock voters respond too slowly.`,
          )
      }
    } finally {
      this.waits.delete(stop)
    }
  }

  find(name: string, token: number): Lock | undefined {
    return this.held.get(keyOf({ name, token }))
  }

  async giveBack(lock: Lock): Promise<void> {
    this.held.delete(keyOf(lock))
    await lock.release()
  }

  /** The stream has ended. */
  leave(): void {
    for (const stop of this.waits) stop.abort(clientGone())
    const giveBack = (held: readonly Lock[]): void =>
      held.forEach((lock) => void this.giveBack(lock))
    // A client that was told to end its work says by this that it has.
    giveBack([...this.held.values()].filter(({ signal }) => signal.aborted))
    if (this.held.size > 0) setTimeout(() => giveBack([...this.held.values()]), PARTING)
  }

  private keep(lock: Lock): void {
    this.held.set(keyOf(lock), lock)
    lock.signal.addEventListener('abort', () => {
      const why: unknown = lock.signal.reason
      // Else the client itself gave it back.
      if (!this.held.has(keyOf(lock)) || !(why instanceof LockError)) return
      // What an agent gives up as it stops is the client's until it says that it has ended.
      if (why.code === 'lock.lost') this.held.delete(keyOf(lock))
      this.lost(lock, why)
    })
  }
}

/** Why nobody waits any more. */
function clientGone(): LockError {
  return new LockError('lock.closed', 'The client disconnected.')
}

function keyOf({ name, token }: Pick<Lock, 'name' | 'token'>): string {
  return `${token} ${name}`
}

// ---- What clients are told ----

export function lineOf(said: object): string {
  return `${JSON.stringify(said)}\n`
}

/** Why a lock is not granted yet: `held`, `majority`, `ring` and so on. */
function waitingLine({ code, holder }: LockError): string {
  const why = code.replace('lock.', '')
  return lineOf({ event: 'waiting', why, holder: holder === null ? null : holderAnswer(holder) })
}

/** A holder as JSON has it; `since` is null where it is not known yet. */
export function holderAnswer({ hostId, name, since, note }: LockHolder) {
  return { hostId, name, since: since === 0 ? null : new Date(since).toISOString(), note }
}

const STATUS: Readonly<Record<string, number>> = {
  'lock.name': 400,
  'lock.held': 409,
  'lock.ring': 409,
  'lock.level': 409,
}

/** The answer for an error of `AgentLocks`. */
export function refusalOf(error: unknown): HttpAnswer {
  if (!(error instanceof LockError)) throw error
  const { code, message, next } = error
  return refuse(STATUS[code] ?? 503, code, message, next)
}
