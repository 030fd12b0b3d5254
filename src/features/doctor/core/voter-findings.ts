/** Findings about the quorums of the ring voters and the lock voters. */
import { manualStep, type AdvisedStep } from '../../../base/text/advice.ts'
import { findLostLockQuorum } from '../../../cluster/plan/lock-voters.ts'
import { getLastKnownAddress, lookUpInView } from '../../../cluster/record/member-address.ts'
import {
  majority,
  findRingMember,
  getNodeName,
  getRingVoters,
} from '../../../cluster/record/record.ts'
import { createFinding, type Finding, type HostFinding } from '../../../reports/finding.ts'
import { getDisplayName } from '../../../cluster/recovery-advice.ts'
import {
  adviseQuorumRecovery,
  adviseDiskReplacement,
} from '../../common/core/diagnosis/member-advice.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { RingAssessment } from './ring-assessment.ts'

/** Reports ring records that a node has sent but that too few of their voters confirm. */
export function checkUnconfirmedRecords(assessment: RingAssessment): Finding[] {
  const { view, ring } = assessment
  return ring.unconfirmedRecords.map(({ epoch, digest, by, confirmed, needed }) => {
    const node = view.members.find(({ hostId }) => hostId === by)?.name ?? by
    const steps = adviseOnUnconfirmedRecord(epoch, by, assessment)
    return createFinding('record.doubted', { node, epoch, digest, confirmed, needed }, steps)
  })
}

function adviseOnUnconfirmedRecord(
  epoch: number,
  sender: HostId,
  { ring, record, outage }: RingAssessment,
): readonly AdvisedStep[] {
  const startVoters = manualStep(
    `Start the other voters of epoch ${epoch}: they decide which record is valid`,
  )
  const areAllUp = outage.down.size === 0
  // Without a majority, this node cannot know whether its own disk is the stale one.
  if (outage.quorumLoss === 'voters') {
    // If all voters are running but too few are voting, advising a start would not help.
    const recoverySteps = areAllUp ? adviseQuorumRecovery(record, outage) : []
    return recoverySteps.length > 0 ? recoverySteps : [startVoters]
  }
  const [firstStep, ...laterSteps] = adviseDiskReplacement(record, outage, sender)
  if (firstStep === undefined) return [startVoters]
  // Ignore non-members: the last state of a node that left is remembered for days.
  const others = ring.peers.filter(
    ({ hostId }) => hostId !== sender && findRingMember(record, hostId),
  )
  const isRefuted = areAllUp && others.every(({ digest }) => digest === ring.current?.digest)
  return isRefuted
    ? [firstStep, ...laterSteps]
    : [startVoters, { ...firstStep, when: 'refuted' }, ...laterSteps]
}

export function checkStaleVoters({ record, outage }: RingAssessment): HostFinding[] {
  return getRingVoters(record)
    .filter(({ hostId }) => outage.staleDisks.has(hostId))
    .map(({ name: node, hostId }) => ({
      ...createFinding('voter.mute', { node }, adviseDiskReplacement(record, outage, hostId)),
      hostId,
    }))
}

/** Reports that the ring has no quorum of voters, or would lose it with one more failure. */
export function checkRingQuorum({ view, record, outage }: RingAssessment): Finding[] {
  const { availableVoters } = outage
  const voters = getRingVoters(record)
  const needed = majority(voters.length)
  const hasNoQuorum = availableVoters < needed
  if (availableVoters > needed || (!hasNoQuorum && voters.length < 3)) return []
  const count = { voters: voters.length, available: availableVoters, needed }
  if (!hasNoQuorum)
    return [createFinding('voters.few', count, adviseQuorumRecovery(record, outage))]
  // Include the addresses: the voters may all be running, but have restarted at new addresses at
  // the same time.
  const down = voters
    .filter(({ hostId }) => outage.down.has(hostId))
    .map((voter) => {
      const address = getLastKnownAddress(voter, lookUpInView(view.members))
      return { node: getDisplayName(record, voter), address }
    })
  const evidence = { ...count, epoch: record.epoch, down }
  return [createFinding('ring.frozen', evidence, adviseQuorumRecovery(record, outage))]
}

/**
 * Reports that no lock can be granted, because the lock voters, or the previous ones from which
 * they need the state, have no quorum.
 */
export function checkLockQuorum({ record, outage }: RingAssessment): Finding[] {
  const { locks } = record
  if (locks === null) return []
  // A removed member remains a lock voter until the state transfer is complete.
  const isLost = (id: string): boolean =>
    findRingMember(record, id) === undefined || outage.down.has(id) || outage.nonVoting.has(id)
  const voters = findLostLockQuorum(locks, isLost)
  if (voters === undefined) return []
  const evidence = {
    voters: voters.length,
    unavailable: voters.filter(isLost).map((hostId) => getNodeName(record, hostId)),
    arePrevious: voters !== locks.voters,
  }
  const steps = adviseQuorumRecovery(record, outage)
  return [createFinding('locks.frozen', evidence, steps)]
}
