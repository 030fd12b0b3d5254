/**
 * Applies a new ring record to this agent's change requests: ends those that it decides, resubmits
 * those that the voters rolled back, and reverts those that were applied despite a cancellation.
 *
 * The states are 'asked' (being persisted), 'stored' (on disk), 'told' (gossiped), 'moves' (its
 * range movement is running) and 'turned' (the voters are rolling that back). The API reports these
 * names, so they are frozen.
 */
import { wasCancelledSince, findSupersedingEpoch } from '../../plan/supersession.ts'
import type { Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import {
  hasSuccessor,
  createChangeRequest,
  getRemovedHosts,
  NO_AUTHOR,
  type ChangeRequest,
  type RingChange,
} from '../../change-request.ts'
import { findMoveParts, listMoveParts } from '../../record/batch.ts'
import { findRingMember, findBannedNode, isVoter, type RingRecord } from '../../record/record.ts'
import {
  isVoterRollback,
  createRequestCancellation,
  isCancelled,
  isMoveAbort,
  isRolledBackByVoters,
} from './cancel-requests.ts'
import { confirmsDeparture } from './departures.ts'
import { hasStartedMoving, withState, type TrackedRequest } from './local-requests.ts'
import type { RequestContext } from './request-context.ts'
import {
  containsRequest,
  isAutomatic,
  isDecided,
  isFinished,
  isOrphanedRemoval,
  isOverwrittenBy,
  wasApplied,
} from './request-predicates.ts'
import { readDecisions } from '../../record/record-reasons.ts'
import { createMove } from '../../plan/membership.ts'

/**
 * The kinds of request that an agent resubmits after the voters rolled them back. Joins and
 * replacements are repeated by the join rule instead.
 */
const RESUBMITTABLE_KINDS: ReadonlySet<string> = new Set<RingChange['kind']>([
  'leave',
  'remove',
  'rebalance',
  'reweight',
  'alter',
])

interface RecordTransition {
  readonly record: RingRecord
  /** The record that this agent saw before, which may be several epochs older, or the same. */
  readonly previous: RingRecord | undefined
  /** The requests of all agents that were pending under `previous`. */
  readonly pendingBefore: readonly ChangeRequest[]
  readonly now: Millis
}

export function applyOutcomes(
  context: RequestContext,
  record: RingRecord,
  previous: RingRecord | undefined,
  now: Millis,
): void {
  const { self, local, pending, history } = context
  const localBefore = local.undecided
  const pendingBefore = [...pending.all, ...localBefore]
  const transition = { record, previous, pendingBefore, now }
  history.rememberCancelled(pendingBefore.filter((request) => isCancelled(request, record)))
  history.rememberVoided(pendingBefore, record)
  for (const ended of advanceTracked(context, transition)) handleEnded(context, ended, transition)
  reportOrphanedRemovals(context, transition)
  history.reportConfirmed(record, now)
  for (const request of history.cancelled)
    if (request.author === self || containsRequest(localBefore, createRequestCancellation(request)))
      revertIfApplied(context, request, transition)
}

/** Every agent that knew such a request reports its end, because the one that accepted it exits. */
function reportOrphanedRemovals(
  { history }: RequestContext,
  { record, pendingBefore, now }: RecordTransition,
): void {
  for (const request of pendingBefore) {
    if (!isOrphanedRemoval(request, record) || isAutomatic(request)) continue
    const hasEnded =
      isDecided(request, record) ||
      history.wasCancelled(request) ||
      containsRequest(history.ended, request)
    if (!hasEnded) history.reportEnded(request, 'agent-left', now, request.author)
  }
}

/** Reports a request that ended by a cancellation, which may have been made because it is stale. */
export function reportCancelled(
  { history }: RequestContext,
  request: ChangeRequest,
  record: RingRecord,
  now: Millis,
): void {
  const code = isSuperseded(request, record) ? 'superseded' : 'cancelled'
  history.reportEnded(request, code, now)
}

/**
 * Moves each tracked request to the state that the record implies.
 *
 * @returns the requests that have ended and are no longer tracked, each in its last state
 */
function advanceTracked(
  context: RequestContext,
  { record, pendingBefore, now }: RecordTransition,
): readonly TrackedRequest[] {
  const { local, history } = context
  const kept: TrackedRequest[] = []
  const ended: TrackedRequest[] = []
  for (const entry of [...local.tracked, ...findRequestsToMirror(context, record, now)]) {
    const { request, state } = entry
    // The record may drop the voters' rollback from its history before the movement has ended.
    const isRolledBack = state === 'turned' || isRolledBackByVoters(record, request.id)
    if (isRolledBack && pendingBefore.some((other) => isMoveAbort(other, request.id)))
      history.rememberCancelled([request])
    if (containsRequest(listMoveParts(record), request) && request.author !== NO_AUTHOR)
      kept.push(withState(entry, isRolledBack ? 'turned' : 'moves', now))
    else if (!hasStartedMoving(entry) && !isFinished(request, record)) kept.push(entry)
    else ended.push(isRolledBack ? { ...entry, state: 'turned' } : entry)
  }
  if (ended.length > 0 || kept.some((entry, i) => entry !== local.tracked[i]))
    local.replaceTracked(kept)
  return ended
}

/**
 * Returns other agents' requests whose movements have just started. A voter stores these too, to
 * resubmit them if their agent is down, since that agent may be the node being removed. A member
 * follows its own decommission if that agent has left, to report a failure.
 */
function findRequestsToMirror(
  { self, local, pending }: RequestContext,
  record: RingRecord,
  now: Millis,
): TrackedRequest[] {
  const moves = record.moves.length > 0 && isVoter(record, self) ? listMoveParts(record) : []
  return pending.all
    .filter(
      (request) =>
        (containsRequest(moves, request) ||
          (isOrphanedLeave(request, self, record) && isDecided(request, record))) &&
        RESUBMITTABLE_KINDS.has(request.change.kind) &&
        !isAutomatic(request) &&
        local.tracked.every((entry) => entry.request.id !== request.id),
    )
    .map((request) => ({ request, state: 'moves', since: now }))
}

/** Whether a request decommissions this node, and the agent that accepted it has left the ring. */
function isOrphanedLeave(
  { author, change }: ChangeRequest,
  self: HostId,
  record: RingRecord,
): boolean {
  return (
    change.kind === 'leave' &&
    change.hostId === self &&
    findBannedNode(record, author) !== undefined
  )
}

/** Reports or resubmits a tracked request that has ended. */
function handleEnded(
  context: RequestContext,
  { request, state }: TrackedRequest,
  transition: RecordTransition,
): void {
  const { record, previous, now } = transition
  if (request.author === NO_AUTHOR) return
  const { change } = request
  const hasLostSuccessor =
    hasSuccessor(change) && findBannedNode(record, change.to.hostId) !== undefined
  if (state === 'turned' && !hasLostSuccessor) return handleRollback(context, request, transition)
  if (state === 'moves' || state === 'turned')
    return reportFailedLeave(context, request, transition)
  if (isCancelled(request, record)) return reportCancelled(context, request, record, now)
  if (isDecided(request, record)) return reportFailedLeave(context, request, transition)
  if (isOrphanedRemoval(request, record) || !shouldReportExpiry(request, record)) return
  // The record lists every decision after its `horizon`. It therefore shows the outcome of a
  // request that was still pending at or after that epoch, but not if this agent missed more
  // records than that.
  const isKnown =
    previous !== undefined && previous.epoch >= record.horizon && !isFinished(request, previous)
  context.history.reportEnded(request, isKnown ? 'expired' : 'outcome-unknown', now)
}

/**
 * Reports a decided decommission that was refused, overtaken by a removal, or rolled back without
 * being cancelled. The nodes that it names stand in for the accepting agent, which may have left.
 * The resolver (`reports/change-state.ts`) answers from these reports once the history is trimmed.
 */
function reportFailedLeave(
  { self, peers, history }: RequestContext,
  request: ChangeRequest,
  { record, previous, pendingBefore, now }: RecordTransition,
): void {
  const { id, author, base, change } = request
  if (change.kind !== 'leave') return
  if (author !== self && change.to?.hostId !== self && !isOrphanedLeave(request, self, record))
    return
  // An ephemeral member asks to leave as it shuts down, and stops whatever the outcome.
  if (change.hostId === self && peers.isEphemeral(self)) return
  const outcome = record.settled.find((each) => each.id === id)?.outcome
  const ban = findBannedNode(record, change.hostId)
  const isOvertaken = outcome === 'void' && ban !== undefined && !confirmsDeparture(ban, 'leave')
  if (outcome === 'refused' || isOvertaken) {
    const rejection = readDecisions(record).find((each) => each.id === id)?.rejection
    return history.reportRefused(id, change, 'refused', now, rejection)
  }
  const move = createMove(record, id, 'leave', [change.hostId])
  if (isCancelled(request, record) || wasCancelledSince(record, move, base + 1)) return
  // The record does not say which nodes the cancellation of a whole batch concerned.
  const [part] = previous === undefined ? [] : findMoveParts(previous, id)
  if (part?.stage === 'back' && !isRolledBackByVoters(record, id)) return
  if (part && pendingBefore.some((other) => isMoveAbort(other, part.whole.id))) return
  if (findRingMember(record, change.hostId)?.state === 'normal')
    history.reportRefused(id, change, 'not-completed', now)
}

/** Resubmits a request whose movement the voters have rolled back, if it is still wanted. */
function handleRollback(
  { self, peers, local, history }: RequestContext,
  request: ChangeRequest,
  { record, previous, now }: RecordTransition,
): void {
  const { id, author, stamp: timestamp, change } = request
  // A voter that missed records may have missed why the request is no longer wanted.
  const canStandIn = !peers.isPresent(author) && previous?.epoch === record.epoch - 1
  if (author !== self && !canStandIn) return
  if (history.wasCancelled(request)) return history.reportEnded(request, 'cancelled', now)
  if (!RESUBMITTABLE_KINDS.has(change.kind)) return history.reportEnded(request, 'rolled-back', now)
  // A node may come back while it is being removed. A resubmitted removal would then take effect at
  // the node's next restart.
  const up = getRemovedHosts(change).find((hostId) => peers.isUp(hostId))
  if (up !== undefined) return history.reportEnded(request, 'rolled-back-node-up', now, up)
  const isRevised = local.undecided.some((later) => isOverwrittenBy(change, later.change))
  if (isRevised || isSuperseded(request, record))
    return history.reportEnded(request, 'rolled-back-superseded', now)
  // With the epoch of the rollback as its base, every agent forms the same request.
  const rollback = record.settled.find((each) => isVoterRollback(each.id, id))
  const base = rollback?.epoch ?? record.epoch
  // The successor was a member when the level rose, and so supports it.
  const current = hasSuccessor(change)
    ? { ...change, to: { ...change.to, features: Math.max(change.to.features, record.features) } }
    : change
  const resubmitted = createChangeRequest(author, base, timestamp, current)
  if (!isDecided(resubmitted, record) && !isCancelled(resubmitted, record))
    local.addAndAnnounce(resubmitted, now)
  history.reportEnded(request, 'rolled-back-resubmitted', now)
}

/**
 * Handles a cancelled request that a ballot in flight may have applied anyway. Its movement is
 * rolled back, or its setting is restored unless another value has been requested since. All agents
 * derive the same request for this.
 */
function revertIfApplied(
  { local, history }: RequestContext,
  request: ChangeRequest,
  { record, previous, pendingBefore, now }: RecordTransition,
): void {
  const { id, author, stamp: timestamp, change } = request
  const move = listMoveParts(record).find((each) => each.id === id)
  if (isCancelled(request, record) || move?.stage === 'back') return
  if (move !== undefined) return local.add(createRequestCancellation(request), now)
  if (previous === undefined || isDecided(request, previous) || !wasApplied(id, record)) return
  const conflicting = pendingBefore.filter(
    (other) => other.id !== id && isOverwrittenBy(change, other.change),
  )
  const mayBeOverwritten =
    previous.epoch + 1 < record.epoch || conflicting.some((other) => wasApplied(other.id, record))
  if (change.kind !== 'configure' || mayBeOverwritten)
    return history.reportEnded(request, 'cancel-too-late', now)
  if (conflicting.length > 0) return
  const revert = { ...change, value: getSettingValue(change, previous) }
  local.addAndAnnounce(createChangeRequest(author, record.epoch, timestamp, revert), now)
}

/**
 * Whether the operator should be notified that a request has expired. Not for automatic requests,
 * or for cancellations whose movement has ended or never started.
 */
function shouldReportExpiry(request: ChangeRequest, record: RingRecord): boolean {
  const { change } = request
  if (change.kind === 'cancel') return findMoveParts(record, change.move).length > 0
  return !isAutomatic(request)
}

/** Returns a setting's value in the record; '' means the default. */
function getSettingValue({ name }: { readonly name: string }, { config }: RingRecord): string {
  return config.find((entry) => entry.name === name)?.value ?? ''
}

function isSuperseded(request: ChangeRequest, record: RingRecord): boolean {
  return findSupersedingEpoch(request, record, record.settled) !== undefined
}
