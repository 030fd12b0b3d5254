/**
 * How many replicas must answer an operation, and which ones count: Cassandra's consistency levels, and
 * the count of the answers. The levels go by the replicas that a row really has, which are fewer than its
 * replication factor in a small cluster. Two majorities of one set always share a replica, which is why a
 * QUORUM read sees every QUORUM write; barriers of movements wait for majorities for the same reason.
 */
import type { HostId } from '../../gossip/identity.js'
import type { Member } from '../../ring/member.js'
import { placeOf } from '../../ring/placement.js'
import type { Copies } from '../../cluster/plan/places.js'
import { majority } from '../../cluster/record/record.js'
import type { Level } from '../../base/level.js'

/** `count` answers from among the replicas `from`; a need for more than there are cannot be met. */
export interface Need {
  readonly count: number
  readonly from: readonly HostId[]
}

/** How many answers a level needs, and from which replicas. @param dc that of the coordinator */
export function needsOf(level: Level, copies: Copies, dc: string): Need[] {
  const all = idsOf(copies.members)
  switch (level) {
    case 'ONE':
      return [{ count: 1, from: all }]
    case 'TWO':
      return [{ count: 2, from: all }]
    case 'ALL':
      return [{ count: Math.max(1, all.length), from: all }]
    case 'QUORUM':
      return [majorityOf(all)]
    case 'LOCAL_QUORUM':
      // SimpleStrategy knows no datacenters: everything is local, as in Cassandra.
      return [majorityOf(copies.replication.kind === 'simple' ? all : within(copies, dc))]
    case 'EACH_QUORUM':
      return placesOf(copies).map((place) => majorityOf(within(copies, place)))
  }
}

/** Adds the need for a majority of all replicas, unless `needs` already count among all of them. */
export function addGlobalQuorum(needs: Need[], { members }: Copies): Need[] {
  const isGlobal = needs.some(({ from }) => from.length === members.length)
  return isGlobal ? needs : [...needs, majorityOf(idsOf(members))]
}

/** Whether a write that all replicas of a row have taken reaches the level: not where it has too few, or none. */
export function isMetByAll(level: Level, copies: Copies, dc: string): boolean {
  return needsOf(level, copies, dc).every(({ count, from }) => count > 0 && from.length >= count)
}

/**
 * While a range moves: how many replicas of the set that is not read from now must hold the version
 * that a read returns, since a later read may go to that set alone. At ONE the next reader is
 * promised nothing. At ALL a majority is enough here, for a node that has only begun to copy must
 * not hold up reads. Needs are cut to the size of their set: where the set is too small for the
 * level, no later read of that level can succeed there either.
 */
export function lastingNeedsOf(level: Level, copies: Copies, dc: string): Need[] {
  if (level === 'ONE') return []
  return needsOf(level === 'ALL' ? 'QUORUM' : level, copies, dc)
    .map(({ count, from }) => ({ count: Math.min(count, from.length), from }))
    .filter(({ count }) => count > 0)
}

/**
 * How many other replicas must return a row so that a replica whose disk has lost it regains every
 * write that a majority acknowledged. The lost copy may have been part of that majority, so of n
 * replicas n - majority + 1 others are needed. This counts among all replicas, for QUORUM, and
 * among those in the datacenter of the replica, for LOCAL_QUORUM.
 *
 * @param self the replica that has lost the row
 * @param dc that of the replica; undefined: writes at LOCAL_QUORUM do not count
 */
export function needsToMend(copies: Copies, self: HostId, dc: string | undefined): Need[] {
  const sets = copies.replication.kind === 'simple' || dc === undefined ? [] : [within(copies, dc)]
  return [idsOf(copies.members), ...sets]
    .filter((set) => set.length > 0)
    .map((set) => ({
      count: set.length - majority(set.length) + 1,
      from: set.filter((hostId) => hostId !== self),
    }))
}

function majorityOf(from: readonly HostId[]): Need {
  return { count: majority(from.length), from }
}

function placesOf({ members, replication }: Copies): string[] {
  const places = new Set(members.map((member) => placeOf(member, replication).dc))
  // Without replicas there must be a need that cannot be met: no need at all would count as met.
  return places.size === 0 ? [''] : [...places].sort()
}

function within({ members, replication }: Copies, dc: string): HostId[] {
  return idsOf(members.filter((member) => placeOf(member, replication).dc === dc))
}

function idsOf(members: readonly Member[]): HostId[] {
  return members.map(({ id }) => id)
}

/** A need that was not met when the operation failed. */
export interface Shortfall {
  readonly needed: number
  readonly got: number
  /** Replicas of the set that did not accept. */
  readonly missing: readonly HostId[]
  /** Those among `missing` that refused or are down; the others have not answered. */
  readonly refused: readonly HostId[]
}

/** Counts the answers of replicas against the needs of a level. */
export class Tally {
  /** Bounded by the replicas of one key, old and new, as the next two. */
  private readonly needs: readonly Need[]
  /** Replicas that accepted; bounded likewise. */
  private readonly yes = new Set<HostId>()
  /** Replicas that refused or are down; bounded likewise. */
  private readonly no = new Set<HostId>()

  constructor(needs: readonly Need[]) {
    this.needs = needs
  }

  accept(hostId: HostId): void {
    this.yes.add(hostId)
    this.no.delete(hostId)
  }

  /** The replica refuses, or cannot answer; an earlier or later acceptance outweighs that. */
  refuse(hostId: HostId): void {
    if (!this.yes.has(hostId)) this.no.add(hostId)
  }

  /** Nobody waits for those any more that have not answered. */
  refuseRest(): void {
    for (const { from } of this.needs) for (const hostId of from) this.refuse(hostId)
  }

  /** Replicas that refused or are down, in order of host id. */
  get refused(): readonly HostId[] {
    return [...this.no].sort()
  }

  /** Whether every need is met, each by itself: while a range moves, in the old and the new set. */
  get met(): boolean {
    return this.needs.every((need) => this.meets(need))
  }

  meets({ count, from }: Need): boolean {
    return this.among(from, this.yes) >= count
  }

  /** Whether some need cannot be met any more. */
  get hopeless(): boolean {
    return this.needs.some(({ count, from }) => from.length - this.among(from, this.no) < count)
  }

  get short(): Shortfall[] {
    return this.needs
      .map(({ count, from }) => ({
        needed: count,
        got: this.among(from, this.yes),
        missing: from.filter((hostId) => !this.yes.has(hostId)),
        refused: from.filter((hostId) => this.no.has(hostId)),
      }))
      .filter(({ needed, got }) => got < needed)
  }

  private among(from: readonly HostId[], some: ReadonlySet<HostId>): number {
    return from.reduce((sum, hostId) => sum + (some.has(hostId) ? 1 : 0), 0)
  }
}
