/** Estimates the size of each keyspace from the loads that the nodes gossip. */
import { at } from '../../../base/assert.ts'
import { memoize } from '../../../base/collections/cache.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { getOwnership } from '../../../ring/ownership.ts'
import type { Placement } from '../../../ring/placement.ts'
import type { RecordKeyspace } from '../../record/record.ts'
import { hashKeyspace, type MemberLoad } from '../wire/load-metadata.ts'

/** The bytes in one full replica of each keyspace. */
export type KeyspaceBytes = ReadonlyMap<RecordKeyspace, number>

interface PlacedKeyspace {
  readonly keyspace: RecordKeyspace
  /** The placement of the data that the nodes have now. */
  readonly old: Placement
}

interface KeyspaceEstimates {
  readonly estimates: KeyspaceBytes
  readonly isComplete: boolean
  /** The keyspaces of which a node's part is only assumed, because its load has several. */
  readonly guessed: ReadonlySet<RecordKeyspace>
}

/**
 * Estimates the bytes in one full replica of each keyspace. Where a node publishes no size for some
 * keyspaces, they are assumed to be equally large. An owner that publishes no load, such as one
 * that has long been down, is assumed to be like the others, and the estimate is not complete.
 */
export function estimateKeyspaceBytes(
  plans: readonly PlacedKeyspace[],
  loads: ReadonlyMap<HostId, MemberLoad>,
): KeyspaceEstimates {
  const nodes = new Map(
    [...loads].map(([hostId, { bytes, keyspaces: listed = new Map<number, number>() }]) => {
      const unlistedBytes = [...listed.values()].reduce((rest, size) => rest - size, bytes)
      return [hostId, { listed, unlistedBytes, unlistedShare: 0 }]
    }),
  )
  // Keyspaces with the same replication share their placement.
  const getOwners = memoize((placement: Placement) => {
    const { effective } = getOwnership(placement)
    const all = placement.ring.members
      .map(({ id }, i) => ({ node: nodes.get(id), share: at(effective, i) }))
      .filter(({ share }) => share > 0)
    const known = all.flatMap(({ node, share }) => (node === undefined ? [] : { node, share }))
    const knownShare = known.reduce((sum, { share }) => sum + share, 0)
    return { known, knownShare, areAllKnown: known.length === all.length }
  })
  for (const { keyspace, old } of plans) {
    const hash = hashKeyspace(keyspace)
    for (const { node, share } of getOwners(old).known)
      if (!node.listed.has(hash)) node.unlistedShare += share
  }
  const estimates = new Map<RecordKeyspace, number>()
  const guessed = new Set<RecordKeyspace>()
  for (const { keyspace, old } of plans) {
    const hash = hashKeyspace(keyspace)
    const { known, knownShare } = getOwners(old)
    let bytes = 0
    for (const { node, share } of known)
      bytes += node.listed.get(hash) ?? (node.unlistedBytes * share) / node.unlistedShare
    if (known.length > 0) estimates.set(keyspace, bytes / knownShare)
    if (plans.length > 1 && known.some(({ node }) => !node.listed.has(hash))) guessed.add(keyspace)
  }
  const isComplete = estimates.size > 0 && plans.every(({ old }) => getOwners(old).areAllKnown)
  return { estimates, isComplete, guessed }
}
