/** Ring members and their token assignments. */
import type { Token } from './token.ts'

/** The default rack, as in Cassandra. */
export const DEFAULT_RACK = 'rack1'

/** A member of a ring. */
export interface Member {
  /** Unique within a ring. If two members are assigned the same token, the lower ID wins. */
  readonly id: string
  readonly dc: string
  readonly rack: string
  /**
   * How much data the member should own relative to others in its datacenter. Must be positive; defaults
   * to 1.
   */
  readonly weight?: number
}

/** A member together with its tokens. */
export interface TokenAssignment extends Member {
  readonly tokens: readonly Token[]
}

/** A token assigned to two members. The member with the lower ID owns it. */
export interface TokenCollision {
  readonly token: Token
  readonly winner: Member
  readonly loser: Member
}

/** Compares ids by UTF-16 code units, which does not depend on the locale. */
export function compareIds(a: { readonly id: string }, b: { readonly id: string }): number {
  return a.id < b.id ? -1 : a.id > b.id ? 1 : 0
}

export function getWeight(member: Member): number {
  return member.weight ?? 1
}

/** Copies only the member fields, dropping extras such as tokens. */
export function withoutTokens({ id, dc, rack, weight }: Member): Member {
  return weight === undefined ? { id, dc, rack } : { id, dc, rack, weight }
}
