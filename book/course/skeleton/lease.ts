/** Leader election: a node leads while it holds a lease from a majority of the voters. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { Part, type Start } from '../given/node.ts'
import type { Rows } from './rows.ts'

// ANCHOR: voter
/** The durable state of a voter. */
export interface Voted {
  /** The node that it last voted for. */
  readonly for: Address
  /** The highest fencing token that it has voted for. */
  readonly highest: number
}

export class Voter {
  voted: Voted

  constructor(saved: Voted | undefined, _now: Millis) {
    this.voted = saved ?? { for: '', highest: 0 }
    // The first version starts out free.
  }

  isFree(_now: Millis): boolean {
    // 1. Has its last vote expired?
    return false
  }

  /** Handles a candidate's `vote?`, and returns whether the vote is granted. */
  vote(_candidate: Address, _token: number, _now: Millis): boolean {
    // 1. See `vote?` in the chapter's first table.
    return false
  }

  /** Handles a leader's `renew?`, and returns whether the renewal is granted. */
  renew(_leader: Address, _token: number, _now: Millis): boolean {
    // 1. See `renew?` in the chapter's first table.
    return false
  }
}
// ANCHOR_END: voter

// ANCHOR: lease
export class Lease extends Part {
  protected readonly self: Address
  protected readonly random: Random
  /** The voters are the replicas of the key `shard`: this.rows.copiesFor('write', 'shard'). */
  protected readonly rows: Rows
  protected readonly voter: Voter
  protected role: 'follower' | 'candidate' | 'leader' = 'follower'

  constructor({ self, random, disk, now }: Start, rows: Rows) {
    super()
    this.self = self
    this.random = random
    this.rows = rows
    const saved = disk.get('voted')
    this.voter = new Voter(saved === undefined ? undefined : (JSON.parse(saved) as Voted), now)
    this.wakeAt = now + random.between(1, 300)
  }

  override due(now: Millis): void {
    // 4. A leader sends `renew?`.
    this.wakeAt = now + this.random.between(300, 600)
    // 2. Any other node asks whether the voters are free.
  }

  override receive(_from: Address, _words: readonly string[], _now: Millis): void {
    // 1. Pass the three requests to `this.voter`, and respond.
    // 3. `free` from a quorum: become a candidate.
    // 4. `yes` from a quorum: become the leader.
  }
}
// ANCHOR_END: lease
