/**
 * The locks of one agent as promises and signals, for the program around the agent and for the clients
 * of its API. The node decides who has what (`cluster/locks/claims.ts`); here each call of `lock` has a
 * claim there, until its lock is given back or lost.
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

/** With the longest names and notes so many take half of what one step of a recording may have. */
const CLAIMS_A_COMMAND = 2048

/** How a lock is asked for. */
export interface LockOptions {
  /**
   * Milliseconds after which a `LockError` is thrown; 0 tries once. For ever where absent, unless
   * waiting does not help: an agent that still belongs to no ring after 10 s says so.
   */
  readonly wait?: Millis | undefined
  /** Gives up waiting when it aborts. A lock that was granted is given back by `release`. */
  readonly signal?: AbortSignal | undefined
  /** Who asks, for people: a process, a command. At most 200 bytes of it are kept. */
  readonly note?: string | undefined
  /** Told why it is not granted yet, and again when that changes. */
  readonly onWaiting?: ((why: LockError) => void) | undefined
}

/**
 * A lock that this program holds, until it gives it back or `signal` aborts.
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
   * Grows from grant to grant of this name. What the lock guards is safe from a holder that stood
   * still only where it refuses a token lower than one that it has seen.
   */
  readonly token: number
  /**
   * Aborts when the lock is no longer held: before anybody else can have it, unless this process
   * stood still. Its reason is a `LockError`.
   */
  readonly signal: AbortSignal
  /**
   * Aborts `signal` and gives the lock back. Resolves once others may have it, or after 2 s where
   * too few voters answer; it is theirs then as soon as they do.
   */
  release(): Promise<void>
}

/** A lock, and how long it is safe from others. */
export interface GrantedLock extends Lock {
  /**
   * Milliseconds until others may have it: more than ENDING while it is held, and so much when it is lost, unless this
   * process stood still.
   */
  left(): Millis
}

/** The agent around the locks. */
export interface LockHost extends RingSight {
  /** @returns why it was refused, undefined when it was not */
  command(command: LockCommand): string | undefined
  /** Until when the locks of this agent are held, unless it is heard again; or until when they were. */
  heldUntil(): Millis
  /** For the log. */
  warn(text: string): void
}

/** How long an agent without a ring may be one that has just started, and whose ring is still to come. */
const RING_WAIT: Millis = 10_000

/** Longest that a caller waits until others may have what it gave back. */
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
  /** Settled when the lock is granted, or when the caller gives up. */
  readonly outcome: Deferred<GrantedLock>
  isWaiting: boolean
  /** Once it is granted. */
  lock: Granted | undefined
}

/** Why all callers of one name wait: the node tells only those who are next in line. */
interface Obstacle {
  /** undefined: no voter has answered yet. */
  why: LockError | undefined
  /** Callers that wait. */
  count: number
}

export class AgentLocks {
  readonly host: LockHost
  private claims = 0
  private queries = 0
  /** By the number of the claim; bounded by the claims that the node takes. */
  private readonly callers = new Map<number, Caller>()
  /** By the name of the lock; bounded by the callers. */
  private readonly obstacles = new Map<string, Obstacle>()
  /** Bounded by the callers. */
  private readonly held = new Set<Granted>()
  /** Whether clients of the API have asked for locks since the start: their work does not end with this process. */
  hasClients = false
  /** Locks that were granted here since the start, and those of them that were lost. */
  readonly counts = { granted: 0, lost: 0 }
  /**
   * Claims that the node hears of at the end of this turn of the event loop, in one command: a thousand
   * locks taken side by side cost the voters as much as a few. Bounded by the callers.
   */
  private wanted = new Map<number, LockClaim>()
  /** Claims given back in this turn, by number; bounded by the callers. */
  private returned: number[] = []
  private turn: NodeJS.Immediate | undefined
  /** Questions under way, by number; bounded by the callers, and the node answers each in time. */
  private readonly asked = new Map<number, (answer: QueryEvent) => void>()
  /** Whether the node tells nothing any more. */
  private isClosed = false
  /** What calls are refused with once the agent stops. */
  private ended: LockError | undefined
  /** Resolved when the last lock was given back after the agent began to stop. */
  private readonly idle = deferred<undefined>()

  constructor(host: LockHost) {
    this.host = host
  }

  /** How many locks are held here. */
  get size(): number {
    return this.held.size
  }

  /** Their names in order, at most so many. */
  namesHeld(most: number): readonly string[] {
    return [...this.held]
      .map(({ name }) => name)
      .sort()
      .slice(0, most)
  }

  /** @throws {LockError} where it is not granted; what `signal` aborted with, where it did */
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
    // A caller with `wait: 0` waits for the first answer of the voters, and for no longer than RING_WAIT.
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

  /** Takes an event of the node. */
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
        // A caller that gave up in the same moment gives the lock back by that.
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
      // The node has forgotten a lock that was lost.
      if (this.forget(lock)) this.giveBack(caller.claim)
      // Nobody will say that others may have it once the agent has stopped.
      if (this.isClosed) lock.gone.resolve(undefined)
    })
    this.held.add(lock)
    this.counts.granted++
    caller.isWaiting = false
    caller.lock = lock
    caller.outcome.resolve(lock)
  }

  /** @returns whether it was held */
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
    // First what is given back: it may be wanted again in the same turn.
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

  // ---- For people ----

  /** Locks that are held, in order of name. */
  list(after: string, prefix: string, most: number): Answer<'lock.listed'> {
    return this.ask('lock.listed', {
      kind: 'lock.list',
      query: ++this.queries,
      after,
      prefix,
      most,
    })
  }

  /** What each voter knows of one lock. */
  look(name: string): Answer<'lock.seen'> {
    return this.ask('lock.seen', { kind: 'lock.look', query: ++this.queries, name })
  }

  // ---- Texts, which the voters of the locks keep too ----

  /** What a text says, at once or after its next change. @param seen the token of what is known of it */
  read(name: string, seen: number, waits: boolean): Answer<'lock.text'> {
    return this.ask('lock.text', { kind: 'lock.read', query: ++this.queries, name, seen, waits })
  }

  /** Puts another text in place of the one with the token `after`, if that is still there. */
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

  // ---- The end ----

  /**
   * The agent is about to stop: all that locks guard is to end, and once it has, or after a second,
   * they go to others.
   */
  async end(): Promise<void> {
    this.refuse()
    if (this.held.size > 0) await within(this.idle.promise, ENDING)
    // The voters acknowledge each lock that is given back, and not the end of a session.
    for (const lock of this.held) void lock.release()
    this.tellNode()
    const leaving = [...this.callers.values()].flatMap(({ lock }) => lock?.gone.promise ?? [])
    await within(Promise.all(leaving), RETURN_WAIT)
    if (this.claims > 0) this.host.command({ kind: 'lock.end' })
  }

  /** The node tells nothing any more. */
  close(): void {
    this.refuse()
    this.isClosed = true
    for (const { lock } of this.callers.values()) lock?.gone.resolve(undefined)
  }

  /** Nothing is granted any more, and nothing is held. */
  private refuse(): void {
    if (this.ended !== undefined) return
    const ended = new LockError('lock.closed', 'The agent is shutting down.')
    this.ended = ended
    for (const caller of this.callers.values()) if (caller.isWaiting) giveUp(caller, ended)
    for (const lock of this.held) lock.abort(() => ended)
    for (const query of this.asked.keys()) this.hear(none(query))
  }
}

/** A lock in the hands of a program. */
class Granted implements GrantedLock {
  readonly name: string
  readonly token: number
  /** Resolved when others may have it. */
  readonly gone = deferred<undefined>()
  /** When the lease ended, if it was lost; -Infinity once it is given back. */
  lostAt: Millis | undefined
  private readonly host: LockHost
  private readonly giveBack: () => void
  private ending: AbortController | undefined
  /** Why it ended. Made only for a program that looks at the signal: an error takes as long as a message. */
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

  /** What the lock guards is to end now. */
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

/** @throws {LockError} lock.name, with a sentence that does not repeat it */
export function checkName(name: string): void {
  if (typeof name !== 'string')
    throw new TypeError(`A lock name must be a string, not ${described(name)}`)
  const problem = nameProblem(name)
  if (problem !== undefined) throw new LockError('lock.name', `Invalid name: ${problem}.`)
}

/** Controls, separators of lines and half characters: they would forge rows of a table. */
const UNFIT = /[\p{Cc}\p{Zl}\p{Zp}\p{Cs}]/gu

/** A note as others may see it: command lines are long, and hold anything. */
function fittingNote(text: string): string {
  // More letters than bytes never fit: what is cut away need not be looked at.
  let note = text.slice(0, LOCK_NOTE_BYTES).replace(UNFIT, ' ')
  while (utf8Length(note) > LOCK_NOTE_BYTES) note = note.replace(/.$/u, '')
  return note
}
