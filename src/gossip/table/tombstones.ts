/**
 * Decides when the tombstone of a member that left may be dropped. It must have reached the minimum
 * age, and every other member, including down members, must have acknowledged it. A matching table
 * hash serves as the acknowledgement, so no extra packets are needed. Bans are never dropped.
 *
 * At the minimum age a tombstone is first retired: it no longer counts towards the table hash, so
 * nodes that have dropped it still match those that have not. For a gossip-only member,
 * `past-instances.ts` then takes over.
 */
import { NEVER, type Millis } from '../../base/machine.js'
import type { InstanceId } from '../identity.js'
import type { MemberStore } from './member-store.js'
import { SELF, type MemberTable, type MemberIndex } from './members.js'
import type { MissingMembers } from './missing-members.js'
import { isGone } from '../precedence.js'

/** How many times the tombstones are scanned during one minimum tombstone age. */
const SCANS_PER_MIN_AGE = 60

export class TombstoneCollector {
  private readonly minAge: Millis
  private readonly members: MemberTable
  private readonly store: Pick<MemberStore, 'areTombstonesPersisted'>
  private readonly missing: Pick<MissingMembers, 'pruneAndCheckAny'>
  /**
   * The table revision at which each tombstone was first seen. The instance ID is included because
   * a member may rejoin and leave again between two scans. Bounded by the tombstones in the table.
   */
  private readonly revisions = new Map<
    MemberIndex,
    { readonly instanceId: InstanceId; readonly revision: number }
  >()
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
    for (const index of dropped) this.revisions.delete(index)
    return dropped
  }

  get wakeAt(): Millis {
    return this.nextScanAt
  }

  // ANCHOR: look
  private checkTombstone(index: MemberIndex, now: Millis): boolean {
    const instanceId = this.members.instanceId(index)
    const tracked = this.revisions.get(index)
    const { revision } = tracked?.instanceId === instanceId ? tracked : this.members
    if (tracked?.instanceId !== instanceId) this.revisions.set(index, { instanceId, revision })
    const leftAt = this.members.since(index)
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
