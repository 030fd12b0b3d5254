/** The JSON output of `murmur plan`, a stable interface for scripts. */
import type { DataSizes } from '../core/plan-report.ts'
import { describeAssumption, type Assumption } from '../core/assumptions.ts'
import { getRackOwnership } from '../../../ring/ownership.ts'
import type { Placement } from '../../../ring/placement.ts'
import { getOwnershipById, type Plan } from '../../../ring/plan.ts'
import { formatFactor } from '../../../ring/replication.ts'
import { formatToken } from '../../../ring/token.ts'
import type { Transfer } from '../../../ring/transfer.ts'

export interface RangeRow {
  readonly token: string
  readonly replicas: readonly string[]
}

/** One entry for every token, in token order: the replicas of the range that ends at it. */
export function listRangeRows(placement: Placement): RangeRow[] {
  const { ring } = placement
  return Array.from({ length: ring.size }, (_, i) => ({
    token: formatToken(ring.tokenAt(i)),
    replicas: placement.replicasAt(i).map(({ id }) => id),
  }))
}

export interface JsonPlan extends Plan {
  readonly assumptions: readonly Assumption[]
}

export function assumptionsToJson(assumptions: readonly Assumption[]): object[] {
  return assumptions.map((each) => ({ ...each, message: describeAssumption(each) }))
}

/**
 * Ownership is a fraction from 0 to 1.
 * @param plan a plan without changes
 */
export function ownershipToJson(plan: JsonPlan): object {
  const { after: placement, imbalance, warnings, assumptions } = plan
  const ownership = getOwnershipById(placement)
  return {
    imbalance: imbalance.after,
    nodes: placement.ring.members.map(({ id, dc, rack }) => ({
      name: id,
      dc,
      rack,
      ...ownership.get(id),
    })),
    groups: getRackOwnership(placement).map(({ fullest, ...group }) => ({
      ...group,
      fullest: fullest.id,
    })),
    warnings,
    assumptions: assumptionsToJson(assumptions),
  }
}

/**
 * Amounts are fractions of the ring: a `moved` of 1 is one replica of all data. `movedPart` is the
 * fraction of all replicas. A flow sums the transfers between two nodes. A refill streams a range
 * between its remaining replicas, which may have missed writes.
 */
export function planToJson(plan: JsonPlan, sizes?: DataSizes): object {
  const { imbalance, moved, after, warnings } = plan
  const toBytesField = (share: number): object =>
    sizes === undefined ? {} : { bytes: Math.round(share * sizes.data) }
  return {
    imbalance,
    moved,
    movedPart: moved / Math.max(after.width, 1),
    ...toBytesField(moved),
    ...(sizes === undefined ? {} : { seconds: Math.ceil(sizes.seconds) }),
    nodes: plan.nodes.map(({ member, before, after: afterChange, receives, sends }) => ({
      name: member.id,
      dc: member.dc,
      rack: member.rack,
      before: before ?? null,
      after: afterChange ?? null,
      receives,
      sends,
    })),
    flows: plan.flows.map(({ from, to, share, ranges }) => ({
      from: from?.id ?? null,
      to: to.id,
      share,
      ranges,
      ...toBytesField(share),
    })),
    transfers: plan.transfers.map(transferToJson),
    refills: plan.refills.map(({ range, olds: sources, targets, share }) => ({
      left: formatToken(range.left),
      right: formatToken(range.right),
      from: sources.map(({ id }) => id),
      to: targets.map(({ id }) => id),
      share,
    })),
    warnings,
    assumptions: assumptionsToJson(plan.assumptions),
  }
}

function transferToJson({ range, source, others, target, dc, share }: Transfer): object {
  return {
    left: formatToken(range.left),
    right: formatToken(range.right),
    from: source?.id ?? null,
    others: others.map(({ id }) => id),
    to: target.id,
    dc,
    share,
  }
}

/**
 * Serializes a placement as a topology file, with nodes sorted by name. Datacenters without nodes
 * are omitted, because a file that assigns replicas to one is invalid.
 */
export function formatTopologyFile({ ring, replication }: Placement): string {
  const isSimple = replication.kind === 'simple'
  const dcs = new Set(ring.members.map(({ dc }) => dc))
  const factors = isSimple
    ? factorToJson(formatFactor(replication.factor))
    : Object.fromEntries(
        [...replication.factors]
          .filter(([dc]) => dcs.has(dc))
          .map(([dc, factor]) => [dc, factorToJson(formatFactor(factor))]),
      )
  const nodes = ring.claims().map(({ id, tokens, ...location }) => ({
    name: id,
    ...location,
    tokens: tokens.map(formatToken),
  }))
  const strategy = isSimple ? 'SimpleStrategy' : 'NetworkTopologyStrategy'
  return `${JSON.stringify({ strategy, replication: factors, nodes }, null, 2)}\n`
}

function factorToJson(text: string): number | string {
  return text.includes('/') ? text : Number(text)
}
