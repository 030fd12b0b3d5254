/**
 * Finds the faults of the network in the losses between nodes that were running. Losses that share a
 * node, and begin or end together, have one cause. Its two sides are those that they connect.
 */
import { getOrCompute } from '../../../base/collections/cache.ts'
import type { Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import {
  findMax,
  findMin,
  overlaps,
  splitWhere,
  type NamedNode,
  type TimeSpan,
} from './observation.ts'
import type { Loss } from './testimony.ts'

/** The verdicts on one fault follow each other more closely than this. */
const SAME_FAULT_MS: Millis = 10_000
/** After a fault, members find each other again within this time. */
export const RECOVERY_MS: Millis = 45_000

export interface NetworkSplit extends TimeSpan {
  /** The smaller one first. */
  readonly sides: readonly [readonly NamedNode[], readonly NamedNode[]]
  readonly losses: readonly Loss[]
  readonly isEndSeen: boolean
}

export function findNetworkFaults(all: readonly Loss[]): NetworkSplit[] {
  const faults: NetworkSplit[] = []
  const groups = groupLosses(all)
  for (let group = groups.pop(); group !== undefined; group = groups.pop()) {
    const first = takeEarliest(findBipartition(group) ?? findWorstSide(group), group)
    const crosses = (loss: Loss): boolean => listEnds(loss).some(({ hostId }) => first.has(hostId))
    const end = findEnd(group.filter(crosses))
    const isIncluded = (loss: Loss): boolean => crosses(loss) && loss.from <= end.to
    const losses = group.filter(isIncluded)
    const ends = new Map(losses.flatMap(listEnds).map((node) => [node.hostId, node]))
    const { one = [], other = [] } = Object.groupBy(ends.values(), ({ hostId }) =>
      first.has(hostId) ? 'one' : 'other',
    )
    const sides = one.length <= other.length ? ([one, other] as const) : ([other, one] as const)
    faults.push({ sides, losses, from: Math.min(end.to, findUsualStart(losses)), ...end })
    const rest = losses.flatMap((loss) => takeRest(loss, end.to))
    groups.push(...groupLosses([...group.filter((loss) => !isIncluded(loss)), ...rest]))
  }
  return faults
}

/** Returns what is left of a loss that went on for long after its cause had ended. */
export function takeRest(loss: Loss, end: number): Loss[] {
  return loss.to - end > RECOVERY_MS ? [{ ...loss, from: end, downAt: end, entries: [] }] : []
}

function listEnds({ observer, subject }: Loss): NamedNode[] {
  return [observer, subject]
}

/**
 * Returns the start of the most losses that begin together, and of equally many the later. A few
 * may be older, because their other end had a fault of its own.
 */
export function findUsualStart(losses: readonly Loss[], gap = SAME_FAULT_MS): number {
  const sorted = losses.toSorted((a, b) => a.from - b.from)
  const bursts = splitWhere(sorted, (loss, previous) => loss.from - previous.from > gap)
  const most = findMax(bursts, ({ length }) => length)
  return bursts.findLast(({ length }) => length === most)?.[0].from ?? Infinity
}

/** Nodes that lost contact much later than the others of their side had a fault of their own. */
function takeEarliest(side: ReadonlySet<HostId>, group: readonly Loss[]): Set<HostId> {
  const starts = [...indexByNode(group)]
    .filter(([node]) => side.has(node))
    .map(([node, losses]) => ({ node, from: findMin(losses, ({ from }) => from) }))
    .sort((a, b) => a.from - b.from)
  const [earliest = []] = splitWhere(
    starts,
    (it, previous) => it.from - previous.from > 2 * SAME_FAULT_MS,
  )
  return new Set(earliest.map(({ node }) => node))
}

/** The median, because the last members are found again long after the network works. */
function findEnd(losses: readonly Loss[]): Pick<NetworkSplit, 'to' | 'isEndSeen'> {
  const ends = losses
    .filter(({ to, isEndSeen }) => isEndSeen || to === Infinity)
    .map(({ to }) => to)
  const median = ends.sort((a, b) => (a < b ? -1 : Number(a > b)))[(ends.length - 1) >> 1]
  return { to: median ?? findMax(losses, ({ to }) => to), isEndSeen: median !== undefined }
}

/** Joins, at each node, the losses that are neighbours by their starts or by their ends. */
function groupLosses(losses: readonly Loss[]): Loss[][] {
  const parents = new Map<Loss, Loss>()
  const findRoot = (loss: Loss): Loss => {
    let root = loss
    for (let parent = parents.get(root); parent; parent = parents.get(root)) root = parent
    if (root !== loss) parents.set(loss, root)
    return root
  }
  const join = (unsorted: readonly Loss[], getTime: (loss: Loss) => number): void => {
    const sorted = unsorted.toSorted((a, b) => getTime(a) - getTime(b))
    for (const [i, loss] of sorted.entries()) {
      const previous = sorted[i - 1]
      if (
        !previous ||
        !overlaps(previous, loss) ||
        getTime(loss) - getTime(previous) > SAME_FAULT_MS
      )
        continue
      const root = findRoot(previous)
      const other = findRoot(loss)
      if (root !== other) parents.set(other, root)
    }
  }
  for (const atNode of indexByNode(losses).values()) {
    join(atNode, ({ from }) => from)
    join(atNode, ({ to }) => Math.min(to, Number.MAX_SAFE_INTEGER))
  }
  return [...Map.groupBy(losses, findRoot).values()]
}

function indexByNode(losses: readonly Loss[]): Map<HostId, Loss[]> {
  const index = new Map<HostId, Loss[]>()
  for (const loss of losses)
    for (const { hostId } of listEnds(loss)) getOrCompute(index, hostId, () => []).push(loss)
  return index
}

function listNeighbours(losses: readonly Loss[]): Map<HostId, Set<HostId>> {
  const neighbours = new Map<HostId, Set<HostId>>()
  for (const { observer, subject } of losses) {
    getOrCompute(neighbours, observer.hostId, () => new Set()).add(subject.hostId)
    getOrCompute(neighbours, subject.hostId, () => new Set()).add(observer.hostId)
  }
  return neighbours
}

/** Returns the smaller of two sides within which nobody lost another, if there are such. */
function findBipartition(group: readonly Loss[]): Set<HostId> | undefined {
  const neighbours = listNeighbours(group)
  const isFirst = new Map<HostId, boolean>(group.slice(0, 1).map((it) => [it.subject.hostId, true]))
  // The iteration also visits what it adds.
  for (const [node, side] of isFirst)
    for (const neighbour of neighbours.get(node) ?? [])
      if (getOrCompute(isFirst, neighbour, () => !side) === side) return undefined
  const first = new Set(isFirst.keys().filter((node) => isFirst.get(node)))
  return 2 * first.size <= isFirst.size ? first : new Set(isFirst.keys()).difference(first)
}

/** Of several faults at once, returns the node with the most losses, and those that lost only the same. */
function findWorstSide(group: readonly Loss[]): Set<HostId> {
  const all = [...listNeighbours(group)]
  const [, lost] = all.reduce((worst, each) => (each[1].size > worst[1].size ? each : worst))
  const side = all.filter(([node, own]) => !lost.has(node) && own.isSubsetOf(lost))
  return new Set(side.map(([node]) => node))
}
