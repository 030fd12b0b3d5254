/**
 * Chooses the ownership that tables show. Like nodetool, they count all replicas, and show `?` if
 * the keyspaces differ in replication. Without keyspaces they show the share of a node's own tokens.
 */
import type { NodeStatus } from '../../cluster/reports/status.js'

type NodeShares = Pick<NodeStatus, 'owns' | 'ownsEffective'>

export function getShownShare({ owns, ownsEffective }: NodeShares): number | null {
  return ownsEffective === undefined ? owns : ownsEffective
}

export function formatShare(share: number | null, decimals = 1): string {
  return share === null ? '?' : `${(share * 100).toFixed(decimals)}%`
}

export function hasEffectiveShares(nodes: readonly NodeShares[]): boolean {
  return nodes.some(({ ownsEffective }) => typeof ownsEffective === 'number')
}

/** Returns the line that explains a column of `?`, or no line. */
export function formatOwnershipNote(nodes: readonly NodeShares[]): string[] {
  return nodes.some(({ ownsEffective }) => ownsEffective === null)
    ? ['Note: keyspaces differ in replication. Name one to see its ownership.']
    : []
}
