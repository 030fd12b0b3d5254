/**
 * Applies state transitions of other members. Each transition also queues the rumor, emits the
 * event, logs evidence, persists the member and updates the probe order. Other files decide on
 * transitions but never apply them. The failure detector does raise the incarnation of an alive
 * member directly, which changes no state.
 */
import type { Millis } from '../../base/machine.js'
import type { Accusation } from '../wire/claim.js'
import type { Counters } from '../counters.js'
import type { Edges } from '../probes/edges.js'
import type { Accuser } from '../event.js'
import type { Clocks } from '../table/clocks.js'
import type { EvidenceLog } from '../table/evidence.js'
import type { WallTime } from '../table/wall-time.js'
import type { Identity, Incarnation } from '../identity.js'
import type { MemberStore } from '../table/member-store.js'
import { NO_ROW, SELF, type KnownMember, type Members, type RowNumber } from '../table/members.js'
import type { Missing } from '../table/missing.js'
import type { Outbox } from '../outbox.js'
import { isBanned, isGone, type MemberState } from '../precedence.js'
import { PHI_PROVED } from '../probes/phi.js'
import type { Rotation } from '../probes/rotation.js'
import type { RoundTrips } from '../probes/round-trip.js'
import { NEWS, type Rumors } from '../dissemination/rumors.js'
import type { Watch } from '../probes/watch.js'

export interface RosterParts {
  readonly members: Members
  readonly rumors: Rumors
  readonly outbox: Outbox
  readonly store: MemberStore
  readonly missing: Pick<Missing, 'has'>
  readonly evidence: EvidenceLog
  readonly rotation: Rotation
  readonly edges: Edges
  readonly trips: RoundTrips
  readonly watch: Watch
  readonly counters: Counters
  readonly wall: WallTime
  readonly clocks: Pick<Clocks, 'gone'>
}

/**
 * Limit on bans accepted for unknown hosts. It is far above `membersMax` because peers keep every
 * ban: a node that lacks one never has a matching table, which blocks tombstone collection.
 */
const BANS_MAX = 1_000_000

export class Roster {
  private readonly parts: RosterParts
  private readonly members: Members
  private readonly membersMax: number
  /** Whether the most recent new member was rejected for lack of capacity. */
  private isFull = false
  /** When the table last changed. Anti-entropy waits for it to be stable. */
  changedAt: Millis = 0
  /** Counts the changes that emit no event, because the member was absent before and after. */
  silentChanges = 0

  constructor(parts: RosterParts, membersMax: number) {
    this.parts = parts
    this.members = parts.members
    this.membersMax = membersMax
  }

  /**
   * Adds a new member, or a new generation of a known one, after direct contact.
   * @returns its index, or `NO_ROW` if rejected
   */
  admit(identity: Identity, incarnation: Incarnation, now: Millis): RowNumber {
    const held = this.members.rowOf(identity)
    const present = held !== NO_ROW && this.members.isPresent(held)
    const row = this.place({ identity, state: 'alive', incarnation }, now)
    if (row === NO_ROW) return row
    this.note(row, 'up', `direct contact, generation ${identity.generation}`, now)
    this.parts.outbox.event({ kind: 'member.up', member: identity, incarnation })
    if (present) this.renewed(row, now)
    else this.joined(row, now)
    this.parts.rumors.spread(row, NEWS.introduction)
    return row
  }

  /**
   * Stores a member that gossip reports as down, left or banned.
   * @param isNews whether a new tombstone emits an event
   * @returns its index, or `NO_ROW` if rejected
   */
  record(member: KnownMember, since: Millis, now: Millis, isNews = true): RowNumber {
    const before = this.members.rowOf(member.identity)
    const present = before !== NO_ROW && this.members.isPresent(before)
    const known = before !== NO_ROW && this.members.state(before) === member.state
    const row = this.place(member, now)
    if (row === NO_ROW) return row
    this.members.backdate(row, since)
    this.note(row, member.state, `reported as ${member.state} by gossip`, now)
    if (present) this.noLongerPresent(row, now)
    else this.remember(row, now)
    if (present || (isGone(member.state) && !known && isNews)) this.say(row, member.state, [])
    else this.silentChanges++
    this.parts.rumors.spread(row, NEWS.introduction)
    return row
  }

  /** Adds a member persisted by a previous run, without rumors or events. */
  restore(member: KnownMember, since: Millis): void {
    const row = this.members.add(member, since)
    if (row !== NO_ROW) this.members.backdate(row, since)
  }

  revive(row: RowNumber, incarnation: Incarnation, now: Millis, detail: string): void {
    const before = this.members.state(row)
    this.set(row, 'alive', incarnation, now)
    const member = this.members.identity(row)
    if (before === 'alive') return
    this.note(row, before === 'down' ? 'up' : 'refuted', detail, now)
    if (before === 'suspect')
      this.parts.outbox.event({ kind: 'member.refuted', member, incarnation })
    else {
      this.parts.outbox.event({ kind: 'member.up', member, incarnation })
      this.parts.trips.returned(row, now)
      this.joined(row, now)
    }
  }

  suspect(row: RowNumber, incarnation: Incarnation, by: Accusation, now: Millis): void {
    this.set(row, 'suspect', incarnation, now)
    const accuser = this.accuser(by)
    const member = this.members.identity(row)
    this.parts.outbox.event({ kind: 'member.suspect', member, by: accuser })
    this.accused(row, by, 'suspect', now)
  }

  /** Logs an accusation against a suspected member and gossips it. */
  accused(row: RowNumber, by: Accusation, kind: string, now: Millis): void {
    this.noteAccuser(row, by, kind, now)
    this.parts.rumors.spread(row, NEWS.state)
  }

  /** Adds an accusation to the evidence log without gossiping it. */
  noteAccuser(row: RowNumber, by: Accusation, kind: string, now: Millis): void {
    const { name, phi } = this.accuser(by)
    const detail =
      phi === PHI_PROVED
        ? `it closed its connection to ${name} and refused two new ones`
        : `it did not respond to ${name}`
    const { hostId } = this.members.identity(row)
    this.parts.evidence.note(hostId, { kind, by: name, phi, detail }, now)
  }

  down(
    row: RowNumber,
    incarnation: Incarnation,
    accusers: readonly Accusation[],
    now: Millis,
    detail: string,
  ): void {
    this.set(row, 'down', incarnation, now)
    this.parts.rumors.hurry(row)
    this.noLongerPresent(row, now)
    this.note(row, 'down', detail, now)
    this.say(row, 'down', accusers)
  }

  /** Describes why a member was marked down, naming an accuser with crash proof if there is one. */
  reason(accusers: readonly Accusation[]): string {
    const by = accusers.find(({ phi }) => phi === PHI_PROVED)
    if (by === undefined) return 'reported down by other nodes, and a direct ping failed'
    return `its process exited: it refused connections from ${this.accuser(by).name}`
  }

  /** Raises the member's incarnation without changing its state. */
  restate(row: RowNumber, incarnation: Incarnation, now: Millis): void {
    this.set(row, this.members.state(row), incarnation, now)
  }

  /**
   * Turns a member that left or was banned into a tombstone.
   * @param since when it left or was banned
   */
  bury(row: RowNumber, state: 'left' | 'removed' | 'replaced', since: Millis, now: Millis): void {
    const present = this.members.isPresent(row)
    this.set(row, state, this.members.incarnation(row), now)
    this.members.backdate(row, since)
    if (present) this.noLongerPresent(row, now)
    else this.remember(row, now)
    this.parts.counters.add('tombstones.made')
    this.note(
      row,
      state,
      state === 'left' ? 'it left, or an operator forgot it' : `was ${state}`,
      now,
    )
    this.say(row, state, [])
  }

  /** Corrects a tombstone to a later departure time, which includes it in anti-entropy again. */
  redate(row: RowNumber, since: Millis, now: Millis): void {
    this.members.set(row, 'left', this.members.incarnation(row), now)
    this.members.backdate(row, since)
    this.remember(row, now)
    this.silentChanges++
  }

  /**
   * Removes a tombstone that has reached the minimum age and that all members have acknowledged.
   */
  forget(row: RowNumber, now: Millis): void {
    this.parts.store.forget(this.members.identity(row).hostId, now)
    this.parts.rumors.forget(row)
    this.parts.edges.forget(row)
    this.members.drop(row)
    this.silentChanges++
    this.parts.counters.add('tombstones.dropped')
  }

  note(row: RowNumber, kind: string, detail: string, now: Millis): void {
    const { hostId } = this.members.identity(row)
    const by = this.members.identity(SELF).name
    this.parts.evidence.note(hostId, { kind, by, phi: null, detail }, now)
  }

  refused(command: string, reason: string): void {
    this.parts.outbox.event({ kind: 'command.refused', command, reason })
  }

  accuser(accusation: Accusation): Accuser {
    const row = this.members.rowOfTag(accusation.by)
    const identity = row === NO_ROW ? undefined : this.members.identity(row)
    const name = identity?.name ?? `unknown ${accusation.by.toString(16)}`
    return { name, hostId: identity?.hostId ?? null, phi: accusation.phi }
  }

  private set(row: RowNumber, state: MemberState, incarnation: Incarnation, now: Millis): void {
    this.members.set(row, state, incarnation, now)
    this.changedAt = now
    this.parts.rumors.spread(row, NEWS.state)
  }

  /**
   * Adds or replaces the member's table entry, and discards the round-trip times of any previous
   * instance at that index.
   */
  private place(member: KnownMember, now: Millis): RowNumber {
    this.changedAt = now
    const row = this.rowFor(member, now)
    if (row === NO_ROW) this.parts.counters.add('members.refused')
    else this.parts.trips.forget(row)
    return row
  }

  private rowFor(member: KnownMember, now: Millis): RowNumber {
    const held = this.members.rowOf(member.identity)
    if (held === NO_ROW) return this.add(member, now)
    this.members.renew(held, member, now)
    return held
  }

  private add(member: KnownMember, now: Millis): RowNumber {
    const { membersMax, isFull: wasFull } = this
    this.isFull = !this.hasRoom(member)
    if (!this.isFull) return this.members.add(member, now)
    if (!wasFull)
      this.parts.outbox.event({ kind: 'members.full', member: member.identity, membersMax })
    return NO_ROW
  }

  /**
   * Bans are permanent, so they do not count against the member limit; otherwise they would
   * eventually fill the table. A missing member that other nodes have admitted may exceed the
   * limit, because no tombstone can be dropped to free a slot while it is missing.
   */
  private hasRoom({ identity, state }: KnownMember): boolean {
    const { members, membersMax } = this
    const places = this.parts.missing.has(identity.hostId) ? 2 * membersMax : membersMax
    const bans = members.count('removed') + members.count('replaced')
    return isBanned(state) ? bans < BANS_MAX : members.size - bans < places
  }

  private joined(row: RowNumber, now: Millis): void {
    this.parts.rotation.add(row)
    this.parts.edges.changed(row, now)
    this.parts.watch.joined(this.members.identity(row), now)
    this.remember(row, now)
  }

  /** Called when a member restarted without being marked down in between. */
  private renewed(row: RowNumber, now: Millis): void {
    this.parts.edges.changed(row, now)
    this.parts.watch.renewed(this.members.identity(row), now)
    this.remember(row, now)
  }

  /** Called when a member went down, left or was banned. */
  private noLongerPresent(row: RowNumber, now: Millis): void {
    this.parts.edges.changed(row, now)
    this.parts.clocks.gone(this.members.identity(row).hostId)
    this.parts.watch.gone(this.members.identity(row), this.members.state(row), now)
    this.remember(row, now)
  }

  private remember(row: RowNumber, now: Millis): void {
    if (row === SELF) return
    const since = this.parts.wall.at(this.members.since(row))
    this.parts.store.remember(this.members.member(row), since, now)
    this.changedAt = now
  }

  private say(row: RowNumber, state: MemberState, accusers: readonly Accusation[]): void {
    const member = this.members.identity(row)
    switch (state) {
      case 'down': {
        const by = accusers.map((accusation) => this.accuser(accusation))
        return this.parts.outbox.event({ kind: 'member.down', member, by })
      }
      case 'left':
        return this.parts.outbox.event({ kind: 'member.left', member })
      case 'removed':
      case 'replaced':
        return this.parts.outbox.event({ kind: 'member.removed', member, as: state })
      case 'alive':
      case 'suspect':
        return
    }
  }
}
