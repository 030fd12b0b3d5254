/**
 * The purge watermarks of repair segments. They are cached for each `WatermarkMap`, because even an
 * idle node needs those of all its segments, for each report and each turn.
 */
import { memoize } from '../../../../base/collections/cache.ts'
import type { Millis } from '../../../../base/machine.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import { getRangeSpans } from '../row.ts'
import type { WatermarkMap } from '../store/repair-watermarks.ts'
import type { RepairSegment } from './segment.ts'

interface LowestWatermark {
  readonly keyspace: string
  readonly lowest: Millis
  /** The replicas of the segments that have it. */
  readonly replicas: readonly HostId[]
}

export const getSegmentWatermarks = memoize((watermarks: WatermarkMap) => {
  const ofSegment = memoize(({ keyspace, range }: RepairSegment): Millis => {
    const spans = getRangeSpans(keyspace, range)
    return Math.min(...spans.map((span) => watermarks.lowestIn(span).purgeWatermark))
  })
  /** In the order of the keyspaces' labels. */
  const lowestByKeyspace = memoize((all: readonly RepairSegment[]): readonly LowestWatermark[] => {
    const byKeyspace = Map.groupBy(all, ({ keyspace }) => keyspace)
    return [...byKeyspace.keys()].sort().map((keyspace) => {
      const segments = byKeyspace.get(keyspace) ?? []
      const lowest = Math.min(...segments.map(ofSegment))
      const replicas = segments.flatMap((each) => (ofSegment(each) === lowest ? each.replicas : []))
      return { keyspace, lowest, replicas: [...new Set(replicas)] }
    })
  })
  return { ofSegment, lowestByKeyspace }
})
