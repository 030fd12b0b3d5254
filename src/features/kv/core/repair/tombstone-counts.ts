/**
 * Counts a replica's tombstones, for operators. Each segment is counted when it is repaired, so the
 * total is only as recent as each segment's last round.
 */
import { rangesOverlap, type Range } from '../../../../ring/range.ts'
import { includesReplica, getReplicaPlan } from '../../../../cluster/plan/replica-plan.ts'
import type { RepairRoundView } from './round-admission.ts'

export interface TombstoneCount {
  readonly keyspace: string
  readonly range: Range
  readonly tombstones: number
}

export class TombstoneCounts {
  /** By the keyspace's label. Bounded by the node's repair segments. */
  private readonly counts = new Map<string, readonly TombstoneCount[]>()
  /** The epoch at which the node owns the ranges of all counts. */
  private epoch: number | undefined

  /**
   * Adds a count. It replaces those of overlapping ranges, since other leaders may split segments
   * differently. Counts of ranges that the node no longer owns are dropped.
   */
  add(count: TombstoneCount, view: RepairRoundView): void {
    if (view.record?.epoch !== this.epoch) this.dropUnowned(view)
    const { keyspace, range } = count
    const others = this.counts.get(keyspace)?.filter((other) => !rangesOverlap(other.range, range))
    this.counts.set(keyspace, [...(others ?? []), count])
  }

  /**
   * Returns the number of tombstones in a keyspace.
   * @param keyspace the keyspace's label
   */
  getTotal(keyspace: string): number {
    return this.counts.get(keyspace)?.reduce((sum, { tombstones }) => sum + tombstones, 0) ?? 0
  }

  private dropUnowned({ record, self }: RepairRoundView): void {
    this.epoch = record?.epoch
    for (const [keyspace, counts] of this.counts) {
      const owned = counts.filter(({ range }) => {
        const replicaPlan = record && getReplicaPlan(record, { keyspace, token: range.right })
        return replicaPlan !== undefined && includesReplica(replicaPlan.reads, self)
      })
      if (owned.length === 0) this.counts.delete(keyspace)
      else this.counts.set(keyspace, owned)
    }
  }
}
