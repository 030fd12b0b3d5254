/**
 * A metadata rumor is spent once it has reached its send limit. Under heavy packet loss, all its sends
 * can miss a member, which would then wait for anti-entropy, whose datagrams are lost too. So a spent
 * rumor is kept for a while, and is piggybacked while any member is suspected, and others miss acks
 * too. A lossy network thus gets more sends, a healthy one none, and one with dead members few.
 *
 * Spent rumors cause no message of their own, and come after all pending rumors.
 */
import type { Writer } from '../../base/wire/bytes.ts'
import type { MemberIndex } from '../table/members.ts'

/** A spent rumor is kept for this many times its send limit in datagrams, whether or not they carry it. */
const LIFETIME_FACTOR = 3

/** Only the newest are kept. More would rarely fit in a datagram. */
export const MAX_SPENT_RUMORS = 16

interface SpentRumor {
  readonly index: MemberIndex
  /** The rumor carries the metadata entries after this version. */
  readonly afterVersion: number
  /** The numbers of the first and the last datagram that may carry it. */
  readonly firstDatagram: number
  readonly lastDatagram: number
}

export class SpentRumors {
  /** Newest first, and at most one per member. Bounded by `MAX_SPENT_RUMORS`. */
  private rumors: SpentRumor[] = []
  private datagramCount = 0
  /** The value of `Prober.hasSignOfLoss` after the last step. */
  hasSignOfLoss = false

  get size(): number {
    return this.rumors.length
  }

  add(index: MemberIndex, afterVersion: number, sendLimit: number): void {
    this.forget(index)
    // The current datagram has carried it as a pending rumor.
    const firstDatagram = this.datagramCount + 1
    const lastDatagram = this.datagramCount + LIFETIME_FACTOR * sendLimit
    this.rumors.unshift({ index, afterVersion, firstDatagram, lastDatagram })
    if (this.rumors.length > MAX_SPENT_RUMORS) this.rumors.pop()
  }

  forget(index: MemberIndex): void {
    if (this.rumors.length > 0) this.rumors = this.rumors.filter((rumor) => rumor.index !== index)
  }

  clear(): void {
    this.rumors = []
  }

  /** Counts a datagram that is about to be sent, and drops the rumors that are too old for it. */
  countDatagram(): void {
    if (this.rumors.length === 0) return
    const count = ++this.datagramCount
    if (this.rumors.some(({ lastDatagram }) => lastDatagram < count))
      this.rumors = this.rumors.filter(({ lastDatagram }) => lastDatagram >= count)
  }

  /** Writes those rumors, newest first, with which the message stays within `maxBytes`. */
  fill(out: Writer, maxBytes: number, write: (rumor: SpentRumor) => void): void {
    for (const rumor of this.rumors) {
      const offset = out.length
      if (offset >= maxBytes) return
      if (rumor.firstDatagram <= this.datagramCount) write(rumor)
      if (out.full || out.length > maxBytes) out.rewind(offset)
    }
  }
}
