/**
 * Places one node's tokens in a zone that needs rack mixing (see `rack-mixing.ts`). It minimizes
 * the cost of `gap-cost.ts`, which balances this join, plus that of `next-join-cost.ts`, which lets
 * the next one be balanced. The second is slower to compute, so only the positions that are best by
 * the first are tried.
 *
 * Voters compare the resulting tokens, so the order of floating-point operations must not change.
 */
import { at } from '../base/assert.ts'
import { computeFairShares } from './fair-share.ts'
import { GapCost } from './gap-cost.ts'
import { NextJoinCost } from './next-join-cost.ts'
import { clampToGap, type Candidate } from './token-placer.ts'
import { offsetToken, type Token } from './token.ts'
import { createGapEffect, type Zone } from './zone.ts'

/** The weights of uneven gaps and of the next join, relative to uneven ownership. */
const GAP_EVENNESS_WEIGHT = 0.005
const NEXT_JOIN_WEIGHT = 3
/**
 * The position that is tried besides the ideal one, as a fraction of the gap. A late token changes
 * the order of the replicas in most of the gap.
 */
const LATE_POSITION = 0.9
const SHORTLIST_LENGTH = 48
/** How many times each token is removed and placed again. */
const REFINEMENT_ROUNDS = 2

export class MixingPlacer {
  private readonly zone: Zone
  private readonly node: number
  private readonly count: number
  private readonly gapCost: GapCost
  private readonly nextJoinCost: NextJoinCost
  private readonly effect = createGapEffect()

  constructor(zone: Zone, node: number, count: number) {
    this.zone = zone
    this.node = node
    this.count = count
    const tokensPerNode = (zone.size + count) / zone.nodes.length
    const evennessWeight = GAP_EVENNESS_WEIGHT * zone.replicas * zone.replicas * tokensPerNode
    this.gapCost = new GapCost(zone, node, zone.weights, evennessWeight)
    this.nextJoinCost = new NextJoinCost(zone, node)
  }

  /** Places all of the node's tokens, refines their positions, and returns them. */
  placeAll(): Token[] {
    const { zone, node, count } = this
    // Each token leaves the later ones their part of the share, so that all of them take data.
    const sharePerToken = at(computeFairShares(zone.nodes, zone.replicas), node) / count
    let tokens = Array.from({ length: count }, (_, i) =>
      this.placeToken((count - 1 - i) * sharePerToken),
    )
    for (let round = 0; round < REFINEMENT_ROUNDS; round++)
      tokens = tokens.map((token) => {
        this.removeToken(token)
        return this.placeToken(0)
      })
    return tokens.map((token) => zone.tokenAt(token))
  }

  /**
   * @param reservedLoad the ownership that tokens yet to be placed will add
   * @returns the new token's index
   */
  private placeToken(reservedLoad: number): number {
    const { zone, node, effect } = this
    const { gap, width } = this.chooseCandidate(this.listCandidates(reservedLoad))
    this.nextJoinCost.addToken(gap, width)
    zone.computeEffect(effect, gap, node)
    const token = offsetToken(zone.tokenAt(at(zone.previous, gap)), width)
    return zone.insert(gap, node, token, width, effect)
  }

  private removeToken(token: number): void {
    const { zone } = this
    const gap = at(zone.next, token)
    const width = at(zone.widths, token)
    zone.remove(token, this.effect)
    this.nextJoinCost.removeToken(gap, width)
  }

  /** Returns the positions that balance this join best, with the best one first. */
  private listCandidates(reservedLoad: number): Candidate[] {
    const { zone, gapCost } = this
    const shortlist: Candidate[] = []
    let cutoff = Infinity
    const tryPosition = (gap: number, width: number): void => {
      const change = gapCost.computeChange(width)
      if (change >= cutoff) return
      let i = Math.min(shortlist.length, SHORTLIST_LENGTH - 1)
      for (; i > 0 && at(shortlist, i - 1).change > change; i--) shortlist[i] = at(shortlist, i - 1)
      shortlist[i] = { gap, width, change }
      if (shortlist.length === SHORTLIST_LENGTH) cutoff = at(shortlist, SHORTLIST_LENGTH - 1).change
    }
    gapCost.readOwnLoad(reservedLoad)
    for (let i = 0, gap = zone.first; i < zone.size; i++, gap = zone.next[gap] ?? 0) {
      gapCost.selectGap(gap)
      tryPosition(gap, clampToGap(gapCost.findIdealWidth(), gapCost.gapWidth))
      tryPosition(gap, LATE_POSITION * gapCost.gapWidth)
    }
    return shortlist
  }

  private chooseCandidate(candidates: readonly Candidate[]): Candidate {
    const { nextJoinCost } = this
    let best = at(candidates, 0)
    let bestChange = Infinity
    for (const candidate of candidates) {
      const { gap, width, change } = candidate
      // No position saves more than the whole cost of the next join.
      if (change - NEXT_JOIN_WEIGHT * nextJoinCost.total >= bestChange) break
      const totalChange = change + NEXT_JOIN_WEIGHT * nextJoinCost.computeChange(gap, width)
      if (totalChange >= bestChange) continue
      best = candidate
      bestChange = totalChange
    }
    return best
  }
}
