/** Derives a node's outages, and their causes, from the evidence about it. */
import type { EvidenceEntry } from '../../../../client/api/response-schemas.ts'

export interface OutagePeriod {
  /** Epoch milliseconds. */
  readonly from: number
  /** Null while the outage lasts. */
  readonly to: number | null
  readonly cause: string
}

/** An agent keeps only this many evidence entries per node, dropping the oldest. */
const MAX_EVIDENCE_ENTRIES = 32
const UNAVAILABLE_KINDS = new Set(['down', 'left', 'removed', 'replaced'])

/** Returns the outages, oldest first, as far back as the evidence goes. */
export function findOutages(evidence: readonly EvidenceEntry[]): OutagePeriod[] {
  const outages: OutagePeriod[] = []
  let open: OutagePeriod | undefined
  for (const { time, kind, detail } of evidence) {
    if (UNAVAILABLE_KINDS.has(kind)) open ??= { from: time, to: null, cause: detail }
    else if (kind === 'up' && open !== undefined) {
      outages.push({ ...open, to: time })
      open = undefined
    }
  }
  return open === undefined ? outages : [...outages, open]
}

/**
 * For a node with no outage in its evidence, returns since when it is known to have been up, in
 * epoch milliseconds. Undefined means since it was first seen. Repeated suspicions quickly push
 * older outages out of the evidence.
 */
export function findUpSince(evidence: readonly EvidenceEntry[]): number | undefined {
  if (evidence.length < MAX_EVIDENCE_ENTRIES) return undefined
  return (evidence.findLast(({ kind }) => kind === 'up') ?? evidence[0])?.time
}

/** Returns the latest outages first. An agent's own stalls get only the room that others leave. */
export function selectEarlierOutages(
  outages: readonly OutagePeriod[],
  count: number,
): OutagePeriod[] {
  return outages
    .toReversed()
    .sort((a, b) => Number(a.cause === 'stall') - Number(b.cause === 'stall'))
    .slice(0, count)
    .sort((a, b) => b.from - a.from)
}
