/**
 * Advice for replacing the disk of a running member, or restarting it. A replacement costs a
 * replica and a vote, and a restarted member serves no rows until a majority of the voters has
 * responded. Both are therefore advised only once the cluster can do without the member.
 */
import { manualStep, waitStep, type AdvisedStep } from '../../../../base/text/advice.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import { findRingMember, getNodeName, type RingRecord } from '../../../../cluster/record/record.ts'
import { getCommandLineName, listStepsToAbandonJoin } from '../../../../cluster/recovery-advice.ts'
import { adviseDiskRepair, listBrokenMembers, type Outage } from '../../../../reports/outage.ts'
import { computeBestCaseQuorumLoss, adviseReplacement } from '../../../../reports/quorum-loss.ts'
import { REPLICA_RULES } from '../../../../reports/replica-state.ts'

/** Returns the steps for a running member whose disk is stale. */
export function adviseDiskReplacement(
  record: RingRecord,
  outage: Outage,
  hostId: HostId,
): readonly AdvisedStep[] {
  const member = findRingMember(record, hostId)
  if (member === undefined) return []
  const replacementSteps = adviseReplacement(record, outage, member)
  if (replacementSteps !== undefined)
    return [{ do: 'stop', node: member.name }, ...replacementSteps]
  const nonVoting = [...outage.nonVoting].filter((each) => each !== hostId)
  return [createKeepRunningStep(record, [hostId, ...nonVoting]), ...advisePrerequisites(outage)]
}

/** Returns the steps for a member whose external store has reported another ID than before. */
export function adviseOnChangedStore(
  record: RingRecord,
  outage: Outage,
  hostId: HostId,
): readonly AdvisedStep[] {
  const member = findRingMember(record, hostId)
  const node = getNodeName(record, hostId)
  const restore = manualStep(
    `Start the store of ${node} with the data that it had. Do not use a backup`,
  )
  if (member === undefined) return [restore]
  const replacementSteps =
    member.state === 'joining'
      ? listStepsToAbandonJoin(record, member, 'disk gone')
      : adviseReplacement(record, outage, member)
  if (replacementSteps === undefined)
    return [
      restore,
      manualStep(`If that data is lost, bring the other replicas back. Then replace ${node}`),
    ]
  return [restore, { do: 'stop', node, why: 'if that data is lost' }, ...replacementSteps]
}

/**
 * Returns the steps to restart a member with different flags. No running member is restarted while
 * the ring has no quorum.
 */
export function adviseRestart(
  record: RingRecord,
  outage: Outage,
  hostId: HostId,
  flags?: readonly string[],
): readonly AdvisedStep[] {
  const member = findRingMember(record, hostId)
  const node =
    member === undefined ? getNodeName(record, hostId) : getCommandLineName(record, member)
  if (outage.quorumLoss === 'voters')
    return [createKeepRunningStep(record, [hostId]), ...advisePrerequisites(outage)]
  const halts = computeBestCaseQuorumLoss(record, hostId) !== 'nothing'
  return [{ do: 'restart', node, ...(flags && { flags }), ...(halts && { halts }) }]
}

/**
 * Returns the steps that restore votes and replicas: first for members that are down, then for
 * running members with an unusable disk, and last for those that recover by themselves.
 */
export function adviseQuorumRecovery(record: RingRecord, outage: Outage): readonly AdvisedStep[] {
  if (outage.steps.length > 0) return outage.steps
  const [staleHost] = outage.staleDisks
  if (staleHost !== undefined) return adviseDiskReplacement(record, outage, staleHost)
  const broken = listBrokenMembers(outage)
  if (broken.length > 0) return adviseDiskRepair(record, broken)
  return [...outage.impairedReplicas].map(([hostId, state]) =>
    waitStep(
      `${getNodeName(record, hostId)} does not serve requests yet: ${REPLICA_RULES[state].reason}`,
    ),
  )
}

function createKeepRunningStep(record: RingRecord, hostIds: readonly HostId[]): AdvisedStep {
  return { do: 'keep', nodes: hostIds.map((hostId) => getNodeName(record, hostId)) }
}

/**
 * Returns what must happen first: recovering the members that are down or, if all are running, the
 * runbook section on stale disks.
 */
function advisePrerequisites({ steps }: Outage): readonly AdvisedStep[] {
  return steps.length === 0 ? [{ do: 'read', section: 'voter.mute' }] : steps
}
