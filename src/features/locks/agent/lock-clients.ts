/**
 * Locks held by API clients, either one per stream or many per session stream.
 *
 * A broken stream does not prove that the client has stopped working. The client must stop when the
 * stream breaks or is silent for one second, and its locks pass to others after two seconds.
 * Heartbeats are therefore sent only while this agent's lease has at least one second left.
 */
import { randomUUID } from 'node:crypto'
import type { ServerResponse } from 'node:http'
import type { Millis } from '../../../base/machine.js'
import { CLIENT_STOP_MS, CLIENT_HEARTBEAT_TIMEOUT_MS } from '../../../cluster/locks/timing.js'
import { monotonic } from '../../../agent/system/clock.js'
import { LockError, type LockHolder } from './lock-error.js'
import { validateLockName, type Lock, type LockOptions, type AgentLocks } from './locks.js'
import { HttpResponse, ALREADY_SENT } from '../../../agent/api/http-response.js'
import type { Handlers } from '../../../agent/api/route-handler.js'
import { StreamSet, type StreamFormat } from '../../../agent/api/stream-set.js'
import { API_IDLE_TIMEOUT_MS } from '../../../agent/api/connection-gate.js'
import { errorResponse } from '../../../agent/api/error-response.js'
import type { ApiSources } from '../../../agent/api/sources.js'

/** Limit on locks that are held through a dedicated stream. */
export const MAX_LOCK_STREAMS = 512
export const MAX_SESSIONS = 256
/** Counts both held and awaited locks. */
export const MAX_LOCKS_PER_SESSION = 10_000
/** Send buffer limit per client. It is large because a session can lose all its locks at once. */
const MAX_UNSENT_BYTES = 4 * 1024 * 1024
/** Clients stop working after one second of silence, which leaves room for three heartbeats. */
const LOCK_HEARTBEAT_INTERVAL_MS: Millis = 300
/** How often to check whether a nearly expired lease has been renewed. */
const LEASE_POLL_INTERVAL_MS: Millis = 5

/** Newline-delimited JSON. */
export const NDJSON_FORMAT: StreamFormat = {
  contentType: 'application/x-ndjson',
  heartbeat: formatJsonLine({ event: 'beat' }),
  heartbeatIntervalMs: LOCK_HEARTBEAT_INTERVAL_MS,
}
/** No idle timeout: a child process that inherits the connection holds the lock without reading. */
const LOCK_STREAM_FORMAT: StreamFormat = { ...NDJSON_FORMAT, ignoresIdleTimeout: true }

// ---- Routes ----

export function createLockHandlers(locks: AgentLocks, { journal, scope }: ApiSources) {
  const node = journal.localNode.name
  /** The open streams of single locks and of sessions. */
  const streams = new StreamSet(scope, MAX_UNSENT_BYTES, MAX_LOCK_STREAMS, LOCK_STREAM_FORMAT)
  const sessions = new StreamSet(scope, MAX_UNSENT_BYTES, MAX_SESSIONS, LOCK_STREAM_FORMAT)
  /**
   * Keyed by session ID, or by the response for a single lock. Bounded by `MAX_LOCK_STREAMS` plus
   * `MAX_SESSIONS`.
   */
  const clients = new Map<string | ServerResponse, LockClient>()
  const addClient = (clientKey: string | ServerResponse, onLost: LockClient['onLost']) => {
    const client = new LockClient(locks, onLost)
    clients.set(clientKey, client)
    const onDisconnect = (): void => {
      clients.delete(clientKey)
      client.disconnect()
    }
    return { client, onDisconnect, mayHeartbeat: () => client.mayHeartbeat }
  }

  /** Acquires a lock that is held for as long as this response stays open. */
  const acquireForStream = async (
    name: string,
    lockOptions: LockOptions,
    response: ServerResponse,
  ): Promise<HttpResponse> => {
    if (streams.isFull) return rejectOverLimit(`The limit of ${MAX_LOCK_STREAMS} lock streams`)
    const { client, onDisconnect, mayHeartbeat } = addClient(response, (_, why) => {
      streams.write(response, formatJsonLine({ event: 'lost', why: why.message }))
      // If the agent is stopping instead, it waits for the client to close the stream.
      if (why.code === 'lock.lost') response.end()
    })
    const formatGrant = ({ token }: Lock): string =>
      formatJsonLine({ event: 'granted', name, token, node })
    if (lockOptions.wait === 0) {
      // A single attempt: delay the headers, so that the HTTP status reports the outcome.
      response.once('close', onDisconnect)
      const lock = await client.acquire(name, lockOptions).catch(toLockErrorResponse)
      if (lock instanceof HttpResponse) return lock
      streams.openStream(response, formatGrant(lock), () => undefined, mayHeartbeat)
      return ALREADY_SENT
    }
    streams.openStream(response, NDJSON_FORMAT.heartbeat, onDisconnect, mayHeartbeat)
    const onWaiting = (why: LockError): void => streams.write(response, formatWaitingLine(why))
    client.acquire(name, { ...lockOptions, onWaiting }).then(
      (lock) => streams.write(response, formatGrant(lock)),
      (error: unknown) => response.end(formatRejectionLine(error)),
    )
    return ALREADY_SENT
  }

  /** Acquires a lock on behalf of an existing session. */
  const acquireForSession = async (
    name: string,
    lockOptions: LockOptions,
    session: string,
    response: ServerResponse,
  ): Promise<HttpResponse> => {
    const client = clients.get(session)
    if (client === undefined) {
      const message = 'Unknown session: it has ended, or it belongs to another agent.'
      return errorResponse(
        404,
        'session.unknown',
        message,
        'Open a new session with POST /v1/sessions.',
      )
    }
    if (client.size >= MAX_LOCKS_PER_SESSION)
      return rejectOverLimit(`The limit of ${MAX_LOCKS_PER_SESSION} locks per session`)
    // oxlint-disable-next-line murmur/scoped -- hot path: once per request
    const cancellation = new AbortController()
    let lock: Lock | undefined
    response.once('close', () => {
      cancellation.abort(createDisconnectError())
      // The response was not delivered, so the client does not know that it has the lock.
      if (lock !== undefined && !response.writableFinished) void client.release(lock)
    })
    // Disable the idle timeout: nothing is sent during the wait, which may be arbitrarily long.
    response.socket?.setTimeout(0)
    try {
      lock = await client.acquire(name, lockOptions, cancellation)
      return new HttpResponse(200, { name, token: lock.token, node })
    } catch (error) {
      return toLockErrorResponse(error)
    } finally {
      response.socket?.setTimeout(API_IDLE_TIMEOUT_MS)
    }
  }

  const handlers = {
    'POST /v1/locks/:name': async ({ params: { name }, query, response }) => {
      const { wait, note = '', session = '' } = query
      const rejection = rejectInvalidLockName(name)
      if (rejection !== undefined) return rejection
      if (wait !== undefined && !/^\d{1,12}$/.test(wait))
        return rejectMalformed(
          '`wait` is not a valid duration',
          'Use a whole number of milliseconds, or 0 to try once.',
        )
      const lockOptions = { wait: wait === undefined ? undefined : Number(wait), note }
      return session === ''
        ? acquireForStream(name, lockOptions, response)
        : acquireForSession(name, lockOptions, session, response)
    },
    'DELETE /v1/locks/:name': async ({ params: { name }, query: { token = '' } }) => {
      const fencingToken = Number(token)
      if (!/^\d+$/.test(token) || !Number.isSafeInteger(fencingToken))
        return rejectMalformed(
          '`token` is not a valid fencing token',
          'Set ?token= to the fencing token that was returned with the lock.',
        )
      for (const [clientKey, client] of clients) {
        const lock = client.find(name, fencingToken)
        if (lock === undefined) continue
        await client.release(lock)
        if (typeof clientKey !== 'string') clientKey.end()
        return new HttpResponse(204)
      }
      const message = 'No client of this agent holds the lock with this fencing token.'
      const next =
        'Nothing was changed. The lock was already released or ' +
        'lost, or it was acquired through another agent.'
      return errorResponse(404, 'lock.unknown', message, next)
    },
    /** Locks acquired with this session's ID are held for as long as the stream stays open. */
    'POST /v1/sessions': ({ response }) => {
      if (sessions.isFull) return rejectOverLimit(`The limit of ${MAX_SESSIONS} sessions`)
      const session = randomUUID()
      const { onDisconnect, mayHeartbeat } = addClient(session, ({ name, token }, why) =>
        sessions.write(response, formatJsonLine({ event: 'lost', name, token, why: why.message })),
      )
      sessions.openStream(
        response,
        formatJsonLine({ event: 'session', session }),
        onDisconnect,
        mayHeartbeat,
      )
      return ALREADY_SENT
    },
  } satisfies Partial<Handlers>
  const close = (): void => [streams, sessions].forEach((each) => each.close())
  return { handlers, close }
}

/** Returns an error response if the name is invalid, otherwise undefined. */
export function rejectInvalidLockName(name: string): HttpResponse | undefined {
  try {
    validateLockName(name)
    return undefined
  } catch (error) {
    return toLockErrorResponse(error)
  }
}

function rejectMalformed(subject: string, next: string): HttpResponse {
  return errorResponse(400, 'lock.malformed', `Invalid request: ${subject}.`, next)
}

/** Formats the last line of a stream whose lock was never granted. */
function formatRejectionLine(error: unknown): string {
  if (!(error instanceof LockError)) return ''
  const { code, message, next } = error
  return formatJsonLine({ event: 'refused', error: { code, message, next } })
}

function rejectOverLimit(subject: string): HttpResponse {
  const next = 'Release unused locks and sessions, or use another agent.'
  return errorResponse(503, 'lock.full', `${subject} has been reached.`, next)
}

/** The locks of one API client, for the lifetime of its stream. */
class LockClient {
  private readonly locks: AgentLocks
  /** Called for each lock that the client loses. */
  readonly onLost: (lock: Lock, why: LockError) => void
  /**
   * Keyed by name and token. Bounded: one for a dedicated stream, `MAX_LOCKS_PER_SESSION` for a
   * session.
   */
  private readonly held = new Map<string, Lock>()
  /** One abort controller per pending acquisition. Bounded like the held locks. */
  private readonly pendingAcquisitions = new Set<AbortController>()

  constructor(locks: AgentLocks, onLost: LockClient['onLost']) {
    this.locks = locks
    this.onLost = onLost
  }

  /** The number of locks that the client holds or waits for. */
  get size(): number {
    return this.held.size + this.pendingAcquisitions.size
  }

  /**
   * Whether a heartbeat is safe to send. It lets the client rely on its locks for another second,
   * whatever happens to this agent.
   */
  get mayHeartbeat(): boolean {
    return this.held.size === 0 || this.hasLeaseMargin
  }

  private get hasLeaseMargin(): boolean {
    return this.locks.host.heldUntil() >= monotonic() + CLIENT_HEARTBEAT_TIMEOUT_MS
  }

  /**
   * @param cancellation aborted if the client no longer waits for the result
   * @throws {LockError}
   */
  async acquire(
    name: string,
    options: LockOptions,
    // oxlint-disable-next-line murmur/scoped -- hot path: once per request
    cancellation = new AbortController(),
  ): Promise<Lock> {
    this.pendingAcquisitions.add(cancellation)
    this.locks.hasClients = true
    try {
      for (let { wait } = options; ;) {
        const startedAt = monotonic()
        const lock = await this.locks.lock(name, { ...options, wait, signal: cancellation.signal })
        // The client relies on a grant for as long as on a heartbeat, so wait for a renewal that
        // leaves enough lease. Over a slow link there may be none.
        await this.locks.host.scope.until(() => this.hasLeaseMargin || lock.signal.aborted, {
          intervalMs: LEASE_POLL_INTERVAL_MS,
          timeoutMs: CLIENT_HEARTBEAT_TIMEOUT_MS,
        })
        if (this.hasLeaseMargin && !lock.signal.aborted && !cancellation.signal.aborted) {
          this.trackLock(lock)
          return lock
        }
        // Releasing is safe, because the client was never notified of the grant.
        const why: unknown = lock.signal.reason
        await lock.release()
        cancellation.signal.throwIfAborted()
        if (why instanceof LockError && why.code !== 'lock.lost') throw why
        if (wait !== undefined) wait -= monotonic() - startedAt
        if (wait !== undefined && wait <= 0)
          throw new LockError(
            'lock.majority',
            `Timed out acquiring the lock ${name}: the lock voters respond too slowly.`,
          )
      }
    } finally {
      this.pendingAcquisitions.delete(cancellation)
    }
  }

  find(name: string, token: number): Lock | undefined {
    return this.held.get(toLockKey({ name, token }))
  }

  async release(lock: Lock): Promise<void> {
    this.held.delete(toLockKey(lock))
    await lock.release()
  }

  /** Cancels pending acquisitions and releases all locks after the stream has ended. */
  disconnect(): void {
    for (const cancellation of this.pendingAcquisitions) cancellation.abort(createDisconnectError())
    const releaseAll = (held: readonly Lock[]): void =>
      held.forEach((lock) => void this.release(lock))
    // A client that was asked to stop confirms this by disconnecting, so those locks need no grace
    // period.
    releaseAll([...this.held.values()].filter(({ signal }) => signal.aborted))
    if (this.held.size > 0)
      this.locks.host.scope.after(CLIENT_STOP_MS, () => releaseAll([...this.held.values()]))
  }

  private trackLock(lock: Lock): void {
    this.held.set(toLockKey(lock), lock)
    lock.signal.addEventListener('abort', () => {
      const why: unknown = lock.signal.reason
      // Ignore a release by the client itself.
      if (!this.held.has(toLockKey(lock)) || !(why instanceof LockError)) return
      // A lock that a stopping agent gives up stays with the client until the client confirms that
      // it has stopped.
      if (why.code === 'lock.lost') this.held.delete(toLockKey(lock))
      this.onLost(lock, why)
    })
  }
}

function createDisconnectError(): LockError {
  return new LockError('lock.closed', 'The client disconnected.')
}

function toLockKey({ name, token }: Pick<Lock, 'name' | 'token'>): string {
  return `${token} ${name}`
}

// ---- Messages to clients ----

export function formatJsonLine(message: object): string {
  return `${JSON.stringify(message)}\n`
}

/** Formats the reason why a lock is not granted yet: `held`, `majority`, `ring` and so on. */
function formatWaitingLine({ code, holder }: LockError): string {
  const why = code.replace('lock.', '')
  return formatJsonLine({
    event: 'waiting',
    why,
    holder: holder === null ? null : toHolderJson(holder),
  })
}

/** `since` is null if the time of acquisition is not known yet. */
export function toHolderJson({ hostId, name, since, note }: LockHolder) {
  return { hostId, name, since: since === 0 ? null : new Date(since).toISOString(), note }
}

const STATUS_BY_ERROR_CODE: Readonly<Record<string, number>> = {
  'lock.name': 400,
  'lock.held': 409,
  'lock.ring': 409,
  'lock.level': 409,
}

/** Converts a `LockError` to an HTTP response, and rethrows any other error. */
export function toLockErrorResponse(error: unknown): HttpResponse {
  if (!(error instanceof LockError)) throw error
  const { code, message, next } = error
  return errorResponse(STATUS_BY_ERROR_CODE[code] ?? 503, code, message, next)
}
