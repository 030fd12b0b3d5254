/**
 * The local callers that hold or want each lock, and the events that they receive. Callers that
 * want the same lock form a queue, and only the first one can hold it.
 *
 * A `claim` is the ID of a caller's request.
 */
import { assertDefined } from '../base/assert.ts'
import { LinkedQueue } from '../base/collections/linked-queue.ts'
import type { AcquireRequest, AcquireWaitReason } from './lock-event.ts'
import type { LockOutbox } from './lock-outbox.ts'
import { findLockNameProblem, type LockValue } from './lock.ts'

/** Maximum number of held and requested locks on one agent. */
const MAX_CALLERS = 200_000
/**
 * Only this many callers at the front of a queue, including the holder, are notified of each new
 * holder. Otherwise every handover would emit one event per waiting caller.
 */
export const NOTIFIED_QUEUE_HEAD_LENGTH = 8

interface Caller extends AcquireRequest {
  /** The fencing token of this caller's grant; undefined while it waits. */
  token: number | undefined
  /** The wait reason and holder token of the last notification, used to suppress duplicates. */
  lastNotified: string
}

/** The local callers that want one lock. */
interface CallerQueue {
  /** The first caller holds the lock, or a ballot is running on its behalf. */
  readonly callers: LinkedQueue<number, Caller>
  /** Callers that have not received any notification yet. */
  readonly unnotified: Map<number, Caller>
  /** The wait reason last sent to the other callers. */
  waitReason: AcquireWaitReason | undefined
}

/** `silence`: the session has expired. `anew`: the agent or the registers have started again. */
export type LockLossReason = 'silence' | 'anew'

export class CallerQueues {
  private readonly outbox: LockOutbox
  /** Keyed by request ID; at most `MAX_CALLERS`. */
  private readonly callers = new Map<number, Caller>()
  /** The same callers, keyed by lock name; bounded by the callers. */
  private readonly queues = new Map<string, CallerQueue>()
  /** The request ID of each lock that is being released, keyed by name; bounded by the callers. */
  private readonly releasing = new Map<string, number>()

  constructor(outbox: LockOutbox) {
    this.outbox = outbox
  }

  get size(): number {
    return this.callers.size
  }

  /** The names of the locks that have callers. */
  names(): IterableIterator<string> {
    return this.queues.keys()
  }

  listRequests(): readonly AcquireRequest[] {
    return [...this.callers.values()].map(({ claim, name, note, isTry }) => ({
      claim,
      name,
      note,
      isTry,
    }))
  }

  get(claim: number): Caller | undefined {
    return this.callers.get(claim)
  }

  getFirst(name: string): Caller | undefined {
    return this.queues.get(name)?.callers.first
  }

  /** Returns the wait reason that the callers of a lock were last notified of. */
  getWaitReason(name: string): AcquireWaitReason | undefined {
    return this.queues.get(name)?.waitReason
  }

  /** Returns the reason if these requests cannot be queued. */
  findRejection(requests: readonly AcquireRequest[]): string | undefined {
    if (this.callers.size + requests.length > MAX_CALLERS)
      return `this agent has reached its limit of ${MAX_CALLERS} held and requested locks`
    for (const { name } of requests) {
      const problem = findLockNameProblem(name)
      if (problem !== undefined) return problem
    }
    return undefined
  }

  add(request: AcquireRequest): void {
    const { name, claim } = request
    const caller = { ...request, token: undefined, lastNotified: '' }
    const queue = this.queues.get(name) ?? {
      callers: new LinkedQueue(),
      unnotified: new Map(),
      waitReason: undefined,
    }
    this.queues.set(name, queue)
    this.callers.set(claim, caller)
    queue.callers.add(claim, caller)
    queue.unnotified.set(claim, caller)
  }

  /** Removes a caller. If it holds the lock, `notifyReleased` must follow the release. */
  remove(caller: Caller): void {
    this.dequeue(caller)
    if (caller.token !== undefined) this.releasing.set(caller.name, caller.claim)
  }

  /** Grants a lock to its first caller. */
  grant(name: string, token: number): void {
    const caller = assertDefined(this.getFirst(name), 'the caller of a granted lock')
    caller.token = token
    this.outbox.event({ kind: 'lock.granted', claim: caller.claim, name, token })
  }

  /** Removes the caller that holds a lock, if there is one, and notifies it of the loss. */
  revoke(name: string, why: LockLossReason): void {
    const caller = this.getFirst(name)
    if (caller?.token === undefined) return
    this.dequeue(caller)
    this.outbox.event({ kind: 'lock.lost', claim: caller.claim, name, token: caller.token, why })
  }

  notifyReleased(name: string): void {
    const claim = this.releasing.get(name)
    this.releasing.delete(name)
    if (claim !== undefined) this.outbox.event({ kind: 'lock.released', claim })
  }

  notifyAllReleased(): void {
    for (const name of this.releasing.keys()) this.notifyReleased(name)
  }

  /**
   * Notifies the callers whose wait reason has changed. If only the holder has changed, notifies
   * just new callers and the first `NOTIFIED_QUEUE_HEAD_LENGTH`.
   */
  notifyWaiting(name: string, why: AcquireWaitReason, value: LockValue | null): void {
    const queue = this.queues.get(name)
    if (queue === undefined) return
    const status = `${why} ${value?.token ?? 0}`
    const { callers, unnotified } = queue
    const recipients =
      queue.waitReason === why
        ? [...callers.peekFirst(NOTIFIED_QUEUE_HEAD_LENGTH), ...unnotified.values()]
        : callers.peekFirst(callers.size)
    queue.waitReason = why
    unnotified.clear()
    for (const caller of recipients) {
      if (caller.token !== undefined || caller.lastNotified === status) continue
      caller.lastNotified = status
      this.outbox.event({ kind: 'lock.waiting', claim: caller.claim, name, why, value })
    }
  }

  private dequeue({ claim, name }: Caller): void {
    const { callers, unnotified } = assertDefined(
      this.queues.get(name),
      'every caller is in a queue',
    )
    this.callers.delete(claim)
    callers.remove(claim)
    unnotified.delete(claim)
    if (callers.size === 0) this.queues.delete(name)
  }
}
