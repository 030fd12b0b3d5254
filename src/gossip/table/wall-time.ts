/** Derives this node's wall clock time from its monotonic clock. */
import type { Millis, MonotonicMillis, WallMillis } from '../../base/machine.ts'

/**
 * In epoch milliseconds. No cluster is older than this, so a clock that shows an earlier time was
 * never set.
 */
export const MIN_VALID_WALL_TIME_MS = 1_600_000_000_000

/**
 * The wall clock time last reported by the host, advanced by the monotonic clock. The host reports
 * it at startup and whenever its clock is set.
 */
export class WallTime {
  private offset: number

  /** @param wallTime epoch milliseconds at `now` */
  constructor(wallTime: number, now: Millis) {
    this.offset = wallTime - now
  }

  set(wallTime: number, now: Millis): void {
    this.offset = wallTime - now
  }

  /** Converts a monotonic time to whole epoch milliseconds. */
  at(now: MonotonicMillis): WallMillis {
    return Math.round(this.offset + now)
  }

  /** Converts epoch milliseconds to a monotonic time. */
  toMonotonic(wallTime: WallMillis): MonotonicMillis {
    return wallTime - this.offset
  }
}
