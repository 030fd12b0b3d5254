/**
 * Named counters for gossip metrics, such as probes, suspicions, anti-entropy runs and dropped
 * packets by reason.
 */
export class Counters {
  /** Bounded: counter names are string literals in the gossip code. */
  private readonly counts = new Map<string, number>()

  add(name: string, by = 1): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + by)
  }

  get(name: string): number {
    return this.counts.get(name) ?? 0
  }

  /** Returns all counters, sorted by name. */
  snapshot(): Record<string, number> {
    return Object.fromEntries([...this.counts].sort(([a], [b]) => (a < b ? -1 : 1)))
  }
}
