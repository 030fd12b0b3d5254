/**
 * Predicts whether the planner will reject a removal or a replacement. While such a request is
 * queued behind a movement that needs its nodes, the planner only defers it. The voters roll that
 * movement back to make way, which must not happen for a request that is then rejected.
 */
import { getOrCompute } from '../../../base/cache.js'
import type { HostId } from '../../../gossip/identity.js'
import { getRemovedHosts, type ChangeRequest } from '../../change-request.js'
import { planRemoval, planReplacement } from '../../plan/membership.js'
import { EMPTY_PLANNER_INPUTS, indexAcks } from '../../plan/plan.js'
import { cannotCompleteWithout } from '../../plan/barriers.js'
import { completeMove, revertMove } from '../../plan/move-effects.js'
import type { PlannerRejection, RequestDecision } from '../../plan/step.js'
import { findRingMember, type Move, type RingRecord } from '../../record/record.js'

/** By record, then by request ID. The voters need a prediction whenever gossip changes. */
const predictions = new WeakMap<RingRecord, Map<string, { rejection?: PlannerRejection }>>()

/** Returns undefined for any other kind of request. */
export function predictRemovalRejection(
  record: RingRecord,
  { id, change }: ChangeRequest,
): PlannerRejection | undefined {
  if (change.kind !== 'remove' && change.kind !== 'replace') return undefined
  const plan = (from: RingRecord): RequestDecision =>
    change.kind === 'remove' ? planRemoval(from, id, change) : planReplacement(from, id, change)
  const byId = getOrCompute(predictions, record, () => new Map())
  const { rejection } = getOrCompute(byId, id, () => {
    const current = plan(record)
    const decision =
      current.kind === 'waits' ? plan(endMoves(record, getRemovedHosts(change))) : current
    return decision.kind === 'refused' ? { rejection: decision } : {}
  })
  return rejection
}

/** Returns the record after its movements have ended without the nodes that are to be removed. */
export function endMoves(record: RingRecord, removed: readonly HostId[]): RingRecord {
  const gone = new Set(removed)
  const followsRecovery = ({ nodes }: Move): boolean =>
    nodes.some((hostId) => findRingMember(record, hostId)?.state === 'lost')
  const isReverted = (move: Move): boolean =>
    move.stage === 'back' ||
    (!followsRecovery(move) &&
      cannotCompleteWithout(record, move, gone, indexAcks(EMPTY_PLANNER_INPUTS)))
  return record.moves.reduce(
    (ended, move) => (isReverted(move) ? revertMove(ended, move) : completeMove(ended, move)),
    record,
  )
}
