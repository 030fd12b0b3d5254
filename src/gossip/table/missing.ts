/**
 * Members that are believed to be present but that this node has not contacted since it started.
 * Those known from a previous run are pinged repeatedly, so a cluster that restarts during a
 * network outage can reform without seeds. No tombstone is dropped while any member is missing,
 * because that member may still consider the departed node alive.
 */
import type { HostId, Identity, Incarnation } from '../identity.js'
import { NO_ROW, type Members } from './members.js'
import type { Stranger } from './strangers.js'

/** At this size, members known only from rumors are ignored until they are gossiped again. */
const TOLD_MAX = 4096

interface Entry extends Stranger {
  /** True if the member is known from a previous run. */
  readonly isPinged: boolean
}

export class Missing {
  private readonly members: Members
  /**
   * By host ID; bounded by the persisted members plus `TOLD_MAX`. Members that have since entered
   * the table are removed lazily.
   */
  private readonly entries = new Map<HostId, Entry>()

  constructor(members: Members) {
    this.members = members
  }

  /** Adds a member that a previous run persisted as alive. */
  expect({ identity, incarnation }: Omit<Stranger, 'tries'>): void {
    this.entries.set(identity.hostId, { identity, incarnation, tries: 0, isPinged: true })
  }

  /** Adds a member that gossip reports as present. */
  told(identity: Identity, incarnation: Incarnation): void {
    const { hostId, generation } = identity
    const held = this.entries.get(hostId)
    if (held === undefined && this.entries.size >= TOLD_MAX) return
    if (held !== undefined && held.identity.generation >= generation) return
    const isPinged = held?.isPinged ?? false
    this.entries.set(hostId, { identity, incarnation, tries: 0, isPinged })
  }

  /** Returns undefined if the member is not missing. */
  find(hostId: HostId): Stranger | undefined {
    return this.isMet(hostId) ? undefined : this.entries.get(hostId)
  }

  has(hostId: HostId): boolean {
    return this.find(hostId) !== undefined
  }

  /**
   * Whether any member is missing. Runs for every message, so it stops at the first match, pruning
   * obsolete entries on the way.
   */
  get any(): boolean {
    if (this.entries.size === 0) return false
    for (const hostId of this.entries.keys()) if (!this.forgetMet(hostId)) return true
    return false
  }

  list(): Stranger[] {
    for (const hostId of this.entries.keys()) this.forgetMet(hostId)
    return [...this.entries.values()].filter(({ isPinged }) => isPinged)
  }

  /** @returns whether the entry was removed */
  private forgetMet(hostId: HostId): boolean {
    return this.isMet(hostId) && this.entries.delete(hostId)
  }

  /** Whether the member table contains the host, in any state. */
  private isMet(hostId: HostId): boolean {
    return this.members.rowOfHost(hostId) !== NO_ROW
  }
}
