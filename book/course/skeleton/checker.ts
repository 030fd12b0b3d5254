/** An invariant checker: searches the history of a run for an epoch with two rings. */
import type { Millis } from '../../../src/base/machine.ts'
import type { NodeEvent } from '../given/node.ts'

/** One entry of the history: an event, its time, and the node that emitted it. */
export interface HistoryEntry {
  readonly at: Millis
  readonly by: string
  readonly event: NodeEvent
}

export interface Finding {
  /** The number of epochs with a ring. A run without any proves nothing. */
  readonly epochs: number
  /** The first violation, if there is one. `saw` describes it. */
  readonly wrong?: { readonly at: Millis; readonly by: string; readonly saw: string }
}

// ANCHOR: checker
export function checkRings(_history: readonly HistoryEntry[]): Finding {
  // 1. Consider only the events { kind: 'ring', epoch, members }.
  // 2. Remember the first ring of each epoch, and the node that reported it.
  // 3. If any node reports a different ring for that epoch, return the violation.
  // 4. Count the epochs.
  return { epochs: 0 }
}
// ANCHOR_END: checker
