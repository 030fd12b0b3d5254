/**
 * Findings about unstable members. A flapping one is suspected repeatedly and refutes it each time:
 * its own messages arrive, but messages to it are lost or late. A cause is named only with evidence:
 * a TCP connection to the member's advertised address failed, or the member itself reports long
 * process pauses.
 */
import { findInternalAddressUsedBy } from '../gossip/internal-address.ts'
import { isLiveMember } from '../gossip/member-status.ts'
import type { WallMillis } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import type { Evidence, GossipView, MemberView } from '../gossip/view.ts'
import { findAddressConflicts } from './address-conflicts.ts'
import { createFinding, type Finding } from './finding.ts'
import { decodeMemberFindings } from './metadata/findings-metadata.ts'
import { findInstability, MIN_INCIDENTS } from './stability.ts'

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
 * @returns undefined if the member is not flapping, or already reports its own long pauses
 */
export function checkFlappingMember(
  member: MemberView,
  observations: MemberObservations,
  now: WallMillis,
  self?: MemberView,
): Finding | undefined {
  const { name: node, hostId, address, rtt } = member
  const refutations = countRecentRefutations(observations.evidence(hostId), now)
  if (refutations === 0 || hasReportedLongPauses(member)) return undefined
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

/** Short pauses make a member slow, but do not explain why it is suspected. */
function hasReportedLongPauses(member: MemberView): boolean {
  return decodeMemberFindings(member).some(
    ({ code, evidence }) => code === 'node.stalled' && !('pausedShare' in evidence),
  )
}

/** Counts an unstable member's recent refutations. Returns 0 if they are too few to report. */
export function countRecentRefutations(evidence: readonly Evidence[], now: WallMillis): number {
  const { suspicions = 0 } = findInstability(evidence, now) ?? {}
  return suspicions < MIN_INCIDENTS ? 0 : suspicions
}

/**
 * A member that keeps failing is reported also while it is down, so that an alert can fire. If it
 * shares its address with another node, that cause is reported instead.
 */
export function checkUnstableMembers(
  { members }: GossipView,
  observations: MemberObservations,
  now: WallMillis,
): Finding[] {
  const self = members.find((member) => member.self)
  const conflicts = findAddressConflicts(members, (hostId) => observations.evidence(hostId), now)
  const explained = new Set(conflicts.flatMap((conflict) => conflict.members))
  const unstable = members.flatMap((member) => {
    if (explained.has(member)) return []
    const { name: node, hostId, gone } = member
    const instability = findInstability(observations.evidence(hostId), now)
    if (instability === undefined || gone !== null || member.self) return []
    const flapping = isLiveMember(member) && checkFlappingMember(member, observations, now, self)
    return [
      ...(instability.failures > 0
        ? [createFinding('node.unstable', { node, ...instability })]
        : []),
      ...(flapping ? [flapping] : []),
    ]
  })
  const conflictFindings = conflicts.map(({ address, members: sharing }) =>
    createFinding('address.conflict', {
      address,
      nodes: sharing.map(({ name, hostId }) => ({ name, hostId })),
    }),
  )
  return [...conflictFindings, ...unstable]
}
