/**
 * The ring as one node knows it. Once a ring record exists, it defines the ring. Before that, every
 * node publishes its own random tokens, and these form a provisional ring, so nodes with the same
 * metadata see the same ring. A node that is down keeps its tokens in it; a node that left or was
 * removed has none.
 */
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import type { TokenClaim } from '../../ring/member.js'
import { MOST_MEMBERS, Ring } from '../../ring/ring.js'
import { MOST_TOKENS } from '../../ring/sorted.js'
import { ringOf } from '../plan/layout.js'
import type { EncodedRecord } from '../record/record-bytes.js'
import { readTokens, TOKENS_FACT } from '../initial-tokens.js'

export interface KnownRing {
  /** The record that defines the ring, or undefined while the ring is provisional. */
  readonly held: EncodedRecord | undefined
  /** The member IDs of this ring are host IDs. */
  readonly ring: Ring
  /** Present members whose tokens are not known here; bounded by the members. */
  readonly unheard: readonly HostId[]
}

export function knownRing(view: GossipView, held?: EncodedRecord): KnownRing {
  return held === undefined ? wishedRing(view) : { held, ring: ringOf(held.record), unheard: [] }
}

function wishedRing(view: GossipView): KnownRing {
  const claims: TokenClaim[] = []
  const unheard: HostId[] = []
  let tokens = 0
  for (const member of view.members) {
    if (member.gone !== null) continue
    const claim = claimOf(member)
    const fits = claims.length < MOST_MEMBERS && tokens + member.tokenCount <= MOST_TOKENS
    if (claim === undefined || !fits) unheard.push(member.hostId)
    else {
      claims.push(claim)
      tokens += claim.tokens.length
    }
  }
  return { held: undefined, ring: Ring.of(claims), unheard }
}

/**
 * Returns the tokens that a member has published, or undefined if they have not arrived. Their
 * number must match the member's identity; otherwise the entry is from an earlier generation, or
 * malformed.
 */
function claimOf({ hostId, dc, rack, tokenCount, facts }: MemberView): TokenClaim | undefined {
  const fact = facts.find(({ key }) => key === TOKENS_FACT)
  const tokens = readTokens(fact?.value)
  return tokens?.length === tokenCount ? { id: hostId, dc, rack, tokens } : undefined
}
