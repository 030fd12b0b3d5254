/**
 * Reads and updates the document defined in `document.ts`. It is stored in a value register on the
 * lock voters, so no leader is needed. Each update is a compare-and-set, and updates that arrive
 * while one is in flight are batched into the next. The agent also follows the register, to serve
 * blocking queries.
 */
import type { Millis } from '../../../base/machine.ts'
import { utf8Length } from '../../../base/utf8.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { VALUE_REGISTER_PREFIX } from '../../../locks/lock.ts'
import { deferred, type Deferred } from '../../../agent/system/deferred.ts'
import { createNoResponseError } from '../../locks/agent/lock-error.ts'
import type { AgentLocks, ValueResponse, QueryFailure } from '../../locks/agent/locks.ts'
import { EMPTY_DOCUMENT, parseDocument, endSession } from './document.ts'
import type { UpdateResult, ConsulDocument, Term } from './document.ts'
import { trimTermsToFit, fitsInStore, findLargestKey } from './capacity.ts'
import { watchSessions, type ObservedSession, type SessionWatchOptions } from './session-watch.ts'
import { isTermOfDatabase, updateTerms } from './terms.ts'
import { onAbort } from '../../../client/when-aborted.ts'

const REGISTER_NAME = `${VALUE_REGISTER_PREFIX}consul`

/**
 * Just below Patroni's own timeout, which is a third of its `retry_timeout` (3.3 s by default).
 * Patroni retries a failed update.
 */
const UPDATE_TIMEOUT_MS: Millis = 3000
/** Minimum pause between reads, so that rapid changes are coalesced. */
const FOLLOW_INTERVAL_MS: Millis = 50
/** Pause after a read that reached too few voters. */
const RETRY_DELAY_MS: Millis = 250

/** Thrown if the store is unavailable or full. */
export class StoreUnavailableError extends Error {
  readonly reason: QueryFailure['why'] | 'full'
  /** Set if the store is full. */
  readonly largestKey: string

  constructor(reason: StoreUnavailableError['reason'], largestKey = '') {
    super(reason)
    this.reason = reason
    this.largestKey = largestKey
  }
}

/**
 * Reads the primary terms of all databases. Works on any agent, even without a Consul listener.
 *
 * @throws {LockError}
 */
export async function readPrimaryTerms(
  locks: Pick<AgentLocks, 'read' | 'host'>,
): Promise<readonly Term[]> {
  const response = await locks.read(REGISTER_NAME, 0, false)
  if (response.kind === 'lock.unanswered') throw createNoResponseError(response.why, locks.host)
  return parseDocument(response.text ?? '')?.terms ?? []
}

interface PendingUpdate {
  readonly apply: (document: ConsulDocument) => ConsulDocument
  readonly outcome: Deferred<unknown>
}

export interface ConsulStoreOptions extends SessionWatchOptions {
  readonly locks: Pick<AgentLocks, 'read' | 'write'>
  /** This agent's host ID. */
  readonly self: HostId
  /**
   * Called after each change.
   * @param size the serialized size in bytes
   */
  onChange(document: ConsulDocument, size: number): void
  /** Called when a database has a new primary. */
  onPrimary(term: Term, before: Term | undefined): void
}

export class ConsulStore {
  private readonly options: ConsulStoreOptions
  /** The last version of the register that this agent has seen. */
  private version = 0
  private document = EMPTY_DOCUMENT
  /** The document's serialized size in bytes. */
  private size = 0
  /** Updates waiting for the batch in flight. Bounded by the connection limit. */
  private queue: PendingUpdate[] = []
  private isBusy = false
  /** When the voters last responded. Initially the time of construction. */
  private lastResponseAt: Millis
  /** Called when the document changes. Bounded by the blocking queries. */
  private readonly changeListeners = new Set<() => void>()
  private readonly sessions: ReturnType<typeof watchSessions>

  constructor(options: ConsulStoreOptions) {
    this.options = options
    this.lastResponseAt = this.now
    const end = (id: string, { renewals, lastRenewedAt }: ObservedSession): Promise<boolean> =>
      this.update((document) => endSession(document, id, renewals), lastRenewedAt)
    this.sessions = watchSessions(options, end)
    options.scope.spawn(() => this.followChanges())
  }

  private get now(): Millis {
    return this.options.clock.now()
  }

  /** The cached document, which may be stale. */
  get latest(): ConsulDocument {
    return this.document
  }

  /** The time since the lock voters last responded. */
  get msSinceLastResponse(): Millis {
    return this.now - this.lastResponseAt
  }

  /**
   * A linearizable read: the result includes every update acknowledged before the call.
   *
   * @throws {StoreUnavailableError}
   */
  read(): Promise<ConsulDocument> {
    return this.update((document) => [document, document])
  }

  /**
   * Applies an update atomically.
   *
   * @param apply is called again if another agent changes the document first
   * @param lastRenewedAt if the update ends a session, its last renewal in epoch milliseconds
   * @throws {StoreUnavailableError}
   */
  async update<T>(
    apply: (document: ConsulDocument) => UpdateResult<T>,
    lastRenewedAt: number | null = null,
  ): Promise<T> {
    const { self: host, wall } = this.options
    const outcome = deferred<unknown>()
    let applied: { readonly result: T } | undefined
    this.queue.push({
      apply: (document) => {
        const [next, result] = apply(document)
        applied = { result }
        return updateTerms(document, next, { host, now: wall(), lastRenewedAt })
      },
      outcome,
    })
    if (!this.isBusy) void this.drainQueue()
    await outcome.promise
    if (applied === undefined) throw new StoreUnavailableError('majority')
    return applied.result
  }

  /** Waits until the cached document meets a condition, a timeout, an abort or the store's close. */
  async waitUntil(
    isMet: (document: ConsulDocument) => boolean,
    timeoutMs: Millis,
    signal: AbortSignal,
  ): Promise<void> {
    if (isMet(this.document) || signal.aborted) return
    const wait = this.options.scope.child()
    const check = (): void => {
      if (isMet(this.document) || signal.aborted) void wait.close()
    }
    this.changeListeners.add(check)
    wait.defer(() => this.changeListeners.delete(check))
    wait.defer(onAbort(signal, check))
    await wait.sleep(timeoutMs)
    await wait.close()
  }

  /**
   * Reads the register.
   * @param blocking whether to wait for a version other than the cached one
   */
  private async refresh(blocking: boolean): Promise<void> {
    this.handleResponse(await this.options.locks.read(REGISTER_NAME, this.version, blocking))
  }

  /** Commits the queued updates in batches until the queue is empty. */
  private async drainQueue(): Promise<void> {
    this.isBusy = true
    while (this.queue.length > 0) {
      const updates = this.queue
      this.queue = []
      await this.commitOrSplit(updates)
    }
    this.isBusy = false
  }

  /** Commits the updates as one batch, or one by one if the batch does not fit in the store. */
  private async commitOrSplit(updates: readonly PendingUpdate[]): Promise<void> {
    try {
      await this.commitBatch(updates)
      for (const { outcome } of updates) outcome.resolve(undefined)
    } catch (error) {
      // An oversized write, such as a long history, must not fail a session renewal in the same
      // batch.
      if (updates.length > 1 && error instanceof StoreUnavailableError && error.reason === 'full')
        for (const update of updates) await this.commitOrSplit([update])
      else for (const { outcome } of updates) outcome.reject(error)
    }
  }

  /** Applies the updates in one compare-and-set, retrying on conflict until the timeout. */
  private async commitBatch(updates: readonly PendingUpdate[]): Promise<void> {
    const { locks } = this.options
    const deadline = this.now + UPDATE_TIMEOUT_MS
    for (let isFresh = false; this.now < deadline; isFresh = true) {
      const { version, document } = this
      const changed = updates.reduce((before, { apply }) => apply(before), document)
      if (changed === document) {
        // A no-op is valid only against a document that was read after the updates were requested.
        if (isFresh) return
        await this.refresh(false)
        continue
      }
      const { document: next, text } = trimTermsToFit(document, changed)
      const size = utf8Length(text)
      if (!fitsInStore(size, size - this.size))
        throw new StoreUnavailableError('full', findLargestKey(next))
      const response = await locks.write(REGISTER_NAME, version, text)
      this.handleResponse(response, { text, document: next })
      if (response.kind === 'lock.text' && response.made) return
    }
    throw new StoreUnavailableError('majority')
  }

  /**
   * Updates the cache from the response to a read or write.
   * @param written the document that this agent wrote, to avoid parsing it again
   */
  private handleResponse(
    response: ValueResponse | QueryFailure,
    written?: { readonly text: string; readonly document: ConsulDocument },
  ): void {
    if (response.kind === 'lock.unanswered') throw new StoreUnavailableError(response.why)
    this.lastResponseAt = this.now
    const { token: version, text } = response
    // Responses can arrive out of order, so older versions are ignored. Version 0 is always
    // accepted: the register was never written, or a ring recovery has cleared it.
    if (text === null || (version <= this.version && version !== 0)) return
    const document = written?.text === text ? written.document : parseDocument(text)
    if (document === undefined) throw new StoreUnavailableError('majority')
    // The first document loaded is a baseline, not a change.
    if (this.version > 0) this.notifyNewPrimaries(document)
    this.version = version
    this.document = document
    this.size = utf8Length(text)
    this.options.onChange(document, this.size)
    this.sessions.update(document.sessions)
    for (const listener of this.changeListeners) listener()
  }

  /** Reports the terms that the last document did not have. */
  private notifyNewPrimaries({ terms }: ConsulDocument): void {
    for (const [index, term] of terms.entries()) {
      const known = this.document.terms.some(
        (each) => isTermOfDatabase(each, term) && each.since >= term.since,
      )
      if (known) continue
      const before = terms.slice(index + 1).find((each) => isTermOfDatabase(each, term))
      this.options.onPrimary(term, before)
    }
  }

  private async followChanges(): Promise<void> {
    const { scope } = this.options
    while (!scope.isClosed) {
      try {
        await this.refresh(true)
        // The pause leaves the voters' capacity to writers, and coalesces changes.
        await scope.sleep(FOLLOW_INTERVAL_MS)
      } catch {
        await scope.sleep(RETRY_DELAY_MS)
      }
    }
  }
}
