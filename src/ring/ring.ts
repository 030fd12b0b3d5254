/**
 * An immutable token ring. A key belongs to the first token clockwise from its hash, so each token
 * stands for the range that ends at it. Every change returns a new ring.
 */
import { assert, at, known } from '../base/assert.js'
import { compareIds, memberOf, type TokenClaim, type Clash, type Member } from './member.js'
import type { Range } from './range.js'
import * as sorted from './sorted.js'
import { shareOfHalves, tokenInto, type Token } from './token.js'

/** Member indexes are stored in 16 bits. */
export const MOST_MEMBERS = 65535

const scratch = new Int32Array(2)

/**
 * An immutable ring of members and their tokens. For example,
 * `Ring.of(assignments).ownerOfKey('apple')` returns the key's primary owner.
 */
export class Ring {
  /** Sorted by ID; at most `MOST_MEMBERS`. */
  readonly members: readonly Member[]
  /**
   * Tokens assigned to more than one member, in token order; at most one entry per losing member
   * and token.
   */
  readonly clashes: readonly Clash[]
  /**
   * All tokens in ascending order, with their owners' indexes; at most `MOST_TOKENS`. Callers must
   * not modify the arrays.
   */
  readonly tokens: sorted.Sorted
  private readonly lead: sorted.Lead

  private constructor(
    members: readonly Member[],
    tokens: sorted.Sorted,
    clashes: readonly Clash[],
  ) {
    assert(members.length <= MOST_MEMBERS, `${members.length} members`)
    this.members = members
    this.tokens = tokens
    this.clashes = clashes
    this.lead = sorted.leadOf(tokens)
  }

  /**
   * Builds a ring from token assignments in any order. If two members have the same token, the
   * lower ID wins.
   *
   * @throws {Bug} if an ID appears twice, or there are too many members or tokens
   */
  static of(claims: readonly TokenClaim[]): Ring {
    const ordered = [...claims].sort(compareIds)
    const members = ordered.map(memberOf)
    members.forEach((member, i) => assert(member.id !== members[i - 1]?.id, `${member.id} once`))
    const { tokens, clashes } = withoutClashes(sorted.sortTokens(gather(ordered)), members)
    return new Ring(members, tokens, clashes)
  }

  /** The number of tokens, which equals the number of ranges. */
  get size(): number {
    return this.tokens.hi.length
  }

  /** Returns the position of the range that contains the token, or 0 if the ring is empty. */
  find(token: Token): number {
    return sorted.findToken(this.tokens, this.lead, token.hi, token.lo)
  }

  /** Returns the position of the range that contains the key. Does not allocate. */
  findKey(key: Uint8Array | string): number {
    tokenInto(scratch, key)
    return sorted.findToken(this.tokens, this.lead, scratch[0] ?? 0, (scratch[1] ?? 0) >>> 0)
  }

  /**
   * Returns the primary owner of a key, or undefined if the ring is empty. Strings are hashed as
   * UTF-8.
   */
  ownerOfKey(key: Uint8Array | string): Member | undefined {
    return this.members[this.tokens.owners[this.findKey(key)] ?? MOST_MEMBERS]
  }

  ownerOf(token: Token): Member | undefined {
    return this.members[this.tokens.owners[this.find(token)] ?? MOST_MEMBERS]
  }

  /** @param position 0..size-1 */
  ownerAt(position: number): Member {
    return at(this.members, at(this.tokens.owners, position))
  }

  tokenAt(position: number): Token {
    return { hi: at(this.tokens.hi, position), lo: at(this.tokens.lo, position) }
  }

  /** Returns the range that ends at the token at this position. */
  rangeAt(position: number): Range {
    const before = (position === 0 ? this.size : position) - 1
    return { left: this.tokenAt(before), right: this.tokenAt(position) }
  }

  /** Returns the width of the range at this position, as a fraction of the ring. */
  shareAt(position: number): number {
    if (this.size === 1) return 1
    const { hi, lo } = this.tokens
    const before = (position === 0 ? this.size : position) - 1
    return shareOfHalves(at(hi, before), at(lo, before), at(hi, position), at(lo, position))
  }

  indexOf(id: string): number | undefined {
    const found = this.members.findIndex((member) => member.id === id)
    return found < 0 ? undefined : found
  }

  has(id: string): boolean {
    return this.indexOf(id) !== undefined
  }

  /** Returns the tokens that a member owns, in ascending order. */
  tokensOf(id: string): readonly Token[] {
    const index = this.indexOf(id)
    const found: Token[] = []
    this.tokens.owners.forEach((owner, position) => {
      if (owner === index) found.push(this.tokenAt(position))
    })
    return found
  }

  /**
   * Returns the ring's token assignments, sorted by ID. Includes tokens that a member lost in a
   * collision.
   */
  claims(): TokenClaim[] {
    const lists = this.members.map((): Token[] => [])
    this.tokens.owners.forEach((owner, i) => at(lists, owner).push(this.tokenAt(i)))
    const claims = this.members.map((member, i) => ({ ...member, tokens: at(lists, i) }))
    for (const { token, loser } of this.clashes) at(lists, this.members.indexOf(loser)).push(token)
    return claims
  }

  /** Returns a ring with this assignment added, replacing any earlier one for the same member. */
  with(claim: TokenClaim): Ring {
    const kept = this.without(claim.id)
    // A token repeated within one assignment counts once and is not a collision.
    const { tokens: own } = withoutClashes(sorted.sortTokens(gather([claim])), [claim])
    if (kept.clashes.length > 0 || kept.hasAnyOf(own)) return Ring.of([...kept.claims(), claim])
    const members = [...kept.members, memberOf(claim)].sort(compareIds)
    const index = members.findIndex((member) => member.id === claim.id)
    own.owners.fill(index)
    const owners = kept.tokens.owners.slice()
    for (let i = 0; i < owners.length; i++) {
      const owner = owners[i] ?? 0
      if (owner >= index) owners[i] = owner + 1
    }
    return new Ring(members, sorted.mergeSorted({ ...kept.tokens, owners }, own), [])
  }

  private hasAnyOf(own: sorted.Sorted): boolean {
    const { hi, lo } = this.tokens
    for (let j = 0; j < own.hi.length; j++) {
      const i = sorted.findToken(this.tokens, this.lead, at(own.hi, j), at(own.lo, j))
      if (hi[i] === own.hi[j] && lo[i] === own.lo[j]) return true
    }
    return false
  }

  /** Returns a ring without the member, or this ring if it has no such member. */
  without(id: string): Ring {
    const index = this.indexOf(id)
    if (index === undefined) return this
    if (this.clashes.length > 0) return Ring.of(this.claims().filter((claim) => claim.id !== id))
    const left = sorted.emptySorted(this.size)
    let size = 0
    for (let i = 0; i < this.size; i++) {
      const owner = this.tokens.owners[i] ?? 0
      if (owner === index) continue
      sorted.copyToken(this.tokens, i, left, size)
      left.owners[size++] = owner < index ? owner : owner - 1
    }
    const members = this.members.filter((member) => member.id !== id)
    return new Ring(members, sorted.cutSorted(left, size), [])
  }
}

export type PendingChange =
  | { readonly kind: 'leave'; readonly id: string }
  | { readonly kind: 'join'; readonly claim: TokenClaim }
  /** Replaces the member's tokens. */
  | { readonly kind: 'move'; readonly id: string; readonly tokens: readonly Token[] }
  /** `by` takes over the tokens of member `id`. */
  | { readonly kind: 'replace'; readonly id: string; readonly by: Member }

/**
 * Returns the ring after a change.
 * @throws {Bug} if a move refers to an unknown member
 */
export function changed(ring: Ring, change: PendingChange): Ring {
  switch (change.kind) {
    case 'leave':
      return ring.without(change.id)
    case 'join':
      return ring.with(change.claim)
    case 'move': {
      const member = known(ring.members[ring.indexOf(change.id) ?? -1], change.id)
      return ring.with({ ...member, tokens: change.tokens })
    }
    case 'replace': {
      const tokens = ring.tokensOf(change.id)
      return ring.without(change.id).with({ ...memberOf(change.by), tokens })
    }
  }
}

/** Collects all tokens, unsorted, each with the index of its assignment. */
function gather(claims: readonly TokenClaim[]): sorted.Sorted {
  const size = claims.reduce((sum, claim) => sum + claim.tokens.length, 0)
  assert(size <= sorted.MOST_TOKENS, `${size} tokens`)
  const all = sorted.emptySorted(size)
  let i = 0
  claims.forEach((claim, owner) => {
    for (const token of claim.tokens) {
      all.hi[i] = token.hi
      all.lo[i] = token.lo
      all.owners[i++] = owner
    }
  })
  return all
}

/**
 * Of equal tokens, keeps only the first, which belongs to the lowest ID.
 *
 * @param all tokens in sorted order; modified in place
 */
function withoutClashes(
  all: sorted.Sorted,
  members: readonly Member[],
): { tokens: sorted.Sorted; clashes: Clash[] } {
  const { hi, lo, owners } = all
  const clashes: Clash[] = []
  let size = 0
  for (let i = 0; i < hi.length; i++) {
    const repeated = size > 0 && hi[i] === hi[size - 1] && lo[i] === lo[size - 1]
    if (!repeated) {
      if (i !== size) sorted.copyToken(all, i, all, size)
      size++
    } else if (owners[i] !== owners[size - 1] && owners[i] !== owners[i - 1]) {
      const winner = at(members, at(owners, size - 1))
      const token = { hi: at(hi, i), lo: at(lo, i) }
      clashes.push({ token, winner, loser: at(members, at(owners, i)) })
    }
  }
  return { tokens: sorted.cutSorted(all, size), clashes }
}
