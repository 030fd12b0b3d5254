/**
 * Decides which rows a node may serve if it restarts while the ring has no quorum.
 *
 * With an intact disk, a restart changes nothing. The node persists a record before it acknowledges
 * it, and a row before it acknowledges the write. It therefore resumes in the state of a node that
 * was partitioned, and such a node keeps serving by its last record. That is safe even if the ring
 * has moved on or has removed the node: each stage of a range movement waits for a majority of the
 * replicas, and their epoch fences deny a quorum to a coordinator with an outdated record.
 *
 * A stale disk breaks this argument, because the node may have acknowledged a stage and forgotten
 * it. Only its peers can tell, so it asks a majority of the ring voters before it serves. If they
 * are unreachable, a majority of its own datacenter stands in for them, and the node then serves
 * the coordinators of that datacenter. Both checks miss a stale disk only if no peer that replies
 * has seen the node's later state. A local quorum has the same protection as in a cluster that
 * consists of this datacenter alone. The only node of a datacenter has no such peer, and so waits.
 *
 * Everything else waits for the ring voters: voting, streaming, repair, cleanup, external stores,
 * and coordinators in other datacenters. The node keeps asking, and stops serving as soon as any
 * peer reports its disk as stale. `test/cluster/restart-model.test.ts` checks this argument.
 */
import type { HostId } from '../../../gossip/identity.ts'
import {
  findRingMember,
  isEligibleVoter,
  majority,
  type RecordMember,
  type RingRecord,
} from '../../record/record.ts'

/** Returns the other full members in a member's datacenter; none if it is not a member. */
export function listDatacenterPeers(record: RingRecord, self: HostId): RecordMember[] {
  const dc = findRingMember(record, self)?.dc
  return record.members.filter(
    (member) => member.dc === dc && member.hostId !== self && isEligibleVoter(member),
  )
}

/**
 * Whether a member and the peers that have replied to it are a majority of its datacenter. At least
 * one peer must have replied, because a node cannot tell that its own disk is stale.
 */
export function hasDatacenterMajority(
  record: RingRecord,
  self: HostId,
  hasReplied: (hostId: HostId) => boolean,
): boolean {
  if (findRingMember(record, self) === undefined) return false
  const peers = listDatacenterPeers(record, self)
  const replies = peers.filter(({ hostId }) => hasReplied(hostId)).length
  return replies > 0 && replies + 1 >= majority(peers.length + 1)
}
