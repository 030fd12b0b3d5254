/**
 * A cache of recently read or written rows. A hit needs no worker thread or event-loop tick, and
 * never blocks on a hung disk.
 *
 * Eviction uses two generations. When the young generation is full it becomes the old one, and the
 * previous old one is discarded. Reading a row moves it to the young generation.
 */

const GENERATION = 2 * 1024 * 1024
/** Larger values are not cached, because their size outweighs the fixed cost of a disk read. */
const LONGEST = 16 * 1024
/** Approximate memory per cached row, in addition to its key and value. */
const OVERHEAD = 256

/** null means that the row is known not to exist. */
type Value = Uint8Array | null

export class RecentRows {
  /** Bounded by `GENERATION`. */
  private young = new Map<string, Value>()
  private old = new Map<string, Value>() // bounded by `GENERATION`
  private bytes = 0
  /** The ID of the latest in-flight read of each row; bounded by the waiting callers. */
  private readonly reads = new Map<string, object>()

  /** Returns undefined on a cache miss. */
  get(key: Uint8Array): Value | undefined {
    const name = nameOf(key)
    const found = this.young.get(name)
    if (found !== undefined) return found
    const former = this.old.get(name)
    if (former !== undefined) this.add(name, former)
    return former
  }

  /** Awaits a read and caches its result, unless the row was written in the meantime. */
  async reading(key: Uint8Array, read: Promise<Value>): Promise<Value> {
    const name = nameOf(key)
    const own = {}
    this.reads.set(name, own)
    try {
      const value = await read
      if (this.reads.get(name) === own) this.keep(name, value)
      return value
    } finally {
      if (this.reads.get(name) === own) this.reads.delete(name)
    }
  }

  /**
   * Records the row's new value on disk. Pass undefined if the value is unknown, to invalidate the
   * entry.
   *
   * @param isOneOfMany true for a row in a bulk write, such as a streamed range; it is cached only
   *   if it was cached before
   */
  changed(key: Uint8Array, value: Value | undefined, isOneOfMany = false): void {
    const name = nameOf(key)
    this.reads.delete(name)
    const isHeld = this.old.delete(name) || this.young.has(name)
    if (value === undefined) this.young.delete(name)
    else if (isHeld || !isOneOfMany) this.keep(name, value)
  }

  clear(): void {
    this.reads.clear()
    this.young.clear()
    this.old.clear()
    this.bytes = 0
  }

  private keep(name: string, value: Value): void {
    // Copy the value, because it may be a view that would keep a much larger buffer alive.
    if (value === null || value.length <= LONGEST) this.add(name, value && new Uint8Array(value))
    else this.young.delete(name)
  }

  private add(name: string, value: Value): void {
    this.young.set(name, value)
    this.bytes += name.length + (value?.length ?? 0) + OVERHEAD
    if (this.bytes < GENERATION) return
    this.old = this.young
    this.young = new Map()
    this.bytes = 0
  }
}

function nameOf(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1')
}
