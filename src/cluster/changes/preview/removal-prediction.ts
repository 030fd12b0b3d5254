/**
 * Predicts whether the planner will reject a removal or a replacement. While such a request is
 * queued behind a movement that needs its nodes, the planner only defers it. The voters roll that
 * movement back to make way, which must not happen for a request that is then rejected.
 */
import { getOrCompute } from '../../../base/collections/cache.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { getRemovedHosts, type ChangeRequest } from '../../change-request.ts'
import { planRemoval, planReplacement } from '../../plan/membership.ts'
import { NO_ACKS } from '../../plan/plan.ts'
import { cannotCompleteWithout, isIrrevocable } from '../../plan/barriers.ts'
import { completeMove, revertMove } from '../../plan/move-effects.ts'
import type { HostPredicate, PlannerRejection, RequestDecision } from '../../plan/step.ts'
import type { Move, RingRecord } from '../../record/record.ts'

/**
 * By record, then by request ID and the movements that would be rolled back. The voters need a
 * prediction whenever gossip changes.
 */
const predictions = new WeakMap<RingRecord, Map<string, { rejection?: PlannerRejection }>>()

/** The absent members that pending requests will remove or replace. */
export function findMembersPendingRemoval(
  record: RingRecord,
  pending: readonly ChangeRequest[],
  isAbsent: HostPredicate,
  isDown: HostPredicate,
): Set<HostId> {
  const hostIds = pending
    .filter((request) => predictRemovalRejection(record, request, isDown) === undefined)
    .flatMap(({ change }) => getRemovedHosts(change))
  return new Set(hostIds.filter(isAbsent))
}

/** Returns undefined for any other kind of request. */
export function predictRemovalRejection(
  record: RingRecord,
  { id, change }: ChangeRequest,
  isDown?: HostPredicate,
): PlannerRejection | undefined {
  if (change.kind !== 'remove' && change.kind !== 'replace') return undefined
  const plan = (from: RingRecord): RequestDecision =>
    change.kind === 'remove' ? planRemoval(from, id, change) : planReplacement(from, id, change)
  const byId = getOrCompute(predictions, record, () => new Map())
  const reverted = listRevertedMoves(record, getRemovedHosts(change), isDown)
  const key = [id, ...reverted.map((move) => move.id)].join()
  const { rejection } = getOrCompute(byId, key, () => {
    const current = plan(record)
    const decision =
      current.kind === 'waits' ? plan(endMoves(record, getRemovedHosts(change), isDown)) : current
    return decision.kind === 'refused' ? { rejection: decision } : {}
  })
  return rejection
}

/** Returns the record after its movements have ended without the nodes that are to be removed. */
export function endMoves(
  record: RingRecord,
  removed: readonly HostId[],
  isDown?: HostPredicate,
): RingRecord {
  const reverted = listRevertedMoves(record, removed, isDown)
  return record.moves.reduce(
    (ended, move) => (reverted.includes(move) ? revertMove : completeMove)(ended, move),
    record,
  )
}

function listRevertedMoves(
  record: RingRecord,
  removed: readonly HostId[],
  isDown?: HostPredicate,
): Move[] {
  const gone = new Set(removed)
  return record.moves.filter((move) =>
    isIrrevocable(record, move)
      ? move.stage === 'back'
      : cannotCompleteWithout(record, move, gone, NO_ACKS, isDown),
  )
}
