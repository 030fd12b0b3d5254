/** Alerting: which symptoms page an operator, and which only open a ticket. */
import type { Millis } from '../../../src/base/machine.ts'
import type { Minute } from '../given/minute.ts'
import type { Slos } from './slos.ts'

// ANCHOR: alerts
/** Returns the lowest latency within which this fraction of the writes completed; 0 if none. */
export function percentile(writes: readonly Millis[], fraction: number): Millis {
  return writes.toSorted((a, b) => a - b)[Math.ceil(fraction * writes.length) - 1] ?? 0
}

/** Returns whether to page an operator now. The last element is the most recent minute. */
export function shouldPage(minutes: readonly Minute[]): boolean {
  const last = minutes.slice(-3)
  return last.length === 3 && last.every(({ writes }) => percentile(writes, 0.99) > 250)
}

/** Returns the SLOs that need a ticket: those violated in any of these minutes. */
export function listTickets(minutes: readonly Minute[], slos: Slos): string[] {
  const names = ['notice', 'alarms', 'bytes'] as const
  return names.filter((name) => minutes.some((minute) => minute[name] > slos[name]))
}
// ANCHOR_END: alerts
