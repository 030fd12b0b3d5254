/**
 * The ownership that the terminal and the dashboard show, and the sentence that names its
 * replication. `cluster/plan/balanced-ownership.ts` defines it.
 *
 * For nodes that are given without it, tables follow nodetool: they count all replicas if the
 * keyspaces have the same replication, show `?` if not, and show primary ranges if there is no
 * keyspace.
 */
import { formatPercent } from '../../base/text/format-percent.ts'
import { compareNatural } from '../../base/text/natural-order.ts'
import { formatCount } from '../../base/text/quantity.ts'
import type { PreviewResponse } from '../../client/api/change-schemas.ts'
import type { OwnershipBasis } from '../../cluster/plan/balanced-ownership.ts'
import type { ClusterStatus, NodeStatus } from '../../reports/status.ts'

type NodeShares = Pick<NodeStatus, 'owns' | 'ownsEffective' | 'ownership'>

interface OwnershipReport {
  /** Null while the tokens are provisional. */
  readonly epoch?: number | null
  readonly nodes: readonly NodeShares[]
  readonly ownershipBasis?: OwnershipBasis | undefined
}

export function getShownShare({ owns, ownsEffective, ownership }: NodeShares): number | null {
  if (ownership !== undefined) return ownership
  return ownsEffective === undefined ? owns : ownsEffective
}

/** Returns undefined for a node without a fair share, such as a tie-breaker or a joining node. */
export function getRatioToFairShare({
  ownership,
  fairShare,
}: Pick<NodeStatus, 'ownership' | 'fairShare'>): number | undefined {
  return typeof ownership === 'number' && fairShare ? ownership / fairShare : undefined
}

export function formatShare(share: number | null, decimals = 1): string {
  return share === null ? '?' : formatPercent(share, { decimals, compact: true })
}

/** Whether the shown shares count all replicas. */
export function hasEffectiveShares(nodes: readonly NodeShares[]): boolean {
  return nodes.some(
    ({ ownership, ownsEffective }) => typeof (ownership ?? ownsEffective) === 'number',
  )
}

/** Returns the sentence that explains the column Owns, if there is anything to explain. */
export function formatOwnershipNote({ epoch, nodes, ownershipBasis }: OwnershipReport): string[] {
  if (ownershipBasis !== undefined) return explainShares('Owns', ownershipBasis, epoch === null)
  return nodes.some(({ ownsEffective }) => ownsEffective === null)
    ? ['Note: keyspaces differ in replication. Name one to see its ownership.']
    : []
}

/** If all keyspaces have the same replication, the column Owns already shows the balance. */
export function formatBalanceNote({ nodes, balance }: ClusterStatus): string[] {
  if (!balance || nodes.every(({ ownsEffective }) => ownsEffective !== null)) return []
  const ratio = `${balance.imbalance.toFixed(2)} times its fair share`
  return [
    balance.measure === 'data'
      ? `Balance by data: ${balance.fullest} stores ${ratio}, estimated from keyspace sizes.`
      : `Balance by ownership: ${balance.fullest} owns ${ratio}. Keyspace sizes are small or unknown.`,
  ]
}

interface OwnershipChanges {
  readonly headings: readonly string[]
  /** The nodes whose ownership changes. */
  readonly rows: readonly {
    readonly name: string
    /** One for each heading; null while the node is not in the ring. */
    readonly shares: readonly (number | null)[]
  }[]
  readonly notes: readonly string[]
}

/** A smaller difference is a rounding error: the same ranges were added up in other pieces. */
const MIN_SHARE_CHANGE = 1e-9

/** Returns what the table of a dry run shows. */
export function listOwnershipChanges({
  nodes,
  ownershipBasis,
}: NonNullable<PreviewResponse['plan']>): OwnershipChanges {
  const rows = nodes
    .flatMap(({ name, fairShare, ownership: { before, after } }) => {
      if (Math.abs((before ?? -1) - (after ?? -1)) < MIN_SHARE_CHANGE) return []
      return { name, shares: [before, after, fairShare] }
    })
    .sort((a, b) => compareNatural(a.name, b.name))
  const { before, after } = ownershipBasis
  const notes =
    describeBasis(before) === describeBasis(after)
      ? explainShares('Owns', after)
      : [...explainShares('Now', before), ...explainShares('After', after)]
  const fair = 'Fair share: what the node would own if its rack were divided exactly by weight.'
  return { headings: ['Owns now', 'Owns after', 'Fair share'], rows, notes: [...notes, fair] }
}

/** `Owns: share of all keys, with 3 replicas of each (assumed without a keyspace).` */
function explainShares(label: string, basis: OwnershipBasis, isProvisional = false): string[] {
  if (basis.factors.length === 0) return []
  return [`${label}: share of all keys, with ${describeBasis(basis, isProvisional)}.`]
}

function describeBasis(basis: OwnershipBasis, isProvisional = false): string {
  const { factors } = basis
  const counts = factors.map(({ dc, replicas }, i) => {
    const count = i === 0 ? formatCount(replicas, 'replica') : String(replicas)
    return factors.length === 1 ? `${count} of each` : `${count} in ${dc ?? ''}`
  })
  const source = isProvisional ? 'assumed, as are the tokens' : describeSource(basis)
  return `${counts.join(', ')} (${source})`
}

function describeSource({ keyspace, balancedFor, factors }: OwnershipBasis): string {
  const assumed = factors.filter((factor) => factor.assumed).map(({ dc }) => dc)
  if (keyspace !== null) return assumed.length > 0 ? `assumed for ${keyspace}` : `as in ${keyspace}`
  if (balancedFor !== undefined) return `balanced for ${balancedFor}`
  return assumed.length > 0 ? 'assumed without a keyspace' : 'the highest of any keyspace'
}
