/**
 * The cost of the data that the next join could not take from a node (see `rack-mixing.ts`).
 *
 * For each node and each other rack, the excess is the ownership that the node would keep whatever
 * tokens a new node in that rack gets, minus its fair share after that join. The cost is the sum of
 * `excess² / weight` over the positive excesses.
 *
 * The zone must have more racks than replicas. Voters compare the resulting tokens, so the order of
 * floating-point operations must not change.
 */
import { at } from '../base/assert.ts'
import { computeFairShares } from './fair-share.ts'
import type { Zone } from './zone.ts'

/** A node may keep this multiple of its fair share at no cost. */
const TOLERATED_IMBALANCE = 1.02
/**
 * In a ring of only a few nodes, it takes two joins to change the order of the racks. So for a join
 * in the rack of a range's last replica, the last but one keeps only this fraction of the range:
 * an earlier join in a missing rack can make it the last.
 */
const YOUNG_RING_DISCOUNT = 0.25

const NO_GAP = -1

export class NextJoinCost {
  /** The cost of the zone as it is. */
  total = 0

  private readonly zone: Zone
  private readonly node: number
  private readonly discount: number
  /** Indexed by `node * rackCount + rack`. */
  private readonly excesses: Float64Array
  /** The changes to `excesses` that are being evaluated. Only `touchedNodes` have any. */
  private readonly changes: Float64Array
  private readonly touchedNodes: number[] = []
  private readonly nodeCosts: Float64Array
  /** The result of `findReplicas`: the nodes in order, and a bit for each of their racks. */
  private readonly replicas: Uint16Array
  private replicaRacks = 0

  /** @param node the joining node */
  constructor(zone: Zone, node: number) {
    const { nodes } = zone
    this.zone = zone
    this.node = node
    this.discount = nodes.length < 2 * (zone.replicas + 1) ? YOUNG_RING_DISCOUNT : 1
    this.excesses = computeToleratedShares(zone).map((share) => -share)
    this.changes = new Float64Array(this.excesses.length)
    this.nodeCosts = new Float64Array(nodes.length)
    this.replicas = new Uint16Array(zone.replicas)
    for (let i = 0, range = zone.first; i < zone.size; i++, range = at(zone.next, range)) {
      this.findReplicas(range, NO_GAP)
      this.stageRange(at(zone.widths, range))
    }
    this.commitChanges(1)
  }

  /** Returns the change in cost for a token at `width` from the start of the gap. */
  computeChange(gap: number, width: number): number {
    this.stageToken(gap, width)
    let change = 0
    for (const node of this.touchedNodes)
      change += this.computeNodeCost(node) - (this.nodeCosts[node] ?? 0)
    this.discardChanges()
    return change
  }

  /** Must be called before the token is inserted into the zone. */
  addToken(gap: number, width: number): void {
    this.stageToken(gap, width)
    this.commitChanges(1)
  }

  /** Must be called after the token was removed from the zone. */
  removeToken(gap: number, width: number): void {
    this.stageToken(gap, width)
    this.commitChanges(-1)
  }

  private commitChanges(sign: 1 | -1): void {
    const { excesses, changes, nodeCosts } = this
    for (let i = 0; i < changes.length; i++) excesses[i] = at(excesses, i) + sign * at(changes, i)
    this.discardChanges()
    this.total = 0
    for (let node = 0; node < nodeCosts.length; node++) {
      nodeCosts[node] = this.computeNodeCost(node)
      this.total += at(nodeCosts, node)
    }
  }

  private discardChanges(): void {
    const { touchedNodes, changes } = this
    const { rackCount } = this.zone
    for (let node = touchedNodes.pop(); node !== undefined; node = touchedNodes.pop())
      for (let rack = 0; rack < rackCount; rack++) changes[node * rackCount + rack] = 0
  }

  /** Includes the staged changes. */
  private computeNodeCost(node: number): number {
    const { rackCount, weights } = this.zone
    let sum = 0
    for (let i = node * rackCount; i < (node + 1) * rackCount; i++) {
      const excess = (this.excesses[i] ?? 0) + (this.changes[i] ?? 0)
      if (excess > 0) sum += excess * excess
    }
    return sum / (weights[node] ?? 0)
  }

  /** Passes each range that a new token would replicate from its old replicas to its new ones. */
  private stageToken(gap: number, width: number): void {
    const { previous, widths, size } = this.zone
    for (let back = 0, range = gap; back < size && this.findReplicas(range, gap); back++) {
      const share = back === 0 ? width : (widths[range] ?? 0)
      this.stageRange(share)
      this.findReplicas(range, NO_GAP)
      this.stageRange(-share)
      range = previous[range] ?? 0
    }
  }

  /** Adds a range to the excesses of the replicas that `findReplicas` found. */
  private stageRange(share: number): void {
    const { replicas, replicaRacks, changes, touchedNodes } = this
    const { rackCount, rackByNode } = this.zone
    const last = replicas.length - 1
    const lastRack = rackByNode[replicas[last] ?? 0]
    for (let k = 0; k <= last; k++) {
      const node = replicas[k] ?? 0
      if (!touchedNodes.includes(node)) touchedNodes.push(node)
      for (let rack = 0, i = node * rackCount; rack < rackCount; rack++, i++) {
        if (k === last && (replicaRacks & (1 << rack)) === 0) continue
        const isDiscounted = k === last - 1 && rack === lastRack
        changes[i] = (changes[i] ?? 0) + (isDiscounted ? share * this.discount : share)
      }
    }
  }

  /**
   * Finds the replicas of a range as if the joining node had a token in `gap`.
   * @returns whether that token is one of them
   */
  private findReplicas(range: number, gap: number): boolean {
    const { owners, next, rackByNode } = this.zone
    const { replicas } = this
    let racks = 0
    let isReplica = false
    let gapAhead = gap
    for (let count = 0, token = range; count < replicas.length;) {
      const isNewToken = token === gapAhead
      const owner = isNewToken ? this.node : (owners[token] ?? 0)
      if (isNewToken) gapAhead = NO_GAP
      else token = next[token] ?? 0
      const rackBit = 1 << (rackByNode[owner] ?? 0)
      if ((racks & rackBit) !== 0) continue
      racks |= rackBit
      replicas[count++] = owner
      isReplica ||= isNewToken
    }
    this.replicaRacks = racks
    return isReplica
  }
}

/**
 * Returns what each node may own after a join in each rack. A join in its own rack can take any of
 * its ranges, so there is no limit.
 */
function computeToleratedShares({ nodes, replicas, rackCount, rackByNode }: Zone): Float64Array {
  const tolerated = new Float64Array(nodes.length * rackCount).fill(Infinity)
  for (let rack = 0; rack < rackCount; rack++) {
    const nextJoiner = { ...at(nodes, rackByNode.indexOf(rack)) }
    const shares = computeFairShares([...nodes, nextJoiner], replicas)
    rackByNode.forEach((ownRack, node) => {
      if (ownRack === rack) return
      tolerated[node * rackCount + rack] = at(shares, node) * TOLERATED_IMBALANCE
    })
  }
  return tolerated
}
