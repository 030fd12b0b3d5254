/**
 * Places one node's tokens in a zone, each at the position that best balances ownership. Up to
 * 2,048 gaps are tried for each of up to 1,536 tokens, and each token is then removed and placed
 * again. All releases must compute bit-identical tokens, so the order of floating-point operations
 * must not change.
 */
import { at } from '../base/assert.js'
import { MIN_TOKEN, shareBetween, stepFrom, type Token } from './token.js'
import { newEffect, NOBODY, type Zone, type Part } from './zone.js'
import type { Ring } from './ring.js'

/**
 * A new token leaves at least this fraction of the gap on each side, so that no gap becomes too
 * narrow to split later.
 */
const LEAST_PART = 1 / 32
/**
 * The weight of uneven gaps in the cost function, relative to uneven ownership. Just large enough
 * to spread out tokens that do not affect ownership.
 */
const EVENNESS = 0.000625
/**
 * Scales the joining node's weight during placement. Giving it slightly less than its fair share
 * balances the other nodes better.
 */
const NEWCOMER = 0.97
/**
 * The weight of gaps between the tokens of all racks, relative to the wider gaps within one rack.
 */
const CROWD = 20
/** The positions tried in a gap, as multiples of the ideal distance for the node's own rack. */
const BEST_ALONE = [1]
/** The positions tried if other racks have tokens too. */
const BEST_AND_AROUND = [1, 0.8, 1.2, 0.6, 1.4]
/**
 * In a larger ring, an evenly spaced sample of gaps gives equally good results. Above twice this
 * size the sample is halved, which keeps planning fast for a thousand nodes.
 */
const MOST_TRIED = 2048
/**
 * In quick mode each token tries this many consecutive gaps, and the next token continues after
 * them.
 */
const TRIED_QUICKLY = 128
/**
 * How many times each token is removed and placed again, at most. Only once if the gaps are
 * sampled.
 */
const MOST_ROUNDS = 3

/**
 * A subset of a zone's gaps: of the `length` gaps starting at `from`, those whose offset is `start`
 * modulo `stride`.
 */
interface Sample {
  readonly from: number
  readonly length: number
  readonly start: number
  readonly stride: number
}

export class TokenPlacer {
  private readonly zone: Zone
  private readonly node: number
  private readonly crowd: Crowd
  /** Node weights, with the joining node's scaled by `NEWCOMER`. */
  private readonly weights: Float64Array
  private readonly evenness: number
  private readonly isQuick: boolean
  private readonly effect = newEffect()
  private readonly count: number
  /**
   * These two advance the sample from token to token: the count in normal mode, and the cursor (the
   * next gap to try) in quick mode.
   */
  private placed = 0
  private cursor = 0

  /** @param isQuick try only `TRIED_QUICKLY` gaps per token */
  constructor(zone: Zone, node: number, count: number, crowd: Crowd, isQuick: boolean) {
    this.zone = zone
    this.node = node
    this.count = count
    this.crowd = crowd
    this.isQuick = isQuick
    this.weights = zone.weights.slice()
    this.weights[node] = at(this.weights, node) * NEWCOMER
    const tokens = (zone.size + count) / zone.nodes.length
    this.evenness = EVENNESS * zone.replicas * zone.replicas * tokens
  }

  // ANCHOR: settle
  /** Places all of the node's tokens, refines their positions, and returns them. */
  settle(): Token[] {
    const { zone, count, isQuick, effect } = this
    for (let i = 0; i < count; i++) this.place()
    const rounds = isQuick || zone.size > MOST_TRIED ? 1 : MOST_ROUNDS
    for (let round = 0; round < rounds; round++) {
      const before = this.unevenness()
      for (const token of this.own()) {
        if (token === this.cursor) this.cursor = at(zone.next, token)
        zone.remove(token, effect)
        this.place()
      }
      if (this.unevenness() > before * (1 - 1e-7)) break
    }
    return this.own().map((token) => zone.tokenAt(token))
  }
  // ANCHOR_END: settle

  /** Returns the indexes of the node's tokens, in ring order. */
  private own(): number[] {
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
  private unevenness(): number {
    const { loads, widths, next, size, first } = this.zone
    let sum = 0
    for (let i = 0; i < loads.length; i++)
      sum += (at(loads, i) * at(loads, i)) / at(this.weights, i)
    for (let i = 0, gap = first; i < size; i++, gap = next[gap] ?? 0) {
      const width = widths[gap] ?? 0
      sum += this.evenness * width * width
    }
    return sum
  }

  private sample(): Sample {
    const { first, size } = this.zone
    if (this.isQuick)
      return { from: this.cursor, length: Math.min(TRIED_QUICKLY, size), start: 0, stride: 1 }
    const most = size > 2 * MOST_TRIED ? MOST_TRIED / 2 : MOST_TRIED
    const stride = Math.ceil(size / most)
    return { from: first, length: size, start: this.placed++ % stride, stride }
  }

  /**
   * Inserts a token at the sampled position that reduces the cost most. Kept as one long function
   * for speed, since it evaluates millions of gaps.
   */
  private place(): void {
    const { zone, node, weights, evenness, crowd, effect } = this
    const { loads, widths, next, before } = zone
    const { loser, loss } = effect
    const { from, length, start, stride } = this.sample()
    const own = loads[node] ?? 0
    const ownWeight = weights[node] ?? 0
    const parts = crowd.size === 0 ? BEST_ALONE : BEST_AND_AROUND
    let least = Infinity
    let best = from
    let bestWidth = 0
    let gap = from
    for (let i = 0; i < length; i++, gap = next[gap] ?? 0) {
      if (i % stride !== start) continue
      zone.weigh(effect, gap, node)
      const { taker, losers, gain } = effect
      /** The part of the cost change that does not depend on the position within the gap. */
      let fixed = 0
      for (let k = 0; k < losers; k++) {
        const index = loser[k] ?? 0
        const load = loads[index] ?? 0
        const left = load - (loss[k] ?? 0)
        fixed += (left * left - load * load) / (weights[index] ?? 0)
        loads[index] = left
      }
      const held = own + gain
      const load = taker < 0 ? 0 : (loads[taker] ?? 0)
      for (let k = losers; k-- > 0;) {
        const index = loser[k] ?? 0
        loads[index] = (loads[index] ?? 0) + (loss[k] ?? 0)
      }
      const most = widths[gap] ?? 0
      const weight = taker < 0 ? 0 : (weights[taker] ?? 0)
      /** The distance from the start of the gap at which the cost's derivative is 0. */
      let ideal = most / 2
      if (taker >= 0)
        ideal =
          (load / weight - held / ownWeight + evenness * most) /
          (1 / ownWeight + 1 / weight + 2 * evenness)
      for (const part of parts) {
        const width = within(ideal * part, most)
        const after = taker === NOBODY ? held : held + width
        let change = (after * after - own * own) / ownWeight
        if (taker >= 0) change += (width * width - 2 * load * width) / weight
        change = fixed + (change - evenness * 2 * width * (most - width))
        if (crowd.size > 0) {
          // Prune using an upper bound: tokens of other racks in this gap can only lower the
          // spacing score.
          if (change - evenness * CROWD * (width * (most - width)) >= least) continue
          const left = shareBetween(MIN_TOKEN, zone.tokenAt(before[gap] ?? 0))
          change -= evenness * CROWD * crowd.room(left, width, most)
        }
        if (change >= least) continue
        least = change
        best = gap
        bestWidth = width
      }
    }
    this.cursor = gap
    zone.weigh(effect, best, node)
    const token = stepFrom(zone.tokenAt(at(before, best)), bestWidth)
    zone.insert(best, node, token, bestWidth, effect)
  }
}

/** Clamps a position so that it keeps a minimum distance from both ends of the gap. */
function within(place: number, most: number): number {
  const least = most * LEAST_PART
  const greatest = most * (1 - LEAST_PART)
  return place < least ? least : place > greatest ? greatest : place
}

// ---- The tokens of other racks ----

/**
 * The tokens of the other racks in a datacenter. Each rack is balanced independently, but a token
 * placed just after another rack's token would own almost no primary range.
 */
export class Crowd {
  /**
   * Ascending positions, as fractions of the ring from the minimum token; bounded by the ring's
   * tokens.
   */
  private readonly places: Float64Array

  constructor(places: Float64Array) {
    this.places = places
  }

  get size(): number {
    return this.places.length
  }

  /**
   * Scores how evenly a new token splits the space between its nearest neighbours in any rack, as
   * the product of the two distances.
   *
   * @param left the start of a gap in the node's own rack
   * @param width the new token's distance from that start
   * @param gap the width of the gap
   */
  room(left: number, width: number, gap: number): number {
    const { places } = this
    const size = places.length
    const sum = left + width
    const place = sum >= 1 ? sum - 1 : sum
    let i = sum >= 1 ? 0 : this.countBefore(left)
    while (i < size && (places[i] ?? 0) < place) i++
    const behind = distance(places[(i === 0 ? size : i) - 1] ?? 0, sum)
    const ahead = distance(sum, places[i === size ? 0 : i] ?? 0)
    return Math.min(behind, width) * Math.min(ahead, gap - width)
  }

  /** Counts the tokens before a position. */
  countBefore(place: number): number {
    const { places } = this
    let low = 0
    let high = places.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((places[middle] ?? 0) < place) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** The clockwise distance between two positions, as a fraction of the ring. */
function distance(from: number, to: number): number {
  const way = to - from
  return way < 0 ? way + 1 : way >= 1 ? way - 1 : way
}

/**
 * Collects the tokens of the other racks in the balancing domain's datacenter. Empty unless the
 * domain is a single rack.
 */
export function crowdOf(ring: Ring, part: Part): Crowd {
  if (part.rack === undefined) return new Crowd(new Float64Array())
  const own = new Set(part.nodes.map(({ id }) => id))
  const around = ring.members.map(({ id, dc }) => dc === part.dc && !own.has(id))
  const places: number[] = []
  ring.tokens.owners.forEach((owner, i) => {
    if (at(around, owner)) places.push(shareBetween(MIN_TOKEN, ring.tokenAt(i)))
  })
  return new Crowd(Float64Array.from(places))
}
