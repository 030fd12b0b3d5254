/**
 * Decides when a decommissioned node may stop. Nodes that leave together may be a majority of the
 * voters, and so choose their last record among themselves. If they stopped at once, the remaining
 * members might never learn that record, and would have no quorum under the previous one.
 */
import type { Peers } from '../peers.js'
import { getRingVoters, majority, type RingRecord } from '../record/record.js'

/** Whether the ring no longer needs the nodes that left it at this epoch. */
export function mayStopAfterLeaving(record: RingRecord, epoch: number, peers: Peers): boolean {
  const departed = record.banned.filter((node) => node.epoch === epoch && node.as === 'left')
  if (departed.length < 2) return true
  const voters = getRingVoters(record)
  const informed = voters.filter(({ hostId }) => (peers.get(hostId)?.ring?.epoch ?? 0) >= epoch)
  return informed.length >= majority(voters.length)
}
