/**
 * The round-robin probe order (SWIM section 4.3). Each cycle visits every member once in random
 * order, and a new member gets a random position in the rest of the cycle. Every member is
 * therefore probed within 2N - 1 periods.
 */
import type { Random } from '../../base/random.js'
import { at } from '../../base/assert.js'
import { SELF, type MemberTable, type MemberIndex } from '../table/members.js'

const GROWTH_FACTOR = 1.5

export class ProbeOrder {
  private readonly members: MemberTable
  private readonly random: Random
  /**
   * The entries from `next` on are still to be probed in this cycle. Bounded by twice the size of
   * the member table.
   */
  private order = new Int32Array(0)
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
    if (this.count === this.order.length) {
      const longer = new Int32Array(Math.ceil(this.count * GROWTH_FACTOR) + 8)
      longer.set(this.order)
      this.order = longer
    }
    this.order[this.count++] = index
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
      const index = at(this.order, position)
      this.order[position] = at(this.order, this.next)
      this.next++
      if (this.members.isPresent(index)) return index
    }
    return undefined
  }
  // ANCHOR_END: take

  private startCycle(): void {
    this.count = 0
    this.next = 0
    if (this.members.end > this.order.length) this.order = new Int32Array(this.members.end)
    for (let index = SELF + 1; index < this.members.end; index++) {
      if (this.members.isPresent(index)) this.order[this.count++] = index
    }
  }
}
