/**
 * Counts a replica's tombstones, for operators. Each segment is counted when it is repaired, so the
 * total is only as recent as each segment's last round.
 */
import { rangesOverlap, type Range } from '../../../../ring/range.js'
import { includesReplica, getReplicaPlan } from '../../../../cluster/plan/replica-plan.js'
import type { RepairRoundView } from './round-admission.js'

export interface TombstoneCount {
  readonly keyspace: string
  readonly range: Range
  readonly tombstones: number
}

export class TombstoneCounts {
  /** Bounded by the node's repair segments. */
  private counts: readonly TombstoneCount[] = []

  /**
   * Adds a count. It replaces those of overlapping ranges, since other leaders may split segments
   * differently. Counts of ranges that the node no longer owns are dropped.
   */
  add(count: TombstoneCount, { record, self }: RepairRoundView): void {
    const { keyspace, range } = count
    const others = this.counts.filter((other) => {
      const location = { keyspace: other.keyspace, token: other.range.right }
      const replicaPlan = record && getReplicaPlan(record, location)
      const isOwned = replicaPlan !== undefined && includesReplica(replicaPlan.reads, self)
      return isOwned && (other.keyspace !== keyspace || !rangesOverlap(other.range, range))
    })
    this.counts = [...others, count]
  }

  /**
   * Returns the number of tombstones in a keyspace.
   * @param keyspace the keyspace's label
   */
  getTotal(keyspace: string): number {
    const matching = this.counts.filter((count) => count.keyspace === keyspace)
    return matching.reduce((sum, { tombstones }) => sum + tombstones, 0)
  }
}
