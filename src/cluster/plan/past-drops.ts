/**
 * Keeps the record's list of past drops. A member that lacks a drop still serves its keyspace, however
 * many changes it has missed since, so the list never forgets one: beyond its limit, it gives up only
 * the name. `operations/guards/name-reuse.ts` reads it.
 */
import { hasFeature } from '../record/features.ts'
import {
  ANY_KEYSPACE,
  majority,
  type PastDrop,
  type RecordKeyspace,
  type RingRecord,
} from '../record/record.ts'
import { listReplicaCounts } from './layout.ts'

export const MAX_NAMED_DROPS = 256

/** @param record the one that the next epoch replaces */
export function rememberDrop(
  record: RingRecord,
  { name, replication }: RecordKeyspace,
): RingRecord {
  if (!hasFeature(record.features, 'pastDrops')) return record
  const owners = record.members.filter(
    ({ tokens, state }) => tokens.length > 0 && state !== 'joining',
  )
  const quorums = listReplicaCounts(replication)
    .filter(([, factor]) => factor > 0)
    .map(([dc, factor]) =>
      Math.min(factor, owners.filter((it) => dc === '' || it.dc === dc).length),
    )
    .map(majority)
  const quorum = quorums.length === 0 ? 1 : Math.min(...quorums)
  return append(record, { name, epoch: record.epoch + 1, quorum })
}

/**
 * Returns the record at a higher feature level. When the list begins, one entry stands for all earlier
 * drops: the last one among the decisions, or else one that the record may have forgotten.
 */
export function withFeatureLevel(record: RingRecord, features: number): RingRecord {
  const raised = { ...record, features }
  if (hasFeature(record.features, 'pastDrops') || !hasFeature(features, 'pastDrops')) return raised
  const lastDrop = record.settled.findLast(({ effect }) => effect?.kind === 'drop')
  const epoch = Math.max(record.horizon, lastDrop?.epoch ?? 0)
  return epoch === 0 ? raised : append(raised, { name: ANY_KEYSPACE, epoch, quorum: 1 })
}

function append(record: RingRecord, drop: PastDrop): RingRecord {
  const drops = withoutImplied([...(record.drops ?? []), drop])
  const named = drops.filter(({ name }) => name !== ANY_KEYSPACE)
  const [oldest] = named.length > MAX_NAMED_DROPS ? named : []
  const bounded = drops.map((each) => (each === oldest ? { ...each, name: ANY_KEYSPACE } : each))
  return { ...record, drops: withoutImplied(bounded) }
}

/** Members that lack a drop lack the later ones too, so one with a quorum that is no larger stands for it. */
function withoutImplied(drops: readonly PastDrop[]): PastDrop[] {
  return drops.filter(({ name, quorum }, i) =>
    drops.every((later, j) => j <= i || later.name !== name || later.quorum > quorum),
  )
}
