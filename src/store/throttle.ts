/** Applies the agent's `streamThroughput` to the rows that a store scans, sends and receives in pages. */
import type { StoreRow } from './row-storage.ts'

export class Throttle {
  /** 0 for no limit. */
  bytesPerSecond = 0
  /** When the rows so far have been paid for. Idle time earns no credit. */
  private freeAt = 0

  /** Returns the milliseconds to wait before the next page. */
  charge(bytes: number, now: number): number {
    if (this.bytesPerSecond === 0 || bytes === 0) return 0
    this.freeAt = Math.max(this.freeAt, now) + (1000 * bytes) / this.bytesPerSecond
    return Math.ceil(this.freeAt - now)
  }
}

/** Returns the size of the rows' keys, versions and values. */
export function getRowBytes(rows: readonly StoreRow[]): number {
  return rows.reduce(
    (sum, { key, version, value }) =>
      sum + Buffer.byteLength(key) + version.length + (value?.length ?? 0),
    0,
  )
}
