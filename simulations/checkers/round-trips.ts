/** The round trips that a scenario's lasting links allow, without its faults. */
import { assertNever } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import { exp, ln } from '../../src/base/math.ts'
import { Random } from '../../src/base/random.ts'
import type { Delay } from '../engine/delay.ts'
import { FAULT_FREE_LINK, Links, type LinkEndpoint, type LinkOverride } from '../engine/links.ts'
import { maximum } from '../engine/statistics.ts'

/** A distribution without a maximum is cut off where it has this probability left. */
const TAIL_PROBABILITY = 1e-4
/** The same point of a normal distribution, in standard deviations. */
const TAIL_DEVIATIONS = 3.7

export class RoundTrips {
  /** The longest round trip on any link, of datagrams that are not late. */
  readonly longest: Millis
  /** By how much such round trips on one link can differ. */
  readonly jitter: Millis
  /** What late datagrams can add to a round trip. */
  readonly lateness: Millis
  private readonly links: Links

  constructor(overrides: readonly LinkOverride[]) {
    // No delay is drawn from these links.
    this.links = new Links(Random.from(0), FAULT_FREE_LINK, overrides)
    const links = [FAULT_FREE_LINK, ...overrides.map(({ link }) => link)]
    const ranges = links.flatMap(({ delay }) => (delay === undefined ? [] : [findRange(delay)]))
    this.longest = 2 * (maximum(ranges.map(({ to }) => to)) ?? 0)
    this.jitter = 2 * (maximum(ranges.map(({ from, to }) => to - from)) ?? 0)
    // The duplicate of a lost datagram is a late one.
    const hasLate = links.some(
      ({ late = 0, loss = 0, repeated = 0 }) => late > 0 || loss * repeated > 0,
    )
    this.lateness = hasLate ? 2 * (maximum(links.map(({ lateMax = 0 }) => lateMax)) ?? 0) : 0
  }

  /** The longest round trip between two hosts, of datagrams that are not late. */
  findLongestBetween(one: LinkEndpoint, other: LinkEndpoint): Millis {
    const there = this.links.getLink(one, other)
    const back = this.links.getLink(other, one)
    return findRange(there.delay).to + findRange(back.delay).to
  }
}

function findRange(delay: Delay): { readonly from: Millis; readonly to: Millis } {
  switch (delay.kind) {
    case 'constant':
      return { from: delay.of, to: delay.of }
    case 'uniform':
      return delay
    case 'exponential':
      return { from: delay.from, to: delay.from - delay.mean * ln(TAIL_PROBABILITY) }
    case 'lognormal': {
      const factor = exp(TAIL_DEVIATIONS * delay.sigma)
      return { from: delay.median / factor, to: delay.median * factor }
    }
    case 'samples':
      return {
        from: delay.of.reduce((least, each) => Math.min(least, each)),
        to: delay.of.reduce((most, each) => Math.max(most, each)),
      }
    default:
      return assertNever(delay)
  }
}
