/**
 * The hybrid logical clock that timestamps writes (Kulkarni et al., OPODIS 2014). It follows the
 * wall clock, and increments a counter if the wall clock stalls, steps back or lags behind an
 * observed timestamp. A node that has observed a write therefore gives its next write a later
 * timestamp, even if the nodes' wall clocks disagree.
 */
import { assert } from '../../../base/assert.ts'
import type { Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { RowTimestamp } from './version.ts'

/** A timestamp without its host ID. */
export type HlcTime = Pick<RowTimestamp, 'millis' | 'counter'>

/**
 * A timestamp has 16 bits for the counter and 48 for the milliseconds, which last until the year
 * 10889.
 */
const MAX_COUNTER = 65_535
const MILLIS_LIMIT = 2 ** 48

/**
 * The clock ignores timestamps further ahead of the wall clock than this. Otherwise one broken
 * clock would drag all others along. An hour is far beyond the error of an NTP-synchronized clock.
 */
export const MAX_CLOCK_AHEAD_MS: Millis = 3_600_000

export const MIN_HLC_TIME: HlcTime = { millis: 0, counter: 0 }
export const MAX_HLC_TIME: HlcTime = { millis: MILLIS_LIMIT - 1, counter: MAX_COUNTER }

/** Issues timestamps later than every timestamp that this node has issued or observed. */
export class HybridClock {
  private readonly hostId: HostId
  private last: HlcTime = MIN_HLC_TIME

  constructor(hostId: HostId) {
    this.hostId = hostId
  }

  /** The latest time that the clock has issued or observed. */
  get latest(): HlcTime {
    const { millis, counter } = this.last
    return { millis, counter }
  }

  /**
   * Returns the clock's current time. No node with the same wall clock would reject it as too far
   * ahead.
   */
  now(wallTime: Millis): HlcTime {
    this.resetIfTooFarAhead(wallTime)
    return maxHlcTime(this.latest, { millis: Math.floor(wallTime), counter: 0 })
  }

  /**
   * Issues a timestamp later than all that were issued or observed, except those that are now too
   * far ahead.
   *
   * @param wallTime epoch milliseconds
   * @param sessionTime the latest timestamp that the client has seen; it must not be too far ahead
   */
  next(wallTime: Millis, sessionTime: HlcTime = MIN_HLC_TIME): RowTimestamp {
    assert(
      !isTooFarAhead(sessionTime, wallTime),
      'the timestamp of a session is not too far in the future',
    )
    this.resetIfTooFarAhead(wallTime)
    const earliest = nextHlcTime(maxHlcTime(this.last, sessionTime))
    const now = { millis: Math.floor(wallTime), counter: 0 }
    this.last = compareHlcTimes(now, earliest) > 0 ? now : earliest
    assert(this.last.millis < MILLIS_LIMIT, 'the timestamp fits into 48 bits')
    // Avoids object spread, which would dominate the cost of this method. It runs for every row of
    // an import.
    const { millis, counter } = this.last
    return { millis, counter, hostId: this.hostId }
  }

  /**
   * Returns a timestamp just after one that is too far ahead to follow, for overwriting that one
   * row. The clock itself does not advance. Returns undefined if no later timestamp exists.
   */
  timestampAfter(time: HlcTime): RowTimestamp | undefined {
    const next = nextHlcTime(time)
    return next.millis < MILLIS_LIMIT ? { ...next, hostId: this.hostId } : undefined
  }

  /**
   * Advances the clock to a timestamp from another node.
   * @returns false if the timestamp is too far ahead and was ignored
   */
  observe(time: HlcTime, wallTime: Millis): boolean {
    if (isTooFarAhead(time, wallTime)) return false
    this.resetIfTooFarAhead(wallTime)
    this.last = maxHlcTime(this.last, time)
    return true
  }

  /**
   * Discards a clock value that is too far ahead after the wall clock was corrected. Other nodes
   * would ignore such timestamps, and clients that received them could no longer write.
   */
  protected resetIfTooFarAhead(wallTime: Millis): void {
    // Allow one extra millisecond, because a counter overflow carries into the next one.
    if (isTooFarAhead(this.last, wallTime + 1)) this.last = MIN_HLC_TIME
  }
}

export function isTooFarAhead({ millis }: HlcTime, wallTime: Millis): boolean {
  return millis > wallTime + MAX_CLOCK_AHEAD_MS
}

/**
 * Returns a negative number if `a` is earlier, 0 if they are equal, and a positive number if `a` is
 * later.
 */
export function compareHlcTimes(a: HlcTime, b: HlcTime): number {
  return a.millis === b.millis ? a.counter - b.counter : a.millis - b.millis
}

export function maxHlcTime(a: HlcTime, b: HlcTime): HlcTime {
  return compareHlcTimes(a, b) >= 0 ? a : b
}

export function nextHlcTime({ millis, counter }: HlcTime): HlcTime {
  return counter < MAX_COUNTER
    ? { millis, counter: counter + 1 }
    : { millis: millis + 1, counter: 0 }
}
