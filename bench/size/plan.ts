/** What happens to a cluster in every run of bench/README.md. memberlist/main.go has the same numbers. */
import type { Millis } from '../../src/base/machine.js'

/** A tenth restarts within this time, one after the other at an even pace. */
export const RESTARTS: Millis = 60_000
/** Each is stopped in good order, and starts again after this time. */
export const AWAY: Millis = 2000

/** Which of so many nodes restart, and when. Never the first few, which are the seeds. */
export function restarts(nodes: number): { readonly index: number; readonly at: Millis }[] {
  const count = Math.floor(nodes / 10)
  return Array.from({ length: count }, (_, i) => ({
    index: i * 10 + 5,
    at: (i * RESTARTS) / count,
  }))
}
