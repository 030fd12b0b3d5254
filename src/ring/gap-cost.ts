/**
 * How the cost that `TokenPlacer` minimizes changes if a node gets a token in one gap.
 *
 * The cost is the sum of `load² / weight` over the nodes, plus `evennessWeight` times the sum of
 * the squared gap widths. A token at distance `width` from the start of its gap changes it in three
 * ways:
 *
 * - The node takes over ranges before the gap from other nodes. This does not depend on `width`.
 * - The node takes over `width` of the gap, usually from one displaced node.
 * - The gap is split in two.
 *
 * The change is a quadratic function of `width`, so its minimum has a closed form. All releases
 * must compute bit-identical tokens, so the order of floating-point operations must not change.
 */
import { at } from '../base/assert.ts'
import { createGapEffect, NO_NODE, type Zone } from './zone.ts'

export class GapCost {
  private readonly zone: Zone
  private readonly node: number
  private readonly weights: Float64Array
  private readonly evennessWeight: number
  private readonly effect = createGapEffect()

  // The selected gap. One instance is reused, because a plan evaluates millions of gaps.
  gapWidth = 0
  /** The node's load without the new token. */
  private ownLoad = 0
  /** The change in the cost of the nodes that lose ranges before the gap. */
  private losersChange = 0
  /** The load of the displaced node, after any such loss. */
  private displacedLoad = 0

  constructor(zone: Zone, node: number, weights: Float64Array, evennessWeight: number) {
    this.zone = zone
    this.node = node
    this.weights = weights
    this.evennessWeight = evennessWeight
  }

  /**
   * Must be called after each change of the zone, before a gap is selected.
   * @param reservedLoad counts as if the node owned it already
   */
  readOwnLoad(reservedLoad = 0): void {
    this.ownLoad = at(this.zone.loads, this.node) + reservedLoad
  }

  /** Selects the gap that `findIdealWidth` and `computeChange` refer to. */
  selectGap(gap: number): void {
    const { zone, effect } = this
    zone.computeEffect(effect, gap, this.node)
    this.gapWidth = zone.widths[gap] ?? 0
    this.losersChange = this.subtractLosses()
    this.displacedLoad = this.hasDisplacedNode ? (zone.loads[effect.displacedNode] ?? 0) : 0
    this.restoreLosses()
  }

  /** Returns the width at which the derivative of the cost is 0. It may lie outside the gap. */
  findIdealWidth(): number {
    const { gapWidth, evennessWeight, ownWeight } = this
    if (!this.hasDisplacedNode) return gapWidth / 2
    const { displacedWeight } = this
    const imbalance =
      this.displacedLoad / displacedWeight - (this.ownLoad + this.effect.gain) / ownWeight
    const curvature = 1 / ownWeight + 1 / displacedWeight + 2 * evennessWeight
    return (imbalance + evennessWeight * gapWidth) / curvature
  }

  /** Returns the change in cost for a token at this distance from the start of the gap. */
  computeChange(width: number): number {
    const { ownLoad, effect } = this
    const gainInGap = effect.displacedNode === NO_NODE ? 0 : width
    const newLoad = ownLoad + effect.gain + gainInGap
    const ownChange = (newLoad * newLoad - ownLoad * ownLoad) / this.ownWeight
    const displacedChange = this.hasDisplacedNode
      ? (width * width - 2 * this.displacedLoad * width) / this.displacedWeight
      : 0
    const splitSaving = this.evennessWeight * 2 * width * (this.gapWidth - width)
    return this.losersChange + (ownChange + displacedChange - splitSaving)
  }

  private get hasDisplacedNode(): boolean {
    return this.effect.displacedNode >= 0
  }

  private get ownWeight(): number {
    return this.weights[this.node] ?? 0
  }

  private get displacedWeight(): number {
    return this.weights[this.effect.displacedNode] ?? 0
  }

  /**
   * Subtracts the losses from the zone's loads one by one, because a node may lose several ranges.
   * @returns the resulting change in cost
   */
  private subtractLosses(): number {
    const { loads } = this.zone
    const { loserCount, loserNodes, losses } = this.effect
    let change = 0
    for (let i = 0; i < loserCount; i++) {
      const loser = loserNodes[i] ?? 0
      const before = loads[loser] ?? 0
      const after = before - (losses[i] ?? 0)
      change += (after * after - before * before) / (this.weights[loser] ?? 0)
      loads[loser] = after
    }
    return change
  }

  /**
   * Undoes `subtractLosses`, up to rounding. The rounding errors stay in the loads and affect later
   * choices, so working on a copy would place tokens differently from released versions.
   */
  private restoreLosses(): void {
    const { loads } = this.zone
    const { loserCount, loserNodes, losses } = this.effect
    for (let i = loserCount - 1; i >= 0; i--) {
      const loser = loserNodes[i] ?? 0
      loads[loser] = (loads[loser] ?? 0) + (losses[i] ?? 0)
    }
  }
}
