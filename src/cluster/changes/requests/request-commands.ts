/** Handles an operator's commands: submitting a ring change, and cancelling one. */
import type { AdvisedStep } from '../../../base/text/advice.ts'
import type { Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import {
  createChangeRequest,
  getRemovedHosts,
  type ChangeRequest,
  type RingChange,
} from '../../change-request.ts'
import { parseClusterSettings } from '../../cluster-settings.ts'
import { repeatsMove } from '../../plan/supersession.ts'
import { findMoveParts, listMoveParts } from '../../record/batch.ts'
import { withCurrentNames } from '../../record/current-names.ts'
import { nextCount } from '../../record/fields.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import type { Move, RingRecord } from '../../record/record.ts'
import {
  createAutoReplaceExemption,
  createMoveAbort,
  createRequestCancellation,
  isRolledBackByVoters,
} from './cancel-requests.ts'
import { isGossipedByPeer } from './pending-requests.ts'
import { expandChange, previewChange, withPendingJoins } from '../preview/preview.ts'
import type { RequestContext } from './request-context.ts'
import { hasSameSubject, isAutomatic, isOverwrittenBy, isSameChange } from './request-predicates.ts'

/** The requests created for an operator's change, or the reason why it was rejected. */
export type SubmitResult =
  | { readonly requests: readonly ChangeRequest[] }
  | { readonly why: string; readonly steps?: readonly AdvisedStep[] }

/** Returns this agent's pending request for the same decommission, unless that is being cancelled. */
export function findIdenticalDecommission(
  { self, local, history }: RequestContext,
  change: RingChange,
): ChangeRequest | undefined {
  if (change.kind !== 'leave') return undefined
  return local.undecided.find(
    (own) => own.author === self && isSameChange(own.change, change) && !history.wasCancelled(own),
  )
}

/**
 * Submits an operator's change. A change that the current record rules out is rejected without
 * being gossiped.
 *
 * @param time the wall-clock time, which orders requests
 */
export function submitChange(
  context: RequestContext,
  change: RingChange,
  current: EncodedRecord,
  time: number,
  now: Millis,
): SubmitResult {
  const { self, peers, local, pending } = context
  const { record } = current
  const together = withPendingJoins([change], record, pending.all, (id) => !peers.isPresent(id))
  // The members that are down decide whether a removal rolls the running movements back.
  const isRemoval = getRemovedHosts(change).length > 0
  const isDown = (hostId: HostId): boolean => isRemoval && peers.isUnavailable(hostId)
  const prediction = previewChange(withCurrentNames(current, peers), together, self, isDown)
  const conflicting = [...local.undecided, ...pending.all].filter((other) =>
    hasSameSubject(other.change, change),
  )
  // A change that is a no-op now may be needed once a conflicting request is applied. A running
  // movement, however, can only be aborted.
  const isPredictionFinal = conflicting.length === 0 || isKeyspaceBeingAltered(record, change)
  if (prediction.kind === 'refused' || (prediction.kind === 'void' && isPredictionFinal))
    return prediction
  // Reuse an identical request. A new one would supersede it, and a client may be waiting for it.
  const identical = local.undecided.find(
    (own) => isOverwrittenBy(own.change, change) && isSameChange(own.change, change),
  )
  if (identical !== undefined && conflicting.every(({ id }) => id === identical.id))
    return { requests: [identical] }
  // This change would be decided as a no-op while the conflicting request waits, and the
  // conflicting one would then be applied. Cancel it instead.
  if (prediction.kind === 'void')
    for (const other of pending.all)
      if (isContradictedBy(other, change, current, self)) cancelRequest(context, other, record, now)
  // Order the request after all known conflicting ones, even if this agent's clock is behind.
  const timestamp = Math.max(time, ...conflicting.map((other) => nextCount(other.stamp)))
  const requests = expandChange(change, record).map((each) =>
    createChangeRequest(self, record.epoch, timestamp, each),
  )
  for (const request of requests) local.add(request, now)
  return { requests }
}

/**
 * Handles an operator's `cancel`, whose ID names a pending request or a movement.
 *
 * @param time the wall-clock time, which orders requests
 * @returns whether the command is fully handled; if not, the caller submits it as an abort
 */
export function handleCancelCommand(
  context: RequestContext,
  id: string,
  record: RingRecord,
  time: number,
  now: Millis,
): boolean {
  const request = context.pending.all.find((each) => each.id === id)
  if (request !== undefined) {
    cancelRequest(context, request, record, now)
    cancelDuplicateDecommissions(context, request, record, time, now)
    return true
  }
  const parts = findMoveParts(record, id)
  for (const part of parts) preventRepeat(context, part, record, now)
  // The voters are already rolling these back. The abort stops their agents from resubmitting them.
  const rolledBack = parts.filter(
    (part) => part.stage === 'back' && isRolledBackByVoters(record, part.id),
  )
  for (const part of rolledBack)
    context.local.add(createMoveAbort(context.self, record.epoch, time, part.id), now)
  return parts.length > 0 && rolledBack.length === parts.length
}

/**
 * Cancels a pending request. It ends immediately if no other agent knows it, and otherwise with the
 * next record.
 */
function cancelRequest(
  context: RequestContext,
  request: ChangeRequest,
  record: RingRecord,
  now: Millis,
): void {
  const { self, peers, local, history } = context
  exemptFromAutoReplace(context, getRemovedHosts(request.change), record, now)
  history.rememberCancelled([request])
  // Other agents that know the request may apply it while this agent is partitioned without
  // noticing.
  const isOwn = request.author === self
  const isKnownElsewhere = !isOwn || local.isPublished(request) || isGossipedByPeer(request, peers)
  const isWithdrawn = isOwn && local.withdraw(request.id)
  if (isWithdrawn && !isKnownElsewhere) return history.reportEnded(request, 'cancelled', now)
  local.add(createRequestCancellation(request), now)
  if (isWithdrawn) history.reportOnceConfirmed(request)
}

/**
 * Cancels the other decommissions with the same node and successor, forced or not, and a movement
 * that one of them has just started. The node would otherwise leave despite the cancellation.
 */
function cancelDuplicateDecommissions(
  context: RequestContext,
  { id, change }: ChangeRequest,
  record: RingRecord,
  time: number,
  now: Millis,
): void {
  if (change.kind !== 'leave') return
  const isDuplicate = (other: RingChange): boolean =>
    other.kind === 'leave' &&
    other.hostId === change.hostId &&
    other.to?.hostId === change.to?.hostId
  for (const other of context.pending.all)
    if (other.id !== id && isDuplicate(other.change)) cancelRequest(context, other, record, now)
  const successor = change.to?.hostId ?? ''
  for (const part of listMoveParts(record))
    if (part.stage !== 'back' && part.by === successor && repeatsMove(change, part, record))
      context.local.add(createMoveAbort(context.self, record.epoch, time, part.id), now)
}

/** Keeps autoReplace and duplicate pending requests from starting an aborted movement again. */
function preventRepeat(context: RequestContext, move: Move, record: RingRecord, now: Millis): void {
  if (move.kind === 'remove') exemptFromAutoReplace(context, move.nodes, record, now)
  for (const other of context.pending.all)
    if (!isAutomatic(other) && repeatsMove(other.change, move, record))
      cancelRequest(context, other, record, now)
}

/** Exempts nodes from autoReplace, which would otherwise request their removal again at once. */
function exemptFromAutoReplace(
  { peers, local }: RequestContext,
  hostIds: readonly HostId[],
  record: RingRecord,
  now: Millis,
): void {
  if (!parseClusterSettings(record.config).autoReplace) return
  for (const hostId of hostIds) {
    const generation = peers.identity(hostId)?.generation ?? 0
    const exemption = createAutoReplaceExemption(hostId, generation)
    if (local.hasCapacityFor(exemption.change)) local.add(exemption, now)
  }
}

/**
 * Whether the change `later`, which restates a keyspace's current state, contradicts a pending
 * request that could be decided after it.
 */
function isContradictedBy(
  { author, change }: ChangeRequest,
  later: RingChange,
  current: EncodedRecord,
  self: HostId,
): boolean {
  if (!hasSameSubject(change, later)) return false
  // This agent's own requests are superseded in `LocalRequests.add`.
  if (later.kind === 'alter') return change.kind === 'alter' && author !== self
  const dropsUncreated = later.kind === 'drop' && change.kind === 'create'
  return dropsUncreated && previewChange(current, change, self).kind === 'waits'
}

/** Whether a change alters the replication of a keyspace that a movement is already altering. */
function isKeyspaceBeingAltered({ moves }: RingRecord, change: RingChange): boolean {
  return change.kind === 'alter' && moves.some(({ alters }) => alters?.name === change.name)
}
