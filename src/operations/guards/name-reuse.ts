/**
 * Decides whether the name of a dropped keyspace may be used again. A member that lacks the drop takes
 * a write to the new keyspace for one to the old. It acknowledges the row, and deletes it later.
 */
import { formatList } from '../../base/format-list.ts'
import { compareNatural } from '../../base/natural-order.ts'
import type { RingChange } from '../../cluster/change-request.ts'
import { findKeyspace } from '../../cluster/keyspace.ts'
import { createCommandStep } from '../../cluster/plan/step.ts'
import { listDropEpochs } from '../../cluster/plan/supersession.ts'
import { isTieBreaker, type RecordMember, type RingRecord } from '../../cluster/record/record.ts'
import { listDownMembers } from '../../reports/cluster-description.ts'
import { formatReplicationOption } from '../../ring/replication.ts'
import { refuse, type OperatorRefusal } from '../decision.ts'
import type { ChangeFlags, StateInRing } from '../request.ts'
import { listInQuorums, OVERRIDE_FLAG, storesRows } from './unreached-replicas.ts'

export function refuseReusedName(
  change: RingChange,
  state: StateInRing,
  { acceptDataLoss }: ChangeFlags,
): OperatorRefusal | undefined {
  if (change.kind !== 'create' || acceptDataLoss === true) return undefined
  const { name: keyspace } = change
  const { record } = state.current
  // A create that is pending has been accepted, so a repeat of it is too.
  const isPending = state.ring.pendingRequests.some(
    ({ change: other }) => other.kind === 'create' && other.name === keyspace,
  )
  if (isPending || findKeyspace(record, keyspace) || !storesRows(record, state.view))
    return undefined
  const down = listUnawareReplicas(listDownMembers(record, state.view), keyspace, state)
  const replicas = down.length > 0 ? down : listUnawareReplicas(record.members, keyspace, state)
  if (replicas.length === 0) return undefined
  const names = formatList(replicas)
  const reason = { code: 'keyspace.drop-unreached', keyspace, replicas } as const
  const create = [
    'keyspace',
    'create',
    keyspace,
    '--replication',
    formatReplicationOption(change.replication),
  ]
  const refusal = refuse(
    reason.code,
    `the drop of the former keyspace ${keyspace} has not reached ${names}, which could acknowledge rows of the new one that then vanish`,
    `Bring ${names} back and retry, or choose another name`,
    createCommandStep('or, if no agent runs there', ...create, OVERRIDE_FLAG),
  )
  return { ...refusal, reason, isTransient: down.length === 0 }
}

/** Names those of the members that lack a drop of the keyspace, and could meet a quorum level of it. */
function listUnawareReplicas(
  members: readonly RecordMember[],
  keyspace: string,
  state: StateInRing,
): string[] {
  const { peers, absentEpochs } = state.ring
  const epochs = new Map(peers.map(({ hostId, epoch }) => [hostId, epoch]))
  const others = members.filter((each) => each.hostId !== state.view.self && !isTieBreaker(each))
  const replicas = [...findDrops(keyspace, state)].flatMap(([epoch, before]) => {
    const unaware = others.filter(
      ({ hostId }) => Math.max(epochs.get(hostId) ?? 0, absentEpochs?.get(hostId) ?? 0) < epoch,
    )
    return before === undefined ? unaware : listInQuorums(unaware, keyspace, before)
  })
  return [...new Set(replicas)].map(({ name }) => name).sort(compareNatural)
}

/** Returns the record before each known drop, by the drop's epoch. The history may lack that record. */
function findDrops(
  keyspace: string,
  { current, ring }: StateInRing,
): Map<number, RingRecord | undefined> {
  const drops = new Map<number, RingRecord | undefined>()
  for (const epoch of listDropEpochs(current.record, keyspace)) drops.set(epoch, undefined)
  const getBirth = ({ keyspaces }: RingRecord) =>
    keyspaces.find(({ name }) => name === keyspace)?.born
  let before: RingRecord | undefined
  for (const { record } of ring.history) {
    const born = before && getBirth(before)
    if (born !== undefined && born !== getBirth(record)) drops.set(record.epoch, before)
    before = record
  }
  return drops
}
