/**
 * Finds the ranges that move into a datacenter without a replica of them, as when a keyspace gains
 * a datacenter. If such a range has several new replicas there, one fetches the rows over the link
 * and the others copy them from it. That first copy is called a prefill.
 */
import type { Member } from './member.ts'
import type { Placement } from './placement.ts'
import type { Range } from './range.ts'
import { diffPlacements } from './transfer.ts'

export interface ImportedRange {
  readonly range: Range
  readonly oldReplicas: readonly Member[]
  /**
   * The new replicas in one datacenter. The first fetches the rows over the link. They are in ring
   * order, which spreads that work over the datacenter.
   */
  readonly targets: readonly Member[]
}

/** Returns one entry for each range and each datacenter that gains its first replicas of it. */
export function listImportedRanges(before: Placement, after: Placement): ImportedRange[] {
  return diffPlacements(before, after).flatMap(({ range, replicas }) => {
    const { oldReplicas, newReplicas } = replicas
    if (oldReplicas.length === 0) return []
    const importers = newReplicas.filter(({ dc }) => oldReplicas.every((old) => old.dc !== dc))
    return Array.from(Map.groupBy(importers, ({ dc }) => dc).values(), (targets) => ({
      range,
      oldReplicas,
      targets,
    }))
  })
}
