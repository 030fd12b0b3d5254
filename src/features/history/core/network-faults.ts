/**
 * Finds the faults of the network in the losses between nodes that were running. Losses that share a
 * node, and begin or end together, have one cause. Its two sides are those that they connect.
 */
import { at } from '../../../base/assert.ts'
import { getOrCompute } from '../../../base/collections/cache.ts'
import type { Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { findMax, findMin, overlaps, splitWhere } from './observation.ts'
import type { NamedNode, TimeSpan } from './observation.ts'
import type { Loss } from './testimony.ts'

/** The verdicts on one fault follow each other more closely than this. */
const SAME_FAULT_MS: Millis = 10_000
/** After a fault, members find each other again within this time. */
export const RECOVERY_MS: Millis = 45_000

export interface NetworkSplit extends TimeSpan {
  /** The smaller one first. */
  readonly sides: readonly [readonly NamedNode[], readonly NamedNode[]]
  /** Each node of the smaller side lost contact with at least this many. */
  readonly fewestLost: number
  readonly losses: readonly Loss[]
  readonly isEndSeen: boolean
}

export function findNetworkFaults(all: readonly Loss[]): NetworkSplit[] {
  const faults: NetworkSplit[] = []
  const groups = groupLosses(all)
  for (let group = groups.pop(); group !== undefined; group = groups.pop()) {
    const parties = listParties(group)
    const first = takeEarliest(findBipartition(parties) ?? findWorstSide(parties))
    const crosses = ({ observer, subject }: Loss): boolean =>
      first.has(observer.hostId) || first.has(subject.hostId)
    const crossing = group.filter(crosses)
    const end = findEnd(crossing)
    const losses = crossing.filter(({ from }) => from <= end.to)
    const involved = losses.length === group.length ? parties : listParties(losses)
    const { one = [], other = [] } = Object.groupBy(involved, ({ node }) =>
      first.has(node.hostId) ? 'one' : 'other',
    )
    const [smaller, larger] = one.length <= other.length ? [one, other] : [other, one]
    faults.push({
      sides: [smaller.map(({ node }) => node), larger.map(({ node }) => node)],
      fewestLost: findMin(smaller, ({ others }) => others.size),
      losses,
      from: Math.min(end.to, findUsualStart(losses)),
      ...end,
    })
    const rest = losses.flatMap((loss) => takeRest(loss, end.to))
    const others =
      involved === parties ? [] : group.filter((it) => !crosses(it) || it.from > end.to)
    for (const next of groupLosses([...others, ...rest])) groups.push(next)
  }
  return faults
}

/** Returns what is left of a loss that went on for long after its cause had ended. */
export function takeRest(loss: Loss, end: number): Loss[] {
  return loss.to - end > RECOVERY_MS ? [{ ...loss, from: end, downAt: end, entries: [] }] : []
}

/**
 * Returns the start of the most losses that begin together, and of equally many the later. A few
 * may be older, because their other end had a fault of its own.
 */
export function findUsualStart(losses: readonly Loss[], gap = SAME_FAULT_MS): number {
  const starts = new Float64Array(losses.map(({ from }) => from)).sort()
  const bursts = splitWhere([...starts], (from, previous) => from - previous > gap)
  const most = findMax(bursts, ({ length }) => length)
  return bursts.findLast(({ length }) => length === most)?.[0] ?? Infinity
}

/** Nodes that lost contact much later than the others of their side had a fault of their own. */
function takeEarliest(side: readonly Party[]): Set<HostId> {
  const sorted = side.toSorted((a, b) => a.from - b.from)
  const [earliest = []] = splitWhere(
    sorted,
    (it, previous) => it.from - previous.from > 2 * SAME_FAULT_MS,
  )
  return new Set(earliest.map(({ node }) => node.hostId))
}

/** The median, because the last members are found again long after the network works. */
function findEnd(losses: readonly Loss[]): Pick<NetworkSplit, 'to' | 'isEndSeen'> {
  const ends = losses
    .filter(({ to, isEndSeen }) => isEndSeen || to === Infinity)
    .map(({ to }) => to)
  const median = Float64Array.from(ends).sort()[(ends.length - 1) >> 1]
  return { to: median ?? findMax(losses, ({ to }) => to), isEndSeen: median !== undefined }
}

/** Joins, at each node, the losses that are neighbours by their starts or by their ends. */
function groupLosses(losses: readonly Loss[]): Loss[][] {
  const parents = new Int32Array(losses.length).map((_, index) => index)
  const findRoot = (index: number): number => {
    let root = index
    while (parents[root] !== root) root = parents[root] = parents[parents[root] ?? 0] ?? 0
    return root
  }
  const join = (indexes: number[], times: Float64Array): void => {
    indexes.sort((a, b) => (times[a] ?? 0) - (times[b] ?? 0))
    for (let i = 1; i < indexes.length; i++) {
      const previous = at(indexes, i - 1)
      const next = at(indexes, i)
      const isClose = (times[next] ?? 0) - (times[previous] ?? 0) <= SAME_FAULT_MS
      if (!isClose || findRoot(next) === findRoot(previous)) continue
      if (overlaps(at(losses, previous), at(losses, next)))
        parents[findRoot(next)] = findRoot(previous)
    }
  }
  const starts = new Float64Array(losses.map(({ from }) => from))
  const ends = new Float64Array(losses.map(({ to }) => Math.min(to, Number.MAX_SAFE_INTEGER)))
  const byNode = new Map<HostId, number[]>()
  losses.forEach(({ observer, subject }, index) => {
    getOrCompute(byNode, observer.hostId, () => []).push(index)
    getOrCompute(byNode, subject.hostId, () => []).push(index)
  })
  for (const indexes of byNode.values()) {
    join(indexes, starts)
    join(indexes, ends)
  }
  return [...Map.groupBy(losses, (_, index) => findRoot(index)).values()]
}

/** A node, with the nodes that it lost or that lost it. */
interface Party {
  readonly node: NamedNode
  readonly others: Set<Party>
  /** The start of its first loss. */
  from: number
}

function listParties(losses: readonly Loss[]): Party[] {
  const parties = new Map<HostId, Party>()
  const getParty = (node: NamedNode, from: number): Party => {
    const party = getOrCompute(parties, node.hostId, () => ({
      node,
      others: new Set<Party>(),
      from,
    }))
    party.from = Math.min(party.from, from)
    return party
  }
  for (const { observer, subject, from } of losses) {
    const lost = getParty(subject, from)
    const loser = getParty(observer, from)
    lost.others.add(loser)
    loser.others.add(lost)
  }
  return [...parties.values()]
}

/** Returns the smaller of two sides within which no node lost another, if there are such. */
function findBipartition(parties: readonly Party[]): Party[] | undefined {
  const isFirst = new Map([[at(parties, 0), true]])
  // The iteration also visits what it adds.
  for (const [party, side] of isFirst)
    for (const other of party.others)
      if (getOrCompute(isFirst, other, () => !side) === side) return undefined
  const first = parties.filter((party) => isFirst.get(party))
  return 2 * first.length <= parties.length ? first : parties.filter((party) => !isFirst.get(party))
}

/** Of several faults at once, returns the node with the most losses, and those that lost only the same. */
function findWorstSide(parties: readonly Party[]): Party[] {
  const { others } = parties.reduce((worst, it) =>
    it.others.size > worst.others.size ? it : worst,
  )
  return parties.filter((party) => !others.has(party) && party.others.isSubsetOf(others))
}
