/**
 * The highest epoch and vote count seen from each voter. A voter that later reports less has a
 * stale disk, and is notified. The values are persisted, because all observers may restart in
 * between.
 */
import { type Millis, NEVER } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { sameBytes } from '../../record/fields.ts'
import { findRingMember, getRingVoters, isVoter, type RingRecord } from '../../record/record.ts'
import { usesMemberGroups } from '../state/member-groups.ts'
import type { RingOutbox } from '../state/ring-outbox.ts'
import { encodeHighWaterMarks, ringKeys, type VoterHighWaterMark } from '../wire/durable-ring.ts'

/** Minimum time between writes. Only a rapid series of restarts could need fresher values. */
const WRITE_INTERVAL_MS: Millis = 1000
/** Once more non-members than this are tracked, all of them are dropped. They have no vote. */
const MAX_NON_MEMBERS = 1024

export type PersistedProgress = Pick<VoterHighWaterMark, 'epoch' | 'voteCount'>

export class VoterHighWaterMarks {
  private readonly outbox: RingOutbox
  /** Bounded by the members of the record and MAX_NON_MEMBERS. */
  private readonly highest = new Map<HostId, PersistedProgress>()
  private written: Uint8Array = new Uint8Array(0)
  /** Whether there may be changes that are not persisted yet. */
  private isDirty = false
  private writeAt: Millis = 0

  constructor(outbox: RingOutbox, restored: readonly VoterHighWaterMark[]) {
    this.outbox = outbox
    for (const { hostId, epoch, voteCount } of restored)
      this.highest.set(hostId, { epoch, voteCount })
  }

  get wakeAt(): Millis {
    return this.isDirty ? this.writeAt : NEVER
  }

  /** Returns 0 for an unknown member. */
  getEpoch(hostId: HostId): number {
    return this.highest.get(hostId)?.epoch ?? 0
  }

  observe(hostId: HostId, { epoch, voteCount }: PersistedProgress): void {
    const current = this.highest.get(hostId) ?? { epoch: 0, voteCount: 0 }
    if (epoch <= current.epoch && voteCount <= current.voteCount) return
    this.isDirty = true
    this.highest.set(hostId, {
      epoch: Math.max(current.epoch, epoch),
      voteCount: Math.max(current.voteCount, voteCount),
    })
  }

  /**
   * Returns the highest values seen from a member if it now reports less, which means that its disk
   * is stale.
   */
  detectRollback(hostId: HostId, reported: PersistedProgress): PersistedProgress | undefined {
    const current = this.highest.get(hostId)
    const isLower =
      current !== undefined &&
      (reported.epoch < current.epoch || reported.voteCount < current.voteCount)
    return isLower ? current : undefined
  }

  persistIfDue(record: RingRecord, self: HostId, now: Millis): void {
    if (!this.isDirty || now < this.writeAt) return
    this.isDirty = false
    this.writeAt = now + WRITE_INTERVAL_MS
    if (this.highest.size > record.members.length + MAX_NON_MEMBERS)
      for (const hostId of this.highest.keys())
        if (!findRingMember(record, hostId)) this.highest.delete(hostId)
    // The disk of a non-voter can be stale too. In a large ring only the voters remember all
    // members, which spares thousands of nodes a long list.
    const persistsAll = !usesMemberGroups(record) || isVoter(record, self)
    const entries: VoterHighWaterMark[] = []
    for (const { hostId } of persistsAll ? record.members : getRingVoters(record)) {
      const mark = this.highest.get(hostId)
      if (mark !== undefined) entries.push({ hostId, epoch: mark.epoch, voteCount: mark.voteCount })
    }
    const bytes = encodeHighWaterMarks(entries)
    if (sameBytes(bytes, this.written)) return
    this.written = bytes
    this.outbox.persist(ringKeys.highWaterMarks, bytes)
  }
}
