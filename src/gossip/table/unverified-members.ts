/**
 * Members that are alive only according to gossip or to a previous run. They enter the member table,
 * or come back up, only after acking a ping, so a stale rumor cannot resurrect a departed member.
 *
 * After a start or a partition, that is most of the cluster. As in TCP's slow start, the pings in
 * flight are limited by a window that shrinks when replies are slow. A slow node would
 * otherwise queue so many replies that it answers probes late, and is suspected.
 */
import { NEVER, type Millis } from '../../base/machine.ts'
import type { Random } from '../../base/random.ts'
import type { Identity, Incarnation, InstanceId } from '../identity.ts'

/**
 * The default of `maxMembers`, so that a new node downloads the table only once. Further members are
 * dropped; the next anti-entropy run finds them again.
 */
const MAX_WAITING = 20_000

/**
 * The next member is drawn from this many of the oldest. All nodes learn of members in much the same
 * order, and would otherwise ping the same one at once.
 */
const CANDIDATES = 64

/** More than the introductions that one datagram holds. */
const MAX_WITHOUT_BACKLOG = 24

const MIN_WINDOW = 4
/** Limited so that the acks fit in the socket's receive buffer. */
const MAX_WINDOW = 64

/** A member is forgotten after this many unanswered pings. */
const MAX_PING_ATTEMPTS = 8
/** The attempts before the first one through a relay. */
const DIRECT_ATTEMPTS = 4
/**
 * The least time between the second ping and the third, for each member of the cluster: the member may
 * be slow, and all others may be pinging it too. It doubles with each further ping, up to the maximum.
 */
const RETRY_DELAY_PER_MEMBER_MS: Millis = 8
const MAX_RETRY_DELAY_MS: Millis = 4000

/**
 * Whether the next ping goes through a relay. Two of the later attempts do, because in a partial
 * partition the member responds only to others.
 */
export function shouldUseRelay(tries: number): boolean {
  return tries === DIRECT_ATTEMPTS || tries === MAX_PING_ATTEMPTS - 1
}

export interface UnverifiedMember {
  readonly identity: Identity
  readonly incarnation: Incarnation
  /** Pings that went unanswered so far. */
  readonly tries: number
}

interface RumoredMember extends UnverifiedMember {
  /** How many times gossip has mentioned the member. */
  rumorCount: number
  /** Its next ping is not sent before this time. */
  readonly notBefore: Millis
}

export class UnverifiedMembers {
  private readonly random: Random
  /** The members that await their first ping, by instance ID; bounded by `MAX_WAITING`. */
  private readonly waiting = new Map<InstanceId, RumoredMember>()
  /** Those whose deferred ping is due. They go last, because most are dead. Bounded likewise. */
  private readonly retrying = new Map<InstanceId, RumoredMember>()
  /** Those whose next ping is not due yet. Bounded likewise. */
  private readonly deferred = new Map<InstanceId, RumoredMember>()
  /** Members with a ping in flight; bounded by `window`. */
  private readonly inFlight = new Map<InstanceId, RumoredMember>()
  /** How many pings may be in flight. */
  private window = MIN_WINDOW
  /** When the next deferred member is due. */
  wakeAt: Millis = NEVER

  constructor(random: Random) {
    this.random = random
  }

  /** @param notBefore defers the first ping until this time */
  add(identity: Identity, incarnation: Incarnation, notBefore?: Millis): void {
    const { tag } = identity
    if (this.size === 0) this.window = MIN_WINDOW
    const existing = this.find(tag)
    if (existing !== undefined) existing.rumorCount++
    if (existing !== undefined || this.size - this.inFlight.size >= MAX_WAITING) return
    const member = { identity, incarnation, tries: 0, rumorCount: 1, notBefore: notBefore ?? 0 }
    if (notBefore === undefined) this.waiting.set(tag, member)
    else this.defer({ ...member, tries: 1 })
  }

  /** Queues the deferred members that are due. */
  wake(now: Millis): void {
    if (now < this.wakeAt) return
    this.wakeAt = NEVER
    for (const [instanceId, member] of this.deferred) {
      if (member.notBefore > now) this.wakeAt = Math.min(this.wakeAt, member.notBefore)
      else {
        this.deferred.delete(instanceId)
        this.retrying.set(instanceId, member)
      }
    }
  }

  findIdentity(instanceId: InstanceId): Identity | undefined {
    return this.find(instanceId)?.identity
  }

  /**
   * Returns the next members to ping, as many as the window allows, and marks them as in flight.
   * @param isObsolete selects the members to drop instead
   */
  takeNextToPing(isObsolete: (identity: Identity) => boolean = () => false): UnverifiedMember[] {
    const batch: UnverifiedMember[] = []
    for (const queue of [this.waiting, this.retrying])
      while (queue.size > 0 && this.inFlight.size < this.window)
        for (const member of this.draw(queue, this.window - this.inFlight.size)) {
          queue.delete(member.identity.tag)
          if (isObsolete(member.identity)) continue
          this.inFlight.set(member.identity.tag, member)
          batch.push(member)
        }
    return batch
  }

  private draw(queue: ReadonlyMap<InstanceId, RumoredMember>, count: number): RumoredMember[] {
    const oldest: RumoredMember[] = []
    for (const member of queue.values()) if (oldest.push(member) === CANDIDATES) break
    return oldest.length <= count ? oldest : this.random.sample(oldest, count)
  }

  /** Widens the window after a prompt reply, and halves it after a slow one. */
  recordReply(isPrompt: boolean): void {
    const window = isPrompt ? this.window + 1 : Math.floor(this.window / 2)
    this.window = Math.max(MIN_WINDOW, Math.min(MAX_WINDOW, window))
  }

  /**
   * Removes a member that responded or became known otherwise.
   * @returns how many times gossip had mentioned it
   */
  remove(instanceId: InstanceId): number {
    const rumorCount = this.find(instanceId)?.rumorCount ?? 0
    for (const members of [this.waiting, this.retrying, this.deferred, this.inFlight])
      members.delete(instanceId)
    return rumorCount
  }

  /**
   * Requeues a member whose ping timed out, until the attempt limit is reached. A dead member adds no
   * load, so the window widens. The late reply of a slow one narrows it again.
   */
  handleTimeout(instanceId: InstanceId, clusterSize: number, sentAt: Millis, now: Millis): void {
    const member = this.inFlight.get(instanceId)
    this.inFlight.delete(instanceId)
    if (member === undefined || member.tries + 1 >= MAX_PING_ATTEMPTS) return
    const { tries } = member
    if (tries === 0) this.window = Math.min(MAX_WINDOW, this.window + 1)
    const backoff = tries === 0 ? 0 : (clusterSize * RETRY_DELAY_PER_MEMBER_MS) << (tries - 1)
    const notBefore = Math.max(now, sentAt + Math.min(MAX_RETRY_DELAY_MS, backoff))
    this.defer({ ...member, tries: tries + 1, notBefore })
  }

  /** Whether a member is still being verified. */
  has(instanceId: InstanceId): boolean {
    return this.find(instanceId) !== undefined
  }

  /**
   * Whether members are queued and half of the pings may be sent. Bursts of pings and acks cost much
   * less CPU time than a ping after each ack.
   */
  get canPing(): boolean {
    return this.waiting.size + this.retrying.size > 0 && this.inFlight.size <= this.window / 2
  }

  /** Whether any member has not had its first ping yet. */
  get hasUnpinged(): boolean {
    return this.waiting.size > 0
  }

  /** Whether many members have not had their first ping yet. */
  get hasBacklog(): boolean {
    return this.waiting.size > MAX_WITHOUT_BACKLOG
  }

  get size(): number {
    return this.waiting.size + this.retrying.size + this.deferred.size + this.inFlight.size
  }

  get bound(): number {
    return MAX_WAITING + MAX_WINDOW
  }

  private defer(member: RumoredMember): void {
    this.deferred.set(member.identity.tag, member)
    this.wakeAt = Math.min(this.wakeAt, member.notBefore)
  }

  private find(instanceId: InstanceId): RumoredMember | undefined {
    return (
      this.inFlight.get(instanceId) ??
      this.waiting.get(instanceId) ??
      this.retrying.get(instanceId) ??
      this.deferred.get(instanceId)
    )
  }
}
