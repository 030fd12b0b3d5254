/**
 * Decides when the tombstone of a member that left may be dropped. It must have reached the minimum
 * age, and every other member, including down members, must have acknowledged it. A matching table
 * hash serves as the acknowledgement, so no extra packets are needed. Bans are never dropped.
 *
 * At the minimum age a tombstone is first retired: it no longer counts towards the table hash, so
 * nodes that have dropped it still match those that have not. For a gossip-only member,
 * `past-instances.ts` then takes over.
 *
 * No tombstone waits for a forgotten member, which may yet return and list the departed one. So the
 * generations of the last dropped tombstones stay in memory, and gossip does not bring them back.
 */
import { BoundedMap } from '../../base/collections/bounded-map.ts'
import { NEVER, type Millis } from '../../base/machine.ts'
import type { HostId, Identity } from '../identity.ts'
import type { MemberStore } from './member-store.ts'
import { NO_MEMBER, SELF, type MemberTable, type MemberIndex } from './members.ts'
import type { MissingMembers } from './missing-members.ts'
import { isGone } from '../precedence.ts'

/** How many times the tombstones are scanned during one minimum tombstone age. */
const SCANS_PER_MIN_AGE = 60

const MAX_DROPPED_GENERATIONS = 4096

export class TombstoneCollector {
  private readonly minAge: Millis
  private readonly members: MemberTable
  private readonly store: Pick<MemberStore, 'areTombstonesPersisted'>
  private readonly missing: Pick<MissingMembers, 'pruneAndCheckAny'>
  /**
   * The table revision at which each tombstone was first seen. Its time is included because
   * a member may return and leave again between two scans. Bounded by the tombstones in the table.
   */
  private readonly revisions = new Map<
    MemberIndex,
    { readonly leftAt: Millis; readonly revision: number }
  >()
  private readonly droppedGenerations = new BoundedMap<HostId, number>(MAX_DROPPED_GENERATIONS)
  private nextScanAt: Millis = NEVER

  constructor(
    minAge: Millis,
    members: MemberTable,
    store: Pick<MemberStore, 'areTombstonesPersisted'>,
    missing: Pick<MissingMembers, 'pruneAndCheckAny'>,
  ) {
    this.minAge = minAge
    this.members = members
    this.store = store
    this.missing = missing
  }

  /**
   * Whether this node may acknowledge tombstones: all of them are on disk, and no member is
   * missing. A missing member may have left, or may still consider a departed node alive. Also
   * prunes the list of missing members.
   */
  checkCanAcknowledge(): boolean {
    return this.store.areTombstonesPersisted && !this.missing.pruneAndCheckAny()
  }

  start(now: Millis): void {
    this.nextScanAt = now + this.scanInterval
    for (let index: MemberIndex = SELF + 1; index < this.members.end; index++)
      if (this.members.has(index) && this.members.state(index) === 'left')
        this.scheduleRetirement(this.members.since(index), now)
  }

  /**
   * Schedules a scan for the moment at which a tombstone reaches the minimum age, so that all nodes
   * retire it together. With periodic scans alone, the tables would differ until the last node had
   * scanned.
   */
  scheduleRetirement(since: Millis, now: Millis): void {
    this.nextScanAt = Math.min(this.nextScanAt, Math.max(now, since + this.minAge))
  }

  /**
   * Retires the tombstones that have reached the minimum age, and returns those that may be dropped
   * now.
   */
  takeDroppable(now: Millis): MemberIndex[] {
    if (now < this.nextScanAt) return []
    this.nextScanAt = now + this.scanInterval
    const dropped: MemberIndex[] = []
    for (let index: MemberIndex = SELF + 1; index < this.members.end; index++) {
      if (!this.members.has(index) || this.members.state(index) !== 'left')
        this.revisions.delete(index)
      else if (this.checkTombstone(index, now) && !this.members.isPastInstance(index))
        dropped.push(index)
    }
    for (const index of dropped) {
      this.revisions.delete(index)
      const { hostId, generation } = this.members.identity(index)
      this.droppedGenerations.set(hostId, generation)
    }
    return dropped
  }

  /** Whether the host has no entry since a tombstone of this or a later generation was dropped. */
  hasDropped({ hostId, generation }: Identity): boolean {
    const dropped = this.droppedGenerations.get(hostId) ?? -Infinity
    return generation <= dropped && this.members.indexOfHost(hostId) === NO_MEMBER
  }

  get wakeAt(): Millis {
    return this.nextScanAt
  }

  // ANCHOR: look
  private checkTombstone(index: MemberIndex, now: Millis): boolean {
    const leftAt = this.members.since(index)
    const tracked = this.revisions.get(index)
    const { revision } = tracked?.leftAt === leftAt ? tracked : this.members
    if (tracked?.leftAt !== leftAt) this.revisions.set(index, { leftAt, revision })
    // Use the same sum as `scheduleRetirement`. With different rounding the scan could be due
    // forever.
    if (now < leftAt + this.minAge) {
      this.scheduleRetirement(leftAt, now)
      return false
    }
    if (!this.members.isRetired(index)) this.members.retire(index)
    if (!this.checkCanAcknowledge()) return false
    for (let other: MemberIndex = SELF + 1; other < this.members.end; other++) {
      if (!this.members.has(other) || isGone(this.members.state(other))) continue
      if (this.members.lastAgreedRevision(other) < revision) return false
    }
    return true
  }
  // ANCHOR_END: look

  private get scanInterval(): Millis {
    return this.minAge / SCANS_PER_MIN_AGE
  }
}
