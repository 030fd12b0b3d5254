/** Computes what a change of a topology would do: the shares before and after, the data that moves, and warnings. */
import { at } from '../base/assert.js'
import { nearest } from '../base/nearest.js'
import { allocate } from './allocate.js'
import type { Member } from './member.js'
import { imbalanceOf, ownershipOf } from './ownership.js'
import { Placement } from './placement.js'
import { rebalance } from './rebalance.js'
import { shareOf, type Range } from './range.js'
import { areTooFewLeft, stayersOf } from './refill.js'
import type { Factor, Replication } from './replication.js'
import { MOST_MEMBERS, Ring } from './ring.js'
import type { Topology } from './topology.js'
import { differences, movedShare, transfer, type Transfer } from './transfer.js'
import { sameName, warningsOf, type Warning } from './warnings.js'

export type WhatIf =
  | { readonly kind: 'add'; readonly member: Member; readonly tokens?: number }
  | { readonly kind: 'remove'; readonly name: string }
  | { readonly kind: 'replace'; readonly name: string; readonly by: string }
  /** Copies in a datacenter; '' for SimpleStrategy. */
  | { readonly kind: 'copies'; readonly dc: string; readonly factor: Factor }
  | { readonly kind: 'rack'; readonly name: string; readonly rack: string }
  | { readonly kind: 'rebalance' }

export interface NodePlan {
  readonly member: Member
  /** Undefined where the node is not in the ring. */
  readonly before: NodeShare | undefined
  readonly after: NodeShare | undefined
  /** The data that it copies from others, and that others copy from it, as shares of the ring. */
  readonly receives: number
  readonly sends: number
}

export interface NodeShare {
  readonly tokens: number
  /** Primary share of the ring, 0..1. */
  readonly primary: number
  /** The share of all keys of which it has a copy, 0..1. */
  readonly effective: number
}

/** All data that one node copies from another. `from` is undefined when there is no source. */
export interface Flow {
  readonly from: Member | undefined
  readonly to: Member
  readonly share: number
  readonly ranges: number
}

/** A range whose remaining replicas copy. One entry stands for all of them: a large ring has millions of such copies. */
export interface RefilledRange {
  readonly range: Range
  /** The replicas that have the range before and after. */
  readonly targets: readonly Member[]
  /** All replicas before. */
  readonly olds: readonly Member[]
  /** The width of the range as a share of the ring. */
  readonly share: number
}

export interface Plan {
  readonly before: Placement
  readonly after: Placement
  /** In order of datacenter, rack and name. */
  readonly nodes: readonly NodePlan[]
  /** The copies to new replicas. */
  readonly transfers: readonly Transfer[]
  /** The copies to replicas that keep their range, where others leave it: they take what they may have missed. */
  readonly refills: readonly RefilledRange[]
  /** Of both kinds of copies, as all figures of a plan; largest first. */
  readonly flows: readonly Flow[]
  /** The data that is copied, as a share of the ring: 1 is one copy of everything. */
  readonly moved: number
  /** See `imbalanceOf`. */
  readonly imbalance: { readonly before: number; readonly after: number }
  /** Warnings for the placement after the change. */
  readonly warnings: readonly Warning[]
}

export type PlanOrRefusal =
  | { readonly kind: 'plan'; readonly plan: Plan }
  | { readonly kind: 'refused'; readonly says: string }

export function placementOf({ nodes, replication }: Topology): Placement {
  return new Placement(Ring.of(nodes), replication)
}

/**
 * What a change of nodes or copies would move, without a cluster. @param seed decides the tokens of
 * the first node of a new datacenter
 */
export function planChange(
  topology: Topology,
  changes: readonly WhatIf[],
  seed = '',
): PlanOrRefusal {
  const before = placementOf(topology)
  let state: State = { ring: before.ring, replication: topology.replication }
  /** The nodes from before that have been out of the ring; at most one for each change. */
  const gone = new Set<string>()
  for (const change of changes) {
    const next = apply(state, change, seed)
    if (typeof next === 'string') return { kind: 'refused', says: next }
    state = next
    const isGoing = change.kind === 'remove' || change.kind === 'replace'
    if (isGoing && before.ring.has(change.name)) gone.add(change.name)
  }
  const after = new Placement(state.ring, state.replication)
  const plan = compare(before, after, changes.at(-1)?.kind === 'rebalance')
  const again = [...gone].filter((name) => after.ring.has(name)).map(sameName)
  return { kind: 'plan', plan: { ...plan, warnings: [...plan.warnings, ...again] } }
}

/** The plan that leads from one placement to another. @param isRebalanced see `warningsOf` */
export function compare(before: Placement, after: Placement, isRebalanced = false): Plan {
  const transfers = transfer(before, after)
  const refills = refillsBetween(before, after)
  const refilled = refills.reduce((sum, { share, targets }) => sum + share * targets.length, 0)
  const flows = flowsOf(copiesIn(transfers, refills))
  return {
    before,
    after,
    nodes: nodesOf(before, after, flows),
    transfers,
    refills,
    flows,
    moved: movedShare(transfers) + refilled,
    imbalance: { before: imbalanceOf(before), after: imbalanceOf(after) },
    warnings: warningsOf(after, isRebalanced),
  }
}

function refillsBetween(before: Placement, after: Placement): RefilledRange[] {
  if (!areTooFewLeft(before, after)) return []
  return differences(before, after).flatMap(({ range, parties }) => {
    const targets = stayersOf(parties)
    return targets.length === 0 ? [] : { range, targets, olds: parties.olds, share: shareOf(range) }
  })
}

type Copy = Pick<Transfer, 'source' | 'others' | 'target' | 'share'>

/** A refill merges other old replicas. It is counted for the first of them, in its datacenter if there is one. */
function* copiesIn(
  transfers: readonly Transfer[],
  refills: readonly RefilledRange[],
): Generator<Copy> {
  yield* transfers
  for (const { targets, olds, share } of refills)
    for (const target of targets) {
      const others = olds.filter(({ id }) => id !== target.id)
      yield { source: others.find(({ dc }) => dc === target.dc), others, target, share }
    }
}

interface State {
  readonly ring: Ring
  readonly replication: Replication
}

/** The state after a change, or why it cannot be done. */
function apply(state: State, change: WhatIf, seed: string): State | string {
  const { ring, replication } = state
  switch (change.kind) {
    case 'add': {
      const { member, tokens } = change
      if (ring.has(member.id)) return `${member.id} is already in the ring`
      if (ring.members.length === MOST_MEMBERS)
        return `a plan can have at most ${MOST_MEMBERS} nodes`
      const wanted = { joiner: member, ...(tokens === undefined ? {} : { count: tokens }) }
      return {
        ...state,
        ring: ring.with({ ...member, tokens: allocate(ring, replication, wanted, seed) }),
      }
    }
    case 'remove':
      if (!ring.has(change.name)) return unknownNode(change.name, ring)
      if (ring.members.length === 1) return `cannot remove ${change.name}: it is the last node`
      return { ...state, ring: ring.without(change.name) }
    case 'replace':
      if (ring.has(change.name) && ring.has(change.by)) return `${change.by} is already in the ring`
      return altered(state, change.name, { id: change.by })
    case 'rack':
      return altered(state, change.name, { rack: change.rack })
    case 'copies':
      return recopied(state, change.dc, change.factor)
    case 'rebalance':
      return { ...state, ring: rebalance(ring, replication).ring }
  }
}

/** The state in which a node has another name or rack, and the same tokens. */
function altered(state: State, name: string, anew: Partial<Member>): State | string {
  const { ring } = state
  const old = ring.members[ring.indexOf(name) ?? -1]
  if (old === undefined) return unknownNode(name, ring)
  const tokens = ring.tokensOf(name)
  return { ...state, ring: ring.without(name).with({ ...old, ...anew, tokens }) }
}

function recopied(state: State, dc: string, factor: Factor): State | string {
  const { ring, replication } = state
  if (replication.kind === 'simple')
    return dc === ''
      ? { ring, replication: { kind: 'simple', factor } }
      : 'SimpleStrategy has no datacenters: pass only the replication factor'
  if (dc === '') return 'NetworkTopologyStrategy needs a factor per datacenter: pass DC=FACTOR'
  const dcs = [...new Set(ring.members.map((member) => member.dc))]
  if (!dcs.includes(dc)) return `no node is in ${dc}; the datacenters are ${dcs.join(', ')}`
  const factors = new Map([...replication.factors, [dc, factor]])
  return { ring, replication: { kind: 'network', factors } }
}

function unknownNode(name: string, ring: Ring): string {
  const names = ring.members.map(({ id }) => id)
  const near = nearest(name, names)
  return `there is no node ${name}${near === undefined ? '' : `, did you mean ${near}?`}`
}

/** Sums up transfers by source and target. @returns the largest flows first */
export function flowsOf(transfers: Iterable<Copy>): Flow[] {
  const flows = new Map<string, Flow>()
  for (const { source, others, target, share } of transfers) {
    const from = source ?? others[0]
    const key = JSON.stringify([from?.id ?? null, target.id])
    const flow = flows.get(key)
    const sum = { share: share + (flow?.share ?? 0), ranges: 1 + (flow?.ranges ?? 0) }
    flows.set(key, { from, to: target, ...sum })
  }
  return [...flows.values()].sort((a, b) => b.share - a.share)
}

/** The nodes of both placements, in order of datacenter, rack and name. */
export function nodesOf(
  before: Placement,
  after: Placement,
  flows: readonly Flow[] = [],
): NodePlan[] {
  const olds = holdingsOf(before)
  const news = holdingsOf(after)
  const members = new Map(
    [...before.ring.members, ...after.ring.members].map((one) => [one.id, one]),
  )
  const ordered = [...members.values()].sort(
    (a, b) => order(a.dc, b.dc) || order(a.rack, b.rack) || order(a.id, b.id),
  )
  const received = new Map<string, number>()
  const sent = new Map<string, number>()
  for (const { from, to, share } of flows) {
    received.set(to.id, (received.get(to.id) ?? 0) + share)
    if (from !== undefined) sent.set(from.id, (sent.get(from.id) ?? 0) + share)
  }
  return ordered.map((member) => ({
    member,
    before: olds.get(member.id),
    after: news.get(member.id),
    receives: received.get(member.id) ?? 0,
    sends: sent.get(member.id) ?? 0,
  }))
}

/** The tokens and shares of each member, by id. */
export function holdingsOf(placement: Placement): Map<string, NodeShare> {
  const { ring } = placement
  const { primary, effective } = ownershipOf(placement)
  const tokens = new Uint32Array(ring.members.length)
  for (const owner of ring.tokens.owners) tokens[owner] = at(tokens, owner) + 1
  return new Map(
    ring.members.map(({ id }, i) => [
      id,
      { tokens: at(tokens, i), primary: at(primary, i), effective: at(effective, i) },
    ]),
  )
}

function order(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}
