/**
 * A growable array of non-negative integers that are almost always small. Each takes four bytes,
 * and the few larger values go in an overflow map.
 */

/** Marks a slot whose value is in the overflow map. */
const LARGE = 0xffffffff

const GROWTH = 1.5

export class Counts {
  private small = new Uint32Array(0)
  /** Bounded by the length of the column. */
  private large: Map<number, number> | null = null

  get(row: number): number {
    const value = this.small[row] ?? 0
    return value === LARGE ? (this.large?.get(row) ?? 0) : value
  }

  set(row: number, value: number): void {
    if (row >= this.small.length) {
      const longer = new Uint32Array(Math.ceil((row + 1) * GROWTH))
      longer.set(this.small)
      this.small = longer
    }
    if (value < LARGE) {
      this.small[row] = value
      return
    }
    this.small[row] = LARGE
    this.large ??= new Map()
    this.large.set(row, value)
  }
}
