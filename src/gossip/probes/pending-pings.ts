/**
 * Tracks single pings that await one ack: final pings to a suspect, verification of a down report,
 * first contact with a member or seed, and pings on behalf of another node (ping-req). `Gossip`
 * handles their acks and timeouts. Full probes with relays are in `prober.ts`.
 *
 * Pings that timed out are remembered too, because a slow member or network may still deliver the
 * ack. A late ack proves that the member is alive and yields a round-trip sample. Without late
 * samples the adaptive timeouts could never grow.
 */
import { assert } from '../../base/assert.ts'
import { BoundedMap } from '../../base/collections/bounded-map.ts'
import { NEVER, type Address, type Millis } from '../../base/machine.ts'
import type { Random } from '../../base/random.ts'
import type { MemberUpdate } from '../wire/member-update.ts'
import type { Identity, Incarnation, InstanceId } from '../identity.ts'
import type { MemberIndex } from '../table/members.ts'

/** At this limit, no more pings are sent until some are acked or time out. */
const MAX_PENDING_PINGS = 1024

/** Only the newest are remembered. Enough even if all members fail at once. */
const MAX_TIMED_OUT_PINGS = 256

/** The send times of this many pings are kept, whatever their outcome. A power of two. */
const RECENT_PINGS = 128

export type PingPurpose =
  /** A final ping to a suspect, just before this node marks it down. */
  | { readonly kind: 'final-ping'; readonly index: MemberIndex }
  /** A ping over TCP, to open or refresh a liveness connection or to test a new connection. */
  | { readonly kind: 'tcp'; readonly index: MemberIndex }
  /** Verifies another node's down report before accepting it. */
  | {
      readonly kind: 'verify'
      readonly index: MemberIndex
      readonly report: MemberUpdate
      readonly receivedAt: Millis
    }
  /** Verifies a node that is alive only according to gossip, before admitting or reviving it. */
  | {
      readonly kind: 'unverified-member'
      readonly identity: Identity
      readonly incarnation: Incarnation
    }
  /** Checks whether a down member is back. */
  | { readonly kind: 'revive'; readonly index: MemberIndex }
  | { readonly kind: 'seed'; readonly address: Address }
  /** Finds out whether a present member was still running at `sentAt`. */
  | { readonly kind: 'running'; readonly identity: Identity; readonly sentAt: Millis }
  /** Sent on behalf of another node, which waits for `relayed` or `nack`. */
  | {
      readonly kind: 'ping-req'
      readonly origin: Address
      readonly originSeq: number
      readonly target: InstanceId
    }

export type VerificationPurpose = Extract<PingPurpose, { readonly kind: 'verify' }>

/** The purposes for which a single ping may go through a relay. */
export type RelayedPingPurpose = Extract<PingPurpose, { readonly identity: Identity }>

export interface PendingPing {
  readonly seq: number
  readonly purpose: PingPurpose
  readonly sentAt: Millis
  readonly deadline: Millis
}

/**
 * A process that is short of CPU time pauses briefly and often, and the acks that wait meanwhile show
 * an overload. A longer pause has another cause, so their delay says nothing.
 */
export const LONG_PAUSE_MS: Millis = 1000

export class PendingPings {
  private lastSeq: number
  /** By sequence number; bounded by `MAX_PENDING_PINGS`. */
  private readonly pending = new Map<number, PendingPing>()
  /** Send times by sequence number. */
  private readonly timedOut = new BoundedMap<number, Millis>(MAX_TIMED_OUT_PINGS)
  /** Indexed by the sequence number, modulo the length. */
  private readonly recentSendTimes = new Float64Array(RECENT_PINGS).fill(NEVER)
  /** 1 for a routine ping, see `isRoutine`. Indexed likewise. */
  private readonly recentRoutineFlags = new Uint8Array(RECENT_PINGS)
  private earliestDeadline: Millis = NEVER

  constructor(random: Random) {
    this.lastSeq = random.bits()
  }

  /** Single pings and probes share one sequence, so that an ack identifies either unambiguously. */
  nextSeq(now: Millis, isRoutine = true): number {
    this.lastSeq = (this.lastSeq + 1) >>> 0
    this.recentSendTimes[this.lastSeq % RECENT_PINGS] = now
    this.recentRoutineFlags[this.lastSeq % RECENT_PINGS] = isRoutine ? 1 : 0
    return this.lastSeq
  }

  /**
   * When a recent ping or probe was sent, even if a relay or TCP has since answered it. Each time is
   * returned only once, because a duplicate of an ack does not measure a round trip.
   */
  takeSendTime(seq: number): Millis | undefined {
    if ((this.lastSeq - seq) >>> 0 >= RECENT_PINGS) return undefined
    const sentAt = this.recentSendTimes[seq % RECENT_PINGS]
    this.recentSendTimes[seq % RECENT_PINGS] = NEVER
    return sentAt === NEVER ? undefined : sentAt
  }

  /**
   * Whether a recent ping was a probe or a first contact. Most other pings go to a member because it
   * has been silent.
   */
  isRoutine(seq: number): boolean {
    return this.recentRoutineFlags[seq % RECENT_PINGS] === 1
  }

  get isFull(): boolean {
    return this.pending.size >= MAX_PENDING_PINGS
  }

  get size(): number {
    return this.pending.size
  }

  get bound(): number {
    return MAX_PENDING_PINGS
  }

  /** Registers a ping. The caller sends it with the returned sequence number. */
  add(purpose: PingPurpose, now: Millis, timeout: Millis): PendingPing {
    assert(!this.isFull, 'the caller has checked the limit of pending pings')
    const isRoutine = purpose.kind === 'unverified-member' || purpose.kind === 'seed'
    const ping = {
      seq: this.nextSeq(now, isRoutine),
      purpose,
      sentAt: now,
      deadline: now + timeout,
    }
    this.pending.set(ping.seq, ping)
    this.earliestDeadline = Math.min(this.earliestDeadline, ping.deadline)
    return ping
  }

  /** Whether a ping with this sequence number is pending or timed out recently. */
  wasSent(seq: number): boolean {
    return this.pending.has(seq) || this.timedOut.has(seq)
  }

  findPurpose(seq: number): PingPurpose | undefined {
    return this.pending.get(seq)?.purpose
  }

  takePending(seq: number): PendingPing | undefined {
    const ping = this.pending.get(seq)
    if (ping !== undefined) this.pending.delete(seq)
    return ping
  }

  /** Removes the ping that a relayed ack of `target` answers, and returns its purpose. */
  takeRelayed(seq: number, target: InstanceId): RelayedPingPurpose | undefined {
    const purpose = this.pending.get(seq)?.purpose
    if (purpose === undefined || !('identity' in purpose) || purpose.identity.tag !== target)
      return undefined
    this.pending.delete(seq)
    return purpose
  }

  /** Removes and returns the pings that timed out, oldest first. */
  takeExpired(now: Millis): PendingPing[] {
    if (now < this.earliestDeadline) return []
    const expired: PendingPing[] = []
    this.earliestDeadline = NEVER
    for (const ping of this.pending.values()) {
      if (ping.deadline <= now) expired.push(ping)
      else this.earliestDeadline = Math.min(this.earliestDeadline, ping.deadline)
    }
    for (const { seq, sentAt } of expired) {
      this.pending.delete(seq)
      this.recordTimeout(seq, sentAt)
    }
    return expired
  }

  /** Remembers a ping or probe that timed out, so that a late ack can be recognized. */
  recordTimeout(seq: number, sentAt: Millis): void {
    this.timedOut.set(seq, sentAt)
  }

  /**
   * Matches a late ack.
   * @returns when the ping was sent, or undefined if it is unknown
   */
  takeTimedOut(seq: number): Millis | undefined {
    const sentAt = this.timedOut.get(seq)
    this.timedOut.delete(seq)
    return sentAt
  }

  /** Extends every deadline by a pause of this process. No round trip is measured across a long one. */
  compensateForPause(duration: Millis): void {
    for (const { seq, purpose, sentAt, deadline } of this.pending.values())
      this.pending.set(seq, { seq, purpose, sentAt, deadline: deadline + duration })
    this.earliestDeadline += duration
    if (duration > LONG_PAUSE_MS) this.recentSendTimes.fill(NEVER)
  }

  get wakeAt(): Millis {
    return this.earliestDeadline
  }
}
