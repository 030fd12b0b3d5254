/**
 * Schedules pings to down members, unresponsive seeds and members known from a previous run, at a
 * constant cluster-wide rate. One contact across a healed partition is enough; anti-entropy does
 * the rest.
 *
 * The members that went down last are pinged most often. They are the ones behind a partition,
 * whereas earlier failures are mostly crashes, whose number must not slow the healing.
 *
 * A seed that has left the ring is pinged like any other. Only those pings show a reinstalled host
 * at its address that it must not bootstrap a second ring.
 */
import { NEVER, type Address, type Millis } from '../../base/machine.ts'
import type { Random } from '../../base/random.ts'
import type { BaselineSwitches } from '../baseline.ts'
import type { ProtocolSettings } from '../protocol-settings.ts'
import { type MemberTable, NO_MEMBER, type MemberIndex, SELF } from '../table/members.ts'
import { pickRandomMembers } from '../table/random-members.ts'
import type { MissingMembers } from '../table/missing-members.ts'
import type { SeedList } from './seeds.ts'
import type { UnverifiedMember } from '../table/unverified-members.ts'

/** Limits the rate of a single node in small clusters. */
const MIN_ATTEMPT_INTERVAL_MS: Millis = 250

/** The interval of Serf, which simulated baselines use. */
const SLOW_RECONNECT_INTERVAL_MS: Millis = 30_000

/** The fraction of the pings to down members whose target is chosen regardless of its age. */
const UNIFORM_FRACTION = 0.25

type ReconnectSettings = Pick<ProtocolSettings, 'reconnectRate'> & BaselineSwitches

export type ReconnectAttempt =
  /** A member that is marked down. */
  | { readonly kind: 'member'; readonly index: MemberIndex }
  | { readonly kind: 'seed'; readonly address: Address }
  /** A member from a previous run that has not responded since this node started. */
  | { readonly kind: 'missing'; readonly member: UnverifiedMember }

export class Reconnector {
  private readonly settings: ReconnectSettings
  private readonly members: MemberTable
  private readonly seeds: SeedList
  private readonly missing: MissingMembers
  private readonly random: Random
  private nextAttemptAt: Millis = NEVER

  constructor(
    settings: ReconnectSettings,
    members: MemberTable,
    seeds: SeedList,
    missing: MissingMembers,
    random: Random,
  ) {
    this.settings = settings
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
    const absent = this.listSeedsAndMissing()
    const down = this.listDownMembers()
    const isThrottled =
      this.settings.slowReconnect && this.random.int(this.members.present) >= down.length
    if (down.length > 0 && !isThrottled && (absent.length === 0 || this.random.int(2) === 0))
      return { kind: 'member', index: this.pickDownMember(down) }
    return absent.length === 0 ? undefined : this.random.pick(absent)
  }

  /** Returns the addresses of all targets: seeds, then missing members, then down members. */
  listAddresses(): Address[] {
    return [
      ...this.listSeedsAndMissing().map((attempt) =>
        attempt.kind === 'seed' ? attempt.address : attempt.member.identity.address,
      ),
      ...this.listDownMembers().map((index) => this.members.identity(index).address),
    ]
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
    if (this.settings.slowReconnect && this.members.size > 1) return SLOW_RECONNECT_INTERVAL_MS
    return Math.max(
      MIN_ATTEMPT_INTERVAL_MS,
      (this.members.presentFor(SELF) / this.settings.reconnectRate) * 1000,
    )
  }

  /** Prefers the n-th latest failure with probability 1 / (n (n + 1)), however many precede it. */
  private pickDownMember(down: readonly MemberIndex[]): MemberIndex {
    const { members, random } = this
    if (this.settings.slowReconnect || random.between(0, 1) < UNIFORM_FRACTION)
      return random.pick(down)
    const rank = Math.floor(1 / (1 - random.between(0, 1)))
    const since = down.map((index) => members.since(index)).sort((a, b) => b - a)[rank - 1]
    return random.pick(
      down.filter((index) => since === undefined || members.since(index) === since),
    )
  }

  private listSeedsAndMissing(): Exclude<ReconnectAttempt, { kind: 'member' }>[] {
    return [
      ...this.seeds.listUnjoined().map((address) => ({ kind: 'seed', address }) as const),
      ...this.missing.pruneAndListToPing().map((member) => ({ kind: 'missing', member }) as const),
    ]
  }

  /**
   * Omits past instances whose successor is present at the same address. Also omits application hosts:
   * most are dead and would crowd out the fixed members, and one that lives pings those itself.
   */
  private listDownMembers(): MemberIndex[] {
    const { members } = this
    const down: MemberIndex[] = []
    if (members.count('down') === 0) return down
    for (let index = SELF + 1; index < members.end; index++) {
      if (!members.has(index) || members.state(index) !== 'down') continue
      if (!members.isFixed(index)) continue
      const successor = members.indexOfGossipOnlyAt(members.identity(index).address)
      if (successor === NO_MEMBER || !members.isPastInstance(index)) down.push(index)
    }
    return down
  }
}
