/**
 * Places one node's tokens in a zone, each at the position that best balances ownership. Up to
 * 2,048 gaps are tried for each of up to 1,536 tokens, and each token is then removed and placed
 * again. All releases must compute bit-identical tokens, so the order of floating-point operations
 * must not change.
 *
 * A zone is a mutable copy of the tokens of one datacenter or rack (see `zone.ts`). A token's gap
 * is the range that ends at it, and a node's load is the fraction of the ring that it stores.
 */
import { at } from '../base/assert.js'
import { MIN_TOKEN, fractionBetween, offsetToken, type Token } from './token.js'
import { createGapEffect, NO_NODE, type Zone, type BalancingDomain } from './zone.js'
import type { Ring } from './ring.js'

/**
 * A new token leaves at least this fraction of the gap on each side, so that no gap becomes too
 * narrow to split later.
 */
const MIN_GAP_FRACTION = 1 / 32
/**
 * The weight of uneven gaps in the cost function, relative to uneven ownership. Just large enough
 * to spread out tokens that do not affect ownership.
 */
const GAP_EVENNESS_WEIGHT = 0.000625
/**
 * Scales the joining node's weight during placement. Giving it slightly less than its fair share
 * balances the other nodes better.
 */
const JOINER_WEIGHT_FACTOR = 0.97
/**
 * The weight of gaps between the tokens of all racks, relative to the wider gaps within one rack.
 */
const CROSS_RACK_WEIGHT = 20
/** The positions tried in a gap, as multiples of the ideal distance for the node's own rack. */
const IDEAL_ONLY = [1]
/** The positions tried if other racks have tokens too. */
const IDEAL_AND_NEARBY = [1, 0.8, 1.2, 0.6, 1.4]
/**
 * In a larger ring, an evenly spaced sample of gaps gives equally good results. Above twice this
 * size the sample is halved, which keeps planning fast for a thousand nodes.
 */
const MAX_GAPS_TRIED = 2048
/** The default size of a `GapWindow`. */
const QUICK_MODE_GAPS_TRIED = 128
/**
 * How many times each token is removed and placed again, at most. Only once if the gaps are
 * sampled.
 */
const MAX_REFINEMENT_ROUNDS = 3

/**
 * A subset of a zone's gaps: of the `length` gaps starting at `from`, those whose offset is `start`
 * modulo `stride`.
 */
interface GapSample {
  readonly from: number
  readonly length: number
  readonly start: number
  readonly stride: number
}

/**
 * In quick mode each token tries `length` consecutive gaps, starting at `cursor`, and the next token
 * continues after them. Nodes that are placed in the same zone share one window.
 */
interface GapWindow {
  readonly length: number
  cursor: number
}

export function createGapWindow(length = QUICK_MODE_GAPS_TRIED): GapWindow {
  return { length, cursor: 0 }
}

export class TokenPlacer {
  private readonly zone: Zone
  private readonly node: number
  private readonly otherRacks: OtherRackTokens
  /** Node weights, with the joining node's scaled by `JOINER_WEIGHT_FACTOR`. */
  private readonly weights: Float64Array
  private readonly evennessWeight: number
  private readonly window: GapWindow | undefined
  private readonly effect = createGapEffect()
  private readonly count: number
  /** Advances the sample from token to token in normal mode. */
  private placedCount = 0

  /** @param window selects quick mode */
  constructor(
    zone: Zone,
    node: number,
    count: number,
    otherRacks: OtherRackTokens,
    window?: GapWindow,
  ) {
    this.zone = zone
    this.node = node
    this.count = count
    this.otherRacks = otherRacks
    this.window = window
    this.weights = zone.weights.slice()
    this.weights[node] = at(this.weights, node) * JOINER_WEIGHT_FACTOR
    const tokens = (zone.size + count) / zone.nodes.length
    this.evennessWeight = GAP_EVENNESS_WEIGHT * zone.replicas * zone.replicas * tokens
  }

  // ANCHOR: settle
  /** Places all of the node's tokens, refines their positions, and returns them. */
  placeAll(): Token[] {
    const { zone, count, window, effect } = this
    for (let i = 0; i < count; i++) this.placeToken()
    const rounds = window !== undefined || zone.size > MAX_GAPS_TRIED ? 1 : MAX_REFINEMENT_ROUNDS
    for (let round = 0; round < rounds; round++) {
      const before = this.computeCost()
      for (const token of this.listOwnTokens()) {
        if (token === window?.cursor) window.cursor = at(zone.next, token)
        zone.remove(token, effect)
        this.placeToken()
      }
      if (this.computeCost() > before * (1 - 1e-7)) break
    }
    return this.listOwnTokens().map((token) => zone.tokenAt(token))
  }
  // ANCHOR_END: settle

  /** Returns the indexes of the node's tokens, in ring order. */
  private listOwnTokens(): number[] {
    const { first, next, owners, size } = this.zone
    const found: number[] = []
    for (let i = 0, token = first; i < size; i++, token = at(next, token))
      if (owners[token] === this.node) found.push(token)
    return found
  }

  /**
   * The cost to minimize: the sum of squared ownership divided by weight, plus the weighted sum of
   * squared gap widths.
   */
  private computeCost(): number {
    const { loads, widths, next, size, first } = this.zone
    let sum = 0
    for (let i = 0; i < loads.length; i++)
      sum += (at(loads, i) * at(loads, i)) / at(this.weights, i)
    for (let i = 0, gap = first; i < size; i++, gap = next[gap] ?? 0) {
      const width = widths[gap] ?? 0
      sum += this.evennessWeight * width * width
    }
    return sum
  }

  private nextSample(): GapSample {
    const { first, size } = this.zone
    if (this.window !== undefined)
      return {
        from: this.window.cursor,
        length: Math.min(this.window.length, size),
        start: 0,
        stride: 1,
      }
    const maxGaps = size > 2 * MAX_GAPS_TRIED ? MAX_GAPS_TRIED / 2 : MAX_GAPS_TRIED
    const stride = Math.ceil(size / maxGaps)
    return { from: first, length: size, start: this.placedCount++ % stride, stride }
  }

  /**
   * Inserts a token at the sampled position that reduces the cost most. Kept as one long function
   * for speed, since it evaluates millions of gaps.
   */
  private placeToken(): void {
    const { zone, node, weights, evennessWeight, otherRacks, effect } = this
    const { loads, widths, next, previous } = zone
    const { loserNodes, losses } = effect
    const { from, length, start, stride } = this.nextSample()
    const ownLoad = loads[node] ?? 0
    const ownWeight = weights[node] ?? 0
    const factors = otherRacks.size === 0 ? IDEAL_ONLY : IDEAL_AND_NEARBY
    let bestChange = Infinity
    let best = from
    let bestWidth = 0
    let gap = from
    for (let i = 0; i < length; i++, gap = next[gap] ?? 0) {
      if (i % stride !== start) continue
      zone.computeEffect(effect, gap, node)
      const { displacedNode, loserCount, gain } = effect
      /** The part of the cost change that does not depend on the position within the gap. */
      let fixedChange = 0
      for (let k = 0; k < loserCount; k++) {
        const index = loserNodes[k] ?? 0
        const load = loads[index] ?? 0
        const left = load - (losses[k] ?? 0)
        fixedChange += (left * left - load * load) / (weights[index] ?? 0)
        loads[index] = left
      }
      const loadWithGain = ownLoad + gain
      const load = displacedNode < 0 ? 0 : (loads[displacedNode] ?? 0)
      for (let k = loserCount; k-- > 0;) {
        const index = loserNodes[k] ?? 0
        loads[index] = (loads[index] ?? 0) + (losses[k] ?? 0)
      }
      const gapWidth = widths[gap] ?? 0
      const weight = displacedNode < 0 ? 0 : (weights[displacedNode] ?? 0)
      /** The distance from the start of the gap at which the cost's derivative is 0. */
      let ideal = gapWidth / 2
      if (displacedNode >= 0)
        ideal =
          (load / weight - loadWithGain / ownWeight + evennessWeight * gapWidth) /
          (1 / ownWeight + 1 / weight + 2 * evennessWeight)
      for (const factor of factors) {
        const width = clampToGap(ideal * factor, gapWidth)
        const after = displacedNode === NO_NODE ? loadWithGain : loadWithGain + width
        let change = (after * after - ownLoad * ownLoad) / ownWeight
        if (displacedNode >= 0) change += (width * width - 2 * load * width) / weight
        change = fixedChange + (change - evennessWeight * 2 * width * (gapWidth - width))
        if (otherRacks.size > 0) {
          // Prune using an upper bound: tokens of other racks in this gap can only lower the
          // spacing score.
          if (
            change - evennessWeight * CROSS_RACK_WEIGHT * (width * (gapWidth - width)) >=
            bestChange
          )
            continue
          const left = fractionBetween(MIN_TOKEN, zone.tokenAt(previous[gap] ?? 0))
          change -=
            evennessWeight * CROSS_RACK_WEIGHT * otherRacks.spacingScore(left, width, gapWidth)
        }
        if (change >= bestChange) continue
        bestChange = change
        best = gap
        bestWidth = width
      }
    }
    if (this.window !== undefined) this.window.cursor = gap
    zone.computeEffect(effect, best, node)
    const token = offsetToken(zone.tokenAt(at(previous, best)), bestWidth)
    zone.insert(best, node, token, bestWidth, effect)
  }
}

/** Clamps a position so that it keeps a minimum distance from both ends of the gap. */
function clampToGap(position: number, gapWidth: number): number {
  const min = gapWidth * MIN_GAP_FRACTION
  const max = gapWidth * (1 - MIN_GAP_FRACTION)
  return position < min ? min : position > max ? max : position
}

// ---- The tokens of other racks ----

/**
 * The tokens of the other racks in a datacenter. Each rack is balanced independently, but a token
 * placed just after another rack's token would own almost no primary range.
 */
export class OtherRackTokens {
  /**
   * Ascending positions, as fractions of the ring from the minimum token; bounded by the ring's
   * tokens.
   */
  private readonly positions: Float64Array

  constructor(positions: Float64Array) {
    this.positions = positions
  }

  get size(): number {
    return this.positions.length
  }

  /**
   * Scores how evenly a new token splits the space between its nearest neighbours in any rack, as
   * the product of the two distances.
   *
   * @param left the start of a gap in the node's own rack
   * @param width the new token's distance from that start
   * @param gap the width of the gap
   */
  spacingScore(left: number, width: number, gap: number): number {
    const { positions } = this
    const size = positions.length
    const sum = left + width
    const position = sum >= 1 ? sum - 1 : sum
    let i = sum >= 1 ? 0 : this.countBefore(left)
    while (i < size && (positions[i] ?? 0) < position) i++
    const behind = clockwiseDistance(positions[(i === 0 ? size : i) - 1] ?? 0, sum)
    const ahead = clockwiseDistance(sum, positions[i === size ? 0 : i] ?? 0)
    return Math.min(behind, width) * Math.min(ahead, gap - width)
  }

  /** Counts the tokens before a position. */
  countBefore(position: number): number {
    const { positions } = this
    let low = 0
    let high = positions.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((positions[middle] ?? 0) < position) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** The clockwise distance between two positions, as a fraction of the ring. */
function clockwiseDistance(from: number, to: number): number {
  const difference = to - from
  return difference < 0 ? difference + 1 : difference >= 1 ? difference - 1 : difference
}

/**
 * Collects the tokens of the other racks in the balancing domain's datacenter. Empty unless the
 * domain is a single rack.
 */
export function collectOtherRackTokens(ring: Ring, domain: BalancingDomain): OtherRackTokens {
  if (domain.rack === undefined) return new OtherRackTokens(new Float64Array())
  const domainIds = new Set(domain.nodes.map(({ id }) => id))
  const isOtherRack = ring.members.map(({ id, dc }) => dc === domain.dc && !domainIds.has(id))
  const positions: number[] = []
  ring.tokens.owners.forEach((owner, i) => {
    if (at(isOtherRack, owner)) positions.push(fractionBetween(MIN_TOKEN, ring.tokenAt(i)))
  })
  return new OtherRackTokens(Float64Array.from(positions))
}
