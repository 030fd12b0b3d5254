/**
 * Members that this node knows only from gossip. They enter the member table only after acking a
 * ping, so a stale rumor cannot resurrect a departed member.
 */
import type { Identity, Incarnation, Tag } from '../identity.js'

/** Further members are dropped; the next anti-entropy run finds them again. */
const WAITING_MAX = 4096

/** Limited so that the acks fit in the socket's receive buffer. */
const UNDER_WAY_MAX = 64

/** A member is forgotten after this many unanswered pings. */
const TRIES_MAX = 8

export interface Stranger {
  readonly identity: Identity
  readonly incarnation: Incarnation
  /** Pings that went unanswered so far. */
  readonly tries: number
}

interface Heard extends Stranger {
  /** How many times gossip has mentioned the member. */
  told: number
}

export class Strangers {
  /** By instance ID; bounded by `WAITING_MAX`. */
  private readonly waiting = new Map<Tag, Heard>()
  /** Members with a ping in flight; bounded by `UNDER_WAY_MAX`. */
  private readonly underWay = new Map<Tag, Heard>()

  hear(identity: Identity, incarnation: Incarnation): void {
    const { tag } = identity
    const known = this.underWay.get(tag) ?? this.waiting.get(tag)
    if (known !== undefined) known.told++
    if (this.underWay.has(tag) || this.waiting.size >= WAITING_MAX) return
    const { tries, told } = known ?? { tries: 0, told: 1 }
    this.waiting.set(tag, { identity, incarnation, tries, told })
  }

  /** Returns the next members to ping, up to the in-flight limit, and marks them as in flight. */
  take(): Stranger[] {
    const taken: Stranger[] = []
    for (const [tag, stranger] of this.waiting) {
      if (this.underWay.size >= UNDER_WAY_MAX) break
      this.waiting.delete(tag)
      this.underWay.set(tag, stranger)
      taken.push(stranger)
    }
    return taken
  }

  /**
   * Removes a member that responded or became known otherwise.
   * @returns how many times gossip had mentioned it
   */
  met(tag: Tag): number {
    const { told } = this.underWay.get(tag) ?? this.waiting.get(tag) ?? { told: 0 }
    this.waiting.delete(tag)
    this.underWay.delete(tag)
    return told
  }

  /** Requeues a member whose ping timed out, until the attempt limit is reached. */
  silent(tag: Tag): void {
    const stranger = this.underWay.get(tag)
    this.underWay.delete(tag)
    if (stranger === undefined || stranger.tries + 1 >= TRIES_MAX) return
    this.waiting.set(tag, { ...stranger, tries: stranger.tries + 1 })
  }

  /** Whether members are waiting and another ping may be sent. */
  get ready(): boolean {
    return this.waiting.size > 0 && this.underWay.size < UNDER_WAY_MAX
  }

  get size(): number {
    return this.waiting.size + this.underWay.size
  }

  get bound(): number {
    return WAITING_MAX + UNDER_WAY_MAX
  }
}
