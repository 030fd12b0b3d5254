/**
 * Members that take part as far as this node has heard, and that it has not met since it started. Those that an earlier
 * run of this node knew as alive are pinged again and again, so a cluster that restarts while its network is down finds
 * itself again without a seed. While anybody is missing no tombstone is dropped, because a missing member may still
 * take the dead one for alive.
 */
import type { HostId, Identity, Incarnation } from '../identity.js'
import { NO_ROW, type Members } from './members.js'
import type { Stranger } from './strangers.js'

/** Most members remembered from rumors alone; further ones are ignored until they are told of again. */
const TOLD_MAX = 4096

interface Entry extends Stranger {
  /** Whether an earlier run knew the member, so that this one pings it. */
  readonly isPinged: boolean
}

export class Missing {
  private readonly members: Members
  /**
   * By host id; bounded by the members that were stored, and TOLD_MAX. Members that the table holds by now stay here until
   * `forgetMet` comes to them.
   */
  private readonly entries = new Map<HostId, Entry>()

  constructor(members: Members) {
    this.members = members
  }

  /** An earlier run knew this member as alive. */
  expect({ identity, incarnation }: Omit<Stranger, 'tries'>): void {
    this.entries.set(identity.hostId, { identity, incarnation, tries: 0, isPinged: true })
  }

  /** A rumor says that this member takes part. */
  told(identity: Identity, incarnation: Incarnation): void {
    const { hostId, generation } = identity
    const held = this.entries.get(hostId)
    if (held === undefined && this.entries.size >= TOLD_MAX) return
    if (held !== undefined && held.identity.generation >= generation) return
    const isPinged = held?.isPinged ?? false
    this.entries.set(hostId, { identity, incarnation, tries: 0, isPinged })
  }

  /** What is known of a missing member; undefined if the member is not missing. */
  find(hostId: HostId): Stranger | undefined {
    return this.isMet(hostId) ? undefined : this.entries.get(hostId)
  }

  has(hostId: HostId): boolean {
    return this.find(hostId) !== undefined
  }

  /** Whether a member is missing. This is asked with each message, so it ends at the first one. */
  get any(): boolean {
    if (this.entries.size === 0) return false
    for (const hostId of this.entries.keys()) if (!this.forgetMet(hostId)) return true
    return false
  }

  /** The missing members to ping. */
  list(): Stranger[] {
    for (const hostId of this.entries.keys()) this.forgetMet(hostId)
    return [...this.entries.values()].filter(({ isPinged }) => isPinged)
  }

  /** Forgets a member that this node has met. @returns whether it has */
  private forgetMet(hostId: HostId): boolean {
    return this.isMet(hostId) && this.entries.delete(hostId)
  }

  /** Whether the table holds a member, alive or not. */
  private isMet(hostId: HostId): boolean {
    return this.members.rowOfHost(hostId) !== NO_ROW
  }
}
