/**
 * The round-robin probe order (SWIM section 4.3). Each cycle visits every member once in random
 * order, and a new member gets a random position in the rest of the cycle. Every member is
 * therefore probed within 2N - 1 periods.
 */
import type { Random } from '../../base/random.ts'
import { SELF, type MemberTable, type MemberIndex } from '../table/members.ts'

export class ProbeOrder {
  private readonly members: MemberTable
  private readonly random: Random
  /**
   * The members by position in this cycle; those from `next` on are still to be probed. Position p
   * holds member p + 1 unless it is listed here, so a table without gaps costs neither time nor
   * memory. Bounded by twice the size of the member table.
   */
  private readonly displaced = new Map<number, MemberIndex>()
  private count = 0
  private next = 0

  constructor(members: MemberTable, random: Random) {
    this.members = members
    this.random = random
  }

  /**
   * Adds a member to the current cycle. If members rejoin faster than they are probed, the excess
   * waits for the next cycle so that this one ends.
   */
  add(index: MemberIndex): void {
    if (index === SELF || this.count >= 2 * this.members.end) return
    this.setMember(this.count++, index)
  }

  // ANCHOR: take
  /**
   * Returns the next member to probe, or undefined if there is none. Skips members that are no
   * longer present. Shuffles lazily, by drawing at random from the rest of the cycle.
   */
  takeNext(): MemberIndex | undefined {
    for (let tries = this.count; tries >= 0; tries--) {
      if (this.next >= this.count) this.startCycle()
      if (this.next >= this.count) return undefined
      const position = this.next + this.random.int(this.count - this.next)
      const index = this.getMember(position)
      this.setMember(position, this.getMember(this.next))
      this.displaced.delete(this.next++)
      if (this.members.isPresent(index)) return index
    }
    return undefined
  }
  // ANCHOR_END: take

  private startCycle(): void {
    const { members } = this
    this.next = 0
    this.count = members.presentOthers
    if (this.count === members.end - 1) return
    for (let index = SELF + 1, position = 0; index < members.end; index++) {
      if (members.isPresent(index)) this.setMember(position++, index)
    }
  }

  private getMember(position: number): MemberIndex {
    return this.displaced.get(position) ?? position + 1
  }

  private setMember(position: number, index: MemberIndex): void {
    if (index === position + 1) this.displaced.delete(position)
    else this.displaced.set(position, index)
  }
}
