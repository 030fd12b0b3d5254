/**
 * Decides when a decommissioned node may stop. Nodes that leave together may be a majority of the
 * voters, and so choose their last record among themselves. If they stopped at once, the remaining
 * members might never learn that record, and would have no quorum under the previous one.
 */
import type { HostId } from '../../../gossip/identity.ts'
import type { Peers } from '../state/peers.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import { findBannedNode, getRingVoters, majority, type RingRecord } from '../../record/record.ts'
import type { RingDeps } from '../state/ring-deps.ts'

export class Departure {
  private readonly self: HostId
  private readonly deps: RingDeps
  /** The epoch at which this node left the ring, until `ring.decommissioned` has been emitted. */
  private unreportedLeaveEpoch: number | undefined
  /** Whether this node was the only voter, and so chose that record alone. */
  private wasSoleVoter = false

  constructor(self: HostId, deps: RingDeps) {
    this.self = self
    this.deps = deps
  }

  /**
   * Notes if this node has just been decommissioned.
   * @param newRecords the records that were just applied, of which `latest` is the last
   * @param previous the record before them
   */
  applyRecords(
    newRecords: readonly EncodedRecord[],
    latest: RingRecord,
    previous?: RingRecord,
  ): void {
    const left = findBannedNode(latest, this.self)
    if (left?.as === 'left' && newRecords.some(({ record }) => record.epoch === left.epoch)) {
      this.unreportedLeaveEpoch = left.epoch
      this.wasSoleVoter = previous !== undefined && getRingVoters(previous).length === 1
    }
    this.reportIfSafe(latest)
  }

  /** Emits the event on which the agent of a decommissioned node stops, once that is safe. */
  reportIfSafe(record: RingRecord): void {
    const epoch = this.unreportedLeaveEpoch
    if (epoch === undefined) return
    const departed = record.banned.filter((node) => node.epoch === epoch && node.as === 'left')
    const mayBeNeeded = this.wasSoleVoter || departed.length > 1
    if (mayBeNeeded && !isKnownToMajority(record, epoch, this.deps.peers)) return
    this.unreportedLeaveEpoch = undefined
    this.deps.outbox.emit({ kind: 'ring.decommissioned', epoch })
  }
}

/** Whether a majority of a record's voters has applied this epoch. */
function isKnownToMajority(record: RingRecord, epoch: number, peers: Peers): boolean {
  const voters = getRingVoters(record)
  const informed = voters.filter(({ hostId }) => (peers.get(hostId)?.ring?.epoch ?? 0) >= epoch)
  return informed.length >= majority(voters.length)
}
