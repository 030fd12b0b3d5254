/**
 * Reads and changes the document of `document.ts`. The document is kept as a text by the voters of the
 * locks, so no leader is needed. A change is a compare-and-set on that text. Changes that come while one is
 * under way are made together, by the next one. The agent also follows the text, to answer blocking queries.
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

/** The name of the text. */
const NAME = `${TEXT_MARK}consul`

/**
 * After so long a change is given up, and Patroni tries again. It waits itself for a third of its `retry_timeout`: 3.3 s,
 * unless that is set to less than 10 s.
 */
const PATIENCE: Millis = 3000
/** Between two reads while the text changes all the time, so that several changes are read as one. */
const FOLLOWING: Millis = 50
/** Before the text is read again when too few voters have answered. */
const PAUSE: Millis = 250

/** Thrown where the store cannot answer, or is full. */
export class Unavailable extends Error {
  readonly why: Unanswered['why'] | 'full'
  /** The largest key of a store that is full. */
  readonly largest: string

  constructor(why: Unanswered['why'] | 'full', largest = '') {
    super(why)
    this.why = why
    this.largest = largest
  }
}

/** The terms of all databases. Any agent can read them, also one without a listener for Patroni. @throws {LockError} */
export async function primariesIn(
  locks: Pick<AgentLocks, 'read' | 'host'>,
): Promise<readonly Term[]> {
  const answer = await locks.read(NAME, 0, false)
  if (answer.kind === 'lock.unanswered') throw unansweredOf(answer.why, locks.host)
  return documentIn(answer.text ?? '')?.terms ?? []
}

/** A change that is not made yet. */
interface Pending {
  readonly apply: (document: Document) => Document
  readonly outcome: Deferred<unknown>
}

export interface RegistryOptions extends SessionWatchOptions {
  readonly locks: Pick<AgentLocks, 'read' | 'write'>
  /** The id of this agent. */
  readonly self: HostId
  /** Told after each change. @param size of the text, in bytes */
  onChange(document: Document, size: number): void
  /** Told when a database has another primary. */
  onPrimary(term: Term, before: Term | undefined): void
}

export class Registry {
  private readonly options: RegistryOptions
  /** The version of the text that this agent has seen last. */
  private token = 0
  private document = EMPTY
  /** The bytes of its text. */
  private size = 0
  /** Changes that wait for the present one; bounded by the connections. */
  private queue: Pending[] = []
  private isBusy = false
  /** When the voters have last answered, or this agent began to ask them. */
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

  /** Whether the agent stops, and hears of no change any more. */
  get isClosed(): boolean {
    return this.stop.isOver
  }

  /** The document as this agent saw it last. */
  get latest(): Document {
    return this.document
  }

  /** For how long the voters have not answered. */
  get silence(): Millis {
    return this.now - this.answeredAt
  }

  /** A linearizable read: it has all changes that were answered before. @throws {Unavailable} */
  read(): Promise<Document> {
    return this.make((document) => [document, document])
  }

  /**
   * Makes a change.
   *
   * @param apply is called again where another agent has changed the document first
   * @param heard where the change ends a session: when that was renewed last, in epoch milliseconds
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

  /** Resolves when the document has changed, or after a time. */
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

  /** Reads the text. @param waits until it is another one than that which this agent has seen */
  private async look(waits: boolean): Promise<void> {
    this.see(await this.options.locks.read(NAME, this.token, waits))
  }

  /** Makes all changes that wait, and then those that have come meanwhile. */
  private async work(): Promise<void> {
    this.isBusy = true
    while (this.queue.length > 0) {
      const changes = this.queue
      this.queue = []
      await this.settle(changes)
    }
    this.isBusy = false
  }

  /** Makes several changes as one, or each alone where the store has no room for all of them. */
  private async settle(changes: readonly Pending[]): Promise<void> {
    try {
      await this.makeAll(changes)
      for (const { outcome } of changes) outcome.resolve(undefined)
    } catch (error) {
      // A history that is too long must not keep out the renewal that came with it.
      if (changes.length > 1 && error instanceof Unavailable && error.why === 'full')
        for (const change of changes) await this.settle([change])
      else for (const { outcome } of changes) outcome.reject(error)
    }
  }

  /** Makes several changes as one. */
  private async makeAll(changes: readonly Pending[]): Promise<void> {
    const { locks } = this.options
    const until = this.now + PATIENCE
    for (let isRead = false; this.now < until; isRead = true) {
      const { token, document } = this
      const changed = changes.reduce((before, { apply }) => apply(before), document)
      if (changed === document) {
        // Nothing is to be changed, provided that the document was read since the callers asked.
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

  /** Takes the answer to a read or a write. @param own what this agent has written, which need not be parsed */
  private see(
    answer: TextAnswer | Unanswered,
    own?: { readonly text: string; readonly document: Document },
  ): void {
    if (answer.kind === 'lock.unanswered') throw new Unavailable(answer.why)
    this.answeredAt = this.now
    const { token, text } = answer
    // Answers may come out of order, so an older one is ignored. Token 0 is taken all the same: it means that
    // the text was never written, or that a recovery of the ring has emptied it.
    if (text === null || (token <= this.token && token !== 0)) return
    const document = own?.text === text ? own.document : documentIn(text)
    if (document === undefined) throw new Unavailable('majority')
    // The first document that this agent sees is no change.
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

  /** Reads each new version of the text. */
  private async follow(): Promise<void> {
    const { clock } = this.options
    while (!this.isClosed) {
      try {
        await this.look(true)
        // Leaves the voters to those who change the text, and reads several changes as one.
        await clock.sleep(FOLLOWING, this.stop)
      } catch {
        await clock.sleep(PAUSE, this.stop)
      }
    }
  }
}
