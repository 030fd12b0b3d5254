/**
 * The promise and signal API for the locks of one agent, used by the embedding application and by
 * API clients. The node's proposer (`cluster/locks/claims.ts`) decides who holds a lock. Each call
 * of `lock` corresponds to one request there, until the lock is released or lost.
 */
import type { Millis } from '../../base/machine.js'
import { described } from '../../base/described.js'
import { utf8Length } from '../../base/utf8.js'
import type { LockClaim, LockCommand, LockEvent } from '../../cluster/locks/lock-event.js'
import { LOCK_NOTE_BYTES, nameProblem } from '../../cluster/locks/lock.js'
import { ENDING } from '../../cluster/locks/times.js'
import { whenAborted } from '../../client/when-aborted.js'
import { tell } from '../events/journal.js'
import { LONGEST_TIMER, monotonic } from '../system/clock.js'
import { deferred, within, type Deferred } from '../system/deferred.js'
import { LockError, lossOf, obstacleOf, type RingSight } from './lock-error.js'

/**
 * With the longest names and notes, this many requests fill half of the size limit for one step of
 * a recording.
 */
const CLAIMS_A_COMMAND = 2048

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

/**
 * A lock that this application holds until it releases the lock or `signal` aborts.
 *
 * @example
 *   await using lock = await agent.lock('doc:17')
 *   await fetch('http://10.0.0.9/docs/17', {
 *     method: 'PUT',
 *     body: text,
 *     headers: { 'x-token': String(lock.token) },
 *     signal: lock.signal,
 *   })
 */
export interface Lock extends AsyncDisposable {
  readonly name: string
  /**
   * The fencing token, which increases with every grant of this name. The protected resource is
   * safe from a paused holder only if it rejects tokens lower than the highest it has seen.
   */
  readonly token: number
  /**
   * Aborts with a `LockError` when the lock is no longer held. Unless this process was paused, that
   * happens before another holder can acquire the lock.
   */
  readonly signal: AbortSignal
  /**
   * Aborts `signal` and releases the lock. Resolves once others can acquire it, or after 2 s if too
   * few voters respond. In that case the release takes effect as soon as they do.
   */
  release(): Promise<void>
}

/** A lock that also reports how long it remains exclusive. */
export interface GrantedLock extends Lock {
  /**
   * Milliseconds until another holder may acquire the lock. Unless this process was paused, this is
   * more than `ENDING` while the lock is held, and `ENDING` at the moment it is lost.
   */
  left(): Millis
}

/** What `AgentLocks` needs from the agent. */
export interface LockHost extends RingSight {
  /**
   * Passes a command to the node.
   * @returns the reason if the command was rejected, otherwise undefined
   */
  command(command: LockCommand): string | undefined
  /** When this agent's lease expires unless it is renewed, or when it expired. */
  heldUntil(): Millis
  /** Logs a warning. */
  warn(text: string): void
}

/** How long a newly started agent may take to join a ring before lock requests fail. */
const RING_WAIT: Millis = 10_000

/** Maximum time to wait for the voters to acknowledge a release. */
const RETURN_WAIT: Millis = 2000
type EventOf<Kind extends LockEvent['kind']> = Extract<LockEvent, { readonly kind: Kind }>
type ClaimEvent = Extract<LockEvent, { readonly claim: number }>
type QueryEvent = Extract<LockEvent, { readonly query: number }>
type Query = Extract<LockCommand, { readonly query: number }>
export type Unanswered = EventOf<'lock.unanswered'>
export type TextAnswer = EventOf<'lock.text'>
type Answer<Kind extends LockEvent['kind']> = Promise<EventOf<Kind> | Unanswered>

/** A call of `lock`. */
interface Caller extends LockClaim {
  readonly options: LockOptions
  /** Resolved when the lock is granted, and rejected on timeout or cancellation. */
  readonly outcome: Deferred<GrantedLock>
  isWaiting: boolean
  /** Set once the lock is granted. */
  lock: Granted | undefined
}

/**
 * Why the calls for one lock name are waiting. Shared between them, because the node notifies only
 * the first in the queue.
 */
interface Obstacle {
  /** Undefined until a voter has responded. */
  why: LockError | undefined
  /** Number of waiting calls. */
  count: number
}

export class AgentLocks {
  readonly host: LockHost
  private claims = 0
  private queries = 0
  /** Keyed by request ID; bounded by the node's limit on requests. */
  private readonly callers = new Map<number, Caller>()
  /** Keyed by lock name; bounded by the calls. */
  private readonly obstacles = new Map<string, Obstacle>()
  /** Bounded by the calls. */
  private readonly held = new Set<Granted>()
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
  private wanted = new Map<number, LockClaim>()
  /** IDs of the requests released in this tick; bounded by the calls. */
  private returned: number[] = []
  private turn: NodeJS.Immediate | undefined
  /**
   * Callbacks of the queries in flight, keyed by query ID; bounded by the callers, because the node
   * completes or times out every query.
   */
  private readonly asked = new Map<number, (answer: QueryEvent) => void>()
  /** Whether the node has stopped emitting events. */
  private isClosed = false
  /** The error with which calls are rejected once shutdown has begun. */
  private ended: LockError | undefined
  /** Resolved when the last lock is released during shutdown. */
  private readonly idle = deferred<undefined>()

  constructor(host: LockHost) {
    this.host = host
  }

  /** Number of locks held by this agent. */
  get size(): number {
    return this.held.size
  }

  /** Returns the sorted names of the held locks, up to a limit. */
  namesHeld(most: number): readonly string[] {
    return [...this.held]
      .map(({ name }) => name)
      .sort()
      .slice(0, most)
  }

  /**
   * Acquires a lock. If `signal` aborts first, throws its reason.
   * @throws {LockError} if the lock is not granted
   */
  async lock(name: string, options: LockOptions = {}): Promise<GrantedLock> {
    checkName(name)
    if (this.ended !== undefined) throw this.ended
    const { wait, signal, note = '' } = options
    if (wait !== undefined && !(wait >= 0))
      throw new RangeError(`wait must be 0 or more milliseconds, not ${wait}`)
    signal?.throwIfAborted()
    const claim = { claim: ++this.claims, name, note: fittingNote(note) }
    const caller = {
      ...claim,
      options,
      outcome: deferred<GrantedLock>(),
      isWaiting: true,
      lock: undefined,
    }
    const obstacle = this.obstacles.get(name) ?? { why: undefined, count: 0 }
    this.obstacles.set(name, obstacle)
    obstacle.count++
    const late = (): void => {
      const { why = unanswered(name) } = obstacle
      if (Number.isFinite(wait) || !why.waiting) giveUp(caller, why)
    }
    // With `wait: 0`, wait for the voters' first response, but no longer than `RING_WAIT`.
    const patience = wait === 0 ? RING_WAIT : (wait ?? RING_WAIT)
    const timer = setTimeout(late, Math.min(patience, LONGEST_TIMER))
    const abort = (): void => giveUp(caller, signal?.reason)
    const forget = signal && whenAborted(signal, abort)
    this.callers.set(claim.claim, caller)
    this.wanted.set(claim.claim, claim)
    this.tellSoon()
    try {
      return await caller.outcome.promise
    } catch (error) {
      this.callers.delete(claim.claim)
      if (!this.wanted.delete(claim.claim)) this.giveBack(claim.claim)
      throw error
    } finally {
      clearTimeout(timer)
      forget?.()
      if (--obstacle.count === 0) this.obstacles.delete(name)
    }
  }

  /** Dispatches a lock event from the node to the call or query that it belongs to. */
  hear(event: LockEvent): void {
    if ('claim' in event) {
      const caller = this.callers.get(event.claim)
      if (caller !== undefined) this.tell(caller, event)
    } else if ('query' in event) {
      const answer = this.asked.get(event.query)
      this.asked.delete(event.query)
      answer?.(event)
    }
  }

  private tell(caller: Caller, event: ClaimEvent): void {
    const { name, options, lock } = caller
    switch (event.kind) {
      case 'lock.waiting': {
        const why = obstacleOf(event, this.host)
        const obstacle = this.obstacles.get(name)
        if (obstacle !== undefined) obstacle.why = why
        if (options.wait === 0) giveUp(caller, why)
        else tell((said) => options.onWaiting?.(said), why)
        return
      }
      case 'lock.granted':
        // If the call was just cancelled, the cancellation already releases the lock.
        if (caller.isWaiting) this.grant(caller, event.token)
        return
      case 'lock.lost':
      case 'lock.released':
        this.callers.delete(caller.claim)
        if (lock === undefined) return
        if (event.kind === 'lock.lost') {
          this.counts.lost++
          lock.lostAt ??= this.host.heldUntil()
          lock.abort(() => lossOf(event))
        }
        this.forget(lock)
        lock.gone.resolve(undefined)
    }
  }

  private grant(caller: Caller, token: number): void {
    const lock = new Granted(caller.name, token, this.host, () => {
      // A lost lock needs no release: the node has already dropped the request.
      if (this.forget(lock)) this.giveBack(caller.claim)
      // A stopped node will never confirm the release.
      if (this.isClosed) lock.gone.resolve(undefined)
    })
    this.held.add(lock)
    this.counts.granted++
    caller.isWaiting = false
    caller.lock = lock
    caller.outcome.resolve(lock)
  }

  /** @returns whether the lock was held */
  private forget(lock: Granted): boolean {
    const wasHeld = this.held.delete(lock)
    if (this.ended !== undefined && this.held.size === 0) this.idle.resolve(undefined)
    return wasHeld
  }

  private giveBack(claim: number): void {
    this.returned.push(claim)
    this.tellSoon()
  }

  private tellSoon(): void {
    this.turn ??= setImmediate(() => this.tellNode())
  }

  private tellNode(): void {
    clearImmediate(this.turn)
    this.turn = undefined
    const { returned, wanted } = this
    this.returned = []
    this.wanted = new Map()
    // Send releases first, because the same lock may be requested again in this batch.
    if (returned.length > 0) this.host.command({ kind: 'lock.release', claims: returned })
    const claims = [...wanted.values()]
    for (let from = 0; from < claims.length; from += CLAIMS_A_COMMAND)
      this.acquire(claims.slice(from, from + CLAIMS_A_COMMAND))
  }

  private acquire(claims: readonly LockClaim[]): void {
    const reason = this.host.command({ kind: 'lock.acquire', claims })
    if (reason === undefined) return
    const refusal = new LockError('lock.full', `The lock request was rejected: ${reason}.`)
    for (const { claim } of claims) {
      const caller = this.callers.get(claim)
      if (caller !== undefined) giveUp(caller, refusal)
    }
  }

  // ---- Inspection ----

  /** Lists the held locks of the cluster, sorted by name. */
  list(after: string, prefix: string, most: number): Answer<'lock.listed'> {
    return this.ask('lock.listed', {
      kind: 'lock.list',
      query: ++this.queries,
      after,
      prefix,
      most,
    })
  }

  /** Returns each voter's state of one lock. */
  look(name: string): Answer<'lock.seen'> {
    return this.ask('lock.seen', { kind: 'lock.look', query: ++this.queries, name })
  }

  // ---- Value registers, which the lock voters also store ----

  /**
   * Reads a value register, either immediately or after its next change.
   * @param seen the token of the version that the caller already has
   */
  read(name: string, seen: number, waits: boolean): Answer<'lock.text'> {
    return this.ask('lock.text', { kind: 'lock.read', query: ++this.queries, name, seen, waits })
  }

  /** Compare-and-set: replaces the value if its current token is `after`. */
  write(name: string, after: number, text: string): Answer<'lock.text'> {
    return this.ask('lock.text', { kind: 'lock.write', query: ++this.queries, name, after, text })
  }

  private ask<Kind extends QueryEvent['kind']>(kind: Kind, query: Query): Answer<Kind> {
    const fits = (answer: LockEvent): answer is EventOf<Kind> | Unanswered =>
      answer.kind === kind || answer.kind === 'lock.unanswered'
    return new Promise((resolve) => {
      this.asked.set(query.query, (answer) => resolve(fits(answer) ? answer : none(query.query)))
      if (this.host.command(query) !== undefined) this.hear(none(query.query))
    })
  }

  // ---- Shutdown ----

  /**
   * Aborts the signals of all held locks, waits up to a second for the application to release them,
   * and then releases the rest.
   */
  async end(): Promise<void> {
    this.refuse()
    if (this.held.size > 0) await within(this.idle.promise, ENDING)
    // Release each lock explicitly: the voters acknowledge a release, but not the end of a session.
    for (const lock of this.held) void lock.release()
    this.tellNode()
    const leaving = [...this.callers.values()].flatMap(({ lock }) => lock?.gone.promise ?? [])
    await within(Promise.all(leaving), RETURN_WAIT)
    if (this.claims > 0) this.host.command({ kind: 'lock.end' })
  }

  /** Called when the node has stopped and will emit no more events. */
  close(): void {
    this.refuse()
    this.isClosed = true
    for (const { lock } of this.callers.values()) lock?.gone.resolve(undefined)
  }

  /** Rejects waiting and future calls, aborts held locks and fails pending queries. */
  private refuse(): void {
    if (this.ended !== undefined) return
    const ended = new LockError('lock.closed', 'The agent is shutting down.')
    this.ended = ended
    for (const caller of this.callers.values()) if (caller.isWaiting) giveUp(caller, ended)
    for (const lock of this.held) lock.abort(() => ended)
    for (const query of this.asked.keys()) this.hear(none(query))
  }
}

/** The application's handle to a granted lock. */
class Granted implements GrantedLock {
  readonly name: string
  readonly token: number
  /** Resolved when others can acquire the lock. */
  readonly gone = deferred<undefined>()
  /** When the lease ended, if the lock was lost; -Infinity once it is released. */
  lostAt: Millis | undefined
  private readonly host: LockHost
  private readonly giveBack: () => void
  private ending: AbortController | undefined
  /**
   * Creates the abort reason lazily, only if the application reads the signal: constructing an
   * error costs as much as sending a message.
   */
  private reason: (() => LockError) | undefined
  private releasing: Promise<undefined> | undefined

  constructor(name: string, token: number, host: LockHost, giveBack: () => void) {
    this.name = name
    this.token = token
    this.host = host
    this.giveBack = giveBack
  }

  get signal(): AbortSignal {
    if (this.ending === undefined) {
      this.ending = new AbortController()
      if (this.reason !== undefined) this.ending.abort(this.reason())
    }
    return this.ending.signal
  }

  left(): Millis {
    return (this.lostAt ?? this.host.heldUntil()) + ENDING - monotonic()
  }

  async release(): Promise<void> {
    if (this.releasing === undefined) {
      this.abort(() => new LockError('lock.closed', `The lock ${this.name} was released.`))
      this.lostAt = -Infinity
      this.releasing = within(this.gone.promise, RETURN_WAIT)
      this.giveBack()
    }
    await this.releasing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }

  /** Signals that the work protected by the lock must stop now. */
  abort(reason: () => LockError): void {
    this.reason ??= reason
    this.ending?.abort(this.reason())
  }
}

function giveUp(caller: Caller, reason: unknown): void {
  caller.isWaiting = false
  caller.outcome.reject(reason)
}

function unanswered(name: string): LockError {
  return new LockError(
    'lock.majority',
    `The lock voters have not yet responded to the request for ${name}.`,
  )
}

function none(query: number): Unanswered {
  return { kind: 'lock.unanswered', query, why: 'majority' }
}

/**
 * @throws {LockError} `lock.name` if the name is invalid. The message does not include the name.
 */
export function checkName(name: string): void {
  if (typeof name !== 'string')
    throw new TypeError(`A lock name must be a string, not ${described(name)}`)
  const problem = nameProblem(name)
  if (problem !== undefined) throw new LockError('lock.name', `Invalid name: ${problem}.`)
}

/**
 * Control characters, line separators and lone surrogates, which could forge rows in table output.
 */
const UNFIT = /[\p{Cc}\p{Zl}\p{Zp}\p{Cs}]/gu

/**
 * Makes a note safe to display and truncates it. Notes are often command lines, which can be long
 * and contain anything.
 */
function fittingNote(text: string): string {
  // Every character takes at least one byte, so cutting first avoids scanning text that cannot fit.
  let note = text.slice(0, LOCK_NOTE_BYTES).replace(UNFIT, ' ')
  while (utf8Length(note) > LOCK_NOTE_BYTES) note = note.replace(/.$/u, '')
  return note
}
