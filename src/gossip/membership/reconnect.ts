/**
 * Schedules pings to down members, unresponsive seeds and members known from a previous run, at a
 * constant cluster-wide rate. One contact across a healed partition is enough; anti-entropy does
 * the rest.
 */
import { NEVER, type Address, type Millis } from '../../base/machine.js'
import type { Random } from '../../base/random.js'
import {
  pickRandomMembers,
  type MemberTable,
  NO_MEMBER,
  type MemberIndex,
  SELF,
} from '../table/members.js'
import type { MissingMembers } from '../table/missing-members.js'
import type { SeedList } from './seeds.js'
import type { UnverifiedMember } from '../table/unverified-members.js'

/** Limits the rate of a single node in small clusters. */
const MIN_ATTEMPT_INTERVAL_MS: Millis = 250

export type ReconnectAttempt =
  /** A member that is marked down. */
  | { readonly kind: 'member'; readonly index: MemberIndex }
  | { readonly kind: 'seed'; readonly address: Address }
  /** A member from a previous run that has not responded since this node started. */
  | { readonly kind: 'missing'; readonly member: UnverifiedMember }

export class Reconnector {
  private readonly clusterRate: number
  private readonly members: MemberTable
  private readonly seeds: SeedList
  private readonly missing: MissingMembers
  private readonly random: Random
  private nextAttemptAt: Millis = NEVER

  /** @param clusterRate attempts per second across the whole cluster */
  constructor(
    clusterRate: number,
    members: MemberTable,
    seeds: SeedList,
    missing: MissingMembers,
    random: Random,
  ) {
    this.clusterRate = clusterRate
    this.members = members
    this.seeds = seeds
    this.missing = missing
    this.random = random
  }

  start(now: Millis): void {
    this.nextAttemptAt = now + this.random.between(0, this.interval)
  }

  /** Returns a random target if an attempt is due. */
  takeDueAttempt(now: Millis): ReconnectAttempt | undefined {
    if (now < this.nextAttemptAt) return undefined
    this.nextAttemptAt = now + this.interval * this.random.between(0.5, 1.5)
    const attempts = this.listCandidates()
    return attempts.length === 0 ? undefined : this.random.pick(attempts)
  }

  /** Returns the addresses of all targets: seeds, then missing members, then down members. */
  listAddresses(): Address[] {
    return this.listCandidates().map((attempt) => {
      if (attempt.kind === 'seed') return attempt.address
      if (attempt.kind === 'missing') return attempt.member.identity.address
      return this.members.identity(attempt.index).address
    })
  }

  /**
   * Picks a random live member to query about a missing one. Returns `NO_MEMBER` if there is none.
   */
  pickLiveMember(): MemberIndex {
    return pickRandomMembers(this.members, this.random, 1, NO_MEMBER)[0] ?? NO_MEMBER
  }

  get wakeAt(): Millis {
    return this.nextAttemptAt
  }

  private get interval(): Millis {
    return Math.max(MIN_ATTEMPT_INTERVAL_MS, (this.members.present / this.clusterRate) * 1000)
  }

  private listCandidates(): ReconnectAttempt[] {
    const attempts: ReconnectAttempt[] = this.seeds
      .listUnjoined()
      .map((address) => ({ kind: 'seed', address }))
    for (const member of this.missing.pruneAndListToPing())
      attempts.push({ kind: 'missing', member })
    if (this.members.count('down') === 0) return attempts
    for (let index = SELF + 1; index < this.members.end; index++) {
      if (this.members.has(index) && this.members.state(index) === 'down')
        attempts.push({ kind: 'member', index })
    }
    return attempts
  }
}
