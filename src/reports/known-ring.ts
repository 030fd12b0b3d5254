/**
 * The ring as one node knows it. Once a ring record exists, it defines the ring. Before that, every
 * node publishes its own random tokens, and these form a provisional ring, so nodes with the same
 * metadata see the same ring. A node that is down keeps its tokens in it; a node that left or was
 * removed has none.
 */
import { TOKENS_METADATA_KEY } from '../base/metadata-keys.ts'
import type { HostId } from '../gossip/identity.ts'
import type { GossipView, MemberView } from '../gossip/view.ts'
import { ownsTokens } from '../gossip/role.ts'
import type { TokenAssignment } from '../ring/member.ts'
import { MAX_RING_MEMBERS, Ring } from '../ring/ring.ts'
import { MAX_RING_TOKENS } from '../ring/sorted-tokens.ts'
import { getTokenRing } from '../cluster/plan/layout.ts'
import type { EncodedRecord } from '../cluster/record/record-codec.ts'
import { decodeInitialTokens } from '../cluster/initial-tokens.ts'

export interface KnownRing {
  /** The record that defines the ring, or undefined while the ring is provisional. */
  readonly current: EncodedRecord | undefined
  /** The member IDs of this ring are host IDs. */
  readonly ring: Ring
  /** Present members whose tokens are not known here; bounded by the members. */
  readonly missingTokens: readonly HostId[]
}

export function resolveKnownRing(view: GossipView, current?: EncodedRecord): KnownRing {
  return current === undefined
    ? buildProvisionalRing(view)
    : { current, ring: getTokenRing(current.record), missingTokens: [] }
}

function buildProvisionalRing(view: GossipView): KnownRing {
  const assignments: TokenAssignment[] = []
  const missingTokens: HostId[] = []
  let tokens = 0
  for (const member of view.members) {
    if (member.gone !== null || !ownsTokens(member)) continue
    const assignment = decodePublishedTokens(member)
    const fits =
      assignments.length < MAX_RING_MEMBERS && tokens + member.tokenCount <= MAX_RING_TOKENS
    if (assignment === undefined || !fits) missingTokens.push(member.hostId)
    else {
      assignments.push(assignment)
      tokens += assignment.tokens.length
    }
  }
  return { current: undefined, ring: Ring.of(assignments), missingTokens }
}

/**
 * Returns the tokens that a member has published, or undefined if they have not arrived. Their
 * number must match the member's identity; otherwise the entry is from an earlier generation, or
 * malformed.
 */
function decodePublishedTokens({
  hostId,
  dc,
  rack,
  tokenCount,
  facts,
}: MemberView): TokenAssignment | undefined {
  const entry = facts.find(({ key }) => key === TOKENS_METADATA_KEY)
  const tokens = decodeInitialTokens(entry?.value)
  return tokens?.length === tokenCount ? { id: hostId, dc, rack, tokens } : undefined
}
