/**
 * A priority queue of events by time. Ties are broken by insertion order, so that runs are
 * deterministic. Sifting moves only numbers in typed arrays, because this is the simulator's hot
 * path.
 */
import { assert, assertDefined } from '../../src/base/assert.ts'

const ARITY_BITS = 2
/** A 4-ary tree is half as deep as a binary one. */
const ARITY = 1 << ARITY_BITS
const INITIAL_CAPACITY = 64

export class EventHeap<T> {
  size = 0
  private pushCount = 0
  /** The time of each event, by heap index. */
  private times = new Float64Array(INITIAL_CAPACITY)
  /** The insertion order of each event, by heap index. */
  private orders = new Float64Array(INITIAL_CAPACITY)
  /** The index into `events`, by heap index. The entries from `size` on are the free slots. */
  private slots = Int32Array.from({ length: INITIAL_CAPACITY }, (_, slot) => slot)
  /** By slot; bounded by the scheduled events. */
  private readonly events: (T | undefined)[] = []

  /** The time of the earliest event; Infinity if there is none. */
  get nextTime(): number {
    return this.size === 0 ? Infinity : (this.times[0] ?? 0)
  }

  /** The earliest event, which can be replaced by one that takes over its place in the order. */
  get first(): T {
    return assertDefined(this.events[this.slots[0] ?? 0], 'an event in the heap')
  }

  set first(event: T) {
    this.events[this.slots[0] ?? 0] = event
  }

  push(time: number, event: T): void {
    assert(Number.isInteger(time), 'event times are integers')
    if (this.size === this.slots.length) this.grow()
    const slot = this.slots[this.size] ?? 0
    this.events[slot] = event
    this.siftUp(this.size++, time, this.pushCount++, slot)
  }

  /** Removes and returns the earliest event. */
  pop(): T {
    const slot = this.slots[0] ?? 0
    const event = assertDefined(this.events[slot], 'an event in the heap')
    this.events[slot] = undefined
    const last = --this.size
    this.siftDown(this.times[last] ?? 0, this.orders[last] ?? 0, this.slots[last] ?? 0)
    this.slots[last] = slot
    return event
  }

  /** Inserts an entry at index `from`, or above it if its ancestors are later. */
  private siftUp(from: number, time: number, order: number, slot: number): void {
    const { times } = this
    let index = from
    while (index > 0) {
      const parent = (index - 1) >> ARITY_BITS
      // The new event was added last, so it stays below others with the same time.
      if ((times[parent] ?? 0) <= time) break
      this.move(parent, index)
      index = parent
    }
    this.set(index, time, order, slot)
  }

  /** Inserts an entry at the root, or below it if its descendants are earlier. */
  private siftDown(time: number, order: number, slot: number): void {
    const { times, orders, size } = this
    let index = 0
    for (;;) {
      const child = this.findEarliestChild(index)
      if (child >= size) break
      const childTime = times[child] ?? 0
      if (time < childTime || (time === childTime && order < (orders[child] ?? 0))) break
      this.move(child, index)
      index = child
    }
    this.set(index, time, order, slot)
  }

  /** Returns an index of at least `size` if the entry has no child. */
  private findEarliestChild(index: number): number {
    const { times, orders } = this
    let earliest = ARITY * index + 1
    const end = Math.min(earliest + ARITY, this.size)
    for (let child = earliest + 1; child < end; child++) {
      const time = times[child] ?? 0
      const earliestTime = times[earliest] ?? 0
      const winsTie = time === earliestTime && (orders[child] ?? 0) < (orders[earliest] ?? 0)
      if (time < earliestTime || winsTie) earliest = child
    }
    return earliest
  }

  private move(from: number, to: number): void {
    this.set(to, this.times[from] ?? 0, this.orders[from] ?? 0, this.slots[from] ?? 0)
  }

  private set(index: number, time: number, order: number, slot: number): void {
    this.times[index] = time
    this.orders[index] = order
    this.slots[index] = slot
  }

  private grow(): void {
    const oldCapacity = this.slots.length
    this.times = copyInto(this.times, new Float64Array(oldCapacity * 2))
    this.orders = copyInto(this.orders, new Float64Array(oldCapacity * 2))
    this.slots = copyInto(this.slots, new Int32Array(oldCapacity * 2))
    for (let slot = oldCapacity; slot < this.slots.length; slot++) this.slots[slot] = slot
  }
}

function copyInto<T extends Float64Array | Int32Array>(from: T, into: T): T {
  into.set(from)
  return into
}
