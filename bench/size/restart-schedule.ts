/**
 * The restart schedule of the benchmarks in bench/README.md. memberlist/main.go uses the same
 * numbers.
 */
import type { Millis } from '../../src/base/machine.ts'

/** A tenth of the nodes restart during this period, at even intervals. */
export const RESTART_PHASE_MS: Millis = 60_000
/** Each node is stopped gracefully and started again after this time. */
export const RESTART_DOWNTIME_MS: Millis = 2000

/** Selects the nodes that restart, and when. The first few nodes are seeds and never restart. */
export function scheduleRestarts(nodes: number): { readonly index: number; readonly at: Millis }[] {
  const count = Math.floor(nodes / 10)
  return Array.from({ length: count }, (_, i) => ({
    index: i * 10 + 5,
    at: (i * RESTART_PHASE_MS) / count,
  }))
}
