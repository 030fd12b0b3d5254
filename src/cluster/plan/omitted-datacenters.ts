/** How keyspaces stop naming the datacenters that are removed from the ring, or that an alter leaves out. */
import { sortUnique } from '../../base/collections/sort-unique.ts'
import { listReplicationFactors, type Replication } from '../../ring/replication.ts'
import {
  isTieBreaker,
  type RecordKeyspace,
  type RecordMember,
  type RingRecord,
} from '../record/record.ts'

/**
 * Returns the keyspaces that change when datacenters are taken out of them, each with its new
 * replication. A datacenter that still has a member stays, so no replica moves.
 */
export function listKeyspacesWithout(
  { members, keyspaces }: Pick<RingRecord, 'members' | 'keyspaces'>,
  datacenters: readonly string[],
): RecordKeyspace[] {
  const empty = datacenters.filter((name) => members.every(({ dc }) => dc !== name))
  return keyspaces.flatMap((keyspace) => {
    const replication = omitDatacenters(keyspace.replication, empty, members)
    const isChanged = replication !== undefined && replication !== keyspace.replication
    return isChanged ? { ...keyspace, replication } : []
  })
}

/** Applies `listKeyspacesWithout`. Returns the same record if no keyspace changes. */
export function withoutDatacenters(record: RingRecord, datacenters: readonly string[]): RingRecord {
  const changed = listKeyspacesWithout(record, datacenters)
  if (changed.length === 0) return record
  const keyspaces = record.keyspaces.map(
    (keyspace) => changed.find(({ name }) => name === keyspace.name) ?? keyspace,
  )
  return { ...record, keyspaces }
}

/**
 * Returns a replication without the datacenters: the same object if it names none of them, and
 * undefined if no replica would be left. A changed replication also omits other datacenters that
 * have no owner among the `members`, because the planner would reject it otherwise. No replica is
 * lost by that, and the dry run shows it.
 */
export function omitDatacenters(
  replication: Replication,
  datacenters: readonly string[],
  members: readonly RecordMember[],
): Replication | undefined {
  const all = listReplicationFactors(replication)
  if (replication.kind === 'simple' || !all.some(([dc]) => datacenters.includes(dc)))
    return replication
  const withOwners = new Set(members.flatMap((member) => (isTieBreaker(member) ? [] : member.dc)))
  const kept = all.filter(([dc]) => !datacenters.includes(dc) && withOwners.has(dc))
  const hasReplicas = kept.some(([, factor]) => factor.all > 0)
  return hasReplicas ? { kind: 'network', factors: new Map(kept) } : undefined
}

/** Returns the datacenters that have replicas under `current`, and that `wanted` does not mention. */
export function listUnmentionedDatacenters(
  { members }: RingRecord,
  current: Replication,
  wanted: Replication,
): string[] {
  if (wanted.kind === 'simple') return []
  const owners = members.filter((member) => !isTieBreaker(member))
  return sortUnique(owners.map(({ dc }) => dc)).filter((dc) => {
    const factor = current.kind === 'simple' ? current.factor : current.factors.get(dc)
    return (factor?.all ?? 0) > 0 && !wanted.factors.has(dc)
  })
}

/** Adds a factor of 0 for each of these datacenters, which states that it is to have no replicas. */
export function withZeroFactors(wanted: Replication, datacenters: readonly string[]): Replication {
  if (wanted.kind === 'simple') return wanted
  const zeros = datacenters.map((dc) => [dc, { all: 0, transient: 0 }] as const)
  return { kind: 'network', factors: new Map([...wanted.factors, ...zeros]) }
}
