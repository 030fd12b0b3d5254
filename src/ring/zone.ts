/**
 * A zone is a mutable working copy of the tokens of one datacenter or rack. It keeps each node's
 * exact ownership up to date as tokens are inserted and removed. Other zones are irrelevant,
 * because each datacenter has its own replicas. An update is fast because it visits only the ranges
 * whose replicas can change.
 *
 * Tokens are identified by index and form a doubly linked list, so insertion and removal move no
 * data. A token's gap is the range that ends at it.
 */
import { at, known } from '../base/assert.js'
import { grouped } from '../base/grouped.js'
import { weightOf, type Member } from './member.js'
import { type Sorted, copyToken, cutSorted, emptySorted } from './sorted.js'
import { shareOfHalves, type Token } from './token.js'
import { placeOf } from './placement.js'
import type { Replication } from './replication.js'
import type { Ring } from './ring.js'

/**
 * How inserting a token into a gap would change ownership. Covers only the part that does not
 * depend on the position within the gap.
 */
export interface GapEffect {
  /** The ownership that the token's node gains from the ranges before the gap. */
  gain: number
  /**
   * The number of nodes that lose ownership of those ranges. The next two arrays hold that many
   * node indexes and amounts.
   */
  losers: number
  readonly loser: Uint16Array
  readonly loss: Float64Array
  /**
   * The node that loses the part of the gap that the new token takes. `NOBODY` if the token's node
   * already replicates that part, and `FREE` if it becomes an additional replica.
   */
  taker: number
}

/** Limit on the losses recorded in one effect. Ranges further back are ignored. */
const LOSERS_MAX = 256
/**
 * Sentinel node index: no node loses data, because the token does not change the range's replicas.
 */
export const NOBODY = -1
/** Sentinel node index: no node loses data, because the range was short of a replica. */
export const FREE = -2
/**
 * Sentinel node index: the range's replica selection is decided before it reaches the new token.
 */
const UNREACHED = -3

export class Zone {
  /** Bounded by the members of the ring. */
  readonly nodes: readonly Member[]
  readonly weights: Float64Array
  /** Each node's effective ownership, including replicas. Sums to `replicas`. */
  readonly loads: Float64Array
  readonly replicas: number
  /**
   * How many of a range's replicas may go to racks that already have one, because there are fewer
   * racks than replicas.
   */
  private readonly repeats: number
  private readonly rackOf: Uint32Array
  /** The number of tokens. */
  size: number
  /** The index of the first token. */
  first = 0
  /**
   * Links to the next token clockwise and to the previous one. This and the following arrays are
   * indexed by token.
   */
  readonly next: Uint32Array
  readonly before: Uint32Array
  readonly hi: Int32Array
  readonly lo: Uint32Array
  /** The index of the node that owns each token. */
  readonly owners: Uint16Array
  /** The width of each token's gap, as a fraction of the ring. */
  readonly widths: Float64Array
  /** A stack of unused token indexes; bounded by the capacity. */
  private readonly free: number[] = []
  /** For each node, the last walk that selected it as a replica. */
  private readonly takenIn: Float64Array
  /** For each rack, the last walk that selected a replica in it. */
  private readonly metIn: Float64Array
  private walks = 0

  /**
   * @param factor the replication factor, at least 1
   * @param tokens the initial tokens with their node indexes; each token's position becomes its
   *   index
   * @param more how many additional tokens can be inserted
   */
  constructor(nodes: readonly Member[], factor: number, tokens: Sorted, more = 0) {
    const racks = new Map<string, number>()
    for (const { rack } of nodes) if (!racks.has(rack)) racks.set(rack, racks.size)
    this.nodes = nodes
    this.weights = Float64Array.from(nodes, weightOf)
    this.loads = new Float64Array(nodes.length)
    this.replicas = Math.min(factor, nodes.length)
    this.repeats = factor - racks.size
    this.rackOf = Uint32Array.from(nodes, ({ rack }) => known(racks.get(rack), rack))
    this.takenIn = new Float64Array(nodes.length)
    this.metIn = new Float64Array(racks.size)
    const { hi, lo, owners } = tokens
    const size = hi.length
    const most = size + more
    this.size = size
    this.next = new Uint32Array(most)
    this.before = new Uint32Array(most)
    this.hi = new Int32Array(most)
    this.lo = new Uint32Array(most)
    this.owners = new Uint16Array(most)
    this.widths = new Float64Array(most)
    this.hi.set(hi)
    this.lo.set(lo)
    this.owners.set(owners)
    for (let i = 0, last = size - 1; i < size; last = i++) {
      this.next[last] = i
      this.before[i] = last
      this.widths[i] = shareOfHalves(hi[last] ?? 0, lo[last] ?? 0, hi[i] ?? 0, lo[i] ?? 0)
    }
    if (size === 1) this.widths[0] = 1
    for (let i = most; i-- > size;) this.free.push(i)
    this.recount()
  }

  tokenAt(token: number): Token {
    return { hi: at(this.hi, token), lo: at(this.lo, token) }
  }

  recount(): void {
    const { loads, widths, next } = this
    const found = new Uint16Array(this.replicas)
    loads.fill(0)
    for (let i = 0, token = this.first; i < this.size; i++, token = next[token] ?? 0) {
      const count = this.replicasInto(found, token)
      const width = widths[token] ?? 0
      for (let k = 0; k < count; k++) {
        const node = found[k] ?? 0
        loads[node] = (loads[node] ?? 0) + width
      }
    }
  }

  /** Computes into `effect` what would change if `node` got a new token in the given gap. */
  weigh(effect: GapEffect, gap: number, node: number): void {
    const { before, owners, widths, takenIn, size, replicas } = this
    const { loser, loss } = effect
    if (replicas === 1) {
      const owner = owners[gap] ?? 0
      effect.taker = owner === node ? NOBODY : owner
      effect.gain = effect.losers = 0
      return
    }
    effect.taker = this.displaced(gap, gap, node)
    let gain = 0
    let losers = 0
    let range = gap
    let other = UNREACHED
    for (let back = 1; back < size; back++) {
      range = before[range] ?? 0
      // If this range's owner was already selected before the gap in the previous walk, the result
      // is the same.
      if (back === 1 || takenIn[owners[range] ?? 0] !== this.walks - 1)
        other = this.displaced(range, gap, node)
      if (other === UNREACHED) break
      if (other === NOBODY) continue
      const width = widths[range] ?? 0
      gain += width
      if (other === FREE) continue
      loser[losers] = other
      loss[losers++] = width
      if (losers === LOSERS_MAX) break
    }
    effect.gain = gain
    effect.losers = losers
  }

  /**
   * An upper bound on the fraction of the ring before a gap that a token inserted there can affect.
   * It holds for any node, even after any one other token is removed.
   */
  spanBefore(gap: number): number {
    const { before, owners, widths, rackOf, takenIn, metIn, size, replicas } = this
    const walk = ++this.walks
    const repeats = Math.max(this.repeats, 0)
    let [nodes, racks, span] = [0, 0, 0]
    for (let back = 1, range = before[gap] ?? 0; back < size; back++) {
      const owner = owners[range] ?? 0
      const rack = rackOf[owner] ?? 0
      if (takenIn[owner] !== walk) nodes++
      if (metIn[rack] !== walk) racks++
      takenIn[owner] = walk
      metIn[rack] = walk
      const withoutNode = racks + Math.min(repeats, nodes - 1 - racks)
      const withoutRack = racks - 1 + Math.min(repeats, nodes - racks)
      if ((racks === 1 ? withoutNode : Math.min(withoutNode, withoutRack)) >= replicas) break
      span += widths[range] ?? 0
      range = before[range] ?? 0
    }
    return span
  }

  /**
   * Inserts a token for `node` into a gap.
   *
   * @param width the distance from the previous token
   * @param effect the result of `weigh` for this gap and node
   * @returns the new token's index
   */
  insert(gap: number, node: number, { hi, lo }: Token, width: number, effect: GapEffect): number {
    const token = known(this.free.pop(), 'a free token index')
    const before = at(this.before, gap)
    this.apply(effect, node, width, 1)
    this.next[before] = token
    this.before[token] = before
    this.next[token] = gap
    this.before[gap] = token
    if (gap === this.first) this.first = token
    this.hi[token] = hi
    this.lo[token] = lo
    this.owners[token] = node
    this.widths[token] = width
    this.widths[gap] = at(this.widths, gap) - width
    this.size++
    return token
  }

  /**
   * Removes a token and merges its gap into the next one.
   * @param effect receives the effect of reinserting the token
   */
  remove(token: number, effect: GapEffect): void {
    const before = at(this.before, token)
    const next = at(this.next, token)
    const node = at(this.owners, token)
    const width = at(this.widths, token)
    this.next[before] = next
    this.before[next] = before
    if (token === this.first) this.first = next
    this.widths[next] = at(this.widths, next) + width
    this.free.push(token)
    this.size--
    this.weigh(effect, next, node)
    this.apply(effect, node, width, -1)
  }

  /**
   * For each token, finds a replica of only the range before it and a replica of only the range
   * after it, or `NOBODY`.
   */
  borders(): { readonly leaves: Int32Array; readonly comes: Int32Array } {
    const leaves = new Int32Array(this.next.length).fill(NOBODY)
    const comes = leaves.slice()
    let [here, there] = [new Uint16Array(this.replicas), new Uint16Array(this.replicas)]
    let count = this.replicasInto(here, this.first)
    for (let i = 0, token = this.first; i < this.size; i++) {
      const next = at(this.next, token)
      const after = this.replicasInto(there, next)
      leaves[token] = firstOnlyIn(here, count, there, after)
      comes[token] = firstOnlyIn(there, after, here, count)
      count = after
      token = next
      ;[here, there] = [there, here]
    }
    return { leaves, comes }
  }

  private apply(effect: GapEffect, node: number, width: number, sign: 1 | -1): void {
    const { gain, losers, loser, loss, taker } = effect
    this.load(node, sign * gain)
    for (let k = 0; k < losers; k++) this.load(at(loser, k), -sign * at(loss, k))
    if (taker === NOBODY) return
    this.load(node, sign * width)
    if (taker !== FREE) this.load(taker, -sign * width)
  }

  private load(node: number, share: number): void {
    this.loads[node] = at(this.loads, node) + share
  }

  /**
   * Writes a range's replicas into `out`, by the same rules as `Placement`.
   * @returns the number of replicas
   */
  private replicasInto(out: Uint16Array, range: number): number {
    const { owners, next, rackOf, takenIn, metIn, size, replicas } = this
    const walk = ++this.walks
    let count = 0
    let spare = this.repeats
    let token = range
    for (let step = 0; step < size && count < replicas; step++) {
      const owner = owners[token] ?? 0
      token = next[token] ?? 0
      if (takenIn[owner] === walk) continue
      const rack = rackOf[owner] ?? 0
      if (metIn[rack] !== walk) metIn[rack] = walk
      else if (spare > 0) spare--
      else continue
      takenIn[owner] = walk
      out[count++] = owner
    }
    return count
  }

  /**
   * Returns the node that stops being a replica of `range` if `node` gets a token in `gap`, or a
   * sentinel. It makes a single walk over the current replicas. Past the gap, it also checks
   * whether each would still be selected, given that the new token uses up a replica slot and
   * possibly its rack's slot.
   */
  private displaced(range: number, gap: number, node: number): number {
    const { owners, next, rackOf, takenIn, metIn, size, replicas } = this
    /**
     * This walk number marks nodes selected before the gap, and the next number those selected
     * after it.
     */
    const walk = this.walks + 1
    this.walks += 2
    let count = 0
    let spare = this.repeats
    let token = range
    let step = 0
    for (; token !== gap; step++) {
      const owner = owners[token] ?? 0
      token = next[token] ?? 0
      if (takenIn[owner] === walk) continue
      const rack = rackOf[owner] ?? 0
      if (metIn[rack] !== walk) metIn[rack] = walk
      else if (spare > 0) spare--
      else continue
      takenIn[owner] = walk
      if (owner === node || ++count === replicas) return UNREACHED
    }
    const ownRack = rackOf[node] ?? 0
    const met = metIn[ownRack] === walk
    if (met && spare <= 0) return UNREACHED
    let left = met ? spare - 1 : spare
    for (; step < size; step++) {
      const owner = owners[token] ?? 0
      token = next[token] ?? 0
      if ((takenIn[owner] ?? 0) >= walk) continue
      const rack = rackOf[owner] ?? 0
      const isRepeat = metIn[rack] === walk
      if (isRepeat && spare <= 0) continue
      if (owner === node) return NOBODY
      if (isRepeat || rack === ownRack) {
        if (left <= 0) return owner
        left--
      }
      if (isRepeat) spare--
      else metIn[rack] = walk
      takenIn[owner] = walk + 1
      if (++count === replicas) return owner
    }
    return FREE
  }
}

/**
 * Returns the first of `count` nodes that is not among the first `otherCount` of `others`, or
 * `NOBODY`.
 */
function firstOnlyIn(
  nodes: Uint16Array,
  count: number,
  others: Uint16Array,
  otherCount: number,
): number {
  for (let k = 0; k < count; k++) {
    const node = nodes[k] ?? 0
    let i = 0
    while (i < otherCount && others[i] !== node) i++
    if (i === otherCount) return node
  }
  return NOBODY
}

export function newEffect(): GapEffect {
  const [loser, loss] = [new Uint16Array(LOSERS_MAX), new Float64Array(LOSERS_MAX)]
  return { gain: 0, losers: 0, loser, loss, taker: FREE }
}

// ---- Balancing domains: datacenters or racks that can be balanced independently ----

export interface Part {
  readonly dc: string
  /** Set if the domain is a single rack. */
  readonly rack: string | undefined
  /** The members. Their rack is '' if the replication strategy ignores racks. */
  readonly nodes: readonly Member[]
  /** The number of replicas of each range within this domain. */
  readonly copies: number
}

/**
 * Splits the ring into domains that can be balanced independently. Each datacenter is one, unless
 * its rack count equals its replication factor. Then each rack stores one replica of all data and
 * is a domain of its own.
 *
 * @param joining the ID of a member to include although it has no tokens yet
 */
export function partsOf(ring: Ring, replication: Replication, joining?: string): Part[] {
  const present = new Set(ring.tokens.owners)
  const all = ring.members
    .filter(({ id }, i) => present.has(i) || id === joining)
    .map((member) => ({ ...member, ...placeOf(member, replication) }))
  const byDc = grouped(all, ({ dc }) => dc)
  return [...byDc].flatMap(([dc, nodes]) => split(dc, nodes, copiesIn(dc, replication)))
}

/**
 * A datacenter's replication factor, but at least 1, because a datacenter without replicas may get
 * some later.
 */
export function copiesIn(dc: string, replication: Replication): number {
  const factor = replication.kind === 'simple' ? replication.factor : replication.factors.get(dc)
  return Math.max(factor?.all ?? 1, 1)
}

function split(dc: string, nodes: readonly Member[], copies: number): Part[] {
  const racks = grouped(nodes, ({ rack }) => rack)
  if (racks.size !== copies || copies === 1) return [{ dc, rack: undefined, nodes, copies }]
  return [...racks].map(([rack, here]) => ({ dc, rack, nodes: here, copies: 1 }))
}

/**
 * Creates the zone for a balancing domain. If every node stores all data, tokens do not affect
 * effective ownership. Primary ownership is then balanced instead, which helps when more nodes
 * join.
 */
export function zoneOf(ring: Ring, part: Part, more = 0): Zone {
  const { nodes, copies } = part
  const local = new Map(nodes.map((node, i) => [node.id, i]))
  const index = Int32Array.from(ring.members, ({ id }) => local.get(id) ?? -1)
  const tokens = emptySorted(ring.size)
  let size = 0
  for (let i = 0; i < ring.size; i++) {
    const owner = index[ring.tokens.owners[i] ?? 0] ?? 0
    if (owner < 0) continue
    copyToken(ring.tokens, i, tokens, size)
    tokens.owners[size++] = owner
  }
  return new Zone(nodes, nodes.length > copies ? copies : 1, cutSorted(tokens, size), more)
}
