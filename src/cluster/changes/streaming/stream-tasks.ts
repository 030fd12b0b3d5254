/**
 * Lists the ranges that a node streams in a movement, and the replicas that each must come from. A
 * refill streams a range to a node that already replicates it but may have missed writes.
 */
import type { HostId } from '../../../gossip/identity.ts'
import type { Member } from '../../../ring/member.ts'
import { getEffectiveLocation } from '../../../ring/placement.ts'
import { listImportedRanges, type ImportedRange } from '../../../ring/prefill.ts'
import { rangeContains } from '../../../ring/range.ts'
import type { Refill } from '../../../ring/refill.ts'
import type { Replication } from '../../../ring/replication.ts'
import type { Transfer } from '../../../ring/transfer.ts'
import {
  computeMoveRefills,
  computeMoveTransfers,
  getMovePlacements,
  mustMergeSources,
} from '../../plan/affected-ranges.ts'
import { countQuorumOverlap, isLocalReplacement } from '../../plan/local-replacement.ts'
import {
  getKeyspaceLabel,
  majority,
  type RecordKeyspace,
  type Move,
  type RingRecord,
} from '../../record/record.ts'
import type { RangeStreamTask, SourceQuorum } from '../../ring-event.ts'

/**
 * Returns the stream tasks of one node in a movement. Each task names a range and either one source
 * replica or the quorums of replicas to merge.
 */
export function planStreamTasks(record: RingRecord, move: Move, self: HostId): RangeStreamTask[] {
  const isOwn = ({ target }: { readonly target: Member }): boolean => target.id === self
  const requireSurvivingQuorum = (
    task: RangeStreamTask,
    oldReplicas: readonly Member[],
  ): RangeStreamTask => (move.loseData ? addOverlapQuorum(task, oldReplicas) : task)
  return record.keyspaces.flatMap((keyspace) => {
    const imported = listImportedRanges(...getMovePlacements(record, move, keyspace)).filter(
      ({ targets }) => targets.some(({ id }) => id === self),
    )
    const transfers = computeMoveTransfers(record, move, keyspace)
      .filter(isOwn)
      .map((transfer) =>
        mustMergeSources(record, move, keyspace) ? withoutSource(transfer) : transfer,
      )
      .map((transfer) => {
        const oldReplicas = [transfer.source ?? [], transfer.others].flat()
        const task = addPrefills(createTransferTask(keyspace, transfer, move), imported, self)
        return isLocalReplacement(move)
          ? withLocalQuorums(task, transfer, keyspace.replication)
          : requireSurvivingQuorum(task, oldReplicas)
      })
    const refills = computeMoveRefills(record, move, keyspace)
      .filter(isOwn)
      .map((refill) =>
        requireSurvivingQuorum(createRefillTask(keyspace, refill, move), refill.olds),
      )
    return [...transfers, ...refills]
  })
}

/** Lets a task share its first copy with the other new replicas in this node's datacenter. */
function addPrefills(
  task: RangeStreamTask,
  imported: readonly ImportedRange[],
  self: HostId,
): RangeStreamTask {
  const subranges = imported.filter(({ range }) => rangeContains(task.range, range.right))
  if (subranges.every(({ targets }) => targets.length === 1)) return task
  const prefills = subranges.map(({ range, targets }) => {
    const hostIds = targets.map(({ id }) => id)
    return { range, peers: hostIds.slice(0, hostIds.indexOf(self)) }
  })
  return { ...task, prefills }
}

function withoutSource(transfer: Transfer): Transfer {
  return { ...transfer, source: undefined, others: [transfer.source ?? [], transfer.others].flat() }
}

function createTransferTask(
  keyspace: RecordKeyspace,
  transfer: Transfer,
  move: Move,
): RangeStreamTask {
  const { range, source, others, share } = transfer
  const rest = others.filter((member) => isSurvivor(member, move))
  const from = source !== undefined && isSurvivor(source, move) ? source : undefined
  const oldReplicas = from === undefined ? rest : [from, ...rest]
  return {
    keyspace: getKeyspaceLabel(keyspace),
    range,
    source: from?.id ?? null,
    others: rest.map(({ id }) => id),
    quorums: computeDatacenterQuorums(oldReplicas, keyspace.replication),
    share,
  }
}

/** Makes a replacement merge a local majority, and enough others to overlap every QUORUM. */
function withLocalQuorums(
  task: RangeStreamTask,
  { target, source, others }: Transfer,
  replication: Replication,
): RangeStreamTask {
  const getDc = (member: Member): string => getEffectiveLocation(member, replication).dc
  const oldReplicas = source === undefined ? others : [source, ...others]
  const local = oldReplicas.filter((member) => getDc(member) === getDc(target))
  if (local.length === oldReplicas.length) return task
  const overlap = {
    of: oldReplicas.map(({ id }) => id),
    needed: countQuorumOverlap(oldReplicas.length),
  }
  return { ...task, quorums: [...computeDatacenterQuorums(local, replication), overlap] }
}

/**
 * Creates the task for a node that already replicates the range but may have missed writes. The
 * node counts as one of the merged replicas, so fewer sources are needed.
 */
function createRefillTask(keyspace: RecordKeyspace, refill: Refill, move: Move): RangeStreamTask {
  const { range, target, share } = refill
  const oldReplicas = refill.olds.filter((member) => isSurvivor(member, move))
  const quorums = computeDatacenterQuorums(oldReplicas, keyspace.replication).map(
    ({ of, needed }) =>
      of.includes(target.id)
        ? { of: of.filter((hostId) => hostId !== target.id), needed: of.length - needed }
        : { of, needed },
  )
  const others = oldReplicas.flatMap(({ id }) => (id === target.id ? [] : [id]))
  return {
    keyspace: getKeyspaceLabel(keyspace),
    range,
    source: null,
    others,
    quorums,
    share,
    refills: true,
  }
}

/**
 * Makes a task of a movement with data loss merge enough survivors to find the writes that they
 * hold. A majority in each datacenter is too few once a whole datacenter is lost: of five replicas,
 * the two lost ones and a single survivor may have acknowledged a write or fencing token.
 *
 * A new replica overlaps every QUORUM write, as far as the survivors can. A remaining replica
 * merges all the others, which are refilled too and so must be up anyway. It then also gets the
 * writes that the lost datacenter acknowledged by itself.
 */
function addOverlapQuorum(task: RangeStreamTask, oldReplicas: readonly Member[]): RangeStreamTask {
  const overlap = task.refills === true ? Infinity : countQuorumOverlap(oldReplicas.length)
  const needed = Math.min(overlap, task.others.length)
  const merged = task.quorums.reduce((sum, quorum) => sum + quorum.needed, 0)
  if (merged >= needed) return task
  return { ...task, quorums: [...task.quorums, { of: task.others, needed }] }
}

/**
 * Whether a replica can serve as a stream source. A movement with `loseData` never streams from the
 * nodes that it removes.
 */
function isSurvivor({ id }: Member, move: Move): boolean {
  return !move.loseData || !move.nodes.includes(id)
}

/**
 * Requires a majority in each datacenter, because a LOCAL_QUORUM write may have reached only a
 * majority of one datacenter.
 */
function computeDatacenterQuorums(
  members: readonly Member[],
  replication: Replication,
): SourceQuorum[] {
  const byDatacenter = Map.groupBy(
    members,
    (member) => getEffectiveLocation(member, replication).dc,
  )
  return Array.from(byDatacenter.values(), (group) => {
    return { of: group.map(({ id }) => id), needed: majority(group.length) }
  })
}
