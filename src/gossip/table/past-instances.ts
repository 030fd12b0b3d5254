/**
 * Forgets gossip-only members that have failed or left. Their host IDs never return, so unlike an
 * agent's entry, theirs needs no agreement: it is retired from the table hash at once, and each node
 * drops it on its own after a few minutes. Gossip cannot bring such a member back, because only
 * direct contact admits one.
 *
 * A leave is announced as a tombstone that has already expired, so that no node keeps it for long.
 */
import { NEVER, type Millis } from '../../base/machine.ts'
import { protocolSettings } from '../protocol-settings.ts'
import { SELF, type MemberIndex, type MemberTable } from './members.ts'

/** Also the longest partition that gossip-only members heal without a seed. */
const MAX_RETENTION_MS: Millis = 300_000
const SCANS_PER_RETENTION = 10

/** A tombstone of this age has expired under any setting. */
export const EXPIRED_TOMBSTONE_AGE_MS: Millis = protocolSettings.minTombstoneAge.max

export class PastInstances {
  /** How long a past instance stays in the table. */
  readonly retention: Millis
  private readonly members: MemberTable
  /** When a scan first found each entry retired. */
  private readonly retiredAt: Map<MemberIndex, Millis>
  private nextScanAt: Millis = 0

  constructor(minTombstoneAge: Millis, members: MemberTable) {
    this.retention = Math.min(minTombstoneAge, MAX_RETENTION_MS)
    this.members = members
    this.retiredAt = members.untilRestart.createMap()
  }

  /** Returns the entries that may be dropped now, if a scan is due. */
  takeDroppable(now: Millis): MemberIndex[] {
    if (now < this.wakeAt) return []
    this.nextScanAt = now + this.retention / SCANS_PER_RETENTION
    const { members, retiredAt } = this
    const droppable: MemberIndex[] = []
    for (let index = SELF + 1; index < members.end; index++) {
      if (!members.isPastInstance(index) || !members.isRetired(index)) continue
      // The member may have recovered and failed again since it was first found.
      const since = Math.max(retiredAt.get(index) ?? now, members.since(index))
      retiredAt.set(index, since)
      if (now - since >= this.retention) droppable.push(index)
    }
    return droppable
  }

  /**
   * When a member's state last changed. An expired tombstone does not carry that time, so the scan
   * that found it stands in.
   */
  getChangeTime(index: MemberIndex, now: Millis): Millis {
    const since = this.members.since(index)
    const isExpired =
      now - since > EXPIRED_TOMBSTONE_AGE_MS / 2 && this.members.isPastInstance(index)
    return isExpired ? (this.retiredAt.get(index) ?? now) : since
  }

  get wakeAt(): Millis {
    return this.members.pastInstanceCount > 0 ? this.nextScanAt : NEVER
  }
}
