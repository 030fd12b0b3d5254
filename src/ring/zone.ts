/**
 * A zone is a mutable working copy of the tokens of one datacenter or rack. It keeps each node's
 * exact ownership up to date as tokens are inserted and removed. Other zones are irrelevant,
 * because each datacenter has its own replicas. An update is fast because it visits only the ranges
 * whose replicas can change.
 *
 * Tokens are identified by index and form a doubly linked list, so insertion and removal move no
 * data. A token's gap is the range that ends at it.
 */
import { at, assertDefined } from '../base/assert.ts'
import { getWeight, type Member } from './member.ts'
import {
  type SortedTokens,
  copyToken,
  truncateSorted,
  allocateSortedTokens,
} from './sorted-tokens.ts'
import { fractionBetweenHalves, type Token } from './token.ts'
import type { Ring } from './ring.ts'
import type { BalancingDomain } from './balancing-domain.ts'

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
  loserCount: number
  readonly loserNodes: Uint16Array
  readonly losses: Float64Array
  /**
   * The node that loses the part of the gap that the new token takes. `NO_NODE` if the token's node
   * already replicates that part, and `VACANT_REPLICA` if it becomes an additional replica.
   */
  displacedNode: number
}

/** Limit on the losses recorded in one effect. Ranges further back are ignored. */
const MAX_LOSERS = 256
/**
 * Sentinel node index: no node loses data, because the token does not change the range's replicas.
 */
export const NO_NODE = -1
/** Sentinel node index: no node loses data, because the range was short of a replica. */
export const VACANT_REPLICA = -2
/**
 * Sentinel node index: the range's replica selection is decided before it reaches the new token.
 */
const GAP_NOT_REACHED = -3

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
  private readonly rackRepeats: number
  readonly rackCount: number
  /** The index of each node's rack. */
  readonly rackByNode: Uint32Array
  /** The number of tokens. */
  size: number
  /** The index of the first token. */
  first = 0
  /**
   * Links to the next token clockwise and to the previous one. This and the following arrays are
   * indexed by token.
   */
  readonly next: Uint32Array
  readonly previous: Uint32Array
  readonly hi: Int32Array
  readonly lo: Uint32Array
  /** The index of the node that owns each token. */
  readonly owners: Uint16Array
  /** The width of each token's gap, as a fraction of the ring. */
  readonly widths: Float64Array
  /** A stack of unused token indexes; bounded by the capacity. */
  private readonly freeIndexes: number[] = []
  /** For each node, the last walk that selected it as a replica. */
  private readonly nodeLastWalk: Float64Array
  /** For each rack, the last walk that selected a replica in it. */
  private readonly rackLastWalk: Float64Array
  private walkCounter = 0
  /** The rack repeats that the last `findDisplacedReplica` had left when it reached the gap. */
  private repeatsLeftAtGap = 0

  /**
   * @param factor the replication factor, at least 1
   * @param tokens the initial tokens with their node indexes; each token's position becomes its
   *   index
   * @param extraCapacity how many additional tokens can be inserted
   */
  constructor(nodes: readonly Member[], factor: number, tokens: SortedTokens, extraCapacity = 0) {
    const racks = new Map<string, number>()
    for (const { rack } of nodes) if (!racks.has(rack)) racks.set(rack, racks.size)
    this.nodes = nodes
    this.weights = Float64Array.from(nodes, getWeight)
    this.loads = new Float64Array(nodes.length)
    this.replicas = Math.min(factor, nodes.length)
    this.rackCount = racks.size
    this.rackRepeats = factor - racks.size
    this.rackByNode = Uint32Array.from(nodes, ({ rack }) => assertDefined(racks.get(rack), rack))
    this.nodeLastWalk = new Float64Array(nodes.length)
    this.rackLastWalk = new Float64Array(racks.size)
    const { hi, lo, owners } = tokens
    const size = hi.length
    const capacity = size + extraCapacity
    this.size = size
    this.next = new Uint32Array(capacity)
    this.previous = new Uint32Array(capacity)
    this.hi = new Int32Array(capacity)
    this.lo = new Uint32Array(capacity)
    this.owners = new Uint16Array(capacity)
    this.widths = new Float64Array(capacity)
    this.hi.set(hi)
    this.lo.set(lo)
    this.owners.set(owners)
    for (let i = 0, last = size - 1; i < size; last = i++) {
      this.next[last] = i
      this.previous[i] = last
      this.widths[i] = fractionBetweenHalves(hi[last] ?? 0, lo[last] ?? 0, hi[i] ?? 0, lo[i] ?? 0)
    }
    if (size === 1) this.widths[0] = 1
    for (let i = capacity; i-- > size;) this.freeIndexes.push(i)
    this.recomputeLoads()
  }

  tokenAt(token: number): Token {
    return { hi: at(this.hi, token), lo: at(this.lo, token) }
  }

  recomputeLoads(): void {
    const { loads, widths, next } = this
    const { table, count } = this.buildReplicaTable()
    loads.fill(0)
    for (let i = 0, token = this.first; i < this.size; i++, token = next[token] ?? 0) {
      const width = widths[token] ?? 0
      for (let k = i * count; k < (i + 1) * count; k++) {
        const node = table[k] ?? 0
        loads[node] = (loads[node] ?? 0) + width
      }
    }
  }

  /** Computes into `effect` what would change if `node` got a new token in the given gap. */
  computeEffect(effect: GapEffect, gap: number, node: number): void {
    const { previous, owners, widths, size, replicas } = this
    const { loserNodes, losses } = effect
    if (replicas === 1) {
      const owner = owners[gap] ?? 0
      effect.displacedNode = owner === node ? NO_NODE : owner
      effect.gain = effect.loserCount = 0
      return
    }
    effect.displacedNode = this.findDisplacedReplica(gap, gap, node)
    let gain = 0
    let losers = 0
    let range = gap
    let displacedNode = GAP_NOT_REACHED
    for (let back = 1; back < size; back++) {
      range = previous[range] ?? 0
      if (this.changesLastWalk(owners[range] ?? 0))
        displacedNode = this.findDisplacedReplica(range, gap, node)
      if (displacedNode === GAP_NOT_REACHED) break
      if (displacedNode === NO_NODE) continue
      const width = widths[range] ?? 0
      gain += width
      if (displacedNode === VACANT_REPLICA) continue
      loserNodes[losers] = displacedNode
      losses[losers++] = width
      if (losers === MAX_LOSERS) break
    }
    effect.gain = gain
    effect.loserCount = losers
  }

  /**
   * An upper bound on the fraction of the ring before a gap that a token inserted there can affect.
   * It holds for any node, even after any one other token is removed.
   */
  maxAffectedSpan(gap: number): number {
    const { previous, owners, widths, rackByNode, nodeLastWalk, rackLastWalk, size, replicas } =
      this
    const walk = ++this.walkCounter
    const repeats = Math.max(this.rackRepeats, 0)
    let nodes = 0
    let racks = 0
    let span = 0
    for (let back = 1, range = previous[gap] ?? 0; back < size; back++) {
      const owner = owners[range] ?? 0
      const rack = rackByNode[owner] ?? 0
      if (nodeLastWalk[owner] !== walk) nodes++
      if (rackLastWalk[rack] !== walk) racks++
      nodeLastWalk[owner] = walk
      rackLastWalk[rack] = walk
      // How many replicas these ranges supply if one node is removed, or a rack's only node.
      const withoutNode = racks + Math.min(repeats, nodes - 1 - racks)
      const withoutRack = racks - 1 + Math.min(repeats, nodes - racks)
      const fewestReplicas = racks === 1 ? withoutNode : Math.min(withoutNode, withoutRack)
      if (fewestReplicas >= replicas) break
      span += widths[range] ?? 0
      range = previous[range] ?? 0
    }
    return span
  }

  /**
   * Inserts a token for `node` into a gap.
   *
   * @param width the distance from the previous token
   * @param effect the result of `computeEffect` for this gap and node
   * @returns the new token's index
   */
  insert(gap: number, node: number, { hi, lo }: Token, width: number, effect: GapEffect): number {
    const token = assertDefined(this.freeIndexes.pop(), 'a free token index')
    const before = at(this.previous, gap)
    this.applyEffect(effect, node, width, 1)
    this.next[before] = token
    this.previous[token] = before
    this.next[token] = gap
    this.previous[gap] = token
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
    const before = at(this.previous, token)
    const next = at(this.next, token)
    const node = at(this.owners, token)
    const width = at(this.widths, token)
    this.next[before] = next
    this.previous[next] = before
    if (token === this.first) this.first = next
    this.widths[next] = at(this.widths, next) + width
    this.freeIndexes.push(token)
    this.size--
    this.computeEffect(effect, next, node)
    this.applyEffect(effect, node, width, -1)
  }

  /**
   * For each token, finds a replica of only the range before it and a replica of only the range
   * after it, or `NO_NODE`.
   */
  findBoundaryNodes(): { readonly onlyBefore: Int32Array; readonly onlyAfter: Int32Array } {
    const onlyBefore = new Int32Array(this.next.length).fill(NO_NODE)
    const onlyAfter = onlyBefore.slice()
    const { table, count } = this.buildReplicaTable()
    for (let i = 0, token = this.first; i < this.size; i++, token = at(this.next, token)) {
      const before = i * count
      const after = ((i + 1) % this.size) * count
      onlyBefore[token] = findFirstNotIn(table, before, after, count)
      onlyAfter[token] = findFirstNotIn(table, after, before, count)
    }
    return { onlyBefore, onlyAfter }
  }

  private applyEffect(effect: GapEffect, node: number, width: number, sign: 1 | -1): void {
    const { gain, loserCount, loserNodes, losses, displacedNode } = effect
    this.addLoad(node, sign * gain)
    for (let k = 0; k < loserCount; k++) this.addLoad(at(loserNodes, k), -sign * at(losses, k))
    if (displacedNode === NO_NODE) return
    this.addLoad(node, sign * width)
    if (displacedNode !== VACANT_REPLICA) this.addLoad(displacedNode, -sign * width)
  }

  private addLoad(node: number, share: number): void {
    this.loads[node] = at(this.loads, node) + share
  }

  /**
   * Returns the `count` replicas of each range, in ring order from `first`. As in `Placement`, the
   * only candidates for a range are its owner and the replicas of the next range.
   */
  private buildReplicaTable(): { readonly table: Uint16Array; readonly count: number } {
    const owners = new Uint16Array(this.size)
    for (let i = 0, token = this.first; i < this.size; i++, token = this.next[token] ?? 0)
      owners[i] = this.owners[token] ?? 0
    const found = new Uint16Array(this.replicas)
    const count = this.selectReplicas(found, owners)
    const table = new Uint16Array(this.size * count)
    const candidates = new Uint16Array(1 + count)
    for (let i = this.size - 1; i >= 0; i--) {
      candidates[0] = owners[i] ?? 0
      for (let k = 0; k < count; k++) candidates[1 + k] = found[k] ?? 0
      this.selectReplicas(found, candidates)
      for (let k = 0; k < count; k++) table[i * count + k] = found[k] ?? 0
    }
    return { table, count }
  }

  /**
   * Writes the replicas among the candidates into `out`, by the same rules as `Placement`.
   * @returns the number of replicas
   */
  private selectReplicas(out: Uint16Array, candidates: Uint16Array): number {
    const { rackByNode, nodeLastWalk, rackLastWalk, replicas } = this
    const walk = ++this.walkCounter
    let count = 0
    let repeatsLeft = this.rackRepeats
    for (let i = 0; i < candidates.length && count < replicas; i++) {
      const owner = candidates[i] ?? 0
      if (nodeLastWalk[owner] === walk) continue
      const rack = rackByNode[owner] ?? 0
      if (rackLastWalk[rack] !== walk) rackLastWalk[rack] = walk
      else if (repeatsLeft > 0) repeatsLeft--
      else continue
      nodeLastWalk[owner] = walk
      out[count++] = owner
    }
    return count
  }

  /**
   * Whether the last `findDisplacedReplica` would select more replicas before the gap if it started
   * at a token of `owner`. Otherwise its result stays the same. That saves all but a few walks, which
   * are long if a rack has few tokens.
   */
  private changesLastWalk(owner: number): boolean {
    const walk = this.walkCounter - 1
    if (this.rackLastWalk[this.rackByNode[owner] ?? 0] !== walk) return true
    return this.repeatsLeftAtGap > 0 && this.nodeLastWalk[owner] !== walk
  }

  /**
   * Returns the node that stops being a replica of `range` if `node` gets a token in `gap`, or a
   * sentinel. It makes a single walk over the current replicas. Past the gap, it also checks
   * whether each would still be selected, given that the new token uses up a replica slot and
   * possibly its rack's slot.
   */
  private findDisplacedReplica(range: number, gap: number, node: number): number {
    const { owners, next, rackByNode, nodeLastWalk, rackLastWalk, size, replicas } = this
    /**
     * This walk number marks nodes and racks selected before the gap, and the next number those selected
     * after it.
     */
    const walk = this.walkCounter + 1
    this.walkCounter += 2
    let count = 0
    let repeatsLeft = this.rackRepeats
    let token = range
    let step = 0
    for (; token !== gap; step++) {
      const owner = owners[token] ?? 0
      token = next[token] ?? 0
      if (nodeLastWalk[owner] === walk) continue
      const rack = rackByNode[owner] ?? 0
      if (rackLastWalk[rack] !== walk) rackLastWalk[rack] = walk
      else if (repeatsLeft > 0) repeatsLeft--
      else continue
      nodeLastWalk[owner] = walk
      if (owner === node || ++count === replicas) return GAP_NOT_REACHED
    }
    this.repeatsLeftAtGap = repeatsLeft
    const ownRack = rackByNode[node] ?? 0
    const isRackUsed = rackLastWalk[ownRack] === walk
    if (isRackUsed && repeatsLeft <= 0) return GAP_NOT_REACHED
    let repeatsLeftWithToken = isRackUsed ? repeatsLeft - 1 : repeatsLeft
    for (; step < size; step++) {
      const owner = owners[token] ?? 0
      token = next[token] ?? 0
      if ((nodeLastWalk[owner] ?? 0) >= walk) continue
      const rack = rackByNode[owner] ?? 0
      const isRepeat = (rackLastWalk[rack] ?? 0) >= walk
      if (isRepeat && repeatsLeft <= 0) continue
      if (owner === node) return NO_NODE
      if (isRepeat || rack === ownRack) {
        if (repeatsLeftWithToken <= 0) return owner
        repeatsLeftWithToken--
      }
      if (isRepeat) repeatsLeft--
      else rackLastWalk[rack] = walk + 1
      nodeLastWalk[owner] = walk + 1
      if (++count === replicas) return owner
    }
    return VACANT_REPLICA
  }
}

/** Returns the first node in one row of the table that another row lacks, or `NO_NODE`. */
function findFirstNotIn(table: Uint16Array, row: number, otherRow: number, count: number): number {
  for (let k = 0; k < count; k++) {
    const node = table[row + k] ?? 0
    let i = 0
    while (i < count && table[otherRow + i] !== node) i++
    if (i === count) return node
  }
  return NO_NODE
}

export function createGapEffect(): GapEffect {
  const loserNodes = new Uint16Array(MAX_LOSERS)
  const losses = new Float64Array(MAX_LOSERS)
  return { gain: 0, loserCount: 0, loserNodes, losses, displacedNode: VACANT_REPLICA }
}

/**
 * Creates the zone for a balancing domain. If every node stores all data, tokens do not affect
 * effective ownership. Primary ownership is then balanced instead, which helps when more nodes
 * join.
 */
export function createZone(ring: Ring, domain: BalancingDomain, extraCapacity = 0): Zone {
  const { nodes, replicationFactor } = domain
  const local = new Map(nodes.map((node, i) => [node.id, i]))
  const index = Int32Array.from(ring.members, ({ id }) => local.get(id) ?? -1)
  const tokens = allocateSortedTokens(ring.size)
  let size = 0
  for (let i = 0; i < ring.size; i++) {
    const owner = index[ring.tokens.owners[i] ?? 0] ?? 0
    if (owner < 0) continue
    copyToken(ring.tokens, i, tokens, size)
    tokens.owners[size++] = owner
  }
  return new Zone(
    nodes,
    nodes.length > replicationFactor ? replicationFactor : 1,
    truncateSorted(tokens, size),
    extraCapacity,
  )
}
