/** Finds the keyspaces whose requests would fail on one node, because it has lost too many replicas. */
import { getTokenRing } from '../../../cluster/plan/layout.ts'
import { majority, type RingRecord } from '../../../cluster/record/record.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { forEachUnderReplicatedRange, getPlacement } from '../../../ring/placement.ts'
import type { Placement } from '../../../ring/placement.ts'

/** Bounds what one outage adds to the history. */
const MAX_LOST_QUORUMS = 8

/**
 * @param dc the node's datacenter
 * @returns for each `LEVEL KEYSPACE` that fails, whether it does so for all keys
 */
export function findLostQuorums(
  record: RingRecord,
  down: ReadonlySet<HostId>,
  dc: string,
): Map<string, boolean> {
  if (down.size === 0 || record.keyspaces.length === 0) return new Map()
  const ring = getTokenRing(record)
  const byPlacement = Map.groupBy(record.keyspaces, (each) => getPlacement(ring, each.replication))
  const lost = [...byPlacement].flatMap(([placement, keyspaces]) =>
    Object.entries(countFailingRanges(placement, down, dc))
      .filter(([, ranges]) => ranges > 0)
      .flatMap(([level, ranges]) =>
        keyspaces.map(({ name }) => [`${level} ${name}`, ranges === ring.size] as const),
      ),
  )
  return new Map(lost.slice(0, MAX_LOST_QUORUMS))
}

/** With replicas in one datacenter only, both levels are the same, and QUORUM stands for them. */
function countFailingRanges(placement: Placement, down: ReadonlySet<HostId>, dc: string) {
  const { quotas, width, ring } = placement
  const local = quotas.length > 1 ? quotas.findIndex((quota) => quota.dc === dc) : -1
  const counts = { LOCAL_QUORUM: 0, QUORUM: 0 }
  const group: number[] = []
  forEachUnderReplicatedRange(placement, down, (position, liveReplicas) => {
    if (liveReplicas < majority(width)) counts.QUORUM++
    if (local < 0) return
    group.length = placement.groupInto(group, position, local)
    const live = group.filter((member) => !down.has(ring.members[member]?.id ?? ''))
    if (live.length < majority(group.length)) counts.LOCAL_QUORUM++
  })
  return counts
}
