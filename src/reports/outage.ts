/**
 * Determines which ring members are down, which quorums are lost without them, and what the
 * operator should do.
 *
 * An advice step's `do` is its action ('mend' is a manual fix), and `when` is the condition under
 * which it applies. See `AdvisedStep`.
 */
import { isLiveMember } from '../gossip/member-status.ts'
import { manualStep, type AdvisedStep } from '../base/text/advice.ts'
import { formatList } from '../base/text/format-list.ts'
import { command, msg } from '../base/text/message.ts'
import type { HostId } from '../gossip/identity.ts'
import type { GossipView, MemberView } from '../gossip/view.ts'
import { getLastKnownAddress, lookUpInView } from '../cluster/record/member-address.ts'
import {
  majority,
  findRingMember,
  getRingVoters,
  type Move,
  type RecordMember,
  type RingRecord,
} from '../cluster/record/record.ts'
import {
  findReplacementName,
  listRecoverySteps,
  type QuorumLoss,
} from '../cluster/recovery-advice.ts'
import { adviseOnBlockedRemoval, findBlockedRemovals } from './blocked-removals.ts'
import { findAbsentMembers } from './cluster-description.ts'
import {
  areKeyringsIncompatible,
  findEncryptionState,
  hasLoopbackKey,
} from './metadata/encryption-metadata.ts'
import {
  hasReported,
  decodeMemberFindings,
  getMismatchedAddresses,
} from './metadata/findings-metadata.ts'
import {
  countAvailableVoters,
  computeQuorumLoss,
  adviseReplacement,
  type ImpairedMembers,
} from './quorum-loss.ts'
import { findHostsInOtherRings } from './no-ring.ts'
import { REPLICA_RULES, type ReplicaState } from './replica-state.ts'
import type { RingView } from './ring-view.ts'
import { addStandbySteps } from './standby-advice.ts'
import { addClusterFlags } from './start-flags.ts'
import { adviseRestartOrReplace, findQueuedReplacement } from './restart-advice.ts'
import { findUnknownMembers } from './unknown-members.ts'

export interface Outage extends ImpairedMembers {
  /** Members that are down, including those that this agent has not seen since it started. */
  readonly down: ReadonlySet<HostId>
  /** Members that have stopped voting because their disk is stale, not because it is failing. */
  readonly staleDisks: ReadonlySet<HostId>
  /** The running replicas that count in no quorum, each with its state. */
  readonly impairedReplicas: ReadonlyMap<HostId, ReplicaState>
  /** The members that are down or do not count as replicas. */
  readonly absentReplicas: ReadonlySet<HostId>
  /** The removals and replacements that wait for members that are down, because of lost rows. */
  readonly blockedRemovals: readonly Move[]
  /** Number of ring voters that are able to vote. */
  readonly availableVoters: number
  /** Which quorum is lost without the members that are down. */
  readonly quorumLoss: QuorumLoss
  /** The step for members that only seem down because their keys differ, if there are any. */
  readonly keyMismatchStep: AdvisedStep | undefined
  /** Steps to recover the members that are down. Empty if none has to come back. */
  readonly steps: readonly AdvisedStep[]
}

/**
 * Returns the recovery steps for members that are down. Empty if none is down, there is no ring,
 * or a member is unknown.
 */
export function adviseOnDownMembers(view: GossipView, ring: RingView): readonly AdvisedStep[] {
  const record = ring.current?.record
  if (record === undefined || findUnknownMembers(record, view).size > 0) return []
  return addClusterFlags(assessOutage(record, view, ring).steps, view)
}

export function assessOutage(record: RingRecord, view: GossipView, ring: RingView): Outage {
  const { down, impairedReplicas, ...impaired } = findAbsentMembers(record, view, ring)
  const { nonVoting } = impaired
  const failing = view.members.filter((each) => hasReported(each, 'disk.failing'))
  const staleDisks = new Set(nonVoting)
  for (const { hostId } of [...failing, ...record.members.filter((each) => down.has(each.hostId))])
    staleDisks.delete(hostId)
  // While the voters have a quorum, a restarted replica is confirmed within moments. It is then no
  // reason to advise accepting data loss.
  const lasting = [...impaired.rejectingWrites].filter(
    (hostId) => impairedReplicas.get(hostId) !== 'unconfirmed',
  )
  const quorumLoss = computeQuorumLoss(record, down, {
    nonVoting,
    rejectingWrites: new Set(lasting),
  })
  // Without a quorum of the voters, a movement waits for that first, and cannot be cancelled.
  const blockedRemovals =
    quorumLoss === 'voters' ? [] : findBlockedRemovals(record, down, impairedReplicas)
  const availableVoters = countAvailableVoters(record, down, impaired)
  const keyMismatchStep =
    down.size === 0 ? undefined : adviseOnKeyMismatch(record, view.members, down, availableVoters)
  const steps =
    down.size === 0
      ? []
      : ((keyMismatchStep && [keyMismatchStep]) ??
        adviseOnOtherRing(record, view.members, ring, down) ??
        adviseFullRecovery(record, view, ring, { ...impaired, down, quorumLoss, blockedRemovals }))
  // Fix disks first: a quorum that is lost only to a full disk returns without loss of the ring or
  // of rows.
  const failingHosts = listBrokenMembers({ ...impaired, impairedReplicas }).filter(
    (each) => !down.has(each) && !staleDisks.has(each),
  )
  const diskSteps =
    quorumLoss === 'nothing' || steps.length === 0 ? [] : adviseDiskRepair(record, failingHosts)
  return {
    ...impaired,
    down,
    impairedReplicas,
    staleDisks,
    blockedRemovals,
    availableVoters,
    quorumLoss,
    keyMismatchStep,
    steps: [...diskSteps, ...steps],
  }
}

/** Returns the members that count in no quorum until an operator fixes their disk or store. */
export function listBrokenMembers({
  rejectingWrites,
  impairedReplicas,
}: Pick<Outage, 'rejectingWrites' | 'impairedReplicas'>): HostId[] {
  return [...rejectingWrites].filter(
    (hostId) => !REPLICA_RULES[impairedReplicas.get(hostId) ?? 'non-voting'].endsByItself,
  )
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
  view: GossipView,
  ring: RingView,
  outage: ImpairedMembers & Pick<Outage, 'down' | 'quorumLoss' | 'blockedRemovals'>,
): readonly AdvisedStep[] {
  const { members } = view
  const { down, blockedRemovals: blocked, quorumLoss } = outage
  const lost = record.members.filter(
    ({ hostId }) => down.has(hostId) && !blocked.some(({ nodes }) => nodes.includes(hostId)),
  )
  const findReporters = (...codes: string[]) =>
    new Set(members.filter((each) => hasReported(each, ...codes)).map(({ hostId }) => hostId))
  const failingIds = findReporters('disk.failing')
  const staleIds = findReporters('rows.old-disk')
  const failing = lost.filter(({ hostId }) => failingIds.has(hostId))
  const withStaleDisk = lost.filter(
    (each) =>
      !failing.includes(each) &&
      findReplacementName(record, each) === undefined &&
      findQueuedReplacement(members, ring, each, quorumLoss) === undefined &&
      (outage.nonVoting.has(each.hostId) || staleIds.has(each.hostId)),
  )
  const others = new Set(
    lost.filter((each) => !withStaleDisk.includes(each)).map(({ hostId }) => hostId),
  )
  const restartSteps = [
    ...adviseOnOutdatedKeyrings(members, record, others),
    ...failing.map(({ name }) => manualStep(`First fix the disk of ${name}: writes to it failed`)),
    ...addStandbySteps(
      adviseRestartOrReplace(record, members, ring, others, quorumLoss),
      record,
      view,
      ring,
    ),
  ]
  const replacementSteps = withStaleDisk.flatMap((each) => {
    const why = `since the disk of ${each.name} is stale`
    const [first, ...more] = adviseReplacement(record, outage, each) ?? []
    return first === undefined ? [] : [{ ...first, why }, ...more]
  })
  const blockedSteps = blocked.flatMap((move) => adviseOnBlockedRemoval(record, down, move))
  const steps = [...replacementSteps, ...restartSteps, ...blockedSteps]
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
 * not be started or removed. If a majority of the voters is reachable from here, their keyring, or
 * their lack of one, is right.
 *
 * @returns undefined if there are no such members
 */
function adviseOnKeyMismatch(
  record: RingRecord,
  members: readonly MemberView[],
  down: ReadonlySet<HostId>,
  availableVoters: number,
): AdvisedStep | undefined {
  const reported = members
    .filter(isLiveMember)
    .flatMap((member) => decodeMemberFindings(member).filter(({ code }) => code === 'key.unknown'))
    .flatMap(getMismatchedAddresses)
  const mismatched = record.members.filter(
    (each) =>
      down.has(each.hostId) && reported.includes(getLastKnownAddress(each, lookUpInView(members))),
  )
  const live = record.members.filter(({ hostId }) => !down.has(hostId))
  const theirs = mismatched[0]
  if (theirs === undefined || live.length === 0) return undefined
  if (members.some((each) => isLiveMember(each) && hasLoopbackKey(findEncryptionState(each.facts))))
    return manualStep(
      msg`Restart all agents under one user and home directory, so that they share a loopback key. Or
        give all of them one keyring, as docs/security.md describes`,
    )
  const hasMajorityHere = availableVoters >= majority(getRingVoters(record).length)
  const lacksKeyring = ({ hostId }: RecordMember): boolean => {
    const known = members.find((each) => each.hostId === hostId)
    return known !== undefined && !hasKeyring(known)
  }
  // A member that lost its data directory may have bootstrapped a ring with its own key.
  const why = `unless the doctor on the host of ${theirs.name} reports that it bootstrapped a ring alone`
  if (!hasMajorityHere) {
    const isFirst = live.every(lacksKeyring)
    const to = live.map(({ name }) => name)
    return { do: 'copy keyring', from: theirs.name, to, why, ...(isFirst && { isFirst }) }
  }
  const from = live.find((each) => !lacksKeyring(each))
  const to = mismatched.map(({ name }) => name)
  return from === undefined
    ? { ...adviseAcceptMode(to), why }
    : { do: 'copy keyring', from: from.name, to, why }
}

function hasKeyring({ facts }: MemberView): boolean {
  return findEncryptionState(facts).keys.length > 0
}

/** Returns the step for members that encrypt, although the live members have no keyring to copy. */
function adviseAcceptMode(names: readonly string[]): AdvisedStep {
  return manualStep(
    msg`add the line \`encryption accept\` to the keyring file of ${formatList(names)}, because the
      other members have no keyring. Then turn on encryption as docs/security.md describes`,
  )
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
  const found = record.members.find((member) => {
    if (!down.has(member.hostId) || member.state === 'lost') return false
    const address = getLastKnownAddress(member, lookUpInView(members))
    return elsewhere.has(member.hostId) || addresses.includes(address)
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
  if (live.length === 0) return []
  const from = live.find(hasKeyring)
  const mismatched = known.filter(({ hostId, facts }) => {
    const own = findEncryptionState(facts)
    // No metadata is known of a member that went down before this agent started, which does not
    // mean that it has no keys.
    const isKnown = down.has(hostId) && facts.length > 0
    return (
      isKnown && live.every((each) => areKeyringsIncompatible(own, findEncryptionState(each.facts)))
    )
  })
  return [true, false].flatMap((isFirst): AdvisedStep[] => {
    const group = mismatched.filter((each) => hasKeyring(each) !== isFirst)
    const to = group.map(({ name }) => name)
    if (to.length === 0) return []
    if (from === undefined) return [{ ...adviseAcceptMode(to), why: 'before the restart' }]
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
