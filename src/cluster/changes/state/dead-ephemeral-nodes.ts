/**
 * Forgets the dead ephemeral nodes that the ring does not list. Such a node never returns, but as a
 * down member it would keep every later tombstone from being dropped. One that was only cut off
 * comes back with its next message (`gossip/table/forgotten.ts`).
 *
 * Ring members are removed by the voters instead (`rules/rules.ts`), because the view of a minority
 * must not cost a member its locks.
 */
import { NEVER, type Millis } from '../../../base/machine.ts'
import { findRingMember, type RingRecord } from '../../record/record.ts'
import type { RingDeps } from './ring-deps.ts'

export class DeadEphemeralNodes {
  private readonly deps: RingDeps
  private readonly retention: Millis
  wakeAt: Millis = NEVER

  /** @param retention how long such a node stays down, which is the longest partition that heals without a seed */
  constructor(deps: RingDeps, retention: Millis) {
    this.deps = deps
    this.retention = retention
  }

  /** @param record undefined if this node has no ring */
  tick(record: RingRecord | undefined, now: Millis): void {
    const { peers, outbox } = this.deps
    this.wakeAt = NEVER
    for (const hostId of peers.downEphemeral) {
      if (record !== undefined && findRingMember(record, hostId) !== undefined) continue
      const dueAt = peers.getEphemeralDeadline(hostId, this.retention) ?? NEVER
      if (dueAt <= now) outbox.forget(hostId)
      else this.wakeAt = Math.min(this.wakeAt, dueAt)
    }
  }
}
