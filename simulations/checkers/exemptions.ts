/**
 * Counts, by reason, how often a checker tolerates something that it would otherwise report. The
 * swarm prints the counts, because an exemption that applies too often hides bugs.
 */
export class Exemptions {
  /** By reason; bounded by the exemptions in the code. */
  readonly counts: Record<string, number> = {}

  /**
   * Records one use of an exemption.
   * @returns always true, so that the call can be the last operand of the exemption's condition
   */
  allow(reason: string): boolean {
    this.counts[reason] = (this.counts[reason] ?? 0) + 1
    return true
  }
}
