/**
 * The promise and signal API for the locks of one agent, used by the embedding application and by
 * API clients. The node's proposer (`locks/proposer.ts`) decides who holds a lock. Each
 * call of `lock` corresponds to one request there, until the lock is released or lost.
 */
import type { Millis } from '../../../base/machine.ts'
import { describeValue } from '../../../base/text/describe-value.ts'
import { withTimeout } from '../../../base/timers.ts'
import { utf8Length } from '../../../base/utf8.ts'
import type { AcquireRequest, LockCommand, LockEvent } from '../../../locks/lock-event.ts'
import { MAX_LOCK_NOTE_BYTES, findLockNameProblem } from '../../../locks/lock.ts'
import { WORK_STOP_MS } from '../../../cluster/lock-durations.ts'
import { onAbort } from '../../../client/when-aborted.ts'
import { callListenerSafely } from '../../../agent/events/journal.ts'
import { deferred, type Deferred } from '../../../agent/system/deferred.ts'
import {
  LockError,
  createLostLockError,
  createNoResponseError,
  createWaitingError,
  describeHolder,
  type LockHolder,
  type LockRingView,
  type LockEventByKind,
} from './lock-error.ts'
import type { Scope, Timer } from '../../../agent/system/scope.ts'
import { LockHandle, RELEASE_TIMEOUT_MS, type GrantedLock, type LeaseView } from './lock-handle.ts'

/**
 * With the longest names and notes, this many requests fill half of the size limit for one step of
 * a recording.
 */
const MAX_REQUESTS_PER_COMMAND = 2048

/** Options for acquiring a lock. */
export interface LockOptions {
  /**
   * Milliseconds to wait before a `LockError` is thrown; 0 tries once. By default the call waits
   * forever, unless waiting cannot help: it throws if the agent still has no ring after 10 s.
   */
  readonly wait?: Millis | undefined
  /** Cancels the wait when aborted. It has no effect on a granted lock; use `release` for that. */
  readonly signal?: AbortSignal | undefined
  /**
   * A description of the requester, such as a process or a command, for display. Truncated to 200
   * bytes.
   */
  readonly note?: string | undefined
  /**
   * Called with the reason why the lock has not been granted yet, and again when the reason
   * changes.
   */
  readonly onWaiting?: ((why: LockError) => void) | undefined
}

/** What `AgentLocks` needs from the agent. */
export interface LockHost extends LockRingView, LeaseView {
  /** Closes just before the node stops emitting events. */
  readonly scope: Scope
  /**
   * Passes a command to the node.
   * @returns the reason if the command was rejected, otherwise undefined
   */
  command(command: LockCommand): string | undefined
  /** Warns the application. Without a log, each cause is reported once. */
  warn(cause: string, text: string): void
}

/** How long a newly started agent may take to join a ring before lock requests fail. */
const RING_TIMEOUT_MS: Millis = 10_000

type RequestEvent = Extract<LockEvent, { readonly claim: number }>
type QueryEvent = Extract<LockEvent, { readonly query: number }>
/** A query command that has no ID yet. */
type Query<Command = LockCommand> = Command extends { readonly query: number }
  ? Omit<Command, 'query'>
  : never
export type QueryFailure = LockEventByKind<'lock.unanswered'>
export type ValueResponse = LockEventByKind<'lock.text'>
type QueryResponse<Kind extends LockEvent['kind']> = Promise<LockEventByKind<Kind> | QueryFailure>

/** A call of `lock`. */
interface LockCall extends AcquireRequest {
  readonly options: LockOptions
  /** Resolved when the lock is granted, and rejected on timeout or cancellation. */
  readonly outcome: Deferred<GrantedLock>
  isWaiting: boolean
  /** Set once the lock is granted. */
  lock: LockHandle | undefined
}

/**
 * Why the calls for one lock name are waiting. Shared between them, because the node notifies only
 * the first in the queue.
 */
interface WaitState {
  /** Undefined until a voter has responded. */
  reason: LockError | undefined
  /** Number of waiting calls. */
  count: number
}

export class AgentLocks {
  readonly host: LockHost
  private lastRequestId = 0
  private lastQueryId = 0
  /** Keyed by request ID; bounded by the node's limit on requests. */
  private readonly calls = new Map<number, LockCall>()
  /** Keyed by lock name; bounded by the calls. */
  private readonly waitStates = new Map<string, WaitState>()
  /** Bounded by the calls. */
  private readonly held = new Set<LockHandle>()
  /**
   * Whether an API client has requested a lock since startup. The work of such clients outlives
   * this process.
   */
  hasClients = false
  /** Number of locks granted here since startup, and how many of them were lost. */
  readonly counts = { granted: 0, lost: 0 }
  /**
   * Requests to pass to the node as one batch at the end of this event loop tick, so that a
   * thousand concurrent acquisitions cost the voters about as much as a few. Bounded by the calls.
   */
  private pendingAcquires = new Map<number, AcquireRequest>()
  /** IDs of the requests released in this tick; bounded by the calls. */
  private pendingReleases: number[] = []
  private readonly flushTimer: Timer
  /**
   * Callbacks of the queries in flight, keyed by query ID; bounded by the callers, because the node
   * completes or times out every query.
   */
  private readonly pendingQueries = new Map<number, (response: QueryEvent) => void>()
  /** The error with which calls are rejected once shutdown has begun. */
  private shutdownError: LockError | undefined
  /** Resolved when the last lock is released during shutdown. */
  private readonly allReleased = deferred<undefined>()

  constructor(host: LockHost) {
    this.host = host
    this.flushTimer = host.scope.timer(() => this.flush())
  }

  /** Number of locks held by this agent. */
  get size(): number {
    return this.held.size
  }

  /** Returns the sorted names of the held locks, up to a limit. */
  listHeldNames(limit: number): readonly string[] {
    return [...this.held]
      .map(({ name }) => name)
      .sort()
      .slice(0, limit)
  }

  /**
   * Acquires a lock. If `signal` aborts first, throws its reason.
   * @throws {LockError} if the lock is not granted
   */
  async lock(name: string, options: LockOptions = {}): Promise<GrantedLock> {
    validateLockName(name)
    if (this.shutdownError !== undefined) throw this.shutdownError
    const { wait, signal, note = '' } = options
    if (wait !== undefined && !(wait >= 0))
      throw new RangeError(`wait must be 0 or more milliseconds, not ${wait}`)
    signal?.throwIfAborted()
    const id = ++this.lastRequestId
    const request = {
      claim: id,
      name,
      note: sanitizeNote(note),
      ...(wait === 0 && { isTry: true }),
    }
    const call = {
      ...request,
      options,
      outcome: deferred<GrantedLock>(),
      isWaiting: true,
      lock: undefined,
    }
    const waitState = this.waitStates.get(name) ?? { reason: undefined, count: 0 }
    this.waitStates.set(name, waitState)
    waitState.count++
    const onTimeout = (): void => {
      const { reason = createTimeoutError(name) } = waitState
      const keepsWaiting = !Number.isFinite(wait) && reason.waiting
      if (!keepsWaiting) rejectCall(call, reason)
    }
    // With `wait: 0`, wait for the voters' first response, but no longer than `RING_TIMEOUT_MS`.
    const timeout = wait === 0 ? RING_TIMEOUT_MS : (wait ?? RING_TIMEOUT_MS)
    const cancelTimeout = this.host.scope.after(timeout, onTimeout)
    const abort = (): void => rejectCall(call, signal?.reason)
    const removeAbortListener = signal && onAbort(signal, abort)
    this.calls.set(id, call)
    this.pendingAcquires.set(id, request)
    this.flushTimer.start(0)
    try {
      return await call.outcome.promise
    } catch (error) {
      this.calls.delete(id)
      if (!this.pendingAcquires.delete(id)) this.queueRelease(id)
      throw error
    } finally {
      cancelTimeout()
      removeAbortListener?.()
      if (--waitState.count === 0) this.waitStates.delete(name)
    }
  }

  /** Dispatches a lock event from the node to the call or query that it belongs to. */
  handleEvent(event: LockEvent): void {
    if ('claim' in event) {
      const call = this.calls.get(event.claim)
      if (call !== undefined) this.handleRequestEvent(call, event)
    } else if ('query' in event) {
      const response = this.pendingQueries.get(event.query)
      this.pendingQueries.delete(event.query)
      response?.(event)
    }
  }

  private handleRequestEvent(call: LockCall, event: RequestEvent): void {
    const { name, options, lock } = call
    switch (event.kind) {
      case 'lock.waiting': {
        const why = createWaitingError(event, this.host)
        const waitState = this.waitStates.get(name)
        if (waitState !== undefined) waitState.reason = why
        if (options.wait === 0) rejectCall(call, why)
        else callListenerSafely((reason) => options.onWaiting?.(reason), why)
        return
      }
      case 'lock.granted':
        // If the call was just cancelled, the cancellation already releases the lock.
        if (call.isWaiting) this.grant(call, event.token)
        return
      case 'lock.lost':
      case 'lock.released':
        this.calls.delete(call.claim)
        if (lock === undefined) return
        if (event.kind === 'lock.lost') {
          this.counts.lost++
          lock.lostAt ??= this.host.heldUntil()
          lock.abort(() => createLostLockError(event))
        }
        this.removeHeldLock(lock)
        lock.released.resolve(undefined)
    }
  }

  private grant(call: LockCall, token: number): void {
    const lock = new LockHandle(call.name, token, this.host, () => {
      // A lost lock needs no release: the node has already dropped the request.
      if (this.removeHeldLock(lock)) this.queueRelease(call.claim)
      // A stopped node will never confirm the release.
      if (this.host.scope.isClosed) lock.released.resolve(undefined)
    })
    this.held.add(lock)
    this.counts.granted++
    call.isWaiting = false
    call.lock = lock
    call.outcome.resolve(lock)
  }

  /** @returns whether the lock was held */
  private removeHeldLock(lock: LockHandle): boolean {
    const wasHeld = this.held.delete(lock)
    if (this.shutdownError !== undefined && this.held.size === 0)
      this.allReleased.resolve(undefined)
    return wasHeld
  }

  private queueRelease(claim: number): void {
    this.pendingReleases.push(claim)
    this.flushTimer.start(0)
  }

  private flush(): void {
    this.flushTimer.cancel()
    const { pendingReleases, pendingAcquires } = this
    this.pendingReleases = []
    this.pendingAcquires = new Map()
    // Send releases first, because the same lock may be requested again in this batch.
    if (pendingReleases.length > 0)
      this.host.command({ kind: 'lock.release', claims: pendingReleases })
    const claims = [...pendingAcquires.values()]
    for (let start = 0; start < claims.length; start += MAX_REQUESTS_PER_COMMAND)
      this.acquire(claims.slice(start, start + MAX_REQUESTS_PER_COMMAND))
  }

  private acquire(claims: readonly AcquireRequest[]): void {
    const reason = this.host.command({ kind: 'lock.acquire', claims })
    if (reason === undefined) return
    const error = new LockError('lock.full', `The lock request was rejected: ${reason}.`)
    for (const { claim } of claims) {
      const call = this.calls.get(claim)
      if (call !== undefined) rejectCall(call, error)
    }
  }

  // ---- Inspection ----

  /** Lists the held locks of the cluster, sorted by name. */
  list(after: string, prefix: string, limit: number): QueryResponse<'lock.listed'> {
    return this.sendQuery('lock.listed', { kind: 'lock.list', after, prefix, most: limit })
  }

  /**
   * Returns the holder of a lock, or null if it is free.
   * @throws {LockError} if the voters do not respond
   */
  async findHolder(name: string): Promise<LockHolder | null> {
    validateLockName(name)
    // `inspect` would wait for a dead voter. A name sorts before all others that it begins.
    const response = this.shutdownError ?? (await this.list('', name, 1))
    if (response instanceof LockError) throw response
    if (response.kind === 'lock.unanswered')
      throw this.shutdownError ?? createNoResponseError(response.why, this.host)
    const held = response.locks.find((lock) => lock.name === name)
    return held === undefined ? null : describeHolder(held.holder, this.host.record())
  }

  /** Returns each voter's state of one lock. */
  inspect(name: string): QueryResponse<'lock.seen'> {
    return this.sendQuery('lock.seen', { kind: 'lock.look', name })
  }

  // ---- Value registers, which the lock voters also store ----

  /**
   * Reads a value register, either immediately or after its next change.
   * @param seen the token of the version that the caller already has
   */
  read(name: string, seen: number, waitForChange: boolean): QueryResponse<'lock.text'> {
    return this.sendQuery('lock.text', { kind: 'lock.read', name, seen, waits: waitForChange })
  }

  /** Compare-and-set: replaces the value if its current token is `after`. */
  write(name: string, after: number, text: string): QueryResponse<'lock.text'> {
    return this.sendQuery('lock.text', { kind: 'lock.write', name, after, text })
  }

  private sendQuery<Kind extends QueryEvent['kind']>(
    kind: Kind,
    command: Query,
  ): QueryResponse<Kind> {
    const query = ++this.lastQueryId
    const isExpected = (response: LockEvent): response is LockEventByKind<Kind> | QueryFailure =>
      response.kind === kind || response.kind === 'lock.unanswered'
    return new Promise((resolve) => {
      this.pendingQueries.set(query, (response) =>
        resolve(isExpected(response) ? response : createQueryFailure(query)),
      )
      const rejection = this.host.command({ ...command, query })
      if (rejection !== undefined) this.handleEvent(createQueryFailure(query))
    })
  }

  // ---- Shutdown ----

  /**
   * Aborts the signals of all held locks, waits up to a second for the application to release them,
   * and then releases the rest.
   */
  async shutDown(): Promise<void> {
    const { after } = this.host.clock
    this.abortAll()
    if (this.held.size > 0) await withTimeout(this.allReleased.promise, WORK_STOP_MS, after)
    // Release each lock explicitly: the voters acknowledge a release, but not the end of a session.
    for (const lock of this.held) void lock.release()
    this.flush()
    const releases = [...this.calls.values()].flatMap(({ lock }) => lock?.released.promise ?? [])
    await withTimeout(Promise.all(releases), RELEASE_TIMEOUT_MS, after)
    if (this.lastRequestId > 0) this.host.command({ kind: 'lock.end' })
  }

  /** Called when the node has stopped and will emit no more events. */
  close(): void {
    this.abortAll()
    for (const { lock } of this.calls.values()) lock?.released.resolve(undefined)
  }

  /** Rejects waiting and future calls, aborts held locks and fails pending queries. */
  private abortAll(): void {
    if (this.shutdownError !== undefined) return
    const error = new LockError('lock.closed', 'The agent is shutting down.')
    this.shutdownError = error
    for (const call of this.calls.values()) if (call.isWaiting) rejectCall(call, error)
    for (const lock of this.held) lock.abort(() => error)
    for (const query of this.pendingQueries.keys()) this.handleEvent(createQueryFailure(query))
  }
}

function rejectCall(call: LockCall, reason: unknown): void {
  call.isWaiting = false
  call.outcome.reject(reason)
}

function createTimeoutError(name: string): LockError {
  return new LockError(
    'lock.majority',
    `The lock voters have not yet responded to the request for ${name}.`,
  )
}

function createQueryFailure(query: number): QueryFailure {
  return { kind: 'lock.unanswered', query, why: 'majority' }
}

/**
 * @throws {LockError} `lock.name` if the name is invalid. The message does not include the name.
 */
export function validateLockName(name: string): void {
  if (typeof name !== 'string')
    throw new TypeError(`A lock name must be a string, not ${describeValue(name)}`)
  const problem = findLockNameProblem(name)
  if (problem !== undefined) throw new LockError('lock.name', `Invalid name: ${problem}.`)
}

/**
 * Control characters, line separators and lone surrogates, which could forge rows in table output.
 */
const UNPRINTABLE_CHARACTERS = /[\p{Cc}\p{Zl}\p{Zp}\p{Cs}]/gu

/**
 * Makes a note safe to display and truncates it. Notes are often command lines, which can be long
 * and contain anything.
 */
function sanitizeNote(text: string): string {
  // Every character takes at least one byte, so cutting first avoids scanning text that cannot fit.
  let note = text.slice(0, MAX_LOCK_NOTE_BYTES).replace(UNPRINTABLE_CHARACTERS, ' ')
  while (utf8Length(note) > MAX_LOCK_NOTE_BYTES) note = note.replace(/.$/u, '')
  return note
}
