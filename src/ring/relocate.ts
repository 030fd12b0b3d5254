/**
 * Relocates a single token to another gap, for cases in which sliding tokens cannot move data
 * directly. It tries every token in every gap, and picks the move with the best trade-off between
 * excess ownership removed and data streamed.
 */
import { at } from '../base/assert.js'
import { stepFrom } from './token.js'
import { FREE, newEffect, type GapEffect, type Zone } from './zone.js'

/**
 * How much data may be streamed per unit of excess removed. Passing the data through an
 * intermediate node costs 2.
 */
const PRICE = 2.2
/** A token is moved only if the gain is at least this fraction of the total excess. */
const WORTH = 0.02
/** The positions tried within a gap, as fractions of its width. */
const PARTS = [0.1, 0.3, 0.5, 0.7, 0.9] as const
/** Differences in gain below this are rounding errors. */
const ROUNDING = 1e-12

/**
 * A candidate move: the token, its destination gap, and its distance from the start of that gap.
 */
interface Place {
  readonly token: number
  readonly gap: number
  readonly width: number
}

/**
 * Applies the best relocation if it gains enough. The token keeps its index.
 * @returns whether a token was moved
 */
export function relocate(zone: Zone, due: Float64Array, bar: number): boolean {
  const place = new Search(zone, due, bar).best()
  if (place === undefined) return false
  const { token, gap, width } = place
  const node = at(zone.owners, token)
  const effect = newEffect()
  zone.remove(token, effect)
  const put = stepFrom(zone.tokenAt(at(zone.before, gap)), width)
  zone.weigh(effect, gap, node)
  zone.insert(gap, node, put, width, effect)
  return true
}

class Search {
  private readonly zone: Zone
  /** The maximum acceptable ownership of each node. */
  private readonly most: Float64Array
  private readonly lifted: GapEffect = newEffect()
  private readonly effect: GapEffect = newEffect()
  private gain = 0
  private place: Place | undefined

  constructor(zone: Zone, due: Float64Array, bar: number) {
    this.zone = zone
    this.most = due.map((share) => share * bar)
  }

  best(): Place | undefined {
    const { zone, lifted } = this
    const { first, size, next, widths } = zone
    const excess = this.excess()
    if (excess <= 1e-9) return undefined
    this.gain = excess * WORTH
    const hopes = this.hopes()
    for (let i = 0, token = first; i < size; i++, token = at(next, token)) {
      const node = at(zone.owners, token)
      const width = at(widths, token)
      const held = zone.tokenAt(token)
      zone.remove(token, lifted)
      const removed = (excess - this.excess()) * PRICE - copied(lifted, width)
      for (let k = 1, gap = zone.first; k < size; k++, gap = next[gap] ?? 0)
        if (removed + (hopes[gap] ?? 0) > this.gain) this.tryGap(token, gap, node, removed)
      zone.insert(at(next, token), node, held, width, lifted)
      zone.first = first
    }
    return this.place
  }

  /**
   * Returns an upper bound on the gain of inserting any token into each gap, used to prune the
   * search.
   */
  private hopes(): Float64Array {
    const { zone } = this
    const hopes = new Float64Array(zone.next.length)
    for (let i = 0, gap = zone.first; i < zone.size; i++, gap = at(zone.next, gap))
      hopes[gap] = (zone.spanBefore(gap) + at(zone.widths, gap)) * (PRICE - 1) + ROUNDING
    return hopes
  }

  /** The sum of the nodes' ownership above their maximum. */
  private excess(): number {
    const { loads } = this.zone
    let sum = 0
    for (let i = 0; i < loads.length; i++) sum += Math.max(0, at(loads, i) - at(this.most, i))
    return sum
  }

  private tryGap(token: number, gap: number, node: number, removed: number): void {
    const { zone, effect } = this
    zone.weigh(effect, gap, node)
    const { gain: gained, losers, loser, loss, taker } = effect
    let fixed = removed - gained
    for (let k = 0; k < losers; k++) fixed += this.relief(loser[k] ?? 0, loss[k] ?? 0)
    const most = zone.widths[gap] ?? 0
    if (fixed + most * (PRICE - 1) + ROUNDING <= this.gain) return
    for (const part of PARTS) {
      const width = most * part
      const taken = taker >= 0 || taker === FREE ? width : 0
      let gain = fixed - taken + this.relief(node, -gained - taken)
      if (taker >= 0) gain += this.relief(taker, taken)
      if (gain <= this.gain) continue
      this.gain = gain
      this.place = { token, gap, width }
    }
  }

  /**
   * The gain from reducing a node's ownership by the given amount. Negative if the node's excess
   * grows.
   */
  private relief(node: number, less: number): number {
    const load = this.zone.loads[node] ?? 0
    const most = this.most[node] ?? 0
    return (Math.max(0, load - most) - Math.max(0, load - less - most)) * PRICE
  }
}

/** The data that other nodes must stream when a token with this effect and gap width is removed. */
function copied(effect: GapEffect, width: number): number {
  let sum = effect.taker >= 0 ? width : 0
  for (let k = 0; k < effect.losers; k++) sum += at(effect.loss, k)
  return sum
}
