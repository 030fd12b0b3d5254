/**
 * The replicas of every range of a ring. They are found by a walk clockwise from the range, with the rules of Cassandra:
 * a node in a new rack is always taken, and a node in a known rack only if there are more replicas than racks, and only so
 * often. SimpleStrategy is the same with one datacenter and one rack. Source:
 * org.apache.cassandra.locator.NetworkTopologyStrategy.DatacenterEndpoints, SimpleStrategy.
 */
import { assert, at, known } from '../base/assert.js'
import type { Member } from './member.js'
import { describeReplication, factorsOf, type Replication } from './replication.js'
import type { Ring } from './ring.js'
import type { Token } from './token.js'

/** The replicas that one datacenter should have. */
export interface Quota {
  readonly dc: string
  /** The replicas of each range in it: the replication factor, or all nodes if there are fewer. */
  readonly replicas: number
  /** How many nodes may be taken from racks that have a replica already; negative with more racks than replicas. */
  readonly repeats: number
}

/**
 * The replicas of every range: `new Placement(ring, network({ dc1: 3 })).replicasOfKey('apple')`.
 */
export class Placement {
  readonly ring: Ring
  readonly replication: Replication
  /** At most one for each datacenter, in order of name; with SimpleStrategy one without a name. */
  readonly quotas: readonly Quota[]
  /** The number of replicas of every range in all datacenters. */
  readonly width: number
  /** For each member the index of its quota, or NOWHERE. */
  private readonly quotaOf: Uint16Array
  /** For each member the index of its rack. */
  private readonly rackOf: Uint32Array
  /** For each member and each rack the number of the last walk that has taken it. */
  private readonly takenIn: Float64Array
  private readonly metIn: Float64Array
  /** For each quota the replicas that are still missing in this walk, and the repeats that are left. */
  private readonly missing: Int32Array
  private readonly spare: Int32Array
  private walk = 0
  /** The result of `table`, once it was made. */
  private all: Uint16Array | undefined

  constructor(ring: Ring, replication: Replication) {
    this.ring = ring
    this.replication = replication
    const layout = layOut(ring, replication)
    this.quotas = layout.quotas
    this.quotaOf = layout.quotaOf
    this.rackOf = layout.rackOf
    this.width = this.quotas.reduce((sum, quota) => sum + quota.replicas, 0)
    this.takenIn = new Float64Array(ring.members.length)
    this.metIn = new Float64Array(layout.racks)
    this.missing = new Int32Array(this.quotas.length)
    this.spare = new Int32Array(this.quotas.length)
  }

  /** The replicas of a key, with the primary first, as in Cassandra; none in an empty ring. */
  replicasOfKey(key: Uint8Array | string): Member[] {
    return this.replicasAt(this.ring.findKey(key))
  }

  replicasOf(token: Token): Member[] {
    return this.replicasAt(this.ring.find(token))
  }

  /** The replicas of the range that ends at the token of this position. */
  replicasAt(position: number): Member[] {
    const { width, ring } = this
    const all = this.table()
    const members = new Array<Member>(width)
    for (let i = 0; i < width; i++) members[i] = at(ring.members, at(all, position * width + i))
    return members
  }

  // ANCHOR: walk
  /** Writes the indices of the replicas of a range into `out`. It allocates nothing. */
  replicasInto(out: Uint16Array, position: number, offset = 0): void {
    const { owners } = this.ring.tokens
    const walk = ++this.walk
    for (let i = 0; i < this.quotas.length; i++) {
      const quota = at(this.quotas, i)
      this.missing[i] = quota.replicas
      this.spare[i] = quota.repeats
    }
    let count = 0
    for (let i = position; count < this.width; i++) {
      if (i === owners.length) i = 0
      const member = owners[i] ?? 0
      if (this.takenIn[member] !== walk && this.take(member, walk)) out[offset + count++] = member
    }
  }
  // ANCHOR_END: walk

  /** The replicas of all ranges in token order, with `width` indices for each. Callers must not change it. */
  table(): Uint16Array {
    const { size } = this.ring
    if (this.all !== undefined) return this.all
    const all = new Uint16Array(size * this.width)
    for (let i = 0; i < size; i++) this.replicasInto(all, i, i * this.width)
    this.all = all
    return all
  }

  /** Writes the replicas of a range in one datacenter into `out`. @param quota its index @returns how many there are */
  groupInto(out: number[], position: number, quota: number): number {
    const table = this.table()
    const end = (position + 1) * this.width
    let count = 0
    for (let k = end - this.width; k < end; k++) {
      const member = table[k] ?? 0
      if (this.quotaOf[member] === quota) out[count++] = member
    }
    return count
  }

  // ANCHOR: take
  private take(member: number, walk: number): boolean {
    const quota = this.quotaOf[member] ?? NOWHERE
    const missing = quota === NOWHERE ? 0 : (this.missing[quota] ?? 0)
    if (missing === 0) return false
    const rack = this.rackOf[member] ?? 0
    if (this.metIn[rack] === walk) {
      const spare = this.spare[quota] ?? 0
      if (spare <= 0) return false
      this.spare[quota] = spare - 1
    } else this.metIn[rack] = walk
    this.takenIn[member] = walk
    this.missing[quota] = missing - 1
    return true
  }
  // ANCHOR_END: take
}

/** The placements of `placed`; at most one for each ring and replication in use. */
const placements = new WeakMap<Ring, Map<string, Placement>>()

/** The placement of a ring. The same arguments give the same object, so that callers share what it has computed. */
export function placed(ring: Ring, replication: Replication): Placement {
  return keptIn(placements, ring, replication, Infinity)
}

/** The placements of `placedForNow`; at most PASSING_KEPT for each ring. */
const passing = new WeakMap<Ring, Map<string, Placement>>()
const PASSING_KEPT = 8

/** The same for replications of which there is no end, such as those in questions: only the latest are kept. */
export function placedForNow(ring: Ring, replication: Replication): Placement {
  return keptIn(passing, ring, replication, PASSING_KEPT)
}

function keptIn(
  all: typeof placements,
  ring: Ring,
  replication: Replication,
  most: number,
): Placement {
  const kept = all.get(ring) ?? new Map<string, Placement>()
  all.set(ring, kept)
  const key = describeReplication(replication)
  const held = kept.get(key)
  if (held !== undefined) return held
  const [oldest] = kept.keys()
  if (kept.size >= most && oldest !== undefined) kept.delete(oldest)
  const placement = new Placement(ring, replication)
  kept.set(key, placement)
  return placement
}

/**
 * Finds the ranges that lack replicas while some members are down.
 *
 * @param each called with the position of each such range, and the number of replicas that are left
 */
export function eachLacking(
  placement: Placement,
  away: ReadonlySet<string>,
  each: (position: number, left: number) => void,
): void {
  const { ring, width } = placement
  const table = placement.table()
  const isAway = Uint8Array.from(ring.members, ({ id }) => (away.has(id) ? 1 : 0))
  for (let i = 0; i < ring.size; i++) {
    let left = width
    for (let k = i * width; k < (i + 1) * width; k++) left -= isAway[table[k] ?? 0] ?? 0
    if (left < width) each(i, left)
  }
}

/** Instead of the index of a quota, for datacenters without replicas. */
const NOWHERE = 65535

interface Layout {
  readonly quotas: readonly Quota[]
  readonly quotaOf: Uint16Array
  readonly rackOf: Uint32Array
  readonly racks: number
}

/** Counts nodes and racks. Members without tokens do not count. */
function layOut(ring: Ring, replication: Replication): Layout {
  const present = new Uint8Array(ring.members.length)
  const { owners } = ring.tokens
  for (let i = owners.length; i-- > 0;) present[owners[i] ?? 0] = 1
  const nodes = new Map<string, number>()
  const racksOf = new Map<string, Map<string, number>>()
  const rackOf = new Uint32Array(ring.members.length)
  let racks = 0
  const places = ring.members.map((member) => placeOf(member, replication))
  places.forEach(({ dc, rack }, i) => {
    if (present[i] === 0) return
    nodes.set(dc, (nodes.get(dc) ?? 0) + 1)
    const here = racksOf.get(dc) ?? new Map<string, number>()
    racksOf.set(dc, here)
    if (!here.has(rack)) here.set(rack, racks++)
    rackOf[i] = known(here.get(rack), 'a rack just numbered')
  })
  const quotas = quotasOf(replication, nodes, racksOf)
  const index = new Map(quotas.map((quota, i) => [quota.dc, i]))
  const quotaOf = Uint16Array.from(places, ({ dc }) => index.get(dc) ?? NOWHERE)
  return { quotas, quotaOf, rackOf, racks }
}

/** The datacenter and rack of a member as the strategy sees them. SimpleStrategy ignores both. */
export function placeOf(member: Member, { kind }: Replication): { dc: string; rack: string } {
  return kind === 'simple' ? { dc: '', rack: '' } : { dc: member.dc, rack: member.rack }
}

function quotasOf(
  replication: Replication,
  nodes: ReadonlyMap<string, number>,
  racksOf: ReadonlyMap<string, ReadonlyMap<string, number>>,
): Quota[] {
  const quotas = factorsOf(replication).map(([dc, factor]) => ({
    dc,
    replicas: Math.min(factor.all, nodes.get(dc) ?? 0),
    repeats: factor.all - (racksOf.get(dc)?.size ?? 0),
  }))
  assert(quotas.length < NOWHERE, `${quotas.length} datacenters`)
  const held = quotas.filter((quota) => quota.replicas > 0)
  // The walk for a part of a replica would never end.
  for (const { replicas } of held)
    if (!Number.isInteger(replicas))
      throw new RangeError(`the replication factor must be an integer, not ${replicas}`)
  return held
}
