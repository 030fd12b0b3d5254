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
import { hasFeature } from '../../cluster/record/features.ts'
import {
  ANY_KEYSPACE,
  isTieBreaker,
  type RecordMember,
  type RingRecord,
} from '../../cluster/record/record.ts'
import { listDownMembers } from '../../reports/cluster-description.ts'
import { formatReplicationOption } from '../../ring/replication.ts'
import { refuse, type OperatorRefusal } from '../decision.ts'
import type { ChangeFlags, StateInRing } from '../request.ts'
import { listInQuorums, OVERRIDE_FLAG, storesRows } from './unreached-replicas.ts'

type Creation = Extract<RingChange, { kind: 'create' }>

interface Drop {
  /** A member that has not applied this epoch may lack the drop. */
  readonly epoch: number
  /** The record before the drop if the history has it, or else the fewest members that made a quorum. */
  readonly before: RingRecord | number
}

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
  const list = (members: readonly RecordMember[], among: readonly Drop[]): string[] =>
    listUnawareReplicas(members, among, keyspace, state)
  const lasting =
    refuseCreation(change, list(down, drops), 'known') ??
    refuseCreation(change, list(down, listUnnamedDrops(change, state)), 'assumed')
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
  drops: readonly Drop[],
  keyspace: string,
  state: StateInRing,
): string[] {
  const { peers, absentEpochs } = state.ring
  const epochs = new Map(peers.map(({ hostId, epoch }) => [hostId, epoch]))
  const others = members.filter((each) => each.hostId !== state.view.self && !isTieBreaker(each))
  const replicas = drops.flatMap(({ epoch, before }) => {
    const unaware = others.filter(
      ({ hostId }) => Math.max(epochs.get(hostId) ?? 0, absentEpochs?.get(hostId) ?? 0) < epoch,
    )
    if (typeof before !== 'number') return listInQuorums(unaware, keyspace, before)
    return unaware.length >= before ? unaware : []
  })
  return [...new Set(replicas)].map(({ name }) => name).sort(compareNatural)
}

/** Returns the drops that may have been of this keyspace, and are older than the decisions and the history. */
function listUnnamedDrops({ name, replication }: Creation, state: StateInRing): Drop[] {
  const { record } = state.current
  const latest = Math.min(record.horizon, getOldestEpoch(state))
  // The previous release's record lists no drops, so one dead member would hold up every create.
  if (!hasFeature(record.features, 'pastDrops'))
    return [{ epoch: latest, before: { ...record, keyspaces: [{ name, replication, born: 0 }] } }]
  return listPastDrops(record, ANY_KEYSPACE, latest)
}

function findDrops(keyspace: string, state: StateInRing): Drop[] {
  const { record: current } = state.current
  const drops = new Map<number, Drop['before']>()
  for (const epoch of listDropEpochs(current, keyspace)) drops.set(epoch, 1)
  for (const { name, epoch, quorum } of current.drops ?? [])
    if (name === keyspace && drops.has(epoch)) drops.set(epoch, quorum)
  const getBirth = ({ keyspaces }: RingRecord) =>
    keyspaces.find(({ name }) => name === keyspace)?.born
  let before: RingRecord | undefined
  for (const { record } of state.ring.history) {
    const born = before && getBirth(before)
    if (before && born !== undefined && born !== getBirth(record)) drops.set(record.epoch, before)
    before = record
  }
  return [
    ...Array.from(drops, ([epoch, before]) => ({ epoch, before })),
    ...listPastDrops(current, keyspace, getOldestEpoch(state)),
  ]
}

/** @param latest the epoch after which more exact sources know all drops */
function listPastDrops({ drops = [] }: RingRecord, keyspace: string, latest: number): Drop[] {
  return drops
    .filter(({ name }) => name === keyspace)
    .map(({ epoch, quorum }) => ({ epoch: Math.min(epoch, latest), before: quorum }))
}

function getOldestEpoch({ ring, current }: StateInRing): number {
  return (ring.history[0] ?? current).record.epoch
}
