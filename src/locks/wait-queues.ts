/** An acceptor's queues of agents that wait for locks, and its notifications of free locks. */
import { BoundedMap } from '../base/collections/bounded-map.ts'
import { LinkedQueue } from '../base/collections/linked-queue.ts'
import { NEVER, type Millis } from '../base/machine.ts'
import { utf8Length } from '../base/utf8.ts'
import type { HostId } from '../gossip/identity.ts'
import type { LockGrant } from './lock-message.ts'
import type { LockOutbox } from './lock-outbox.ts'

interface Waiter {
  /** How often the agent was notified that the lock is free since its last request. */
  ignoredOffers: number
  lastRequestAt: Millis
}

/**
 * Maximum number of waiters across all locks. Further waiters are not notified of a free lock, and
 * rely on their own retries.
 */
const MAX_WAITERS = 100_000
/**
 * Number of waiters that are first notified of a free lock. More than one, because the first may be
 * gone; their attempts are staggered.
 */
const INITIAL_OFFER_COUNT = 3
/** A waiter that was notified or skipped this often without a new request is considered gone. */
const MAX_IGNORED_OFFERS = 3
/**
 * Maximum number of wanted locks reported to a holder per renewal. The rest follow with the next
 * renewal.
 */
const MAX_WANTED_PER_RENEWAL = 16
/** Space for the wanted locks in the smallest datagram. */
const MAX_WANTED_BYTES = 380
/** How many holders can have a pending notification that their locks are wanted. */
const MAX_NOTIFIED_HOLDERS = 4096
const GRANT_OVERHEAD_BYTES = 10

/**
 * The agents that wait for each lock, in order of arrival. Kept only in memory: waiters repeat
 * their requests, so a restarted acceptor soon rebuilds the queues.
 */
export class WaitQueues {
  /** Keyed by lock name; bounded by `MAX_WAITERS`. */
  private readonly queues = new Map<string, LinkedQueue<HostId, Waiter>>()
  private count = 0
  /**
   * For each holder, the tokens of its grants that have waiters, by lock name. A dead holder never
   * collects its entry. Evicting one is harmless, because waiters repeat their requests.
   */
  private readonly wanted = new BoundedMap<HostId, Map<string, number>>(MAX_NOTIFIED_HOLDERS)

  /** @returns false if the limit on waiters is reached */
  join(name: string, host: HostId, now: Millis): boolean {
    const queue = this.queues.get(name) ?? new LinkedQueue<HostId, Waiter>()
    const waiter = queue.get(host)
    if (waiter !== undefined) {
      waiter.ignoredOffers = 0
      waiter.lastRequestAt = now
    } else if (this.count === MAX_WAITERS) return false
    else {
      queue.add(host, { ignoredOffers: 0, lastRequestAt: now })
      this.queues.set(name, queue)
      this.count++
    }
    return true
  }

  leave(name: string, host: HostId): void {
    const queue = this.queues.get(name)
    if (queue?.remove(host) !== true) return
    this.count--
    if (queue.size === 0) this.queues.delete(name)
  }

  length(name: string): number {
    return this.queues.get(name)?.size ?? 0
  }

  /** Returns the waiters whose last request was at or after `since`. */
  listHostsSince(name: string, since: Millis): readonly HostId[] {
    const queue = [...(this.queues.get(name) ?? [])]
    return queue.filter(([, { lastRequestAt }]) => lastRequestAt >= since).map(([host]) => host)
  }

  names(): IterableIterator<string> {
    return this.queues.keys()
  }

  /**
   * Picks the waiters to notify of a free lock, in queue order, with those that ignored an earlier
   * offer last. Removes waiters that have ignored too many.
   */
  pickWaitersToNotify(name: string, limit: number): readonly HostId[] {
    const fresh: HostId[] = []
    const ignoring: HostId[] = []
    for (const [host, waiter] of this.queues.get(name) ?? []) {
      if (fresh.length === limit) break
      if (waiter.ignoredOffers >= MAX_IGNORED_OFFERS) {
        this.leave(name, host)
        continue
      }
      if (waiter.ignoredOffers === 0) fresh.push(host)
      else ignoring.push(host)
      waiter.ignoredOffers++
    }
    return [...fresh, ...ignoring].slice(0, limit)
  }

  /** Records that the holder should be notified that this grant has waiters. */
  markWanted(holder: HostId, { name, token }: LockGrant): void {
    const wanted = this.wanted.get(holder) ?? new Map<string, number>()
    this.wanted.set(holder, wanted.set(name, token))
  }

  /** Removes and returns the wanted grants to report in the reply to a holder's renewal. */
  takeWanted(holder: HostId): readonly LockGrant[] {
    const wanted = this.wanted.get(holder)
    if (wanted === undefined) return []
    const grants: LockGrant[] = []
    let remainingBytes = MAX_WANTED_BYTES
    for (const [name, token] of wanted) {
      remainingBytes -= utf8Length(name) + GRANT_OVERHEAD_BYTES
      if (remainingBytes < 0 || grants.length === MAX_WANTED_PER_RENEWAL) break
      grants.push({ name, token })
      wanted.delete(name)
    }
    if (wanted.size === 0) this.wanted.delete(holder)
    return grants
  }

  forgetHolder(holder: HostId): void {
    this.wanted.delete(holder)
  }

  forgetHolders(): void {
    this.wanted.clear()
  }
}

/**
 * Delay before more waiters are notified of a free lock. Longer than the first ones need to acquire
 * it.
 */
const OFFER_RETRY_MS: Millis = 200

interface FreeLockOffer {
  readonly offerCount: number
  readonly retryAt: Millis
}

/**
 * Notifies the first waiters that a lock is free. They may be dead, so twice as many are notified a
 * little later if the lock is still free.
 */
export class FreeLockOffers {
  private readonly waiters: WaitQueues
  private readonly outbox: LockOutbox
  /** Keyed by lock name, oldest offer first; bounded by the locks with waiters. */
  private readonly offers = new Map<string, FreeLockOffer>()

  constructor(waiters: WaitQueues, outbox: LockOutbox) {
    this.waiters = waiters
    this.outbox = outbox
  }

  get wakeAt(): Millis {
    const [oldest] = this.offers.values()
    return oldest?.retryAt ?? NEVER
  }

  tick(now: Millis): void {
    for (const [name, { offerCount, retryAt }] of this.offers) {
      if (now < retryAt) return
      this.offer(name, now, offerCount * 2)
    }
  }

  offer(name: string, now: Millis, offerCount = INITIAL_OFFER_COUNT): void {
    const first = this.waiters.pickWaitersToNotify(name, offerCount)
    first.forEach((host, position) => {
      this.outbox.sendMessage(host, { kind: 'free', locks: [{ name, position }] })
    })
    this.offers.delete(name)
    if (first.length > 0) this.offers.set(name, { offerCount, retryAt: now + OFFER_RETRY_MS })
  }

  /** Stops offering a lock, because it is held again. */
  withdraw(name: string): void {
    this.offers.delete(name)
  }

  clear(): void {
    this.offers.clear()
  }
}
