/**
 * Counts a replica's tombstones, for operators. Each segment is counted when it is repaired, so the
 * total is only as recent as each segment's last round.
 */
import { meet, type Range } from '../../ring/range.js'
import { keeps, placesOf } from '../../cluster/plan/places.js'
import type { RoundSight } from './permit.js'

export interface MarkCount {
  readonly keyspace: string
  readonly range: Range
  readonly marks: number
}

export class MarkCounts {
  /** Bounded by the node's repair segments. */
  private counts: readonly MarkCount[] = []

  /**
   * Adds a count. It replaces those of overlapping ranges, since other leaders may split segments
   * differently. Counts of ranges that the node no longer owns are dropped.
   */
  add(count: MarkCount, { record, self }: RoundSight): void {
    const { keyspace, range } = count
    const others = this.counts.filter((other) => {
      const place = { keyspace: other.keyspace, token: other.range.right }
      const places = record && placesOf(record, place)
      const isKept = places !== undefined && keeps(places.reads, self)
      return isKept && (other.keyspace !== keyspace || !meet(other.range, range))
    })
    this.counts = [...others, count]
  }

  /**
   * Returns the number of tombstones in a keyspace.
   * @param keyspace the keyspace's label
   */
  of(keyspace: string): number {
    const own = this.counts.filter((count) => count.keyspace === keyspace)
    return own.reduce((sum, { marks }) => sum + marks, 0)
  }
}
