/** Advises on members that are down, including those whose host now runs a different node. */
import { isLiveMember } from '../gossip/member-status.ts'
import type { AdvisedStep } from '../base/text/advice.ts'
import { splitAddress } from '../base/address.ts'
import { formatList } from '../base/text/format-list.ts'
import type { HostId } from '../gossip/identity.ts'
import type { MemberView } from '../gossip/view.ts'
import { getLastKnownAddress, lookUpInView } from '../cluster/record/member-address.ts'
import {
  majority,
  findRingMember,
  getRingVoters,
  type RecordMember,
  type RingRecord,
} from '../cluster/record/record.ts'
import {
  getCommandLineName,
  findReplacementName,
  buildRemoveCommand,
  createFinishDecommissionStep,
  isBeingDecommissioned,
  listRecoverySteps,
  listStepsToAbandonJoin,
  type QuorumLoss,
} from '../cluster/recovery-advice.ts'
import { decodeMemberFindings } from './metadata/findings-metadata.ts'
import { countAvailableVoters, findNonVotingMembers } from './quorum-loss.ts'
import { adviseOnDownDatacenters, findDownDatacenters } from './lost-datacenters.ts'
import type { RingView } from './ring-view.ts'

export function adviseRestartOrReplace(
  record: RingRecord,
  members: readonly MemberView[],
  ring: RingView,
  down: ReadonlySet<HostId>,
  quorumLoss: QuorumLoss,
): AdvisedStep[] {
  const lost = record.members.filter(({ hostId }) => down.has(hostId))
  const successors = new Map<HostId, MemberView>()
  for (const each of lost) {
    if (findReplacementName(record, each) !== undefined) continue
    const successor =
      findQueuedReplacement(members, ring, each, quorumLoss) ?? findSuccessor(record, members, each)
    if (successor !== undefined) successors.set(each.hostId, successor)
  }
  const others = lost.map(({ hostId }) => hostId).filter((hostId) => !successors.has(hostId))
  const availableAfterRestart = countAvailableVoters(record, new Set(successors.keys()), {
    nonVoting: findNonVotingMembers(ring),
  })
  if (
    quorumLoss === 'voters' &&
    successors.size > 0 &&
    availableAfterRestart >= majority(getRingVoters(record).length)
  ) {
    // The joining nodes may be the requested replacements. That cannot be known while the ring has
    // no quorum.
    const names = [...new Set([...successors.values()].map(({ name }) => name))]
    const joining: AdvisedStep = {
      do: 'wait',
      for: `${formatList(names)} can then join the ring as a new node`,
    }
    return [...listRecoverySteps(record, others, quorumLoss), joining]
  }
  const redeployed = lost.filter(
    (each) =>
      quorumLoss === 'nothing' &&
      others.includes(each.hostId) &&
      isRedeployed(record, members, each),
  )
  const absent = others.filter((hostId) => redeployed.every((each) => each.hostId !== hostId))
  // A further new agent would only wait too.
  const isReplacementFutile = quorumLoss === 'last replicas' && hasBlockedReplacement(ring)
  return [
    ...lost.flatMap((each) => {
      const successor = successors.get(each.hostId)
      return successor ? adviseOnSucceededMember(record, ring, each, successor, quorumLoss) : []
    }),
    ...(quorumLoss === 'voters' && successors.size > 0 ? [READ_QUORUM_LOSS_RUNBOOK] : []),
    ...redeployed.flatMap(adviseOnRedeployedMember),
    ...adviseOnAbsentMembers(record, absent, isReplacementFutile ? 'majority' : quorumLoss),
  ]
}

/**
 * Whether a node with the name of a member that is down has joined its rack from another IP address, as
 * a pod does that lost its volume. Agents on one host do not count: they share a default name.
 */
function isRedeployed(
  record: RingRecord,
  members: readonly MemberView[],
  former: RecordMember,
): boolean {
  const isInMovement = record.moves.some(({ nodes }) => nodes.includes(former.hostId))
  if (former.state !== 'normal' || isInMovement) return false
  const old = members.find(({ hostId }) => hostId === former.hostId) ?? former
  const oldHost = splitAddress(getLastKnownAddress(former, lookUpInView(members)))?.host
  return members.some((each) => {
    if (each.name !== old.name || !isLiveMember(each)) return false
    const member = findRingMember(record, each.hostId)
    const isInSameRack = member?.dc === former.dc && member.rack === former.rack
    return isInSameRack && splitAddress(each.address)?.host !== oldHost
  })
}

/** The name alone does not prove that the disk is lost, so the removal is conditional. */
function adviseOnRedeployedMember({ hostId }: RecordMember): AdvisedStep[] {
  return [
    { do: 'run', argv: ['murmur', 'remove', hostId], when: 'disk gone' },
    { do: 'start', nodes: [hostId], why: 'otherwise' },
  ]
}

function adviseOnSucceededMember(
  record: RingRecord,
  ring: RingView,
  former: RecordMember,
  successor: MemberView,
  quorumLoss: QuorumLoss,
): readonly AdvisedStep[] {
  if (isBeingDecommissioned(record, former))
    return adviseOnLostDisk(record, former, successor, quorumLoss)
  const outside = decodeMemberFindings(successor).find(({ code }) => code === 'node.outside')
  // The replacement needs the operator's confirmation, and the node's own finding has the command.
  if (outside?.steps.some((step) => isReplaceStep(step, former)) === true) return outside.steps
  const isRequested = ring.pendingRequests.some(
    ({ change }) =>
      change.kind === 'replace' &&
      change.hostId === former.hostId &&
      change.by.hostId === successor.hostId,
  )
  if (!isRequested && outside === undefined)
    return adviseOnLostDisk(record, former, successor, quorumLoss)
  const successorName = formatSuccessorName(successor, former)
  return [{ do: 'wait', for: `${successorName} replaces ${former.name} as soon as it can join` }]
}

/**
 * Finds the live agent whose request to replace a member only waits for its turn. A request that
 * needs members that are down does not count, because starting this member may be the way out.
 */
export function findQueuedReplacement(
  members: readonly MemberView[],
  ring: RingView,
  former: RecordMember,
  quorumLoss: QuorumLoss,
): MemberView | undefined {
  if (quorumLoss === 'majority' || quorumLoss === 'voters') return undefined
  const queued = ring.pendingRequests.flatMap(({ id, change }) =>
    change.kind === 'replace' && change.hostId === former.hostId && !waitsForDownNodes(ring, id)
      ? change.by.hostId
      : [],
  )
  return members.find((each) => queued.includes(each.hostId) && isLiveMember(each))
}

/** Whether a requested replacement cannot start without members that are down. */
function hasBlockedReplacement(ring: RingView): boolean {
  return ring.pendingRequests.some(
    ({ id, change }) => change.kind === 'replace' && waitsForDownNodes(ring, id),
  )
}

function waitsForDownNodes({ blockedChanges }: RingView, requestId: string): boolean {
  return blockedChanges.some(
    ({ id, reason }) => id === requestId && reason?.code === 'wait.nodes-down',
  )
}

/** Advises on whole datacenters if the members make up just those, and otherwise on each member. */
function adviseOnAbsentMembers(
  record: RingRecord,
  absent: readonly HostId[],
  quorumLoss: QuorumLoss,
): AdvisedStep[] {
  const datacenters = findDownDatacenters(record, new Set(absent), quorumLoss)
  const covered = datacenters.flatMap(({ members }) => members).length
  return covered > 0 && covered === absent.length
    ? adviseOnDownDatacenters(record, datacenters, quorumLoss)
    : listRecoverySteps(record, absent, quorumLoss)
}

/** Names the successor by address if it has the same name as the member, as after a lost disk. */
function formatSuccessorName({ name, address }: MemberView, former: RecordMember): string {
  return name === former.name ? `the agent at ${address}` : name
}

const READ_QUORUM_LOSS_RUNBOOK: AdvisedStep = {
  do: 'read',
  section: 'ring.frozen',
  when: 'disk gone',
}

/**
 * Finds a live agent that succeeds a member that is down: one at its address, a joining node with
 * its name, or one that requests its place. These do not count: a member with another name
 * (addresses are reused), a member at another address (agents on one host share a default name),
 * and a non-member at another address that reports that it is not joining.
 */
function findSuccessor(
  record: RingRecord,
  members: readonly MemberView[],
  former: RecordMember,
): MemberView | undefined {
  const old = members.find(({ hostId }) => hostId === former.hostId)
  if (old === undefined) return undefined
  return members.find((each) => {
    const { hostId, liveness, gone, address, name } = each
    if (!isLiveMember({ liveness, gone })) return false
    const isOutside = findRingMember(record, hostId) === undefined
    const isSameAddress = address === old.address
    const reported = decodeMemberFindings(each)
    const isJoining = isOutside && reported.every(({ code }) => code !== 'node.outside')
    return (
      (name === old.name ? isSameAddress || isJoining : isSameAddress && isOutside) ||
      reported.some(({ steps }) => steps.some((step) => isReplaceStep(step, former)))
    )
  })
}

/** Whether a step replaces the given member with a joining node. */
function isReplaceStep(step: AdvisedStep, { name, hostId }: RecordMember): boolean {
  const [, command = '', node = ''] = step.do === 'run' ? step.argv : []
  return command === 'replace' && [name, hostId].includes(node)
}

/**
 * Advises on a member whose agent now runs as a different node. Simply starting it would only add
 * another node.
 */
function adviseOnLostDisk(
  record: RingRecord,
  old: RecordMember,
  successor: MemberView,
  quorumLoss: QuorumLoss,
): AdvisedStep[] {
  const { name } = old
  const restart: AdvisedStep = { do: 'start', nodes: [name], at: successor.address }
  if (quorumLoss === 'voters') return [restart]
  // Only a full member can be replaced. An unfinished join is cancelled instead.
  if (old.state === 'joining') return [restart, ...listStepsToAbandonJoin(record, old, 'disk gone')]
  if (isBeingDecommissioned(record, old))
    return [
      restart,
      { ...createFinishDecommissionStep(record, old, quorumLoss), when: 'disk gone' },
    ]
  if (findRingMember(record, successor.hostId) === undefined) {
    const dataLossFlag = quorumLoss === 'nothing' ? [] : ['--accept-data-loss']
    const argv = [
      'murmur',
      'replace',
      getCommandLineName(record, old),
      '--by',
      successor.hostId,
      ...dataLossFlag,
    ]
    const loses = dataLossFlag.length > 0 && { loses: [name] }
    return [restart, { do: 'run', argv, when: 'disk gone', ...loses }]
  }
  const remove: AdvisedStep = { do: 'run', argv: buildRemoveCommand(record, [old], quorumLoss) }
  return quorumLoss === 'nothing'
    ? [
        {
          ...remove,
          why: `since ${name} has rejoined as a new node with an empty disk`,
        },
      ]
    : [restart, { ...remove, loses: [name] }]
}
