/** Judges the findings about the layout of a ring. Their cause is no fault, but the ring's record. */
import { groupBy } from '../../../../src/base/group-by.js'
import type { RingRecord } from '../../../../src/cluster/record/record.js'
import type { Finding } from '../../../../src/reports/finding.js'
import { judgeBalance } from '../../ring/checkers/ring-balance.js'

/** A rack is small if another has at least this many times its nodes. */
const SMALL_RACK_RATIO = 3

/** Whether the finding is about the layout, and the checker's own measure of the record confirms it. */
export function isTrueOfLayout({ code, evidence }: Finding<string>, record: RingRecord): boolean {
  if (record.moves.length > 0) return false
  // A ring that is due for an automatic rebalance needs no operator, and so no warning.
  if (code === 'ring.uneven') return judgeBalance(record) === 'no gain'
  if (code !== 'rack.small' || !('rack' in evidence)) return false
  const racks = [...groupBy(record.members, ({ rack }) => rack)]
  const largest = Math.max(...racks.map(([, members]) => members.length))
  return racks.some(
    ([rack, members]) => rack === evidence.rack && SMALL_RACK_RATIO * members.length <= largest,
  )
}
