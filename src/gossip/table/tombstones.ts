/**
 * Decides when the tombstone of a member that left may be dropped. It must have reached the minimum
 * age, and every other member, including down members, must have acknowledged it. A matching table
 * hash serves as the acknowledgement, so no extra packets are needed. Bans are never dropped.
 */
import { NEVER, type Millis } from '../../base/machine.js'
import type { Tag } from '../identity.js'
import type { MemberStore } from './member-store.js'
import { SELF, type Members, type RowNumber } from './members.js'
import type { Missing } from './missing.js'
import { isGone } from '../precedence.js'

/** How many times the tombstones are scanned during one minimum tombstone age. */
const LOOKS = 60

export class Tombstones {
  private readonly floor: Millis
  private readonly members: Members
  private readonly store: Pick<MemberStore, 'settled'>
  private readonly missing: Pick<Missing, 'any'>
  /**
   * The table revision at which each tombstone was first seen. The instance ID is included because
   * a member may rejoin and leave again between two scans. Bounded by the tombstones in the table.
   */
  private readonly revisions = new Map<
    RowNumber,
    { readonly tag: Tag; readonly revision: number }
  >()
  private nextAt: Millis = NEVER

  constructor(
    floor: Millis,
    members: Members,
    store: Pick<MemberStore, 'settled'>,
    missing: Pick<Missing, 'any'>,
  ) {
    this.floor = floor
    this.members = members
    this.store = store
    this.missing = missing
  }

  /**
   * Whether this node may acknowledge tombstones: all of them are on disk, and no member is
   * missing. A missing member may have left, or may still consider a departed node alive.
   */
  get settled(): boolean {
    return this.store.settled && !this.missing.any
  }

  start(now: Millis): void {
    this.nextAt = now + this.period
    for (let row: RowNumber = SELF + 1; row < this.members.end; row++)
      if (this.members.has(row) && this.members.state(row) === 'left')
        this.expect(this.members.since(row), now)
  }

  /**
   * Schedules a scan for the moment at which a tombstone reaches the minimum age, so that all nodes
   * retire it together. With periodic scans alone, the tables would differ until the last node had
   * scanned.
   */
  expect(since: Millis, now: Millis): void {
    this.nextAt = Math.min(this.nextAt, Math.max(now, since + this.floor))
  }

  /**
   * Retires the tombstones that have reached the minimum age, and returns those that may be dropped
   * now.
   */
  take(now: Millis): RowNumber[] {
    if (now < this.nextAt) return []
    this.nextAt = now + this.period
    const dropped: RowNumber[] = []
    for (let row: RowNumber = SELF + 1; row < this.members.end; row++) {
      if (!this.members.has(row) || this.members.state(row) !== 'left') this.revisions.delete(row)
      else if (this.look(row, now)) dropped.push(row)
    }
    for (const row of dropped) this.revisions.delete(row)
    return dropped
  }

  get wakeAt(): Millis {
    return this.nextAt
  }

  // ANCHOR: look
  private look(row: RowNumber, now: Millis): boolean {
    const tag = this.members.tag(row)
    const known = this.revisions.get(row)
    const { revision } = known?.tag === tag ? known : this.members
    if (known?.tag !== tag) this.revisions.set(row, { tag, revision })
    const buried = this.members.since(row)
    // Use the same sum as `expect`. With different rounding the scan could be due forever.
    if (now < buried + this.floor) {
      this.expect(buried, now)
      return false
    }
    if (!this.members.isRetired(row)) this.members.retire(row)
    if (!this.settled) return false
    for (let other: RowNumber = SELF + 1; other < this.members.end; other++) {
      if (!this.members.has(other) || isGone(this.members.state(other))) continue
      if (this.members.agreed(other) < revision) return false
    }
    return true
  }
  // ANCHOR_END: look

  private get period(): Millis {
    return this.floor / LOOKS
  }
}
