/**
 * The epoch fence: a replica rejects a request whose coordinator chose the replicas from an
 * outdated ring record. Otherwise coordinators using the old and the new replicas could gather
 * quorums that do not overlap.
 *
 * A request is outdated if its range has changed since the epoch that it carries. Changes elsewhere
 * on the ring do not affect it. There is no grace period for the previous epoch:
 * test/cluster/range-movement-model.medium.test.ts shows how that would lose writes.
 */
import type { HostId } from '../../../../gossip/identity.ts'
import { findBannedNode, type RingRecord } from '../../../../cluster/record/record.ts'
import {
  includesReplica,
  getReplicaPlan,
  isSameReplicaPlan,
  type ReplicaPlan,
  type RowLocation,
} from '../../../../cluster/plan/replica-plan.ts'
import { decodeRowLocation } from '../row.ts'
import { getCommandKey, type ReplicaRowRequest } from './request.ts'

export type EpochFenceDecision =
  | { readonly kind: 'serve' }
  /** The range has changed since the request's epoch. `epoch` is this replica's. */
  | { readonly kind: 'stale'; readonly epoch: number }
  /** The request uses a newer ring record, which this replica must fetch before it can decide. */
  | { readonly kind: 'behind' }
  | { readonly kind: 'refuse'; readonly why: string }

// ANCHOR: fence
/**
 * Decides whether a replica may serve a request.
 * @param self the replica that received the request
 * @param history the replica's consecutive ring records, newest last
 */
export function checkEpochFence(
  request: ReplicaRowRequest,
  self: HostId,
  history: readonly RingRecord[],
): EpochFenceDecision {
  // Otherwise a node that took over a former node's address would respond for both, and count twice
  // in a quorum.
  if (request.to !== self)
    return { kind: 'refuse', why: `the request is addressed to another node (${request.to})` }
  const newest = history.at(-1)
  if (newest === undefined || request.epoch > newest.epoch) return { kind: 'behind' }
  const banned = findBannedNode(newest, request.by)
  if (banned !== undefined)
    return { kind: 'refuse', why: `the coordinator is no longer a member (${banned.as})` }
  // A timestamp query names no row, so any newer record may have changed the relevant replicas.
  if (request.ask.kind === 'moment')
    return request.epoch < newest.epoch ? { kind: 'stale', epoch: newest.epoch } : { kind: 'serve' }
  const location = decodeRowLocation(getCommandKey(request.ask))
  if (location === undefined) return { kind: 'refuse', why: 'the row key is malformed' }
  if (hasPlanChangedSince(history, location, request.epoch))
    return { kind: 'stale', epoch: newest.epoch }
  return isTargetReplica(request, getReplicaPlan(newest, location), self)
    ? { kind: 'serve' }
    : { kind: 'refuse', why: `this node is not a replica of the key at epoch ${newest.epoch}` }
}
// ANCHOR_END: fence

/**
 * Whether a token's read or write replicas have changed since an epoch. A history that does not
 * reach back that far counts as a change.
 */
export function hasPlanChangedSince(
  history: readonly RingRecord[],
  location: RowLocation,
  epoch: number,
): boolean {
  if (history.at(-1)?.epoch === epoch) return false
  const last = history.findLastIndex((record) => record.epoch <= epoch)
  const recordAtEpoch = history[last]
  if (recordAtEpoch === undefined) return true
  const hasMoved = (later: RingRecord): boolean =>
    !isSameReplicaPlan(getReplicaPlan(later, location), getReplicaPlan(recordAtEpoch, location))
  return history.slice(last + 1).some(hasMoved)
}

/**
 * Whether a coordinator with the newest ring record would also send the request to this replica.
 */
function isTargetReplica(
  { ask }: ReplicaRowRequest,
  replicaPlan: ReplicaPlan | undefined,
  self: HostId,
): boolean {
  if (replicaPlan === undefined) return false
  if (ask.kind === 'read') return includesReplica(replicaPlan.reads, self)
  return replicaPlan.writes.some((replicaSet) => includesReplica(replicaSet, self))
}
