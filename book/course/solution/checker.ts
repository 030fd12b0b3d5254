/** An invariant checker: searches the history of a run for an epoch with two rings. */
import type { Millis } from '../../../src/base/machine.ts'
import type { NodeEvent } from '../given/node.ts'

// ANCHOR: finding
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
// ANCHOR_END: finding

// ANCHOR: checker
export function checkRings(history: readonly HistoryEntry[]): Finding {
  const rings = new Map<number, { members: string; by: string }>()
  for (const { at, by, event } of history) {
    if (event.kind !== 'ring') continue
    const { epoch, members } = event
    const first = rings.get(epoch) ?? { members, by }
    rings.set(epoch, first)
    if (first.members === members) continue
    const saw = `epoch ${epoch} has one ring on ${first.by} and another on ${by}`
    return { epochs: rings.size, wrong: { at, by, saw } }
  }
  return { epochs: rings.size }
}
// ANCHOR_END: checker
