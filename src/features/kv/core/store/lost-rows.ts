/** The keys of the corrupt rows that no replica could restore. The next write replaces such a row. */

/**
 * Beyond this limit the oldest key is forgotten. Its next write then queries the replicas again,
 * and rediscovers that the row is lost.
 */
const MAX_TRACKED_LOST_ROWS = 1000

export class LostRows {
  /** Oldest first; bounded by `MAX_TRACKED_LOST_ROWS`. */
  private readonly keys = new Set<string>()

  get isEmpty(): boolean {
    return this.keys.size === 0
  }

  has(key: Uint8Array): boolean {
    return this.keys.has(key.join())
  }

  add(key: Uint8Array): void {
    const [oldest] = this.keys
    if (oldest !== undefined && this.keys.size >= MAX_TRACKED_LOST_ROWS) this.keys.delete(oldest)
    this.keys.add(key.join())
  }

  /** @returns whether the row was lost */
  delete(key: Uint8Array): boolean {
    return this.keys.delete(key.join())
  }
}
