/**
 * Tells a lasting overload from a busy moment. Its finding stays on this agent, because gossip about
 * an overload would add to it.
 */
import type { Millis } from '../../../base/machine.ts'
import { createFinding, type Finding } from '../../../reports/finding.ts'

export const OVERLOAD_SAMPLE_INTERVAL_MS: Millis = 10_000
const SAMPLES_PER_MINUTE = 60_000 / OVERLOAD_SAMPLE_INTERVAL_MS

/** Reports an overload once it has added up to a minute. A minute without any ends it. */
export class OverloadTracker {
  /** Since the last calm minute. */
  private overloadedSamples = 0
  /** Since the last overloaded sample. */
  private calmSamples = 0
  private lateness: Millis = 0

  /** @param lateness by how much the responses of several members are late now, or 0 */
  addSample(lateness: Millis): void {
    if (lateness > 0) {
      this.overloadedSamples++
      this.calmSamples = 0
      this.lateness = lateness
    } else if (++this.calmSamples >= SAMPLES_PER_MINUTE) this.overloadedSamples = 0
  }

  listFindings(): Finding[] {
    if (this.overloadedSamples < SAMPLES_PER_MINUTE) return []
    return [createFinding('cluster.overloaded', { latenessMs: Math.ceil(this.lateness) })]
  }
}
