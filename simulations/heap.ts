/**
 * A priority queue of events by time. Ties are broken by insertion order, so that runs are
 * deterministic. An event is four numbers and one reference, stored in parallel arrays to avoid
 * allocation.
 */
import { assert } from '../src/base/assert.js'

const ARITY_BITS = 2
/** A 4-ary tree is half as deep as a binary one. */
const ARITY = 1 << ARITY_BITS

export class EventHeap<T> {
  size = 0
  /**
   * The fields of the most recently popped event: its time, its kind, two numbers and a payload.
   */
  time = 0
  kind = 0
  a = 0
  b = 0
  payload: T | undefined
  private pushed = 0
  /** By heap index; like all arrays below, bounded by the scheduled events. */
  private times = new Float64Array(64)
  private orders = new Float64Array(64)
  /**
   * Maps a heap index to the slot that holds the event's other fields, so that sifting need not
   * move them. The entries from `size` on are the free slots.
   */
  private slots = new Int32Array(64)
  /** By slot, like the arrays below. */
  private kinds = new Uint8Array(64)
  private firsts = new Float64Array(64)
  private seconds = new Float64Array(64)
  /** By slot; bounded by the scheduled events. */
  private readonly payloads: (T | undefined)[] = []

  constructor() {
    for (let slot = 0; slot < this.slots.length; slot++) this.slots[slot] = slot
  }

  /** The time of the next event, Infinity when there is none. */
  get next(): number {
    return this.size === 0 ? Infinity : (this.times[0] ?? 0)
  }

  push(time: number, kind: number, a: number, b: number, payload: T): void {
    assert(Number.isInteger(time), 'event times are integers')
    if (this.size === this.slots.length) this.grow()
    const slot = this.slots[this.size] ?? 0
    this.kinds[slot] = kind
    this.firsts[slot] = a
    this.seconds[slot] = b
    this.payloads[slot] = payload
    this.siftUp(this.size++, time, this.pushed++, slot)
  }

  /** Removes the earliest event, and exposes it through the public fields. */
  pop(): void {
    assert(this.size > 0, 'the heap is not empty')
    const slot = this.slots[0] ?? 0
    this.time = this.times[0] ?? 0
    this.kind = this.kinds[slot] ?? 0
    this.a = this.firsts[slot] ?? 0
    this.b = this.seconds[slot] ?? 0
    this.payload = this.payloads[slot]
    this.payloads[slot] = undefined
    const last = --this.size
    this.siftDown(this.times[last] ?? 0, this.orders[last] ?? 0, this.slots[last] ?? 0)
    this.slots[last] = slot
  }

  private siftUp(from: number, time: number, order: number, slot: number): void {
    const { times, orders, slots } = this
    let index = from
    while (index > 0) {
      const parent = (index - 1) >> ARITY_BITS
      // The new event was added last, so it stays below others with the same time.
      if ((times[parent] ?? 0) <= time) break
      times[index] = times[parent] ?? 0
      orders[index] = orders[parent] ?? 0
      slots[index] = slots[parent] ?? 0
      index = parent
    }
    times[index] = time
    orders[index] = order
    slots[index] = slot
  }

  private siftDown(time: number, order: number, slot: number): void {
    const { times, orders, slots, size } = this
    let index = 0
    for (;;) {
      const child = this.earliestChild(index)
      if (child >= size) break
      const at = times[child] ?? 0
      if (time < at || (time === at && order < (orders[child] ?? 0))) break
      times[index] = at
      orders[index] = orders[child] ?? 0
      slots[index] = slots[child] ?? 0
      index = child
    }
    times[index] = time
    orders[index] = order
    slots[index] = slot
  }

  private earliestChild(index: number): number {
    const { times, orders } = this
    let best = ARITY * index + 1
    const end = Math.min(best + ARITY, this.size)
    for (let child = best + 1; child < end; child++) {
      const [time, least] = [times[child] ?? 0, times[best] ?? 0]
      const winsTie = time === least && (orders[child] ?? 0) < (orders[best] ?? 0)
      if (time < least || winsTie) best = child
    }
    return best
  }

  private grow(): void {
    const oldCapacity = this.slots.length
    this.times = copyInto(this.times, new Float64Array(oldCapacity * 2))
    this.orders = copyInto(this.orders, new Float64Array(oldCapacity * 2))
    this.firsts = copyInto(this.firsts, new Float64Array(oldCapacity * 2))
    this.seconds = copyInto(this.seconds, new Float64Array(oldCapacity * 2))
    this.slots = copyInto(this.slots, new Int32Array(oldCapacity * 2))
    this.kinds = copyInto(this.kinds, new Uint8Array(oldCapacity * 2))
    for (let slot = oldCapacity; slot < this.slots.length; slot++) this.slots[slot] = slot
  }
}

function copyInto<T extends Float64Array | Int32Array | Uint8Array>(from: T, into: T): T {
  into.set(from)
  return into
}
