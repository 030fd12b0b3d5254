/** Diagnoses a fault from the nodes' counters. */
import type { Report } from '../given/counters.js'

// ANCHOR: doctor
export type Cause =
  /** The process has exited; its host is down; it is in a crash loop; it pauses. */
  | 'ended'
  | 'off'
  | 'restarts'
  | 'stalls'
  /** Its clock runs too fast or too slow. */
  | 'clock'
  /** Its inbound traffic is blocked; its outbound traffic is blocked; it loses packets. */
  | 'deaf'
  | 'mute'
  | 'lossy'
  /** The link between two nodes is down; a partition, reported by its smaller side. */
  | 'wire'
  | 'parted'

export interface Diagnosis {
  readonly cause: Cause
  /** In the order of the reports. */
  readonly nodes: readonly string[]
}

/** Returns undefined for a healthy cluster. */
export function diagnose(_reports: readonly Report[]): Diagnosis | undefined {
  // 1. A process that does not respond, restarts repeatedly, or pauses.
  // 2. A clock with the wrong rate.
  // 3. For each directed link, compare the messages sent with those received.
  // 4. Some links delivered nothing. Do they share a sender or a receiver?
  // 5. Many links lost some messages. Which node do they have in common?
  return undefined
}
// ANCHOR_END: doctor
