/**
 * The clock that stamps writes: a hybrid logical clock (Kulkarni and others, OPODIS 2014). It
 * follows the wall clock, and counts on where that stands still, steps back, or lies behind a stamp
 * that was seen. So a node that has seen a write stamps the next one later, however far apart the
 * wall clocks of the nodes are.
 */
import { assert } from '../base/assert.js'
import type { Millis } from '../base/machine.js'
import type { HostId } from '../gossip/identity.js'
import type { Stamp } from './version.js'

/** The time in a stamp, without the host id. */
export type Moment = Pick<Stamp, 'millis' | 'counter'>

/**
 * A stamp has 16 bits for its counter and 48 for its milliseconds, which last until the year 10889.
 */
const COUNTER_MAX = 65_535
const MILLIS_LIMIT = 2 ** 48

/**
 * The clock does not follow a stamp that is further ahead of the wall clock than this: one broken
 * clock would carry all others with it. An hour is far beyond the error of a clock that NTP sets.
 */
export const AHEAD_MAX: Millis = 3_600_000

export const NO_MOMENT: Moment = { millis: 0, counter: 0 }
/** The latest moment that a stamp can have. */
export const LAST_MOMENT: Moment = { millis: MILLIS_LIMIT - 1, counter: COUNTER_MAX }

/** Stamps each write later than every stamp that this node gave or saw. */
export class HybridClock {
  private readonly hostId: HostId
  private last: Moment = NO_MOMENT

  constructor(hostId: HostId) {
    this.hostId = hostId
  }

  /** The latest stamp that the clock gave or saw. */
  get moment(): Moment {
    const { millis, counter } = this.last
    return { millis, counter }
  }

  /** The present time by this clock, which no node with the same wall clock finds too far ahead. */
  present(wall: Millis): Moment {
    this.comeBack(wall)
    return later(this.moment, { millis: Math.floor(wall), counter: 0 })
  }

  /**
   * A stamp later than all that the clock gave or saw, except what is too far ahead by now.
   *
   * @param wall epoch milliseconds
   * @param seen the latest stamp that the client has seen; it must not be too far ahead
   */
  next(wall: Millis, seen: Moment = NO_MOMENT): Stamp {
    assert(!isTooFarAhead(seen, wall), 'the timestamp of a session is not too far in the future')
    this.comeBack(wall)
    const least = following(later(this.last, seen))
    const now = { millis: Math.floor(wall), counter: 0 }
    this.last = compareMoments(now, least) > 0 ? now : least
    assert(this.last.millis < MILLIS_LIMIT, 'the timestamp fits into 48 bits')
    // Written out: this is done for each row of an import, and spreading takes longer than all else here.
    const { millis, counter } = this.last
    return { millis, counter, hostId: this.hostId }
  }

  /**
   * A stamp later than a version that is too far ahead to be followed. It is for the row of that
   * version alone: the clock itself does not move. undefined: no later stamp exists.
   */
  beyond(moment: Moment): Stamp | undefined {
    const next = following(moment)
    return next.millis < MILLIS_LIMIT ? { ...next, hostId: this.hostId } : undefined
  }

  /** Follows a stamp of another node. @returns false: the stamp is too far ahead to be followed */
  saw(moment: Moment, wall: Millis): boolean {
    if (isTooFarAhead(moment, wall)) return false
    this.comeBack(wall)
    this.last = later(this.last, moment)
    return true
  }

  /**
   * Forgets a time that is too far ahead since the wall clock was corrected. Nobody would follow stamps of that time, and the
   * clients that were told them could not write any more.
   */
  private comeBack(wall: Millis): void {
    // A full counter carries into a millisecond that the wall clock has not allowed yet.
    if (isTooFarAhead(this.last, wall + 1)) this.last = NO_MOMENT
  }
}

export function isTooFarAhead({ millis }: Moment, wall: Millis): boolean {
  return millis > wall + AHEAD_MAX
}

/** Below, equal, above: less than 0, 0, more than 0. */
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
