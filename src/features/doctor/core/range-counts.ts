/** Counts the ranges that are under-replicated or unavailable while some nodes are absent. */
import { groupBy } from '../../../base/group-by.js'
import type { HostId } from '../../../gossip/identity.js'
import {
  forEachUnderReplicatedRange,
  getPlacement,
  type Placement,
} from '../../../ring/placement.js'
import { getMovePlacements } from '../../../cluster/plan/affected-ranges.js'
import { getTokenRing } from '../../../cluster/plan/layout.js'
import { majority, type RecordKeyspace, type RingRecord } from '../../../cluster/record/record.js'
import type {
  DatacenterAvailability,
  RangeCounts,
} from '../../../reports/findings/data-findings.js'

interface KeyspaceRangeCounts extends RangeCounts {
  /** The largest number of ranges that would lose their quorum if one more node failed. */
  readonly atRisk: number
}

/** @param absent the nodes that are down or reject writes */
export function countKeyspaceRanges(
  record: RingRecord,
  keyspace: RecordKeyspace,
  absent: ReadonlySet<HostId>,
): KeyspaceRangeCounts {
  const current = countRanges(getPlacement(getTokenRing(record), keyspace.replication), absent)
  // While a range moves, requests also need a quorum of its new replicas.
  const pending = record.moves.map((move) =>
    countRanges(getMovePlacements(record, move, keyspace)[1], absent),
  )
  return [current, ...pending].find(({ unavailable }) => unavailable > 0) ?? current
}

/** Returns undefined unless the keyspace has replicas in several datacenters. */
export function assessDatacenters(
  record: RingRecord,
  keyspace: RecordKeyspace,
  absent: ReadonlySet<HostId>,
): DatacenterAvailability | undefined {
  const current = getPlacement(getTokenRing(record), keyspace.replication)
  const dcs = current.quotas.map(({ dc }) => dc).sort()
  if (dcs.length < 2) return undefined
  const failing = new Set<string>()
  let hasReplicas = true
  const pending = record.moves.map((move) => getMovePlacements(record, move, keyspace)[1])
  for (const placement of [current, ...pending])
    forEachUnderReplicatedRange(placement, absent, (position, available) => {
      if (available === 0) hasReplicas = false
      for (const [dc, replicas] of groupBy(placement.replicasAt(position), ({ dc }) => dc))
        if (replicas.filter(({ id }) => !absent.has(id)).length < majority(replicas.length))
          failing.add(dc)
    })
  const withQuorum = dcs.filter((dc) => !failing.has(dc))
  return { withQuorum, withoutQuorum: [...failing].sort(), hasReplicas }
}

/** The sums over all keyspaces; null if there is no keyspace. */
export function countAllRanges(
  record: RingRecord,
  absent: ReadonlySet<HostId>,
): RangeCounts | null {
  if (record.keyspaces.length === 0) return null
  const sums = { total: 0, underReplicated: 0, unavailable: 0 }
  for (const keyspace of record.keyspaces) {
    const counts = countKeyspaceRanges(record, keyspace, absent)
    sums.total += counts.total
    sums.underReplicated += counts.underReplicated
    sums.unavailable += counts.unavailable
  }
  return sums
}

function countRanges(placement: Placement, absent: ReadonlySet<HostId>): KeyspaceRangeCounts {
  const counts = { total: placement.ring.size, underReplicated: 0, unavailable: 0, atRisk: 0 }
  if (absent.size === 0) return counts
  const quorum = majority(placement.width)
  /** For each node, the ranges that have exactly a quorum, with that node in it. */
  const dependent = new Map<HostId, number>()
  forEachUnderReplicatedRange(placement, absent, (position, available) => {
    counts.underReplicated++
    if (available < quorum) counts.unavailable++
    if (available !== quorum) return
    for (const { id } of placement.replicasAt(position))
      if (!absent.has(id)) dependent.set(id, (dependent.get(id) ?? 0) + 1)
  })
  return { ...counts, atRisk: Math.max(0, ...dependent.values()) }
}
