/** Findings about nodes in gossip that have not joined this ring, or were permanently removed. */
import type { AdvisedStep } from '../../../base/text/advice.ts'
import { EPHEMERAL_METADATA_KEY } from '../../../base/metadata-keys.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { MemberView } from '../../../gossip/view.ts'
import { getJoiningNode } from '../../../cluster/change-request.ts'
import { findBannedNode, findRingMember, type RingRecord } from '../../../cluster/record/record.ts'
import { getCommandLineName, listRejoinAsNewNodeSteps } from '../../../cluster/recovery-advice.ts'
import { adviseOnJoinObstacle } from '../../../reports/blocked-changes.ts'
import { createFinding, type Finding } from '../../../reports/finding.ts'
import { decodeMemberFindings } from '../../../reports/metadata/findings-metadata.ts'
import { findHostsInOtherRings, JOINS_AUTOMATICALLY } from '../../../reports/no-ring.ts'
import type { RingAssessment } from './ring-assessment.ts'
import { isStandby } from '../../../cluster/changes/wire/standby-metadata.ts'

/** A new agent needs a few seconds to learn the ring and to request its join. */
const JOIN_REQUEST_GRACE_MS = 30_000

export function checkNonMembers(assessment: RingAssessment): Finding[] {
  const { view, record, ring, now, progress } = assessment
  const context = { ...assessment, hostsInOtherRings: findHostsInOtherRings(ring) }
  // A request that is stuck has its own finding.
  const requesting = new Set(
    ring.pendingRequests.map(({ change }) => getJoiningNode(change)?.hostId),
  )
  const isJoiningNormally = (member: MemberView): boolean =>
    (requesting.has(member.hostId) || now - member.since < JOIN_REQUEST_GRACE_MS) &&
    adviseOnNonMember(member, context)[0] === JOINS_AUTOMATICALLY
  const isAboutToStop = ({ hostId }: MemberView): boolean =>
    findBannedNode(record, hostId)?.as === 'left' &&
    ring.peers.some((peer) => peer.hostId === hostId && peer.present) &&
    progress.isNodeCatchingUp(hostId)
  return view.members
    .filter(({ gone, hostId }) => gone === null && findRingMember(record, hostId) === undefined)
    .filter((member) =>
      member.liveness === 'down'
        ? !isEphemeral(member)
        : !reportsNonMembership(member) && !isStandby(member, record),
    )
    .filter((member) => !isJoiningNormally(member) && !isAboutToStop(member))
    .map((member) => createNonMemberFinding(member, record, adviseOnNonMember(member, context)))
}

interface NonMemberContext extends RingAssessment {
  readonly hostsInOtherRings: ReadonlySet<HostId>
}

/** A dead ephemeral node needs no action: it never returns, and the agents forget it themselves. */
function isEphemeral({ facts }: MemberView): boolean {
  return facts.some(({ key }) => key === EPHEMERAL_METADATA_KEY)
}

function reportsNonMembership(member: MemberView): boolean {
  return decodeMemberFindings(member).some(({ code }) => code === 'node.outside')
}

function createNonMemberFinding(
  { hostId, name, liveness }: MemberView,
  record: RingRecord,
  steps: readonly AdvisedStep[],
): Finding {
  const banned = findBannedNode(record, hostId)
  const isDown = liveness === 'down'
  if (banned === undefined)
    return createFinding('node.outside', { reason: 'not-joined', node: name, isDown }, steps)
  const { name: node, as, epoch } = banned
  return createFinding('node.banned', { node, hostId, as, epoch, isDown }, steps)
}

function adviseOnNonMember(member: MemberView, context: NonMemberContext): readonly AdvisedStep[] {
  const { view, record, outage, hostsInOtherRings } = context
  const { hostId, liveness } = member
  const forget: AdvisedStep = {
    do: 'run',
    argv: [
      'murmur',
      'forget',
      getCommandLineName({ members: [...view.members, ...record.members] }, member),
    ],
  }
  const banned = findBannedNode(record, hostId)
  if (banned !== undefined && liveness === 'down')
    return [{ ...forget, why: 'to clear this finding' }]
  if (banned !== undefined) return listRejoinAsNewNodeSteps(banned.name)
  if (hostsInOtherRings.has(hostId))
    return [
      liveness === 'down'
        ? { ...forget, when: 'gone', why: 'since it belongs to a different ring' }
        : {
            do: 'wait',
            for: 'it belongs to a different ring and cannot join this one. See ring.foreign',
          },
    ]
  // A node that lost its disk now runs under another host ID.
  const hasSuccessor = view.members.some(
    ({ liveness: other, address }) => other !== 'down' && address === member.address,
  )
  if (liveness === 'down' && hasSuccessor)
    return [{ ...forget, why: `since another agent runs at ${member.address}` }]
  if (liveness === 'down')
    return [
      { do: 'start', nodes: [member.name] },
      { ...forget, when: 'gone' },
    ]
  // No node joins a ring without a quorum.
  if (outage.quorumLoss === 'voters' && outage.steps.length > 0) return outage.steps
  return adviseOnJoinObstacle(member, record, view) ?? [JOINS_AUTOMATICALLY]
}
