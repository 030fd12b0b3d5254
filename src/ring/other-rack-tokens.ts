/** Keeps the tokens of different racks apart. */
import { at } from '../base/assert.ts'
import type { Ring } from './ring.ts'
import { MIN_TOKEN, fractionBetween } from './token.ts'
import type { BalancingDomain } from './balancing-domain.ts'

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
   * @param gapStart the start of a gap in the node's own rack
   * @param width the new token's distance from that start
   * @param gapWidth the width of the gap
   */
  spacingScore(gapStart: number, width: number, gapWidth: number): number {
    const { positions } = this
    const size = positions.length
    const unwrapped = gapStart + width
    const position = unwrapped >= 1 ? unwrapped - 1 : unwrapped
    let i = unwrapped >= 1 ? 0 : this.countBefore(gapStart)
    while (i < size && (positions[i] ?? 0) < position) i++
    const behind = clockwiseDistance(positions[(i === 0 ? size : i) - 1] ?? 0, unwrapped)
    const ahead = clockwiseDistance(unwrapped, positions[i === size ? 0 : i] ?? 0)
    return Math.min(behind, width) * Math.min(ahead, gapWidth - width)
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
