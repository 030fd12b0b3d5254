/**
 * Replica placement for every range of a ring. Replicas are found by walking clockwise from the
 * range, with Cassandra's rules: a node in a new rack is always accepted, and a node in an already
 * used rack only as often as the replication factor exceeds the number of racks. SimpleStrategy is
 * the special case of one datacenter with one rack. Source:
 * org.apache.cassandra.locator.NetworkTopologyStrategy.DatacenterEndpoints, SimpleStrategy.
 */
import { assert, at, known } from '../base/assert.js'
import type { Member } from './member.js'
import { describeReplication, factorsOf, type Replication } from './replication.js'
import type { Ring } from './ring.js'
import type { Token } from './token.js'

/** The replica requirements of one datacenter. */
export interface Quota {
  readonly dc: string
  /** Replicas per range: the replication factor, or the node count if that is lower. */
  readonly replicas: number
  /**
   * How many replicas may go to racks that already have one. Negative if there are more racks than
   * replicas.
   */
  readonly repeats: number
}

/**
 * Maps every range of a ring to its replicas under a given replication. For example, `new
 * Placement(ring, replication).replicasOfKey(key)`.
 */
export class Placement {
  readonly ring: Ring
  readonly replication: Replication
  /**
   * At most one per datacenter, sorted by name. SimpleStrategy has a single quota with an empty
   * name.
   */
  readonly quotas: readonly Quota[]
  /** The number of replicas per range, summed over all datacenters. */
  readonly width: number
  /** For each member, the index of its datacenter's quota, or `NOWHERE`. */
  private readonly quotaOf: Uint16Array
  /** For each member, the index of its rack. */
  private readonly rackOf: Uint32Array
  /**
   * For each member and each rack, the last walk that selected it. Using walk numbers avoids
   * clearing the arrays between walks.
   */
  private readonly takenIn: Float64Array
  private readonly metIn: Float64Array
  /**
   * For each quota, the replicas still needed and the rack repeats still allowed in the current
   * walk.
   */
  private readonly missing: Int32Array
  private readonly spare: Int32Array
  private walk = 0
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

  /** Returns the replicas of a key, primary first as in Cassandra. Empty if the ring is empty. */
  replicasOfKey(key: Uint8Array | string): Member[] {
    return this.replicasAt(this.ring.findKey(key))
  }

  replicasOf(token: Token): Member[] {
    return this.replicasAt(this.ring.find(token))
  }

  /** Returns the replicas of the range that ends at the token at this position. */
  replicasAt(position: number): Member[] {
    const { width, ring } = this
    const all = this.table()
    const members = new Array<Member>(width)
    for (let i = 0; i < width; i++) members[i] = at(ring.members, at(all, position * width + i))
    return members
  }

  // ANCHOR: walk
  /** Writes the member indexes of a range's replicas into `out`. Does not allocate. */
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

  /**
   * Returns the replicas of all ranges in token order, as `width` member indexes per range. Callers
   * must not modify the array.
   */
  table(): Uint16Array {
    const { size } = this.ring
    if (this.all !== undefined) return this.all
    const all = new Uint16Array(size * this.width)
    for (let i = 0; i < size; i++) this.replicasInto(all, i, i * this.width)
    this.all = all
    return all
  }

  /**
   * Writes a range's replicas in one datacenter into `out`.
   * @param quota the datacenter's index in `quotas`
   * @returns the number of replicas written
   */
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

/** At most one entry per ring and replication in use. */
const placements = new WeakMap<Ring, Map<string, Placement>>()

/**
 * Returns the cached placement for a ring and replication, so that callers share its replica table.
 */
export function placed(ring: Ring, replication: Replication): Placement {
  return keptIn(placements, ring, replication, Infinity)
}

/** At most `PASSING_KEPT` entries per ring. */
const passing = new WeakMap<Ring, Map<string, Placement>>()
const PASSING_KEPT = 8

/**
 * Like `placed`, but caches only the latest few. Use it for arbitrary replications, such as those
 * in API requests.
 */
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
 * Visits the ranges that have at least one replica down.
 *
 * @param each receives the range's position and its number of live replicas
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

/** The quota index of members in datacenters without replicas. */
const NOWHERE = 65535

interface Layout {
  readonly quotas: readonly Quota[]
  readonly quotaOf: Uint16Array
  readonly rackOf: Uint32Array
  readonly racks: number
}

/** Assigns quota and rack indexes to the members. Members without tokens are not counted. */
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
    rackOf[i] = known(here.get(rack), 'the index of a rack that was just added')
  })
  const quotas = quotasOf(replication, nodes, racksOf)
  const index = new Map(quotas.map((quota, i) => [quota.dc, i]))
  const quotaOf = Uint16Array.from(places, ({ dc }) => index.get(dc) ?? NOWHERE)
  return { quotas, quotaOf, rackOf, racks }
}

/**
 * Returns a member's datacenter and rack as the strategy sees them. SimpleStrategy ignores both.
 */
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
  // A fractional replica count would make the walk loop forever.
  for (const { replicas } of held)
    if (!Number.isInteger(replicas))
      throw new RangeError(`the replication factor must be an integer, not ${replicas}`)
  return held
}
