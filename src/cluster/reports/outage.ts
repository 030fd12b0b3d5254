/**
 * Determines which ring members are down, which quorums are lost without them, and what the
 * operator should do.
 *
 * An advice step's `do` is its action ('mend' is a manual fix), and `when` is the condition under
 * which it applies. See `AdvisedStep`.
 */
import { isLiveMember } from '../../gossip/member-status.js'
import { manualStep, type AdvisedStep } from '../../base/advice.js'
import { formatList } from '../../base/format-list.js'
import { command, msg } from '../../base/message.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import {
  majority,
  findRingMember,
  getRingVoters,
  type RecordMember,
  type RingRecord,
} from '../record/record.js'
import {
  getCommandLineName,
  findReplacementName,
  buildRemoveCommand,
  createFinishDecommissionStep,
  isBeingDecommissioned,
  listRecoverySteps,
  listStepsToAbandonJoin,
  type QuorumLoss,
} from '../recovery-advice.js'
import { areKeyringsIncompatible, findEncryptionState } from './encryption-metadata.js'
import {
  hasReported,
  decodeMemberFindings,
  getMismatchedAddresses,
  findWriteRejectingNodes,
} from './findings-metadata.js'
import {
  countAvailableVoters,
  computeQuorumLoss,
  findNonVotingMembers,
  adviseReplacement,
  type ImpairedMembers,
} from './quorum-loss.js'
import { adviseOnDownDatacenters, findDownDatacenters } from './lost-datacenters.js'
import { findHostsInOtherRings } from './no-ring.js'
import type { RingView } from './ring-view.js'
import { addClusterFlags } from './start-flags.js'

export interface Outage extends ImpairedMembers {
  /** Members that are down, including those that this agent has not seen since it started. */
  readonly down: ReadonlySet<HostId>
  /** Members that have stopped voting because their disk is stale, not because it is failing. */
  readonly staleDisks: ReadonlySet<HostId>
  /** Number of ring voters that are able to vote. */
  readonly availableVoters: number
  /** Which quorum is lost without the members that are down. */
  readonly quorumLoss: QuorumLoss
  /** Steps to recover the members that are down. Empty if none has to come back. */
  readonly steps: readonly AdvisedStep[]
}

/**
 * Returns the recovery steps for members that are down. Empty if none is down or there is no ring.
 */
export function adviseOnDownMembers(view: GossipView, ring: RingView): readonly AdvisedStep[] {
  const record = ring.current?.record
  return record === undefined ? [] : addClusterFlags(assessOutage(record, view, ring).steps, view)
}

export function assessOutage(record: RingRecord, view: GossipView, ring: RingView): Outage {
  const livenessByHost = new Map(view.members.map(({ hostId, liveness }) => [hostId, liveness]))
  const ids = record.members.map(({ hostId }) => hostId)
  const down = new Set(ids.filter((hostId) => (livenessByHost.get(hostId) ?? 'down') === 'down'))
  const nonVoting = findNonVotingMembers(ring)
  const impaired = {
    nonVoting,
    rejectingWrites: new Set([...findWriteRejectingNodes(view), ...nonVoting]),
  }
  const failing = view.members.filter((each) => hasReported(each, 'disk.failing'))
  const staleDisks = new Set(nonVoting)
  for (const { hostId } of [...failing, ...record.members.filter((each) => down.has(each.hostId))])
    staleDisks.delete(hostId)
  const quorumLoss = computeQuorumLoss(record, down, impaired)
  const availableVoters = countAvailableVoters(record, down, impaired)
  const steps =
    down.size === 0
      ? []
      : (adviseOnKeyMismatch(record, view.members, down, availableVoters) ??
        adviseOnOtherRing(record, view.members, ring, down) ??
        adviseFullRecovery(record, view, ring, { ...impaired, down, quorumLoss }))
  // Fix disks first: a quorum that is lost only to a full disk returns without loss of the ring or
  // of rows.
  const failingHosts = [...impaired.rejectingWrites].filter(
    (each) => !down.has(each) && !staleDisks.has(each),
  )
  const diskSteps =
    quorumLoss === 'nothing' || steps.length === 0 ? [] : adviseDiskRepair(record, failingHosts)
  return {
    ...impaired,
    down,
    staleDisks,
    availableVoters,
    quorumLoss,
    steps: [...diskSteps, ...steps],
  }
}

/** Returns the step for running members that report that they cannot write. */
export function adviseDiskRepair(record: RingRecord, hostIds: readonly HostId[]): AdvisedStep[] {
  const names = hostIds.flatMap((hostId) => findRingMember(record, hostId)?.name ?? [])
  const fix = msg`First fix the disk or the store of ${formatList(names)}. ${command('doctor')} shows the error`
  return names.length === 0 ? [] : [manualStep(fix)]
}

/**
 * Returns the steps that bring back all members that are down. A member that last reported a stale
 * disk is replaced, because a restart would not help. One that could not write has its disk fixed
 * first.
 */
function adviseFullRecovery(
  record: RingRecord,
  { members }: GossipView,
  ring: RingView,
  outage: ImpairedMembers & Pick<Outage, 'down' | 'quorumLoss'>,
): readonly AdvisedStep[] {
  const lost = record.members.filter(({ hostId }) => outage.down.has(hostId))
  const findReporters = (...codes: string[]) =>
    new Set(members.filter((each) => hasReported(each, ...codes)).map(({ hostId }) => hostId))
  const failingIds = findReporters('disk.failing')
  const staleIds = findReporters('rows.old-disk')
  const failing = lost.filter(({ hostId }) => failingIds.has(hostId))
  const withStaleDisk = lost.filter(
    (each) =>
      !failing.includes(each) &&
      findReplacementName(record, each) === undefined &&
      (outage.nonVoting.has(each.hostId) || staleIds.has(each.hostId)),
  )
  const others = new Set(
    lost.filter((each) => !withStaleDisk.includes(each)).map(({ hostId }) => hostId),
  )
  const restartSteps = [
    ...adviseOnOutdatedKeyrings(members, record, others),
    ...failing.map(({ name }) => manualStep(`First fix the disk of ${name}: writes to it failed`)),
    ...adviseRestartOrReplace(record, members, ring, others, outage.quorumLoss),
  ]
  const replacementSteps = withStaleDisk.flatMap((each) => {
    const why = `since the disk of ${each.name} is stale`
    const [first, ...more] = adviseReplacement(record, outage, each) ?? []
    return first === undefined ? [] : [{ ...first, why }, ...more]
  })
  const steps = [...replacementSteps, ...restartSteps]
  return steps.length > 0 || withStaleDisk.length === 0
    ? steps
    : [{ do: 'read', section: 'voter.mute' }]
}

/**
 * Returns the advice for a blocked ring change. The planner does not know liveness, so its `steps`
 * assume that the ring can still replace or remove the members that are down.
 */
export function adviseOnBlockedChange(
  steps: readonly AdvisedStep[],
  view: GossipView,
  ring: RingView,
): readonly AdvisedStep[] {
  const record = ring.current?.record
  if (steps.length === 0 || record === undefined) return steps
  const outage = assessOutage(record, view, ring)
  const isGenericRecovery =
    JSON.stringify(steps) === JSON.stringify(listRecoverySteps(record, [...outage.down]))
  const prefersOutageSteps =
    (outage.quorumLoss === 'voters' || isGenericRecovery) && outage.steps.length > 0
  return addClusterFlags(prefersOutageSteps ? outage.steps : steps, view)
}

/**
 * Advises on members that seem down but use another encryption key. They are running, so they must
 * not be started or removed. If a majority of the voters is reachable from here, their keyring is
 * the right one.
 *
 * @returns undefined if there are no such members
 */
function adviseOnKeyMismatch(
  record: RingRecord,
  members: readonly MemberView[],
  down: ReadonlySet<HostId>,
  availableVoters: number,
): AdvisedStep[] | undefined {
  const reported = members
    .filter(isLiveMember)
    .flatMap((member) => decodeMemberFindings(member).filter(({ code }) => code === 'key.unknown'))
    .flatMap(getMismatchedAddresses)
  const mismatched = record.members.filter((each) => {
    if (!down.has(each.hostId)) return false
    const address = members.find(({ hostId }) => hostId === each.hostId)?.address ?? each.address
    return reported.includes(address)
  })
  const live = record.members.filter(({ hostId }) => !down.has(hostId))
  const theirs = mismatched[0]
  const ours = live[0]
  if (theirs === undefined || ours === undefined) return undefined
  const hasMajorityHere = availableVoters >= majority(getRingVoters(record).length)
  const [from, to] = hasMajorityHere ? [ours, mismatched] : [theirs, live]
  const isFirst = to.every(({ hostId }) => {
    const known = members.find((each) => each.hostId === hostId)
    return known !== undefined && findEncryptionState(known.facts).keys.length === 0
  })
  const names = to.map(({ name }) => name)
  // A member that lost its data directory may have bootstrapped a ring with its own key.
  const why = `unless the doctor on the host of ${theirs.name} reports that it bootstrapped a ring alone`
  return [
    {
      ...{ do: 'copy keyring', from: from.name, to: names },
      ...(hasMajorityHere ? { why } : isFirst && { isFirst }),
    },
  ]
}

/**
 * Advises on members that run in another ring of the same name, which may have superseded this one
 * after a recovery. Only one address per ring is known, so all members that are down may be there.
 *
 * @returns undefined if there are no such members
 */
function adviseOnOtherRing(
  record: RingRecord,
  members: readonly MemberView[],
  ring: RingView,
  down: ReadonlySet<HostId>,
): AdvisedStep[] | undefined {
  const addresses = ring.foreignRings.map(({ from }) => from)
  const elsewhere = findHostsInOtherRings(ring)
  const found = record.members.find(({ hostId, address, state }) => {
    if (!down.has(hostId) || state === 'lost') return false
    const currentAddress = members.find((each) => each.hostId === hostId)?.address ?? address
    return elsewhere.has(hostId) || addresses.includes(currentAddress)
  })
  return found && adviseRemoteDoctor(found.name)
}

/**
 * Advises on members that would restart with a keyring, or lack of one, that cuts them off from all
 * live members.
 */
function adviseOnOutdatedKeyrings(
  members: readonly MemberView[],
  record: RingRecord,
  down: ReadonlySet<HostId>,
): AdvisedStep[] {
  const known = members.filter(({ hostId }) => findRingMember(record, hostId) !== undefined)
  const live = known.filter(isLiveMember)
  const [from] = live
  if (from === undefined) return []
  const mismatched = known.filter(({ hostId, facts }) => {
    const own = findEncryptionState(facts)
    // No metadata is known of a member that went down before this agent started, which does not
    // mean that it has no keys.
    const isKnown = down.has(hostId) && facts.length > 0
    return (
      isKnown && live.every((each) => areKeyringsIncompatible(own, findEncryptionState(each.facts)))
    )
  })
  return [true, false].flatMap((isFirst) => {
    const group = mismatched.filter(
      ({ facts }) => (findEncryptionState(facts).keys.length === 0) === isFirst,
    )
    const to = group.map(({ name }) => name)
    if (to.length === 0) return []
    return [{ do: 'copy keyring', from: from.name, to, ...(isFirst && { isFirst }) }]
  })
}

/**
 * Refers the operator to a node of the other ring, which knows which members were removed. No disk
 * should be discarded based on this side's view.
 */
export function adviseRemoteDoctor(node: string): AdvisedStep[] {
  return [
    { do: 'run', argv: ['murmur', 'doctor'], on: node },
    { do: 'mend', how: 'Follow the steps shown there before you change anything here' },
  ]
}

function adviseRestartOrReplace(
  record: RingRecord,
  members: readonly MemberView[],
  ring: RingView,
  down: ReadonlySet<HostId>,
  quorumLoss: QuorumLoss,
): AdvisedStep[] {
  const lost = record.members.filter(({ hostId }) => down.has(hostId))
  const successors = new Map<HostId, MemberView>()
  for (const each of lost) {
    const other = findReplacementName(record, each) ?? findSuccessor(record, members, each)
    if (typeof other === 'object') successors.set(each.hostId, other)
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
  // A further new agent would only wait too.
  const isReplacementFutile = quorumLoss === 'last copies' && hasBlockedReplacement(ring)
  return [
    ...lost.flatMap((each) => {
      const other = successors.get(each.hostId)
      if (other === undefined) return []
      const isRequested = ring.pendingRequests.some(({ change }) => {
        return (
          change.kind === 'replace' &&
          change.hostId === each.hostId &&
          change.by.hostId === other.hostId
        )
      })
      const outside = decodeMemberFindings(other).find(({ code }) => code === 'node.outside')
      if (isBeingDecommissioned(record, each))
        return adviseOnLostDisk(record, each, other, quorumLoss)
      // The replacement needs the operator's confirmation, and the node's own finding has the
      // command.
      if (outside?.steps.some((step) => isReplaceStep(step, each)) === true) return outside.steps
      if (isRequested || outside !== undefined) {
        const what = `${formatSuccessorName(other, each)} replaces ${each.name} as soon as it can join`
        return [{ do: 'wait' as const, for: what }]
      }
      return adviseOnLostDisk(record, each, other, quorumLoss)
    }),
    ...(quorumLoss === 'voters' && successors.size > 0 ? [READ_QUORUM_LOSS_RUNBOOK] : []),
    ...adviseOnAbsentMembers(record, others, isReplacementFutile ? 'majority' : quorumLoss),
  ]
}

/** Whether a requested replacement cannot start without members that are down. */
function hasBlockedReplacement({ pendingRequests, blockedChanges }: RingView): boolean {
  return blockedChanges.some(
    ({ id, reason }) =>
      reason?.code === 'wait.nodes-down' &&
      pendingRequests.some((request) => request.id === id && request.change.kind === 'replace'),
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
