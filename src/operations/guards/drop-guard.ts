/**
 * Decides whether a keyspace may be dropped while members are down. Such a member may only be cut
 * off. It then goes on acknowledging rows for the old keyspace, also after a new one has taken its
 * name, and deletes them when it returns.
 */
import type { AdvisedStep } from '../../base/text/advice.ts'
import { formatList } from '../../base/text/format-list.ts'
import { createCommandStep } from '../../cluster/plan/step.ts'
import { refuse, type OperatorRefusal } from '../decision.ts'
import type { ChangeFlags, StateInRing } from '../request.ts'
import type { RingChange } from '../../cluster/change-request.ts'
import { listPendingDrops } from '../../reports/change-state.ts'
import { listDownQuorums, OVERRIDE_FLAG } from './unreached-replicas.ts'

/** A drop that is pending has been accepted, so a repeat of it is too. */
export function refuseUnsafeDrop(
  change: RingChange,
  { current, view, ring }: StateInRing,
  { acceptDataLoss }: ChangeFlags,
): OperatorRefusal | undefined {
  if (change.kind !== 'drop' || acceptDataLoss === true) return undefined
  const keyspace = change.name
  if (listPendingDrops(ring).some((each) => each.keyspace === keyspace)) return undefined
  const replicas = listDownQuorums(keyspace, current.record, view).map(({ name }) => name)
  if (replicas.length === 0) return undefined
  const names = formatList(replicas)
  const reason = { code: 'keyspace.replicas-down', keyspace, replicas } as const
  const refusal = refuse(
    reason.code,
    `the drop of keyspace ${keyspace} cannot reach ${names}, which could go on acknowledging rows that then vanish`,
    `Bring ${names} back, and retry`,
    createCommandStep('or, if no agent runs there', 'keyspace', 'drop', keyspace, OVERRIDE_FLAG),
  )
  return { ...refusal, reason }
}

/** The old keyspace serves requests until its drop is applied, so no create succeeds before. */
export function refuseWhileDropping(
  change: RingChange,
  { ring }: StateInRing,
): OperatorRefusal | undefined {
  if (change.kind !== 'create') return undefined
  const drop = listPendingDrops(ring).find(({ keyspace }) => keyspace === change.name)
  if (drop === undefined) return undefined
  const why = `the drop of keyspace ${drop.keyspace} is still pending (${drop.id})`
  const reason = { code: 'keyspace.being-dropped', ...drop }
  return { ...refuse('change.refused', why, adviseOnPendingDrop(drop.id)), reason }
}

export function adviseOnPendingDrop(id: string): AdvisedStep {
  return createCommandStep('to wait for the drop', 'wait', id)
}
