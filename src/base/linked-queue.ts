/**
 * A FIFO queue with constant-time removal by key, built as a doubly linked list plus an index.
 * Nodes link by key instead of by reference, because a snapshot follows references and would nest
 * as deeply as the queue is long.
 */

interface Place<Key, T> {
  readonly item: T
  before: Key | undefined
  behind: Key | undefined
}

export class LinkedQueue<Key, T> {
  /** Bounded by the caller. */
  private readonly places = new Map<Key | undefined, Place<Key, T>>()
  private head: Key | undefined
  private last: Key | undefined

  get size(): number {
    return this.places.size
  }

  get first(): T | undefined {
    return this.places.get(this.head)?.item
  }

  get(key: Key): T | undefined {
    return this.places.get(key)?.item
  }

  /** Appends an item. The key must not already be in the queue. */
  add(key: Key, item: T): void {
    const before = this.last
    this.places.set(key, { item, before, behind: undefined })
    this.link(before, key)
    this.last = key
  }

  /**
   * Removes an item.
   * @returns whether the key was in the queue
   */
  leave(key: Key): boolean {
    const place = this.places.get(key)
    if (place !== undefined) this.link(place.before, place.behind)
    return this.places.delete(key)
  }

  /** Returns up to `count` items from the front without removing them. */
  upTo(count: number): T[] {
    const first: T[] = []
    for (const [, item] of this) {
      if (first.length >= count) break
      first.push(item)
    }
    return first
  }

  /** Iterates from front to back. The current item may be removed during iteration. */
  *[Symbol.iterator](): Generator<readonly [Key, T], void, undefined> {
    let key = this.head
    for (let place; key !== undefined && (place = this.places.get(key)); key = place.behind)
      yield [key, place.item]
  }

  /** Links two nodes as neighbours. Undefined stands for the front or back of the queue. */
  private link(before: Key | undefined, behind: Key | undefined): void {
    const [left, right] = [this.places.get(before), this.places.get(behind)]
    if (left === undefined) this.head = behind
    else left.behind = behind
    if (right === undefined) this.last = before
    else right.before = before
  }
}
