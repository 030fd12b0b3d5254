/**
 * Places one node's tokens in a zone, each at the position that best balances ownership. Up to
 * 2,048 gaps are tried for each of up to 1,536 tokens, and each token is then removed and placed
 * again. All releases must compute bit-identical tokens, so the order of floating-point operations
 * must not change.
 *
 * A zone is a mutable copy of the tokens of one datacenter or rack (see `zone.ts`). A token's gap
 * is the range that ends at it, and a node's load is the fraction of the ring that it stores.
 * `gap-cost.ts` derives how a token changes the cost.
 */
import { at } from '../base/assert.ts'
import { GapCost } from './gap-cost.ts'
import type { OtherRackTokens } from './other-rack-tokens.ts'
import { MIN_TOKEN, fractionBetween, offsetToken, type Token } from './token.ts'
import { createGapEffect, type Zone } from './zone.ts'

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
/** Refinement stops once a round lowers the cost by less than this fraction. */
const MIN_IMPROVEMENT = 1e-7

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
 * In quick mode each token tries `length` consecutive gaps, starting at `cursor`, and the next
 * token continues after them. Nodes that are placed in the same zone share one window.
 */
interface GapWindow {
  readonly length: number
  cursor: number
}

export function createGapWindow(length = QUICK_MODE_GAPS_TRIED): GapWindow {
  return { length, cursor: 0 }
}
/** A position for a token: `width` from the start of `gap`. It changes the cost by `change`. */
export interface Candidate {
  gap: number
  width: number
  change: number
}

export class TokenPlacer {
  private readonly zone: Zone
  private readonly node: number
  private readonly otherRacks: OtherRackTokens
  /** Node weights, with the joining node's scaled by `JOINER_WEIGHT_FACTOR`. */
  private readonly weights: Float64Array
  private readonly evennessWeight: number
  private readonly gapCost: GapCost
  private readonly window: GapWindow | undefined
  private readonly effect = createGapEffect()
  private readonly count: number
  /** The indexes of the tokens that the node has already. They stay in place. */
  private readonly inherited: ReadonlySet<number> = new Set()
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
    if (at(zone.loads, node) > 0) this.inherited = new Set(this.listOwnTokens())
    this.weights = zone.weights.slice()
    this.weights[node] = at(this.weights, node) * JOINER_WEIGHT_FACTOR
    const tokensPerNode = (zone.size + count) / zone.nodes.length
    this.evennessWeight = GAP_EVENNESS_WEIGHT * zone.replicas * zone.replicas * tokensPerNode
    this.gapCost = new GapCost(zone, node, this.weights, this.evennessWeight)
  }

  // ANCHOR: settle
  /** Places the node's new tokens, refines their positions, and returns them. */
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
      if (this.computeCost() > before * (1 - MIN_IMPROVEMENT)) break
    }
    return this.listOwnTokens().map((token) => zone.tokenAt(token))
  }
  // ANCHOR_END: settle

  /** Returns the indexes of the node's new tokens, in ring order. */
  private listOwnTokens(): number[] {
    const { first, next, owners, size } = this.zone
    const tokens: number[] = []
    for (let i = 0, token = first; i < size; i++, token = at(next, token))
      if (owners[token] === this.node && !this.inherited.has(token)) tokens.push(token)
    return tokens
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
  /** Inserts a token at the sampled position that reduces the cost most. */
  private placeToken(): void {
    const { zone, node, effect } = this
    const { gap, width } = this.findBestCandidate()
    zone.computeEffect(effect, gap, node)
    const token = offsetToken(zone.tokenAt(at(zone.previous, gap)), width)
    zone.insert(gap, node, token, width, effect)
  }

  private findBestCandidate(): Candidate {
    const { next } = this.zone
    const { from, length, start, stride } = this.nextSample()
    const best = { gap: from, width: 0, change: Infinity }
    this.gapCost.readOwnLoad()
    let gap = from
    for (let i = 0; i < length; i++, gap = next[gap] ?? 0)
      if (i % stride === start) this.tryGap(gap, best)
    if (this.window !== undefined) this.window.cursor = gap
    return best
  }

  /** Updates `best` if a position in this gap is better. */
  private tryGap(gap: number, best: Candidate): void {
    const { gapCost, otherRacks } = this
    gapCost.selectGap(gap)
    const { gapWidth } = gapCost
    const idealWidth = gapCost.findIdealWidth()
    const hasOtherRacks = otherRacks.size > 0
    const spacingWeight = this.evennessWeight * CROSS_RACK_WEIGHT
    for (const factor of hasOtherRacks ? IDEAL_AND_NEARBY : IDEAL_ONLY) {
      const width = clampToGap(idealWidth * factor, gapWidth)
      let change = gapCost.computeChange(width)
      if (hasOtherRacks) {
        // The score is slow to compute. It is highest if no other rack has a token in the gap.
        const maxScore = width * (gapWidth - width)
        if (change - spacingWeight * maxScore >= best.change) continue
        change -= spacingWeight * otherRacks.spacingScore(this.getGapStart(gap), width, gapWidth)
      }
      if (change >= best.change) continue
      best.gap = gap
      best.width = width
      best.change = change
    }
  }

  /** Returns where a gap starts, as a fraction of the ring from the minimum token. */
  private getGapStart(gap: number): number {
    return fractionBetween(MIN_TOKEN, this.zone.tokenAt(this.zone.previous[gap] ?? 0))
  }
}

/** Clamps a position so that it keeps a minimum distance from both ends of the gap. */
export function clampToGap(position: number, gapWidth: number): number {
  const min = gapWidth * MIN_GAP_FRACTION
  const max = gapWidth * (1 - MIN_GAP_FRACTION)
  return position < min ? min : position > max ? max : position
}
