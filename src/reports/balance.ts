/**
 * The balance that `status` and the doctor report: by data if the sizes of the keyspaces are known,
 * and otherwise by ownership.
 *
 * A node's data is its ownership of each keyspace times the size of that keyspace. Its own load is
 * not used directly: that is up to 10 % out of date, and lags behind a movement. Such errors change
 * only the weights of the keyspaces here. Keys that are larger than others do not show.
 */
import { at } from '../base/assert.ts'
import type { HostId } from '../gossip/identity.ts'
import { findFullestNodes, getFairShares } from '../ring/imbalance.ts'
import { getOwnership } from '../ring/ownership.ts'
import { getPlacement } from '../ring/placement.ts'
import type { Ring } from '../ring/ring.ts'
import {
  estimateKeyspaceBytes,
  type KeyspaceBytes,
} from '../cluster/changes/preview/keyspace-sizes.ts'
import type { MemberLoad } from '../cluster/changes/wire/load-metadata.ts'
import { getOwnershipPlacement } from '../cluster/plan/balanced-ownership.ts'
import { getTokenRing, listBalancedReplications } from '../cluster/plan/layout.ts'
import { getNodeName, type RingRecord } from '../cluster/record/record.ts'

/**
 * A small embedded store measures keyspaces without its write buffer of 16 MiB. Below this mean load,
 * the sizes are therefore missing, or credit recent rows to the keyspaces that had rows earlier.
 */
const MIN_MEAN_LOAD_BYTES = 64 * 2 ** 20

/** The API returns it as JSON. */
export interface BalanceReport {
  readonly measure: 'data' | 'ownership'
  /** The name of the node that exceeds its fair share most. */
  readonly fullest: string
  readonly imbalance: number
}

interface NodeRatio {
  readonly hostId: HostId
  readonly ratio: number
}

/** Returns null if no node owns anything. */
export function describeBalance(
  record: RingRecord,
  loads: ReadonlyMap<HostId, MemberLoad>,
): BalanceReport | null {
  const sizes = findKeyspaceSizes(record, loads)
  const byData = sizes && findFullestByData(getTokenRing(record), sizes)
  const fullest = byData ?? findFullestByOwnership(record)
  if (fullest === undefined) return null
  return {
    measure: byData === undefined ? 'ownership' : 'data',
    fullest: getNodeName(record, fullest.hostId),
    imbalance: fullest.ratio,
  }
}

/**
 * Returns undefined if there is too little data, or if a keyspace has no replica on a node that
 * reports sizes, or if most nodes report none.
 */
export function findKeyspaceSizes(
  record: RingRecord,
  loads: ReadonlyMap<HostId, MemberLoad>,
): KeyspaceBytes | undefined {
  const ring = getTokenRing(record)
  // A node lists no keyspaces if it cannot measure them. A sole keyspace or an empty node needs no list.
  const isItemized = ({ bytes, keyspaces }: MemberLoad): boolean =>
    record.keyspaces.length === 1 || bytes === 0 || (keyspaces?.size ?? 0) > 0
  const usable = new Map([...loads].filter(([id, load]) => ring.has(id) && isItemized(load)))
  const total = [...usable.values()].reduce((sum, { bytes }) => sum + bytes, 0)
  if (usable.size * 2 <= ring.members.length || total < usable.size * MIN_MEAN_LOAD_BYTES)
    return undefined
  const placed = record.keyspaces.map((keyspace) => {
    return { keyspace, old: getPlacement(ring, keyspace.replication) }
  })
  const { estimates } = estimateKeyspaceBytes(placed, usable)
  const isKnown = placed.every(({ keyspace, old }) => old.width === 0 || estimates.has(keyspace))
  return isKnown ? estimates : undefined
}

/** Returns undefined if all keyspaces are empty. */
export function findFullestByData(ring: Ring, sizes: KeyspaceBytes): NodeRatio | undefined {
  const nodes = ring.members.map(({ id }) => ({ hostId: id, bytes: 0, fairBytes: 0 }))
  for (const [{ replication }, size] of sizes) {
    const placement = getPlacement(ring, replication)
    const { effective } = getOwnership(placement)
    const fairShares = getFairShares(placement)
    nodes.forEach((node, i) => {
      node.bytes += size * at(effective, i)
      node.fairBytes += size * at(fairShares, i)
    })
  }
  // A datacenter that holds only nearly empty keyspaces fills no disk.
  const mean = nodes.reduce((sum, { fairBytes }) => sum + fairBytes, 0) / nodes.length
  const minBytes = Math.min(MIN_MEAN_LOAD_BYTES, mean / 2)
  return findHighest(
    nodes
      .filter(({ bytes }) => bytes > minBytes)
      .map(({ hostId, bytes, fairBytes }) => ({ hostId, ratio: bytes / fairBytes })),
  )
}

function findFullestByOwnership(record: RingRecord): NodeRatio | undefined {
  const placement = getOwnershipPlacement(getTokenRing(record), listBalancedReplications(record))
  return findHighest(
    findFullestNodes(placement).map(({ fullest, ratio }) => ({ hostId: fullest.id, ratio })),
  )
}

function findHighest(nodes: readonly NodeRatio[]): NodeRatio | undefined {
  return nodes.length === 0 ? undefined : nodes.reduce((a, b) => (b.ratio > a.ratio ? b : a))
}
