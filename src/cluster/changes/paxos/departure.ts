/**
 * Decides when a decommissioned node may stop. Nodes that leave together may be a majority of the
 * voters, and so choose their last record among themselves. If they stopped at once, the remaining
 * members might never learn that record, and would have no quorum under the previous one.
 */
import type { HostId } from '../../../gossip/identity.js'
import type { Peers } from '../state/peers.js'
import type { EncodedRecord } from '../../record/record-codec.js'
import { findBannedNode, getRingVoters, majority, type RingRecord } from '../../record/record.js'
import type { RingDeps } from '../state/ring-deps.js'

export class Departure {
  private readonly self: HostId
  private readonly deps: RingDeps
  /** The epoch at which this node left the ring, until `ring.decommissioned` has been emitted. */
  private unreportedLeaveEpoch: number | undefined

  constructor(self: HostId, deps: RingDeps) {
    this.self = self
    this.deps = deps
  }

  /**
   * Notes if this node has just been decommissioned.
   * @param newRecords the records that were just applied, of which `latest` is the last
   */
  applyRecords(newRecords: readonly EncodedRecord[], latest: RingRecord): void {
    const left = findBannedNode(latest, this.self)
    if (left?.as === 'left' && newRecords.some(({ record }) => record.epoch === left.epoch))
      this.unreportedLeaveEpoch = left.epoch
    this.reportIfSafe(latest)
  }

  /** Emits the event on which the agent of a decommissioned node stops, once that is safe. */
  reportIfSafe(record: RingRecord): void {
    const epoch = this.unreportedLeaveEpoch
    if (epoch === undefined || !mayStopAfterLeaving(record, epoch, this.deps.peers)) return
    this.unreportedLeaveEpoch = undefined
    this.deps.outbox.emit({ kind: 'ring.decommissioned', epoch })
  }
}

/** Whether the ring no longer needs the nodes that left it at this epoch. */
function mayStopAfterLeaving(record: RingRecord, epoch: number, peers: Peers): boolean {
  const departed = record.banned.filter((node) => node.epoch === epoch && node.as === 'left')
  if (departed.length < 2) return true
  const voters = getRingVoters(record)
  const informed = voters.filter(({ hostId }) => (peers.get(hostId)?.ring?.epoch ?? 0) >= epoch)
  return informed.length >= majority(voters.length)
}
