/**
 * Decides which acknowledged writes are lost when an operator accepts data loss: those that no
 * surviving replica holds. All others must still be read.
 */
import { assertDefined } from '../../../../src/base/assert.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { getReplicaPlan, type ReplicaPlan } from '../../../../src/cluster/plan/replica-plan.ts'
import { getKeyspaceLabel, type RingRecord } from '../../../../src/cluster/record/record.ts'
import { decodeRowLocation, encodeRowKey } from '../../../../src/features/kv/core/row.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import { majority } from './quorums.ts'
import type { ClientHistory } from './history.ts'
import { KEYSPACE } from '../keyspace.ts'
import { listMovedRanges } from './moved-ranges.ts'
import type { IsLost } from './operation-history.ts'
import type { ReplicaStates } from './overlap.ts'

/**
 * Returns the nodes that a new record removes with data loss.
 * @param mayBeUnaware whether a node was removed with data loss, and has not confirmed an epoch
 */
export function findAbandonedReplicas(
  parent: RingRecord,
  record: RingRecord,
  mayBeUnaware: (hostId: HostId, epoch: number) => boolean,
): HostId[] {
  // From this record on the new replicas are read, which may lack acknowledged writes.
  const removed = record.moves
    .filter(
      ({ loseData, stage, since }) => loseData && stage === 'read-new' && since === record.epoch,
    )
    .flatMap(({ nodes }) => nodes)
  // A former replica that was removed with data loss may return with a record from before the
  // barrier, and serve requests.
  const skipped = parent.moves
    .filter(({ id, loseData, stage }) => {
      return !loseData && stage === 'read-new' && record.moves.every((move) => move.id !== id)
    })
    .flatMap((move) =>
      listMovedRanges(parent, move)
        .flatMap(({ before }) => before.map(({ id }) => id))
        .filter((id) => mayBeUnaware(id, move.since)),
    )
  return [...removed, ...skipped]
}

/**
 * Returns the nodes that a finished rollback did not wait for, because they are being removed with
 * data loss, each with the epoch that it lacks. That loses no row.
 */
export function findReplicasSkippedByRollback(
  parent: RingRecord,
  record: RingRecord,
  mayBeUnaware: (hostId: HostId, epoch: number) => boolean,
): (readonly [HostId, epoch: number])[] {
  const isStillRollingBack = (id: string): boolean =>
    record.moves.some((move) => move.id === id && move.stage === 'back')
  return parent.moves
    .filter(({ id, stage }) => stage === 'back' && !isStillRollingBack(id))
    .flatMap((move) =>
      listMovedRanges(parent, move)
        .flatMap(({ before, after }) => [...before, ...after])
        .filter(({ id }) => mayBeUnaware(id, move.since))
        .map(({ id }) => [id, move.since] as const),
    )
}

/** @param parent the last record under which the abandoned nodes were replicas */
export function createLossPredicate(
  parent: RingRecord,
  abandoned: ReadonlySet<HostId>,
  replicas: Pick<ReplicaStates, 'hasSeenVersion'>,
): IsLost {
  return (name, version, scope = 'quorum') => {
    const row = locateRow(parent, name)
    const members = row?.plan.writes.flatMap((replicaSet) => replicaSet.members) ?? []
    if (row === undefined || !members.some(({ id }) => abandoned.has(id))) return false
    return !members.some(
      ({ id, dc }) =>
        !abandoned.has(id) &&
        (scope === 'quorum' || scope === `dc ${dc}`) &&
        replicas.hasSeenVersion(id, row.key, version),
    )
  }
}

/** An acknowledged write, with the replicas outside a lost datacenter that have it. */
export interface SurvivingWrite {
  readonly name: string
  readonly version: Uint8Array
  readonly holders: readonly HostId[]
}

/** Returns the newest such write to each row of which the datacenter has a replica. */
export function listSurvivingWrites(
  record: RingRecord,
  lostDc: string,
  history: Pick<ClientHistory, 'keys' | 'listAckedVersions'>,
  replicas: Pick<ReplicaStates, 'hasSeenVersion'>,
): SurvivingWrite[] {
  return [...history.keys].flatMap((name) => {
    const row = locateRow(record, name)
    const members = row?.plan.reads.members ?? []
    if (row === undefined || members.every(({ dc }) => dc !== lostDc)) return []
    const writes = history.listAckedVersions(name).map((version) => {
      const holders = members
        .filter(({ id, dc }) => dc !== lostDc && replicas.hasSeenVersion(id, row.key, version))
        .map(({ id }) => id)
      return { name, version, holders }
    })
    return writes.findLast(({ holders }) => holders.length > 0) ?? []
  })
}

/**
 * Returns the writes that a QUORUM read can miss after the removal, although one of their holders
 * is still a replica. The level of the write does not matter: its other replicas may all be lost.
 */
export function findUnreadableWrites(
  record: RingRecord,
  writes: readonly SurvivingWrite[],
  replicas: Pick<ReplicaStates, 'hasSeenVersion'>,
): SurvivingWrite[] {
  return writes.filter(({ name, version, holders }) => {
    const row = locateRow(record, name)
    const members = row?.plan.reads.members ?? []
    if (row === undefined || members.every(({ id }) => !holders.includes(id))) return false
    const lacking = members.filter(({ id }) => !replicas.hasSeenVersion(id, row.key, version))
    return lacking.length >= majority(members.length)
  })
}

/** Returns the storage key and the replicas of a client's key; undefined without its keyspace. */
export function locateRow(
  record: RingRecord,
  name: string,
): { readonly key: Uint8Array; readonly plan: ReplicaPlan } | undefined {
  const keyspace = record.keyspaces.find((each) => each.name === KEYSPACE)
  if (keyspace === undefined) return undefined
  const key = encodeRowKey(getKeyspaceLabel(keyspace), encodeUtf8(name))
  const plan = getReplicaPlan(record, assertDefined(decodeRowLocation(key), 'the place of a row'))
  return plan && { key, plan }
}
