/**
 * A decommission that only a running join makes possible waits for that join. If the joining node
 * stays down, the decommission gives way: cancelling the join would ban the node, and the planner
 * would then refuse the decommission anyway.
 */
import { NO_AUTHOR, type ChangeRequest } from '../../change-request.ts'
import { revertMove } from '../../plan/move-effects.ts'
import type { BlockedChange } from '../../plan/planner-result.ts'
import type { HostPredicate, PlannerRejection } from '../../plan/step.ts'
import { encodeRecord, type EncodedRecord } from '../../record/record-codec.ts'
import type { Move } from '../../record/record.ts'
import { previewChange, withPendingJoins } from '../preview/preview.ts'

/** Whether a change waits for a join to complete, and not merely for it to end. */
export function awaitsJoin({ reason }: { readonly reason?: BlockedChange['reason'] }): boolean {
  return reason?.code === 'wait.running-join'
}

/**
 * Returns why the planner would refuse a waiting decommission without these joins. Undefined if
 * another join, running or pending, makes it possible too.
 */
export function findRefusalWithout(
  joins: readonly Move[],
  { change }: ChangeRequest,
  current: EncodedRecord,
  pending: readonly ChangeRequest[],
  isAbsent: HostPredicate,
): PlannerRejection | undefined {
  if (!awaitsJoin(previewChange(current, change, NO_AUTHOR))) return undefined
  const without = encodeRecord(joins.reduce(revertMove, current.record))
  if (without === undefined) return undefined
  const together = withPendingJoins([change], without.record, pending, isAbsent)
  const result = previewChange(without, together, NO_AUTHOR)
  return result.kind === 'refused' ? result : undefined
}
