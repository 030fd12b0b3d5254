/** Counts the distinct keys of a file in little memory. */
import { tokenOf } from '../../../../ring/token.ts'

const utf8 = new TextEncoder()

/**
 * Counts different keys by their 64-bit hashes, in an open-addressing table. It takes 16 to 32
 * bytes a key, so that a file of many millions can be counted. The chance that two of 10^7 keys
 * share a hash is below one in 10^5.
 */
export class DistinctKeyCounter {
  count = 0
  /**
   * The hashes, as pairs of 32-bit words. A pair of zeros is an empty slot. The load factor is at
   * most one half.
   */
  private slots = new Uint32Array(2048)

  add(key: string): void {
    if (this.count * 4 >= this.slots.length) this.grow()
    const { hi, lo } = tokenOf(utf8.encode(key))
    // A hash of 0 would look like an empty slot, so it is stored as 1.
    if (this.put(hi >>> 0, hi === 0 && lo === 0 ? 1 : lo >>> 0)) this.count++
  }

  private put(hi: number, lo: number): boolean {
    const { slots } = this
    const mask = slots.length - 1
    for (let at = (lo * 2) & mask; ; at = (at + 2) & mask) {
      if (slots[at] === hi && slots[at + 1] === lo) return false
      if (slots[at] !== 0 || slots[at + 1] !== 0) continue
      slots[at] = hi
      slots[at + 1] = lo
      return true
    }
  }

  private grow(): void {
    const oldSlots = this.slots
    this.slots = new Uint32Array(oldSlots.length * 2)
    for (let at = 0; at < oldSlots.length; at += 2)
      if (oldSlots[at] !== 0 || oldSlots[at + 1] !== 0)
        this.put(oldSlots[at] ?? 0, oldSlots[at + 1] ?? 0)
  }
}
