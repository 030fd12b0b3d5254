/**
 * Balances one datacenter or rack while streaming little data. First, tokens slide between their
 * neighbours to move data directly from overloaded to underloaded nodes. If that is not enough and
 * there are few tokens, single tokens are relocated to other gaps. Any remaining excess is passed
 * on through intermediate nodes, which streams that amount more than once.
 */
import { assert, at } from '../base/assert.js'
import type { TokenClaim } from './member.js'
import { relocate } from './relocate.js'
import { Ring } from './ring.js'
import { Slides } from './slides.js'
import { nextToken, sameToken, stepFrom, textOf, type Token } from './token.js'
import { type Zone, zoneOf, type Part } from './zone.js'

export interface TokenMove {
  readonly id: string
  readonly from: Token
  readonly to: Token
}

export interface Levelled {
  readonly ring: Ring
  readonly moves: readonly TokenMove[]
}

/** Relocation takes time quadratic in the number of tokens, so larger domains skip it. */
const SMALL = 512
const MOST_RELOCATIONS = 24

/**
 * Moves tokens in a balancing domain until no node owns more than `bar` times its fair share, or as
 * close to that as possible.
 *
 * @param bar at least 1
 */
export function level(ring: Ring, part: Part, bar: number): Levelled {
  assert(bar >= 1, `bar ${bar}`)
  const zone = zoneOf(ring, part)
  const due = dueOf(zone)
  const from = { hi: zone.hi.slice(), lo: zone.lo.slice() }
  slide(zone, due, bar, 1)
  if (zone.size <= SMALL)
    for (let i = 0; i < MOST_RELOCATIONS && relocate(zone, due, bar); i++) slide(zone, due, bar, 1)
  slide(zone, due, bar, zone.nodes.length)
  return moved(ring, zone, from)
}

function slide(zone: Zone, due: Float64Array, bar: number, borders: number): void {
  const slides = new Slides(zone, due, bar)
  slides.run(borders)
  slides.shifts.forEach((shift, token) => {
    if (shift === 0) return
    const { hi, lo } = stepFrom(zone.tokenAt(token), shift)
    zone.hi[token] = hi
    zone.lo[token] = lo
  })
}

/** Each node's fair share: the data of its rack, divided in proportion to weight. */
function dueOf(zone: Zone): Float64Array {
  const data = new Map<string, number>()
  const weight = new Map<string, number>()
  zone.nodes.forEach(({ rack }, i) => {
    data.set(rack, (data.get(rack) ?? 0) + at(zone.loads, i))
    weight.set(rack, (weight.get(rack) ?? 0) + at(zone.weights, i))
  })
  return zone.weights.map((own, i) => {
    const { rack } = at(zone.nodes, i)
    return (own * (data.get(rack) ?? 0)) / (weight.get(rack) ?? 1)
  })
}

/**
 * Builds a ring with the zone's new token positions. A token that would collide with another is
 * incremented.
 *
 * @param before the original positions, by token index
 */
function moved(ring: Ring, zone: Zone, before: Pick<Zone, 'hi' | 'lo'>): Levelled {
  const moves: TokenMove[] = []
  const changed = new Map(zone.nodes.map(({ id }): [string, Token[]] => [id, []]))
  /** The new positions so far; at most one per token. */
  const chosen = new Set<string>()
  const isTaken = (token: Token): boolean =>
    sameToken(ring.tokenAt(ring.find(token)), token) || chosen.has(textOf(token))
  for (let i = 0, token = zone.first; i < zone.size; i++, token = at(zone.next, token)) {
    const { id } = at(zone.nodes, at(zone.owners, token))
    const from = { hi: at(before.hi, token), lo: at(before.lo, token) }
    let to = zone.tokenAt(token)
    while (!sameToken(from, to) && isTaken(to)) to = nextToken(to)
    changed.get(id)?.push(to)
    if (sameToken(from, to)) continue
    moves.push({ id, from, to })
    chosen.add(textOf(to))
  }
  if (moves.length === 0) return { ring, moves }
  const claims = ring
    .claims()
    .map((claim): TokenClaim => ({ ...claim, tokens: changed.get(claim.id) ?? claim.tokens }))
  return { ring: Ring.of(claims), moves }
}
