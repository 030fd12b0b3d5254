/**
 * Reads and updates the document defined in `document.ts`. It is stored in a value register on the
 * lock voters, so no leader is needed. Each update is a compare-and-set, and updates that arrive
 * while one is in flight are batched into the next. The agent also follows the register, to serve
 * blocking queries.
 */
import type { Millis } from '../../base/machine.js'
import { Stop } from '../../base/timers.js'
import { utf8Length } from '../../base/utf8.js'
import type { HostId } from '../../gossip/identity.js'
import { TEXT_MARK } from '../../cluster/locks/lock.js'
import { deferred, type Deferred } from '../system/deferred.js'
import { unansweredOf } from '../locks/lock-error.js'
import type { AgentLocks, TextAnswer, Unanswered } from '../locks/locks.js'
import { EMPTY, documentIn, endSession } from './document.js'
import type { Changed, Document, Term } from './document.js'
import { fitted, hasRoom, largestIn } from './room.js'
import { watchSessions, type SeenSession, type SessionWatchOptions } from './session-watch.js'
import { isOf, withTerms } from './terms.js'

const NAME = `${TEXT_MARK}consul`

/**
 * Just below Patroni's own timeout, which is a third of its `retry_timeout` (3.3 s by default).
 * Patroni retries a failed update.
 */
const PATIENCE: Millis = 3000
/** Minimum pause between reads, so that rapid changes are coalesced. */
const FOLLOWING: Millis = 50
/** Pause after a read that reached too few voters. */
const PAUSE: Millis = 250

/** Thrown if the store is unavailable or full. */
export class Unavailable extends Error {
  readonly why: Unanswered['why'] | 'full'
  /** Set if the store is full. */
  readonly largest: string

  constructor(why: Unanswered['why'] | 'full', largest = '') {
    super(why)
    this.why = why
    this.largest = largest
  }
}

/**
 * Reads the primary terms of all databases. Works on any agent, even without a Consul listener.
 *
 * @throws {LockError}
 */
export async function primariesIn(
  locks: Pick<AgentLocks, 'read' | 'host'>,
): Promise<readonly Term[]> {
  const answer = await locks.read(NAME, 0, false)
  if (answer.kind === 'lock.unanswered') throw unansweredOf(answer.why, locks.host)
  return documentIn(answer.text ?? '')?.terms ?? []
}

interface Pending {
  readonly apply: (document: Document) => Document
  readonly outcome: Deferred<unknown>
}

export interface RegistryOptions extends SessionWatchOptions {
  readonly locks: Pick<AgentLocks, 'read' | 'write'>
  /** This agent's host ID. */
  readonly self: HostId
  /**
   * Called after each change.
   * @param size the serialized size in bytes
   */
  onChange(document: Document, size: number): void
  /** Called when a database has a new primary. */
  onPrimary(term: Term, before: Term | undefined): void
}

export class Registry {
  private readonly options: RegistryOptions
  /** The last version of the register that this agent has seen. */
  private token = 0
  private document = EMPTY
  /** The document's serialized size in bytes. */
  private size = 0
  /** Updates waiting for the batch in flight. Bounded by the connection limit. */
  private queue: Pending[] = []
  private isBusy = false
  /** When the voters last responded. Initially the time of construction. */
  private answeredAt: Millis
  /** Resolves when the document changes. */
  private change = deferred<undefined>()
  private readonly sessions: ReturnType<typeof watchSessions>
  private readonly stop = new Stop()

  constructor(options: RegistryOptions) {
    this.options = options
    this.answeredAt = this.now
    const end = (id: string, { renewals, heard }: SeenSession): Promise<boolean> =>
      this.make((document) => endSession(document, id, renewals), heard)
    this.sessions = watchSessions(options, end)
    void this.follow()
  }

  get now(): Millis {
    return this.options.clock.now()
  }

  get isClosed(): boolean {
    return this.stop.isOver
  }

  /** The cached document, which may be stale. */
  get latest(): Document {
    return this.document
  }

  get silence(): Millis {
    return this.now - this.answeredAt
  }

  /**
   * A linearizable read: the result includes every update acknowledged before the call.
   *
   * @throws {Unavailable}
   */
  read(): Promise<Document> {
    return this.make((document) => [document, document])
  }

  /**
   * Applies an update atomically.
   *
   * @param apply is called again if another agent changes the document first
   * @param heard if the update ends a session, its last renewal in epoch milliseconds
   * @throws {Unavailable}
   */
  async make<T>(
    apply: (document: Document) => Changed<T>,
    heard: number | null = null,
  ): Promise<T> {
    const { self: host, wall } = this.options
    const outcome = deferred<unknown>()
    let answer: { readonly is: T } | undefined
    this.queue.push({
      apply: (document) => {
        const [next, is] = apply(document)
        answer = { is }
        return withTerms(document, next, { host, now: wall(), heard })
      },
      outcome,
    })
    if (!this.isBusy) void this.work()
    await outcome.promise
    if (answer === undefined) throw new Unavailable('majority')
    return answer.is
  }

  /** Resolves when the document changes, the timeout passes or the signal aborts. */
  async changed(within: Millis, signal: AbortSignal): Promise<void> {
    const over = new Stop()
    const end = (): void => over.end()
    signal.addEventListener('abort', end)
    await Promise.race([this.change.promise, this.options.clock.sleep(within, over)])
    signal.removeEventListener('abort', end)
    over.end()
  }

  close(): void {
    this.stop.end()
    this.sessions.close()
    this.change.resolve(undefined)
  }

  /**
   * Reads the register.
   * @param waits whether to wait for a version other than the cached one
   */
  private async look(waits: boolean): Promise<void> {
    this.see(await this.options.locks.read(NAME, this.token, waits))
  }

  /** Commits the queued updates in batches until the queue is empty. */
  private async work(): Promise<void> {
    this.isBusy = true
    while (this.queue.length > 0) {
      const changes = this.queue
      this.queue = []
      await this.settle(changes)
    }
    this.isBusy = false
  }

  /** Commits the updates as one batch, or one by one if the batch does not fit in the store. */
  private async settle(changes: readonly Pending[]): Promise<void> {
    try {
      await this.makeAll(changes)
      for (const { outcome } of changes) outcome.resolve(undefined)
    } catch (error) {
      // An oversized write, such as a long history, must not fail a session renewal in the same
      // batch.
      if (changes.length > 1 && error instanceof Unavailable && error.why === 'full')
        for (const change of changes) await this.settle([change])
      else for (const { outcome } of changes) outcome.reject(error)
    }
  }

  /** Applies the updates in one compare-and-set, retrying on conflict until the timeout. */
  private async makeAll(changes: readonly Pending[]): Promise<void> {
    const { locks } = this.options
    const until = this.now + PATIENCE
    for (let isRead = false; this.now < until; isRead = true) {
      const { token, document } = this
      const changed = changes.reduce((before, { apply }) => apply(before), document)
      if (changed === document) {
        // A no-op is valid only against a document that was read after the updates were requested.
        if (isRead) return
        await this.look(false)
        continue
      }
      const { document: next, text } = fitted(document, changed)
      const size = utf8Length(text)
      if (!hasRoom(size, size - this.size)) throw new Unavailable('full', largestIn(next))
      const answer = await locks.write(NAME, token, text)
      this.see(answer, { text, document: next })
      if (answer.kind === 'lock.text' && answer.made) return
    }
    throw new Unavailable('majority')
  }

  /**
   * Updates the cache from the response to a read or write.
   * @param own the document that this agent wrote, to avoid parsing it again
   */
  private see(
    answer: TextAnswer | Unanswered,
    own?: { readonly text: string; readonly document: Document },
  ): void {
    if (answer.kind === 'lock.unanswered') throw new Unavailable(answer.why)
    this.answeredAt = this.now
    const { token, text } = answer
    // Responses can arrive out of order, so older versions are ignored. Version 0 is always
    // accepted: the register was never written, or a ring recovery has cleared it.
    if (text === null || (token <= this.token && token !== 0)) return
    const document = own?.text === text ? own.document : documentIn(text)
    if (document === undefined) throw new Unavailable('majority')
    // The first document loaded is a baseline, not a change.
    if (this.token > 0) this.tellPrimaries(document)
    this.token = token
    this.document = document
    this.size = utf8Length(text)
    this.options.onChange(document, this.size)
    this.sessions.see(document.sessions)
    const { change } = this
    this.change = deferred()
    change.resolve(undefined)
  }

  /** Reports the terms that the last document did not have. */
  private tellPrimaries({ terms }: Document): void {
    for (const [place, term] of terms.entries()) {
      const known = this.document.terms.some((each) => isOf(each, term) && each.since >= term.since)
      if (known) continue
      const before = terms.slice(place + 1).find((each) => isOf(each, term))
      this.options.onPrimary(term, before)
    }
  }

  private async follow(): Promise<void> {
    const { clock } = this.options
    while (!this.isClosed) {
      try {
        await this.look(true)
        // The pause leaves the voters' capacity to writers, and coalesces changes.
        await clock.sleep(FOLLOWING, this.stop)
      } catch {
        await clock.sleep(PAUSE, this.stop)
      }
    }
  }
}
