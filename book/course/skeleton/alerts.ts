/** Alerting: which symptoms page an operator, and which only open a ticket. */
import type { Millis } from '../../../src/base/machine.ts'
import type { Minute } from '../given/minute.ts'
import type { Slos } from './slos.ts'

// ANCHOR: alerts
/** Returns the lowest latency within which this fraction of the writes completed; 0 if none. */
export function percentile(_writes: readonly Millis[], _fraction: number): Millis {
  // 1. For 200 writes and the fraction 0.99, it is the 198th fastest.
  return NaN
}

/** Returns whether to page an operator now. The last element is the most recent minute. */
export function shouldPage(_minutes: readonly Minute[]): boolean {
  // 2. Page for a symptom that users notice and that persists.
  return false
}

/** Returns the SLOs that need a ticket: those violated in any of these minutes. */
export function listTickets(_minutes: readonly Minute[], _slos: Slos): string[] {
  // 3. Consider `notice`, `alarms` and `bytes`.
  return []
}
// ANCHOR_END: alerts
