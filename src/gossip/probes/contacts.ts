/**
 * Tracks single pings that await one ack: final pings to a suspect, verification of a down report,
 * first contact with a member or seed, and pings on behalf of another node (ping-req). `Gossip`
 * handles their acks and timeouts. Full probes with relays are in `prober.ts`.
 *
 * Pings that timed out are remembered too, because a slow member or network may still deliver the
 * ack. A late ack proves that the member is alive and yields a round-trip sample. Without late
 * samples the adaptive timeouts could never grow.
 */
import { NEVER, type Address, type Millis } from '../../base/machine.js'
import type { Random } from '../../base/random.js'
import type { Claim } from '../wire/claim.js'
import type { Identity, Incarnation, Tag } from '../identity.js'
import type { RowNumber } from '../table/members.js'

/** At this limit, no more pings are sent until some are acked or time out. */
const WAITING_MAX = 1024

/** Only the newest are remembered. Enough even if all members fail at once. */
const GIVEN_UP_MAX = 256

export type Purpose =
  /** A final ping to a suspect, just before this node marks it down. */
  | { readonly kind: 'check'; readonly row: RowNumber }
  /** A ping over TCP, to open or refresh a liveness connection or to test a new connection. */
  | { readonly kind: 'call'; readonly row: RowNumber }
  /** Verifies another node's down report before accepting it. */
  | { readonly kind: 'verify'; readonly row: RowNumber; readonly claim: Claim }
  /** Verifies a node known only from gossip before admitting it. */
  | {
      readonly kind: 'stranger'
      readonly identity: Identity
      readonly incarnation: Incarnation
    }
  /** Checks whether a down member is back. */
  | { readonly kind: 'revive'; readonly row: RowNumber }
  | { readonly kind: 'seed'; readonly address: Address }
  /** Sent on behalf of another node, which waits for `relayed` or `nack`. */
  | {
      readonly kind: 'ping-req'
      readonly origin: Address
      readonly originSeq: number
      readonly target: Tag
    }

export interface Contact {
  readonly seq: number
  readonly purpose: Purpose
  readonly sentAt: Millis
  readonly deadline: Millis
}

export class Contacts {
  private last: number
  /** By sequence number; bounded by `WAITING_MAX`. */
  private readonly waiting = new Map<number, Contact>()
  /** Send times by sequence number, oldest first; bounded by `GIVEN_UP_MAX`. */
  private readonly givenUp = new Map<number, Millis>()
  private earliest: Millis = NEVER

  constructor(random: Random) {
    this.last = random.bits()
  }

  /** Single pings and probes share one sequence, so that an ack identifies either unambiguously. */
  number(): number {
    this.last = (this.last + 1) >>> 0
    return this.last
  }

  get full(): boolean {
    return this.waiting.size >= WAITING_MAX
  }

  get size(): number {
    return this.waiting.size
  }

  get bound(): number {
    return WAITING_MAX
  }

  /** Registers a ping. The caller sends it with the returned sequence number. */
  open(purpose: Purpose, now: Millis, patience: Millis): Contact {
    const contact = { seq: this.number(), purpose, sentAt: now, deadline: now + patience }
    this.waiting.set(contact.seq, contact)
    this.earliest = Math.min(this.earliest, contact.deadline)
    return contact
  }

  /** Whether a ping with this sequence number is pending or timed out recently. */
  isAsked(seq: number): boolean {
    return this.waiting.has(seq) || this.givenUp.has(seq)
  }

  answered(seq: number): Contact | undefined {
    const contact = this.waiting.get(seq)
    if (contact !== undefined) this.waiting.delete(seq)
    return contact
  }

  /** Removes and returns the pings that timed out, oldest first. */
  expire(now: Millis): Contact[] {
    if (now < this.earliest) return []
    const expired: Contact[] = []
    this.earliest = NEVER
    for (const contact of this.waiting.values()) {
      if (contact.deadline <= now) expired.push(contact)
      else this.earliest = Math.min(this.earliest, contact.deadline)
    }
    for (const { seq, sentAt } of expired) {
      this.waiting.delete(seq)
      this.giveUp(seq, sentAt)
    }
    return expired
  }

  /** Remembers a ping or probe that timed out, so that a late ack can be recognized. */
  giveUp(seq: number, sentAt: Millis): void {
    this.givenUp.set(seq, sentAt)
    if (this.givenUp.size <= GIVEN_UP_MAX) return
    for (const oldest of this.givenUp.keys()) {
      this.givenUp.delete(oldest)
      return
    }
  }

  /**
   * Matches a late ack.
   * @returns when the ping was sent, or undefined if it is unknown
   */
  answeredLate(seq: number): Millis | undefined {
    const sentAt = this.givenUp.get(seq)
    this.givenUp.delete(seq)
    return sentAt
  }

  /** Extends every deadline by the length of a pause of this process. */
  shift(by: Millis): void {
    for (const [seq, contact] of this.waiting) {
      this.waiting.set(seq, { ...contact, deadline: contact.deadline + by })
    }
    this.earliest += by
  }

  get wakeAt(): Millis {
    return this.earliest
  }
}
