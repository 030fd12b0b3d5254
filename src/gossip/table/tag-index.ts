/**
 * A hash index from a 48-bit tag (an instance ID or host tag) to a member index, using open
 * addressing with linear probing. A slot stores the member index and the tag's low 32 bits; the
 * full tag is read from the member table.
 */
import { assert } from '../../base/assert.ts'
import { CopyOnWritePages } from './pages.ts'

/**
 * Provides a member's instance ID and host tag, or 0 for a free index. Neither may change while the
 * member is indexed.
 */
export interface TagSource {
  tag(index: number): number
  hostTag(index: number): number
}

/** The maximum load factor, in quarters. Above it, probe sequences grow long. */
const MAX_LOAD_QUARTERS = 3

/** A page has 256 slots. */
const PAGE_SHIFT = 8
const OFFSET_MASK = (1 << PAGE_SHIFT) - 1
const MIN_SLOTS = 16

/** Each slot holds the member index plus one (0 if free) and the low 32 bits of the tag. */
export class Slots extends CopyOnWritePages<Int32Array> {
  protected override copyPage(page: Int32Array): Int32Array {
    return page.slice()
  }

  memberIndex(slot: number): number {
    return (this.read(slot >> PAGE_SHIFT)?.[(slot & OFFSET_MASK) * 2] ?? 0) - 1
  }

  lowBits(slot: number): number {
    return this.read(slot >> PAGE_SHIFT)?.[(slot & OFFSET_MASK) * 2 + 1] ?? 0
  }

  put(slot: number, index: number, tagBits: number): void {
    const page = this.write(slot >> PAGE_SHIFT)
    page[(slot & OFFSET_MASK) * 2] = index + 1
    page[(slot & OFFSET_MASK) * 2 + 1] = tagBits
  }
}

export class TagIndex {
  private readonly source: TagSource
  private readonly keyField: keyof TagSource
  private slots = allocateSlots(MIN_SLOTS)
  private size = MIN_SLOTS
  private used = 0

  constructor(source: TagSource, keyField: keyof TagSource) {
    this.source = source
    this.keyField = keyField
  }

  /** Returns the member index, or -1 if the tag is not indexed. No member has tag 0. */
  find(tag: number): number {
    return this.slots.memberIndex(this.findSlot(tag))
  }

  /** Indexes a member. No other indexed member may have the same tag. */
  add(index: number): void {
    const tag = this.getTag(index)
    assert(tag > 0, 'a tag is positive')
    this.reserve(this.used + 1)
    this.slots.put(this.findSlot(tag), index, lowBits(tag))
    this.used++
  }

  /** Closes the gap by moving later entries of the run back (Knuth, volume 3, algorithm R). */
  delete(tag: number): void {
    const { slots } = this
    let gap = this.findSlot(tag)
    if (slots.memberIndex(gap) < 0) return
    this.used--
    const mask = this.size - 1
    for (let slot = (gap + 1) & mask; slots.memberIndex(slot) >= 0; slot = (slot + 1) & mask) {
      const home = slots.lowBits(slot) & mask
      const between = gap <= slot ? gap < home && home <= slot : gap < home || home <= slot
      if (between) continue
      slots.put(gap, slots.memberIndex(slot), slots.lowBits(slot))
      gap = slot
    }
    slots.put(gap, -1, 0)
  }

  /** Grows the index to hold the given number of members. */
  reserve(count: number): void {
    let size = this.size
    while (count * 4 > size * MAX_LOAD_QUARTERS) size *= 2
    if (size === this.size) return
    const oldSlots = this.slots
    const oldSize = this.size
    this.slots = allocateSlots(size)
    this.size = size
    for (let slot = 0; slot < oldSize; slot++) {
      const index = oldSlots.memberIndex(slot)
      if (index >= 0)
        this.slots.put(this.findSlot(this.getTag(index)), index, oldSlots.lowBits(slot))
    }
  }

  /**
   * Makes this index a copy-on-write copy of another. Both must have the same tags at the same
   * member indexes.
   */
  shareFrom(from: TagIndex): void {
    this.slots.shareFrom(from.slots)
    this.size = from.size
    this.used = from.used
  }

  /** Must be called before two members swap their indexes in the table. */
  swap(one: number, other: number): void {
    const first = this.getTag(one)
    const second = this.getTag(other)
    const firstSlot = this.findSlot(first)
    const secondSlot = this.findSlot(second)
    this.slots.put(firstSlot, other, lowBits(first))
    this.slots.put(secondSlot, one, lowBits(second))
  }

  private getTag(index: number): number {
    return this.keyField === 'tag' ? this.source.tag(index) : this.source.hostTag(index)
  }

  /**
   * Returns the tag's slot, or the free slot in which it belongs. Comparing the low bits first
   * avoids most reads of the member table.
   */
  private findSlot(tag: number): number {
    const { slots } = this
    const mask = this.size - 1
    const tagBits = lowBits(tag)
    let slot = tagBits & mask
    for (let index = slots.memberIndex(slot); index >= 0; index = slots.memberIndex(slot)) {
      if (slots.lowBits(slot) === tagBits && this.getTag(index) === tag) return slot
      slot = (slot + 1) & mask
    }
    return slot
  }
}

function allocateSlots(size: number): Slots {
  const slots = new Slots()
  for (let from = 0; from < size; from += OFFSET_MASK + 1) {
    slots.add(new Int32Array(2 * Math.min(size, OFFSET_MASK + 1)))
  }
  return slots
}

/** Tags are already hashes, so their low 32 bits need no further mixing. */
function lowBits(tag: number): number {
  return tag | 0
}
