/** Judges the findings about the layout of a ring. Their cause is no fault, but the ring's record. */
import { getAllocationReplication, getTokenRing } from '../../../../src/cluster/plan/layout.ts'
import { predictRebalance } from '../../../../src/cluster/plan/rebalancing.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import type { Finding } from '../../../../src/reports/finding.ts'
import { getPlacement } from '../../../../src/ring/placement.ts'
import { findHighest, findIdealShares, measureImbalances } from '../../ring/checkers/imbalance.ts'
import { judgeBalance } from '../../ring/checkers/ring-balance.ts'

/** A rack is small if another has at least this many times its nodes. */
const SMALL_RACK_RATIO = 3
/** The finding shows two decimal places. */
const IMBALANCE_TOLERANCE = 0.005

/** Whether the finding is about the layout, and the checker's own measure of the record confirms it. */
export function isTrueOfLayout({ code, evidence }: Finding<string>, record: RingRecord): boolean {
  if (record.moves.length > 0) return false
  if (code === 'ring.uneven')
    return 'imbalance' in evidence && needsManualRebalance(record, Number(evidence.imbalance))
  if (code !== 'rack.small' || !('rack' in evidence)) return false
  const racks = [...Map.groupBy(record.members, ({ rack }) => rack)]
  const largest = Math.max(...racks.map(([, members]) => members.length))
  return racks.some(
    ([rack, members]) => rack === evidence.rack && SMALL_RACK_RATIO * members.length <= largest,
  )
}

/** Whether the ring has this imbalance, a rebalance would lower it, and no automatic one is due. */
function needsManualRebalance(record: RingRecord, reportedImbalance: number): boolean {
  const replication = getAllocationReplication(record, [])
  const placement = getPlacement(getTokenRing(record), replication)
  const rebalanced = getPlacement(predictRebalance(record), replication)
  const idealShares = findIdealShares(placement)
  const imbalance = findHighest(measureImbalances(placement, idealShares))
  return (
    Math.abs(imbalance - reportedImbalance) <= IMBALANCE_TOLERANCE &&
    findHighest(measureImbalances(rebalanced, idealShares)) < imbalance &&
    judgeBalance(record) === 'no gain'
  )
}
