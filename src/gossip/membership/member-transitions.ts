/**
 * Applies state transitions of other members. Each transition also queues the rumor, emits the
 * event, logs evidence, persists the member and updates the probe order. Other files decide on
 * transitions but never apply them. The failure detector does raise the incarnation of an alive
 * member directly, which changes no state.
 *
 * A member is "present" while it is alive or suspected. The evidence log is the per-member history
 * that `murmur explain` prints.
 */
import { assert } from '../../base/assert.ts'
import type { Millis } from '../../base/machine.ts'
import { hasCrashProof, PHI_CRASH_PROOF, toReleasedPhi, type Accusation } from '../accusation.ts'
import type { Counters } from '../counters.ts'
import type { MonitoredPeers } from '../probes/monitored-peers.ts'
import type { Accuser } from '../event.ts'
import type { AwaitedMembers } from '../table/awaited-members.ts'
import type { ClusterClock } from '../table/cluster-clock.ts'
import type { EvidenceLog } from '../table/evidence.ts'
import { FORGOTTEN_INCARNATION, isForgotten } from '../table/forgotten.ts'
import type { WallTime } from '../table/wall-time.ts'
import type { HostId, Identity, Incarnation } from '../identity.ts'
import type { MemberStore } from '../table/member-store.ts'
import {
  NO_MEMBER,
  SELF,
  type KnownMember,
  type MemberTable,
  type MemberIndex,
} from '../table/members.ts'
import type { MissingMembers } from '../table/missing-members.ts'
import type { Outbox } from '../outbox.ts'
import { isBanned, isGone, isPresent, type MemberState } from '../precedence.ts'
import { isExpectedBack, isReliedOn } from '../role.ts'
import type { ProbeOrder } from '../probes/probe-order.ts'
import type { RttEstimator } from '../probes/round-trip.ts'
import { RUMOR_CONTENT, type RumorQueue } from '../dissemination/rumors.ts'
import type { ViewDebouncer } from '../probes/view-debouncer.ts'

export interface MemberTransitionsDeps {
  readonly members: MemberTable
  readonly rumors: RumorQueue
  readonly outbox: Outbox
  readonly store: MemberStore
  readonly missing: Pick<MissingMembers, 'has' | 'find' | 'forget'>
  readonly awaited: AwaitedMembers
  readonly evidence: EvidenceLog
  readonly probeOrder: ProbeOrder
  readonly monitoredPeers: MonitoredPeers
  readonly rtt: RttEstimator
  readonly viewDebouncer: ViewDebouncer
  readonly counters: Counters
  readonly wallTime: WallTime
  readonly clocks: Pick<ClusterClock, 'handleMemberGone'>
}

/**
 * Limit on bans accepted for unknown hosts. It is far above `maxMembers` because peers keep every
 * ban: a node that lacks one never has a matching table, which blocks tombstone collection.
 */
const MAX_BANS = 1_000_000

/** Further past instances count against the member limit, which keeps the table bounded. */
const MAX_UNCOUNTED_PAST_INSTANCES = 100_000

export class MemberTransitions {
  private readonly deps: MemberTransitionsDeps
  private readonly members: MemberTable
  private readonly maxMembers: number
  /** Whether the most recent new member was rejected for lack of capacity. */
  private wasRejected = false
  /**
   * When a member last came or went. Anti-entropy waits for that to stop. Suspicions and refutations
   * do not count, because they never stop under the packet loss that anti-entropy must repair.
   */
  changedAt: Millis = 0
  /** Counts the changes that emit no event, because the member was absent before and after. */
  silentChanges = 0
  /** When each member last came back after it was down. */
  private readonly returnedAt: Map<MemberIndex, Millis>

  constructor(deps: MemberTransitionsDeps, maxMembers: number) {
    this.deps = deps
    this.members = deps.members
    this.maxMembers = maxMembers
    this.returnedAt = deps.members.untilIndexFreed.createMap()
  }

  /** Whether a member is down, or has been at any time since `since`. */
  wasDownSince(index: MemberIndex, since: Millis): boolean {
    return this.members.state(index) === 'down' || (this.returnedAt.get(index) ?? -Infinity) > since
  }

  /**
   * Adds a new member, or a new generation of a known one, after direct contact.
   * @returns its index, or `NO_MEMBER` if rejected
   */
  admit(identity: Identity, incarnation: Incarnation, now: Millis): MemberIndex {
    const current = this.members.indexOfIdentity(identity)
    assert(current !== SELF, 'a node does not admit itself')
    const wasPresent = current !== NO_MEMBER && this.members.isPresent(current)
    if (current !== NO_MEMBER && !wasPresent) this.returnedAt.set(current, now)
    const index = this.storeInstance({ identity, state: 'alive', incarnation }, now)
    if (index === NO_MEMBER) return index
    this.logEvidence(index, 'up', `direct contact, generation ${identity.generation}`, now)
    this.deps.outbox.event({ kind: 'member.up', member: identity, incarnation })
    if (wasPresent) this.onNewGeneration(index, now)
    else this.onJoined(index, now)
    this.deps.rumors.spreadAdmission(index, this.members.present)
    return index
  }

  /**
   * Stores a member that gossip reports as down, left or banned.
   * @param emitTombstoneEvent whether a new tombstone emits an event
   * @returns its index, or `NO_MEMBER` if rejected
   */
  recordInactive(
    member: KnownMember,
    since: Millis,
    now: Millis,
    emitTombstoneEvent = true,
  ): MemberIndex {
    assert(!isPresent(member.state), 'gossip alone adds no member as alive or suspected')
    const before = this.members.indexOfIdentity(member.identity)
    const wasPresent = before !== NO_MEMBER && this.members.isPresent(before)
    const hadSameState = before !== NO_MEMBER && this.members.state(before) === member.state
    const index = this.storeInstance(member, now)
    if (index === NO_MEMBER) return index
    this.members.backdate(index, since)
    this.logEvidence(index, member.state, `reported as ${member.state} by gossip`, now)
    if (wasPresent) this.onNoLongerPresent(index, now)
    else {
      // The member's own announcement of its departure also carries a clock sample.
      this.deps.clocks.handleMemberGone(member.identity.hostId)
      this.persist(index, now)
    }
    if (wasPresent || (isGone(member.state) && !hadSameState && emitTombstoneEvent))
      this.emitStateEvent(index, member.state, [])
    else this.silentChanges++
    if (isForgotten(member)) this.deps.rumors.forget(index)
    // Passing on a past instance would teach it to nodes that have already forgotten it.
    else if (wasPresent || !this.members.isPastInstance(index) || member.state !== 'down')
      this.deps.rumors.spread(index, RUMOR_CONTENT.introduction)
    return index
  }

  /**
   * Reports a member of the previous run that has not returned. Gossip may already have recorded it
   * as down, which emitted no event.
   */
  reportAbsent(hostId: HostId, now: Millis): void {
    const { members } = this
    const missing = this.deps.missing.find(hostId)
    if (missing !== undefined) this.storeInstance({ ...missing, state: 'down' }, now)
    const index = members.indexOfHost(hostId)
    if (index === NO_MEMBER || members.state(index) !== 'down') return
    // It has been absent for as long as this node has been running.
    if (missing !== undefined) members.backdate(index, members.since(SELF))
    this.persist(index, now)
    this.logEvidence(index, 'down', 'it has not responded since this node started', now)
    this.emitStateEvent(index, 'down', [])
  }

  /** Adds a member persisted by a previous run, without rumors or events. */
  restore(member: KnownMember, since: Millis): void {
    const index = this.members.add(member, since)
    if (index !== NO_MEMBER) this.members.backdate(index, since)
  }

  markAlive(index: MemberIndex, incarnation: Incarnation, now: Millis, detail: string): void {
    const before = this.members.state(index)
    this.setState(index, 'alive', incarnation, now)
    const member = this.members.identity(index)
    if (before === 'alive') return
    this.logEvidence(index, before === 'suspect' ? 'refuted' : 'up', detail, now)
    if (before === 'suspect')
      this.deps.outbox.event({ kind: 'member.refuted', member, incarnation })
    else {
      this.deps.outbox.event({ kind: 'member.up', member, incarnation })
      this.returnedAt.set(index, now)
      this.deps.rtt.handleRecovery(index, now)
      this.onJoined(index, now)
    }
  }

  markSuspect(index: MemberIndex, incarnation: Incarnation, by: Accusation, now: Millis): void {
    assert(index !== SELF && this.members.isPresent(index), 'a suspect is a present peer')
    this.setState(index, 'suspect', incarnation, now)
    const accuser = this.resolveAccuser(by)
    const member = this.members.identity(index)
    this.deps.outbox.event({ kind: 'member.suspect', member, by: accuser })
    this.addAccuser(index, by, 'suspect', 0, now)
  }

  /** Logs an accusation against a suspected member and gossips it. */
  addAccuser(index: MemberIndex, by: Accusation, kind: string, phi: number, now: Millis): void {
    this.logAccuser(index, by, kind, phi, now)
    this.deps.rumors.spread(index, RUMOR_CONTENT.state)
  }

  /**
   * Adds an accusation to the evidence log without gossiping it.
   * @param phi the member's phi on this node, now that the accusation counts
   */
  logAccuser(index: MemberIndex, by: Accusation, kind: string, phi: number, now: Millis): void {
    const { name } = this.resolveAccuser(by)
    const detail = hasCrashProof(by)
      ? `it closed its connection to ${name} and refused two new ones`
      : `it did not respond to ${name}`
    const { hostId } = this.members.identity(index)
    const entry = { kind, by: name, phi: hasCrashProof(by) ? PHI_CRASH_PROOF : phi, detail }
    this.deps.evidence.append(hostId, entry, now)
  }

  markDown(
    index: MemberIndex,
    incarnation: Incarnation,
    accusers: readonly Accusation[],
    now: Millis,
    detail: string,
  ): void {
    assert(index !== SELF && this.members.isPresent(index), 'only a present peer is marked down')
    this.setState(index, 'down', incarnation, now)
    this.deps.rumors.spreadDownReport(index, accusers)
    this.onNoLongerPresent(index, now)
    this.logEvidence(index, 'down', detail, now)
    this.emitStateEvent(index, 'down', accusers)
  }

  /** Describes why a member was marked down, naming an accuser with crash proof if there is one. */
  describeDownReason(accusers: readonly Accusation[]): string {
    const by = accusers.find(hasCrashProof)
    if (by === undefined) return 'reported down by other nodes, and a direct ping failed'
    return `its process exited: it refused connections from ${this.resolveAccuser(by).name}`
  }

  /** Raises the member's incarnation without changing its state. */
  updateIncarnation(index: MemberIndex, incarnation: Incarnation, now: Millis): void {
    assert(incarnation >= this.members.incarnation(index), 'an incarnation never falls')
    this.setState(index, this.members.state(index), incarnation, now)
  }

  /**
   * Turns a member that left or was banned into a tombstone.
   * @param since when it left or was banned
   */
  markGone(
    index: MemberIndex,
    state: 'left' | 'removed' | 'replaced',
    since: Millis,
    now: Millis,
  ): void {
    assert(index !== SELF, 'only the local member ends its own generation')
    const wasPresent = this.members.isPresent(index)
    this.setState(index, state, this.members.incarnation(index), now)
    this.members.backdate(index, since)
    if (wasPresent) this.onNoLongerPresent(index, now)
    else this.persist(index, now)
    this.deps.counters.add('tombstones.made')
    this.logEvidence(
      index,
      state,
      state === 'left' ? 'it left, or an operator forgot it' : `was ${state}`,
      now,
    )
    this.emitStateEvent(index, state, [])
  }

  /** Turns a down member into a tombstone that it can still end, and spreads no rumor of that. */
  markForgotten(index: MemberIndex, since: Millis, now: Millis): void {
    assert(this.members.state(index) === 'down', 'only a down member is forgotten')
    this.members.set(index, 'left', FORGOTTEN_INCARNATION, now)
    this.members.backdate(index, since)
    this.deps.rumors.forget(index)
    this.persist(index, now)
    this.deps.counters.add('tombstones.made')
    this.logEvidence(index, 'left', 'it was down for so long that it is forgotten', now)
    this.emitStateEvent(index, 'left', [])
  }

  /** Corrects a tombstone to a later departure time, which includes it in anti-entropy again. */
  redateTombstone(index: MemberIndex, since: Millis, now: Millis): void {
    assert(this.members.state(index) === 'left', 'only the tombstone of a leave has an age')
    this.members.set(index, 'left', this.members.incarnation(index), now)
    this.members.backdate(index, since)
    this.persist(index, now)
    this.silentChanges++
  }

  /**
   * Removes a tombstone or a past instance that need not be remembered any longer. A failed one is
   * reported as left, which tells listeners to forget it too.
   */
  dropTombstone(index: MemberIndex, now: Millis): void {
    assert(!this.members.isPresent(index), 'a present member is never dropped')
    const { hostId } = this.members.identity(index)
    if (this.members.state(index) === 'down') this.emitStateEvent(index, 'left', [])
    this.deps.store.remove(hostId, now)
    this.deps.missing.forget(hostId)
    this.deps.rumors.forget(index)
    this.deps.monitoredPeers.forget(index)
    this.members.drop(index)
    this.silentChanges++
    this.deps.counters.add('tombstones.dropped')
  }

  logEvidence(index: MemberIndex, kind: string, detail: string, now: Millis): void {
    const { hostId } = this.members.identity(index)
    const by = this.members.identity(SELF).name
    this.deps.evidence.append(hostId, { kind, by, phi: null, detail }, now)
  }

  /**
   * Logs that a member has announced its stop, once. That tells a planned restart from a crash, also
   * if the member is back before it is marked down.
   */
  logAnnouncedShutdown(index: MemberIndex, now: Millis): void {
    const { hostId } = this.members.identity(index)
    if (this.deps.evidence.getEntries(hostId).at(-1)?.kind !== 'shutdown')
      this.logEvidence(index, 'shutdown', 'it announced that it is stopping', now)
  }

  rejectCommand(command: string, reason: string): void {
    this.deps.outbox.event({ kind: 'command.refused', command, reason })
  }

  resolveAccuser(accusation: Accusation): Accuser {
    const index = this.members.indexOfInstance(accusation.by)
    const identity = index === NO_MEMBER ? undefined : this.members.identity(index)
    const name = identity?.name ?? `unknown ${accusation.by.toString(16)}`
    return { name, hostId: identity?.hostId ?? null, phi: toReleasedPhi(accusation) }
  }

  private setState(
    index: MemberIndex,
    state: MemberState,
    incarnation: Incarnation,
    now: Millis,
  ): void {
    if (this.members.isPresent(index) !== isPresent(state) || isGone(state)) this.changedAt = now
    this.members.set(index, state, incarnation, now)
    this.deps.rumors.spread(index, RUMOR_CONTENT.state)
  }

  /** Adds the member's table entry, or replaces that of its previous instance. */
  private storeInstance(member: KnownMember, now: Millis): MemberIndex {
    this.changedAt = now
    let index = this.members.indexOfIdentity(member.identity)
    if (index === NO_MEMBER) index = this.add(member, now)
    else this.members.replaceGeneration(index, member, now)
    if (index === NO_MEMBER) this.deps.counters.add('members.refused')
    return index
  }

  private add(member: KnownMember, now: Millis): MemberIndex {
    const { maxMembers, wasRejected } = this
    this.wasRejected = !this.hasCapacity(member)
    if (!this.wasRejected) return this.members.add(member, now)
    if (!wasRejected)
      this.deps.outbox.event({
        kind: 'members.full',
        member: member.identity,
        membersMax: maxMembers,
      })
    return NO_MEMBER
  }

  /**
   * A missing member that other nodes have admitted may exceed the limit, because no tombstone can
   * be dropped to free a slot while it is missing.
   */
  private hasCapacity({ identity, state }: KnownMember): boolean {
    const { members, maxMembers } = this
    if (isBanned(state)) return this.banCount < MAX_BANS
    const isPastInstance = !isExpectedBack(identity) && !isPresent(state)
    if (isPastInstance && members.pastInstanceCount < MAX_UNCOUNTED_PAST_INSTANCES) return true
    // Application hosts must not lock out the replacement of a fixed member.
    const used = this.usedSlots - (isReliedOn(identity) ? members.presentUnfixed : 0)
    return used < (this.deps.missing.has(identity.hostId) ? 2 * maxMembers : maxMembers)
  }

  /** Whether the member limit has been reached. */
  get isFull(): boolean {
    return this.usedSlots >= this.maxMembers
  }

  /** Bans and past instances do not count, because they would eventually fill any table. */
  private get usedSlots(): number {
    const { size, pastInstanceCount } = this.members
    return size - this.banCount - Math.min(pastInstanceCount, MAX_UNCOUNTED_PAST_INSTANCES)
  }

  private get banCount(): number {
    return this.members.count('removed') + this.members.count('replaced')
  }

  private onJoined(index: MemberIndex, now: Millis): void {
    this.deps.awaited.handleArrival(this.members.identity(index), now)
    this.deps.probeOrder.add(index)
    this.deps.monitoredPeers.handleMemberChange(index, now)
    this.deps.viewDebouncer.onJoined(this.members.identity(index), now)
    this.persist(index, now)
  }

  /** Called when a member restarted without being marked down in between. */
  private onNewGeneration(index: MemberIndex, now: Millis): void {
    this.deps.monitoredPeers.handleMemberChange(index, now)
    this.deps.viewDebouncer.onNewGeneration(this.members.identity(index), now)
    this.persist(index, now)
  }

  /** Called when a member went down, left or was banned. */
  private onNoLongerPresent(index: MemberIndex, now: Millis): void {
    this.deps.awaited.handleLoss(this.members.identity(index).hostId, now)
    this.deps.monitoredPeers.handleMemberChange(index, now)
    this.deps.clocks.handleMemberGone(this.members.identity(index).hostId)
    this.deps.viewDebouncer.onGone(this.members.identity(index), this.members.state(index), now)
    this.persist(index, now)
  }

  private persist(index: MemberIndex, now: Millis): void {
    // After a restart this node would wait for application hosts that have long vanished.
    if (index === SELF || !this.members.isFixed(index)) return
    const member = this.members.member(index)
    // A member on disk as down counts as reported, also in the next run.
    if (member.state === 'down' && this.deps.awaited.has(member.identity.hostId)) return
    this.deps.store.save(member, this.deps.wallTime.at(this.members.since(index)), now)
    this.changedAt = now
  }

  private emitStateEvent(
    index: MemberIndex,
    state: MemberState,
    accusers: readonly Accusation[],
  ): void {
    const member = this.members.identity(index)
    switch (state) {
      case 'down': {
        const by = accusers.map((accusation) => this.resolveAccuser(accusation))
        return this.deps.outbox.event({ kind: 'member.down', member, by })
      }
      case 'left':
        return this.deps.outbox.event({ kind: 'member.left', member })
      case 'removed':
      case 'replaced':
        return this.deps.outbox.event({ kind: 'member.removed', member, as: state })
      case 'alive':
      case 'suspect':
        return
    }
  }
}
