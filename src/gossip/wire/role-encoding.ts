/** How an identity carries its node's role: without tokens, the digest of the tokens names it. */
import type { MemberRole } from '../role.ts'

export interface TokenFields {
  readonly tokenCount: number
  readonly tokenDigest: number
}

const DIGESTS = { 'gossip-only': 0, 'tie-breaker': 1, 'application-host': 2 } as const

export function encodeRole(role: Exclude<MemberRole, 'storing'>): TokenFields {
  return { tokenCount: 0, tokenDigest: DIGESTS[role] }
}

/** A digest that this build does not know gives the role that takes part in the least. */
export function decodeRole({ tokenCount, tokenDigest }: TokenFields): MemberRole {
  if (tokenCount > 0) return 'storing'
  if (tokenDigest === DIGESTS['tie-breaker']) return 'tie-breaker'
  return tokenDigest === DIGESTS['application-host'] ? 'application-host' : 'gossip-only'
}
