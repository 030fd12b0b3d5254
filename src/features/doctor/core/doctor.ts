/** Finds everything that blocks or endangers the ring. The text of findings is in `findings/`. */
import { isLiveMember } from '../../../gossip/member-status.js'
import { createAdvice, manualStep, type Advice, type AdvisedStep } from '../../../base/advice.js'
import { findCaseVariants } from '../../../base/datacenter-names.js'
import { formatList } from '../../../base/format-list.js'
import { groupBy } from '../../../base/group-by.js'
import { compareNatural } from '../../../base/natural-order.js'
import { withoutGossipOnly } from '../../../gossip/gossip-only.js'
import { findInternalAddressUsedBy } from '../../../gossip/internal-address.js'
import type { GossipView, MemberView } from '../../../gossip/view.js'
import { previewChange } from '../../../cluster/changes/preview.js'
import { formatChangeLabel } from '../../../cluster/change-request.js'
import { listStreamProgress, getStoreKinds } from '../../../cluster/changes/streaming-metadata.js'
import { findLostLockQuorum } from '../../../cluster/plan/lock-voters.js'
import { listReplicaCounts } from '../../../cluster/plan/layout.js'
import { findRequiredAbsentNodes, formatMoveLabel } from '../../../cluster/plan/stages.js'
import { selectPartsOf, toMoveId } from '../../../cluster/record/batch.js'
import type { EncodedRecord } from '../../../cluster/record/record-codec.js'
import {
  majority,
  findRingMember,
  getNodeName,
  type RingRecord,
  matchesTokenSetting,
  weightToTokenCount,
  getRingVoters,
} from '../../../cluster/record/record.js'
import { type Outage, assessOutage } from '../../../cluster/reports/outage.js'
import { checkDataRisks } from './data-risks.js'
import { checkEncryptionRollout } from './encryption-findings.js'
import { createFinding, type Finding, type HostFinding } from '../../../cluster/reports/finding.js'
import type { SettingMismatch } from '../../../cluster/reports/findings/node-findings.js'
import { getSelfReportedFindings } from '../../../cluster/reports/findings-metadata.js'
import { checkMissingRing, checkForeignSeeds } from '../../../cluster/reports/no-ring.js'
import {
  adviseOnDownDatacenters,
  findDownDatacenters,
} from '../../../cluster/reports/lost-datacenters.js'
import { checkBrokenLinks } from '../../../cluster/reports/partial-partition.js'
import { getCommandLineName, getDisplayName } from '../../../cluster/recovery-advice.js'
import {
  adviseQuorumRecovery,
  adviseDiskReplacement,
  adviseRestart,
} from '../../common/core/diagnosis/member-advice.js'
import { addClusterFlags, FLAG_BY_STORE_KIND } from '../../../cluster/reports/start-flags.js'
import type { HostId } from '../../../gossip/identity.js'
import { NO_ABANDONED_NODES } from '../../../cluster/plan/step.js'
import type { BlockedChange } from '../../../cluster/plan/plan.js'
import { adviseOnBlockedLink } from '../../../cluster/reports/blocked-links.js'
import { createRepairStatus } from '../../../cluster/reports/repair-status.js'
import type { RingView } from '../../../cluster/reports/ring-view.js'
import { refineKeyMismatchFinding, checkNonMembers, checkForeignRings } from './non-members.js'
import { checkExternalStores } from './external-stores.js'
import { UNKNOWN_PROGRESS, type RingProgress } from './progress-tracker.js'
import {
  listBlockedChanges,
  type ExplainedChange,
} from '../../../cluster/reports/blocked-changes.js'
import { adviseStoreStart } from '../../../cluster/reports/findings/store-findings.js'
import { checkUpgradePath } from '../../../cluster/reports/upgrade-path.js'

const DAY_MS = 86_400_000
const HOUR_MS = 3_600_000

/**
 * Returns all findings: those derived from this node's view of the cluster, and those that each
 * node reports about itself.
 *
 * @param now epoch milliseconds
 * @param progress tells the waits of a healthy change from those that last
 */
export function diagnose(
  gossipView: GossipView,
  ring: RingView,
  now: number,
  progress = UNKNOWN_PROGRESS,
): Finding<string>[] {
  const view = withoutGossipOnly(gossipView)
  const record = ring.current?.record
  const outage = record && assessOutage(record, view, ring)
  const selfReported = view.members.flatMap((member) =>
    getSelfReportedFindings(member).map((finding): HostFinding<string> => {
      const each = { ...finding, hostId: member.hostId }
      if (record === undefined || outage === undefined) return each
      // Only the other nodes know when a stale disk can be discarded.
      if (each.code === 'rows.old-disk')
        return { ...each, ...createAdvice(...adviseDiskReplacement(record, outage, member.hostId)) }
      // A node that receives an unknown key cannot tell which keyring is right, so use the
      // cluster-wide advice.
      const copyKeyringStep = outage.steps.find((step) => step.do === 'copy keyring')
      const hasClusterAdvice = each.code === 'key.unknown' && copyKeyringStep !== undefined
      return hasClusterAdvice
        ? { ...each, ...createAdvice(copyKeyringStep) }
        : refineKeyMismatchFinding(record, each)
    }),
  )
  const findings = keepRootCauses([
    ...(record && outage
      ? checkRing({ view, ring, record, outage, now, progress })
      : checkWithoutRing(view, ring)),
    ...checkBrokenLinks(view),
    // Clocks and keys also concern gossip-only members.
    ...checkClocks(gossipView),
    ...(view.fullTable ? [createFinding('members.full', view.fullTable)] : []),
    ...checkEncryption(gossipView, record, outage),
    ...selfReported.filter(({ code }) => code !== 'locks.resting'),
    // All lock voters report the same grace period.
    ...selfReported.filter(({ code }) => code === 'locks.resting').slice(0, 1),
  ])
  return findings.map(({ hostId: _, ...each }) => ({ ...each, ...localizeAdvice(each, view) }))
}

/** Adapts the commands of a finding to this agent. The original text is kept if no step changes. */
function localizeAdvice({ next, steps }: Finding<string>, view: GossipView): Advice {
  const localized = addClusterFlags(steps, view)
  return localized === steps ? { next, steps } : createAdvice(...localized)
}

function checkWithoutRing(view: GossipView, ring: RingView): Finding[] {
  const missing =
    ring.unsupportedRecord === null ? checkMissingRing(view, ring) : checkVersionTooOld(ring)
  return [...checkForeignSeeds(view, ring), ...missing]
}

/** What the checks of a ring look at. */
interface RingAssessment {
  readonly view: GossipView
  readonly ring: RingView
  /** The current record of `ring`. */
  readonly record: RingRecord
  readonly outage: Outage
  /** Epoch milliseconds. */
  readonly now: number
  readonly progress: RingProgress
}

function checkEncryption(view: GossipView, record?: RingRecord, outage?: Outage): Finding[] {
  if (record === undefined || outage === undefined) return checkEncryptionRollout(view)
  // Members that a recovery removed do not come back.
  const members = record.members.filter(({ state }) => state !== 'lost')
  return checkEncryptionRollout(view, members, ({ hostId }, flags) =>
    adviseRestart(record, outage, hostId, flags),
  )
}

function checkRing(assessment: RingAssessment): HostFinding[] {
  const { view, ring, record, outage, now, progress } = assessment
  const { current } = ring
  // Every other check would be based on an outdated ring record.
  if (current === null || ring.unsupportedRecord !== null) return checkVersionTooOld(ring)
  // This node has left the old ring for good, so advice on that ring would not help.
  if (ring.recovery !== undefined) {
    const waitingFor = ring.recovery.waitingFor.map((hostId) => getNodeName(record, hostId))
    return [createFinding('ring.recovering', { waitingFor })]
  }
  const stuck = listStuckChanges(assessment)
  return [
    ...checkForeignSeeds(view, ring),
    ...checkUpgradePath(view, record),
    ...checkUnusedFeatures(record),
    ...checkForeignRings(view, ring, record),
    ...checkStaleVoters(assessment),
    ...checkRingQuorum(assessment),
    ...checkLockQuorum(assessment),
    ...checkDataRisks(record, outage, view, now, ring.downSince),
    ...checkOverdueRepairs(view, record, outage, now),
    ...checkDownNodes(assessment),
    ...checkLaggingNodes(current, assessment),
    ...checkExternalStores(record, outage, view, ring),
    ...checkUnconfirmedRecords(assessment),
    ...checkDuplicateNames(assessment),
    ...checkDatacenterNames(record),
    ...checkSettingMismatches(assessment),
    ...checkBlockedChanges(current, stuck, assessment),
    ...checkBlockedStreams(stuck, assessment),
    ...checkMixedStores(assessment),
    ...checkNonMembers(view, record, ring, outage, now, progress),
  ]
}

/**
 * Reports that the ring uses features that this version does not support, and has moved on without
 * this node.
 */
function checkVersionTooOld({ current, unsupportedRecord }: RingView): Finding[] {
  if (unsupportedRecord === null) return []
  const { epoch, features, understood } = unsupportedRecord
  return [
    createFinding('program.too-old', {
      requiredLevel: features,
      supportedLevel: understood,
      ringEpoch: epoch,
      epoch: current?.record.epoch ?? null,
    }),
  ]
}

/** Reports that all members support a higher feature level, so an operator may raise it. */
function checkUnusedFeatures({ features, members }: RingRecord): Finding[] {
  const supportedLevel = Math.min(...members.map((member) => member.features))
  if (supportedLevel <= features) return []
  return [createFinding('features.unused', { level: features, supportedLevel })]
}

/** Reports keyspaces for which no full repair has completed for a day. */
export function checkOverdueRepairs(
  view: GossipView,
  record: RingRecord,
  { steps }: Pick<Outage, 'steps'>,
  now: number,
): Finding[] {
  return createRepairStatus(view, record).keyspaces.flatMap((each) => {
    const { keyspace, provedTo, since, waitsFor } = each
    const age = now - (provedTo ?? since)
    if (age <= DAY_MS) return []
    const repairStep: AdvisedStep = { do: 'run', argv: ['murmur', 'repair', 'now', keyspace] }
    const evidence = { keyspace, hours: Math.floor(age / HOUR_MS), waitingFor: waitsFor }
    return [createFinding('copies.unproved', evidence, steps.length === 0 ? [repairStep] : steps)]
  })
}

function checkDownNodes({ view, record, outage }: RingAssessment): Finding[] {
  const { down, steps, quorumLoss } = outage
  const self = view.members.find((member) => member.self)
  const nodes = record.members
    .filter(({ hostId, state }) => down.has(hostId) && state !== 'lost')
    .map((member) => {
      const { name: node, hostId } = member
      const isNameShared = getCommandLineName(record, member) !== node
      const known = view.members.find((each) => each.hostId === hostId)
      const internalAddress = known && findInternalAddressUsedBy(self, known)
      return { node, hostId, isNameShared, ...(internalAddress && { internalAddress }) }
    })
  const addresses = nodes.flatMap(({ node, internalAddress }) =>
    internalAddress === undefined ? [] : `${internalAddress} for ${node}`,
  )
  // All findings get the same steps, so that they are shown as one problem. The check must come
  // before any step that gives a node up.
  const check = `If a node is running, check its internal address: ${formatList(addresses)}`
  const allSteps =
    addresses.length === 0 ? steps : [...steps.slice(0, 1), manualStep(check), ...steps.slice(1)]
  const datacenters = findDownDatacenters(record, down, quorumLoss)
  // If other members are down too, the common steps do not remove the datacenter.
  const datacenterSteps =
    datacenters.flatMap(({ members }) => members).length === nodes.length
      ? allSteps
      : adviseOnDownDatacenters(record, datacenters, quorumLoss)
  return [
    ...datacenters.map(({ dc, members }) => {
      const names = members.map(({ name }) => name).sort(compareNatural)
      return createFinding('datacenter.down', { dc, nodes: names }, datacenterSteps)
    }),
    // Alerts and scripts look for these, also in a datacenter that is down.
    ...nodes.map((evidence) => createFinding('node.down', evidence, allSteps)),
  ]
}

/** Reports present nodes whose ring record stays older than this node's. */
function checkLaggingNodes(
  { record, digest }: EncodedRecord,
  { ring, progress }: RingAssessment,
): HostFinding[] {
  return ring.peers
    .filter((peer) => peer.present && peer.clusterId === ring.clusterId && peer.digest !== digest)
    .filter(({ hostId, epoch }) => epoch < record.epoch && !progress.isNodeCatchingUp(hostId))
    .map(({ hostId, epoch }) => {
      const evidence = { node: getNodeName(record, hostId), epoch, ringEpoch: record.epoch }
      return { ...createFinding('node.behind', evidence), hostId }
    })
}

/** Reports ring records that a node has sent but that too few of their voters confirm. */
function checkUnconfirmedRecords({ view, ring, record, outage }: RingAssessment): Finding[] {
  const { unconfirmedRecords, peers, current } = ring
  return unconfirmedRecords.map(({ epoch, digest, by, confirmed, needed }) => {
    const name = view.members.find(({ hostId }) => hostId === by)?.name ?? by
    const start = manualStep(
      `Start the other voters of epoch ${epoch}: they decide which record is valid`,
    )
    // Without a majority, this node cannot know whether its own disk is the stale one.
    const hasQuorum = outage.quorumLoss !== 'voters'
    const replacementSteps = hasQuorum ? adviseDiskReplacement(record, outage, by) : []
    // Ignore non-members: the last state of a node that left is remembered for days.
    const others = peers.filter(({ hostId }) => hostId !== by && findRingMember(record, hostId))
    const isAgreed = others.every((each) => each.digest === current?.digest)
    const isRefuted = replacementSteps.length > 0 && outage.down.size === 0 && isAgreed
    // If all voters are running but too few are voting, advising a start would not help.
    const definiteSteps = isRefuted
      ? replacementSteps
      : hasQuorum || outage.down.size > 0
        ? []
        : adviseQuorumRecovery(record, outage)
    const ifRefuted = replacementSteps.map((step, i): AdvisedStep =>
      i === 0 ? { ...step, when: 'refuted' } : step,
    )
    const steps = definiteSteps.length > 0 ? definiteSteps : [start, ...ifRefuted]
    return createFinding('record.doubted', { node: name, epoch, digest, confirmed, needed }, steps)
  })
}

/**
 * Reports members with the same name, which commands must then address by host ID. Gossiped names
 * take precedence, because the ring record has the names from the time of joining.
 */
function checkDuplicateNames({ view, record, outage: { down } }: RingAssessment): Finding[] {
  const names = new Map(view.members.map(({ hostId, name }) => [hostId, name]))
  return [...groupBy(record.members, ({ hostId, name }) => names.get(hostId) ?? name)]
    .filter(([, namesakes]) => namesakes.filter(({ hostId }) => !down.has(hostId)).length > 1)
    .map(([node, namesakes]) =>
      createFinding('name.shared', { node, hostIds: namesakes.map(({ hostId }) => hostId) }),
    )
}

/**
 * Reports datacenters whose names differ only in case. The spelling with the most replicas, and
 * then the most members, counts as the intended one.
 */
function checkDatacenterNames({ members, keyspaces }: RingRecord): Finding[] {
  const replicaCounts = keyspaces.flatMap(({ replication }) => listReplicaCounts(replication))
  const countReplicas = (dc: string): number =>
    replicaCounts.reduce((sum, [other, count]) => (other === dc ? sum + count : sum), 0)
  return findCaseVariants(members.map(({ dc }) => dc)).map((spellings) => {
    const datacenters = spellings
      .map((dc) => ({
        dc,
        nodes: members.filter((each) => each.dc === dc).map(({ name }) => name),
      }))
      .sort((a, b) => countReplicas(b.dc) - countReplicas(a.dc) || b.nodes.length - a.nodes.length)
    return createFinding('datacenter.case', { datacenters })
  })
}

/**
 * Reports members whose configured datacenter, rack or token count differs from the ring record,
 * which is authoritative.
 */
function checkSettingMismatches({ view, record, outage }: RingAssessment): Finding[] {
  return view.members.flatMap((member) => {
    const { hostId, name, dc, rack, tokenCount, liveness } = member
    const recorded = findRingMember(record, hostId)
    if (recorded === undefined || liveness === 'down') return []
    const settings: SettingMismatch[] = [
      { setting: 'dc', configured: dc, inRing: recorded.dc },
      { setting: 'rack', configured: rack, inRing: recorded.rack },
      { setting: 'tokens', configured: tokenCount, inRing: weightToTokenCount(recorded.weight) },
    ]
    const mismatches = settings.filter(({ setting, configured, inRing }) =>
      setting === 'tokens' ? !matchesTokenSetting(recorded, tokenCount) : configured !== inRing,
    )
    if (mismatches.length === 0) return []
    const flags = mismatches.flatMap(({ setting, inRing }) => [`--${setting}`, String(inRing)])
    const other = view.members.find((each) => isSwapped(record, member, each))
    const steps =
      other === undefined || outage.quorumLoss === 'voters'
        ? adviseRestart(record, outage, hostId, flags)
        : [adviseSwapBack([name, other.name].sort())]
    const evidence = { node: name, mismatches, ...(other && { swappedWith: other.name }) }
    return createFinding('settings.differ', evidence, steps)
  })
}

/**
 * Whether each of two agents runs at the address, datacenter and rack with which the other joined.
 */
function isSwapped(record: RingRecord, one: MemberView, other: MemberView): boolean {
  const hasLocationOf = ({ address, dc, rack }: MemberView, { hostId }: MemberView): boolean => {
    const recorded = findRingMember(record, hostId)
    return recorded?.address === address && recorded.dc === dc && recorded.rack === rack
  }
  return (
    one !== other &&
    other.liveness !== 'down' &&
    hasLocationOf(one, other) &&
    hasLocationOf(other, one)
  )
}

/**
 * Advises swapping the data directories back. Changing the settings instead would put replicas
 * meant for two racks in one.
 */
function adviseSwapBack([one = '', other = '']: readonly string[]): AdvisedStep {
  return manualStep(
    `Stop ${one} and ${other}, swap their data directories and start both again. Some requests may fail meanwhile`,
  )
}

const CONTINUES_AUTOMATICALLY: AdvisedStep = {
  do: 'wait',
  for: 'the change continues automatically',
}

/**
 * Returns the blocked changes that deserve a finding. It leaves out a movement that advances with
 * nothing in its way, and a request that only awaits its turn.
 */
function listStuckChanges(assessment: RingAssessment): readonly ExplainedChange[] {
  const { view, ring, record, outage, progress } = assessment
  const all = listBlockedChanges(view, ring)
  if (outage.quorumLoss === 'voters') return all
  const isMove = ({ id }: BlockedChange): boolean => record.moves.some((move) => move.id === id)
  const stuckMoves = all.filter(
    (each) => isMove(each) && (hasObstacle(each, assessment) || !progress.isMoveAdvancing(each.id)),
  )
  const isRequestStuck = ({ reason, behind }: BlockedChange): boolean => {
    if (behind !== undefined) return stuckMoves.some(({ id }) => id === behind)
    if (reason?.code === 'wait.move-limit') return stuckMoves.length > 0
    return reason?.code !== 'wait.gathering' && reason?.code !== 'wait.earlier-requests'
  }
  return all.filter((each) => (isMove(each) ? stuckMoves.includes(each) : isRequestStuck(each)))
}

/** Whether a movement waits for something that is known to need an operator. */
function hasObstacle(blocked: ExplainedChange, { view, record, outage }: RingAssessment): boolean {
  const awaited = listAwaitedMembers(blocked, record, outage.down)
  return (
    (blocked.steps ?? []).length > 0 ||
    awaited.some((hostId) => outage.down.has(hostId)) ||
    adviseOnBlockedLink(view, awaited) !== undefined ||
    listStreamProgress(view).some(
      ({ move, causes = [] }) => toMoveId(move) === blocked.id && causes.some((it) => it !== ''),
    )
  )
}

function checkBlockedChanges(
  current: EncodedRecord,
  stuck: readonly ExplainedChange[],
  assessment: RingAssessment,
): Finding[] {
  const { view, ring, record, outage } = assessment
  const { down, steps, quorumLoss } = outage
  // Members that are running again without their disks cannot be brought back by a start.
  const startable = steps.flatMap((step) =>
    step.do === 'start' && step.at === undefined ? step.nodes : [],
  )
  return stuck.map((blocked) => {
    const { id, why, next, behind, storesDown, steps: ownSteps = [] } = blocked
    const missing = listAwaitedMembers(blocked, record, down)
    const move = record.moves.find((other) => other.id === id)
    const intent = ring.pendingRequests.find((other) => other.id === id)
    const change = move
      ? formatMoveLabel(record, move)
      : intent
        ? formatChangeLabel(intent.change, record)
        : ''
    const missingAndDown = missing.filter((hostId) => down.has(hostId))
    const names = record.members
      .filter(({ hostId }) => missingAndDown.includes(hostId))
      .map((member) => getCommandLineName(record, member))
    const resumeSteps: readonly AdvisedStep[] =
      names.length > 0
        ? [{ do: 'start', nodes: names }]
        : storesDown === undefined
          ? (adviseOnBlockedLink(view, missing) ?? [CONTINUES_AUTOMATICALLY])
          : [adviseStoreStart(storesDown)]
    const cancellation = { kind: 'cancel', move: id } as const
    // Do not suggest cancelling a movement that is already rolling back or that a recovery started,
    // nor a request that is merely queued behind another.
    const mayCancel =
      move === undefined
        ? behind === undefined && intent?.change.kind !== 'cancel'
        : previewChange(current, cancellation, view.self).kind === 'done'
    const isRollingBack = move?.stage === 'back' && next !== undefined
    const code = move ? 'movement.waits' : 'intent.waits'
    const report = (advice: readonly (AdvisedStep | string)[]): Finding =>
      createFinding(code, { id, change, reason: why, waitingFor: missing }, advice)
    // The change waits not for a node but for space in the ring record, which only an operator can
    // free.
    if (missing.length === 0 && ownSteps.length > 0) return report(ownSteps)
    if (isRollingBack) return report([next])
    // Without a quorum, a cancel would wait too.
    const needsRecovery =
      quorumLoss === 'voters' || !names.every((name) => startable.includes(name))
    if (steps.length > 0 && needsRecovery) return report(steps)
    // Replacements of several lost members can each need the others. Removing them together works.
    const removeAll = steps.find((step) => step.do === 'run' && step.when === 'all gone')
    if (intent?.change.kind === 'replace' && names.length > 0 && removeAll !== undefined)
      return report([{ do: 'start', nodes: startable }, removeAll, createCancelStep(id)])
    // In a batch, only the parts of the nodes that are down need to be cancelled.
    const parts = move === undefined ? [] : selectPartsOf(move, missingAndDown)
    const isPartial = parts.length < (move?.batch?.parts.length ?? 0)
    const cancelIds = isPartial ? parts.map((part) => part.id) : [id]
    return report([...resumeSteps, ...(mayCancel ? cancelIds.map(createCancelStep) : [])])
  })
}

/**
 * The planner names the members that a movement waits for next. If those are up, they may in turn
 * need members that are down: the sources of their rows, or the previous lock voters.
 */
function listAwaitedMembers(
  { id, missing }: BlockedChange,
  record: RingRecord,
  down: ReadonlySet<HostId>,
): readonly HostId[] {
  const move = record.moves.find((other) => other.id === id)
  const isDown = (hostId: HostId): boolean => down.has(hostId)
  if (move === undefined || down.size === 0 || missing.some(isDown)) return missing
  const required = findRequiredAbsentNodes(record, move, isDown, {
    getAppliedEpoch: () => move.since,
    hasStreamed: (_, hostId) => !missing.includes(hostId),
    abandoned: NO_ABANDONED_NODES,
  })
  return [...missing, ...required]
}

function createCancelStep(id: string): AdvisedStep {
  return { do: 'run', argv: ['murmur', 'cancel', id], when: 'unwanted' }
}

/** Reports streaming that is blocked, with the reason given by the waiting node. */
function checkBlockedStreams(
  stuck: readonly BlockedChange[],
  { view, progress }: RingAssessment,
): Finding[] {
  return listStreamProgress(view).flatMap(({ name, move: streamId, waitsFor, causes = [] }) => {
    const move = toMoveId(streamId)
    const offersCancel = stuck.every(({ id }) => id !== move)
    const isPassing =
      offersCancel && progress.isMoveAdvancing(move) && causes.every((it) => it === '')
    if (isPassing) return []
    return waitsFor.map((reason, i) =>
      createFinding('copy.waits', {
        node: name,
        move,
        reason,
        cause: causes[i] ?? '',
        offersCancel,
      }),
    )
  })
}

/**
 * Reports members that use different kinds of store. A member without a store serves no requests
 * and blocks range movements.
 */
function checkMixedStores({ view, record, outage }: RingAssessment): Finding[] {
  const storeByHost = getStoreKinds(view)
  const members = record.members.filter(
    ({ hostId }) => storeByHost.has(hostId) && !outage.down.has(hostId),
  )
  const kinds = groupBy(members, ({ hostId }) => storeByHost.get(hostId) ?? '')
  if (kinds.size < 2) return []
  const stores = members.map(({ name, hostId }) => ({ name, store: storeByHost.get(hostId) ?? '' }))
  // The built-in store wins regardless of numbers, because an agent with rows does not start
  // without --kv.
  const expectedKind = kinds.has('kv') ? 'kv' : 'own'
  // Advise on one member at a time. The finding then names the next.
  const [outlier] = kinds.get('') ?? kinds.get('own') ?? []
  const disableFlags = kinds.has('') ? [] : ['--external-data', 'false']
  const flags = [...disableFlags, FLAG_BY_STORE_KIND[expectedKind] ?? '']
  const steps = outlier === undefined ? [] : adviseRestart(record, outage, outlier.hostId, flags)
  return [createFinding('data.mixed', { members: stores }, steps)]
}

// ---- Quorums of ring voters and lock voters ----

function checkStaleVoters({ record, outage }: RingAssessment): HostFinding[] {
  return getRingVoters(record)
    .filter(({ hostId }) => outage.staleDisks.has(hostId))
    .map(({ name: node, hostId }) => ({
      ...createFinding('voter.mute', { node }, adviseDiskReplacement(record, outage, hostId)),
      hostId,
    }))
}

/** Reports that the ring has no quorum of voters, or would lose it with one more failure. */
function checkRingQuorum({ view, record, outage }: RingAssessment): Finding[] {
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
      const gossiped = view.members.find(({ hostId }) => hostId === voter.hostId)
      return { node: getDisplayName(record, voter), address: (gossiped ?? voter).address }
    })
  const evidence = { ...count, epoch: record.epoch, down }
  return [createFinding('ring.frozen', evidence, adviseQuorumRecovery(record, outage))]
}

/**
 * Reports that no lock can be granted, because the lock voters, or the previous ones from which
 * they need the state, have no quorum.
 */
function checkLockQuorum({ record, outage }: RingAssessment): Finding[] {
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

// ---- Clocks ----

function checkClocks({ clocks, members, self }: GossipView): Finding[] {
  const liveMembers = members.filter(isLiveMember)
  return clocks.map(({ name: node, hostId, ahead: aheadMs, refused }) =>
    refused
      ? createFinding('clock.refused', { node, aheadMs })
      : createFinding('clock.differs', {
          node,
          aheadMs,
          isPair: liveMembers.length <= 2 && hostId !== self,
        }),
  )
}

// ---- One finding per root cause ----

/**
 * For each finding, the findings about the same node that follow from it. For example, a failing
 * disk keeps a node from voting and from receiving records and rows. Reporting all four would
 * suggest four fixes, of which only one helps.
 */
const SYMPTOMS_BY_CAUSE: Readonly<Record<string, readonly string[]>> = {
  'disk.failing': ['voter.mute', 'node.behind', 'replica.behind', 'rows.old-disk'],
  'voter.mute': ['node.behind', 'rows.old-disk', 'replica.behind'],
  'rows.old-disk': ['replica.behind'],
}
/**
 * Suppressed while nodes have mismatched keys: no port is actually blocked, and a key rotation must
 * not proceed.
 */
const KEY_MISMATCH_SYMPTOMS: readonly string[] = [
  'encryption.partial',
  'key.rotation',
  'udp.blocked',
]

/**
 * Drops findings that another finding explains. Key mismatches come first, because they make nodes
 * appear down to each other.
 */
function keepRootCauses(findings: readonly HostFinding<string>[]): HostFinding<string>[] {
  const isCause = ({ code }: Finding<string>): boolean => code === 'key.unknown'
  const hasKeyMismatch = findings.some(isCause)
  const rootCauses = findings.filter(({ code, hostId }) => {
    if (hasKeyMismatch && KEY_MISMATCH_SYMPTOMS.includes(code)) return false
    return !findings.some(
      (other) =>
        hostId !== undefined &&
        other.hostId === hostId &&
        SYMPTOMS_BY_CAUSE[other.code]?.includes(code),
    )
  })
  return [...rootCauses.filter(isCause), ...rootCauses.filter((each) => !isCause(each))]
}
