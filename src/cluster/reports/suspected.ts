/**
 * Findings about flapping members, which are suspected repeatedly and refute it each time: their
 * own messages arrive, but messages to them are lost or late. A cause is named only with evidence:
 * a TCP connection to the member's advertised address failed, or the member itself reports process
 * pauses.
 */
import { findInternalAddressUsedBy } from '../../gossip/internal-address.js'
import { isLiveMember } from '../../gossip/member-status.js'
import type { Millis, WallMillis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import type { Evidence, GossipView, MemberView } from '../../gossip/view.js'
import { createFinding, type Finding } from './finding.js'
import { hasReported } from './findings-metadata.js'

/** Refutations are counted over five minutes, as the text of the finding states. */
const REFUTATION_WINDOW_MS: Millis = 300_000
/** One or two refutations can come from a busy moment or a lost packet, and are not reported. */
const MIN_REPORTED_REFUTATIONS = 3

/** The result of a test TCP connection to a member's advertised address. */
export type ConnectTestResult = 'open' | 'refused' | 'silent'

export interface MemberObservations {
  evidence(hostId: HostId): readonly Evidence[]
  /** Returns undefined if no connection was tried recently. */
  getConnectResult(hostId: HostId): ConnectTestResult | undefined
}

// ANCHOR: text
/**
 * @param now epoch milliseconds
 * @param self the observing node, which uses the internal addresses of its own datacenter
 * @returns undefined if the member is not flapping, or already reports its own pauses
 */
export function checkFlappingMember(
  member: MemberView,
  observations: MemberObservations,
  now: WallMillis,
  self?: MemberView,
): Finding | undefined {
  const { name: node, hostId, address, rtt } = member
  const refutations = countRecentRefutations(observations.evidence(hostId), now)
  if (refutations === 0 || hasReported(member, 'node.stalled')) return undefined
  const internalAddress = findInternalAddressUsedBy(self, member)
  const evidence = {
    node,
    address,
    suspicions: refutations,
    ...(internalAddress && { internalAddress }),
  }
  const connection = observations.getConnectResult(hostId)
  if (connection === 'refused' || connection === 'silent')
    return createFinding('member.unreached', { ...evidence, connection })
  // A measured round trip proves that UDP reaches the member.
  return createFinding('member.suspected', { ...evidence, hasAnsweredUdp: rtt !== null })
}
// ANCHOR_END: text

/**
 * Counts the refutations within `REFUTATION_WINDOW_MS`. Returns 0 if there are fewer than
 * `MIN_REPORTED_REFUTATIONS`.
 */
export function countRecentRefutations(evidence: readonly Evidence[], now: WallMillis): number {
  const recent = evidence.filter(
    ({ kind, time }) => kind === 'refuted' && now - time < REFUTATION_WINDOW_MS,
  )
  return recent.length < MIN_REPORTED_REFUTATIONS ? 0 : recent.length
}

export function checkFlappingMembers(
  { members }: GossipView,
  observations: MemberObservations,
  now: WallMillis,
): Finding[] {
  const self = members.find((member) => member.self)
  return members
    .filter(isLiveMember)
    .flatMap((member) => checkFlappingMember(member, observations, now, self) ?? [])
}
