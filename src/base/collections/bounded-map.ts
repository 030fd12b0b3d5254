/** A map whose size is limited by its type, for caches and logs keyed by what peers send. */
import { assert } from '../assert.ts'

/**
 * Holds at most `capacity` entries. When it is full, adding a key evicts the oldest one. Setting an
 * existing key does not make it younger; delete it first for that.
 */
export class BoundedMap<Key, Value> {
  readonly capacity: number
  private readonly entries = new Map<Key, Value>()

  constructor(capacity: number) {
    assert(capacity >= 1, 'a bounded map can hold an entry')
    this.capacity = capacity
  }

  get size(): number {
    return this.entries.size
  }

  has(key: Key): boolean {
    return this.entries.has(key)
  }

  get(key: Key): Value | undefined {
    return this.entries.get(key)
  }

  set(key: Key, value: Value): void {
    this.entries.set(key, value)
    if (this.entries.size <= this.capacity) return
    const oldest = this.entries.keys().next()
    if (oldest.done !== true) this.entries.delete(oldest.value)
  }

  delete(key: Key): boolean {
    return this.entries.delete(key)
  }

  clear(): void {
    this.entries.clear()
  }

  /** Oldest first. */
  values(): IterableIterator<Value> {
    return this.entries.values()
  }

  /** Oldest first. */
  [Symbol.iterator](): IterableIterator<[Key, Value]> {
    return this.entries.entries()
  }
}
