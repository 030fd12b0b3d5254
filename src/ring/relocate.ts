/**
 * Relocates a single token to another gap, for cases in which sliding tokens cannot move data
 * directly. It tries every token in every gap, and picks the move with the best trade-off between
 * excess ownership removed and data streamed.
 *
 * A zone is a mutable copy of the tokens of one datacenter or rack (see `zone.ts`). A token's gap
 * is the range that ends at it, and a node's load is the fraction of the ring that it stores.
 */
import { at } from '../base/assert.ts'
import { offsetToken } from './token.ts'
import { VACANT_REPLICA, createGapEffect, type GapEffect, type Zone } from './zone.ts'

/**
 * How much data may be streamed per unit of excess removed. Passing the data through an
 * intermediate node costs 2.
 */
const MAX_COST_FACTOR = 2.2
/** A token is moved only if the gain is at least this fraction of the total excess. */
const MIN_GAIN_FRACTION = 0.02
/** The positions tried within a gap, as fractions of its width. */
const CANDIDATE_FRACTIONS = [0.1, 0.3, 0.5, 0.7, 0.9] as const
/** Differences in gain below this are rounding errors. */
const EPSILON = 1e-12

/**
 * A candidate move: the token, its destination gap, and its distance from the start of that gap.
 */
interface Relocation {
  readonly token: number
  readonly gap: number
  readonly width: number
}

/**
 * Applies the best relocation if it gains enough. The token keeps its index.
 * @returns whether a token was moved
 */
export function relocateBestToken(
  zone: Zone,
  fairShares: Float64Array,
  maxImbalance: number,
): boolean {
  const relocation = new RelocationSearch(zone, fairShares, maxImbalance).findBest()
  if (relocation === undefined) return false
  const { token, gap, width } = relocation
  const node = at(zone.owners, token)
  const effect = createGapEffect()
  zone.remove(token, effect)
  const position = offsetToken(zone.tokenAt(at(zone.previous, gap)), width)
  zone.computeEffect(effect, gap, node)
  zone.insert(gap, node, position, width, effect)
  return true
}

class RelocationSearch {
  private readonly zone: Zone
  /** The maximum acceptable ownership of each node. */
  private readonly maxLoads: Float64Array
  private readonly removalEffect: GapEffect = createGapEffect()
  private readonly effect: GapEffect = createGapEffect()
  private bestGain = 0
  private bestRelocation: Relocation | undefined

  constructor(zone: Zone, fairShares: Float64Array, maxImbalance: number) {
    this.zone = zone
    this.maxLoads = fairShares.map((share) => share * maxImbalance)
  }

  findBest(): Relocation | undefined {
    const { zone, removalEffect } = this
    const { first, size, next, widths } = zone
    const excess = this.totalExcess()
    if (excess <= 1e-9) return undefined
    this.bestGain = excess * MIN_GAIN_FRACTION
    const gainBounds = this.computeGainBounds()
    for (let i = 0, token = first; i < size; i++, token = at(next, token)) {
      const node = at(zone.owners, token)
      const width = at(widths, token)
      const originalPosition = zone.tokenAt(token)
      zone.remove(token, removalEffect)
      const removalGain =
        (excess - this.totalExcess()) * MAX_COST_FACTOR - removalCost(removalEffect, width)
      for (let k = 1, gap = zone.first; k < size; k++, gap = next[gap] ?? 0)
        if (removalGain + (gainBounds[gap] ?? 0) > this.bestGain)
          this.tryGap(token, gap, node, removalGain)
      zone.insert(at(next, token), node, originalPosition, width, removalEffect)
      zone.first = first
    }
    return this.bestRelocation
  }

  /**
   * Returns an upper bound on the gain of inserting any token into each gap, used to prune the
   * search.
   */
  private computeGainBounds(): Float64Array {
    const { zone } = this
    const gainBounds = new Float64Array(zone.next.length)
    for (let i = 0, gap = zone.first; i < zone.size; i++, gap = at(zone.next, gap))
      gainBounds[gap] =
        (zone.maxAffectedSpan(gap) + at(zone.widths, gap)) * (MAX_COST_FACTOR - 1) + EPSILON
    return gainBounds
  }

  /** The sum of the nodes' ownership above their maximum. */
  private totalExcess(): number {
    const { loads } = this.zone
    let sum = 0
    for (let i = 0; i < loads.length; i++) sum += Math.max(0, at(loads, i) - at(this.maxLoads, i))
    return sum
  }

  private tryGap(token: number, gap: number, node: number, removalGain: number): void {
    const { zone, effect } = this
    zone.computeEffect(effect, gap, node)
    const { gain: gained, loserCount, loserNodes, losses, displacedNode } = effect
    let fixedGain = removalGain - gained
    for (let k = 0; k < loserCount; k++)
      fixedGain += this.gainFromReduction(loserNodes[k] ?? 0, losses[k] ?? 0)
    const gapWidth = zone.widths[gap] ?? 0
    if (fixedGain + gapWidth * (MAX_COST_FACTOR - 1) + EPSILON <= this.bestGain) return
    for (const fraction of CANDIDATE_FRACTIONS) {
      const width = gapWidth * fraction
      const taken = displacedNode >= 0 || displacedNode === VACANT_REPLICA ? width : 0
      let gain = fixedGain - taken + this.gainFromReduction(node, -gained - taken)
      if (displacedNode >= 0) gain += this.gainFromReduction(displacedNode, taken)
      if (gain <= this.bestGain) continue
      this.bestGain = gain
      this.bestRelocation = { token, gap, width }
    }
  }

  /**
   * The gain from reducing a node's ownership by the given amount. Negative if the node's excess
   * grows.
   */
  private gainFromReduction(node: number, reduction: number): number {
    const load = this.zone.loads[node] ?? 0
    const maxLoad = this.maxLoads[node] ?? 0
    return (Math.max(0, load - maxLoad) - Math.max(0, load - reduction - maxLoad)) * MAX_COST_FACTOR
  }
}

/** The data that other nodes must stream when a token with this effect and gap width is removed. */
function removalCost(effect: GapEffect, width: number): number {
  let sum = effect.displacedNode >= 0 ? width : 0
  for (let k = 0; k < effect.loserCount; k++) sum += at(effect.losses, k)
  return sum
}
