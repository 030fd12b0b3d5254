/** Estimates the size of each keyspace from the loads that the nodes gossip. */
import { groupBy } from '../../../base/group-by.js'
import type { HostId } from '../../../gossip/identity.js'
import { getOwnership } from '../../../ring/ownership.js'
import type { Placement } from '../../../ring/placement.js'
import type { RecordKeyspace } from '../../record/record.js'
import { hashKeyspace, type MemberLoad } from '../wire/load-metadata.js'

/** The bytes in one full replica of each keyspace. */
export type KeyspaceBytes = ReadonlyMap<RecordKeyspace, number>

interface PlacedKeyspace {
  readonly keyspace: RecordKeyspace
  /** The placement of the data that the nodes have now. */
  readonly old: Placement
}

/**
 * Estimates the bytes in one full replica of each keyspace. Where a node publishes no size for some
 * keyspaces, they are assumed to be equally large. An owner that publishes no load, such as one
 * that has long been down, is assumed to be like the others, and the estimate is not complete.
 */
export function estimateKeyspaceBytes(
  plans: readonly PlacedKeyspace[],
  loads: ReadonlyMap<HostId, MemberLoad>,
): { readonly estimates: KeyspaceBytes; readonly isComplete: boolean } {
  const holdings = plans.flatMap(({ keyspace, old }) => {
    const { effective } = getOwnership(old)
    const hash = hashKeyspace(keyspace)
    return old.ring.members
      .map(({ id }, i) => ({
        hostId: id,
        keyspace,
        hash,
        share: effective[i] ?? 0,
      }))
      .filter(({ share }) => share > 0)
  })
  const known = holdings.filter(({ hostId }) => loads.has(hostId))
  const knownShares = new Map<RecordKeyspace, number>()
  for (const { keyspace, share } of known)
    knownShares.set(keyspace, (knownShares.get(keyspace) ?? 0) + share)
  const estimates = new Map<RecordKeyspace, number>()
  for (const [hostId, held] of groupBy(known, (holding) => holding.hostId)) {
    const load = loads.get(hostId)
    if (load === undefined) continue
    const listedBytes = [...(load.keyspaces?.values() ?? [])].reduce((sum, size) => sum + size, 0)
    const unlistedShare = held
      .filter(({ hash }) => load.keyspaces?.has(hash) !== true)
      .reduce((sum, { share }) => sum + share, 0)
    for (const { keyspace, hash, share } of held) {
      const bytes =
        load.keyspaces?.get(hash) ?? ((load.bytes - listedBytes) * share) / unlistedShare
      estimates.set(
        keyspace,
        (estimates.get(keyspace) ?? 0) + bytes / (knownShares.get(keyspace) ?? 1),
      )
    }
  }
  return { estimates, isComplete: known.length > 0 && known.length === holdings.length }
}
