/**
 * The hybrid logical clock that timestamps writes (Kulkarni et al., OPODIS 2014). It follows the
 * wall clock, and increments a counter if the wall clock stalls, steps back or lags behind an
 * observed timestamp. A node that has observed a write therefore gives its next write a later
 * timestamp, even if the nodes' wall clocks disagree.
 */
import { assert } from '../base/assert.js'
import type { Millis } from '../base/machine.js'
import type { HostId } from '../gossip/identity.js'
import type { Stamp } from './version.js'

/** A timestamp without its host ID. */
export type Moment = Pick<Stamp, 'millis' | 'counter'>

/**
 * A timestamp has 16 bits for the counter and 48 for the milliseconds, which last until the year
 * 10889.
 */
const COUNTER_MAX = 65_535
const MILLIS_LIMIT = 2 ** 48

/**
 * The clock ignores timestamps further ahead of the wall clock than this. Otherwise one broken
 * clock would drag all others along. An hour is far beyond the error of an NTP-synchronized clock.
 */
export const AHEAD_MAX: Millis = 3_600_000

export const NO_MOMENT: Moment = { millis: 0, counter: 0 }
export const LAST_MOMENT: Moment = { millis: MILLIS_LIMIT - 1, counter: COUNTER_MAX }

/** Issues timestamps later than every timestamp that this node has issued or observed. */
export class HybridClock {
  private readonly hostId: HostId
  private last: Moment = NO_MOMENT

  constructor(hostId: HostId) {
    this.hostId = hostId
  }

  /** The latest time that the clock has issued or observed. */
  get moment(): Moment {
    const { millis, counter } = this.last
    return { millis, counter }
  }

  /**
   * Returns the clock's current time. No node with the same wall clock would reject it as too far
   * ahead.
   */
  present(wall: Millis): Moment {
    this.comeBack(wall)
    return later(this.moment, { millis: Math.floor(wall), counter: 0 })
  }

  /**
   * Issues a timestamp later than all that were issued or observed, except those that are now too
   * far ahead.
   *
   * @param wall epoch milliseconds
   * @param seen the latest timestamp that the client has seen; it must not be too far ahead
   */
  next(wall: Millis, seen: Moment = NO_MOMENT): Stamp {
    assert(!isTooFarAhead(seen, wall), 'the timestamp of a session is not too far in the future')
    this.comeBack(wall)
    const least = following(later(this.last, seen))
    const now = { millis: Math.floor(wall), counter: 0 }
    this.last = compareMoments(now, least) > 0 ? now : least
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
  beyond(moment: Moment): Stamp | undefined {
    const next = following(moment)
    return next.millis < MILLIS_LIMIT ? { ...next, hostId: this.hostId } : undefined
  }

  /**
   * Advances the clock to a timestamp from another node.
   * @returns false if the timestamp is too far ahead and was ignored
   */
  saw(moment: Moment, wall: Millis): boolean {
    if (isTooFarAhead(moment, wall)) return false
    this.comeBack(wall)
    this.last = later(this.last, moment)
    return true
  }

  /**
   * Discards a clock value that is too far ahead after the wall clock was corrected. Other nodes
   * would ignore such timestamps, and clients that received them could no longer write.
   */
  private comeBack(wall: Millis): void {
    // Allow one extra millisecond, because a counter overflow carries into the next one.
    if (isTooFarAhead(this.last, wall + 1)) this.last = NO_MOMENT
  }
}

export function isTooFarAhead({ millis }: Moment, wall: Millis): boolean {
  return millis > wall + AHEAD_MAX
}

/**
 * Returns a negative number if `a` is earlier, 0 if they are equal, and a positive number if `a` is
 * later.
 */
export function compareMoments(a: Moment, b: Moment): number {
  return a.millis === b.millis ? a.counter - b.counter : a.millis - b.millis
}

export function later(a: Moment, b: Moment): Moment {
  return compareMoments(a, b) >= 0 ? a : b
}

export function following({ millis, counter }: Moment): Moment {
  return counter < COUNTER_MAX
    ? { millis, counter: counter + 1 }
    : { millis: millis + 1, counter: 0 }
}
