/**
 * A growable array of non-negative integers that are almost always small. Each takes four bytes,
 * and the few larger values go in an overflow map.
 */

/** Marks a slot whose value is in the overflow map. */
const OVERFLOW_MARKER = 0xffffffff

const GROWTH_FACTOR = 1.5

export class IntegerColumn {
  private small = new Uint32Array(0)
  /** Bounded by the length of the column. */
  private overflow: Map<number, number> | null = null

  get(index: number): number {
    const value = this.small[index] ?? 0
    return value === OVERFLOW_MARKER ? (this.overflow?.get(index) ?? 0) : value
  }

  set(index: number, value: number): void {
    if (index >= this.small.length) {
      const longer = new Uint32Array(Math.ceil((index + 1) * GROWTH_FACTOR))
      longer.set(this.small)
      this.small = longer
    }
    if (value < OVERFLOW_MARKER) {
      this.small[index] = value
      return
    }
    this.small[index] = OVERFLOW_MARKER
    this.overflow ??= new Map()
    this.overflow.set(index, value)
  }
}
