/** Derives a node's outages, and their causes, from the evidence about it. */
import type { EvidenceLine } from '../../client/answers.js'

export interface TimeAway {
  /** Epoch milliseconds. */
  readonly from: number
  /** Null while the outage lasts. */
  readonly to: number | null
  readonly why: string
}

/** An agent keeps only this many evidence entries per node, dropping the oldest. */
const KEPT = 32
const AWAY = new Set(['down', 'left', 'removed', 'replaced'])

/** Returns the outages, oldest first, as far back as the evidence goes. */
export function absencesIn(evidence: readonly EvidenceLine[]): TimeAway[] {
  const found: TimeAway[] = []
  let open: TimeAway | undefined
  for (const { time, kind, detail } of evidence) {
    if (AWAY.has(kind)) open ??= { from: time, to: null, why: detail }
    else if (kind === 'up' && open !== undefined) {
      found.push({ ...open, to: time })
      open = undefined
    }
  }
  return open === undefined ? found : [...found, open]
}

/**
 * For a node with no outage in its evidence, returns since when it is known to have been up, in
 * epoch milliseconds. Undefined means since it was first seen. Repeated suspicions quickly push
 * older outages out of the evidence.
 */
export function thereSince(evidence: readonly EvidenceLine[]): number | undefined {
  if (evidence.length < KEPT) return undefined
  return (evidence.findLast(({ kind }) => kind === 'up') ?? evidence[0])?.time
}
