/** Diagnoses a fault from the nodes' counters. */
import type { Report } from '../given/counters.ts'

// ANCHOR: doctor
export type Cause =
  | 'exited'
  | 'host-down'
  | 'crash-loop'
  | 'pauses'
  /** The node's clock runs too fast or too slow. */
  | 'clock-drift'
  | 'inbound-blocked'
  | 'outbound-blocked'
  | 'packet-loss'
  /** Two nodes cannot reach each other, but both reach all others. */
  | 'link-down'
  /** Reported with the nodes of the smaller side. */
  | 'partition'

export interface Diagnosis {
  readonly cause: Cause
  /** In the order of the reports. */
  readonly nodes: readonly string[]
}

/** Returns undefined for a healthy cluster. */
export function diagnose(_reports: readonly Report[]): Diagnosis | undefined {
  // 1. Find a node from which no other node has received a message.
  // 2. Report it as `host-down`.
  return undefined
}
// ANCHOR_END: doctor
