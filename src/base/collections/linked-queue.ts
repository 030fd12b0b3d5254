/**
 * A FIFO queue with constant-time removal by key, built as a doubly linked list plus an index.
 * Nodes link by key instead of by reference, because a snapshot follows references and would nest
 * as deeply as the queue is long.
 */

interface QueueNode<Key, T> {
  readonly item: T
  previous: Key | undefined
  next: Key | undefined
}

export class LinkedQueue<Key, T> {
  /** Bounded by the caller. */
  private readonly nodes = new Map<Key | undefined, QueueNode<Key, T>>()
  private head: Key | undefined
  private tail: Key | undefined

  get size(): number {
    return this.nodes.size
  }

  get first(): T | undefined {
    return this.nodes.get(this.head)?.item
  }

  get(key: Key): T | undefined {
    return this.nodes.get(key)?.item
  }

  /** Appends an item. The key must not already be in the queue. */
  add(key: Key, item: T): void {
    const previous = this.tail
    this.nodes.set(key, { item, previous, next: undefined })
    this.link(previous, key)
    this.tail = key
  }

  /**
   * Removes an item.
   * @returns whether the key was in the queue
   */
  remove(key: Key): boolean {
    const node = this.nodes.get(key)
    if (node !== undefined) this.link(node.previous, node.next)
    return this.nodes.delete(key)
  }

  /** Returns up to `count` items from the front without removing them. */
  peekFirst(count: number): T[] {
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
    for (let node; key !== undefined && (node = this.nodes.get(key)); key = node.next)
      yield [key, node.item]
  }

  /** Links two nodes as neighbours. Undefined stands for the front or back of the queue. */
  private link(previous: Key | undefined, next: Key | undefined): void {
    const left = this.nodes.get(previous)
    const right = this.nodes.get(next)
    if (left === undefined) this.head = next
    else left.next = next
    if (right === undefined) this.tail = previous
    else right.previous = previous
  }
}
