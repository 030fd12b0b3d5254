/**
 * Members that this node knows only from gossip. They enter the member table only after acking a
 * ping, so a stale rumor cannot resurrect a departed member.
 */
import type { Identity, Incarnation, InstanceId } from '../identity.js'

/**
 * The default of `maxMembers`, so that a new node downloads the table only once. Further members are
 * dropped; the next anti-entropy run finds them again.
 */
const MAX_WAITING = 20_000

/** Limited so that the acks fit in the socket's receive buffer. */
const MAX_PINGS_IN_FLIGHT = 64

/** A member is forgotten after this many unanswered pings. */
const MAX_PING_ATTEMPTS = 8
/** The attempts before the first one through a relay. */
const DIRECT_ATTEMPTS = 4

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
}

export class UnverifiedMembers {
  /** By instance ID; bounded by `MAX_WAITING`. */
  private readonly waiting = new Map<InstanceId, RumoredMember>()
  /** Members with a ping in flight; bounded by `MAX_PINGS_IN_FLIGHT`. */
  private readonly inFlight = new Map<InstanceId, RumoredMember>()

  add(identity: Identity, incarnation: Incarnation): void {
    const { tag } = identity
    const existing = this.inFlight.get(tag) ?? this.waiting.get(tag)
    if (existing !== undefined) existing.rumorCount++
    if (this.inFlight.has(tag) || this.waiting.size >= MAX_WAITING) return
    const { tries, rumorCount } = existing ?? { tries: 0, rumorCount: 1 }
    this.waiting.set(tag, { identity, incarnation, tries, rumorCount })
  }

  findIdentity(instanceId: InstanceId): Identity | undefined {
    return (this.inFlight.get(instanceId) ?? this.waiting.get(instanceId))?.identity
  }

  /** Returns the next members to ping, up to the in-flight limit, and marks them as in flight. */
  takeNextToPing(): UnverifiedMember[] {
    const batch: UnverifiedMember[] = []
    for (const [instanceId, member] of this.waiting) {
      if (this.inFlight.size >= MAX_PINGS_IN_FLIGHT) break
      this.waiting.delete(instanceId)
      this.inFlight.set(instanceId, member)
      batch.push(member)
    }
    return batch
  }

  /**
   * Removes a member that responded or became known otherwise.
   * @returns how many times gossip had mentioned it
   */
  remove(instanceId: InstanceId): number {
    const { rumorCount } = this.inFlight.get(instanceId) ??
      this.waiting.get(instanceId) ?? { rumorCount: 0 }
    this.waiting.delete(instanceId)
    this.inFlight.delete(instanceId)
    return rumorCount
  }

  /** Requeues a member whose ping timed out, until the attempt limit is reached. */
  handleTimeout(instanceId: InstanceId): void {
    const member = this.inFlight.get(instanceId)
    this.inFlight.delete(instanceId)
    if (member === undefined || member.tries + 1 >= MAX_PING_ATTEMPTS) return
    this.waiting.set(instanceId, { ...member, tries: member.tries + 1 })
  }

  /** Whether a member is being verified, and has not yet failed to respond through a relay. */
  mayRespond(instanceId: InstanceId): boolean {
    const member = this.inFlight.get(instanceId) ?? this.waiting.get(instanceId)
    return member !== undefined && member.tries <= DIRECT_ATTEMPTS
  }

  /**
   * Whether members are waiting and half of the pings may be sent. Bursts of pings and acks cost much
   * less CPU time than a ping after each ack.
   */
  get canPing(): boolean {
    return this.waiting.size > 0 && this.inFlight.size <= MAX_PINGS_IN_FLIGHT / 2
  }

  /** Whether there are more members than can be pinged at once. */
  get hasBacklog(): boolean {
    return this.size > MAX_PINGS_IN_FLIGHT
  }

  get size(): number {
    return this.waiting.size + this.inFlight.size
  }

  get bound(): number {
    return MAX_WAITING + MAX_PINGS_IN_FLIGHT
  }
}
