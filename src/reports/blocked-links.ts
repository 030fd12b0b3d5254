/**
 * Relates the links that members report as `tcp.blocked` to the nodes that something waits for.
 * Waiting does not help such a node.
 */
import { manualStep, type AdvisedStep } from '../base/text/advice.ts'
import type { HostId } from '../gossip/identity.ts'
import { isLiveMember } from '../gossip/member-status.ts'
import type { GossipView } from '../gossip/view.ts'
import { decodeMemberFindings } from './metadata/findings-metadata.ts'

/** Returns the steps that open a blocked link from or to one of these nodes, if there is one. */
export function adviseOnBlockedLink(
  { members }: Pick<GossipView, 'members'>,
  hostIds: readonly HostId[],
): AdvisedStep[] | undefined {
  for (const member of members.filter(isLiveMember)) {
    const finding = decodeMemberFindings(member).find(({ code }) => code === 'tcp.blocked')
    if (finding === undefined) continue
    const { evidence, what, steps } = finding
    const ends = [member.hostId, ...listBlockedTargets(evidence)]
    if (hostIds.some((hostId) => ends.includes(hostId)))
      return [manualStep(`${member.name} reports: ${what}`), ...steps]
  }
  return undefined
}

/** Returns, for each live member that reports `tcp.blocked`, the members that it cannot connect to. */
export function listBlockedLinks({ members }: Pick<GossipView, 'members'>): [HostId, HostId[]][] {
  return members.filter(isLiveMember).flatMap((member): [HostId, HostId[]][] => {
    const finding = decodeMemberFindings(member).find(({ code }) => code === 'tcp.blocked')
    return finding === undefined ? [] : [[member.hostId, listBlockedTargets(finding.evidence)]]
  })
}

/** Gossiped evidence may be absent, or have the form of another version. */
export function listBlockedTargets(evidence: object): HostId[] {
  const links: unknown[] =
    'links' in evidence && Array.isArray(evidence.links) ? evidence.links : []
  return links
    .map((link) => typeof link === 'object' && link !== null && 'hostId' in link && link.hostId)
    .filter((hostId) => typeof hostId === 'string')
}
