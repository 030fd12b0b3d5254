/**
 * Members that are believed to be present but that this node has not contacted since it started.
 * Those known from a previous run are pinged repeatedly, so a cluster that restarts during a
 * network outage can reform without seeds. No tombstone is dropped while any member is missing,
 * because that member may still consider the departed node alive.
 */
import { BoundedMap } from '../../base/collections/bounded-map.ts'
import type { HostId, Identity, Incarnation } from '../identity.ts'
import { isExpectedBack } from '../role.ts'
import { NO_MEMBER, type MemberTable } from './members.ts'
import type { UnverifiedMember } from './unverified-members.ts'

/** At this size, members known only from rumors are ignored until they are gossiped again. */
const MAX_RUMORED_MEMBERS = 4096

interface MissingMember extends UnverifiedMember {
  /** True if the member is known from a previous run. */
  readonly shouldPing: boolean
}

export class MissingMembers {
  private readonly members: MemberTable
  /**
   * By host ID; bounded by the persisted members plus `MAX_RUMORED_MEMBERS`. Members that have
   * since entered the table are removed lazily.
   */
  private readonly entries = new Map<HostId, MissingMember>()
  /**
   * The gossip-only members known from rumors. They block no tombstone, because one that fails is
   * forgotten everywhere and would stay missing forever.
   */
  private readonly rumoredGossipOnly = new BoundedMap<HostId, true>(MAX_RUMORED_MEMBERS)

  constructor(members: MemberTable) {
    this.members = members
  }

  /** Adds a member that a previous run persisted as alive. */
  addFromDisk({ identity, incarnation }: Omit<UnverifiedMember, 'tries'>): void {
    this.entries.set(identity.hostId, { identity, incarnation, tries: 0, shouldPing: true })
  }

  /** Adds a member that gossip reports as present. */
  addFromRumor(identity: Identity, incarnation: Incarnation): void {
    const { hostId, generation } = identity
    if (!isExpectedBack(identity)) return this.rumoredGossipOnly.set(hostId, true)
    const current = this.entries.get(hostId)
    if (current === undefined && this.entries.size >= MAX_RUMORED_MEMBERS) return
    if (current !== undefined && current.identity.generation >= generation) return
    const shouldPing = current?.shouldPing ?? false
    this.entries.set(hostId, { identity, incarnation, tries: 0, shouldPing })
  }

  /** Returns undefined if the member is not missing. */
  find(hostId: HostId): UnverifiedMember | undefined {
    return this.isInTable(hostId) ? undefined : this.entries.get(hostId)
  }

  has(hostId: HostId): boolean {
    return (
      (this.entries.has(hostId) || this.rumoredGossipOnly.has(hostId)) && !this.isInTable(hostId)
    )
  }

  /** Called when a member's entry is dropped from the table. */
  forget(hostId: HostId): void {
    this.entries.delete(hostId)
    this.rumoredGossipOnly.delete(hostId)
  }

  /**
   * Removes entries of members that have entered the table. Runs for every message, so it stops at
   * the first member that is still missing.
   * @returns whether any member is missing
   */
  pruneAndCheckAny(): boolean {
    if (this.entries.size === 0) return false
    for (const hostId of this.entries.keys()) if (!this.removeIfInTable(hostId)) return true
    return false
  }

  /** Removes entries of members that have entered the table, and returns those to ping. */
  pruneAndListToPing(): UnverifiedMember[] {
    for (const hostId of this.entries.keys()) this.removeIfInTable(hostId)
    return [...this.entries.values()].filter(({ shouldPing }) => shouldPing)
  }

  /** @returns whether the entry was removed */
  private removeIfInTable(hostId: HostId): boolean {
    return this.isInTable(hostId) && this.entries.delete(hostId)
  }

  /** Whether the member table contains the host, in any state. */
  private isInTable(hostId: HostId): boolean {
    return this.members.indexOfHost(hostId) !== NO_MEMBER
  }
}
