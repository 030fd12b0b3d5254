/**
 * Schedules pings to down members, unresponsive seeds and members known from a previous run, at a
 * constant cluster-wide rate. One contact across a healed partition is enough; anti-entropy does
 * the rest.
 */
import { NEVER, type Address, type Millis } from '../../base/machine.js'
import type { Random } from '../../base/random.js'
import { choosePresent, type Members, NO_ROW, type RowNumber, SELF } from '../table/members.js'
import type { Missing } from '../table/missing.js'
import type { Seeds } from './seeds.js'
import type { Stranger } from '../table/strangers.js'

/** Limits the rate of a single node in small clusters. */
const SHORTEST: Millis = 250

export type Attempt =
  | { readonly kind: 'member'; readonly row: RowNumber }
  | { readonly kind: 'seed'; readonly address: Address }
  | { readonly kind: 'missing'; readonly stranger: Stranger }

export class Reconnect {
  private readonly pace: number
  private readonly members: Members
  private readonly seeds: Seeds
  private readonly missing: Missing
  private readonly random: Random
  private nextAt: Millis = NEVER

  /** @param pace attempts per second across the whole cluster */
  constructor(pace: number, members: Members, seeds: Seeds, missing: Missing, random: Random) {
    this.pace = pace
    this.members = members
    this.seeds = seeds
    this.missing = missing
    this.random = random
  }

  start(now: Millis): void {
    this.nextAt = now + this.random.between(0, this.interval)
  }

  /** Returns a random target if an attempt is due. */
  take(now: Millis): Attempt | undefined {
    if (now < this.nextAt) return undefined
    this.nextAt = now + this.interval * this.random.between(0.5, 1.5)
    const attempts = this.candidates()
    return attempts.length === 0 ? undefined : this.random.pick(attempts)
  }

  /** Picks a random live member to query about a missing one. Returns `NO_ROW` if there is none. */
  anybody(): RowNumber {
    return choosePresent(this.members, this.random, 1, NO_ROW)[0] ?? NO_ROW
  }

  get wakeAt(): Millis {
    return this.nextAt
  }

  private get interval(): Millis {
    return Math.max(SHORTEST, (this.members.present / this.pace) * 1000)
  }

  private candidates(): Attempt[] {
    const attempts: Attempt[] = this.seeds.unjoined().map((address) => ({ kind: 'seed', address }))
    for (const stranger of this.missing.list()) attempts.push({ kind: 'missing', stranger })
    if (this.members.count('down') === 0) return attempts
    for (let row = SELF + 1; row < this.members.end; row++) {
      if (this.members.has(row) && this.members.state(row) === 'down')
        attempts.push({ kind: 'member', row })
    }
    return attempts
  }
}
