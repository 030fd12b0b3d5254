/** Findings about ring changes and streams that make no progress. */
import type { AdvisedStep } from '../../../base/text/advice.ts'
import { previewChange } from '../../../cluster/changes/preview/preview.ts'
import {
  formatChangeLabel,
  getJoiningNode,
  type ChangeRequest,
} from '../../../cluster/change-request.ts'
import { listStreamProgress } from '../../../cluster/changes/wire/streaming-metadata.ts'
import { formatMoveLabel } from '../../../cluster/plan/stages.ts'
import { splitMove, selectPartsOf, toMoveId } from '../../../cluster/record/batch.ts'
import type { EncodedRecord } from '../../../cluster/record/record-codec.ts'
import type { Move, RingRecord } from '../../../cluster/record/record.ts'
import { createFinding, type Finding } from '../../../reports/finding.ts'
import { hasReported } from '../../../reports/metadata/findings-metadata.ts'
import { getCommandLineName, listStaleJoinerSteps } from '../../../cluster/recovery-advice.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { BlockedChange } from '../../../cluster/plan/planner-result.ts'
import { listBlockedChanges, type ExplainedChange } from '../../../reports/blocked-changes.ts'
import type { RingAssessment } from './ring-assessment.ts'

const CONTINUES_AUTOMATICALLY: AdvisedStep = {
  do: 'wait',
  for: 'the change continues automatically',
}

/**
 * Returns the blocked changes that deserve a finding. It leaves out a movement that advances with
 * nothing in its way, and a request that only awaits its turn.
 */
export function listStuckChanges(assessment: RingAssessment): readonly ExplainedChange[] {
  const { view, ring, record, outage, progress } = assessment
  const all = listBlockedChanges(view, ring)
  if (outage.quorumLoss === 'voters') return all
  const isMove = ({ id }: BlockedChange): boolean => record.moves.some((move) => move.id === id)
  // A barrier needs only majorities, so the running nodes that it still awaits may suffice.
  const mayPass = ({ reason, missing }: BlockedChange): boolean =>
    reason?.code === 'wait.epoch' && missing.some((hostId) => !outage.down.has(hostId))
  const isHeldUp = (change: ExplainedChange): boolean =>
    change.obstacle !== undefined && !(change.obstacle.kind === 'nodes-down' && mayPass(change))
  const stuckMoves = all.filter(
    (each) => isMove(each) && (isHeldUp(each) || !progress.isMoveAdvancing(each.id)),
  )
  const isRequestStuck = ({ reason, behind }: BlockedChange): boolean => {
    if (behind !== undefined) return stuckMoves.some(({ id }) => id === behind)
    if (reason?.code === 'wait.move-limit') return stuckMoves.length > 0
    return reason?.code !== 'wait.gathering' && reason?.code !== 'wait.earlier-requests'
  }
  return all.filter((each) => (isMove(each) ? stuckMoves.includes(each) : isRequestStuck(each)))
}

/** A stuck change, with the movement or the pending request that it refers to. */
interface StuckChange {
  readonly blocked: ExplainedChange
  readonly move: Move | undefined
  readonly request: ChangeRequest | undefined
}

export function checkBlockedChanges(
  current: EncodedRecord,
  stuck: readonly ExplainedChange[],
  assessment: RingAssessment,
): Finding[] {
  const { ring, record } = assessment
  return stuck.map((blocked) => {
    const { id, why, waitsFor, awaited } = blocked
    const move = record.moves.find((other) => other.id === id)
    const request = ring.pendingRequests.find((other) => other.id === id)
    const change = { blocked, move, request }
    return createFinding(
      move ? 'movement.waits' : 'intent.waits',
      {
        id,
        change: formatStuckChange(change, record),
        reason: why,
        ...(waitsFor !== undefined && { waitsFor }),
        waitingFor: awaited,
      },
      adviseOnStuckChange(change, current, assessment),
    )
  })
}

function formatStuckChange({ move, request }: StuckChange, record: RingRecord): string {
  if (move !== undefined) return formatMoveLabel(record, move)
  return request === undefined ? '' : formatChangeLabel(request.change, record)
}

function adviseOnStuckChange(
  change: StuckChange,
  current: EncodedRecord,
  assessment: RingAssessment,
): readonly (AdvisedStep | string)[] {
  const { view, record, outage } = assessment
  const { blocked, move, request } = change
  const { id, next, steps: ownSteps = [], awaited, obstacle } = blocked
  // The change waits not for a node but for space in the ring record, which only an operator can
  // free.
  if (awaited.length === 0 && obstacle?.kind === 'planner') return ownSteps
  if (move?.stage === 'back' && next !== undefined) return [next]
  if (outage.blockedRemovals.some((each) => each.id === id)) return outage.steps

  const down = awaited.filter((hostId) => outage.down.has(hostId))
  const downNames = record.members
    .filter(({ hostId }) => down.includes(hostId))
    .map((member) => getCommandLineName(record, member))
  // Members that are running again without their disks cannot be brought back by a start.
  const startable = outage.steps.flatMap((step) =>
    step.do === 'start' && step.at === undefined ? step.nodes : [],
  )
  // Without a quorum, a cancel would wait too.
  const needsRecovery =
    outage.quorumLoss === 'voters' || !downNames.every((name) => startable.includes(name))
  if (outage.steps.length > 0 && needsRecovery) return outage.steps
  const removesDatacenter = request?.change.kind === 'remove' && request.change.datacenters
  if (removesDatacenter && downNames.length > 0) return [...ownSteps, createCancelStep(id)]
  // Replacements of several lost members can each need the others. Removing them together works.
  const removeAll = outage.steps.find((step) => step.do === 'run' && step.when === 'all gone')
  if (request?.change.kind === 'replace' && downNames.length > 0 && removeAll !== undefined)
    return [{ do: 'start', nodes: startable }, removeAll, createCancelStep(id)]

  const cancelIds = mayCancel(change, current, view.self) ? listIdsToCancel(change, down) : []
  if (obstacle?.kind === 'no-space')
    return [...obstacle.steps, ...cancelIds.map(adviseCancelForSpace)]
  const steps = adviseOnStaleJoiner(change, assessment) ??
    obstacle?.steps ?? [CONTINUES_AUTOMATICALLY]
  return [...steps, ...cancelIds.map(createCancelStep)]
}

/** A stale disk never recovers, and no other finding covers a node that is not a member yet. */
function adviseOnStaleJoiner(
  { blocked, request }: StuckChange,
  { view, ring }: RingAssessment,
): AdvisedStep[] | undefined {
  const joiner = request && getJoiningNode(request.change)
  if (joiner === undefined || blocked.reason?.code !== 'wait.unusable-disks') return undefined
  const isStale =
    ring.peers.some(({ hostId, votes }) => hostId === joiner.hostId && !votes) &&
    !view.members.some((it) => it.hostId === joiner.hostId && hasReported(it, 'disk.failing'))
  const kind = request?.change.kind === 'replace' ? 'replace' : 'join'
  return isStale ? listStaleJoinerSteps(joiner.name, kind) : undefined
}

/** While the movement lasts, no node deletes ranges that it has lost. */
function adviseCancelForSpace(id: string): AdvisedStep {
  const why = 'if the change does not fit, and to get back the space that it took'
  return { do: 'run', argv: ['murmur', 'cancel', id], why }
}

/**
 * False for a movement that is already rolling back or that a recovery started, and for a request
 * that is merely queued behind another.
 */
function mayCancel(
  { blocked, move, request }: StuckChange,
  current: EncodedRecord,
  self: HostId,
): boolean {
  if (move === undefined) return blocked.behind === undefined && request?.change.kind !== 'cancel'
  return previewChange(current, { kind: 'cancel', move: blocked.id }, self).kind === 'done'
}

/** In a batch, only the parts of the nodes that are down need to be cancelled. */
function listIdsToCancel({ blocked, move }: StuckChange, down: readonly HostId[]): string[] {
  if (move?.batch === undefined) return [blocked.id]
  const parts = selectPartsOf(move, down)
  return parts.length < splitMove(move).length ? parts.map(({ id }) => id) : [blocked.id]
}

function createCancelStep(id: string): AdvisedStep {
  return { do: 'run', argv: ['murmur', 'cancel', id], when: 'unwanted' }
}

/** Reports streaming that is blocked, with the reason given by the waiting node. */
export function checkBlockedStreams(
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
