/**
 * Decides whether the name of a dropped keyspace may be used again. A member that lacks the drop takes
 * a write to the new keyspace for one to the old. It acknowledges the row, and deletes it later.
 */
import { formatList } from '../../base/text/format-list.ts'
import { compareNatural } from '../../base/text/natural-order.ts'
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

type Creation = Extract<RingChange, { kind: 'create' }>
/** The record before each drop, by the drop's epoch. The history may lack that record. */
type Drops = ReadonlyMap<number, RingRecord | undefined>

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
  const down = listDownMembers(record, state.view)
  const drops = findDrops(keyspace, state)
  const list = (members: readonly RecordMember[], among: Drops): string[] =>
    listUnawareReplicas(members, among, keyspace, state)
  const lasting =
    refuseCreation(change, list(down, drops), 'known') ??
    refuseCreation(change, list(down, assumeForgottenDrop(change, state)), 'assumed')
  if (lasting !== undefined) return lasting
  const transient = refuseCreation(change, list(record.members, drops), 'known')
  return transient && { ...transient, isTransient: true }
}

/** Returns undefined if no replica lacks the drop. */
function refuseCreation(
  { name: keyspace, replication }: Creation,
  replicas: readonly string[],
  drop: 'known' | 'assumed',
): OperatorRefusal | undefined {
  if (replicas.length === 0) return undefined
  const names = formatList(replicas)
  const { cause, retry, override } = {
    known: {
      cause: `the drop of the former keyspace ${keyspace} has not reached ${names}`,
      retry: `Bring ${names} back and retry, or choose another name`,
      override: 'or, if no agent runs there',
    },
    assumed: {
      cause: `this agent's history is too short to tell whether a former keyspace ${keyspace} still exists on ${names}`,
      retry: `Bring ${names} back, and retry`,
      override: 'or, if the name is new or no agent runs there',
    },
  }[drop]
  const reason = { code: 'keyspace.drop-unreached', keyspace, replicas } as const
  const create = ['create', keyspace, '--replication', formatReplicationOption(replication)]
  const refusal = refuse(
    reason.code,
    `${cause}, which could acknowledge rows of the new one that then vanish`,
    retry,
    createCommandStep(override, 'keyspace', ...create, OVERRIDE_FLAG),
  )
  return { ...refusal, reason }
}

/** Names those of the members that lack a drop of the keyspace, and could meet a quorum level of it. */
function listUnawareReplicas(
  members: readonly RecordMember[],
  drops: Drops,
  keyspace: string,
  state: StateInRing,
): string[] {
  const { peers, absentEpochs } = state.ring
  const epochs = new Map(peers.map(({ hostId, epoch }) => [hostId, epoch]))
  const others = members.filter((each) => each.hostId !== state.view.self && !isTieBreaker(each))
  const replicas = [...drops].flatMap(([epoch, before]) => {
    const unaware = others.filter(
      ({ hostId }) => Math.max(epochs.get(hostId) ?? 0, absentEpochs?.get(hostId) ?? 0) < epoch,
    )
    return before === undefined ? unaware : listInQuorums(unaware, keyspace, before)
  })
  return [...new Set(replicas)].map(({ name }) => name).sort(compareNatural)
}

/**
 * Returns the latest drop that would have left no trace in the record or the history. Its keyspace is
 * taken to have had the requested replication: otherwise one dead member would hold up every create.
 */
function assumeForgottenDrop({ name, replication }: Creation, state: StateInRing): Drops {
  const { record } = state.current
  const epoch = Math.min(record.horizon, state.ring.history[0]?.record.epoch ?? record.epoch)
  return new Map([[epoch, { ...record, keyspaces: [{ name, replication, born: 0 }] }]])
}

function findDrops(keyspace: string, { current, ring }: StateInRing): Drops {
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
