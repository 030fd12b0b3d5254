/**
 * Counts the most frequent keys of a stream in bounded memory (Misra and Gries, 1982). While there are
 * too many keys, it subtracts the lowest count from all. So a count is never too high, and is too low
 * by at most the total divided by the number of keys that fit. Counts of several streams can be added.
 */

export const MAX_COUNTED_KEYS = 1000
/** Only keys of more than 500 bytes reach this limit first. */
export const MAX_COUNTED_BYTES = 512 * 1024

export interface KeyCount {
  readonly keyspace: string
  readonly key: Uint8Array
  readonly count: number
}

export class KeyCounts {
  /** By keyspace and key, with one character for each byte. */
  private readonly counts = new Map<string, number>()
  private bytes = 0

  add(keyspace: string, key: Uint8Array, count = 1): void {
    const id = `${keyspace}/${String.fromCharCode(...key)}`
    const previous = this.counts.get(id)
    this.counts.set(id, (previous ?? 0) + count)
    if (previous === undefined) this.bytes += id.length
    while (this.counts.size > MAX_COUNTED_KEYS || this.bytes > MAX_COUNTED_BYTES)
      this.subtractLowest()
  }

  /** Returns the busiest key first. */
  list(): KeyCount[] {
    return [...this.counts]
      .sort(([, a], [, b]) => b - a)
      .map(([id, count]) => {
        const end = id.indexOf('/')
        const key = Uint8Array.from(id.slice(end + 1), (character) => character.charCodeAt(0))
        return { keyspace: id.slice(0, end), key, count }
      })
  }

  private subtractLowest(): void {
    const lowest = Math.min(...this.counts.values())
    for (const [id, count] of this.counts) {
      if (count > lowest) this.counts.set(id, count - lowest)
      else {
        this.counts.delete(id)
        this.bytes -= id.length
      }
    }
  }
}
