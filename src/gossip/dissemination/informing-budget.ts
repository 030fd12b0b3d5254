/**
 * The budget that all informing metadata shares (see `base/metadata-keys.ts`). Every update reaches
 * every member, so a node knows the cluster's rate from the updates that it applies. While that rate
 * exceeds the budget, the node holds its own updates, and keeps only the latest of each key.
 *
 * Held updates are released when the budget has recovered, or else at the end of the current period,
 * whose length is proportional to the cluster's size (like the report interval of RTCP, RFC 3550).
 * A period ends at the same time on all members. A few anti-entropy runs then carry all updates, and
 * the tables are equal for the rest of the period.
 */
import { NEVER, type Millis } from '../../base/machine.ts'
import type { ClusterClock } from '../table/cluster-clock.ts'
import { SELF, type MemberTable } from '../table/members.ts'

/** The budget is one update in this time. */
const UPDATE_COST_MS: Millis = 1000
/** How much of the budget a quiet cluster saves up. */
const BURST_MS: Millis = 10 * UPDATE_COST_MS
/** So few members cannot overload each other, and hold no updates. */
const MAX_UNLIMITED_MEMBERS = 10
const PERIOD_PER_MEMBER_MS: Millis = 400

/**
 * Returns the longest time for which a member holds an informing update. It is a power of two, so
 * members that disagree about the cluster's size still end their periods together.
 */
export function computeInformingPeriod(memberCount: number): Millis {
  if (memberCount <= MAX_UNLIMITED_MEMBERS) return 0
  let period = 1
  while (period < memberCount * PERIOD_PER_MEMBER_MS) period *= 2
  return period
}

interface InformingBudgetDeps {
  readonly members: Pick<MemberTable, 'presentFor'>
  readonly clocks: Pick<ClusterClock, 'timeAt'>
}

export class InformingBudget {
  private readonly members: InformingBudgetDeps['members']
  private readonly clocks: InformingBudgetDeps['clocks']
  /** This node's values that wait for the budget; bounded by the informing keys. */
  readonly held = new Map<string, Uint8Array | null>()
  /** The budget is exhausted until this time. */
  private availableAt: Millis = -Infinity
  /** The end of the period in which the oldest value was held. */
  private periodEnd: Millis = NEVER

  constructor({ members, clocks }: InformingBudgetDeps) {
    this.members = members
    this.clocks = clocks
  }

  /** Counts an update of any member. The debt is limited to one period. */
  spend(now: Millis): void {
    const availableAt = Math.max(this.availableAt, now - BURST_MS) + UPDATE_COST_MS
    this.availableAt = Math.min(availableAt, now + this.period)
  }

  /** Holds an update of this node if the budget is exhausted, and returns whether it did. */
  holdIfExhausted(key: string, value: Uint8Array | null, now: Millis): boolean {
    const { period } = this
    if (period === 0 || now >= this.availableAt) return false
    if (this.held.size === 0) this.periodEnd = now + period - (this.clocks.timeAt(now) % period)
    this.held.set(key, value)
    return true
  }

  /** Removes and returns the held updates, if they are due. */
  takeDue(now: Millis): (readonly [string, Uint8Array | null])[] {
    if (now < this.wakeAt) return []
    const due = [...this.held]
    this.held.clear()
    return due
  }

  get wakeAt(): Millis {
    return this.held.size === 0 ? NEVER : Math.min(this.availableAt, this.periodEnd)
  }

  private get period(): Millis {
    return computeInformingPeriod(this.members.presentFor(SELF))
  }
}
