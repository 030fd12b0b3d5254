/**
 * Computes the streaming between two placements: the new replicas of each range, and the source for
 * each. The source is the replica being replaced. With any other source, a later quorum could miss
 * an acknowledged write (CASSANDRA-2434).
 */
import type { Member } from './member.ts'
import { getEffectiveLocation, type Placement } from './placement.ts'
import { rangeFraction, type Range } from './range.ts'
import type { Ring } from './ring.ts'
import { compareTokens, sameToken, type Token } from './token.ts'

export interface Transfer {
  readonly range: Range
  readonly target: Member
  /** The replica that the target replaces, or undefined if the target is an additional replica. */
  readonly source: Member | undefined
  /**
   * The other old replicas, as fallbacks if the source is down. Those in the target's datacenter
   * come first.
   */
  readonly others: readonly Member[]
  readonly dc: string
  /** The width of the range as a fraction of the ring. */
  readonly share: number
}

/** A range's replicas before and after a change. */
export interface ReplicaChange {
  readonly oldReplicas: readonly Member[]
  readonly newReplicas: readonly Member[]
}

/**
 * A range whose replicas change. Ranges with the same replica change share one object, so that it
 * can serve as a map key.
 */
export interface RangeDifference {
  readonly range: Range
  readonly replicas: ReplicaChange
}

/**
 * Returns the ranges whose replicas change, in token order.
 * @param includeUnchanged also return the unchanged ranges
 */
export function diffPlacements(
  before: Placement,
  after: Placement,
  includeUnchanged = false,
): RangeDifference[] {
  const found: RangeDifference[] = []
  const a = before.ring
  const b = after.ring
  if (b.size === 0) return found
  const changesByKey = new Map<string, ReplicaChange>()
  const isSame = includeUnchanged ? () => false : createReplicaComparator(before, after)
  for (let i = 0, j = 0; i < a.size || j < b.size;) {
    const order = compareNextTokens(a, i, b, j)
    const old = i < a.size ? i : 0
    const next = j < b.size ? j : 0
    if (!isSame(old, next)) {
      const key = replicaSetKey(before, old) + replicaSetKey(after, next)
      const replicas = changesByKey.get(key) ?? {
        oldReplicas: before.replicasAt(old),
        newReplicas: after.replicasAt(next),
      }
      changesByKey.set(key, replicas)
      const right = order <= 0 ? a.tokenAt(i) : b.tokenAt(j)
      found.push({ range: { left: previousBoundary(a, i, b, j), right }, replicas })
    }
    if (order <= 0) i++
    if (order >= 0) j++
  }
  return found
}

/** Returns the latest token of either ring before positions `i` and `j`. */
function previousBoundary(a: Ring, i: number, b: Ring, j: number): Token {
  const isFirst = i === 0 && j === 0
  const old = isFirst ? a.size : i
  const next = isFirst ? b.size : j
  if (old === 0) return b.tokenAt(next - 1)
  const last = a.tokenAt(old - 1)
  return next === 0 || compareTokens(last, b.tokenAt(next - 1)) > 0 ? last : b.tokenAt(next - 1)
}

/**
 * Negative if ring `a` has the next token, positive if ring `b` has, and 0 if the tokens are equal.
 */
function compareNextTokens(a: Ring, i: number, b: Ring, j: number): number {
  if (i === a.size || j === b.size) return i === a.size ? 1 : -1
  const upper = (a.tokens.hi[i] ?? 0) - (b.tokens.hi[j] ?? 0)
  return upper === 0 ? (a.tokens.lo[i] ?? 0) - (b.tokens.lo[j] ?? 0) : upper
}

/**
 * Returns a predicate for whether an old range and a new range have the same replicas in the same
 * order.
 */
function createReplicaComparator(
  before: Placement,
  after: Placement,
): (old: number, next: number) => boolean {
  const { width } = before
  if (width !== after.width) return () => false
  const oldTable = before.table()
  const newTable = after.table()
  const indices = new Map(after.ring.members.map(({ id }, i) => [id, i]))
  const inAfter = before.ring.members.map(({ id }) => indices.get(id) ?? -1)
  return (old, next) => {
    for (let k = 0; k < width; k++)
      if (inAfter[oldTable[old * width + k] ?? 0] !== newTable[next * width + k]) return false
    return true
  }
}

/**
 * Returns the transfers between two placements, in range order. Adjacent ranges with the same
 * sources and target are merged.
 */
export function computeTransfers(before: Placement, after: Placement): Transfer[] {
  const found: { range: Range; readonly moving: TransferEndpoints }[] = []
  /** The latest entry for each target; at most one per member. */
  const lastByTarget = new Map<string, (typeof found)[number]>()
  const endpointsByChange = new Map<ReplicaChange, TransferEndpoints[]>()
  for (const { range, replicas } of diffPlacements(before, after)) {
    const all = endpointsByChange.get(replicas) ?? pairSourcesWithTargets(replicas, after)
    endpointsByChange.set(replicas, all)
    for (const endpoints of all) {
      const previous = lastByTarget.get(endpoints.target.id)
      const isAdjacent = previous !== undefined && sameToken(previous.range.right, range.left)
      if (isAdjacent && sameEndpoints(previous.moving, endpoints))
        previous.range = { left: previous.range.left, right: range.right }
      else {
        const entry = { range, moving: endpoints }
        found.push(entry)
        lastByTarget.set(endpoints.target.id, entry)
      }
    }
  }
  return found.map(({ range, moving: endpoints }) => {
    return { range, ...endpoints, dc: endpoints.target.dc, share: rangeFraction(range) }
  })
}

/** The total data streamed by these transfers, as a fraction of the ring. */
export function totalTransferFraction(transfers: readonly Transfer[]): number {
  return transfers.reduce((sum, { share }) => sum + share, 0)
}

/** Encodes a range's replicas as a map key, one character per replica. */
function replicaSetKey(placement: Placement, position: number): string {
  const table = placement.table()
  const end = (position + 1) * placement.width
  let key = ''
  for (let k = end - placement.width; k < end; k++) key += String.fromCharCode(table[k] ?? 0)
  return key
}

type TransferEndpoints = Pick<Transfer, 'target' | 'source' | 'others'>

/**
 * Pairs each new replica with an old one that it replaces, preferring the same rack and then the
 * same datacenter.
 */
function pairSourcesWithTargets(
  { oldReplicas, newReplicas }: ReplicaChange,
  after: Placement,
): TransferEndpoints[] {
  const gains = newReplicas.filter(({ id }) => oldReplicas.every((member) => member.id !== id))
  const losses = oldReplicas.filter(({ id }) => newReplicas.every((member) => member.id !== id))
  const dcOf = (member: Member): string => getEffectiveLocation(member, after.replication).dc
  const sources = new Map<Member, Member>()
  const pair = (fits: (target: Member, source: Member) => boolean): void => {
    for (const target of gains) {
      if (sources.has(target)) continue
      const k = losses.findIndex((source) => fits(target, source))
      if (k >= 0) for (const source of losses.splice(k, 1)) sources.set(target, source)
    }
  }
  pair((target, source) => target.dc === source.dc && target.rack === source.rack)
  pair((target, source) => dcOf(target) === dcOf(source))
  return gains.map((target) => {
    const source = sources.get(target)
    const rest = oldReplicas.filter((member) => member !== source)
    const sameDc = rest.filter((member) => member.dc === target.dc)
    const otherDcs = rest.filter((member) => member.dc !== target.dc)
    return { target, source, others: [...sameDc, ...otherDcs] }
  })
}

function sameEndpoints(a: TransferEndpoints, b: TransferEndpoints): boolean {
  if (a === b) return true
  const same = a.others.length === b.others.length && a.source?.id === b.source?.id
  return same && a.others.every(({ id }, k) => id === b.others[k]?.id)
}
