/** The order in which a coordinator prefers the replicas of a row. */
import type { Millis } from '../../../../base/machine.ts'
import { includesReplica, type ReplicaPlan } from '../../../../cluster/plan/replica-plan.ts'
import type { Member } from '../../../../ring/member.ts'
import type { AttemptContext } from './attempt-targets.ts'

/**
 * Orders the replicas that a read may contact. The criteria, most important first: the replica is
 * up to date, is in the local datacenter, keeps the range after a movement, and is fast.
 */
export function orderForRead(
  { reads, writes }: ReplicaPlan,
  context: AttemptContext,
  now: Millis,
): readonly Member[] {
  const { ring } = context
  // A replica that keeps the range counts towards both the old and the new set. Reading those
  // first means that the read rarely has to push its version to other replicas.
  const stayingFirst = moveToFront(rankByLatency(reads.members, context, now), ({ id }) =>
    writes.every((replicaSet) => includesReplica(replicaSet, id)),
  )
  const localFirst = preferLocalDc(stayingFirst, ring.dc)
  return moveToFront(localFirst, ({ id }) => ring.isBehind?.(id) !== true)
}

/** Orders the replicas that a query before a write may contact: local ones first, then by speed. */
export function orderForQuery(
  { reads }: ReplicaPlan,
  context: AttemptContext,
  now: Millis,
): readonly Member[] {
  return preferLocalDc(rankByLatency(reads.members, context, now), context.ring.dc)
}

/**
 * Orders replicas by measured latency. Among equals this node is first, as it needs no RPC, followed
 * by those that need no further message.
 */
function rankByLatency(
  members: readonly Member[],
  { latencies, ring, isContacted }: AttemptContext,
  now: Millis,
): readonly Member[] {
  if (latencies === undefined) return members
  const index = members.findIndex(({ id }) => id === ring.self)
  const selfFirst = index > 0 ? [...members.slice(index), ...members.slice(0, index)] : members
  const isFree = ({ id }: Member): boolean => id === ring.self || isContacted?.(id) === true
  return latencies.rank(moveToFront(selfFirst, isFree), now)
}

/** Members in the coordinator's datacenter first, otherwise in the order given. */
export function preferLocalDc(members: readonly Member[], dc: string): readonly Member[] {
  return moveToFront(members, (member) => member.dc === dc)
}

function moveToFront(
  members: readonly Member[],
  isFirst: (member: Member) => boolean,
): readonly Member[] {
  if (members.every(isFirst)) return members
  return [...members.filter(isFirst), ...members.filter((member) => !isFirst(member))]
}
