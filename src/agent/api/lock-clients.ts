/**
 * Locks held by API clients, either one per stream or many per session stream.
 *
 * A broken stream does not prove that the client has stopped working. The client must stop when the
 * stream breaks or is silent for one second, and its locks pass to others after two seconds.
 * Heartbeats are therefore sent only while this agent's lease has at least one second left.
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

/** Limit on locks that are held through a dedicated stream. */
export const LOCK_STREAMS = 512
export const SESSIONS = 256
/** Counts both held and awaited locks. */
export const SESSION_LOCKS = 10_000
/** Send buffer limit per client. It is large because a session can lose all its locks at once. */
const UNSENT = 4 * 1024 * 1024
/** Clients stop working after one second of silence, which leaves room for three heartbeats. */
const BEAT: Millis = 300
/** How often to check whether a nearly expired lease has been renewed. */
const LOOK: Millis = 5

/** Newline-delimited JSON. */
export const LINES: StreamFormat = {
  type: 'application/x-ndjson',
  beat: lineOf({ event: 'beat' }),
  every: BEAT,
}
/** No idle timeout: a child process that inherits the connection holds the lock without reading. */
const HELD: StreamFormat = { ...LINES, held: true }

// ---- Routes ----

export function lockHandlers({ locks, journal }: ApiSources) {
  const node = journal.speaker.name
  /** The open streams of single locks and of sessions. */
  const streams = new Listeners(UNSENT, LOCK_STREAMS, HELD)
  const sessions = new Listeners(UNSENT, SESSIONS, HELD)
  /**
   * Keyed by session ID, or by the response for a single lock. Bounded by `LOCK_STREAMS` plus
   * `SESSIONS`.
   */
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

  /** Acquires a lock that is held for as long as this response stays open. */
  const hold = async (
    name: string,
    wish: LockOptions,
    response: ServerResponse,
  ): Promise<HttpAnswer> => {
    if (streams.full) return tooMany(`The limit of ${LOCK_STREAMS} lock streams`)
    const { client, gone, mayBeat } = enter(response, (_, why) => {
      streams.write(response, lineOf({ event: 'lost', why: why.message }))
      // If the agent is stopping instead, it waits for the client to close the stream.
      if (why.code === 'lock.lost') response.end()
    })
    const granted = ({ token }: Lock): string => lineOf({ event: 'granted', name, token, node })
    if (wish.wait === 0) {
      // A single attempt: delay the headers, so that the HTTP status reports the outcome.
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

  /** Acquires a lock on behalf of an existing session. */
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
      // The response was not delivered, so the client does not know that it has the lock.
      if (lock !== undefined && !response.writableFinished) void client.giveBack(lock)
    })
    // Disable the idle timeout: nothing is sent during the wait, which may be arbitrarily long.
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
    /** Locks acquired with this session's ID are held for as long as the stream stays open. */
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

/** Returns an error response if the name is invalid, otherwise undefined. */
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

/** Formats the last line of a stream whose lock was never granted. */
function refusedLine(error: unknown): string {
  if (!(error instanceof LockError)) return ''
  const { code, message, next } = error
  return lineOf({ event: 'refused', error: { code, message, next } })
}

function tooMany(what: string): HttpAnswer {
  const next = 'Release unused locks and sessions, or use another agent.'
  return refuse(503, 'lock.full', `${what} has been reached.`, next)
}

/** The locks of one API client, for the lifetime of its stream. */
class Client {
  private readonly locks: AgentLocks
  /** Called for each lock that the client loses. */
  readonly lost: (lock: Lock, why: LockError) => void
  /**
   * Keyed by name and token. Bounded: one for a dedicated stream, `SESSION_LOCKS` for a session.
   */
  private readonly held = new Map<string, Lock>()
  /** One abort controller per pending acquisition. Bounded like the held locks. */
  private readonly waits = new Set<AbortController>()

  constructor(locks: AgentLocks, lost: Client['lost']) {
    this.locks = locks
    this.lost = lost
  }

  /** The number of locks that the client holds or waits for. */
  get size(): number {
    return this.held.size + this.waits.size
  }

  /**
   * Whether a heartbeat is safe to send. It lets the client rely on its locks for another second,
   * whatever happens to this agent.
   */
  get mayTrust(): boolean {
    return this.held.size === 0 || this.lasts
  }

  private get lasts(): boolean {
    return this.locks.host.heldUntil() >= monotonic() + SILENCE
  }

  /**
   * @param stop aborted if the client no longer waits for the result
   * @throws {LockError}
   */
  async take(name: string, options: LockOptions, stop = new AbortController()): Promise<Lock> {
    this.waits.add(stop)
    this.locks.hasClients = true
    try {
      for (let { wait } = options; ;) {
        const asked = monotonic()
        const lock = await this.locks.lock(name, { ...options, wait, signal: stop.signal })
        // The client relies on a grant for as long as on a heartbeat, so wait for a renewal that
        // leaves enough lease. Over a slow link there may be none.
        for (let left = SILENCE; left > 0 && !this.lasts && !lock.signal.aborted; left -= LOOK)
          await sleep(LOOK)
        if (this.lasts && !lock.signal.aborted && !stop.signal.aborted) {
          this.keep(lock)
          return lock
        }
        // Releasing is safe, because the client was never notified of the grant.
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

  /** Cancels pending acquisitions and releases all locks after the stream has ended. */
  leave(): void {
    for (const stop of this.waits) stop.abort(clientGone())
    const giveBack = (held: readonly Lock[]): void =>
      held.forEach((lock) => void this.giveBack(lock))
    // A client that was asked to stop confirms this by disconnecting, so those locks need no grace
    // period.
    giveBack([...this.held.values()].filter(({ signal }) => signal.aborted))
    if (this.held.size > 0) setTimeout(() => giveBack([...this.held.values()]), PARTING)
  }

  private keep(lock: Lock): void {
    this.held.set(keyOf(lock), lock)
    lock.signal.addEventListener('abort', () => {
      const why: unknown = lock.signal.reason
      // Ignore a release by the client itself.
      if (!this.held.has(keyOf(lock)) || !(why instanceof LockError)) return
      // A lock that a stopping agent gives up stays with the client until the client confirms that
      // it has stopped.
      if (why.code === 'lock.lost') this.held.delete(keyOf(lock))
      this.lost(lock, why)
    })
  }
}

function clientGone(): LockError {
  return new LockError('lock.closed', 'The client disconnected.')
}

function keyOf({ name, token }: Pick<Lock, 'name' | 'token'>): string {
  return `${token} ${name}`
}

// ---- Messages to clients ----

export function lineOf(said: object): string {
  return `${JSON.stringify(said)}\n`
}

/** Formats the reason why a lock is not granted yet: `held`, `majority`, `ring` and so on. */
function waitingLine({ code, holder }: LockError): string {
  const why = code.replace('lock.', '')
  return lineOf({ event: 'waiting', why, holder: holder === null ? null : holderAnswer(holder) })
}

/** `since` is null if the time of acquisition is not known yet. */
export function holderAnswer({ hostId, name, since, note }: LockHolder) {
  return { hostId, name, since: since === 0 ? null : new Date(since).toISOString(), note }
}

const STATUS: Readonly<Record<string, number>> = {
  'lock.name': 400,
  'lock.held': 409,
  'lock.ring': 409,
  'lock.level': 409,
}

/** Converts a `LockError` to an HTTP response, and rethrows any other error. */
export function refusalOf(error: unknown): HttpAnswer {
  if (!(error instanceof LockError)) throw error
  const { code, message, next } = error
  return refuse(STATUS[code] ?? 503, code, message, next)
}
