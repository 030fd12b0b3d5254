/**
 * Decides which instances are members: it admits new members and new generations on first-hand
 * evidence, and records those that left or were banned. Whether a member is alive is the failure
 * detector's decision, so updates about liveness are passed on to it.
 */
import type { Millis } from '../../base/machine.ts'
import type { Random } from '../../base/random.ts'
import type { BaselineSwitches } from '../baseline.ts'
import type { Counters } from '../counters.ts'
import { RUMOR_CONTENT, type RumorQueue } from '../dissemination/rumors.ts'
import type { Identity, Incarnation } from '../identity.ts'
import { isBanned, isGone, isPresent, supersedes } from '../precedence.ts'
import type { Prober } from '../probes/prober.ts'
import { isForgotten } from '../table/forgotten.ts'
import { isOlderGeneration } from '../table/generation.ts'
import { NO_MEMBER, SELF, type MemberTable, type MemberIndex } from '../table/members.ts'
import type { MissingMembers } from '../table/missing-members.ts'
import type { TombstoneCollector } from '../table/tombstones.ts'
import type { UnverifiedMembers } from '../table/unverified-members.ts'
import type { MemberUpdate, MemberIntroduction } from '../wire/member-update.ts'
import type { MemberTransitions } from './member-transitions.ts'

interface AdmissionSettings extends BaselineSwitches {
  readonly probePeriod: Millis
  /** How long a member that left is remembered at least. */
  readonly minTombstoneAge: Millis
}

/** The part of `detector/failure-detector.ts` that admission uses. */
interface LivenessTracker {
  handleLivenessUpdate(index: MemberIndex, update: MemberUpdate, now: Millis): void
  handleDirectMessage(index: MemberIndex, incarnation: Incarnation, now: Millis): void
  handleAnnouncedShutdown(index: MemberIndex): void
  suspectFromTable(index: MemberIndex, incarnation: Incarnation, now: Millis): void
  forgetInstance(index: MemberIndex): void
  forgetMember(index: MemberIndex): void
}

interface AdmissionDeps {
  readonly members: MemberTable
  readonly transitions: MemberTransitions
  readonly rumors: RumorQueue
  readonly detector: LivenessTracker
  readonly prober: Prober
  readonly unverifiedMembers: UnverifiedMembers
  readonly missing: MissingMembers
  readonly tombstones: Pick<TombstoneCollector, 'scheduleRetirement' | 'hasDropped'>
  readonly clocks: { timeAt(now: Millis): number }
  readonly counters: Counters
}

/**
 * A node that joins a large cluster would fill its messages with members that all others already
 * know. So during its first minute it gossips about older members only while its table is small,
 * which helps small clusters form. Members discovered later are gossiped normally, for example when
 * clusters merge.
 */
const MAX_OLDER_MEMBERS_GOSSIPED = 128
const NEW_NODE_PERIOD_MS: Millis = 60_000

/**
 * Nodes may disagree this much on a tombstone's age, because ages are sent in whole seconds and
 * messages take time.
 */
const TOMBSTONE_AGE_TOLERANCE_MS: Millis = 10_000

/** A member whose generation is this many seconds higher will have learned of this node. */
const LATER_START_SECONDS = 10
/** Such a member gets this time per member to make contact itself, up to the maximum. */
const CONTACT_TIME_PER_MEMBER_MS: Millis = 300
const MAX_CONTACT_TIME_MS: Millis = 30_000

export class Admission {
  private readonly settings: AdmissionSettings
  private readonly deps: AdmissionDeps
  private readonly members: MemberTable
  private readonly random: Random
  /** When the last ping of `checkPredecessor` to each member times out. */
  private readonly predecessorPingEnds: Map<MemberIndex, Millis>

  constructor(settings: AdmissionSettings, deps: AdmissionDeps, random: Random) {
    this.random = random
    this.settings = settings
    this.deps = deps
    this.members = deps.members
    this.predecessorPingEnds = deps.members.untilRestart.createMap()
  }

  /**
   * Handles a member's full identity and state. The order is the protocol: a ban outranks any
   * generation, a newer generation outranks any state, and only then are states compared.
   * @param isFirstHand whether the member itself sent the message
   */
  handleIntroduction(introduction: MemberIntroduction, isFirstHand: boolean, now: Millis): void {
    const { identity, state } = introduction
    const index = this.members.indexOfIdentity(identity)
    // Claims about this node are refuted in `local-member.ts`.
    if (index === SELF) return
    if (index === NO_MEMBER) return this.handleNewInstance(introduction, isFirstHand, now)
    // A ban covers every generation of the host, and nothing lifts it.
    if (isBanned(state)) return this.handleBan(index, introduction, state, now)
    if (isBanned(this.members.state(index))) return
    // That a peer has forgotten the member is no evidence against one that is present here.
    if (isForgotten(introduction) && this.members.isPresent(index)) return
    const current = this.members.identity(index)
    const isOlder = isOlderGeneration(identity, current, this.deps.clocks.timeAt(now))
    // Anti-entropy skips retired tombstones, so only a rumor can update nodes that still have an
    // older generation.
    if (isOlder && this.members.isRetired(index))
      this.deps.rumors.spread(index, RUMOR_CONTENT.introduction)
    // The state of an earlier run says nothing about the current one.
    if (isOlder) return
    // The host has restarted, and its new run needs the same evidence as a new member.
    if (identity.generation !== current.generation)
      return this.handleNewInstance(introduction, isFirstHand, now)
    this.handleKnownInstance(index, introduction, isFirstHand, now)
  }

  /** Handles an introduction of the generation that the table already has. */
  private handleKnownInstance(
    index: MemberIndex,
    introduction: MemberIntroduction,
    isFirstHand: boolean,
    now: Millis,
  ): void {
    const { state, incarnation, age } = introduction
    if (!isFirstHand) this.deps.rumors.countDuplicate(index)
    // The member's own message proves that it is alive. A baseline compares incarnations instead.
    if (isFirstHand && isPresent(state) && !this.settings.trustsRumors)
      return this.deps.detector.handleDirectMessage(index, incarnation, now)
    // Only in a baseline: a death in a peer's table becomes a suspicion, as in memberlist.
    if (this.settings.periodicSync && !isFirstHand && (state === 'suspect' || state === 'down'))
      return this.deps.detector.suspectFromTable(index, incarnation, now)
    // A member that calls itself down is stopping. The update at the end records that.
    if (isFirstHand && state === 'down' && this.members.isPresent(index)) {
      this.deps.transitions.logAnnouncedShutdown(index, now)
      this.deps.detector.handleAnnouncedShutdown(index)
    }
    // A tombstone has an age, which an ordinary update would lose.
    if (state === 'left' && !isGone(this.members.state(index))) {
      if (isForgotten(introduction)) return this.forget(index, now, now - age * 1000)
      this.markGone(index, state, now, now - age * 1000)
      return this.deps.rumors.spread(index, RUMOR_CONTENT.introduction)
    }
    if (state === 'left' && this.members.isRetired(index))
      return this.reconcileTombstoneAge(index, age, now)
    const about = this.members.identity(index).tag
    this.handleMemberUpdate({ kind: 'member-update', about, state, incarnation, accusers: [] }, now)
  }

  /** Handles a gossiped state of a member. Updates about unknown instances are ignored. */
  handleMemberUpdate(update: MemberUpdate, now: Millis): void {
    const index = this.members.indexOfInstance(update.about)
    if (index === NO_MEMBER || index === SELF) return this.deps.counters.add('rumors.unknown')
    const { state } = update
    if (!isGone(state)) this.deps.detector.handleLivenessUpdate(index, update, now)
    else if (isForgotten(update)) this.forget(index, now)
    else if (supersedes(update, this.members.member(index))) this.markGone(index, state, now)
  }

  /**
   * Forgets a member if this node holds it down. See `table/forgotten.ts`.
   * @param forgottenAt when this node or a peer decided that
   */
  forget(index: MemberIndex, now: Millis, forgottenAt = now): void {
    if (this.members.state(index) !== 'down') return
    // The ring measures an absence from this time, so a peer's view must not lengthen it.
    const isExpired = now - forgottenAt >= this.settings.minTombstoneAge
    const since = isExpired ? forgottenAt : Math.max(forgottenAt, this.members.since(index))
    this.deps.detector.forgetMember(index)
    this.deps.transitions.markForgotten(index, since, now)
    this.retireOrScheduleTombstone(index, since, now)
  }

  /**
   * Turns a member that left or was banned into a tombstone.
   * @param since when it left or was banned
   */
  markGone(
    index: MemberIndex,
    state: 'left' | 'removed' | 'replaced',
    now: Millis,
    since = now,
  ): void {
    this.deps.detector.forgetMember(index)
    this.deps.transitions.markGone(index, state, since, now)
    if (state === 'left') this.retireOrScheduleTombstone(index, since, now)
  }

  /**
   * Excludes a tombstone from anti-entropy if it has reached the minimum age, and otherwise
   * schedules that.
   */
  private retireOrScheduleTombstone(index: MemberIndex, since: Millis, now: Millis): void {
    if (now - since >= this.settings.minTombstoneAge) this.members.retire(index)
    else this.deps.tombstones.scheduleRetirement(since, now)
  }

  /**
   * Handles a peer's age for a tombstone that is retired locally. If the peer's is younger, some
   * clock was wrong, and the tables would differ until the peer retires it too. The lower age wins,
   * because that never drops a tombstone early.
   * @param age in seconds
   */
  private reconcileTombstoneAge(index: MemberIndex, age: number, now: Millis): void {
    if (age * 1000 + TOMBSTONE_AGE_TOLERANCE_MS >= this.settings.minTombstoneAge) return
    const since = now - age * 1000
    this.deps.transitions.redateTombstone(index, since, now)
    this.deps.tombstones.scheduleRetirement(since, now)
  }

  private handleNewInstance(
    introduction: MemberIntroduction,
    isFirstHand: boolean,
    now: Millis,
  ): void {
    const { identity, state, incarnation, age } = introduction
    if (isPresent(state) && (isFirstHand || this.settings.trustsRumors))
      return this.admit(introduction, now)
    if (isPresent(state)) {
      if (!this.deps.tombstones.hasDropped(identity))
        this.deps.missing.addFromRumor(identity, incarnation)
      return this.deps.unverifiedMembers.add(identity, incarnation, this.deferPing(identity, now))
    }
    const expired = state === 'left' && age * 1000 >= this.settings.minTombstoneAge
    // An expired tombstone still matters if the member is missing or is in the table with an older
    // generation. One about its own sender is dropped.
    const isKnown =
      this.members.indexOfIdentity(identity) !== NO_MEMBER || this.deps.missing.has(identity.hostId)
    if (expired && (isFirstHand || !isKnown)) return this.deps.counters.add('tombstones.expired')
    // Nodes disagree on tombstone ages, so an old tombstone dropped here may come back from a peer.
    // It gets no second event.
    const isOld = state === 'left' && age * 1000 >= this.settings.minTombstoneAge / 2
    const isNews = isKnown || !(isOld || isForgotten(introduction))
    this.forgetInstance(identity)
    const since = now - age * 1000
    const member = { identity, state, incarnation }
    const index = this.deps.transitions.recordInactive(member, since, now, isNews)
    if (index === NO_MEMBER || state !== 'left') return
    this.deps.counters.add('tombstones.made')
    this.retireOrScheduleTombstone(index, since, now)
    if (expired) this.deps.rumors.forget(index) // Do not gossip an expired tombstone.
  }

  /**
   * Chooses when to ping a rumored member. One that started well after this node contacts all members
   * itself, at the pace that it can bear. Pings from all of them at once would flood it, so they are
   * only a backup.
   * @returns undefined for a ping without delay
   */
  private deferPing({ generation }: Identity, now: Millis): Millis | undefined {
    const { members, random } = this
    if (generation < members.identity(SELF).generation + LATER_START_SECONDS) return undefined
    const allowed = Math.min(MAX_CONTACT_TIME_MS, members.size * CONTACT_TIME_PER_MEMBER_MS)
    const age = Math.max(0, this.deps.clocks.timeAt(now) - generation * 1000)
    const delay = random.between(allowed / 2, allowed) - age
    return delay > 0 ? now + delay : undefined
  }

  private admit(introduction: MemberIntroduction, now: Millis): void {
    if (this.checkPredecessor(introduction.identity, now)) return
    this.forgetInstance(introduction.identity)
    const rumorCount = this.deps.unverifiedMembers.remove(introduction.identity.tag)
    const index = this.deps.transitions.admit(introduction.identity, introduction.incarnation, now)
    const isOlder = introduction.identity.generation < this.members.identity(SELF).generation
    const isNew = now - this.members.since(SELF) < NEW_NODE_PERIOD_MS
    if (
      isNew &&
      isOlder &&
      this.members.present > MAX_OLDER_MEMBERS_GOSSIPED &&
      !this.settings.noFeedback
    )
      this.deps.rumors.forget(index)
    else this.deps.rumors.countDuplicate(index, rumorCount)
  }

  /**
   * Pings the gossip-only member, if any, that is present at the address of a new member. The new one
   * answers in its place, which ends the old one and then admits the new one.
   * @returns whether there is such a member
   */
  private checkPredecessor({ address, hostId }: Identity, now: Millis): boolean {
    const index = this.members.indexOfGossipOnlyAt(address)
    if (index === NO_MEMBER || this.members.identity(index).hostId === hostId) return false
    if (now < (this.predecessorPingEnds.get(index) ?? -Infinity)) return true
    const timeout = this.settings.probePeriod
    this.predecessorPingEnds.set(index, now + timeout)
    this.deps.prober.pingOnce(index, { kind: 'final-ping', index }, now, timeout)
    return true
  }

  /**
   * A ban covers all generations of a host. Every node keeps the highest generation that it has
   * seen, so that the tables converge.
   */
  private handleBan(
    index: MemberIndex,
    introduction: MemberIntroduction,
    as: 'removed' | 'replaced',
    now: Millis,
  ): void {
    const { identity, incarnation, age } = introduction
    const current = this.members.member(index)
    const isStrongerBan = supersedes({ state: as, incarnation }, current)
    if (identity.generation <= current.identity.generation) {
      return isStrongerBan ? this.markGone(index, as, now) : undefined
    }
    this.forgetInstance(identity)
    const state = isStrongerBan ? as : current.state
    this.deps.transitions.recordInactive({ identity, state, incarnation }, now - age * 1000, now)
  }

  /**
   * Drops suspicions and probes of a host's previous generation, which do not apply to the new one.
   */
  private forgetInstance(identity: Identity): void {
    const index = this.members.indexOfIdentity(identity)
    if (index !== NO_MEMBER) this.deps.detector.forgetInstance(index)
  }
}
