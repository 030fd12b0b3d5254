/**
 * Computes the effect of a hypothetical topology change: ownership before and after, the data to
 * stream, and warnings.
 *
 * The result types are public, so their field names are frozen. A `share` is a fraction of the
 * ring.
 */
import { at } from '../base/assert.ts'
import type { Member } from './member.ts'
import { getImbalance } from './imbalance.ts'
import { getOwnership } from './ownership.ts'
import { Placement } from './placement.ts'
import { DEFAULT_ALLOCATION_RULES, type AllocationRules } from './rack-mixing.ts'
import { rangeFraction, type Range } from './range.ts'
import { dissolvesPair, needsRefill, getRemainingReplicas } from './refill.ts'
import { Ring } from './ring.ts'
import type { Topology } from './topology.ts'
import {
  diffPlacements,
  totalTransferFraction,
  computeTransfers,
  type Transfer,
} from './transfer.ts'
import type { StreamTask } from './streaming-work.ts'
import { reusedNameWarning, findPlacementWarnings, type PlacementWarning } from './warnings.ts'
import {
  applyChange,
  createOfflinePlanner,
  type TokenPlanner,
  type TopologyState,
  type WhatIf,
} from './what-if.ts'

export interface NodePlan {
  readonly member: Member
  /** Undefined if the node is not in the ring at that point. */
  readonly before: NodeOwnership | undefined
  readonly after: NodeOwnership | undefined
  /** The data that the node receives and sends, as fractions of the ring. */
  readonly receives: number
  readonly sends: number
}

export interface NodeOwnership {
  readonly tokens: number
  /** The fraction of the ring for which the node is the primary replica. */
  readonly primary: number
  /** The fraction of keys that the node stores, from 0 to 1. */
  readonly effective: number
}

/** All data streamed from one node to another. `from` is undefined if there is no source. */
export interface Flow {
  readonly from: Member | undefined
  readonly to: Member
  readonly share: number
  readonly ranges: number
}

/**
 * A range whose remaining replicas must stream writes that they may have missed. One entry covers
 * all of its targets, because a large ring has millions of range and target pairs.
 */
export interface RefilledRange {
  readonly range: Range
  /** The replicas that store the range both before and after the change. */
  readonly targets: readonly Member[]
  /** All replicas before the change. */
  readonly olds: readonly Member[]
  /** The width of the range as a fraction of the ring. */
  readonly share: number
}

export interface Plan {
  readonly before: Placement
  readonly after: Placement
  /** Sorted by datacenter, rack and name. */
  readonly nodes: readonly NodePlan[]
  /** Streams to new replicas. */
  readonly transfers: readonly Transfer[]
  /**
   * Streams to replicas that keep a range that other replicas leave, to fetch writes that they may
   * have missed.
   */
  readonly refills: readonly RefilledRange[]
  /**
   * Totals per pair of nodes, largest first. Like all totals in a plan, they cover both transfers
   * and refills.
   */
  readonly flows: readonly Flow[]
  /**
   * The data streamed, as a fraction of the ring. 1 equals the complete data set before
   * replication.
   */
  readonly moved: number
  /** The highest ratio of a node's ownership to its fair share. */
  readonly imbalance: { readonly before: number; readonly after: number }
  /** Warnings for the placement after the change. */
  readonly warnings: readonly PlacementWarning[]
}

export type PlanResult =
  | { readonly kind: 'plan'; readonly plan: Plan }
  /** A change is impossible. `says` is the error message. */
  | { readonly kind: 'refused'; readonly says: string }

export function createPlacement({ nodes, replication }: Topology): Placement {
  return new Placement(Ring.of(nodes), replication)
}

/**
 * Plans a sequence of node or replication changes offline, without a cluster. The plan leads
 * straight from the first ring to the last. A cluster that runs the changes one after another may
 * stream more.
 *
 * @param seed determines the tokens of the first node of a new datacenter
 */
export function planChange(
  topology: Topology,
  changes: readonly WhatIf[],
  seed = '',
  rules: AllocationRules = DEFAULT_ALLOCATION_RULES,
): PlanResult {
  const planner = createOfflinePlanner(rules)
  const before = createPlacement(topology)
  let state: TopologyState = { ring: before.ring, replication: topology.replication }
  /** Original nodes that were removed or replaced; at most one per change. */
  const removed = new Set<string>()
  for (const change of changes) {
    const result = applyChange(state, change, seed, planner)
    if (result.kind === 'refused') return { kind: 'refused', says: result.reason }
    state = result.state
    const removesNode = change.kind === 'remove' || change.kind === 'replace'
    if (removesNode && before.ring.has(change.name)) removed.add(change.name)
  }
  const after = new Placement(state.ring, state.replication)
  const { plan } = sumMovements([before, after], planner, changes.at(-1)?.kind === 'rebalance')
  const reusedNameWarnings = [...removed]
    .filter((name) => after.ring.has(name))
    .map(reusedNameWarning)
  return { kind: 'plan', plan: { ...plan, warnings: [...plan.warnings, ...reusedNameWarnings] } }
}

/**
 * Builds the plan that leads through these placements, with one movement from each to the next.
 *
 * @param isRebalanced whether the last one results from a rebalance, so that warnings do not
 *   recommend another
 * @returns also the streams of each movement
 */
export function sumMovements(
  placements: readonly Placement[],
  planner: TokenPlanner,
  isRebalanced = false,
): { readonly plan: Plan; readonly movements: readonly StreamTask[][] } {
  const before = at(placements, 0)
  const after = at(placements, placements.length - 1)
  const steps = placements.slice(1).map((next, i) => ({
    transfers: computeTransfers(at(placements, i), next),
    refills: computeRefills(at(placements, i), next),
  }))
  const transfers = steps.flatMap((step) => step.transfers)
  const refills = steps.flatMap((step) => step.refills)
  const refilled = refills.reduce((sum, { share, targets }) => sum + share * targets.length, 0)
  const movements = steps.map((step) => [...listStreamTasks(step.transfers, step.refills)])
  const flows = mergeFlows(movements.flatMap((tasks) => aggregateFlows(tasks)))
  const plan = {
    before,
    after,
    nodes: buildNodePlans(before, after, flows),
    transfers,
    refills,
    flows,
    moved: totalTransferFraction(transfers) + refilled,
    imbalance: { before: getImbalance(before), after: getImbalance(after) },
    warnings: findPlacementWarnings(after, planner, isRebalanced),
  }
  return { plan, movements }
}

function computeRefills(before: Placement, after: Placement): RefilledRange[] {
  if (!needsRefill(before, after) && !dissolvesPair(before, after)) return []
  return diffPlacements(before, after).flatMap(({ range, replicas }) => {
    const targets = getRemainingReplicas(replicas)
    return targets.length === 0
      ? []
      : { range, targets, olds: replicas.oldReplicas, share: rangeFraction(range) }
  })
}

/**
 * Yields transfers and refills in one form. A refill reads from several old replicas, but is
 * attributed to the first, preferring the target's datacenter.
 */
function* listStreamTasks(
  transfers: readonly Transfer[],
  refills: readonly RefilledRange[],
): Generator<StreamTask> {
  yield* transfers
  for (const { targets, olds, share } of refills)
    for (const target of targets) {
      const others = olds.filter(({ id }) => id !== target.id)
      yield { source: others.find(({ dc }) => dc === target.dc), others, target, share }
    }
}

/**
 * Sums transfers by source and target.
 * @returns the flows, largest first
 */
export function aggregateFlows(transfers: Iterable<StreamTask>): Flow[] {
  return mergeFlows(toFlows(transfers))
}

function* toFlows(transfers: Iterable<StreamTask>): Generator<Flow> {
  for (const { source, others, target, share } of transfers)
    yield { from: source ?? others[0], to: target, share, ranges: 1 }
}

/** Returns one flow for each pair of nodes, largest first. */
export function mergeFlows(all: Iterable<Flow>): Flow[] {
  const flows = new Map<string, Flow>()
  for (const { from, to, share, ranges } of all) {
    const key = JSON.stringify([from?.id ?? null, to.id])
    const flow = flows.get(key)
    const sum = { share: share + (flow?.share ?? 0), ranges: ranges + (flow?.ranges ?? 0) }
    flows.set(key, { from, to, ...sum })
  }
  return [...flows.values()].sort((a, b) => b.share - a.share)
}

function sumByNode(flows: readonly Flow[]): Record<'received' | 'sent', Map<string, number>> {
  const received = new Map<string, number>()
  const sent = new Map<string, number>()
  for (const { from, to, share } of flows) {
    received.set(to.id, (received.get(to.id) ?? 0) + share)
    if (from !== undefined) sent.set(from.id, (sent.get(from.id) ?? 0) + share)
  }
  return { received, sent }
}

/** Lists the nodes of both placements, sorted by datacenter, rack and name. */
export function buildNodePlans(
  before: Placement,
  after: Placement,
  flows: readonly Flow[] = [],
): NodePlan[] {
  const ownedBefore = getOwnershipById(before)
  const ownedAfter = getOwnershipById(after)
  const members = new Map(
    [...before.ring.members, ...after.ring.members].map((member) => [member.id, member]),
  )
  const ordered = [...members.values()].sort(
    (a, b) =>
      compareStrings(a.dc, b.dc) || compareStrings(a.rack, b.rack) || compareStrings(a.id, b.id),
  )
  const { received, sent } = sumByNode(flows)
  return ordered.map((member) => ({
    member,
    before: ownedBefore.get(member.id),
    after: ownedAfter.get(member.id),
    receives: received.get(member.id) ?? 0,
    sends: sent.get(member.id) ?? 0,
  }))
}

/** Returns each member's token count and ownership, by ID. */
export function getOwnershipById(placement: Placement): Map<string, NodeOwnership> {
  const { ring } = placement
  const { primary, effective } = getOwnership(placement)
  const tokens = new Uint32Array(ring.members.length)
  for (const owner of ring.tokens.owners) tokens[owner] = at(tokens, owner) + 1
  return new Map(
    ring.members.map(({ id }, i) => [
      id,
      { tokens: at(tokens, i), primary: at(primary, i), effective: at(effective, i) },
    ]),
  )
}

function compareStrings(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}
