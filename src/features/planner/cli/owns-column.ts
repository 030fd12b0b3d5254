/** Compares a plan with the column Owns of its table, and reads the replication from that column. */
import { getOwnership } from '../../../ring/ownership.ts'
import { createPlacement } from '../../../ring/plan.ts'
import { parseFactor } from '../../../ring/replication.ts'
import type { Topology } from '../../../ring/topology.ts'
import type { ImportedNode, ReplicationOptions } from './imported-ring.ts'

/** Tables round a share to a tenth of a percent, or more finely. */
const ROUNDING_ERROR = 0.000_51

/**
 * Returns the replications that the column allows, the more common first. The shares of the nodes
 * that hold one set of replicas add up to the replication factor.
 */
export function inferReplications(owners: readonly ImportedNode[]): ReplicationOptions[] {
  const byDc = [...Map.groupBy(owners, ({ dc }) => dc)].map(
    ([dc, nodes]) => [dc, findFactor(nodes)] as const,
  )
  const total = findFactor(owners)
  if (total === undefined || total === 0) return []
  const simple = { replication_factor: String(total) }
  if (byDc.some(([, factor]) => factor === undefined)) return [simple]
  return [
    Object.fromEntries(
      byDc.flatMap(([dc, factor]) => (factor === 0 ? [] : [[dc, String(factor)]])),
    ),
    simple,
  ]
}

/**
 * Returns the nodes to which a topology gives another share than the column. If the table lacks the
 * tokens, single shares are bound to differ, so only the sums are compared.
 */
export function findDifferingOwners(
  topology: Topology,
  owners: readonly ImportedNode[],
): ImportedNode[] {
  const listed = owners.filter(({ owns }) => owns !== undefined)
  if (listed.length === 0) return []
  const placement = createPlacement(topology)
  const { effective } = getOwnership(placement)
  const shares = new Map(placement.ring.members.map(({ id }, i) => [id, effective[i] ?? 0]))
  const hasTokens = owners.every(({ tokens }) => typeof tokens === 'object')
  const isSimple = topology.replication.kind === 'simple'
  const groups = Map.groupBy(owners, ({ name, dc }) => (hasTokens ? name : isSimple ? '' : dc))
  return [...groups.values()].flatMap((nodes) => {
    const planned = nodes.reduce((sum, { name }) => sum + (shares.get(name) ?? 0), 0)
    const sum = sumShares(nodes)
    return sum === undefined || Math.abs(sum - planned) <= ROUNDING_ERROR * nodes.length
      ? []
      : nodes
  })
}

/** Returns undefined unless the shares add up to a valid factor. */
function findFactor(nodes: readonly ImportedNode[]): number | undefined {
  const sum = sumShares(nodes) ?? NaN
  const isWhole = Math.abs(sum - Math.round(sum)) <= ROUNDING_ERROR * nodes.length
  return isWhole ? parseFactor(String(Math.round(sum)))?.all : undefined
}

/** Returns undefined if a share is unknown. */
function sumShares(nodes: readonly ImportedNode[]): number | undefined {
  const sum = nodes.reduce((total, { owns = NaN }) => total + owns, 0)
  return Number.isNaN(sum) ? undefined : sum
}
