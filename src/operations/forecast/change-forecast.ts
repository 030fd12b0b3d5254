/** Predicts what a requested change does, what it waits for, and which risks it has. */
import { isLiveMember } from '../../gossip/member-status.ts'
import type { AdvisedStep } from '../../base/text/advice.ts'
import { formatList } from '../../base/text/format-list.ts'
import { command, msg, setting } from '../../base/text/message.ts'
import { adviseDatacenterRemoval } from '../../cluster/changes/recovery/datacenter-removal.ts'
import { getMemberLoads } from '../../cluster/changes/wire/load-metadata.ts'
import {
  findChangeRisks,
  predictChangeRisks,
  type ChangeRisk,
} from '../../cluster/changes/preview/change-risks.ts'
import { listNewMoves, type PredictedStep } from '../../cluster/changes/preview/dry-run.ts'
import {
  listEarlierRequests,
  predictAfterPending,
} from '../../cluster/changes/proposals/prediction.ts'
import { findRemovalCycle } from '../../cluster/changes/preview/removal-cycles.ts'
import { findUpgradeWait } from '../../cluster/changes/preview/upgrade-wait.ts'
import { explainBlockedRemoval, findBlockedRemovals } from '../../reports/blocked-removals.ts'
import {
  previewChange,
  withPendingJoins,
  type PreviewResult,
} from '../../cluster/changes/preview/preview.ts'
import { describeChange, type RingChange } from '../../cluster/change-request.ts'
import { parseClusterSettings } from '../../cluster/cluster-settings.ts'
import { adviseOnBlockedChange, assessOutage } from '../../reports/outage.ts'
import { findNonVotingMembers } from '../../reports/quorum-loss.ts'
import { addClusterFlags } from '../../reports/start-flags.ts'
import { encodeRecord, type EncodedRecord } from '../../cluster/record/record-codec.ts'
import { findRingMember, type RingRecord } from '../../cluster/record/record.ts'
import { getCommandLineName } from '../../cluster/recovery-advice.ts'
import type { GossipView } from '../../gossip/view.ts'
import { listDownMembers } from '../../reports/cluster-description.ts'
import { addDropOverrides } from '../guards/unreached-replicas.ts'
import { warnOfDetectorChange, type DetectorWarning } from './detector-warnings.ts'
import { warnOfPendingRequests, type PendingWarning } from './pending-warnings.ts'
import { warnOfDifferentSuccessor, type SuccessorWarning } from './successor-warning.ts'
import { endMoves } from '../../cluster/changes/preview/removal-prediction.ts'
import { createCommandStep } from '../../cluster/plan/step.ts'
import type { StateInRing } from '../request.ts'

export interface ChangeForecast {
  /** A `cycle` is rejected by this agent alone: the planner would let it wait forever. */
  readonly preview:
    | PreviewResult
    | { readonly kind: 'cycle'; readonly why: string; readonly reason?: undefined }
  readonly advisedSteps: readonly AdvisedStep[]
  readonly warnings: readonly (
    | ChangeRisk
    | DownNodeWarning
    | SuccessorWarning
    | DetectorWarning
    | PendingWarning
  )[]
  /** For the dry run of a decommission, which may take or follow several movements. */
  readonly predictedSteps?: readonly PredictedStep[]
}

/** The API returns this as JSON, so the field names and the code are frozen. */
interface DownNodeWarning {
  readonly code: 'node-down'
  readonly what: string
  readonly node: string
}

/**
 * Previews changes that are requested together, given the nodes that are live, the pending requests
 * and the free disk space. Every change that an operator requests passes through here.
 */
export function forecastChange(
  changes: readonly RingChange[],
  state: StateInRing,
  isDryRun: boolean,
): ChangeForecast {
  const { view, current: record } = state
  const { pendingRequests } = state.ring
  const isAbsent = (hostId: string): boolean =>
    !view.members.some((each) => each.hostId === hostId && isLiveMember(each))
  const together = withPendingJoins(changes, record.record, pendingRequests, isAbsent)
  const { preview, advisedSteps } = forecastOutcome(together, state, isDryRun)
  const outcome = { preview, advisedSteps: addDropOverrides(advisedSteps, record.record, view) }
  if (preview.kind !== 'done' && preview.kind !== 'waits') return { ...outcome, warnings: [] }
  const loads = getMemberLoads(view)
  const risks =
    preview.kind === 'done'
      ? findChangeRisks(record.record, preview.record, loads)
      : predictChangeRisks(record.record, together, loads)
  const warnings = [
    ...warnOfDownLeavers(changes, record.record, view),
    ...(changes.some(({ kind }) => kind === 'drop') ? warnOfUnreached(record.record, view) : []),
    ...changes.flatMap((change) => warnOfDifferentSuccessor(change, record.record)),
    ...changes.flatMap((change) => warnOfDetectorChange(change, record.record, state)),
    ...risks,
  ]
  // A real request needs the costly prediction only if other decommissions may rule it out.
  const hasRivals = pendingRequests.some(({ change }) => change.kind === 'leave')
  // A script may fill an open batch with its decommissions first, and start the new agents afterwards.
  const mayAwaitJoins =
    preview.kind === 'done' &&
    parseClusterSettings(record.record.config).batchWindow > 0 &&
    !pendingRequests.some(({ change }) => change.kind === 'join')
  const isPredicted =
    (isDryRun || (hasRivals && !mayAwaitJoins)) && changes.every(({ kind }) => kind === 'leave')
  const start = isPredicted ? findStartingRecord(record, preview) : undefined
  const result = start ? predictAfterPending(start, changes, pendingRequests, isAbsent) : []
  if (Array.isArray(result)) {
    const isPlanned = preview.kind === 'done' && result.length > 0
    const earlier = isPlanned ? listEarlierRequests(pendingRequests, isAbsent) : []
    const planned = [...together, ...earlier.map(({ change }) => change)]
    const others = isDryRun ? warnOfPendingRequests(planned, pendingRequests, record.record) : []
    return { ...outcome, warnings: [...others, ...warnings], predictedSteps: result }
  }
  const steps = [...result.steps, ...(hasRivals ? [SHOW_RIVALS_STEP] : [])]
  const completed = addDropOverrides(addClusterFlags(steps, view), record.record, view)
  return { preview: result, advisedSteps: completed, warnings: [] }
}

const SHOW_RIVALS_STEP = createCommandStep('to see the decommissions that come first', 'moves')

/** Returns the record under which a change is expected to be decided, if that is known. */
function findStartingRecord(
  current: EncodedRecord,
  { kind, reason }: PreviewResult,
): EncodedRecord | undefined {
  if (reason?.code === 'wait.running-join') return encodeRecord(endMoves(current.record, []))
  return kind === 'done' ? current : undefined
}

/** A node that is down can be decommissioned, but the operator may not know that it is down. */
function warnOfDownLeavers(
  changes: readonly RingChange[],
  record: RingRecord,
  { members }: GossipView,
): DownNodeWarning[] {
  return changes.flatMap((change) => {
    const leaver = change.kind === 'leave' ? findRingMember(record, change.hostId) : undefined
    if (leaver === undefined) return []
    if (members.some((each) => each.hostId === leaver.hostId && isLiveMember(each))) return []
    const name = getCommandLineName(record, leaver)
    const what = msg`${leaver.name} is down, so it cannot hand over its rows and hints. If it will
      not return, use ${command('remove', name)}, or start a new agent with
      ${setting('replace', name)}`.text
    return { code: 'node-down', what, node: leaver.name }
  })
}

function warnOfUnreached(record: RingRecord, view: GossipView): DownNodeWarning[] {
  return listDownMembers(record, view).map(({ name }) => ({
    code: 'node-down',
    what: `${name} is down, so it learns of the drop only when it returns. Any rows that it acknowledges until then vanish`,
    node: name,
  }))
}

function forecastOutcome(
  changes: readonly RingChange[],
  state: StateInRing,
  isDryRun: boolean,
): Omit<ChangeForecast, 'warnings'> {
  const { view, ring, current: record } = state
  const liveHostIds = new Set(view.members.filter(isLiveMember).map(({ hostId }) => hostId))
  const nonVoting = findNonVotingMembers(ring)
  const isDown = (hostId: string): boolean => !liveHostIds.has(hostId)
  const isNonVoting = (hostId: string): boolean => nonVoting.has(hostId)
  const preview = previewChange(
    record,
    changes,
    view.self,
    isDown,
    isNonVoting,
    ring.pendingRequests,
  )
  const {
    quorumLoss,
    down,
    impairedReplicas,
    steps: outageSteps,
  } = assessOutage(record.record, view, ring)
  // The planner ignores the quorum, without which no change can begin, not even one that it advises.
  if (quorumLoss === 'voters') {
    const removal = adviseDatacenterRemoval(record.record, down)
    const advisedSteps = addClusterFlags([...outageSteps, ...removal], view)
    if (preview.kind === 'done' || preview.kind === 'waits') {
      const why = 'it cannot begin, because the ring voters have no quorum'
      return { preview: { kind: 'waits', why }, advisedSteps }
    }
    if (preview.reason.code === 'move.no-quorum') return { preview, advisedSteps }
  }
  const [upgradeWait] = (preview.kind === 'done' ? changes : []).flatMap(
    (change) => findUpgradeWait(change, record.record, ring.pendingRequests) ?? [],
  )
  if (upgradeWait !== undefined) {
    const { why, reason, steps = [] } = upgradeWait
    return { preview: { kind: 'waits', why, reason }, advisedSteps: steps }
  }
  if (preview.kind === 'done') {
    const started = { ...preview.record, moves: listNewMoves(record.record, preview.record) }
    const [blocked] = findBlockedRemovals(started, down, impairedReplicas)
    if (blocked !== undefined) {
      const { why, steps } = explainBlockedRemoval(record.record, down, blocked, isDryRun)
      return { preview: { kind: 'waits', why }, advisedSteps: addClusterFlags(steps, view) }
    }
  }
  const pending = ring.pendingRequests.map(({ change }) => change)
  const [cycle] = (preview.kind === 'waits' ? changes : []).flatMap(
    (change) => findRemovalCycle(record.record, change, pending, isDown) ?? [],
  )
  if (cycle !== undefined) {
    const others = formatList(cycle.others.map((other) => describeChange(other, record.record)))
    const why = `it would wait for ${others}, which in turn waits for it`
    return { preview: { kind: 'cycle', why }, advisedSteps: [cycle.step] }
  }
  const previewSteps = 'steps' in preview ? (preview.steps ?? []) : []
  const advisedSteps =
    preview.kind === 'waits'
      ? adviseOnBlockedChange(previewSteps, view, ring)
      : addClusterFlags(previewSteps, view)
  return { preview, advisedSteps }
}
