/**
 * Finds the keyspaces to which lost rows may belong. The rows of a keyspace are consecutive, so
 * those are the keyspaces on both sides of a gap, and those of which no row was read.
 */
export class GapTracker {
  hasGaps = false
  private readonly names: readonly string[]
  private readonly seen = new Set<string>()
  private readonly besideGap = new Set<string>()
  private last: string | undefined
  private isInGap = false

  /** @param names the keyspaces of the snapshot */
  constructor(names: readonly string[]) {
    this.names = names
  }

  addRow(keyspace: string): void {
    if (this.isInGap) this.besideGap.add(keyspace)
    this.isInGap = false
    this.seen.add(keyspace)
    this.last = keyspace
  }

  addGap(): void {
    if (this.last !== undefined) this.besideGap.add(this.last)
    this.isInGap = true
    this.hasGaps = true
  }

  /** Without a known gap, rows may be missing anywhere. */
  listAffectedKeyspaces(): string[] {
    return this.names.filter(
      (name) => !this.hasGaps || this.besideGap.has(name) || !this.seen.has(name),
    )
  }
}
