/**
 * The round-robin probe order (SWIM section 4.3). Each cycle visits every member once in random
 * order, and a new member gets a random position in the rest of the cycle. Every member is
 * therefore probed within 2N - 1 periods.
 */
import type { Random } from '../../base/random.js'
import { at } from '../../base/assert.js'
import { SELF, type Members, type RowNumber } from '../table/members.js'

const GROWTH = 1.5

export class Rotation {
  private readonly members: Members
  private readonly random: Random
  /**
   * The entries from `next` on are still to be probed in this cycle. Bounded by twice the size of
   * the member table.
   */
  private order = new Int32Array(0)
  private count = 0
  private next = 0

  constructor(members: Members, random: Random) {
    this.members = members
    this.random = random
  }

  /**
   * Adds a member to the current cycle. If members rejoin faster than they are probed, the excess
   * waits for the next cycle so that this one ends.
   */
  add(row: RowNumber): void {
    if (row === SELF || this.count >= 2 * this.members.end) return
    if (this.count === this.order.length) {
      const longer = new Int32Array(Math.ceil(this.count * GROWTH) + 8)
      longer.set(this.order)
      this.order = longer
    }
    this.order[this.count++] = row
  }

  // ANCHOR: take
  /**
   * Returns the next member to probe, or undefined if there is none. Skips members that are no
   * longer present. Shuffles lazily, by drawing at random from the rest of the cycle.
   */
  take(): RowNumber | undefined {
    for (let tries = this.count; tries >= 0; tries--) {
      if (this.next >= this.count) this.renew()
      if (this.next >= this.count) return undefined
      const place = this.next + this.random.int(this.count - this.next)
      const row = at(this.order, place)
      this.order[place] = at(this.order, this.next)
      this.next++
      if (this.members.isPresent(row)) return row
    }
    return undefined
  }
  // ANCHOR_END: take

  private renew(): void {
    this.count = 0
    this.next = 0
    if (this.members.end > this.order.length) this.order = new Int32Array(this.members.end)
    for (let row = SELF + 1; row < this.members.end; row++) {
      if (this.members.isPresent(row)) this.order[this.count++] = row
    }
  }
}
