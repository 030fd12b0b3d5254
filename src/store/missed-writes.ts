/** Where replicas, the local one included, may lack writes. It holds neither keys nor values. */
import type { TokenInterval } from './row-storage.ts'

/** Intervals that start in the same 256th of the ring are joined, which bounds their number. */
const SLOT_SHIFT = 56n

export interface MissedIntervals {
  readonly hostId: string
  readonly keyspace: string
  readonly intervals: TokenInterval[]
}

interface Entry {
  readonly hostId: string
  readonly keyspace: string
  readonly slots: Map<bigint, TokenInterval>
}

export class MissedWriteTable {
  /** Bounded by the replicas and keyspaces. */
  private readonly entries = new Map<string, Entry>()

  add(hostId: string, keyspace: string, { first, last }: TokenInterval): void {
    const name = `${hostId} ${keyspace}`
    const entry: Entry = this.entries.get(name) ?? { hostId, keyspace, slots: new Map() }
    this.entries.set(name, entry)
    const known = entry.slots.get(first >> SLOT_SHIFT) ?? { first, last }
    entry.slots.set(first >> SLOT_SHIFT, {
      first: known.first < first ? known.first : first,
      last: known.last > last ? known.last : last,
    })
  }

  list(): MissedIntervals[] {
    return [...this.entries.values()].map(({ hostId, keyspace, slots }) => {
      return { hostId, keyspace, intervals: [...slots.values()] }
    })
  }

  /** Removes intervals that `list` returned, except those in which a write was missed since. */
  remove({ hostId, keyspace, intervals }: MissedIntervals): void {
    const name = `${hostId} ${keyspace}`
    const slots = this.entries.get(name)?.slots
    for (const interval of intervals)
      if (slots?.get(interval.first >> SLOT_SHIFT) === interval)
        slots.delete(interval.first >> SLOT_SHIFT)
    if (slots?.size === 0) this.entries.delete(name)
  }
}
